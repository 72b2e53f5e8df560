//! Starts a merge command in a shell that fails if any part of the command does.

use std::io;
use std::process::Stdio;

use tokio::process::{Child, Command};

const STRICT: &str = include_str!("strict.bash");

/// Standard input and output are pipes.
pub(super) fn spawn(command: &str) -> io::Result<Child> {
    // The checks are an argument, so that errors keep the command's line numbers. `--posix` skips `$BASH_ENV`.
    let script = format!("eval \"$1\"; shift; {command}");
    match start("bash", &["--posix", "-c", &script, "sh", STRICT]) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => start("sh", &["-c", &without_bash(command)]),
        started => started,
    }
}

/// A shell without `pipefail` would hide a failure, so it may run no pipeline.
fn without_bash(command: &str) -> String {
    if !command.contains('|') {
        return command.to_owned();
    }
    let refusal = "echo 'this sh cannot check a pipeline: install bash' >&2; exit 2";
    format!("(set -o pipefail) 2>/dev/null || {{ {refusal}; }}; set -e -o pipefail; {command}")
}

fn start(shell: &str, arguments: &[&str]) -> io::Result<Child> {
    Command::new(shell)
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn output(child: io::Result<Child>) -> Option<String> {
        let output = child.unwrap().wait_with_output().await.unwrap();
        output.status.success().then(|| String::from_utf8(output.stdout).unwrap())
    }

    #[tokio::test]
    async fn a_failure_anywhere_fails_the_command() {
        for command in [
            "false | cat",
            "echo a | (exit 5) | gzip",
            "false | yes | head -n1",
            "false | cat; echo a",
            "false | cat && echo a",
            "false | cat; exit 0",
            "(false | cat) | cat",
            "echo \"[$(false | cat)]\"",
            "echo \"[$(false)]\"",
            "seq 2 | while read -r n; do echo $n | grep 2; done | cat",
            "seq 2 | while read -r n; do echo $n | grep 1 | cat; done | cat",
            "merge() { false | cat; }; merge",
            "trap true EXIT; false | cat",
            "sh -c 'kill -KILL $$' | cat",
        ] {
            assert_eq!(output(spawn(command)).await, None, "{command}");
        }
    }

    #[tokio::test]
    async fn closed_pipes_and_conditions_keep_their_meaning_in_sh() {
        for command in [
            "yes | head -n1",
            "yes | head -n1 && echo a",
            "if yes | grep -q y; then echo a; else echo b; fi",
            "while :; do echo a; done | head -n1",
            "for n in 1 2; do seq 99999; done | head -n1",
            "echo \"$(yes | head -n1)\"",
            "{ grep a /dev/null || true; } | cat; echo a",
            "a=$(false) || a=$?; echo $a",
            "[ -d /dev/null ] && echo a; echo b",
            r"echo {a,b} 'c\td' $#; echo -n e",
        ] {
            let expected = output(start("sh", &["-c", command])).await.unwrap();
            assert_eq!(output(spawn(command)).await, Some(expected), "{command}");
        }
    }

    #[tokio::test]
    async fn without_bash_a_failed_pipeline_fails_too() {
        let run = |command| output(start("sh", &["-c", &without_bash(command)]));
        assert_eq!(run("false | cat").await, None);
        assert_eq!(run("printf a").await.unwrap(), "a");
    }
}
