//! The files of a deployment. The first byte selects a node bundle, a certificate in one, or a cluster file.

#![no_main]

use std::path::Path;
use std::sync::LazyLock;

use dynamo_setup::NodeBundle;
use dynamo_ctl::fuzz::deploy::rewritten;
use dynamo_fuzz::{SEPARATOR, parts};
use dynamo_node::Config;
use dynamo_node::fuzz::install::settings;
use dynamo_transport::{Authority, Clock, Credentials, Identity, Subject, Window, authority};
use dynamo_types::id::{ClusterId, NodeId};
use dynamo_files::text::decode;

libfuzzer_sys::fuzz_target!(init: dynamo_fuzz::write_seeds(seeds), |input: &[u8]| check(input));

const NOW: u64 = 1_800_000_000;

const SHORT: &str = "format = 1\naddress = '192.0.2.1:7400'\nzone = 'z'\nseeds = ['a.example:1', '[::1]:2']\n\
    http_port = 0\nredis_port = 6380\nca = ''\ncertificate = ''\nkey = ''\n";

static VALID: LazyLock<NodeBundle> = LazyLock::new(|| {
    let ca = Authority::create(ClusterId(1), Window::days_from(NOW, 9)).unwrap();
    let subject = Subject::Node { node: NodeId(1), name: "a".parse().unwrap() };
    let issued = ca.issue(&subject, Window::days_from(NOW, 1)).unwrap();
    let ca = ca.certificate_pem().to_owned();
    let certificate = issued.certificate_pem;
    let key = issued.key_pem;
    NodeBundle { ca, certificate, key, ..NodeBundle::parse(SHORT).unwrap() }
});

fn check(input: &[u8]) {
    match input {
        [0, rest @ ..] => {
            if let [Ok(text), Ok(before)] = parts(rest).map(decode) {
                install(if text.is_empty() { SHORT } else { &text }, &before);
            }
        }
        // As DER, since most changes to PEM only break its base64.
        [1, der @ ..] => {
            let pem = pem::encode(&pem::Pem::new("CERTIFICATE", der));
            certificates(&pem, &pem, &VALID.key);
        }
        [2, rest @ ..] => {
            if let Some(written) = decode(rest).ok().and_then(|text| rewritten(&text)) {
                assert_eq!(rewritten(&written), Some(written));
            }
        }
        _ => {}
    }
}

/// `before` is the machine's configuration file.
fn install(text: &str, before: &str) {
    let Ok(bundle) = NodeBundle::parse(text) else { return };
    assert!(NodeBundle::parse(&bundle.to_text()).as_ref() == Ok(&bundle));
    certificates(&bundle.ca, &bundle.certificate, &bundle.key);
    let Ok(after) = settings(before, &bundle) else { return };
    match Config::parse(&after, Path::new("node.toml")) {
        Ok(_) => assert_eq!(settings(&after, &bundle), Ok(after), "installing again changes nothing"),
        Err(error) => _ = error.to_string(),
    }
}

fn certificates(ca: &str, certificate: &str, key: &str) {
    _ = (authority::describe(ca), Authority::newest_in(ca), authority::names_of(certificate));
    _ = Identity::from_pem(certificate).map(|identity| identity.to_string());
    _ = Credentials::from_pem(ca, certificate, key, &Clock::new(|| NOW)).map_err(|error| error.to_string());
}

fn seeds() -> Vec<Vec<u8>> {
    let packaged = include_str!("../../../packaging/node.toml");
    let packaged: String = packaged.split_inclusive('\n').filter(|line| !line.starts_with('#')).collect();
    let edited =
        "listen = '0.0.0.0:1' # NAT\ngateway = { http_listen = '[::]:2' }\nstore.cache_bytes = '1.5GiB'\n";
    let bundles = [[&VALID.to_text(), ""], [SHORT, ""], ["", &packaged], ["", edited]];
    let bundles = bundles.map(|files| (0, files.map(str::as_bytes).join(&SEPARATOR)));
    let certificates =
        [&VALID.ca, &VALID.certificate].map(|text| (1, pem::parse(text).unwrap().into_contents()));
    let cluster_files = [
        &include_str!("../../../upgrade-tests/deployment.toml").replace("NETWORK", "192.0.2"),
        "name='c'\nreplicas=1\nnode.a.address='a.example:1'\nbucket.b={ttl='1d',quota_bytes='1GiB'}",
    ];
    let all = bundles.into_iter().chain(certificates).chain(cluster_files.map(|text| (2, text.into())));
    all.map(|(kind, bytes)| [vec![kind], bytes].concat()).collect()
}
