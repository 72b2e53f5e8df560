//! The exit statuses of each command, as listed in its man page.
//!
//! Debug builds check every run against this table, so any test that provokes an unlisted status fails.

use super::Exit::{
    self, ConditionFalse, Conflict, Degraded, GateMissed, Interrupted, NoNode, NotAuthorised, NotFinished,
    NotFound, OperationFailed, Other, Partly, Quorum, Refused, Terminated, Unavailable, Unknown, Usage,
};
use super::TABLE;

/// Any command.
const ALWAYS: &[Exit] = &[Exit::Ok, Other, Usage, Interrupted, Terminated];
/// Selecting a profile and querying a node.
const CONNECT: &[Exit] = &[NotFound, Unavailable, NoNode, NotAuthorised];
/// `--until`.
const UNTIL: &[Exit] = &[Unknown, NotFinished];
/// A quorum write, of a key or of the cluster metadata.
const WRITE: &[Exit] = &[Conflict, Quorum, Unknown, Refused];
/// An action on individual nodes, which needs no quorum.
const NODE_ACTION: &[Exit] = &[Unknown, Refused];
/// A quorum read of a key that has to be of one type.
const TYPED_READ: &[Exit] = &[Conflict, Quorum, Refused];
/// Computing a plan.
const PLAN: &[Exit] = &[Conflict, Refused];

