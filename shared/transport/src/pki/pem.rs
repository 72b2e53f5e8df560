//! A lenient PEM parser. It accepts concatenated blocks, unrelated blocks, and text that lost its line breaks
//! in an environment variable or secret store.
//!
//! Errors never quote the input, which may be a private key.

use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use shared::text;

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";

/// Blocks that are no certificate and no key as they are wanted, and what to do with them.
const OTHER_BLOCKS: [(&str, &str); 5] = [
    ("ENCRYPTED PRIVATE KEY", "the key is encrypted: decrypt it with `openssl pkey -in FILE -out PLAIN`"),
    (
        "OPENSSH PRIVATE KEY",
        "OpenSSH keys are not supported: create a key with `dynamo-ctl cert issue` or `openssl genpkey`",
    ),
    ("CERTIFICATE REQUEST", "it is a certificate signing request"),
    ("PKCS7", "it is PKCS #7: convert it with `openssl pkcs7 -print_certs -in FILE -out FILE.pem`"),
    ("PUBLIC KEY", "it is a public key"),
];

/// The text of a file of certificates and keys, with every marker on a line of its own.
pub(crate) fn read(bytes: &[u8]) -> Result<String, String> {
    if let Some(form) = binary_form(bytes) {
        return Err(form.to_owned());
    }
    text::decode(bytes).map(|text| tidy(&text)).map_err(|error| error.to_string())
}

/// The name of a binary form, and the command that turns it into PEM. Such files begin with a sequence of ASN.1.
fn binary_form(bytes: &[u8]) -> Option<&'static str> {
    let (inside, is_long) = match bytes {
        [0x30, 0x82, _, _, inside @ ..] | [0x30, 0x81, _, inside @ ..] => (inside, true),
        [0x30, _, inside @ ..] => (inside, false),
        _ => return None,
    };
    match inside {
        [0x02, 0x01, 0x03, ..] => {
            Some("it is PKCS #12, not PEM: convert it with `openssl pkcs12 -in FILE -out FILE.pem -nodes`")
        }
        [0x02, 0x01, ..] => Some(
            "it is a key in DER, not PEM: convert it with `openssl pkey -inform der -in FILE -out FILE.pem`",
        ),
        // A short one would be text: it begins with two zeros.
        [0x30, ..] if is_long => Some(
            "it is DER, not PEM: convert a certificate with `openssl x509 -inform der -in FILE -out FILE.pem`",
        ),
        _ => None,
    }
}

/// Puts every marker on a line of its own, and what stands between two of them on lines as long as any reader takes.
pub(crate) fn tidy(text: &str) -> String {
    // Where a key stood in a string of JSON, its line breaks may be two characters each.
    let text = text.replace("\\r", "").replace("\\n", "\n");
    let mut tidied = String::with_capacity(text.len() + 64);
    let mut is_inside = false;
    let mut rest = text.as_str();
    while let Some((before, marker, behind)) = next_marker(rest) {
        push_contents(&mut tidied, before, is_inside);
        if !tidied.is_empty() && !tidied.ends_with('\n') {
            tidied.push('\n');
        }
        tidied.extend([marker, "\n"]);
        is_inside = marker.starts_with(BEGIN);
        rest = behind.strip_prefix('\n').unwrap_or(behind);
    }
    tidied + rest
}

/// What stands before the next marker, the marker, and what stands behind it. A damaged one is none.
fn next_marker(text: &str) -> Option<(&str, &str, &str)> {
    let places = text.match_indices(DASHES).map(|(place, _)| place);
    places.into_iter().find_map(|place| {
        let (before, from) = text.split_at(place);
        let label = from.strip_prefix(BEGIN).or_else(|| from.strip_prefix(END))?;
        let length =
            label.find(DASHES).filter(|length| !label.get(..*length).unwrap_or_default().contains('\n'))?;
        let (marker, behind) = from.split_at(from.len() - label.len() + length + DASHES.len());
        Some((before, marker, behind))
    })
}

/// Base64 comes in lines of 64, whatever it came in. Anything else stays as it is, but for blanks at its end.
fn push_contents(tidied: &mut String, contents: &str, is_inside: bool) {
    let is_fit = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/' | b'=');
    if !is_inside || !contents.bytes().all(|byte| byte.is_ascii_whitespace() || is_fit(byte)) {
        return tidied.push_str(contents.trim_end_matches([' ', '\t']));
    }
    for (place, character) in
        contents.chars().filter(|character| !character.is_ascii_whitespace()).enumerate()
    {
        if place > 0 && place.is_multiple_of(64) {
            tidied.push('\n');
        }
        tidied.push(character);
    }
}

