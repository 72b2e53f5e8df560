# The secret dynamo-nodes has ca.pem, and POD.pem and POD.key for each pod.
apiVersion: v1
kind: Service
metadata: { name: dynamo-peers }
spec:
  clusterIP: None
  # A node needs its peers to become ready.
  publishNotReadyAddresses: true
  selector: { app: dynamo }
---
apiVersion: v1
kind: Service
metadata: { name: dynamo }
spec:
  selector: { app: dynamo }
  ports: [{ name: redis, port: 6380 }, { name: https, port: 7443 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: dynamo }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: dynamo } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: dynamo }
spec:
  # `replicas` is left to `kubectl scale`, so that applying this file never stops a member that has joined since.
  serviceName: dynamo-peers
  podManagementPolicy: Parallel
  # A rolling update ignores the disruption budget, and would stop a second node while one is unready. Evict the pods instead.
  updateStrategy: { type: OnDelete }
  selector: { matchLabels: { app: dynamo } }
  template:
    metadata: { labels: { app: dynamo } }
    spec:
      terminationGracePeriodSeconds: 45
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65534
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: { matchLabels: { app: dynamo } }
      containers:
        - name: node
          image: dynamo
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources: { requests: { cpu: 250m }, limits: { memory: 1Gi } }
          ports:
            - { name: peers, containerPort: 7400, protocol: UDP }
            - { name: https, containerPort: 7443 }
            - { name: redis, containerPort: 6380 }
            - { name: metrics, containerPort: 9107 }
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: DYNAMO_NODE_ADVERTISE, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: DYNAMO_NODE_LISTEN, value: "0.0.0.0:7400" }
            - name: DYNAMO_NODE_SEEDS
              value: dynamo-0.dynamo-peers:7400,dynamo-1.dynamo-peers:7400,dynamo-2.dynamo-peers:7400
            - { name: DYNAMO_NODE_DATA_DIR, value: /var/lib/dynamo }
            - { name: DYNAMO_NODE_DRAIN_MS, value: 2s }
            - { name: DYNAMO_NODE_TLS_CA, value: /tls/ca.pem }
            - { name: DYNAMO_NODE_TLS_CERT, value: /tls/$(POD).pem }
            - { name: DYNAMO_NODE_TLS_KEY, value: /tls/$(POD).key }
            - { name: DYNAMO_NODE_HTTP_LISTEN, value: "0.0.0.0:9107" }
            - { name: DYNAMO_NODE_HTTP_ALLOW_REMOTE, value: "true" }
            - { name: DYNAMO_NODE_GATEWAY_HTTP_LISTEN, value: "0.0.0.0:7443" }
            - { name: DYNAMO_NODE_GATEWAY_REDIS_LISTEN, value: "0.0.0.0:6380" }
          startupProbe: { httpGet: { path: /health/live, port: metrics }, periodSeconds: 2, failureThreshold: 300 }
          livenessProbe: { httpGet: { path: /health/live, port: metrics }, failureThreshold: 3 }
          readinessProbe: { httpGet: { path: /health/ready, port: metrics }, periodSeconds: 1, failureThreshold: 1 }
          volumeMounts:
            - { name: data, mountPath: /var/lib/dynamo }
            - { name: tls, mountPath: /tls, readOnly: true }
      volumes:
        - { name: tls, secret: { secretName: dynamo-nodes, defaultMode: 0440 } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Gi } } }
