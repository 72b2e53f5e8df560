//! Copies text to the clipboard with OSC 52, which also works over SSH. The terminal sends no confirmation,
//! so the message says only that the text was sent.

use std::io::{self, Write};

use crossterm::clipboard::CopyToClipboard;
use crossterm::queue;

/// Terminals silently drop longer text.
const LENGTH_MAX_BYTES: usize = 8 * 1024;

/// Sends `text` to the terminal's clipboard, and returns a status message.
pub fn copy(to: &mut impl Write, text: &str) -> io::Result<String> {
    if text.is_empty() {
        return Ok("nothing to copy".to_owned());
    }
    if text.len() > LENGTH_MAX_BYTES {
        return Ok(format!("too long to copy: {} bytes", text.len()));
    }
    queue!(to, CopyToClipboard::to_clipboard_from(text))?;
    to.flush()?;
    Ok(format!("sent to the terminal's clipboard: {text}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sends_osc_52_and_returns_a_message() {
        let mut written = Vec::new();
        let message = copy(&mut written, "dynamo-ctl status").unwrap();
        assert_eq!(message, "sent to the terminal's clipboard: dynamo-ctl status");
        // Base64 of the command.
        assert_eq!(String::from_utf8(written).unwrap(), "\x1b]52;c;ZHluYW1vLWN0bCBzdGF0dXM=\x1b\\");
    }

    #[test]
    fn skips_empty_and_oversized_text() {
        let mut written = Vec::new();
        assert_eq!(copy(&mut written, "").unwrap(), "nothing to copy");
        assert_eq!(copy(&mut written, &"x".repeat(9000)).unwrap(), "too long to copy: 9000 bytes");
        assert_eq!(written, [] as [u8; 0]);
    }
}
