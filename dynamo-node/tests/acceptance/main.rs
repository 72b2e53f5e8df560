//! Acceptance: what a storage cluster promises to those who depend on it, held against real processes of `dynamo-node dev`
//! at N=3, R=2, W=2, used through the ordinary client, and changed through `dynamo-ctl`.
//!
//! | room | what befalls the cluster |
//! |---|---|
//! | [`under_load`] | nodes are killed, frozen or restarted one after another, or all killed at once, while clients work |
//! | [`restart`] | a node misses writes and comes back |
//! | [`lost_disk`] | a node comes back without its data |
//! | [`full_disk`] | a node has no room for writes |
//! | [`ring`] | nodes join and leave while clients work, and nodes are killed in the middle of it |
//! | [`replicas`] | the replication factor changes while clients work |
//! | [`zone`] | one of three zones is killed as a whole |
//! | [`zone_cut`] | one of three distant zones is cut off while clients work in all of them |
//! | [`agreement`] | two administrators want to change it at once, or one does without a majority |
//! | [`departed`] | nodes that left, or were removed, start again with their old data |
//! | [`deletes`] | keys are deleted while nodes die, freeze, are away for long, or come back with an old disk |
//! | [`levelling`] | an owner misses writes, and the hints of them are lost |
//! | [`damage`] | records and tables rot on a node's disk |
//! | [`opening`] | parts of a node's store are gone or damaged when it starts |
//! | [`conditional`] | nodes are killed, paused and added while clients race with conditional writes |
//! | [`types`] | the network splits, and nodes are killed and paused, while clients change counters, sets and maps |
//! | [`conflicts`] | clients do not read what they replace, or two sides do not meet |
//! | [`refusals`] | an administrator asks for what cannot be |
//!
//! Behind them: `fixture` (the cluster and who looks at it), `steward` (what an administrator does, and what has to come of
//! it), `onlooker` (what nodes say of deleted keys, conflicts, and what they have set aside), `disks` (what befalls a node's
//! files), `door` (one node asked directly, without the client's help), `gateways` (HTTP and Redis clients),
//! `ledger` (what was acknowledged, and holding the
//! cluster to it), `load` (clients at work), `shoppers` (clients that all want the same few keys), `history` (what those did
//! and saw, and judging the cluster by it), `timeline` (how long requests took, printed and never judged).
//!
//! Deliberately absent: any bound on how long things take, beyond the client's own timeout and the patience after
//! which a test is given up. Latencies are printed: `cargo test -p dynamo-node --test acceptance -- --nocapture`.

#![expect(clippy::unwrap_used, clippy::indexing_slicing, reason = "what fails in a test is a finding")]

mod agreement;
mod conditional;
mod conflicts;
mod damage;
mod deletes;
mod departed;
mod disks;
mod door;
mod fixture;
mod full_disk;
mod gateways;
mod history;
mod ledger;
mod levelling;
mod load;
mod lost_disk;
mod onlooker;
mod opening;
mod refusals;
mod replicas;
mod restart;
mod ring;
mod shoppers;
mod steward;
mod timeline;
mod types;
mod under_load;
mod zone;
mod zone_cut;
