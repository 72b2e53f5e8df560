# A pod for dynamo-ctl and dynamo-top, and a daily backup.
# The secret dynamo-admin has ca.pem, admin.pem and admin.key. dynamo-backup has ca.pem, backup.pem and backup.key.
apiVersion: v1
kind: ConfigMap
metadata: { name: dynamo-profiles }
data:
  admin.toml: |
    current = "kubernetes"

    [profile.kubernetes]
    addresses = ["dynamo-0.dynamo-peers:7400", "dynamo-1.dynamo-peers:7400", "dynamo-2.dynamo-peers:7400"]
    ca = "/tls/ca.pem"
    admin = { cert = "/tls/admin.pem", key = "/tls/admin.key" }
  backup.toml: |
    current = "kubernetes"

    [profile.kubernetes]
    addresses = ["dynamo-0.dynamo-peers:7400", "dynamo-1.dynamo-peers:7400", "dynamo-2.dynamo-peers:7400"]
    ca = "/tls/ca.pem"
    client = { cert = "/tls/backup.pem", key = "/tls/backup.key" }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: dynamo-backups }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Gi } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: dynamo-tools }
spec:
  strategy: { type: Recreate }
  selector: { matchLabels: { app: dynamo-tools } }
  template:
    metadata: { labels: { app: dynamo-tools } }
    spec:
      # `sleep` ignores SIGTERM as the first process.
      terminationGracePeriodSeconds: 1
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65534
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: tools
          image: dynamo
          command: [sleep, infinity]
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          env: [{ name: DYNAMO_CONFIG, value: /etc/dynamo/admin.toml }]
          volumeMounts:
            - { name: profiles, mountPath: /etc/dynamo, readOnly: true }
            - { name: tls, mountPath: /tls, readOnly: true }
            - { name: backups, mountPath: /var/backups/dynamo }
      volumes:
        - { name: profiles, configMap: { name: dynamo-profiles } }
        - { name: tls, secret: { secretName: dynamo-admin, defaultMode: 0440 } }
        - { name: backups, persistentVolumeClaim: { claimName: dynamo-backups } }
---
apiVersion: batch/v1
kind: CronJob
metadata: { name: dynamo-backup }
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: OnFailure
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            fsGroup: 65534
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: { type: RuntimeDefault }
          # Only pods on one machine can share a ReadWriteOnce volume.
          affinity:
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector: { matchLabels: { app: dynamo-tools } }
          containers:
            - name: backup
              image: dynamo
              command:
                - sh
                - -ec
                - |
                  dynamo-ctl backup create "$BACKUP_URL"
                  dynamo-ctl backup prune "$BACKUP_URL" --keep-daily 7 --keep-weekly 4 --yes
              securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
              env:
                - { name: BACKUP_URL, value: /var/backups/dynamo }
                - { name: DYNAMO_CONFIG, value: /etc/dynamo/backup.toml }
              volumeMounts:
                - { name: profiles, mountPath: /etc/dynamo, readOnly: true }
                - { name: tls, mountPath: /tls, readOnly: true }
                - { name: backups, mountPath: /var/backups/dynamo }
          volumes:
            - { name: profiles, configMap: { name: dynamo-profiles } }
            - { name: tls, secret: { secretName: dynamo-backup, defaultMode: 0440 } }
            - { name: backups, persistentVolumeClaim: { claimName: dynamo-backups } }