const COMMANDS: &[(&str, &[&[Exit]])] = &[
    ("audit list", &[CONNECT, &[Partly, Refused, Degraded]]),
    ("backup cat", &[&[Partly, NotFound, Refused]]),
    ("backup create", &[CONNECT, &[Conflict, Quorum, Refused]]),
    ("backup list", &[&[NotFound, Refused]]),
    ("backup prune", &[&[NotFound, Conflict, Refused]]),
    ("backup verify", &[&[NotFound, Refused, Degraded]]),
    ("bench", &[CONNECT, WRITE, &[GateMissed]]),
    ("bucket delete", &[CONNECT, WRITE]),
    ("bucket largest", &[CONNECT, &[Partly, Quorum, Refused]]),
    ("bucket list", &[CONNECT]),
    ("bucket set", &[CONNECT, WRITE]),
    ("bucket show", &[CONNECT]),
    ("cert init", &[&[Refused]]),
    ("cert inspect", &[]),
    ("cert issue", &[&[Refused]]),
    ("cert list-revoked", &[CONNECT]),
    ("cert renew", &[&[Refused]]),
    ("cert retire", &[]),
    ("cert revoke", &[CONNECT, WRITE]),
    ("client errors", &[CONNECT, UNTIL, &[Partly, Refused]]),
    ("client list", &[CONNECT, UNTIL, &[Partly, Refused]]),
    ("cluster init", &[CONNECT, NODE_ACTION, &[Conflict]]),
    ("cluster set", &[CONNECT, WRITE]),
    ("cluster show", &[CONNECT]),
    ("completion", &[&[Refused]]),
    ("config check", &[]),
    ("config show", &[]),
    ("conflict diff", &[CONNECT, &[Quorum, Refused]]),
    ("conflict list", &[CONNECT, &[Partly]]),
    ("conflict resolve", &[CONNECT, WRITE, &[Partly]]),
    ("conflict show", &[CONNECT, &[Quorum]]),
    ("conflict stats", &[CONNECT, UNTIL, &[Partly]]),
    ("conflict watch", &[CONNECT]),
    ("counter add", &[CONNECT, WRITE]),
    ("counter compact", &[CONNECT, WRITE]),
    ("counter get", &[CONNECT, TYPED_READ]),
    ("delete", &[CONNECT, WRITE, &[Partly, ConditionFalse]]),
    ("doctor", &[CONNECT, UNTIL, &[Refused, Degraded]]),
    ("explain", &[&[NotFound]]),
    ("export", &[CONNECT, &[Partly, Conflict, Refused]]),
    ("get", &[CONNECT, &[Partly, Conflict, Quorum, Refused]]),
    ("health", &[CONNECT, UNTIL, &[Degraded]]),
    ("hint drop", &[CONNECT, NODE_ACTION, &[Partly, Conflict, NotFinished]]),
    ("hint list", &[CONNECT, UNTIL, &[Partly]]),
    ("hint send", &[CONNECT, NODE_ACTION, &[Partly, NotFinished]]),
    ("import", &[CONNECT, &[Partly, Conflict, Refused]]),
    ("inspect", &[CONNECT, &[Partly, Quorum, Refused]]),
    ("keys", &[CONNECT, &[Partly]]),
    ("latency", &[CONNECT, UNTIL, &[Partly]]),
    ("man", &[&[NotFound, Refused]]),
    ("map count", &[CONNECT, TYPED_READ]),
    ("map fields", &[CONNECT, TYPED_READ, &[Partly]]),
    ("map get", &[CONNECT, TYPED_READ]),
    ("map list", &[CONNECT, TYPED_READ, &[Partly]]),
    ("map remove", &[CONNECT, WRITE]),
    ("map set", &[CONNECT, WRITE]),
    ("metrics", &[CONNECT]),
    ("node config", &[CONNECT, UNTIL, &[Partly, Refused]]),
    ("node drain", &[CONNECT, NODE_ACTION, &[NotFinished]]),
    ("node join", &[CONNECT, WRITE]),
    ("node leave", &[CONNECT, WRITE]),
    ("node list", &[CONNECT, UNTIL]),
    ("node reload", &[CONNECT, NODE_ACTION]),
    ("node remove", &[CONNECT, WRITE]),
    ("node replace", &[CONNECT, WRITE]),
    ("node show", &[CONNECT, UNTIL]),
    ("node weight", &[CONNECT, WRITE]),
    ("node zone", &[CONNECT, WRITE]),
    ("op cancel", &[CONNECT, WRITE]),
    ("op list", &[CONNECT, UNTIL]),
    ("op show", &[CONNECT, UNTIL]),
    ("op wait", &[CONNECT, &[NotFinished, OperationFailed]]),
    ("plan apply", &[CONNECT, WRITE]),
    ("plan clear", &[CONNECT, WRITE]),
    ("plan commit", &[CONNECT, WRITE, &[NotFinished, OperationFailed]]),
    ("plan diff", &[CONNECT, PLAN]),
    ("plan export", &[CONNECT, PLAN]),
    ("plan propose", &[CONNECT, PLAN]),
    ("plan show", &[CONNECT, UNTIL, PLAN]),
    ("profile add", &[&[Conflict]]),
    ("profile list", &[]),
    ("profile remove", &[&[NotFound]]),
    ("profile show", &[&[NotFound]]),
    ("profile use", &[&[NotFound]]),
    ("put", &[CONNECT, WRITE, &[ConditionFalse]]),
    ("repair quarantine drop", &[CONNECT, NODE_ACTION, &[Partly]]),
    ("repair quarantine list", &[CONNECT, &[Partly]]),
    ("repair quarantine restore", &[CONNECT, WRITE, &[Partly]]),
    ("repair start", &[CONNECT, NODE_ACTION, &[Partly, Conflict, NotFinished]]),
    ("repair status", &[CONNECT, UNTIL, &[Partly]]),
    ("repair verify", &[CONNECT, NODE_ACTION, &[Partly, Conflict, NotFinished, Degraded]]),
    ("restore", &[CONNECT, WRITE, &[Partly]]),
    ("ring diff", &[CONNECT]),
    ("ring history", &[CONNECT]),
    ("ring owners", &[CONNECT]),
    ("ring show", &[CONNECT, UNTIL]),
    ("set add", &[CONNECT, WRITE]),
    ("set contains", &[CONNECT, TYPED_READ, &[Partly]]),
    ("set count", &[CONNECT, TYPED_READ]),
    ("set members", &[CONNECT, TYPED_READ, &[Partly]]),
    ("set remove", &[CONNECT, WRITE]),
    ("slowlog", &[CONNECT, &[Partly, Refused]]),
    ("status", &[CONNECT, UNTIL, &[Degraded]]),
    ("token issue", &[CONNECT, WRITE]),
    ("token list", &[CONNECT, UNTIL, &[Refused]]),
    ("token revoke", &[CONNECT, WRITE]),
    ("token set", &[CONNECT, WRITE]),
    ("trace", &[CONNECT, WRITE, &[ConditionFalse]]),
    ("transfer limit", &[CONNECT, WRITE]),
    ("transfer list", &[CONNECT, UNTIL, &[Partly]]),
    ("transfer pause", &[CONNECT, WRITE]),
    ("transfer resume", &[CONNECT, WRITE]),
    ("upgrade finish", &[CONNECT, WRITE]),
    ("upgrade show", &[CONNECT]),
    ("version", &[]),
];

