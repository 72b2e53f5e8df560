//! The state of one connection, and the commands that change it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use bytes::Bytes;
use dynamo_types::error::Failure;
use futures_util::FutureExt;

use super::call::Parse;
use super::codec::{Error, OK, Outcome, Prefix, Reply, integer, keyword};
use super::database::{Database, parse_key};
use super::decoder::Request;
use super::diagnostics::{client_info, client_list};
use super::multi::transaction::{Transaction, discarded};
use super::multi::watch::Watch;
use super::scripting::eval::Eval;
use super::server::REDIS_VERSION;
use super::table::{Command, Run};
use super::task::Work;
use crate::gateway::access::Caller;
use crate::gateway::backend::Backend;

const NAME_BYTES_MAX: usize = 4096;

#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct Session {
    pub(super) database: Arc<Database>,
    pub(super) is_resp3: bool,
    pub(super) is_closing: bool,
    /// Decoded commands awaiting admission: the last one read, and any error that closes the connection.
    pub(super) accepted: VecDeque<Request>,
    pub(super) transaction: Option<Transaction>,
    /// The rate limiter's decision for the open transaction, made at its first data command.
    pub(super) admission: Option<Result<(), Error>>,
    /// Set if the node could not confirm its metadata to check the current command's credentials.
    verify_error: Option<Failure>,
    /// Whether the connection's certificate, if any, was checked against current metadata.
    is_verified: bool,
    has_sent_command: bool,
    opened: Instant,
    /// The caller before any `AUTH`.
    connected: Caller,
    id: u64,
    pub(super) name: Option<Bytes>,
}

impl Session {
    pub(super) fn new(backend: Arc<Backend>, caller: Caller) -> Self {
        // A client certificate authenticates the connection before its first command.
        caller.is_admitted(&backend);
        let id = caller.meter.number;
        let database = Arc::new(Database::first(backend, caller.clone()));
        Self {
            database,
            is_resp3: false,
            is_closing: false,
            accepted: VecDeque::new(),
            transaction: None,
            admission: None,
            verify_error: None,
            is_verified: false,
            has_sent_command: false,
            opened: Instant::now(),
            connected: caller,
            id,
            name: None,
        }
    }

    pub(super) fn is_authenticated(&self) -> bool {
        self.connected.is_authenticated.load(Relaxed)
    }

    /// Whether closing the connection now would interrupt nothing. A client that has just connected is about to send.
    pub(super) fn is_between_requests(&self) -> bool {
        self.transaction.is_none() && (self.has_sent_command || self.opened.elapsed().as_secs() >= 1)
    }

    /// Must be called before `dispatch`. It waits only for new credentials, when no data command is running.
    pub(super) async fn verify(&mut self, name: &[u8], arguments: &[Bytes]) {
        let secret = if name.eq_ignore_ascii_case(b"hello") {
            Hello::parse(arguments).ok().and_then(|hello| hello.secret)
        } else if name.eq_ignore_ascii_case(b"auth") {
            arguments.last()
        } else {
            None
        };
        self.verify_error = None;
        if let Some(secret) = secret {
            self.verify_error = self.connected.with_token(secret).verify(&self.database.backend).await.err();
        } else if !self.is_verified {
            self.verify_error = self.connected.verify(&self.database.backend).await.err();
            self.is_verified = self.verify_error.is_none();
        }
    }

    /// Starts, queues or refuses a command.
    pub(super) fn dispatch(
        &mut self,
        name: &[u8],
        command: Result<&'static Command, Error>,
        arguments: Vec<Bytes>,
    ) -> Work {
        let started =
            self.check_allowed(name).and(command).and_then(|command| self.start(command, arguments));
        self.has_sent_command = true;
        started.unwrap_or_else(|error| Work::Done(Err(self.refuse(name, error))))
    }

