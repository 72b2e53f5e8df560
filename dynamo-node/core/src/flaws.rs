//! Deliberate protocol bugs, with which the simulator tests its own checks.
//!
//! Only the simulator enables the `flaws` feature, so the programs do not contain them. Read a flag with `flaw!`.

/// Each flag breaks one safety rule. They cannot be set in a node's configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a rule of its own")]
pub struct Flaws {
    /// A proposer ignores previously accepted values (rule P12).
    pub ignores_accepted: bool,
    /// An acceptor accepts a ballot below its promise (rule P12).
    pub ignores_ballots: bool,
    /// A write to a moving partition counts new owners towards the old list's quorum (rule P14).
    pub counts_joiners: bool,
    /// A new owner reports completion without repairing from any old owner (rule P14).
    pub fills_nothing: bool,
    /// When a partition's replication factor changes, owners that stay count as complete (rule P14).
    pub stayers_skip_filling: bool,
    /// A write needs the cluster's W of each list, whatever its length (rule P14).
    pub one_write_quorum: bool,
    /// An old copy is dropped as soon as its partition settles, without verification (rule P14).
    pub drops_early: bool,
    /// Hints for a former owner are dropped (rule P8).
    pub forgets_hints_of_leavers: bool,
    /// Tombstones are purged although hints or old copies exist (rule P9).
    pub purges_over_leftovers: bool,
    /// The first owner purges tombstones on a timer, without coordination (rule P9).
    pub purges_on_a_timer: bool,
    /// A resent put does not pin its request id (rule P3).
    pub pins_nothing: bool,
    /// Stalled transfers restart with a fixed timeout instead of backing off.
    pub never_waits_longer: bool,
    /// A node ignores the clocks of the other members (rule P5).
    pub trusts_own_clock: bool,
    /// A proposer neither asks its own store first nor waits for it (rule P17).
    pub sends_before_sync: bool,
    /// A node that lost data votes after repairing from one owner (rule P17).
    pub votes_after_one_peer: bool,
    /// Ballots omit the purge epoch (rule P17).
    pub ballot_without_epoch: bool,
    /// An accept of an outdated purge epoch is resent under the new one (rule P17).
    pub restamps_accept: bool,
    /// A record is purged with its pending proposal (rule P17).
    pub purges_pending: bool,
    /// An acceptor acknowledges a proposal that it only holds a copy of (rule P17).
    pub counts_copies: bool,
    /// A proposer ignores the pending proposal that it finds (rule P17).
    pub ignores_pending: bool,
    /// A proposal takes its dot from an actor of plain writes (rule P17).
    pub partition_actor: bool,
    /// A round in a moving partition asks only the old owners (rule P17).
    pub old_list_quorum: bool,
    /// A proposer that loses its partition gives up its proposals (rule P17).
    pub abandons_rounds: bool,
    /// A former owner's round needs only a majority (rule P17).
    pub former_owner_needs_majority: bool,
    /// Fallbacks vote for absent owners (rule P17).
    pub fallback_votes: bool,
    /// An update is forwarded again after silence (rule P17).
    pub resends_after_silence: bool,
    /// A proposer judges expiry by its own clock (rule P17).
    pub single_clock_expiry: bool,
    /// A convergent update reads no other replica first (rule P18).
    pub skips_read: bool,
    /// An increment gives its actor's total a new stamp (rule P18).
    pub restamps_totals: bool,
    /// An addition to an emptied collection keeps the old TTL (rule P18).
    pub keeps_emptied_ttl: bool,
    /// An expired key is reset at the time of the next update instead of its deadline (rule P18).
    pub resets_at_now: bool,
    /// A put does not wait in its key's queue.
    pub puts_skip_queue: bool,
    /// A new coordinator does not wait for the previous one.
    pub skips_handover: bool,
    /// Replicas accept any epoch (rule P19).
    pub ignores_epochs: bool,
    /// A restarted replica accepts the epochs of earlier eras (rule P19).
    pub forgets_epochs: bool,
    /// A late write runs like any other (rule P22).
    pub ignores_age: bool,
    /// A put counts its coordinator's copy after that was found corrupt.
    pub counts_lost_copy: bool,
    /// A drained owner fails a put for which the other owners have no space.
    pub drained_never_coordinates: bool,
    /// A listing with an R of 1 takes a corrupt row for a live key (rule P16).
    pub lists_corrupt_rows: bool,
    /// A listing takes the first owner's summary of a key, although others disagree (rule P16).
    pub trusts_one_summary: bool,
    /// An exchange counts although its records are about to be quarantined (rule P9).
    pub compares_before_quarantine: bool,
    /// Only the first metadata version that an empty node receives can show that it was wiped (rule P7).
    pub trusts_first_version: bool,
    /// A joiner that abstains in one partition records that its store lacks data.
    pub abstention_is_data_loss: bool,
    /// Digests that answer digests are not rate limited.
    pub answers_every_digest: bool,
    /// A progress report of an earlier admission sets a joiner's storage id (rule P12).
    pub trusts_late_reports: bool,
    /// An owner verifies any number of a peer's old copies at once.
    pub verifies_all_at_once: bool,
    /// A slow node keeps coordinating for as long as it answers probes.
    pub ignores_outliers: bool,
    /// The timeout of a forwarded write begins when it is read.
    pub restarts_timeouts: bool,
    /// Admission control does not count bytes.
    pub admits_any_size: bool,
    /// A write counts the acknowledgements of other sites (rule P20).
    pub counts_remote_acknowledgements: bool,
    /// A restarted node catches up as if all owners were in one site (rule P20).
    pub catches_up_globally: bool,
    /// Catch-up counts exchanges with other sites in place of local ones (rule P20).
    pub counts_remote_exchanges: bool,
    /// A round needs a majority of all owners, in whichever sites (rule P20).
    pub ignores_sites_in_rounds: bool,
    /// A transfer needs only a majority of the old owners (rule P20).
    pub fences_a_majority: bool,
    /// Any W owners confirm a rerouted hint (rule P20).
    pub reroutes_to_any_site: bool,
    /// Each site purges tombstones by itself (rule P20).
    pub purges_per_site: bool,
    /// A full link to another site refuses writes (rule P20).
    pub refuses_for_remote_backlog: bool,
    /// A joiner without partitions is never asked for its storage id (rule P12).
    pub ignores_idle_joiners: bool,
    /// A late report completes transfers without its storage id (rule P7).
    pub hands_over_without_id: bool,
    /// A data loss is cleared while the version that revealed it is being written (rule P7).
    pub clears_loss_early: bool,
    /// A hint count omits an incarnation that is known only from probes (rule P7).
    pub hides_rollback: bool,
    /// Nobody finishes a round of Paxos whose proposer has failed (rule P12).
    pub never_settles: bool,
    /// An exchange counts although a local row could not be read (rule D4).
    pub skips_unreadable_rows: bool,
    /// A former owner with stale metadata stores a hint as its own record (rule P8).
    pub keeps_hints_as_own: bool,
    /// An update marks a put that it has not read as replaced (rule P5).
    pub supersedes_unread_puts: bool,
    /// A sync point ignores the hints that members hold (rule P24).
    pub syncs_despite_hints: bool,
    /// A put gives up its turn while a replica waits for newer metadata (rule P19).
    pub frees_turn_when_misplaced: bool,
    /// An owner on one list of a moving partition is no fallback for the other (rule P14).
    pub lists_share_no_nodes: bool,
    /// Anti-entropy with a far owner goes on while it has yet to purge its tombstones (rule P9).
    pub repairs_during_purges: bool,
    /// With several sites, an update stores an expiry, and a string's TTL changes are ordered by their number (rule P21).
    pub updates_as_one_site: bool,
    /// With several sites, GETSET and GETDEL reset a counter (rule P21).
    pub resets_taken_counters: bool,
    /// What was sent to a disconnected node is resent only after the backoff.
    pub ignores_reconnections: bool,
    /// Catch-up waits for the hints of rows that the node no longer holds, while their owners are down (rule P7).
    pub awaits_stranded_hints: bool,
    /// An old copy is verified only once its holder has rebuilt all its other partitions (rule P14).
    pub verifies_after_rebuild: bool,
}
