//! Keeps a running member from being declared lost.
//!
//! During a network partition, each side sees the other as down. Only this host may be able to tell that both are running.

use std::time::Duration;

use dynamo_types::wire::cluster::NodeView;
use dynamo_types::wire::plan::Change;
use futures_util::future::join_all;

use super::Members;
use crate::problem::Problem;
use crate::text::join_truncated;

/// Enough for a handshake and a request over a long link. A dead node delays the command by this much.
pub(crate) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

impl Members {
    /// Fails if a member that these changes declare lost responds, unless it knows that it is no longer a member, or its
    /// certificate is revoked. Such a node may be out of the operator's control.
    pub async fn check_are_lost(&self, changes: &[Change]) -> Result<(), Problem> {
        let is_declared = |node: &&NodeView| {
            let mut losses = changes
                .iter()
                .filter(|change| matches!(change, Change::Remove { .. } | Change::Replace { .. }));
            losses.any(|change| *change.node() == node.name)
        };
        let observer = self.observer.clone().with_timeout(RESPONSE_TIMEOUT);
        let name_if_running = async |node: &NodeView| {
            let whoami = observer.whoami(node.address).await.ok()?;
            let is_revoked =
                self.view.revoked.iter().any(|revoked| whoami.serial.as_ref() == Some(&revoked.serial));
            (whoami.node == node.node && whoami.state_version.is_some() && !is_revoked)
                .then(|| node.name.clone())
        };
        let answers = join_all(self.members().filter(is_declared).map(name_if_running)).await;
        let running: Vec<_> = answers.into_iter().flatten().collect();
        if running.is_empty() {
            return Ok(());
        }
        let (verb, them) = if running.len() == 1 { ("responds", "it") } else { ("respond", "them") };
        let names = join_truncated(&running, 8);
        Err(Problem::refused(format!("{names} {verb} to this host, so this plan cannot declare {them} lost; nothing was changed"))
            .because("a running member may hold writes that no other has, and may be accepting more")
            .with_hint(format!(
                "repair the network, or use `dynamo-ctl node leave`; to give up those writes, stop {them} and try again"
            )))
    }
}
