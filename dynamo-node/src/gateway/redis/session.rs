//! The state of one connection, and the commands that change it.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;

use super::codec::{Error, OK, Outcome, Reply, integer, keyword};
use super::database::Database;
use super::server::REDIS_VERSION;
use crate::gateway::access::Caller;
use crate::gateway::backend::Backend;

pub(super) struct Session {
    pub(super) database: Arc<Database>,
    pub(super) is_resp3: bool,
    pub(super) is_closing: bool,
    /// Whether it is between a refused `MULTI` and its `EXEC`.
    is_in_transaction: bool,
    /// The caller before any `AUTH`.
    connected: Caller,
    id: u64,
    name: Option<Bytes>,
}

impl Session {
    pub(super) fn new(backend: Arc<Backend>, caller: Caller) -> Self {
        // A certificate lets it in before its first command.
        caller.is_admitted(&backend);
        let id = backend.next_number() + 1;
        let database = Arc::new(Database::first(backend, caller.clone()));
        Self {
            database,
            is_resp3: false,
            is_closing: false,
            is_in_transaction: false,
            connected: caller,
            id,
            name: None,
        }
    }

    pub(super) fn is_known(&self) -> bool {
        self.connected.is_known.load(Relaxed)
    }

    /// Whether a command may run now. `is_pipelined`: more has arrived behind it.
    pub(super) fn allows(&mut self, name: &[u8], is_pipelined: bool) -> Result<(), Error> {
        let is = |names: &[&str]| names.iter().any(|known| known.as_bytes().eq_ignore_ascii_case(name));
        // A web page can send a form to a loopback port, with commands for its body.
        if is(&["post", "host:"]) {
            self.is_closing = true;
            return Err(Error::new("this port speaks the Redis protocol, not HTTP"));
        }
        if !is(&["auth", "hello", "quit", "reset"]) {
            self.admit()?;
        }
        // A client that sends a whole transaction at once is told that it failed. So none of it may be done.
        if is(&["multi", "exec", "discard", "reset", "quit"]) {
            self.is_in_transaction = is(&["multi"]) && is_pipelined;
        } else if self.is_in_transaction {
            return Err(Error::new("not done: it follows a MULTI, which was refused; DISCARD ends that"));
        }
        Ok(())
    }

    fn admit(&self) -> Result<(), Error> {
        self.database
            .caller
            .admit(&self.database.backend)
            .map_err(|_| Error("NOAUTH Authentication required.".to_owned()))
    }

    /// The token is the password. Any user name will do.
    pub(super) fn auth(&mut self, words: &[Bytes]) -> Outcome {
        let ([secret] | [_, secret]) = words else { return Err(Error::syntax()) };
        let caller = self.connected.with_token(secret);
        caller
            .admit(&self.database.backend)
            .map_err(|_| Error("WRONGPASS the password is no valid token".to_owned()))?;
        Arc::make_mut(&mut self.database).caller = caller;
        Ok(OK)
    }

    pub(super) fn hello(&mut self, words: &[Bytes]) -> Outcome {
        let is_resp3 = match words.first().map(AsRef::as_ref) {
            None => self.is_resp3,
            Some(b"2") => false,
            Some(b"3") => true,
            Some(_) => return Err(Error("NOPROTO unsupported protocol version".to_owned())),
        };
        let mut options = words.get(1..).unwrap_or_default();
        while let [option, rest @ ..] = options {
            options = match (keyword(option).as_str(), rest) {
                ("AUTH", [_, secret, rest @ ..]) => self.auth(std::slice::from_ref(secret)).map(|_| rest)?,
                ("SETNAME", [name, rest @ ..]) => self.rename(name).map(|_| rest)?,
                _ => return Err(Error::syntax()),
            };
        }
        self.admit()?;
        self.is_resp3 = is_resp3;
        Ok(Reply::Map(vec![
            ("server", Reply::text("redis")),
            ("version", Reply::text(REDIS_VERSION)),
            ("proto", Reply::Integer(2 + i64::from(is_resp3))),
            ("id", Reply::number(self.id)),
            ("mode", Reply::text("standalone")),
            ("role", Reply::text("master")),
            ("modules", Reply::Array(Vec::new())),
        ]))
    }

    pub(super) fn select(&mut self, words: &[Bytes]) -> Outcome {
        let number = usize::try_from(integer(words.first().ok_or_else(Error::syntax)?)?).ok();
        self.database = Arc::new(
            number
                .and_then(|number| self.database.other(number))
                .ok_or_else(|| Error::new("DB index is out of range"))?,
        );
        Ok(OK)
    }

    pub(super) fn client(&mut self, words: &[Bytes]) -> Outcome {
        let (verb, rest) = words.split_first().ok_or_else(Error::syntax)?;
        match (keyword(verb).as_str(), rest) {
            ("SETNAME", [name]) => self.rename(name),
            ("GETNAME", []) => Ok(self.name.clone().map_or(Reply::Null, Reply::Bulk)),
            ("ID", []) => Ok(Reply::number(self.id)),
            ("INFO", []) => {
                let name = String::from_utf8_lossy(self.name.as_deref().unwrap_or_default());
                let (id, from, number, resp) =
                    (self.id, self.connected.from, self.database.number, 2 + u8::from(self.is_resp3));
                Ok(Reply::text(format!("id={id} addr={from} name={name} db={number} resp={resp}\n")))
            }
            // Nothing is evicted here, and nobody asks for the library's name.
            ("SETINFO", [_, _]) | ("NO-EVICT" | "NO-TOUCH", [_]) => Ok(OK),
            (verb, _) => {
                Err(Error::new(format_args!("unknown subcommand or wrong number of arguments for '{verb}'")))
            }
        }
    }

    fn rename(&mut self, name: &Bytes) -> Outcome {
        if !name.iter().all(u8::is_ascii_graphic) {
            return Err(Error::new("a client's name has no spaces, line ends or special characters"));
        }
        self.name = Some(name.clone()).filter(|name| !name.is_empty());
        Ok(OK)
    }

    pub(super) fn reset(&mut self) -> Reply {
        *self = Self { id: self.id, ..Self::new(Arc::clone(&self.database.backend), self.connected.clone()) };
        Reply::Status("RESET")
    }

    pub(super) fn quit(&mut self) -> Reply {
        self.is_closing = true;
        OK
    }
}
