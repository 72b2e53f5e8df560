//! Which release each member runs.

use dynamo_client::ClientError;
use dynamo_ops::poll;
use dynamo_types::wire::Protocol;
use dynamo_types::wire::cluster::{NodeView, Program};

use crate::app::App;
use crate::members::Members;

/// The release of a member, or why it is not known.
pub(super) type MemberRelease = (NodeView, Result<Program, String>);

/// Fetches every member's release, sorted by node name.
pub(super) async fn releases(app: &App, members: &Members) -> Vec<MemberRelease> {
    let mut nodes: Vec<NodeView> = members.members().cloned().collect();
    nodes.sort_by(|one, other| one.name.cmp(&other.name));
    let answers = members.observer().whoami_of_each(&poll::each(&nodes, app.timeout())).await;
    let running = nodes.into_iter().zip(answers).map(|(node, (_, answer))| {
        let silent = |error: ClientError| error.cause().unwrap_or_else(|| error.to_string());
        (node, answer.map(|whoami| whoami.release()).map_err(silent))
    });
    running.collect()
}

/// The newest protocol that every member supports; `None` if any did not respond.
pub(super) fn common_protocol(running: &[MemberRelease]) -> Option<Protocol> {
    running.iter().map(|(_, program)| program.as_ref().ok().map(|program| program.speaks)).min().flatten()
}

/// One line for each member that is unreachable, lacks the `newest` protocol or runs an older release than another.
pub(super) fn behind(running: &[MemberRelease], newest: Protocol) -> Vec<String> {
    let programs = running.iter().filter_map(|(_, program)| program.as_ref().ok());
    let latest = programs.map(|program| numbers(&program.version)).max().unwrap_or_default();
    let line = |(node, program): &MemberRelease| match program {
        Err(error) => Some(format!("{} is unreachable: {error}", node.name)),
        Ok(Program { version, speaks }) if *speaks < newest || numbers(version) < latest => {
            Some(format!("{} still runs release {version}", node.name))
        }
        Ok(_) => None,
    };
    running.iter().filter_map(line).collect()
}

/// The numeric parts of a version, which order 0.9 before 0.10.
fn numbers(version: &str) -> Vec<u32> {
    version.split('.').map_while(|part| part.parse().ok()).collect()
}

/// The newest protocol that any member supports.
pub(super) fn newest(running: &[MemberRelease]) -> Protocol {
    running.iter().filter_map(|(_, program)| Some(program.as_ref().ok()?.speaks)).max().unwrap_or_default()
}
