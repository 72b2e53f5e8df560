//! The admin plane: requests that change the cluster. Each is logged and audited before it runs.

use dynamo_transport::Connection;
use shared::error::Failure;
use shared::wire::admin::AdminResult;
use shared::wire::control::AdminRequest;
use shared::wire::plan::Author;

use super::{ServerContext, Wanted, converse};

pub(super) async fn serve(connection: &Connection, server: &ServerContext) {
    let (caller, remote) = (connection.identity(), connection.remote_addr());
    let into_wanted = |admin: AdminRequest| {
        tracing::info!(%caller, serial = caller.serial, %remote, ?admin, "admin request received");
        let author = Author { name: caller.to_string(), serial: caller.serial.clone() };
        Ok(Wanted::Change(author, admin))
    };
    let refusal = |failure: Failure| AdminResult::Err(failure);
    converse(connection, server, None, "admin request", into_wanted, refusal).await;
}
