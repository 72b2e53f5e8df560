# Generated from the findings of dynamo-ctl doctor.
groups:
  - name: dynamo-findings
    rules:
      - alert: DynamoNoQuorum
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="no-quorum",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="no-quorum",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="no-quorum",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Some partitions have fewer live replicas than the R or W of the cluster or a bucket, so requests for their keys fail."
          runbook: dynamo-ctl explain no-quorum
      - alert: DynamoShortQuorum
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="short-quorum",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="short-quorum",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="short-quorum",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Some partitions are under-replicated. They are still available, but tolerate fewer failures."
          runbook: dynamo-ctl explain short-quorum
      - alert: DynamoNoOverlap
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="no-overlap",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="no-overlap",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="no-overlap",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "R+W does not exceed N, so a read may miss the latest write even when all nodes are up."
          runbook: dynamo-ctl explain no-overlap
      - alert: DynamoDown
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="down",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="down",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="down",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node is not responding to this host or to its peers."
          runbook: dynamo-ctl explain down
      - alert: DynamoAllDown
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="all-down",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="all-down",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="all-down",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "No node responds: all are down, or unreachable from this host."
          runbook: dynamo-ctl explain all-down
      - alert: DynamoRestarts
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="restarts",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="restarts",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="restarts",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node restarted recently, or is crashing repeatedly."
          runbook: dynamo-ctl explain restarts
      - alert: DynamoRefill
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="refill",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="refill",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="refill",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node restarted with an empty, outdated or corrupt store, and is rebuilding from the other replicas."
          runbook: dynamo-ctl explain refill
      - alert: DynamoUnreachable
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="unreachable",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="unreachable",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="unreachable",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node is unreachable from this host, but its peers see it."
          runbook: dynamo-ctl explain unreachable
      - alert: DynamoCutOff
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="cut-off",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="cut-off",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="cut-off",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Network partition: a node responds to this host, but some of its peers cannot reach it."
          runbook: dynamo-ctl explain cut-off
      - alert: DynamoTwin
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="twin",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="twin",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="twin",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Two hosts run with the same node identity, usually because one was cloned with its certificate."
          runbook: dynamo-ctl explain twin
      - alert: DynamoEmptyMember
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="empty-member",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="empty-member",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="empty-member",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A member is running with an empty store and no cluster metadata."
          runbook: dynamo-ctl explain empty-member
      - alert: DynamoOldState
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="old-state",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="old-state",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="old-state",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node has outdated cluster metadata."
          runbook: dynamo-ctl explain old-state
      - alert: DynamoRefuses
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="refuses",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="refuses",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="refuses",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node is rejecting writes, usually because its disk is full or its data files were removed."
          runbook: dynamo-ctl explain refuses
      - alert: DynamoUncompared
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="uncompared",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="uncompared",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="uncompared",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node has yet to catch up on writes that it missed while it was down or full. Its \"not found\" responses for unrepaired partitions do not count towards R."
          runbook: dynamo-ctl explain uncompared
      - alert: DynamoLate
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="late",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="late",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="late",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node is CPU-starved, or its process stalled."
          runbook: dynamo-ctl explain late
      - alert: DynamoClock
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="clock",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="clock",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="clock",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node's clock is skewed relative to the other nodes."
          runbook: dynamo-ctl explain clock
      - alert: DynamoOwnClock
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="own-clock",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="own-clock",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="own-clock",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "This host's clock is skewed relative to all nodes."
          runbook: dynamo-ctl explain own-clock
      - alert: DynamoDrained
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="drained",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="drained",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="drained",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node is drained: it leaves its work to other nodes until the drain is undone or it restarts."
          runbook: dynamo-ctl explain drained
      - alert: DynamoNotAdmitted
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="not-admitted",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="not-admitted",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="not-admitted",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A new node is waiting to join the cluster."
          runbook: dynamo-ctl explain not-admitted
      - alert: DynamoStranger
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="stranger",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="stranger",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="stranger",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A pending node has the name of a member but a different node id, usually after a host was reinstalled."
          runbook: dynamo-ctl explain stranger
      - alert: DynamoStaged
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="staged",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="staged",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="staged",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Ring changes are staged but not committed."
          runbook: dynamo-ctl explain staged
      - alert: DynamoOperation
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="operation",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="operation",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="operation",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A ring change is in progress."
          runbook: dynamo-ctl explain operation
      - alert: DynamoPaused
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="paused",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="paused",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="paused",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Transfers are paused, which blocks a ring change."
          runbook: dynamo-ctl explain paused
      - alert: DynamoStalled
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="stalled",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="stalled",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="stalled",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A ring change is stalled."
          runbook: dynamo-ctl explain stalled
      - alert: DynamoStalledTransfer
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="stalled-transfer",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="stalled-transfer",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="stalled-transfer",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A partition transfer is stalled."
          runbook: dynamo-ctl explain stalled-transfer
      - alert: DynamoStalledRepair
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="stalled-repair",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="stalled-repair",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="stalled-repair",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A repair or verification is stalled."
          runbook: dynamo-ctl explain stalled-repair
      - alert: DynamoHints
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="hints",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="hints",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="hints",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node holds old hints for another node. These writes are under-replicated until hinted handoff completes."
          runbook: dynamo-ctl explain hints
      - alert: DynamoManySiblings
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="many-siblings",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="many-siblings",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="many-siblings",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Many keys have siblings."
          runbook: dynamo-ctl explain many-siblings
      - alert: DynamoSiblingLimit
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="sibling-limit",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="sibling-limit",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="sibling-limit",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A key is at or near the sibling limit. At the limit, writes that replace no sibling are rejected."
          runbook: dynamo-ctl explain sibling-limit
      - alert: DynamoTruncatedClocks
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="truncated-clocks",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="truncated-clocks",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="truncated-clocks",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Vector clocks grew too long and were truncated, which can create false siblings."
          runbook: dynamo-ctl explain truncated-clocks
      - alert: DynamoDamagedRecords
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="damaged-records",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="damaged-records",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="damaged-records",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node found corrupt records, blocks or files on its disk."
          runbook: dynamo-ctl explain damaged-records
      - alert: DynamoComparisonOverdue
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="comparison-overdue",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="comparison-overdue",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="comparison-overdue",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Anti-entropy repair between two live nodes is overdue."
          runbook: dynamo-ctl explain comparison-overdue
      - alert: DynamoQuarantine
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="quarantine",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="quarantine",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="quarantine",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Nodes have quarantined records that no other replica had."
          runbook: dynamo-ctl explain quarantine
      - alert: DynamoReaping
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="reaping",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="reaping",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="reaping",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Tombstones cannot be purged, because a node that may hold the deleted keys is missing."
          runbook: dynamo-ctl explain reaping
      - alert: DynamoDisk
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="disk",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="disk",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="disk",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A disk is nearly full, is filling up, or is accumulating old journals."
          runbook: dynamo-ctl explain disk
      - alert: DynamoSkew
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="skew",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="skew",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="skew",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node stores much more data than its weight implies."
          runbook: dynamo-ctl explain skew
      - alert: DynamoHotRange
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="hot-range",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="hot-range",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="hot-range",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Some token ranges receive far more requests than the others, and the load on the nodes is uneven."
          runbook: dynamo-ctl explain hot-range
      - alert: DynamoHotKey
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="hot-key",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="hot-key",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="hot-key",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "One key receives a large share of all requests."
          runbook: dynamo-ctl explain hot-key
      - alert: DynamoSlowReplica
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="slow-replica",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="slow-replica",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="slow-replica",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node responds much more slowly than the others, keeps pausing, or its disk syncs are slow."
          runbook: dynamo-ctl explain slow-replica
      - alert: DynamoUnlikePeers
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="unlike-peers",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="unlike-peers",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="unlike-peers",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "One node receives most of the clients' requests, or is the only one without a zone."
          runbook: dynamo-ctl explain unlike-peers
      - alert: DynamoFailures
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="failures",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="failures",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="failures",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Nodes keep rejecting requests. Clients retry on other nodes, so the requests may still succeed."
          runbook: dynamo-ctl explain failures
      - alert: DynamoObjective
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="objective",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="objective",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="objective",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Fewer than 99.9% of requests succeed within 300 ms, a node with clients keeps stalling, or the p99 latency exceeds the alert threshold, which is named `objective`."
          runbook: dynamo-ctl explain objective
      - alert: DynamoNotice
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="notice",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="notice",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="notice",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Something failed in `dynamo-top` itself, such as writing its recording."
          runbook: dynamo-ctl explain notice
      - alert: DynamoCertificateEnds
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="certificate-ends",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="certificate-ends",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="certificate-ends",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A certificate has expired or expires soon."
          runbook: dynamo-ctl explain certificate-ends
      - alert: DynamoAuthorityEnds
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="authority-ends",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="authority-ends",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="authority-ends",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "The cluster CA expires soon, and all its certificates expire with it."
          runbook: dynamo-ctl explain authority-ends
      - alert: DynamoAuthorityChange
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="authority-change",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="authority-change",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="authority-change",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A CA rotation is in progress: the profile trusts more than one CA."
          runbook: dynamo-ctl explain authority-change
      - alert: DynamoUpgrade
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="upgrade",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="upgrade",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="upgrade",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Nodes run different releases, or an upgrade has not been finished."
          runbook: dynamo-ctl explain upgrade
      - alert: DynamoFlapping
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="flapping",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="flapping",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="flapping",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node or a link keeps going down and coming back, without a restart."
          runbook: dynamo-ctl explain flapping
      - alert: DynamoLossyLink
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="lossy-link",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="lossy-link",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="lossy-link",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A link between nodes keeps losing packets, which adds latency."
          runbook: dynamo-ctl explain lossy-link
      - alert: DynamoMtuBlackHole
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="mtu-black-hole",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="mtu-black-hole",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="mtu-black-hole",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A path between nodes carries small packets, but drops the 1,200-byte UDP payloads that QUIC requires."
          runbook: dynamo-ctl explain mtu-black-hole
      - alert: DynamoConnections
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="connections",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="connections",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="connections",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A client port is at or near its connection limit. At the limit, new clients are rejected."
          runbook: dynamo-ctl explain connections
      - alert: DynamoDescriptors
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="descriptors",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="descriptors",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="descriptors",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node is running out of file descriptors. Without them it accepts no connections, and its store fails."
          runbook: dynamo-ctl explain descriptors
      - alert: DynamoRejectedTokens
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="rejected-tokens",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="rejected-tokens",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="rejected-tokens",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Requests are rejected because their token is missing, unknown or revoked, or lacks a permission."
          runbook: dynamo-ctl explain rejected-tokens
      - alert: DynamoRejectedRequests
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="rejected-requests",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="rejected-requests",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="rejected-requests",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "An application sends oversized values or unsupported commands, or exceeds its rate limit."
          runbook: dynamo-ctl explain rejected-requests
      - alert: DynamoQuota
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="quota",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="quota",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="quota",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A bucket is near or over its quota. Over it, writes are rejected and deletes still work."
          runbook: dynamo-ctl explain quota
      - alert: DynamoClientErrors
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="client-errors",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="client-errors",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="client-errors",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Applications are getting errors that no other finding explains."
          runbook: dynamo-ctl explain client-errors
      - alert: DynamoStaleBackup
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="stale-backup",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="stale-backup",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="stale-backup",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Backups have stopped, or the last one is older than the `backup-age` threshold."
          runbook: dynamo-ctl explain stale-backup
      - alert: DynamoReplicationFactor
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="replication-factor",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="replication-factor",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="replication-factor",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "The replication factor is too low, or there are fewer members than it needs. At 1, a lost disk loses data however many nodes there are."
          runbook: dynamo-ctl explain replication-factor
      - alert: DynamoPendingRestart
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="pending-restart",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="pending-restart",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="pending-restart",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node's configuration file has changes that are not in effect: they need a reload or a restart, or the reload failed."
          runbook: dynamo-ctl explain pending-restart
      - alert: DynamoMixedReplication
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="mixed-replication",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="mixed-replication",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="mixed-replication",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A cancelled change of the replication factor has left some partitions with another number of replicas."
          runbook: dynamo-ctl explain mixed-replication
      - alert: DynamoZoneDown
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="zone-down",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="zone-down",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="zone-down",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "No node of a zone responds to this host or to the other zones."
          runbook: dynamo-ctl explain zone-down
      - alert: DynamoZoneIsolated
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="zone-isolated",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="zone-isolated",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="zone-isolated",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A zone responds to this host, but is cut off from the larger part of the cluster."
          runbook: dynamo-ctl explain zone-isolated
      - alert: DynamoDataLoss
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="data-loss",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="data-loss",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="data-loss",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Keys may be missing or outdated: a node lost data while no intact replica was left, or a forced commit gave up nodes that may have had the only copies."
          runbook: dynamo-ctl explain data-loss
      - alert: DynamoCongestedLink
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="congested-link",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="congested-link",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="congested-link",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Writes need more than a link between nodes carries, so they become hints or are refused as busy."
          runbook: dynamo-ctl explain congested-link
      - alert: DynamoFailing
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="failing",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="failing",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="failing",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "An operation of a node failed and has not succeeded since, the node would not start with its current files, or it did not answer a check."
          runbook: dynamo-ctl explain failing
      - alert: DynamoMixedServices
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="mixed-services",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="mixed-services",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="mixed-services",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Nodes differ in what they serve, so an application gets different results from different nodes."
          runbook: dynamo-ctl explain mixed-services
      - alert: DynamoCollectionLimit
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="collection-limit",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="collection-limit",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="collection-limit",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A set or map has reached 80% of a limit of its bucket. At the limit, additions are rejected."
          runbook: dynamo-ctl explain collection-limit
      - alert: DynamoGateway
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="gateway",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="gateway",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="gateway",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "An HTTP or Redis port failed when this host tried it as an application would."
          runbook: dynamo-ctl explain gateway
      - alert: DynamoRepeatedWarning
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="repeated-warning",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="repeated-warning",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="repeated-warning",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node keeps logging a warning or error that no other finding covers."
          runbook: dynamo-ctl explain repeated-warning
      - alert: DynamoBackgroundWork
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="background-work",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="background-work",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="background-work",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Hinted handoff, a repair or other background work is in progress."
          runbook: dynamo-ctl explain background-work
      - alert: DynamoStaleProfile
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="stale-profile",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="stale-profile",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="stale-profile",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "The profile lists addresses that belong to no member."
          runbook: dynamo-ctl explain stale-profile
      - alert: DynamoSiteLag
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="site-lag",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="site-lag",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="site-lag",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "With replicas per zone, writes have been waiting for a site for a long time. While it is unreachable, hints and tombstones fill the other sites' disks."
          runbook: dynamo-ctl explain site-lag
      - alert: DynamoDiverged
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="diverged",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="diverged",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="diverged",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "Some members have cluster metadata of another history, so the two sides exchange no records."
          runbook: dynamo-ctl explain diverged
      - alert: DynamoRepeatedAction
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="repeated-action",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="repeated-action",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="repeated-action",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A command that deletes data, or undoes other work, keeps succeeding."
          runbook: dynamo-ctl explain repeated-action
      - alert: DynamoHostResources
        expr: |
          (
            max by (cluster, node, severity) (last_over_time(dynamo_finding{code="host-resources",severity="critical",symptom="false"}[2m]))
            or on (cluster, node) max by (cluster, node, severity) (dynamo_finding{code="host-resources",severity="warning",symptom="false"})
          ) and on (cluster, node) dynamo_finding{code="host-resources",severity!="note",symptom="false"}
        for: 1m
        annotations:
          summary: "A node's host throttles its processors, swaps its memory, or gives it storage that is not durable."
          runbook: dynamo-ctl explain host-resources
