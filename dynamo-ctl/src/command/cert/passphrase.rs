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
pub(super) struct PassphraseArgs {
    /// Read the CA key's passphrase from the first line of this file; `-` for standard input [default:
    /// prompt].
    #[arg(long, value_name = "FILE")]
    passphrase_file: Option<PathBuf>,
}

/// A passphrase, which is never printed. Surrounding whitespace is not significant.
#[derive(PartialEq, Eq)]
pub(super) struct Passphrase {
    line: String,
}

impl Passphrase {
    pub(super) fn as_bytes(&self) -> &[u8] {
        self.line.trim().as_bytes()
    }

    /// The variants to try for decryption: trimmed, untrimmed, and with a leading byte order mark. Keys from
    /// older versions may be encrypted with either of the last two.
    pub(super) fn spellings(&self) -> impl Iterator<Item = Vec<u8>> + '_ {
        let seen = self.line.trim();
        let with_blanks = (seen != self.line).then(|| self.line.clone());
        [Some(seen.to_owned()), with_blanks, Some(format!("\u{feff}{}", self.line))]
            .into_iter()
            .flatten()
            .map(String::into_bytes)
    }

    pub(super) fn new(line: &str) -> Result<Self, Problem> {
        if line.trim().is_empty() {
            return Err(wrong("the passphrase is empty"));
        }
        Ok(Self { line: line.to_owned() })
    }
}

impl PassphraseArgs {
    /// Whether --passphrase-file was given.
    pub(super) fn is_given(&self) -> bool {
        self.passphrase_file.is_some()
    }

    /// Reads the passphrase of an existing key.
    pub(super) async fn known(&self, output: &mut Output, of: &Path) -> Result<Passphrase, Problem> {
        match &self.passphrase_file {
            Some(file) => from_file(file).await,
            None => typed(output, &format!("passphrase for {}:", of.display())).await,
        }
    }

    /// Reads the passphrase for a new key. Prompts twice, because the input is not echoed.
    pub(super) async fn new_one(&self, output: &mut Output, of: &Path) -> Result<Passphrase, Problem> {
        if let Some(file) = &self.passphrase_file {
            return from_file(file).await;
        }
        let first = typed(output, &format!("new passphrase for {}:", of.display())).await?;
        let again = typed(output, "repeat the passphrase:").await?;
        if first == again { Ok(first) } else { Err(wrong("the passphrases do not match")) }
    }
}

pub(super) fn wrong(error: &str) -> Problem {
    Problem::new(Exit::Usage, "passphrase", error)
}

async fn from_file(file: &Path) -> Result<Passphrase, Problem> {
    let is_a_file = fs::metadata(file).is_ok_and(|metadata| metadata.is_file());
    if is_a_file {
        let mode = fs::metadata(file).map_err(|error| Problem::file("read", file, &error))?.mode();
        if mode & 0o077 != 0 {
            let path = file.display();
            return Err(wrong(&format!("{path} can be read by others (mode {:04o})", mode & 0o7777))
                .try_this(format!("run `chmod 600 {path}`")));
        }
    }
    let text = stdio::text(file, BYTES_MAX).await?;
    Passphrase::new(text.lines().next().unwrap_or_default())
}

async fn typed(output: &mut Output, question: &str) -> Result<Passphrase, Problem> {
    if !output.is_interactive {
        return Err(wrong("cannot prompt for the CA key's passphrase without a terminal")
            .try_this("use --passphrase-file FILE, or `--passphrase-file -` for standard input"));
    }
    output.ask(question);
    let unseen =
        NoEcho::begin().map_err(|error| wrong("cannot turn off terminal echo").because(error.to_string()))?;
    let line = stdio::line().await;
    drop(unseen);
    output.tell(&[String::new()]);
    Passphrase::new(&line?)
}

/// Disables terminal echo until dropped. Echo is also restored after Ctrl-C.
struct NoEcho(Termios);

impl NoEcho {
    fn begin() -> io::Result<Self> {
        let before = tcgetattr(io::stdin())?;
        let mut unseen = before.clone();
        unseen.local_modes.remove(LocalModes::ECHO);
        tcsetattr(io::stdin(), OptionalActions::Flush, &unseen)?;
        Ok(Self(before))
    }
}

impl Drop for NoEcho {
    fn drop(&mut self) {
        // If the terminal is gone, there is nothing to restore.
        let _ = tcsetattr(io::stdin(), OptionalActions::Now, &self.0);
    }
}
