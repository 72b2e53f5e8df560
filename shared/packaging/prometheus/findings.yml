# Generated from the findings of dynamo-ctl doctor.
groups:
  - name: dynamo-findings
    rules:
      - alert: DynamoNoQuorum
        expr: max by (cluster, node, severity) (dynamo_finding{code="no-quorum",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "Partitions have fewer live owners than R or W, of the cluster or of a bucket: requests for their keys fail."
          runbook: dynamo-ctl explain no-quorum
      - alert: DynamoShortQuorum
        expr: max by (cluster, node, severity) (dynamo_finding{code="short-quorum",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "Partitions have an owner less than they should: they are served, and may not lose many more."
          runbook: dynamo-ctl explain short-quorum
      - alert: DynamoNoOverlap
        expr: max by (cluster, node, severity) (dynamo_finding{code="no-overlap",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "R+W is not more than N: a read may miss the newest write though nothing is down."
          runbook: dynamo-ctl explain no-overlap
      - alert: DynamoDown
        expr: max by (cluster, node, severity) (dynamo_finding{code="down",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A member answers neither here nor to the others."
          runbook: dynamo-ctl explain down
      - alert: DynamoAllDown
        expr: max by (cluster, node, severity) (dynamo_finding{code="all-down",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "No member answers here: all are down, or this machine is cut off from them."
          runbook: dynamo-ctl explain all-down
      - alert: DynamoRestarts
        expr: max by (cluster, node, severity) (dynamo_finding{code="restarts",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A node was restarted lately, or ends again and again without being told to."
          runbook: dynamo-ctl explain restarts
      - alert: DynamoRefill
        expr: max by (cluster, node, severity) (dynamo_finding{code="refill",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A node came back with an empty, older or damaged store, and gets its data from the other owners."
          runbook: dynamo-ctl explain refill
      - alert: DynamoUnreachable
        expr: max by (cluster, node, severity) (dynamo_finding{code="unreachable",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A member does not answer here, though others see it."
          runbook: dynamo-ctl explain unreachable
      - alert: DynamoCutOff
        expr: max by (cluster, node, severity) (dynamo_finding{code="cut-off",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A member answers here, and others that answer do not hear it: they do without it."
          runbook: dynamo-ctl explain cut-off
      - alert: DynamoTwin
        expr: max by (cluster, node, severity) (dynamo_finding{code="twin",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "Two machines run as one member, mostly because one was copied from the other with its certificate: the others hear them by turns."
          runbook: dynamo-ctl explain twin
      - alert: DynamoEmptyMember
        expr: max by (cluster, node, severity) (dynamo_finding{code="empty-member",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A node is a member, and waits with an empty store."
          runbook: dynamo-ctl explain empty-member
      - alert: DynamoOldState
        expr: max by (cluster, node, severity) (dynamo_finding{code="old-state",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A node has an older version of the declared state than others."
          runbook: dynamo-ctl explain old-state
      - alert: DynamoRefuses
        expr: max by (cluster, node, severity) (dynamo_finding{code="refuses",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A node's store takes no more writes, mostly because its disk is full."
          runbook: dynamo-ctl explain refuses
      - alert: DynamoUncompared
        expr: max by (cluster, node, severity) (dynamo_finding{code="uncompared",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A node has not compared all partitions with the others since it started: its \"not found\" does not count there."
          runbook: dynamo-ctl explain uncompared
      - alert: DynamoLate
        expr: max by (cluster, node, severity) (dynamo_finding{code="late",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A node gets too little of a processor to keep time, or stood still for a while."
          runbook: dynamo-ctl explain late
      - alert: DynamoClock
        expr: max by (cluster, node, severity) (dynamo_finding{code="clock",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "The clock of a node differs from those of the others."
          runbook: dynamo-ctl explain clock
      - alert: DynamoOwnClock
        expr: max by (cluster, node, severity) (dynamo_finding{code="own-clock",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "The clock of this machine differs from those of all members."
          runbook: dynamo-ctl explain own-clock
      - alert: DynamoDrained
        expr: max by (cluster, node, severity) (dynamo_finding{code="drained",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A node was told to leave its work to others, and does so until it is told otherwise or started again."
          runbook: dynamo-ctl explain drained
      - alert: DynamoNotAdmitted
        expr: max by (cluster, node, severity) (dynamo_finding{code="not-admitted",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A node waits with an empty store to become a member."
          runbook: dynamo-ctl explain not-admitted
      - alert: DynamoStranger
        expr: max by (cluster, node, severity) (dynamo_finding{code="stranger",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A node waits under the name of a member, or of one that left, and is another one by its certificate: mostly a machine that was set up anew."
          runbook: dynamo-ctl explain stranger
      - alert: DynamoStaged
        expr: max by (cluster, node, severity) (dynamo_finding{code="staged",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "Changes of the ring are staged, and not committed."
          runbook: dynamo-ctl explain staged
      - alert: DynamoOperation
        expr: max by (cluster, node, severity) (dynamo_finding{code="operation",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A change of the ring is under way."
          runbook: dynamo-ctl explain operation
      - alert: DynamoPaused
        expr: max by (cluster, node, severity) (dynamo_finding{code="paused",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "Transfers are paused, and an operation waits for them."
          runbook: dynamo-ctl explain paused
      - alert: DynamoStalled
        expr: max by (cluster, node, severity) (dynamo_finding{code="stalled",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "An operation does not move on."
          runbook: dynamo-ctl explain stalled
      - alert: DynamoStalledTransfer
        expr: max by (cluster, node, severity) (dynamo_finding{code="stalled-transfer",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A partition that is taken in does not get on."
          runbook: dynamo-ctl explain stalled-transfer
      - alert: DynamoStalledRepair
        expr: max by (cluster, node, severity) (dynamo_finding{code="stalled-repair",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A repair or a verification of a node does not get on."
          runbook: dynamo-ctl explain stalled-repair
      - alert: DynamoHints
        expr: max by (cluster, node, severity) (dynamo_finding{code="hints",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "Hints that one node keeps for another are old: what they hold has a copy less than it should."
          runbook: dynamo-ctl explain hints
      - alert: DynamoManySiblings
        expr: max by (cluster, node, severity) (dynamo_finding{code="many-siblings",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "Very many keys have siblings."
          runbook: dynamo-ctl explain many-siblings
      - alert: DynamoSiblingLimit
        expr: max by (cluster, node, severity) (dynamo_finding{code="sibling-limit",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A key has nearly as many siblings as it may. At the limit, writes that replace none of them are refused."
          runbook: dynamo-ctl explain sibling-limit
      - alert: DynamoTruncatedClocks
        expr: max by (cluster, node, severity) (dynamo_finding{code="truncated-clocks",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "Clocks had grown too long and were cut, which may make siblings of what is none."
          runbook: dynamo-ctl explain truncated-clocks
      - alert: DynamoDamagedRecords
        expr: max by (cluster, node, severity) (dynamo_finding{code="damaged-records",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A node has met records on its disk that are damaged."
          runbook: dynamo-ctl explain damaged-records
      - alert: DynamoComparisonOverdue
        expr: max by (cluster, node, severity) (dynamo_finding{code="comparison-overdue",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "Two nodes that are up have not compared their replicas for much longer than they should."
          runbook: dynamo-ctl explain comparison-overdue
      - alert: DynamoQuarantine
        expr: max by (cluster, node, severity) (dynamo_finding{code="quarantine",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "Nodes have set records aside that only they had."
          runbook: dynamo-ctl explain quarantine
      - alert: DynamoReaping
        expr: max by (cluster, node, severity) (dynamo_finding{code="reaping",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "Deleted keys cannot be forgotten, because a member that may have them is missing."
          runbook: dynamo-ctl explain reaping
      - alert: DynamoDisk
        expr: max by (cluster, node, severity) (dynamo_finding{code="disk",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A disk is nearly full or will be soon, or old journals pile up on it."
          runbook: dynamo-ctl explain disk
      - alert: DynamoSkew
        expr: max by (cluster, node, severity) (dynamo_finding{code="skew",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A node holds much more than the share that its weight gives it."
          runbook: dynamo-ctl explain skew
      - alert: DynamoHotRange
        expr: max by (cluster, node, severity) (dynamo_finding{code="hot-range",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A small part of the ring is asked for much more often than the others."
          runbook: dynamo-ctl explain hot-range
      - alert: DynamoHotKey
        expr: max by (cluster, node, severity) (dynamo_finding{code="hot-key",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "One key has a large part of all operations."
          runbook: dynamo-ctl explain hot-key
      - alert: DynamoSlowReplica
        expr: max by (cluster, node, severity) (dynamo_finding{code="slow-replica",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A node answers much slower than the others, or its disk takes long to sync."
          runbook: dynamo-ctl explain slow-replica
      - alert: DynamoFailures
        expr: max by (cluster, node, severity) (dynamo_finding{code="failures",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "Nodes keep turning requests away. A client then asks another node, so its request may still succeed."
          runbook: dynamo-ctl explain failures
      - alert: DynamoObjective
        expr: max by (cluster, node, severity) (dynamo_finding{code="objective",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "More than one request in a hundred takes longer than the objective."
          runbook: dynamo-ctl explain objective
      - alert: DynamoNotice
        expr: max by (cluster, node, severity) (dynamo_finding{code="notice",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "Something failed in `dynamo-top` itself, such as writing its recording."
          runbook: dynamo-ctl explain notice
      - alert: DynamoCertificateEnds
        expr: max by (cluster, node, severity) (dynamo_finding{code="certificate-ends",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "A certificate has expired or will soon."
          runbook: dynamo-ctl explain certificate-ends
      - alert: DynamoAuthorityEnds
        expr: max by (cluster, node, severity) (dynamo_finding{code="authority-ends",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "The authority that signs every certificate of the cluster ends soon, and all of them with it."
          runbook: dynamo-ctl explain authority-ends
      - alert: DynamoAuthorityChange
        expr: max by (cluster, node, severity) (dynamo_finding{code="authority-change",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "The profile believes more than one authority: one is taking the place of another."
          runbook: dynamo-ctl explain authority-change
      - alert: DynamoUpgrade
        expr: max by (cluster, node, severity) (dynamo_finding{code="upgrade",severity!="note",symptom="false"})
        for: 1m
        annotations:
          summary: "Members run different releases, or nobody has said yet that their upgrade is over."
          runbook: dynamo-ctl explain upgrade
