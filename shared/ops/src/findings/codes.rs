//! The stable code of every finding, with its meaning, diagnosis and fix.

use std::fmt;
use std::str::FromStr;

use dynamo_types::suggest::near_text;

macro_rules! checks {
    ($($variant:ident $name:literal: $meaning:literal, $look:literal, $fix:literal;)+) => {
        /// The kind of a [`Diagnosis`](super::Diagnosis).
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Check {
            $(#[doc = $meaning] $variant,)+
        }

        impl Check {
            /// All codes.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)+];

            /// The name: lowercase letters and dashes.
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $name,)+ }
            }

            /// What it means, in a sentence.
            pub const fn meaning(self) -> &'static str {
                match self { $(Self::$variant => $meaning,)+ }
            }

            /// Where to look first.
            pub const fn look(self) -> &'static str {
                match self { $(Self::$variant => $look,)+ }
            }

            /// How to fix it.
            pub const fn mend(self) -> &'static str {
                match self { $(Self::$variant => $fix,)+ }
            }
        }
    };
}

checks! {
    NoQuorum "no-quorum":
        "Some partitions have fewer live replicas than the R or W of the cluster or a bucket, so requests for their keys fail.",
        "`dynamo-ctl health` lists the partitions and missing replicas; `health --bucket` uses a bucket's own R and W.",
        "Bring the missing nodes back. For a node that is permanently lost, use `dynamo-ctl node replace`, then `plan commit`. If half or more are lost, see `dynamo-troubleshooting`(7).";
    ShortQuorum "short-quorum":
        "Some partitions are under-replicated. They are still available, but tolerate fewer failures.",
        "`dynamo-ctl health` lists the missing replicas; `health --if-lost` simulates further failures.",
        "Bring the missing nodes back. For a node that is permanently lost, use `dynamo-ctl node replace`, then `plan commit`.";
    NoOverlap "no-overlap":
        "R+W does not exceed N, so a read may miss the latest write even when all nodes are up.",
        "`dynamo-ctl bucket list` and `cluster show` show N, R and W.",
        "If this is unintended, raise R or W with `dynamo-ctl bucket set` or `cluster set`.";
    Down "down":
        "A node is not responding to this host or to its peers.",
        "Run `dynamo-ctl node show NODE`, then check the node's log and host.",
        "Restart it. If its disk is lost, use `dynamo-ctl node replace`, or `node remove` if at least N nodes remain, then `plan commit`. If half or more are lost, see `dynamo-troubleshooting`(7).";
    AllDown "all-down":
        "No node responds: all are down, or unreachable from this host.",
        "`dynamo-ctl profile show` lists the addresses tried.",
        "Start the nodes in any order. Acknowledged writes are on their disks.";
    Restarts "restarts":
        "A node restarted recently, or is crashing repeatedly.",
        "Check its log, and the kernel log for OOM kills. `dynamo-ctl audit list --node NODE` lists its starts.",
        "A single restart needs no action. Otherwise fix the error in the log.";
    Refill "refill":
        "A node restarted with an empty, outdated or corrupt store, and is rebuilding from the other replicas.",
        "`dynamo-ctl repair status` shows progress. The other nodes' audit logs record when it began.",
        "The rebuild is automatic. Keep the other replicas running until it completes.";
    Unreachable "unreachable":
        "A node is unreachable from this host, but its peers see it.",
        "`dynamo-ctl status --from all` shows each node's view of its peers.",
        "Check its address, routes and firewalls from this host, and which CAs it trusts.";
    CutOff "cut-off":
        "Network partition: a node responds to this host, but some of its peers cannot reach it.",
        "`dynamo-ctl status --from all` shows each node's view of its peers. Check the node's log for connection errors.",
        "Check addresses, routes, firewalls and certificates between the nodes.";
    Twin "twin":
        "Two hosts run with the same node identity, usually because one was cloned with its certificate.",
        "`dynamo-ctl status -o wide` shows the member's address; the finding lists both.",
        "Stop the clone, and keep its data directory, which may hold recent writes. To add it as a new node, give it a new certificate and another directory.";
    EmptyMember "empty-member":
        "A member is running with an empty store and no cluster metadata.",
        "Check whether its data directory is wrong or lost, and whether it can reach its peers to rebuild.",
        "Restore its data directory or its connectivity, or replace the node.";
    OldState "old-state":
        "A node has outdated cluster metadata.",
        "`dynamo-ctl status --from all` shows whether it can reach its peers.",
        "It catches up within seconds once it can reach them.";
    Refuses "refuses":
        "A node is rejecting writes, usually because its disk is full or its data files were removed.",
        "`dynamo-ctl node show NODE` shows the free space; the finding shows how much is required.",
        "Free disk space outside its data directory, delete data or join more nodes, and the node resumes writes automatically. If its data files were removed, take a backup first, then restart it.";
    Uncompared "uncompared":
        "A node has yet to catch up on writes that it missed while it was down or full. Its \"not found\" responses for unrepaired partitions do not count towards R.",
        "`dynamo-ctl repair status` shows its last repair with each peer.",
        "The repair is automatic. Bring back any replicas that are down or cut off, and make room on a full disk.";
    Late "late":
        "A node is CPU-starved, or its process stalled.",
        "Check for other load on its host, and for VM pauses or migrations.",
        "Give it more CPU, or move other work off its host.";
    Clock "clock":
        "A node's clock is skewed relative to the other nodes.",
        "Check the clock and time synchronization on its host.",
        "Synchronize the clock with NTP: expiry and last-writer-wins depend on it.";
    OwnClock "own-clock":
        "This host's clock is skewed relative to all nodes.",
        "Check the clock and time synchronization on this host.",
        "Synchronize the clock with NTP.";
    Drained "drained":
        "A node is drained: it leaves its work to other nodes until the drain is undone or it restarts.",
        "`dynamo-ctl node show NODE` shows its remaining work.",
        "Stop the node, or return it to service with `dynamo-ctl node drain NODE --undo`.";
    NotAdmitted "not-admitted":
        "A new node is waiting to join the cluster.",
        "`dynamo-ctl node list --all` lists pending nodes.",
        "Run `dynamo-ctl node join NODE`, then `dynamo-ctl plan show` and `plan commit`.";
    Stranger "stranger":
        "A pending node has the name of a member but a different node id, usually after a host was reinstalled.",
        "`dynamo-ctl node list --all` shows both, with their ids.",
        "Give it the member's identity with `dynamo-ctl cert issue --node-id` on the CA host. On the new host, install the files, rename the data directory and restart the node.";
    Staged "staged":
        "Ring changes are staged but not committed.",
        "`dynamo-ctl plan show` previews them.",
        "Apply them with `dynamo-ctl plan commit`, or discard them with `plan clear`.";
    Operation "operation":
        "A ring change is in progress.",
        "`dynamo-ctl op wait ID` follows its progress.",
        "No action is needed.";
    Paused "paused":
        "Transfers are paused, which blocks a ring change.",
        "`dynamo-ctl op show ID` shows its progress.",
        "Run `dynamo-ctl transfer resume`.";
    Stalled "stalled":
        "A ring change is stalled.",
        "`dynamo-ctl op show ID` shows the reason.",
        "Bring back the nodes it is waiting for, or cancel it with `dynamo-ctl op cancel ID`.";
    StalledTransfer "stalled-transfer":
        "A partition transfer is stalled.",
        "`dynamo-ctl transfer list` shows the partition and the reason.",
        "Bring back the source replicas. The transfer resumes automatically.";
    StalledRepair "stalled-repair":
        "A repair or verification is stalled.",
        "`dynamo-ctl repair status` shows the reason.",
        "It resumes when the other replica is back. For unreadable data, follow the advice in the finding.";
    Hints "hints":
        "A node holds old hints for another node. These writes are under-replicated until hinted handoff completes.",
        "`dynamo-ctl hint list` shows their holders, targets and age.",
        "Bring the target node back. If it is up, check its disk space and log for why it rejects them. Handoff then resumes automatically.";
    ManySiblings "many-siblings":
        "Many keys have siblings.",
        "`dynamo-ctl conflict stats` counts them by bucket, cause and age; `conflict list --all-buckets` lists the keys.",
        "Make clients write with the context they read. Merge existing siblings with `dynamo-ctl conflict resolve KEY --bucket BUCKET`.";
    SiblingLimit "sibling-limit":
        "A key is at or near the sibling limit. At the limit, writes that replace no sibling are rejected.",
        "`dynamo-ctl conflict list --all-buckets` finds the keys.",
        "Merge the siblings with `dynamo-ctl conflict resolve KEY --bucket BUCKET`, and make clients write with the context they read.";
    TruncatedClocks "truncated-clocks":
        "Vector clocks grew too long and were truncated, which can create false siblings.",
        "`dynamo-ctl conflict stats` counts the siblings.",
        "Resolve the siblings as usual. Fewer ring changes mean less truncation.";
    DamagedRecords "damaged-records":
        "A node found corrupt records, blocks or files on its disk.",
        "Check the disk and the kernel log.",
        "`dynamo-ctl repair verify --node NODE --wait` restores them from other replicas. The count resets when the node restarts.";
    ComparisonOverdue "comparison-overdue":
        "Anti-entropy repair between two live nodes is overdue.",
        "`dynamo-ctl repair status` shows the last repair; `status --from all` shows whether they can reach each other.",
        "`dynamo-ctl repair start --node NODE --wait` repairs now and reports any blocker.";
    Quarantine "quarantine":
        "Nodes have quarantined records that no other replica had.",
        "`dynamo-ctl repair quarantine list` shows them.",
        "They may be the last copies. Use `dynamo-ctl repair quarantine restore KEY` for the records you need; `repair quarantine drop --all` deletes the rest permanently.";
    Reaping "reaping":
        "Tombstones cannot be purged, because a node that may hold the deleted keys is missing.",
        "`dynamo-ctl repair status` shows which node blocks tombstone collection.",
        "Bring that node back. If it is permanently lost, use `dynamo-ctl node replace`, or `node remove` if at least N nodes remain, then `plan commit`.";
    Disk "disk":
        "A disk is nearly full, is filling up, or is accumulating old journals.",
        "`dynamo-ctl node list -o wide` shows used and free space.",
        "If the store is growing, free space outside its directory, enlarge the disk or add a node. If other files are growing, find what writes them. If journals accumulate, restart the node.";
    Skew "skew":
        "A node stores much more data than its weight implies.",
        "`dynamo-ctl ring show` shows the distribution. One very large key can be the cause.",
        "Run `dynamo-ctl rebalance`.";
    HotRange "hot-range":
        "Some token ranges receive far more requests than the others, and the load on the nodes is uneven.",
        "`dynamo-top` shows the load across the ring. Press Enter on a range to see its hottest keys.",
        "Run `dynamo-ctl rebalance`. It names any key that is too hot to balance.";
    HotKey "hot-key":
        "One key receives a large share of all requests.",
        "The finding names the key; `dynamo-ctl ring owners KEY` lists its replicas.",
        "Rebalancing cannot fix a hot key: shard or cache it in the application.";
    SlowReplica "slow-replica":
        "A node responds much more slowly than the others, keeps pausing, or its disk syncs are slow.",
        "Run `dynamo-ctl latency --by replica`, and check the node's disk, CPU and network.",
        "Fix its disk, host or network, or move other work off them.";
    UnlikePeers "unlike-peers":
        "One node receives most of the clients' requests, or is the only one without a zone.",
        "`dynamo-ctl node show NODE` compares the node with its peers.",
        "List every node in the clients or their load balancer. To give a member a zone, replace it with a node that has one.";
    Failures "failures":
        "Nodes keep rejecting requests. Clients retry on other nodes, so the requests may still succeed.",
        "`dynamo-ctl latency` counts the failures; application errors give the reason.",
        "Fix the finding it is listed under. Otherwise the usual causes are overload and invalid requests.";
    Objective "objective":
        "Fewer than 99.9% of requests succeed within 300 ms, a node with clients keeps stalling, or the p99 latency exceeds the alert threshold, which is named `objective`.",
        "The finding names the node, key, operation or client that stands out. `dynamo-ctl slowlog` lists the slow requests.",
        "Remove that cause. If all nodes are equally busy, add a node.";
    Notice "notice":
        "Something failed in `dynamo-top` itself, such as writing its recording.",
        "The finding gives the file and the reason.",
        "Fix the cause and restart `dynamo-top`. The cluster is not affected.";
    CertificateEnds "certificate-ends":
        "A certificate has expired or expires soon.",
        "`dynamo-ctl cert inspect FILE` shows its subject and expiry.",
        "On the CA host, run `dynamo-ctl cert renew --nodes` for the nodes, or `cert renew FILE` for other holders. Once a node's has expired, run `cluster prepare` and install its bundle: see `dynamo-authority`(7). If it expires with its CA, rotate the CA instead.";
    AuthorityEnds "authority-ends":
        "The cluster CA expires soon, and all its certificates expire with it.",
        "`dynamo-ctl cert inspect ca.pem` shows its expiry.",
        "Rotate the CA online, starting with `dynamo-ctl cert init --successor-of`: see `dynamo-authority`(7).";
    AuthorityChange "authority-change":
        "A CA rotation is in progress: the profile trusts more than one CA.",
        "The finding counts the certificates from the new CA and lists those from the old one.",
        "Once every node trusts the new CA, reissue them with it. Then remove the old CA with `dynamo-ctl cert retire`: see `dynamo-authority`(7).";
    Upgrade "upgrade":
        "Nodes run different releases, or an upgrade has not been finished.",
        "`dynamo-ctl upgrade show` lists each node's release.",
        "Install the newest release on every node, then run `dynamo-ctl upgrade finish`: see `dynamo-upgrade`(7).";
    Flapping "flapping":
        "A node or a link keeps going down and coming back, without a restart.",
        "`dynamo-ctl node show NODE` shows its links. Check its network interface, and its host for pauses.",
        "Fix the network or the host. The finding clears when the outages stop recurring.";
    LossyLink "lossy-link":
        "A link between nodes keeps losing packets, which adds latency.",
        "`dynamo-ctl node show NODE` shows loss and round-trip time per peer.",
        "Check interfaces and switches for errors and congestion, and the hosts for UDP receive buffer overflows.";
    MtuBlackHole "mtu-black-hole":
        "A path between nodes carries small packets, but drops the 1,200-byte UDP payloads that QUIC requires.",
        "Compare `ping -M do -s 1200 HOST` with a plain ping, in both directions.",
        "Raise the MTU of every interface and tunnel on the path to at least 1,280.";
    Connections "connections":
        "A client port is at or near its connection limit. At the limit, new clients are rejected.",
        "`dynamo-ctl client list` shows who holds the connections.",
        "Fix the connection leak, or raise `connections_max`. A gateway port uses at most a quarter of the open file limit.";
    Descriptors "descriptors":
        "A node is running out of file descriptors. Without them it accepts no connections, and its store fails.",
        "`dynamo-ctl node show NODE` shows the count; `client list` shows who holds connections.",
        "Raise the limit of the running process with `prlimit`, and permanently with `LimitNOFILE` in its unit.";
    RejectedTokens "rejected-tokens":
        "Requests are rejected because their token is missing, unknown or revoked, or lacks a permission.",
        "`dynamo-ctl client errors` shows the callers; `token list` shows the valid tokens.",
        "Give the application a token from `dynamo-ctl token issue`, or stop it.";
    RejectedRequests "rejected-requests":
        "An application sends oversized values or unsupported commands, or exceeds its rate limit.",
        "`dynamo-ctl client errors` shows the errors of each client.",
        "Change the application, or raise the limit that the finding names.";
    Quota "quota":
        "A bucket is near or over its quota. Over it, writes are rejected and deletes still work.",
        "`dynamo-ctl bucket list` shows the usage; `bucket largest` finds the largest keys.",
        "Remove keys with `dynamo-ctl delete --bucket BUCKET --prefix PREFIX`, or raise the quota with `bucket set BUCKET`.";
    ClientErrors "client-errors":
        "Applications are getting errors that no other finding explains.",
        "The finding names the top client, bucket, node and error. `dynamo-ctl client errors` and `slowlog` show more.",
        "Fix the cause that the sample message names. The application's log has the full error.";
    StaleBackup "stale-backup":
        "Backups have stopped, or the last one is older than the `backup-age` threshold.",
        "Check the job that runs `dynamo-ctl backup create`.",
        "Fix the job and take a backup, or set the `backup-age` threshold to match your schedule.";
    ReplicationFactor "replication-factor":
        "The replication factor is too low, or there are fewer members than it needs. At 1, a lost disk loses data however many nodes there are.",
        "`dynamo-ctl cluster show` shows N.",
        "With at least three nodes, run `dynamo-ctl cluster set --replicas 3`, then `plan show` and `plan commit`. If fewer copies are intended, set the threshold `replicas-least` to 1.";
    PendingRestart "pending-restart":
        "A node's configuration file has changes that are not in effect: they need a reload or a restart, or the reload failed.",
        "`dynamo-ctl node config NODE` shows the effective and pending values.",
        "Drain and restart the node. After a failed reload, correct the file and run `dynamo-ctl node reload NODE`.";
    MixedReplication "mixed-replication":
        "A cancelled change of the replication factor has left some partitions with another number of replicas.",
        "`dynamo-ctl plan show` lists the moves that restore the cluster's replication factor.",
        "Bring back any nodes that are down, then run `dynamo-ctl plan commit`. Nothing needs to be staged.";
    ZoneDown "zone-down":
        "No node of a zone responds to this host or to the other zones.",
        "The finding says which requests still work. `dynamo-ctl status` shows the writes that wait for the zone.",
        "Restore the zone's power or network, and it catches up automatically. Only if it is destroyed, use `dynamo-ctl node remove`, then `plan commit`, with --force if it reports that writes may be lost. If it had half or more of the members, see `dynamo-troubleshooting`(7).";
    ZoneIsolated "zone-isolated":
        "A zone responds to this host, but is cut off from the larger part of the cluster.",
        "The finding says which requests still work. Run `dynamo-ctl doctor` in another zone to see the other side.",
        "Restore the network between the zones, and do not remove nodes. Until then, send clients to the larger part.";
    DataLoss "data-loss":
        "Keys may be missing or outdated: a node lost data while no intact replica was left, or a forced commit gave up nodes that may have had the only copies.",
        "The finding gives the times and the partitions. A node's log names any corrupt files and keys.",
        "Restore an earlier backup with `dynamo-ctl restore --deleted`. The finding stays until `dynamo-ctl repair verify --acknowledge-loss`.";
    CongestedLink "congested-link":
        "Writes need more than a link between nodes carries, so they become hints or are refused as busy.",
        "`dynamo-ctl status` shows the queueing delay and loss between zones, and `node show NODE` per peer.",
        "Write less, add bandwidth, or remove the packet loss. `dynamo-ctl client list` shows who writes the most.";
    Failing "failing":
        "An operation of a node failed and has not succeeded since, the node would not start with its current files, or it did not answer a check.",
        "The finding has the operation and its last error. The node's log has the earlier ones. On the node, `dynamo-node check` repeats the start-up checks.",
        "Fix the cause of the error. The finding clears when the node's next attempt succeeds.";
    MixedServices "mixed-services":
        "Nodes differ in what they serve, so an application gets different results from different nodes.",
        "`dynamo-ctl node config` shows the settings that differ.",
        "Give all nodes the same gateway settings, and restart those that changed.";
    CollectionLimit "collection-limit":
        "A set or map has reached 80% of a limit of its bucket. At the limit, additions are rejected.",
        "The finding names the fullest keys. `dynamo-ctl bucket show BUCKET` shows the limits.",
        "Remove entries, spread them over several keys, or raise the limit with `dynamo-ctl bucket set`.";
    Gateway "gateway":
        "An HTTP or Redis port failed when this host tried it as an application would.",
        "The finding names the step that failed: name, connection, TLS or reply. `dynamo-ctl node config NODE` shows the addresses.",
        "Correct the DNS record, firewall, proxy or certificate. A port that is closed to this host on every node is only a note.";
    RepeatedWarning "repeated-warning":
        "A node keeps logging a warning or error that no other finding covers.",
        "The finding has the latest message, its count and its first time. The node's log has the others.",
        "Fix the cause that the message names. Rejected connections are only a note: correct, stop or block their sender.";
    BackgroundWork "background-work":
        "Hinted handoff, a repair or other background work is in progress.",
        "`dynamo-ctl status` shows its rate, its time remaining and what limits it.",
        "No action is needed. If a transfer limit makes it too slow, run `dynamo-ctl transfer limit --rate-bytes none`.";
    StaleProfile "stale-profile":
        "The profile lists addresses that belong to no member.",
        "Compare `dynamo-ctl profile show` with `node list`.",
        "Run the finding's command, which replaces them. Check the addresses in applications and load balancers too.";
    SiteLag "site-lag":
        "With replicas per zone, writes have been waiting for a site for a long time. While it is unreachable, hints and tombstones fill the other sites' disks.",
        "`dynamo-ctl status` shows the hints, queueing delay and loss between zones, and `status -o wide` the free disk space.",
        "Restore the link, add bandwidth or write less. For a site that will not return, see `dynamo-sites`(7).";
    Diverged "diverged":
        "Some members have cluster metadata of another history, so the two sides exchange no records.",
        "The finding names both sides. `dynamo-ctl status --from all` shows what each of them holds.",
        "Choose the side to keep. Save the other side's writes with `dynamo-ctl export --from-node`, and stop its nodes. See `dynamo-troubleshooting`(7).";
    RepeatedAction "repeated-action":
        "A command that deletes data, or undoes other work, keeps succeeding.",
        "`dynamo-ctl audit list -o wide` shows each time, with the caller and its address.",
        "Stop the job that repeats it. If it is intended, pass `--except repeated-action`.";
    HostResources "host-resources":
        "A node's host throttles its processors, swaps its memory, or gives it storage that is not durable.",
        "The finding names the resource. `dynamo-node check` on that host prints the node's sizing.",
        "Raise the limit of the container or service, or move the data directory to a local disk.";
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Check {
    type Err = NotACode;

    fn from_str(name: &str) -> Result<Self, NotACode> {
        Self::ALL.iter().copied().find(|code| code.as_str() == name).ok_or_else(|| {
            let near = near_text(name, Self::ALL.iter().map(ToString::to_string));
            NotACode { name: name.to_owned(), near: near.into_iter().next() }
        })
    }
}

/// An unknown finding code.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown finding code `{name}`{}", .near.as_ref().map_or_else(String::new, |near| format!("; did you mean {near}?")))]
pub struct NotACode {
    name: String,
    near: Option<String>,
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn codes_are_unique_and_documented() {
        let names: BTreeSet<&str> = Check::ALL.iter().map(|code| code.as_str()).collect();
        assert_eq!(names.len(), Check::ALL.len());
        for code in Check::ALL {
            assert_eq!(code.as_str().parse(), Ok(*code));
            assert!(
                code.as_str().chars().all(|letter| letter.is_ascii_lowercase() || letter == '-'),
                "{code}"
            );
            for text in [code.meaning(), code.look(), code.mend()] {
                assert!(text.ends_with('.') || text.ends_with('?'), "{code}: {text}");
            }
        }
        let unknown = "hot-kye".parse::<Check>().unwrap_err().to_string();
        assert_eq!(unknown, "unknown finding code `hot-kye`; did you mean hot-key?");
    }
}
