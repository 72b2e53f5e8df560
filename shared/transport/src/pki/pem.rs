//! Reads and writes PEM. Unlike those of the parser, these errors never quote the input, which may be a private key.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::Path;

use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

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

const NOT_PEM: &str =
    "it is not PEM: convert a binary format such as DER with `openssl`, or save the text as UTF-8";

/// Reads a PEM file in any text encoding. The result ends with a newline.
pub fn read_pem(path: &Path) -> io::Result<String> {
    let bytes = dynamo_files::read(File::open(path)?)?;
    let text =
        dynamo_files::text::decode(&bytes).map_err(|_| io::Error::new(ErrorKind::InvalidData, NOT_PEM))?;
    // `cat` keeps the byte order marks of the files that it joins, and adds no newline between them.
    let text = text.replace('\u{feff}', "").replace("----------BEGIN ", "-----\n-----BEGIN ");
    Ok(format!("{}\n", text.trim_end()))
}

/// Parses all certificates, requiring at least one.
pub(crate) fn certificates(text: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let found = CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>();
    let found = found.map_err(|error| describe_error(&error).to_owned())?;
    if found.is_empty() {
        return Err(missing_section_error(text));
    }
    // A section without an END line swallows the next one.
    if found.len() < text.matches("-----BEGIN CERTIFICATE-----").count() {
        return Err("a certificate is indented, or has no END line: copy the file again".to_owned());
    }
    Ok(found)
}

/// The first certificate.
pub(crate) fn certificate(text: &str) -> Result<CertificateDer<'static>, String> {
    certificates(text)?.into_iter().next().ok_or_else(|| missing_section_error(text))
}

/// The first private key.
pub(crate) fn private_key(text: &str) -> Result<PrivateKeyDer<'static>, String> {
    PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|error| match error {
        pem::Error::NoItemsFound => missing_section_error(text),
        other => describe_error(&other).to_owned(),
    })
}

/// All private keys, requiring at least one.
pub(crate) fn private_keys(text: &str) -> Result<Vec<PrivateKeyDer<'static>>, String> {
    let first = private_key(text)?;
    Ok(std::iter::once(first)
        .chain(PrivateKeyDer::pem_slice_iter(text.as_bytes()).skip(1).flatten())
        .collect())
}

/// The error for a missing section, which names any unsupported section found instead.
fn missing_section_error(text: &str) -> String {
    if text.contains(" -----BEGIN ") || text.contains("\t-----BEGIN ") {
        return "a BEGIN line is indented: remove the leading whitespace".to_owned();
    }
    let other = OTHER_BLOCKS.iter().find(|(label, _)| text.contains(&format!("-----BEGIN {label}-----")));
    other.map_or("no matching section found", |(_, message)| message).to_owned()
}

fn describe_error(error: &pem::Error) -> &'static str {
    match error {
        pem::Error::MissingSectionEnd { .. } => {
            "a section has no END line: copy the file again, with its line breaks"
        }
        pem::Error::IllegalSectionStart { .. } => {
            "a BEGIN line is malformed: copy the file again, with its line breaks"
        }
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
