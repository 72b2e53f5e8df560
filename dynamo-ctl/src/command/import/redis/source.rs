//! Connects to the source. No message quotes its URL, which may contain a password.

use redis::aio::MultiplexedConnection;
use redis::{
    AsyncConnectionConfig, Client, ClientTlsConfig, ConnectionAddr, ErrorKind, IntoConnectionInfo,
    RedisError, TlsCertificates,
};

use super::RedisArgs;
use crate::prelude::*;

const PASSWORD_VARIABLE: &str = "REDISCLI_AUTH";

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Long enough for a source that is forking or running a slow command.
const RESPONSE_TIMEOUT: Duration = Duration::from_mins(1);

pub(super) type Connection = MultiplexedConnection;

#[derive(Clone)]
pub(super) struct Source {
    client: Client,
    /// The only database to read, if the URL names one.
    pub(super) database: Option<usize>,
}

impl Source {
    pub(super) fn new(text: &str, args: &RedisArgs) -> Result<Self, Problem> {
        let invalid = |cause: &str| {
            Problem::usage("invalid Redis URL; nothing was changed")
                .because(cause)
                .with_hint("use redis://[USER@]HOST:PORT[/DATABASE], or rediss:// for TLS")
        };
        let url = redis::parse_redis_url(text).ok_or_else(|| invalid("its host or port is invalid"))?;
        if url.password().is_some() {
            return Err(invalid("it contains a password, which other users of this machine can see")
                .with_hint(format!("use --redis-password-file or {PASSWORD_VARIABLE}")));
        }
        if url.query().or(url.fragment()).is_some() {
            return Err(invalid("it has options, which are not supported"));
        }
        let database =
            Some(url.path().trim_matches('/')).filter(|path| !path.is_empty()).map(str::parse::<u16>);
        let database =
            database.transpose().map_err(|_| invalid("the database is not a number"))?.map(usize::from);
        let info = url.into_connection_info().map_err(|error| invalid(&error.to_string()))?;
        let mut settings = info.redis_settings().clone().set_skip_set_lib_name();
        match password(args)? {
            Some(password) => settings = settings.set_password(password),
            // Without a password the library would not authenticate, and so act as the default user.
            None if settings.username().is_some() => settings = settings.set_password(""),
            None => {}
        }
        let info = info.set_redis_settings(settings);
        let certificates = certificates(args)?;
        let client = if matches!(info.addr(), ConnectionAddr::TcpTls { .. }) {
            Client::build_with_tls(info, certificates)
        } else if certificates.root_cert.is_some() || certificates.client_tls.is_some() {
            return Err(invalid("certificates were given, but redis:// does not use TLS"));
        } else {
            Client::open(info)
        };
        let unusable = |error: RedisError| {
            Problem::usage("cannot use the certificates for Redis; nothing was changed")
                .because(error.to_string())
        };
        Ok(Self { client: client.map_err(unusable)?, database })
    }

    pub(super) async fn connect(&self, database: usize) -> Result<Connection, Problem> {
        let info = self.client.get_connection_info();
        let settings = info.redis_settings().clone().set_db(database.try_into().unwrap_or(i64::MAX));
        let config = AsyncConnectionConfig::new()
            .set_connection_timeout(Some(CONNECT_TIMEOUT))
            .set_response_timeout(Some(RESPONSE_TIMEOUT));
        let client = Client::open(info.clone().set_redis_settings(settings)).map_err(failure)?;
        let connection = client.get_multiplexed_async_connection_with_config(&config).await;
        connection.map_err(|error| Problem {
            error: format!("cannot connect to Redis at {}", info.addr()),
            ..failure(error)
        })
    }
}

fn read(path: &Path) -> Result<Vec<u8>, Problem> {
    std::fs::read(path).map_err(|error| Problem::unreadable(path, &error))
}

fn password(args: &RedisArgs) -> Result<Option<String>, Problem> {
    let Some(path) = &args.redis_password_file else {
        return Ok(std::env::var(PASSWORD_VARIABLE).ok().filter(|password| !password.is_empty()));
    };
    let bytes = read(path)?;
    let text = dynamo_files::text::decode(&bytes).map_err(|error| {
        Problem::usage(format!("cannot read {}", path.display())).because(error.to_string())
    })?;
    Ok(Some(text.trim_end_matches(['\r', '\n']).to_owned()))
}

fn certificates(args: &RedisArgs) -> Result<TlsCertificates, Problem> {
    let client_tls = match (&args.redis_cert, &args.redis_key) {
        (Some(cert), Some(key)) => Some(ClientTlsConfig { client_cert: read(cert)?, client_key: read(key)? }),
        _ => None,
    };
    Ok(TlsCertificates { client_tls, root_cert: args.redis_ca.as_deref().map(read).transpose()? })
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
pub(super) fn failure(error: RedisError) -> Problem {
    let (exit, hint) = match (error.kind(), error.code()) {
        (ErrorKind::AuthenticationFailed, _) | (_, Some("NOAUTH" | "WRONGPASS")) => (
            Exit::NotAuthorised,
            "give the password with --redis-password-file or REDISCLI_AUTH, and an ACL user as redis://USER@HOST:PORT",
        ),
        (_, Some("NOPERM")) => (Exit::NotAuthorised, "give the user `~* +@read +info +select`"),
        _ => (
            Exit::Other,
            "check the source's address, and whether it needs rediss://, --redis-ca or --redis-cert; then run the command again",
        ),
    };
    Problem::new(exit, "redis-source", "cannot read from Redis").because(error.to_string()).with_hint(hint)
}
