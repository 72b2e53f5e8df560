//! Decides whether a transaction may run, although it is atomic on one key only.

use std::slice;

use bytes::Bytes;
use dynamo_types::wire::update::Operation;

use super::codec::Error;
use super::database::{Database, parse_key};
use super::multi::watch::Target;
use super::scripting::eval;
use super::table::{Command, Run};

/// What the commands of a transaction touch.
pub(super) struct Scope {
    /// The first key.
    target: Option<Target>,
    /// Whether a command needs another key, or runs apart from the others.
    is_split: bool,
    has_select: bool,
    /// The commands that use data.
    commands: usize,
    /// The first that depends on what its key holds. Half of such a transaction would break what it means to keep.
    update: Option<&'static str>,
}

impl Scope {
    pub(super) fn new(watched: Option<Target>) -> Self {
        Self { target: watched, is_split: false, has_select: false, commands: 0, update: None }
    }

    pub(super) fn add(
        &mut self,
        database: &Database,
        command: &Command,
        args: &[Bytes],
    ) -> Result<(), Error> {
        let (keys, is_update): (Vec<_>, _) = match command.run {
            Run::Session(_) => {
                self.has_select |= command.name == "select";
                return Ok(());
            }
            Run::Database(_) => (Vec::new(), command.name == "rename"),
            Run::Script => {
                let keys: Vec<_> = eval::split(args)?.0.iter().take(1).collect();
                let may_write = !keys.is_empty() && !command.name.ends_with("_ro");
                (keys, may_write)
            }
            Run::Key(_) | Run::Keys(..) => {
                let (calls, _) = command.calls(args)?;
                (
                    command.keys(args).collect(),
                    calls.iter().any(|(_, call)| depends_on_value(&call.operation)),
                )
            }
        };
        self.commands += 1;
        self.is_split |= keys.is_empty();
        for key in keys {
            let target = (database.number, parse_key(slice::from_ref(key))?);
            self.is_split |= *self.target.get_or_insert_with(|| target.clone()) != target;
        }
        if is_update {
            self.update.get_or_insert(command.name);
        }
        Ok(())
    }

    pub(super) fn is_one_key(&self) -> bool {
        !self.is_split && !self.has_select
    }

    /// `setting` is `gateway.multi_key_transactions`.
    pub(super) fn check(&self, setting: Option<bool>) -> Result<(), Error> {
        match (setting, self.update) {
            (Some(false), _) if !self.is_one_key() => Err(Error::unsupported(
                "a transaction on more than one key is not supported while gateway.multi_key_transactions is false; use one for each key",
            )),
            // A single command is no less atomic than it is outside a transaction.
            (None, Some(update)) if self.is_split && self.commands > 1 => {
                Err(Error::unsupported(format_args!(
                    "{} in a transaction on more than one key is not supported, because it would not be atomic; nothing was written: \
                 send a plain pipeline, such as pipeline(transaction=False) in redis-py, or set gateway.multi_key_transactions = true",
                    update.to_uppercase()
                )))
            }
            _ => Ok(()),
        }
    }
}

/// Whether an operation is a read-modify-write, or a removal from a collection.
fn depends_on_value(operation: &Operation) -> bool {
    let is_blind = operation.is_plain_write()
        || matches!(operation, Operation::AddMembers(_) | Operation::SetFields(_) | Operation::Expire(..));
    operation.may_write() && !is_blind
}