/// Whether a command, such as `plan commit`, is documented to return this status.
pub(crate) fn is_listed(command: &str, exit: Exit) -> bool {
    let sets = COMMANDS.iter().filter(|(name, _)| *name == command).flat_map(|(_, sets)| *sets);
    sets.chain([&ALWAYS]).any(|set| set.contains(&exit))
}

/// The rows of [`TABLE`] for a man page, such as `dynamo-ctl-plan-commit`. A group lists those of all its
/// commands.
pub fn statuses(page: &str) -> Vec<(Exit, &'static str)> {
    let prefix = format!("{page}-");
    let is_covered = |name: &&str| format!("dynamo-ctl-{}-", name.replace(' ', "-")).starts_with(&prefix);
    let commands: Vec<&str> = COMMANDS.iter().map(|(name, _)| *name).filter(is_covered).collect();
    TABLE.iter().copied().filter(|(exit, _)| commands.iter().any(|name| is_listed(name, *exit))).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use clap::Command;

    use super::*;
    use crate::cli;

    fn leaves(command: &Command, path: &str) -> BTreeMap<String, Command> {
        if !command.has_subcommands() {
            return [(path.trim().to_owned(), command.clone())].into();
        }
        command
            .get_subcommands()
            .flat_map(|child| leaves(child, &format!("{path} {}", child.get_name())))
            .collect()
    }

    fn codes(page: &str) -> Vec<u8> {
        statuses(page).iter().map(|(exit, _)| exit.code()).collect()
    }

    #[test]
    fn every_command_has_one_entry() {
        let listed: Vec<&str> = COMMANDS.iter().map(|(name, _)| *name).collect();
        assert_eq!(listed, leaves(&cli::command(), "").into_keys().collect::<Vec<_>>());
    }

    #[test]
    fn statuses_promised_by_the_help_are_listed() {
        let mut checked = 0;
        for (name, mut command) in leaves(&cli::command(), "") {
            let listed = codes(&format!("dynamo-ctl-{}", name.replace(' ', "-")));
            let help = command.render_long_help().to_string().to_lowercase();
            let words = help.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
            for (word, next) in words.clone().zip(words.skip(1)) {
                if let ("exit" | "exits", Ok(code)) = (word, next.parse()) {
                    assert!(listed.contains(&code), "`{name} --help` mentions exit status {code}");
                    checked += 1;
                }
            }
        }
        assert!(checked > 30, "only {checked} mentions found");
    }

    #[test]
    fn a_group_lists_the_statuses_of_its_commands() {
        assert_eq!(codes("dynamo-ctl-profile-list"), [0, 1, 2, 130, 143]);
        assert_eq!(codes("dynamo-ctl-profile"), [0, 1, 2, 4, 5, 130, 143]);
        assert_eq!(statuses("dynamo-ctl"), TABLE);
    }

    #[cfg_attr(not(debug_assertions), ignore = "the check is a debug assertion")]
    #[tokio::test]
    #[should_panic(expected = "`version` returned exit status 4")]
    async fn an_unlisted_status_fails_the_test_that_provokes_it() {
        let matches = cli::command().get_matches_from(["dynamo-ctl", "explain", "no-such-code"]);
        let mut invocation = cli::Invocation::new(&matches).unwrap();
        invocation.name = "version".to_owned();
        let output = crate::output::Output::of_process(None, crate::output::Colour::Never, false);
        let mut app = crate::app::App::new(cli::command, invocation.global.clone(), &matches, output);
        let _ = invocation.run(&mut app).await;
    }
}