    fn start(&mut self, command: &'static Command, arguments: Vec<Bytes>) -> Result<Work, Error> {
        if let Some(transaction) = &mut self.transaction
            && !matches!(command.name, "multi" | "exec" | "discard" | "reset" | "quit")
        {
            // As in Redis, this error does not abort the transaction.
            if command.name == "watch" {
                return Ok(Work::Done(Err(Error::new("WATCH inside MULTI is not allowed"))));
            }
            transaction.queue(command, arguments)?;
            return Ok(Work::Done(Ok(Reply::Status("QUEUED"))));
        }
        if command.name == "exec"
            && let Some(transaction) = self.transaction.take()
        {
            return transaction.execute(self).map(Work::Alone);
        }
        let database = || self.database.authorise(command.access).map(|()| Arc::clone(&self.database));
        let call = |parse: Parse| {
            Ok::<_, Error>(Work::Call(database()?, parse_key(&arguments)?, parse(&arguments)?))
        };
        Ok(match command.run {
            Run::Session(run) => Work::Done(run(self, &arguments)),
            Run::Key(parse) => call(parse)?,
            Run::Keys(_, parse, _) if matches!((command.name, arguments.len()), ("del" | "unlink", 1)) => {
                call(parse)?
            }
            // Discovery needs a valid token, but no access to the current database.
            Run::Database(run) if command.name == "sentinel" => {
                Work::Alone(run(Arc::clone(&self.database), arguments))
            }
            Run::Database(run) | Run::Keys(run, ..) => Work::Alone(run(database()?, arguments)),
            Run::Script => Work::Alone(Eval::parse(database()?, command, &arguments)?.run().boxed()),
        })
    }

    /// Aborts the transaction that a rejected command belongs to, and returns the reply.
    fn refuse(&mut self, name: &[u8], error: Error) -> Error {
        if name.eq_ignore_ascii_case(b"exec") && self.transaction.take().is_some() {
            return discarded(Some(&error));
        }
        match &mut self.transaction {
            Some(transaction) => transaction.abort(None),
            None if name.eq_ignore_ascii_case(b"watch") => {
                *self.database.watch() = Watch::Failed(error.clone());
            }
            None => {}
        }
        error
    }

    fn check_allowed(&mut self, name: &[u8]) -> Result<(), Error> {
        let is = |names: &[&str]| names.iter().any(|known| known.as_bytes().eq_ignore_ascii_case(name));
        // A web page can send a form to a loopback port, with commands for its body.
        if is(&["post", "host:"]) {
            self.is_closing = true;
            return Err(Error::new("this port speaks the Redis protocol, not HTTP"));
        }
        if is(&["ping"]) {
            return self.check_ping_allowed();
        }
        // A protocol error has no name.
        if is(&["", "auth", "hello", "quit", "reset"]) {
            return Ok(());
        }
        match self.admit() {
            // The refusal may end in mid-pipeline. The commands that follow would then run unqueued, or in another database.
            Err(error) if is(&["multi", "discard", "select"]) && error.prefix != Prefix::NoAuth => Ok(()),
            result => result,
        }
    }

    /// A `PING` that opens a connection is a load balancer's probe. Later ones come from pools, which a draining node still serves.
    fn check_ping_allowed(&self) -> Result<(), Error> {
        let backend = &self.database.backend;
        let lifecycle = backend.lifecycle();
        if (!self.has_sent_command || !lifecycle.is_member())
            && let Some(why) = lifecycle.out_of_service()
        {
            return Err(Prefix::Loading.error(format_args!("node not ready: {why}")));
        }
        if backend.config.anonymous_ping && self.transaction.is_none() { Ok(()) } else { self.admit() }
    }

    fn admit(&self) -> Result<(), Error> {
        self.authenticate(&self.database.caller, Prefix::NoAuth, "Authentication required.")
    }

    /// Returns `refusal` only for invalid credentials. A node that cannot check them returns a retryable
    /// error.
    fn authenticate(&self, caller: &Caller, prefix: Prefix, refusal: &str) -> Result<(), Error> {
        self.verify_error.clone().map_or_else(|| caller.admit(&self.database.backend), Err).map_err(
            |failure| match failure {
                Failure::NotAuthorised { .. } => prefix.error(refusal),
                _ => Prefix::TryAgain.error(&failure).tagged(failure.kind()),
            },
        )
    }

    /// The password is the token. The user name is ignored.
    pub(super) fn auth(&mut self, args: &[Bytes]) -> Outcome {
        let ([secret] | [_, secret]) = args else { return Err(Error::syntax()) };
        let caller = self.connected.with_token(secret);
        self.authenticate(&caller, Prefix::WrongPass, "the password is not a valid token")?;
        Arc::make_mut(&mut self.database).caller = caller;
        Ok(OK)
    }

    pub(super) fn hello(&mut self, args: &[Bytes]) -> Outcome {
        let hello = Hello::parse(args)?;
        hello.secret.map(|secret| self.auth(std::slice::from_ref(secret))).transpose()?;
        self.admit()?;
        hello.name.map(|name| self.rename(name)).transpose()?;
        let is_resp3 = hello.is_resp3.unwrap_or(self.is_resp3);
        self.is_resp3 = is_resp3;
        Ok(Reply::map([
            ("server", Reply::text("redis")),
            ("version", Reply::text(REDIS_VERSION)),
            ("proto", Reply::Integer(2 + i64::from(is_resp3))),
            ("id", Reply::number(self.id)),
            ("mode", Reply::text("standalone")),
            ("role", Reply::text("master")),
            ("modules", Reply::Array(Vec::new())),
        ]))
    }

