//! Options shared by the data commands: bucket, key encoding and quorum.

use dynamo_client::{Client, GetOptions};
use dynamo_types::level::Durability;
use dynamo_types::shell::quoted;
use dynamo_types::token::Token;

use crate::cluster::buckets::known;
use crate::prelude::*;
use crate::text::KeyEncoding;

/// Maximum length of a key preview in a note.
const KEY_PREVIEW_MAX: usize = 80;

/// The bucket and the key encoding.
#[derive(Debug, Clone, Args)]
pub(crate) struct Place {
    /// The bucket.
    #[arg(short, long, value_name = "NAME", default_value = "default", env = "DYNAMO_BUCKET")]
    pub bucket: Name,
    /// Encoding of keys in arguments and output.
    #[arg(long, value_name = "ENCODING", default_value = "utf8")]
    pub key_encoding: KeyEncoding,
}

impl Place {
    /// Decodes a key argument.
    pub(crate) fn key(&self, argument: &OsString) -> Result<Key, Problem> {
        self.key_encoding.key(argument).map_err(|cause| Problem::usage("invalid key").because(cause))
    }
}

/// Prints keys, each terminated by a newline or NUL. On a terminal, control and invisible characters are escaped. In a
/// pipe, a key that contains the terminator is skipped, because the consumer would see two other keys and
/// might delete them.
#[derive(Debug)]
pub(crate) struct KeyLines {
    encoding: KeyEncoding,
    null: bool,
    left_out: u64,
}

impl KeyLines {
    /// `null` selects NUL instead of newline as the terminator.
    pub(crate) fn new(encoding: KeyEncoding, null: bool) -> Self {
        Self { encoding, null, left_out: 0 }
    }

    /// Prints an already encoded key, or notes that it was skipped.
    pub(crate) fn print(&mut self, output: &mut Output, written: &[u8]) -> std::io::Result<()> {
        let end = if self.null { b'\0' } else { b'\n' };
        let is_utf8 = self.encoding == KeyEncoding::Utf8;
        let mut line = if is_utf8 && output.is_terminal {
            preview(written, usize::MAX).into_bytes()
        } else if is_utf8 && written.contains(&end) {
            self.left_out += 1;
            let key = preview(written, KEY_PREVIEW_MAX);
            output.note(&format!("skipped `{key}`: it contains a {}", self.terminator_name()));
            return Ok(());
        } else {
            written.to_vec()
        };
        line.push(end);
        output.bytes(&line)
    }

    fn terminator_name(&self) -> &'static str {
        if self.null { "NUL" } else { "newline" }
    }

    /// Fails if any key was skipped.
    pub(crate) fn end(&self) -> Result<(), Problem> {
        if self.left_out == 0 {
            return Ok(());
        }
        let error = format!("{} skipped", were(self.left_out, "key"));
        let cause = format!("a key that contains a {} would be read as several keys", self.terminator_name());
        let hint = if self.null { "" } else { "use -0 to separate keys with NUL; " };
        Err(Problem::new(Exit::Partly, "keys-left-out", error)
            .because(cause)
            .with_hint(format!("{hint}--key-encoding hex and -o jsonl can print any key")))
    }
}

fn were(number: u64, what: &str) -> String {
    format!("{} {}", count(number, what), if number == 1 { "was" } else { "were" })
}

/// The flags that continue a listing after this key. They are shell-quoted, so that pasting them cannot run a
/// command embedded in the key.
pub(crate) fn continuation_flags(written: &[u8]) -> String {
    let text = std::str::from_utf8(written).ok().filter(|text| !text.contains(char::is_control));
    if let Some(text) = text {
        return format!("--after {}", quoted(text));
    }
    // Only the `utf8` encoding can yield unprintable output, so these are the key's raw bytes.
    format!("--key-encoding hex --after {}", String::from_utf8_lossy(&KeyEncoding::Hex.encode(written)))
}

/// Strict or sloppy quorum.
#[derive(Debug, Clone, Args)]
pub(crate) struct Strictness {
    /// Use a strict quorum: count only the key's own replicas, not fallback nodes.
    #[arg(long, conflicts_with = "sloppy")]
    pub strict: bool,
    /// Use a sloppy quorum: count fallback nodes when replicas are unreachable.
    #[arg(long)]
    pub sloppy: bool,
}

impl Strictness {
    /// Whether a strict quorum was requested; `None` uses the bucket's setting.
    pub(crate) fn wanted(&self) -> Option<bool> {
        (self.strict || self.sloppy).then_some(self.strict)
    }
}

