//! A lenient PEM parser. It accepts concatenated blocks, unrelated blocks, and text that lost its line breaks
//! in an environment variable or secret store.
//!
//! Errors never quote the input, which may be a private key.

use dynamo_files::text;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::Path;

use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";

/// Unsupported PEM labels, with an error message for each.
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

/// Reads a PEM file and normalizes its line breaks. Errors never include the file's contents.
pub fn read_pem(path: &Path) -> io::Result<String> {
    read(&dynamo_files::read(File::open(path)?)?)
        .map_err(|reason| io::Error::new(ErrorKind::InvalidData, reason))
}

/// Decodes a PEM file and normalizes its line breaks.
pub(crate) fn read(bytes: &[u8]) -> Result<String, String> {
    if let Some(form) = detect_binary_format(bytes) {
        return Err(form.to_owned());
    }
    text::decode(bytes).map(|text| normalize(&text)).map_err(|error| error.to_string())
}

/// Detects binary formats by their leading ASN.1 SEQUENCE, and returns a message with the conversion command.
fn detect_binary_format(bytes: &[u8]) -> Option<&'static str> {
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
        // Require a long-form length, because 0x30 is also the character `0` and could be text.
        [0x30, ..] if is_long => Some(
            "it is DER, not PEM: convert a certificate with `openssl x509 -inform der -in FILE -out FILE.pem`",
        ),
        _ => None,
    }
}

/// Puts each BEGIN and END marker on its own line, and rewraps the base64 between them.
pub(crate) fn normalize(text: &str) -> String {
    // A key copied from a JSON string may have escaped line breaks.
    let text = text.replace("\\r", "").replace("\\n", "\n");
    let mut normalized = String::with_capacity(text.len() + 64);
    let mut is_inside = false;
    let mut rest = text.as_str();
    while let Some((before, marker, after)) = next_marker(rest) {
        push_contents(&mut normalized, before, is_inside);
        if !normalized.is_empty() && !normalized.ends_with('\n') {
            normalized.push('\n');
        }
        normalized.extend([marker, "\n"]);
        is_inside = marker.starts_with(BEGIN);
        rest = after.strip_prefix('\n').unwrap_or(after);
    }
    normalized + rest
}

/// Splits `text` into `(before, marker, after)` at the next well-formed marker.
fn next_marker(text: &str) -> Option<(&str, &str, &str)> {
    let offsets = text.match_indices(DASHES).map(|(offset, _)| offset);
    offsets.into_iter().find_map(|offset| {
        let (before, from) = text.split_at(offset);
        let label = from.strip_prefix(BEGIN).or_else(|| from.strip_prefix(END))?;
        let length =
            label.find(DASHES).filter(|length| !label.get(..*length).unwrap_or_default().contains('\n'))?;
        let (marker, after) = from.split_at(from.len() - label.len() + length + DASHES.len());
        Some((before, marker, after))
    })
}

/// Appends base64 wrapped at 64 columns. Other text is kept as is, except for trailing spaces and tabs.
fn push_contents(normalized: &mut String, contents: &str, is_inside: bool) {
    let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/' | b'=');
    if !is_inside || !contents.bytes().all(|byte| byte.is_ascii_whitespace() || is_base64(byte)) {
        return normalized.push_str(contents.trim_end_matches([' ', '\t']));
    }
    for (offset, character) in
        contents.chars().filter(|character| !character.is_ascii_whitespace()).enumerate()
    {
        if offset > 0 && offset.is_multiple_of(64) {
            normalized.push('\n');
        }
        normalized.push(character);
    }
}

/// Parses all certificates, requiring at least one.
pub(crate) fn certificates(text: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let text = normalize(text);
    let found = CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>();
    let found = found.map_err(|error| describe_error(&error).to_owned())?;
    if found.is_empty() {
        return Err(missing_section_error(&text));
    }
    // A section without an END line swallows the next one.
    if found.len() < text.matches("-----BEGIN CERTIFICATE-----").count() {
        return Err("a certificate has no END line: copy the file again".to_owned());
    }
    Ok(found)
}

/// The first certificate.
pub(crate) fn certificate(text: &str) -> Result<CertificateDer<'static>, String> {
    certificates(text)?.into_iter().next().ok_or_else(|| missing_section_error(text))
}

