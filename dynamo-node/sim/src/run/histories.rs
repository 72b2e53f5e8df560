//! Checks the histories of all clients at the end of a run.

use super::Run;
use crate::check::{Check, RunConditions, StoredWrite, Violation, check};
use crate::disk_checks::written;
use crate::fault::Fault;

impl Run {
    pub(super) fn check_histories(&mut self) {
        if let Some((at_us, message)) = self.workload.forgery.take() {
            self.violations.push(Violation { check: Check::Forgery, at_us, message });
        }
        self.violations.extend(self.commands.check(&mut self.world));
        self.check_conditional();
        self.check_typed();
        self.workload.settle(&self.world);
        let report =
            check(&self.workload.history, self.conditions(), self.world.skew(), &self.stored_writes());
        self.world.coverage.add("read checked against acknowledged writes", report.reads_checked);
        self.world.coverage.add("read held against what its client had seen", report.sessions_checked);
        self.world.coverage.add("listing checked for a live key", report.live_keys_checked);
        self.world.coverage.add("listing checked for a deleted key", report.dead_keys_checked);
        let answered = self.answered();
        self.world.coverage.add_operations(answered, answered - report.excused);
        self.violations.extend(report.violations);
    }

    pub(super) fn conditions(&self) -> RunConditions {
        // Corruption counts as a lost disk: repair from the other replicas drops writes that only this disk
        // acknowledged.
        let happened =
            |is: fn(&Fault) -> bool| self.schedule.scheduled.iter().filter(move |one| is(&one.what));
        let wipes = happened(|fault| matches!(fault, Fault::Wipe(_))).count();
        let restored = happened(|fault| matches!(fault, Fault::Restore(_))).count();
        let backup_us = happened(|fault| matches!(fault, Fault::BackUp(_))).map(|copied| copied.at_us).min();
        let corruptions = happened(|fault| matches!(fault, Fault::Damage(_))).count().min(1);
        let losses = self.world.machines.iter().filter(|machine| machine.was_lost).count();
        let quorum = self.world.scale();
        let disks = if self.had_disaster { usize::MAX } else { wipes + restored + corruptions + losses };
        let (owners, disks) = self.zone_loss.map_or((disks, disks), |loss| (loss.owners, loss.disks));
        RunConditions {
            n: quorum.n(),
            wiped: u8::try_from(owners).unwrap_or(u8::MAX),
            disks_wiped: u8::try_from(disks).unwrap_or(u8::MAX),
            restored: u8::from(restored > 0),
            backup_us: backup_us.unwrap_or(0),
            quorum_min: if self.administrators.is_some() { quorum.r().max(quorum.w()) } else { 1 },
        }
    }

    fn stored_writes(&self) -> Vec<StoredWrite> {
        let left = written(&self.world).into_iter().filter_map(|(request, name)| {
            let write = self.workload.write_of(request)?;
            Some(StoredWrite { write, disk: format!("the disk of {name}") })
        });
        left.collect()
    }
}
