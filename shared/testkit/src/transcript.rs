//! What is typed in a text: the commands of its ```console blocks, behind their prompts.
//!
//! ```text
//! a$ cat > file <<'EOF'        a command on the machine `a`, with the lines up to EOF
//! $ dynamo-ctl status          # exits 11: a command that ends with this code
//! milk                         a line without a prompt is what the command before it writes
//! ```

use dynamo_handouts::prose::code_blocks;

/// A command that somebody who follows the text types.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// Where: what stands before the prompt; empty where there is only one place.
    pub machine: String,
    /// What, with all its lines.
    pub command: String,
    /// How it ends.
    pub code: i32,
    /// What it writes, as far as the text shows it.
    pub output: Vec<String>,
}

/// The commands of a text in their order.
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
        let Some((machine, command)) = prompted(line) else {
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

/// A prompt is a word or nothing, `$` and a blank.
fn prompted(line: &str) -> Option<(&str, &str)> {
    let (machine, command) = line.split_once("$ ")?;
    machine.chars().all(char::is_alphanumeric).then_some((machine, command))
}

fn code(command: &str) -> i32 {
    let said = command.rsplit_once("exits ").filter(|(before, _)| before.contains('#'));
    said.and_then(|(_, code)| code.trim().parse().ok()).unwrap_or(0)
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