/// The first private key.
pub(crate) fn private_key(text: &str) -> Result<PrivateKeyDer<'static>, String> {
    let text = normalize(text);
    PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|error| match error {
        pem::Error::NoItemsFound => missing_section_error(&text),
        other => describe_error(&other).to_owned(),
    })
}

/// All private keys, requiring at least one.
pub(crate) fn private_keys(text: &str) -> Result<Vec<PrivateKeyDer<'static>>, String> {
    let first = private_key(text)?;
    let text = normalize(text);
    Ok(std::iter::once(first)
        .chain(PrivateKeyDer::pem_slice_iter(text.as_bytes()).skip(1).flatten())
        .collect())
}

/// The error for a missing section, which names any unsupported section found instead.
fn missing_section_error(text: &str) -> String {
    let other = OTHER_BLOCKS.iter().find(|(label, _)| text.contains(&format!("{BEGIN}{label}{DASHES}")));
    other.map_or("no matching section found", |(_, message)| message).to_owned()
}

fn describe_error(error: &pem::Error) -> &'static str {
    match error {
        pem::Error::MissingSectionEnd { .. } => "a section has no END line: copy the file again",
        pem::Error::IllegalSectionStart { .. } => "a BEGIN line is malformed: copy the file again",
        pem::Error::Base64Decode(_) => "a section contains invalid base64: copy the file again",
        pem::Error::SectionTooLarge => "a section is too large",
        _ => "it is corrupt: copy the file again",
    }
}

/// Encodes a certificate as PEM.
pub(crate) fn encode_certificate(der: &[u8]) -> String {
    encode("CERTIFICATE", der.to_vec())
}

/// Encodes a private key as PEM. Ed25519 keys use PKCS #8 v1, because some tools cannot read v2. This omits
/// the public key, which can be derived.
pub(crate) fn encode_key(der: &[u8]) -> String {
    /// The DER prefix of a 32-byte Ed25519 key (RFC 8410). In v2, only the length and version differ.
    const ED25519_PREFIX: [u8; 16] = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];
    let is_ed25519 = der.get(5..ED25519_PREFIX.len()) == ED25519_PREFIX.get(5..);
    let contents = match der.get(ED25519_PREFIX.len()..ED25519_PREFIX.len() + 32) {
        Some(secret) if is_ed25519 => [&ED25519_PREFIX[..], secret].concat(),
        _ => der.to_vec(),
    };
    encode("PRIVATE KEY", contents)
}

fn encode(label: &str, contents: Vec<u8>) -> String {
    let line_ends = ::pem::EncodeConfig::new().set_line_ending(::pem::LineEnding::LF);
    ::pem::encode_config(&::pem::Pem::new(label, contents), line_ends)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "-----BEGIN PRIVATE KEY-----\nQUJDREVG\n-----END PRIVATE KEY-----\n";

    #[test]
    fn restores_line_breaks() {
        assert_eq!(normalize(KEY), KEY);
        let glued = KEY.trim_end().to_owned() + KEY;
        assert_eq!(normalize(&glued), KEY.repeat(2));
        for lost in ["", " ", "\\n", "\\r\\n"] {
            let key = private_key(&KEY.replace('\n', lost)).unwrap();
            assert_eq!(key.secret_der(), b"ABCDEF", "{lost:?}");
        }
        assert_eq!(normalize(&KEY.replace("JD", "JD\n")), KEY);
        let indented = KEY.replace("-----B", "  -----B").replace("-----E", "  -----E");
        assert_eq!(private_key(&indented).unwrap().secret_der(), b"ABCDEF");
        for corrupt in ["-----BEGIN ", "-----BEGIN PRIVATE KEY\nQUJD", "-----END", "x-----BEGIN \n-----"] {
            assert_eq!(normalize(corrupt), corrupt);
        }
    }

    #[test]
    fn unsupported_formats_suggest_a_conversion() {
        assert!(read(&[0x30, 0x82, 1, 2, 0x30, 0x82]).unwrap_err().contains("x509 -inform der"));
        assert!(read(&[0x30, 0x2e, 2, 1, 0]).unwrap_err().contains("pkey -inform der"));
        assert!(read(&[0x30, 0x82, 1, 2, 2, 1, 3]).unwrap_err().contains("pkcs12"));
        let sealed = KEY.replace("PRIVATE", "ENCRYPTED PRIVATE");
        assert!(private_key(&sealed).unwrap_err().contains("decrypt it"));
        assert_eq!(private_key("").unwrap_err(), "no matching section found");
    }
}
