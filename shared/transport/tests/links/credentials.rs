//! Certificate files are written with safe permissions, and load errors name the file.

#![allow(clippy::unwrap_used, reason = "a panic here is a finding")]

use crate::fixture;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use crate::fixture::{DAY_S, authority, forged, long, now, subject};
use dynamo_transport::{Authority, Clock, Credentials, CredentialsError, Role, Window};
use dynamo_types::id::{ClusterId, NodeId};
use tempfile::TempDir;

struct Files {
    _folder: TempDir,
    authority: PathBuf,
    certificate: PathBuf,
    key: PathBuf,
}

impl Files {
    /// Writes a node's CA bundle, certificate and key.
    fn new(authority: &Authority, window: Window) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join("certs").join(name);
        let files = Self {
            authority: at("ca.crt"),
            certificate: at("node.crt"),
            key: at("node.key"),
            _folder: folder,
        };
        authority.issue(&subject(Role::Node), window).unwrap().write(&files.certificate, &files.key).unwrap();
        fs::write(&files.authority, authority.certificate_pem()).unwrap();
        files
    }

    fn read(&self) -> Result<Credentials, CredentialsError> {
        Credentials::read(&self.authority, &self.certificate, &self.key)
    }

    fn message(&self) -> String {
        self.read().unwrap_err().to_string()
    }
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

#[test]
fn credentials_round_trip_with_private_key_mode() {
    let window = Window { not_before: now() - DAY_S, not_after: now() + DAY_S };
    let files = Files::new(&authority(7), window);
    let identity = files.read().unwrap().identity().clone();
    assert_eq!((identity.cluster, identity.role, identity.node), (ClusterId(7), Role::Node, Some(NodeId(1))));
    assert_eq!(identity.name.as_str(), "node-1");
    assert_eq!((identity.not_before, identity.not_after), (window.not_before, window.not_after));
    assert_eq!(mode(&files.key), 0o600);
    assert_eq!(mode(files.key.parent().unwrap()), 0o700);
}

#[test]
fn renewing_replaces_the_files_in_place() {
    let authority = authority(7);
    let files = Files::new(&authority, long());
    let before = files.read().unwrap().identity().serial.clone();
    authority.issue(&subject(Role::Node), long()).unwrap().write(&files.certificate, &files.key).unwrap();
    assert_ne!(files.read().unwrap().identity().serial, before);
    assert_eq!(mode(&files.key), 0o600);
}

#[test]
fn rejects_exposed_key_with_chmod_hint() {
    let files = Files::new(&authority(7), long());
    for mode in [0o440, 0o640] {
        fs::set_permissions(&files.key, fs::Permissions::from_mode(mode)).unwrap();
        files.read().expect("the group may read it");
    }
    for mode in [0o644, 0o604, 0o660, 0o620] {
        fs::set_permissions(&files.key, fs::Permissions::from_mode(mode)).unwrap();
        let message = files.message();
        assert!(message.contains(&format!("mode 0{mode:o}")), "{message}");
        assert!(message.contains(&format!("`chmod 600 {}`", files.key.display())), "{message}");
    }
}

#[test]
fn a_missing_or_malformed_file_is_named() {
    for which in ["ca.crt", "node.crt", "node.key"] {
        let files = Files::new(&authority(7), long());
        let path = files.key.with_file_name(which);
        fs::write(&path, "-----BEGIN NONSENSE-----\n").unwrap();
        let message = files.message();
        assert!(message.contains(which) && message.contains("contains no PEM"), "{message}");
        fs::remove_file(&path).unwrap();
        let message = files.message();
        assert!(message.starts_with(&format!("cannot read {}", path.display())), "{message}");
    }
}

