//! Backup files. An input has a manifest, the text of two layers, an edit that damages a layer, and a file of digests.
//!
//! Hashes are computed here: in the manifest, `@1` stands for the hash of the first layer and `#1` for its checksum.

#![no_main]

use std::collections::BTreeSet;
use std::fs;

use dynamo_ctl::dump::line::{self, Line};
use dynamo_ctl::fuzz::backup::{read, rewritten_digests};
use dynamo_fuzz::{EXPORT, SEPARATOR, gzip, parts, scratch};

libfuzzer_sys::fuzz_target!(init: dynamo_fuzz::write_seeds(seeds), |input: &[u8]| check(input));

/// Also stands in for an empty manifest, so that some inputs vary only the layers.
const MANIFEST: &str = concat!(
    r#"{"format":2,"id":"id","cluster":"c","scope":{"lineage":"ab","node":null,"buckets":[]},"began_ms":1,"ended_ms":2,"#,
    r#""added_bytes":3,"settings":{"r":2,"w":2,"strict":false,"durability":"synced","value_bytes_max":9,"siblings_max":64},"#,
    r#""buckets":[{"id":"19af3ad66791a923","settings":{"name":"carts","r":1,"conflict_policy":"siblings","time_to_live_ms":9},"#,
    r#""options":{"quota":{"bytes":5,"keys":null},"linearizable":false},"collection_limits":{"entries":5,"bytes":null},"#,
    r#""slices":[{"keys":1,"layers":[]},{"keys":18446744073709551614,"expires_ms":7,"has_collections":true,"#,
    r##""layers":[{"hash":"@1","bytes":1},{"hash":"@2","bytes":18446744073709551614,"checksum":"#2"}]}]}],"##,
    r#""roots":{"0":"ab","1":null},"digests":{"0":"ab"},"follows":["a"],"is_unconfirmed":true}"#,
);

fn check(input: &[u8]) {
    let [given, first, second, edit, digests] = parts(input);
    if let Some(written) = rewritten_digests(digests) {
        assert_eq!(rewritten_digests(&written), Some(written));
    }

    let dir = scratch();
    ["backups", "layers"].iter().for_each(|name| fs::create_dir(dir.join(name)).unwrap());
    let mut manifest =
        if given.is_empty() { MANIFEST.into() } else { String::from_utf8_lossy(given).into_owned() };
    let mut layers = [(1, first), (2, second)].map(|(number, text)| {
        let hash = blake3::hash(text).to_hex();
        let packed = gzip(text);
        manifest = manifest.replace(&format!("@{number}"), &hash);
        manifest = manifest.replace(&format!("#{number}"), &blake3::hash(&packed).to_hex());
        let path = dir.join(format!("layers/{hash}.jsonl.gz"));
        fs::write(&path, &packed).unwrap();
        (path, packed)
    });
    let read_with = |manifest: &str| {
        let text = format!("{manifest}\n\"{}\"\n", blake3::hash(manifest.as_bytes()));
        fs::write(dir.join("backups/id.json"), text).unwrap();
        read(&dir, "id")
    };
    let Some((saved, slices)) = read_with(&manifest) else {
        assert!(!given.is_empty(), "the seed is valid");
        return;
    };
    for slice in &slices {
        let mut keys = BTreeSet::new();
        for (key, text) in &slice.records {
            assert!(keys.insert(key), "a key is restored once");
            if let Ok(Line::Record(record)) = line::read(text) {
                assert_eq!(&record.key, key, "the key that is selected is the one that is restored");
            }
        }
    }

    if let &[kind, at, bits, ..] = edit {
        let (path, packed) = &mut layers[usize::from(kind % 2)];
        let at = usize::from(at) % packed.len();
        if kind & 2 == 0 {
            packed[at] ^= bits
        } else {
            packed.truncate(at)
        }
        fs::write(path, packed).unwrap();
    }
    let (saved_again, damaged) = read_with(&saved).expect("a saved manifest is valid");
    assert_eq!(saved_again, saved);
    for (whole, damaged) in slices.iter().zip(&damaged) {
        assert!(whole.records.starts_with(&damaged.records), "damage brings back no older record");
        assert!(whole == damaged || !(damaged.is_verified || damaged.is_complete), "damage is reported");
    }
}

fn seeds() -> Vec<Vec<u8>> {
    let base = EXPORT[1..4].join("\n");
    let delta = format!("{{\"gone\":{{\"utf8\":\"a\"}}}}\n{}\n", EXPORT[3]);
    let inputs = [
        [MANIFEST, EXPORT[3], "", "", ""],
        ["", &base, &delta, "\0\x14\x01", ""],
        ["", EXPORT[3], &delta, "\x03\x14\x01", ""],
        ["-", "", "", "", "\x02id\x08\x02\x03\0\x02\x01\x07\x01\x01"],
    ];
    inputs.map(|files| files.map(str::as_bytes).join(&SEPARATOR)).into()
}
