//! Requests through a real Redis client library.

use std::net::SocketAddr;
use std::path::Path;

use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, Client, TlsCertificates, Value};

use super::catalogue::Feature;
use super::inputs::Inputs;
use crate::BoxError;

const CURSOR: &str = "{cursor}";

pub(super) struct Session(MultiplexedConnection);

/// `ca` selects TLS.
pub(super) fn client(address: SocketAddr, database: u8, ca: Option<&Path>) -> Result<Client, BoxError> {
    let Some(ca) = ca else { return Ok(Client::open(format!("redis://{address}/{database}"))?) };
    let certificates = TlsCertificates { client_tls: None, root_cert: Some(std::fs::read(ca)?) };
    Ok(Client::build_with_tls(format!("rediss://{address}/{database}"), certificates)?)
}

impl Session {
    pub(super) async fn connect(client: &Client) -> Result<Self, BoxError> {
        let config = AsyncConnectionConfig::new().set_response_timeout(None);
        Ok(Self(client.get_multiplexed_async_connection_with_config(&config).await?))
    }

    pub(super) async fn run(&mut self, feature: Feature, inputs: &mut Inputs) -> Result<(), BoxError> {
        if feature.request.contains(CURSOR) {
            return self.scan(feature.request).await;
        }
        let commands = (0..inputs.copies(feature)).flat_map(|_| inputs.commands(feature.request));
        self.pipeline(commands.collect()).await
    }

    /// Any error reply is an error.
    pub(super) async fn pipeline(&mut self, commands: Vec<Vec<String>>) -> Result<(), BoxError> {
        let mut pipeline = redis::pipe();
        for words in commands {
            let mut command = redis::Cmd::new();
            command.arg(words);
            pipeline.add_command(command);
        }
        pipeline.query_async::<Vec<Value>>(&mut self.0).await?;
        Ok(())
    }

    async fn scan(&mut self, template: &str) -> Result<(), BoxError> {
        let mut cursor = 0_u64;
        loop {
            let line = template.replace(CURSOR, &cursor.to_string());
            let words: Vec<&str> = line.split(' ').collect();
            (cursor, _) = redis::Cmd::new().arg(words).query_async::<(u64, Value)>(&mut self.0).await?;
            if cursor == 0 {
                return Ok(());
            }
        }
    }
}