    pub(super) fn select(&mut self, args: &[Bytes]) -> Outcome {
        self.database = selected(&self.database, args)?;
        Ok(OK)
    }

    pub(super) fn multi(&mut self) -> Outcome {
        if self.transaction.is_some() {
            return Err(Error::new("MULTI calls can not be nested"));
        }
        self.admission = None;
        self.transaction = Some(Transaction::new(Arc::clone(&self.database)));
        Ok(OK)
    }

    pub(super) fn discard(&mut self) -> Outcome {
        self.transaction.take().map(|_| OK).ok_or_else(|| Error::new("DISCARD without MULTI"))
    }

    pub(super) fn unwatch(&mut self) -> Reply {
        *self.database.watch() = Watch::Nothing;
        OK
    }

    pub(super) fn client(&mut self, args: &[Bytes]) -> Outcome {
        let (subcommand, rest) = args.split_first().ok_or_else(Error::syntax)?;
        match (keyword(subcommand).as_str(), rest) {
            ("SETNAME", [name]) => self.rename(name),
            ("GETNAME", []) => Ok(self.name.clone().map_or(Reply::Null, Reply::Bulk)),
            ("ID", []) => Ok(Reply::number(self.id)),
            ("INFO", []) => Ok(client_info(&self.database)),
            ("LIST", filter) => client_list(&self.database, filter),
            // Accepted for the handshakes of libraries, and ignored.
            ("SETINFO", [_, _]) | ("NO-EVICT" | "NO-TOUCH", [_]) => Ok(OK),
            (subcommand, _) => Err(Error::new(format_args!(
                "unknown subcommand or wrong number of arguments for '{subcommand}'"
            ))),
        }
    }

    fn rename(&mut self, name: &Bytes) -> Outcome {
        if name.len() > NAME_BYTES_MAX {
            return Err(Error::new(format_args!("client names are limited to {NAME_BYTES_MAX} bytes")));
        }
        if !name.iter().all(u8::is_ascii_graphic) {
            return Err(Error::new("client names cannot contain spaces, newlines or special characters"));
        }
        self.name = Some(name.clone()).filter(|name| !name.is_empty());
        Ok(OK)
    }

    pub(super) fn reset(&mut self) -> Reply {
        *self = Self {
            id: self.id,
            opened: self.opened,
            is_closing: self.is_closing,
            accepted: std::mem::take(&mut self.accepted),
            ..Self::new(Arc::clone(&self.database.backend), self.connected.clone())
        };
        Reply::Status("RESET")
    }

    pub(super) fn quit(&mut self) -> Reply {
        self.is_closing = true;
        OK
    }
}

/// The database that the arguments of a `SELECT` name.
pub(super) fn selected(current: &Database, args: &[Bytes]) -> Result<Arc<Database>, Error> {
    let number = usize::try_from(integer(args.first().ok_or_else(Error::syntax)?)?).ok();
    number
        .and_then(|number| current.other(number))
        .map(Arc::new)
        .ok_or_else(|| Error::new("DB index is out of range"))
}

/// The arguments of `HELLO`.
struct Hello<'a> {
    is_resp3: Option<bool>,
    secret: Option<&'a Bytes>,
    name: Option<&'a Bytes>,
}

impl<'a> Hello<'a> {
    fn parse(args: &'a [Bytes]) -> Result<Self, Error> {
        let is_resp3 = match args.first().map(AsRef::as_ref) {
            None => None,
            Some(b"2") => Some(false),
            Some(b"3") => Some(true),
            Some(_) => return Err(Prefix::NoProto.error("unsupported protocol version")),
        };
        let mut hello = Self { is_resp3, secret: None, name: None };
        let mut options = args.get(1..).unwrap_or_default();
        while let [option, rest @ ..] = options {
            match (keyword(option).as_str(), rest) {
                ("AUTH", [_, secret, rest @ ..]) => {
                    hello.secret = Some(secret);
                    options = rest;
                }
                ("SETNAME", [name, rest @ ..]) => {
                    hello.name = Some(name);
                    options = rest;
                }
                _ => return Err(Error::syntax()),
            }
        }
        Ok(hello)
    }
}