#[test]
fn errors_never_contain_key_material() {
    let files = Files::new(&authority(7), long());
    let whole = fs::read_to_string(&files.key).unwrap();
    let secret = whole.lines().nth(1).unwrap();
    let error_for = |text: &str| {
        fs::write(&files.key, text).unwrap();
        let message = files.message();
        let bytes = format!("{:?}", &secret.as_bytes()[..8]);
        assert!(
            !message.contains(&secret[..8]) && !message.contains(bytes.trim_matches(['[', ']'])),
            "{message}"
        );
        message
    };
    assert!(error_for(&whole.replacen("-----\n", "\n", 1)).contains("copy the file again"));
    assert!(error_for(&whole.replace(secret, &format!("{secret}*"))).contains("copy the file again"));
    assert!(error_for(&whole.replace("-----END", "")).contains("copy the file again"));
    assert!(error_for(&whole.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY")).contains("decrypt it"));
    for line_break in ["", " ", "\\n"] {
        assert!(error_for(&whole.replace('\n', line_break)).contains("with its line breaks"));
    }
    assert!(error_for(&whole.replace("-----BEGIN", "  -----BEGIN")).contains("indented"));
    assert!(error_for(&format!("0.\0{secret}")).contains("not PEM"));
    assert!(error_for(secret).contains("no matching section found"));
}

/// Encodes text as file contents.
type Save<'a> = &'a dyn Fn(&str) -> Vec<u8>;

#[test]
fn accepts_pem_as_windows_saves_it() {
    let files = Files::new(&authority(7), long());
    let all = [&files.authority, &files.certificate, &files.key];
    let whole = all.map(|path| fs::read_to_string(path).unwrap());
    let marked = |text: &str| ["\u{feff}", &text.replace('\n', "\r\n")].concat().into_bytes();
    let utf16 = |text: &str| -> Vec<u8> {
        ["\u{feff}", text].concat().encode_utf16().flat_map(u16::to_le_bytes).collect()
    };
    let saved: [(&str, Save<'_>); 2] = [("with a mark and CRLF", &marked), ("as UTF-16", &utf16)];
    for (how, save) in saved {
        for (path, text) in all.iter().zip(&whole) {
            fs::write(path, save(text)).unwrap();
        }
        assert!(files.read().is_ok(), "{how}: {}", files.message());
    }
}

/// During a rotation, `cat old.pem new.pem` must work even if the first file lacks a trailing newline.
#[test]
fn trusts_every_ca_in_a_bundle() {
    let old = authority(7);
    let new = authority(7);
    let files = Files::new(&old, long());
    let concatenated = |first: &Authority, second: &Authority| {
        let both =
            ["\u{feff}", first.certificate_pem().trim_end(), "\u{feff}", second.certificate_pem()].concat();
        fs::write(&files.authority, both).unwrap();
        files.read().unwrap().authorities().len()
    };
    assert_eq!((concatenated(&old, &new), concatenated(&new, &old)), (2, 2));
    let cut_off = old.certificate_pem().replace("-----END CERTIFICATE-----", "") + new.certificate_pem();
    fs::write(&files.authority, cut_off).unwrap();
    assert!(files.message().contains("copy the file again"), "{}", files.message());
}

/// Certificates from an expired CA are untrusted regardless of their own validity period.
#[test]
fn expired_ca_is_skipped_or_fails_if_alone() {
    let old = authority(7);
    let new = authority(7);
    let ends = old.window().not_after;
    let successor_ends = Window { not_after: ends + 365 * DAY_S, ..long() };
    let lasting = Authority::create(ClusterId(7), successor_ends).unwrap();
    let read = |pem: &str, by: &Authority, at: u64| {
        let issued = by.issue(&subject(Role::Node), successor_ends).unwrap();
        Credentials::from_pem(pem, &issued.certificate_pem, &issued.key_pem, &Clock::new(move || at))
    };
    let both = [old.certificate_pem(), lasting.certificate_pem()].concat();
    let trusted = read(&both, &lasting, ends).unwrap();
    assert_eq!((trusted.authorities().len(), trusted.ended_authorities().len()), (2, 0));
    let trusted = read(&both, &lasting, ends + 1).unwrap();
    assert_eq!((trusted.authorities().len(), trusted.ended_authorities().len()), (1, 1));

    let ended = Window { not_before: 0, not_after: DAY_S - 1 };
    let files = Files::new(&new, long());
    fs::write(&files.authority, Authority::create(ClusterId(7), ended).unwrap().certificate_pem()).unwrap();
    let message = files.message();
    assert!(message.contains("ca.crt expired on 1970-01-01 23:59:59 UTC"), "{message}");
}

#[test]
fn certificates_do_not_outlive_their_ca() {
    let authority = authority(7);
    let longer = Window { not_after: long().not_after + DAY_S, ..long() };
    let issued = authority.issue(&subject(Role::Node), longer).unwrap();
    assert_eq!(issued.identity.not_after, authority.window().not_after);
    let later = Window { not_before: longer.not_after, not_after: longer.not_after + DAY_S };
    let refused = authority.issue(&subject(Role::Node), later).unwrap_err();
    assert!(refused.to_string().contains("the CA expired on "), "{refused}");
}

#[test]
fn successor_keeps_cluster_and_unexpired_cas() {
    let old = authority(7);
    let new = Authority::succeed(old.certificate_pem(), long(), &Clock::system()).unwrap();
    assert_eq!(new.cluster(), ClusterId(7));
    for by in [&old, &new] {
        let issued = by.issue(&subject(Role::Node), long()).unwrap();
        assert_eq!(fixture::with(&new, &issued).authorities().len(), 2);
    }
    // The key selects the CA, regardless of the order in the bundle.
    let reversed = [old.certificate_pem(), new.certificate_pem()].concat();
    assert!(Authority::from_pem(&reversed, &new.key_pem()).is_ok());
    let after_its_end = Clock::new(|| long().not_after + 1);
    let alone = Authority::succeed(old.certificate_pem(), long(), &after_its_end).unwrap();
    assert_eq!(alone.certificate_pem().matches("BEGIN CERTIFICATE").count(), 1);
    let several = [old.certificate_pem(), authority(8).certificate_pem()].concat();
    assert!(Authority::succeed(&several, long(), &Clock::system()).is_err());
}

/// OpenSSL 3.0 and Python's cryptography read only PKCS #8 v1.
#[test]
fn writes_keys_as_pkcs8_v1() {
    let authority = authority(7);
    let issued = authority.issue(&subject(Role::Node), long()).unwrap();
    for key in [authority.key_pem(), issued.key_pem] {
        let [begin, contents, end] = key.lines().collect::<Vec<_>>()[..] else {
            panic!("48 bytes fit on a line")
        };
        assert!(begin.contains("BEGIN PRIVATE KEY") && end.contains("END PRIVATE KEY"));
        assert!(contents.starts_with("MC4CAQAwBQYDK2VwBCIEI"), "version 1 of an Ed25519 key");
        assert_eq!(contents.len(), 64);
    }
}

#[test]
fn a_key_of_another_certificate_is_refused() {
    let authority = authority(7);
    let files = Files::new(&authority, long());
    let other = Files::new(&authority, long());
    fs::copy(&other.key, &files.key).unwrap();
    assert!(matches!(files.read(), Err(CredentialsError::Mismatch { .. })));
}

#[test]
fn rejects_certificate_outside_validity_period() {
    let expired = Window { not_before: 0, not_after: DAY_S - 1 };
    let message = Files::new(&authority(7), expired).message();
    assert!(message.ends_with("expired on 1970-01-01 23:59:59 UTC"), "{message}");
    let future = Window { not_before: now() + DAY_S, not_after: now() + 2 * DAY_S };
    let message = Files::new(&authority(7), future).message();
    assert!(message.ends_with("check the system clock"), "{message}");
}

#[test]
fn a_certificate_of_another_authority_is_refused() {
    let files = Files::new(&authority(7), long());
    fs::write(&files.authority, authority(7).certificate_pem()).unwrap();
    assert!(matches!(files.read(), Err(CredentialsError::OtherAuthority { .. })));
}

#[test]
fn rejects_certificate_without_identity() {
    let authority = authority(7);
    let files = Files::new(&authority, long());
    fs::write(&files.certificate, forged(&authority, &[]).certificate_pem).unwrap();
    assert!(files.message().contains("has no role"));
}

#[test]
fn reloaded_ca_issues_valid_certificates() {
    let folder = tempfile::tempdir().unwrap();
    let certificate = folder.path().join("ca.crt");
    let key = folder.path().join("ca.key");
    let made = authority(7);
    made.write(&certificate, &key).unwrap();
    assert_eq!(mode(&key), 0o600);
    let read = Authority::read(&certificate, &key).unwrap();
    assert_eq!(read.cluster(), ClusterId(7));
    // Certificates from the reloaded CA verify against the original.
    let issued = read.issue(&subject(Role::Admin), long()).unwrap();
    assert_eq!(fixture::with(&made, &issued).identity().to_string(), "admin alice");
    fs::set_permissions(&key, fs::Permissions::from_mode(0o644)).unwrap();
    assert!(Authority::read(&certificate, &key).unwrap_err().to_string().contains("chmod 600"));
}

#[test]
fn an_authority_needs_its_own_key_and_a_cluster() {
    let one = authority(1);
    let two = authority(2);
    assert!(Authority::from_pem(one.certificate_pem(), &two.key_pem()).is_err());
    let issued = one.issue(&subject(Role::Admin), long()).unwrap();
    assert!(Authority::from_pem(&issued.certificate_pem, &issued.key_pem).is_err());
    let backwards = Window { not_before: 10, not_after: 5 };
    assert!(one.issue(&subject(Role::Admin), backwards).is_err());
}
