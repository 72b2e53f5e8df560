//! Reads the CA key's passphrase from a file or a prompt, never from a flag or the environment.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;

use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};

use crate::prelude::*;
use crate::stdio;

/// Size limit of a passphrase file.
const BYTES_MAX: usize = 1024;

/// Where the passphrase is.
#[derive(Debug, Args)]
pub(crate) struct PassphraseArgs {
    /// Read the CA key's passphrase from the first line of this file; `-` for standard input [default:
    /// prompt].
    #[arg(long, value_name = "FILE")]
    passphrase_file: Option<PathBuf>,
}

/// A passphrase, which is never printed. Surrounding whitespace is not significant.
#[derive(PartialEq, Eq)]
pub(crate) struct Passphrase {
    line: String,
}

impl Passphrase {
    pub(crate) fn as_bytes(&self) -> &[u8] {
        self.line.trim().as_bytes()
    }

    /// The variants to try for decryption: trimmed, untrimmed, and with a leading byte order mark. Keys from
    /// older versions may be encrypted with either of the last two.
    pub(crate) fn variants(&self) -> impl Iterator<Item = Vec<u8>> + '_ {
        let trimmed = self.line.trim();
        let untrimmed = (trimmed != self.line).then(|| self.line.clone());
        [Some(trimmed.to_owned()), untrimmed, Some(format!("\u{feff}{}", self.line))]
            .into_iter()
            .flatten()
            .map(String::into_bytes)
    }

    pub(crate) fn new(line: &str) -> Result<Self, Problem> {
        if line.trim().is_empty() {
            return Err(passphrase_error("the passphrase is empty"));
        }
        Ok(Self { line: line.to_owned() })
    }
}

impl PassphraseArgs {
    /// Whether --passphrase-file was given.
    pub(crate) fn is_given(&self) -> bool {
        self.passphrase_file.is_some()
    }

    /// Reads the passphrase of an existing key.
    pub(crate) async fn read_existing(
        &self,
        output: &mut Output,
        key_path: &Path,
    ) -> Result<Passphrase, Problem> {
        match &self.passphrase_file {
            Some(file) => from_file(file).await,
            None => prompt(output, &format!("passphrase for {}:", key_path.display())).await,
        }
    }

    /// Reads the passphrase for a new key. Prompts twice, because the input is not echoed.
    pub(crate) async fn read_new(&self, output: &mut Output, key_path: &Path) -> Result<Passphrase, Problem> {
        if let Some(file) = &self.passphrase_file {
            return from_file(file).await;
        }
        let first = prompt(output, &format!("new passphrase for {}:", key_path.display())).await?;
        let again = prompt(output, "repeat the passphrase:").await?;
        if first == again { Ok(first) } else { Err(passphrase_error("the passphrases do not match")) }
    }
}

pub(crate) fn passphrase_error(error: &str) -> Problem {
    Problem::new(Exit::Usage, "passphrase", error)
}

async fn from_file(file: &Path) -> Result<Passphrase, Problem> {
    let mode = fs::metadata(file).ok().filter(fs::Metadata::is_file).map(|metadata| metadata.mode() & 0o7777);
    if let Some(mode) = mode.filter(|mode| mode & 0o077 != 0) {
        let path = file.display();
        let error = format!("{path} can be read by others (mode {mode:04o})");
        return Err(passphrase_error(&error).with_hint(format!("run `chmod 600 {path}`")));
    }
    let text = stdio::text(file, BYTES_MAX).await?;
    Passphrase::new(text.lines().next().unwrap_or_default())
}

async fn prompt(output: &mut Output, question: &str) -> Result<Passphrase, Problem> {
    if !output.is_interactive {
        return Err(passphrase_error("cannot prompt for the CA key's passphrase without a terminal")
            .with_hint("use --passphrase-file FILE, or `--passphrase-file -` for standard input"));
    }
    output.ask(question);
    let no_echo = NoEcho::begin()
        .map_err(|error| passphrase_error("cannot turn off terminal echo").because(error.to_string()))?;
    let line = stdio::line().await;
    drop(no_echo);
    output.eprint(&[String::new()]);
    Passphrase::new(&line?)
}

/// Disables terminal echo until dropped. Echo is also restored after Ctrl-C.
struct NoEcho(Termios);

impl NoEcho {
    fn begin() -> io::Result<Self> {
        let before = tcgetattr(io::stdin())?;
        let mut no_echo = before.clone();
        no_echo.local_modes.remove(LocalModes::ECHO);
        tcsetattr(io::stdin(), OptionalActions::Flush, &no_echo)?;
        Ok(Self(before))
    }
}

impl Drop for NoEcho {
    fn drop(&mut self) {
        // If the terminal is gone, there is nothing to restore.
        let _ = tcsetattr(io::stdin(), OptionalActions::Now, &self.0);
    }
}
