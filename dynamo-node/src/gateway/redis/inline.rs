//! Splits an inline command by the rules of Redis. Unlike in a shell, there are no comments, a backslash outside quotes is an ordinary
//! byte, and a closing quote has to end its word.

use bytes::Bytes;

/// `None`: the quotes are unbalanced.
pub(super) fn split(mut line: &[u8]) -> Option<Vec<Bytes>> {
    let mut args = Vec::new();
    while let [first, rest @ ..] = line {
        if is_space(*first) {
            line = rest;
        } else {
            let mut arg = Vec::new();
            line = unquoted(line, &mut arg)?;
            args.push(arg.into());
        }
    }
    Some(args)
}

fn is_space(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t'..=b'\r')
}

/// Reads one word, and returns what follows it.
fn unquoted<'a>(mut line: &'a [u8], arg: &mut Vec<u8>) -> Option<&'a [u8]> {
    loop {
        match line {
            [] | [b' ' | b'\t' | b'\r' | b'\n', ..] => return Some(line),
            [quote @ (b'"' | b'\''), rest @ ..] => return quoted(*quote, rest, arg),
            [byte, rest @ ..] => {
                arg.push(*byte);
                line = rest;
            }
        }
    }
}

fn quoted<'a>(quote: u8, mut line: &'a [u8], arg: &mut Vec<u8>) -> Option<&'a [u8]> {
    loop {
        let (byte, rest) = match (quote, line) {
            (_, []) => return None,
            (b'"', [b'\\', b'x', high, low, rest @ ..])
                if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() =>
            {
                (u8::from_str_radix(str::from_utf8(&[*high, *low]).ok()?, 16).ok()?, rest)
            }
            (b'"', [b'\\', letter, rest @ ..]) => (unescape(*letter), rest),
            (b'\'', [b'\\', b'\'', rest @ ..]) => (b'\'', rest),
            (_, [byte, rest @ ..]) if *byte == quote => {
                return rest.first().copied().is_none_or(is_space).then_some(rest);
            }
            (_, [byte, rest @ ..]) => (*byte, rest),
        };
        arg.push(byte);
        line = rest;
    }
}

fn unescape(letter: u8) -> u8 {
    match letter {
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'a' => 0x07,
        b'b' => 0x08,
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn any_bytes_survive_quoting(args in vec(vec(any::<u8>(), 0..20), 0..5)) {
            let quoted: Vec<_> = args.iter().map(|arg| format!("\"{}\"", arg.escape_ascii())).collect();
            prop_assert_eq!(split(quoted.join(" ").as_bytes()).unwrap(), args);
        }

        #[test]
        fn without_quotes_only_spaces_are_special(line in r"[a#$\\nx0 \t]{0,30}") {
            prop_assert_eq!(split(line.as_bytes()).unwrap(), line.split_whitespace().collect::<Vec<_>>());
        }
    }
}
