//! Checks commands on a last-writer-wins key against a sequential model.
//!
//! Operations that overlap may take effect in any order, and one with an unknown outcome at any later time. All others have to take
//! effect in their real order.

/// A value, and the TTL that it has. Each is named by the number of the operation that set it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stored {
    pub(crate) value: u64,
    pub(crate) ttl: Option<u64>,
}

/// A write that was not refused.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Change {
    pub(crate) began_us: u64,
    /// `None`: its outcome is unknown.
    pub(crate) acknowledged_us: Option<u64>,
    /// `None`: a deletion.
    pub(crate) result: Option<Stored>,
    pub(crate) changes_ttl_only: bool,
}

/// A read that was answered.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Observation {
    pub(crate) began_us: u64,
    pub(crate) ended_us: u64,
    pub(crate) found: Option<Stored>,
}

impl Change {
    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        !self.is_before(other.began_us) && !other.is_before(self.began_us)
    }

    fn is_before(&self, at_us: u64) -> bool {
        self.acknowledged_us.is_some_and(|acknowledged_us| acknowledged_us < at_us)
    }
}

/// Why no order of the changes explains a read, if that is so.
pub(crate) fn contradiction(changes: &[Change], read: &Observation) -> Option<String> {
    let absent = Change { began_us: 0, acknowledged_us: Some(0), result: None, changes_ttl_only: false };
    let value = |stored: Option<Stored>| stored.map(|stored| stored.value);
    let all = || changes.iter().chain([&absent]);
    let writes: Vec<&Change> = all().filter(|change| !change.changes_ttl_only).collect();
    let of_value: Vec<&Change> = all().filter(|change| value(change.result) == value(read.found)).collect();
    let explain = |message: &str, among: &[&Change], is_found: &dyn Fn(&Change) -> bool| {
        let last = among
            .iter()
            .filter(|change| change.is_before(read.began_us))
            .max_by_key(|change| change.began_us);
        let is_current = |change: &Change| {
            change.began_us <= read.ended_us && last.is_none_or(|last| !change.is_before(last.began_us))
        };
        (!among.iter().any(|change| is_found(change) && is_current(change)))
            .then(|| format!("{read:?} has the wrong {message} after {last:?}"))
    };
    explain("value", &writes, &|change| value(change.result) == value(read.found))
        .or_else(|| explain("TTL", &of_value, &|change| change.result == read.found))
}