/// Read options.
#[derive(Debug, Clone, Args)]
pub(crate) struct ReadArgs {
    /// Read quorum, from 1 to N [default: bucket setting].
    #[arg(long, value_name = "COUNT")]
    r: Option<u8>,
    #[command(flatten)]
    strictness: Strictness,
}

impl ReadArgs {
    pub(crate) fn options(&self, app: &App) -> GetOptions {
        GetOptions { r: self.r, strict: self.strictness.wanted(), timeout: Some(app.timeout()) }
    }
}

/// Write options.
#[derive(Debug, Clone, Args)]
pub(crate) struct WriteArgs {
    /// Write quorum, from 1 to N [default: bucket setting].
    #[arg(long, value_name = "COUNT")]
    pub w: Option<u8>,
    /// Strict or sloppy quorum.
    #[command(flatten)]
    pub strictness: Strictness,
    /// Write durability: synced or buffered [default: bucket setting].
    #[arg(long, value_name = "LEVEL")]
    pub durability: Option<Durability>,
}

/// A key's position on the ring, and its owners.
#[derive(Debug, Serialize)]
pub(crate) struct KeyLocation {
    bucket: Name,
    key: JsonBytes,
    token: String,
    partition: u32,
    owners: Vec<String>,
}

impl KeyLocation {
    /// Locates a key in the client's cluster map.
    pub(crate) fn of(client: &Client, bucket: &Name, key: &Key) -> Result<Self, Problem> {
        let map = client.map();
        let (id, _) = known(&map, bucket)?;
        let token = Token::of(id, key);
        let partition = map.partitions.of(token);
        Ok(Self {
            bucket: bucket.clone(),
            key: key.as_bytes().into(),
            token: token.to_string(),
            partition: partition.0,
            owners: map.owners(partition).iter().map(|node| map.name_of(*node)).collect(),
        })
    }

    pub(crate) fn owners(&self) -> &[String] {
        &self.owners
    }

    /// Formats the partition and its owners.
    pub(crate) fn line(&self) -> String {
        format!("partition {} on {}", self.partition, self.owners.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::tests::captured;

    /// Returns the output and exit status of printing one key.
    fn printed(encoding: KeyEncoding, null: bool, is_terminal: bool, key: &[u8]) -> (String, u8) {
        let (mut output, out, err) = captured(None, is_terminal);
        let mut lines = KeyLines::new(encoding, null);
        lines.print(&mut output, &encoding.encode(key)).unwrap();
        let exit = lines.end().map_or_else(|problem| problem.exit.code(), |()| 0);
        assert_eq!(err.text().is_empty(), exit == 0, "{}", err.text());
        (out.text(), exit)
    }

    #[test]
    fn keys_are_escaped_only_on_a_terminal() {
        use KeyEncoding::{Hex, Utf8};
        let done = |text: &str| (text.to_owned(), 0);
        assert_eq!(printed(Utf8, false, false, b"a\x1bb"), done("a\x1bb\n"));
        assert_eq!(printed(Utf8, false, true, b"a\x1bb"), done("a\\x1bb\n"));
        assert_eq!(printed(Utf8, false, true, b"a\nb"), done("a\\nb\n"));
        assert_eq!(printed(Utf8, false, true, "a\u{202e}b".as_bytes()), done("a\\u{202e}b\n"));
        assert_eq!(printed(Utf8, true, false, b"a\nb"), done("a\nb\0"));
        assert_eq!(printed(Hex, false, true, b"a\x1bb"), done("611b62\n"));
    }

    /// `keys -0 | xargs -0 -n1 dynamo-ctl delete --` would delete `b` for the key `a\0b`.
    #[test]
    fn a_key_containing_the_terminator_is_skipped() {
        use KeyEncoding::{Hex, Utf8};
        assert_eq!(printed(Utf8, true, false, b"a\0b"), (String::new(), 3));
        assert_eq!(printed(Utf8, false, false, b"a\nb"), (String::new(), 3));
        assert_eq!(printed(Hex, true, false, b"a\0b"), ("610062\0".to_owned(), 0));
    }

    #[test]
    fn continuation_flags_are_shell_safe() {
        assert_eq!(continuation_flags(b"cart:7"), "--after cart:7");
        assert_eq!(continuation_flags(b"x'; rm -r . #"), r"--after 'x'\''; rm -r . #'");
        assert_eq!(continuation_flags(b"a\nb"), "--key-encoding hex --after 610a62");
        assert_eq!(continuation_flags(b"\xff"), "--key-encoding hex --after ff");
    }
}
