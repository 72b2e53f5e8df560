//! The options of `trace` that update a counter, set or map.

use std::os::unix::ffi::OsStrExt;

use dynamo_types::key::Value;
use dynamo_types::wire::update::Operation;

use crate::prelude::*;

/// The ids of these options.
pub(super) const FLAGS: [&str; 5] = ["increment", "add_member", "remove_member", "set_field", "remove_field"];

const FIELDS: [&str; 2] = ["set_field", "remove_field"];

// Options for one type may be combined, and removals run first.
#[derive(Debug, Args)]
pub(super) struct UpdateArgs {
    /// Add this amount to a counter instead of reading.
    #[arg(long, value_name = "AMOUNT", allow_negative_numbers = true, conflicts_with_all = FIELDS)]
    #[arg(conflicts_with_all = ["add_member", "remove_member"])]
    increment: Option<i64>,
    /// Add this member to a set. May be given more than once.
    #[arg(long, value_name = "MEMBER", conflicts_with_all = FIELDS)]
    add_member: Vec<OsString>,
    /// Remove this member from a set, before any is added. May be given more than once.
    #[arg(long, value_name = "MEMBER", conflicts_with_all = FIELDS)]
    remove_member: Vec<OsString>,
    /// Set this field of a map. May be given more than once.
    #[arg(long, num_args = 2, value_names = ["FIELD", "VALUE"], allow_negative_numbers = true)]
    set_field: Vec<OsString>,
    /// Remove this field from a map, before any is set. May be given more than once.
    #[arg(long, value_name = "FIELD")]
    remove_field: Vec<OsString>,
}

impl UpdateArgs {
    pub(super) fn is_empty(&self) -> bool {
        self.to_operations().is_empty()
    }

    pub(super) fn to_operations(&self) -> Vec<Operation> {
        let value = |text: &OsString| Value::from(text.as_bytes().to_vec());
        let values = |texts: &[OsString]| (!texts.is_empty()).then(|| texts.iter().map(value).collect());
        let pairs = self.set_field.as_chunks().0.iter().map(|[field, text]| (value(field), value(text)));
        let operations = [
            self.increment.map(Operation::Increment),
            values(&self.remove_member).map(Operation::RemoveMembers),
            values(&self.add_member).map(Operation::AddMembers),
            values(&self.remove_field).map(Operation::RemoveFields),
            (!self.set_field.is_empty()).then(|| Operation::SetFields(pairs.collect())),
        ];
        operations.into_iter().flatten().collect()
    }
}
