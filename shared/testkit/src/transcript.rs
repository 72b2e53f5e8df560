//! Extracts commands from the `console` code blocks of a Markdown file.
//!
//! ```text
//! a$ cat > file <<'EOF'        a command on machine `a`, with the lines up to EOF
//! $ dynamo-ctl status          # exits 11: the expected exit status
//! milk                         a line without a prompt is the previous command's output
//! ```

use dynamo_cli::prose::code_blocks;

/// A command from a transcript.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// The machine name before the prompt. Empty if there is only one machine.
    pub machine: String,
    /// The command, including any here-document.
    pub command: String,
    /// The expected exit status.
    pub code: i32,
    /// The expected output, if the transcript shows any.
    pub output: Vec<String>,
}

/// Parses the commands in `text`, in order.
pub fn steps(text: &str) -> Vec<Step> {
    let mut steps = Vec::new();
    for lines in code_blocks(text, "console") {
        read(&lines, &mut steps);
    }
    steps
}

fn read(lines: &str, steps: &mut Vec<Step>) {
    let mut lines = lines.lines();
    while let Some(line) = lines.next() {
        let Some((machine, command)) = split_prompt(line) else {
            if let Some(last) = steps.last_mut() {
                last.output.push(line.to_owned());
            }
            continue;
        };
        let mut step = Step {
            machine: machine.to_owned(),
            command: command.to_owned(),
            code: code(command),
            output: Vec::new(),
        };
        if command.contains("<<'EOF'") {
            for line in lines.by_ref() {
                step.command.push('\n');
                step.command.push_str(line);
                if line == "EOF" {
                    break;
                }
            }
        }
        steps.push(step);
    }
}

/// Splits a line at its prompt: an optional machine name, `$` and a space.
fn split_prompt(line: &str) -> Option<(&str, &str)> {
    let (machine, command) = line.split_once("$ ")?;
    machine.chars().all(char::is_alphanumeric).then_some((machine, command))
}

fn code(command: &str) -> i32 {
    let text = command.rsplit_once("exits ").filter(|(before, _)| before.contains('#'));
    text.and_then(|(_, code)| code.trim().parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_read_with_their_lines_codes_and_output() {
        let text = "# t - t\n\n```console\na$ cat > f <<'EOF'\nx = 1\nEOF\n$ status   # waits: exits 11\n$ get k\nmilk\n```\n\n```sh\nno\n```\n";
        let step = |machine: &str, command: &str, code, output: &[&str]| Step {
            machine: machine.to_owned(),
            command: command.to_owned(),
            code,
            output: output.iter().map(|line| (*line).to_owned()).collect(),
        };
        let wanted = [
            step("a", "cat > f <<'EOF'\nx = 1\nEOF", 0, &[]),
            step("", "status   # waits: exits 11", 11, &[]),
            step("", "get k", 0, &["milk"]),
        ];
        assert_eq!(steps(text), wanted);
    }
}