/// Every certificate, and at least one; or why there is none.
pub(crate) fn certificates(text: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let text = tidy(text);
    let found = CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>();
    let found = found.map_err(|error| fault(&error).to_owned())?;
    if found.is_empty() {
        return Err(nothing_in(&text));
    }
    // A block that is begun and not ended swallows what follows.
    if found.len() < text.matches("-----BEGIN CERTIFICATE-----").count() {
        return Err("a certificate has no END line: copy the file again".to_owned());
    }
    Ok(found)
}

/// The first certificate.
pub(crate) fn certificate(text: &str) -> Result<CertificateDer<'static>, String> {
    certificates(text)?.into_iter().next().ok_or_else(|| nothing_in(text))
}

/// The first private key.
pub(crate) fn private_key(text: &str) -> Result<PrivateKeyDer<'static>, String> {
    let text = tidy(text);
    PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|error| match error {
        pem::Error::NoItemsFound => nothing_in(&text),
        other => fault(&other).to_owned(),
    })
}

/// What there is instead.
fn nothing_in(text: &str) -> String {
    let other = OTHER_BLOCKS.iter().find(|(label, _)| text.contains(&format!("{BEGIN}{label}{DASHES}")));
    other.map_or("no matching section found", |(_, words)| words).to_owned()
}

fn fault(error: &pem::Error) -> &'static str {
    match error {
        pem::Error::MissingSectionEnd { .. } => "a section has no END line: copy the file again",
        pem::Error::IllegalSectionStart { .. } => "a BEGIN line is malformed: copy the file again",
        pem::Error::Base64Decode(_) => "a section contains invalid base64: copy the file again",
        pem::Error::SectionTooLarge => "a section is too large",
        _ => "it is corrupt: copy the file again",
    }
}

/// A certificate, in PEM.
pub(crate) fn written_certificate(der: &[u8]) -> String {
    written("CERTIFICATE", der.to_vec())
}

/// A private key as programs write it that read nothing newer: PKCS #8 in its first version, without the public key, which
/// follows from the private one.
pub(crate) fn written_key(der: &[u8]) -> String {
    /// What stands before the 32 bytes of an Ed25519 key (RFC 8410), in both versions but for the two first numbers.
    const AHEAD: [u8; 16] = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];
    let is_ed25519 = der.get(5..AHEAD.len()) == AHEAD.get(5..);
    let secret = der.get(AHEAD.len()..AHEAD.len() + 32).filter(|_| is_ed25519);
    let contents = secret.map_or_else(|| der.to_vec(), |secret| [&AHEAD[..], secret].concat());
    written("PRIVATE KEY", contents)
}

fn written(label: &str, contents: Vec<u8>) -> String {
    let line_ends = ::pem::EncodeConfig::new().set_line_ending(::pem::LineEnding::LF);
    ::pem::encode_config(&::pem::Pem::new(label, contents), line_ends)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "-----BEGIN PRIVATE KEY-----\nQUJDREVG\n-----END PRIVATE KEY-----\n";

    #[test]
    fn markers_stand_on_lines_of_their_own_again() {
        assert_eq!(tidy(KEY), KEY);
        let glued = KEY.trim_end().to_owned() + KEY;
        assert_eq!(tidy(&glued), KEY.repeat(2));
        for lost in ["", " ", "\\n", "\\r\\n"] {
            let key = private_key(&KEY.replace('\n', lost)).unwrap();
            assert_eq!(key.secret_der(), b"ABCDEF", "{lost:?}");
        }
        assert_eq!(tidy(&KEY.replace("JD", "JD\n")), KEY);
        let indented = KEY.replace("-----B", "  -----B").replace("-----E", "  -----E");
        assert_eq!(private_key(&indented).unwrap().secret_der(), b"ABCDEF");
        for damaged in ["-----BEGIN ", "-----BEGIN PRIVATE KEY\nQUJD", "-----END", "x-----BEGIN \n-----"] {
            assert_eq!(tidy(damaged), damaged);
        }
    }

    #[test]
    fn a_form_that_is_not_read_is_named_with_the_command_that_helps() {
        assert!(read(&[0x30, 0x82, 1, 2, 0x30, 0x82]).unwrap_err().contains("x509 -inform der"));
        assert!(read(&[0x30, 0x2e, 2, 1, 0]).unwrap_err().contains("pkey -inform der"));
        assert!(read(&[0x30, 0x82, 1, 2, 2, 1, 3]).unwrap_err().contains("pkcs12"));
        let sealed = KEY.replace("PRIVATE", "ENCRYPTED PRIVATE");
        assert!(private_key(&sealed).unwrap_err().contains("decrypt it"));
        assert_eq!(private_key("").unwrap_err(), "no matching section found");
    }
}
