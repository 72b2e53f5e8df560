//! Codes: every finding there is, by its stable name, with what it means, where to look, and what mends it. A finding without
//! a code of this list cannot be made.

use std::fmt;
use std::str::FromStr;

use crate::near::near_text;

/// The stable name of a finding.
macro_rules! codes {
    ($($variant:ident $name:literal: $meaning:literal, $look:literal, $mend:literal;)+) => {
        /// What can be found.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Code {
            $(#[doc = $meaning] $variant,)+
        }

        impl Code {
            /// All of them, in the order in which they are looked for.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)+];

            /// The name: small letters and dashes.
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

            /// What mends it.
            pub const fn mend(self) -> &'static str {
                match self { $(Self::$variant => $mend,)+ }
            }
        }
    };
}

codes! {
    NoQuorum "no-quorum":
        "Partitions have fewer live owners than R or W, of the cluster or of a bucket: requests for their keys fail.",
        "`dynamo-ctl health` names the partitions and the missing owners; `health --bucket` judges by a bucket's own numbers.",
        "Bring the missing nodes back; `dynamo-ctl node replace` for one that is lost for good.";
    ShortQuorum "short-quorum":
        "Partitions have an owner less than they should: they are served, and may not lose many more.",
        "`dynamo-ctl health` names the missing owners; `health --if-lost` tells what would survive.",
        "Bring the missing nodes back; `dynamo-ctl node replace` for one that is lost for good.";
    NoOverlap "no-overlap":
        "R+W is not more than N: a read may miss the newest write though nothing is down.",
        "`dynamo-ctl bucket list` and `cluster show` have the numbers.",
        "If that is not meant, raise R or W with `dynamo-ctl bucket set` or `cluster set`.";
    Down "down":
        "A member answers neither here nor to the others.",
        "`dynamo-ctl node show NODE` tells what is known of it; its log and its machine tell why.",
        "Start it again; if its disk is lost, `dynamo-ctl node replace` or `node remove`.";
    AllDown "all-down":
        "No member answers here: all are down, or this machine is cut off from them.",
        "`dynamo-ctl profile show` has the addresses that are tried.",
        "Start the nodes in any order. What was acknowledged is on their disks.";
    Restarts "restarts":
        "A node was restarted lately, or ends again and again without being told to.",
        "Its log, and the kernel's if it ran out of memory; `dynamo-ctl audit list --node NODE` has its starts.",
        "One restart needs nothing. Otherwise mend what the log names.";
    Refill "refill":
        "A node came back with an empty, older or damaged store, and gets its data from the other owners.",
        "`dynamo-ctl repair status` shows the comparisons; the audits of the others keep when it happened.",
        "It mends itself. Keep the other owners running until then.";
    Unreachable "unreachable":
        "A member does not answer here, though others see it.",
        "`dynamo-ctl status --from all` shows who sees whom.",
        "Mend the way from here to it: its address, what lies between, and whom it believes.";
    CutOff "cut-off":
        "A member answers here, and others that answer do not hear it: they do without it.",
        "`dynamo-ctl status --from all` shows who sees whom; the node's log tells what became of its links.",
        "Mend the way between the nodes: their addresses, what lies between, and their certificates.";
    Twin "twin":
        "Two machines run as one member, mostly because one was copied from the other with its certificate: the others hear them by turns.",
        "`dynamo-ctl status -o wide` has the address of the member; the evidence has both.",
        "Stop the copy. To make a node of its own of it, give it a new certificate and an empty data directory.";
    EmptyMember "empty-member":
        "A node is a member, and waits with an empty store.",
        "Is its data directory another one, or lost? Does it reach the others, who would refill it?",
        "Give it its own data directory back, or let it reach the others; else replace it by a new node.";
    OldState "old-state":
        "A node has an older version of the declared state than others.",
        "`dynamo-ctl status --from all` shows whether it hears the others.",
        "It catches up by itself in seconds as soon as it hears them.";
    Refuses "refuses":
        "A node's store takes no more writes, mostly because its disk is full.",
        "`dynamo-ctl node show NODE` tells how much is free, and the evidence how much is wanted.",
        "Make room on the disk; the node takes writes again by itself.";
    Uncompared "uncompared":
        "A node has not compared all partitions with the others since it started: its \"not found\" does not count there.",
        "`dynamo-ctl repair status` tells whom it has been compared with, and when.",
        "`dynamo-ctl repair start --node NODE`; where owners are down it waits for them.";
    Late "late":
        "A node gets too little of a processor to keep time, or stood still for a while.",
        "What else runs on its machine? Was it frozen, or moved?",
        "Give it a processor, or less to do: `dynamo-ctl node weight`.";
    Clock "clock":
        "The clock of a node differs from those of the others.",
        "The clock of its machine, and whether anything keeps it.",
        "Set it right and keep it so by NTP: expiry and last-writer-wins go by it.";
    OwnClock "own-clock":
        "The clock of this machine differs from those of all members.",
        "The clock of this machine, and whether anything keeps it.",
        "Set it right and keep it so by NTP.";
    Drained "drained":
        "A node was told to leave its work to others, and does so until it is told otherwise or started again.",
        "`dynamo-ctl node show NODE` tells what it still does.",
        "Stop it, if that is what it was for; else `dynamo-ctl node drain NODE --undo`.";
    NotAdmitted "not-admitted":
        "A node waits with an empty store to become a member.",
        "`dynamo-ctl node list --all` shows who waits.",
        "`dynamo-ctl node join NODE`, then `dynamo-ctl plan show` and `plan commit`.";
    Stranger "stranger":
        "A node waits under the name of a member, or of one that left, and is another one by its certificate: mostly a machine that was set up anew.",
        "`dynamo-ctl node list --all` shows both, with their ids.",
        "`dynamo-ctl cert issue --node-id` makes it the member that it is called; under another name it can join, and `node replace` that member.";
    Staged "staged":
        "Changes of the ring are staged, and not committed.",
        "`dynamo-ctl plan show` tells what they would do.",
        "`dynamo-ctl plan commit` carries them out, `plan clear` drops them.";
    Operation "operation":
        "A change of the ring is under way.",
        "`dynamo-ctl op wait ID` follows it.",
        "It needs nothing.";
    Paused "paused":
        "Transfers are paused, and an operation waits for them.",
        "`dynamo-ctl op show ID` tells how far it is.",
        "`dynamo-ctl transfer resume`.";
    Stalled "stalled":
        "An operation does not move on.",
        "`dynamo-ctl op show ID` tells why.",
        "Bring back whoever it waits for; `dynamo-ctl op cancel` takes it back.";
    StalledTransfer "stalled-transfer":
        "A partition that is taken in does not get on.",
        "`dynamo-ctl transfer list` tells which, and why.",
        "Bring back the old owners that it needs; it goes on by itself.";
    StalledRepair "stalled-repair":
        "A repair or a verification of a node does not get on.",
        "`dynamo-ctl repair status` tells why.",
        "It goes on by itself when the other owner is back; what cannot be read is mended as the evidence says.";
    Hints "hints":
        "Hints that one node keeps for another are old: what they hold has a copy less than it should.",
        "`dynamo-ctl hint list` tells who keeps them, for whom, and since when.",
        "Bring the other node back; if it is up, its log says why it does not take them.";
    ManySiblings "many-siblings":
        "Very many keys have siblings.",
        "`dynamo-ctl conflict stats` counts them by bucket, cause and age.",
        "Have clients write with the context that they read; `dynamo-ctl conflict resolve` makes one value of many.";
    SiblingLimit "sibling-limit":
        "A key has nearly as many siblings as it may. At the limit, writes that replace none of them are refused.",
        "`dynamo-ctl conflict list` finds the keys.",
        "`dynamo-ctl conflict resolve` makes one value of each; have clients write with the context that they read.";
    TruncatedClocks "truncated-clocks":
        "Clocks had grown too long and were cut, which may make siblings of what is none.",
        "`dynamo-ctl conflict stats` counts the siblings.",
        "They are resolved like all others; a ring that changes less cuts less.";
    DamagedRecords "damaged-records":
        "A node has met records on its disk that are damaged.",
        "The disk, and what the machine's log says of it.",
        "`dynamo-ctl repair verify --node NODE --wait` fills them anew; they are counted until the node is started again.";
    ComparisonOverdue "comparison-overdue":
        "Two nodes that are up have not compared their replicas for much longer than they should.",
        "`dynamo-ctl repair status` tells when they did; `status --from all` whether they hear each other.",
        "`dynamo-ctl repair start --node NODE --wait` compares now, and tells what stands in the way.";
    Quarantine "quarantine":
        "Nodes have set records aside that only they had.",
        "`dynamo-ctl repair quarantine list` shows them.",
        "`dynamo-ctl repair quarantine restore` what is wanted, and `drop` the rest.";
    Reaping "reaping":
        "Deleted keys cannot be forgotten, because a member that may have them is missing.",
        "`dynamo-ctl repair status` tells who holds it up.",
        "Bring that member back; if it is lost for good, `dynamo-ctl node remove` or `node replace`.";
    Disk "disk":
        "A disk is nearly full or will be soon, or old journals pile up on it.",
        "`dynamo-ctl node list -o wide` has what is taken and what is free.",
        "If the store grows: make room, add a node, or move weight away, `dynamo-ctl plan propose --objective bytes`. If other files do: \
         find out whose they are. If journals pile up: restart the node.";
    Skew "skew":
        "A node holds much more than the share that its weight gives it.",
        "`dynamo-ctl ring show` has who holds what; one very large key may be all.",
        "`dynamo-ctl plan propose --objective bytes` shows ways to even it out.";
    HotRange "hot-range":
        "A small part of the ring is asked for much more often than the others.",
        "`dynamo-top` draws the load of the ring; is a single key to blame?",
        "If no single key is, `dynamo-ctl plan propose --objective load`.";
    HotKey "hot-key":
        "One key has a large part of all operations.",
        "The evidence names it; `dynamo-ctl ring owners KEY` tells whose work it is.",
        "No ring spreads one key: spread it in the application, or ask for it less often.";
    SlowReplica "slow-replica":
        "A node answers much slower than the others, or its disk takes long to sync.",
        "`dynamo-ctl latency --by replica`; its disk and its processor.",
        "Mend its machine, or give it less to do: `dynamo-ctl node weight`.";
    Failures "failures":
        "Nodes keep turning requests away. A client then asks another node, so its request may still succeed.",
        "`dynamo-ctl latency` counts them; the errors of the applications name the reason.",
        "Mend the finding that it stands under. Alone, it is mostly overload, or a client that asks for what is not allowed.";
    Objective "objective":
        "More than one request in a hundred takes longer than the objective.",
        "`dynamo-ctl latency --by replica` tells whose answers are late.",
        "Mend the slow machine, or add a node.";
    Notice "notice":
        "Something failed in `dynamo-top` itself, such as writing its recording.",
        "The finding has the file and the reason.",
        "Mend that and start it again; the cluster is not affected.";
    CertificateEnds "certificate-ends":
        "A certificate has expired or will soon.",
        "`dynamo-ctl cert inspect FILE` tells whose it is and until when.",
        "Renew it where the authority is, with `dynamo-ctl cert renew`; certificate and key belong together, and a node takes both over at SIGHUP.";
    AuthorityEnds "authority-ends":
        "The authority that signs every certificate of the cluster ends soon, and all of them with it.",
        "`dynamo-ctl cert inspect ca.pem` tells until when it is valid.",
        "Replace it while the cluster runs: `dynamo-authority`(7) leads through it, from `dynamo-ctl cert init --successor-of` on.";
    AuthorityChange "authority-change":
        "The profile believes more than one authority: one is taking the place of another.",
        "The evidence counts the certificates of the new one, and the finding names those of the old one.",
        "Have the new one issue them anew, then take the old one out with `dynamo-ctl cert retire`: see `dynamo-authority`(7).";
    Upgrade "upgrade":
        "Members run different releases, or nobody has said yet that their upgrade is over.",
        "`dynamo-ctl upgrade show` tells who runs what.",
        "Install the newest release on every member, then `dynamo-ctl upgrade finish`: see `dynamo-upgrade`(7).";
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// There is no finding of that name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("nothing that is found is called `{name}`{}", .near.as_ref().map_or_else(String::new, |near| format!("; did you mean {near}?")))]
pub struct NotACode {
    name: String,
    near: Option<String>,
}

impl FromStr for Code {
    type Err = NotACode;

    fn from_str(name: &str) -> Result<Self, NotACode> {
        Self::ALL.iter().copied().find(|code| code.as_str() == name).ok_or_else(|| {
            let near = near_text(name, Self::ALL.iter().map(ToString::to_string));
            NotACode { name: name.to_owned(), near: near.into_iter().next() }
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn names_are_told_apart_and_explained_in_whole_sentences() {
        let names: BTreeSet<&str> = Code::ALL.iter().map(|code| code.as_str()).collect();
        assert_eq!(names.len(), Code::ALL.len());
        for code in Code::ALL {
            assert_eq!(code.as_str().parse(), Ok(*code));
            assert!(
                code.as_str().chars().all(|letter| letter.is_ascii_lowercase() || letter == '-'),
                "{code}"
            );
            for text in [code.meaning(), code.look(), code.mend()] {
                assert!(text.ends_with('.') || text.ends_with('?'), "{code}: {text}");
            }
        }
        let unknown = "hot-kye".parse::<Code>().unwrap_err().to_string();
        assert_eq!(unknown, "nothing that is found is called `hot-kye`; did you mean hot-key?");
    }
}
