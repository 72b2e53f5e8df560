//! Finds the commands that change something in the text of a finding.

use std::sync::LazyLock;

/// Stands for any shell command that changes a node's process or files.
pub(super) const HOST: &str = "a host command";

/// The last words of the `dynamo-ctl` commands that only read. Any other counts as a change.
const READS: &str = "config doctor errors explain get health inspect keys largest latency list owners show slowlog stats status wait";

const HOST_READS: [&str; 5] = ["du ", "findmnt ", "ip route get ", "ping ", "top "];

static CTL: LazyLock<clap::Command> = LazyLock::new(dynamo_ctl::cli::command);

/// The subcommand that `line` starts with, such as `node join`, if it changes something.
pub(super) fn change(line: &str) -> Option<String> {
    let mut command = &*CTL;
    let mut path = Vec::new();
    let mut words = line.trim_start_matches("dynamo-ctl ").split_whitespace();
    while command.has_subcommands() {
        command = command.find_subcommand(words.next()?)?;
        path.push(command.get_name());
    }
    let is_read = READS.split(' ').any(|name| name == command.get_name()) || line.contains("--dry-run");
    (!is_read).then(|| path.join(" "))
}

/// Like [`change`], for a full shell line.
pub(super) fn step_change(line: &str) -> Option<String> {
    if line.starts_with("dynamo-ctl ") {
        return change(line);
    }
    (!HOST_READS.iter().any(|read| line.starts_with(read))).then(|| HOST.to_owned())
}

/// The parts of `text` in backticks.
pub(super) fn quoted(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

/// The changes that a rule's source code can recommend.
pub(super) fn changes_in_source(source: &str) -> Vec<String> {
    let lines = source.lines().take_while(|line| *line != "mod tests {").map(str::trim_start);
    let code = lines.filter(|line| !line.starts_with("//")).collect::<String>().replace("\\\"", "");
    let literals = code.split('"').skip(1).step_by(2);
    let has_host_command = code.contains("remedy::") || code.contains("sudo ");
    let changes = literals.flat_map(|text| quoted(text).chain([text])).filter_map(change);
    changes.chain(has_host_command.then(|| HOST.to_owned())).collect()
}

#[test]
fn changes_are_found_in_commands_and_in_prose() {
    let rule = r#"
        // Not "plan clear".
        new("upgrade in \"progress", format!("hint drop --owner {name}"), "sudo tool")
            .advise("see `node list` and `node drain --dry-run`, then `dynamo-ctl node leave NODE`")"#;
    assert_eq!(changes_in_source(rule), ["hint drop", "node leave", HOST]);
}
