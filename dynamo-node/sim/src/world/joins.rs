//! Watches typed records at the stores, and checks that merging them is a join (invariant C2, rule P18).

use std::sync::Arc;

use dynamo_core::record::Record;
use dynamo_core::record::row::Row;
use dynamo_core::store::{OpKind, Purged, RowOp};

use super::World;
use crate::check::Check;
use crate::event::Alarm;

/// How many recent states of a row each new one is merged with.
const SAMPLES: usize = 3;

/// What a lane operation is about to do to a typed record.
#[expect(clippy::large_enum_variant, reason = "boxing would slow the common variant")]
pub(super) enum Pending {
    /// The store must end up with this join.
    Merge(Record),
    Purge(Purged),
    Other,
}

fn join(left: &Record, right: &Record) -> Record {
    let mut joined = left.clone();
    joined.merge(right);
    joined
}

/// The law that three records break, if any.
fn broken_law(a: &Record, b: &Record, c: &Record) -> Option<&'static str> {
    let ab = join(a, b);
    let laws = [
        ("commutative", ab.hash() == join(b, a).hash()),
        ("idempotent", ab == join(&ab, a) && join(a, a) == *a),
        ("associative", join(&ab, c) == join(a, &join(b, c))),
    ];
    laws.into_iter().find(|(_, holds)| !holds).map(|(law, _)| law)
}

impl World {
    /// Inspects the next operation of a lane before it runs. `None` if there is nothing to check afterwards.
    pub(super) fn before_typed(&mut self, position: usize, lane: usize) -> Option<Pending> {
        let disk = &self.machines.get(position)?.disk;
        let RowOp { row, kind, .. } = disk.next_op(lane)?;
        if let OpKind::Update { as_owner, .. } = kind {
            self.coverage.add("convergent update coordinated by a fallback", (!as_owner).into());
        }
        if !self.typed_states.contains_key(row) {
            return Some(Pending::Other);
        }
        let incoming = match kind {
            OpKind::Merge { record, .. } => Record::clone(record),
            OpKind::MergeEncoded { encoded, .. } => encoded.decode().ok()?,
            OpKind::Purge { what, .. } => return Some(Pending::Purge(what.clone())),
            OpKind::StoreHint { .. } => {
                self.coverage.count("typed record kept as a hint");
                return None;
            }
            _ => return Some(Pending::Other),
        };
        let Some(held) = disk.object(row) else { return Some(Pending::Merge(incoming)) };
        let joined = join(held, &incoming);
        let is_concurrent = joined.typed != held.typed && joined.typed != incoming.typed;
        self.coverage.add("concurrent typed records merged", is_concurrent.into());
        Some(Pending::Merge(joined))
    }

    /// Checks the stored record after a lane operation has succeeded.
    pub(super) fn after_typed(&mut self, position: usize, row: &Row, pending: Pending, has_removed: bool) {
        let stored = self.machine(position).disk.live.objects.get(row).map(Arc::clone);
        match pending {
            Pending::Merge(joined) if stored.as_deref() != Some(&joined) => {
                self.report_violation(
                    Check::JoinLaws,
                    format!("{row:?}: the join is {joined:?}, but a store made {stored:?}"),
                );
            }
            Pending::Purge(what) if has_removed => {
                self.coverage.count(match what {
                    Purged::Record => "typed record purged",
                    Purged::Entries(_) => "clock entry of a typed record retired",
                    _ => "expiry of a typed record stored by a purge",
                });
                self.alarm(0, Alarm::Aim(self.metadata.state.partitions.of(row.token())));
            }
            _ => {}
        }
        if let Some(record) =
            stored.filter(|record| record.typed.is_some() || self.typed_states.contains_key(row))
        {
            self.check_laws(row, record);
        }
    }

    fn check_laws(&mut self, row: &Row, record: Arc<Record>) {
        let state = self.current_state();
        let is_moving = state.placed(state.partitions.of(row.token())).next.is_some();
        let is_resizing = self.is_resizing(row.token());
        let is_void = self.void_us(row) <= self.now_us;
        let is_truncated = self.is_truncated(row);
        let states = self.typed_states.entry(row.clone()).or_default();
        if states.contains(&record) {
            return;
        }
        self.coverage.add("typed record written during a move", is_moving.into());
        self.coverage.add("typed record written while N changed", is_resizing.into());
        // The laws do not cover truncated clocks, forgotten request ids, or dots that consensus has reused.
        let is_exempt =
            is_truncated || self.overflowed_rows.contains_key(row) || (is_void && record.votes.is_some());
        let samples = if is_exempt { None } else { states.front().zip(states.back()) };
        let broken = samples.and_then(|(oldest, newest)| {
            let law = broken_law(&record, newest, oldest)?;
            Some(format!("{row:?}: merging is not {law} for {record:?}, {newest:?} and {oldest:?}"))
        });
        if states.len() == SAMPLES {
            states.pop_front();
        }
        states.push_back(record);
        if let Some(what) = broken {
            self.report_violation(Check::JoinLaws, what);
        }
    }
}
