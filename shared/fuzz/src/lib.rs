//! What the fuzz targets share.

use std::io::Write;
use std::path::PathBuf;
use std::{env, fs, process};

use flate2::Compression;
use flate2::write::GzEncoder;

/// Separates the files in one input.
pub const SEPARATOR: u8 = 0x1e;

/// Every kind of line in an export.
pub const EXPORT: [&str; 5] = [
    r#"{"schema":1,"kind":"export","export":"07","cluster":"c","buckets":["carts"],"prefix":{"utf8":""},"partitions":[1],"began":"now"}"#,
    r#"{"schema":1,"kind":"record","bucket":"carts","key":{"utf8":"a"},"siblings":[{"value":{"base64":"AAE="},"expires_ms":7,"written_ms":5},{"deleted":true,"written_by":"n"}]}"#,
    r#"{"key":{"base64":"/w=="},"siblings":[{"type":"set","members":[{"utf8":"m"},"n"]}]}"#,
    r#"{"key":"c","siblings":[{"type":"map","fields":[{"field":"f","value":"v"}]}]}"#,
    r#"{"schema":1,"kind":"export-end","records":3,"partitions_missing":0,"keys_missing":0}"#,
];

/// Creates the directory `$DYNAMO_FUZZ_SEEDS` with these inputs, unless it has some.
pub fn write_seeds(seeds: fn() -> Vec<Vec<u8>>) {
    let Some(dir) = env::var_os("DYNAMO_FUZZ_SEEDS").map(PathBuf::from) else { return };
    if !dir.join("0").exists() {
        fs::create_dir_all(&dir).unwrap();
        for (number, seed) in seeds().iter().enumerate() {
            fs::write(dir.join(number.to_string()), seed).unwrap();
        }
    }
}

/// An empty directory of this process. The next call empties it again.
pub fn scratch() -> PathBuf {
    let dir = env::temp_dir().join(format!("dynamo-fuzz-{}", process::id()));
    _ = fs::remove_dir_all(&dir);
    fs::create_dir(&dir).unwrap();
    dir
}

/// Splits an input at [`SEPARATOR`]. Missing parts are empty.
pub fn parts<const N: usize>(input: &[u8]) -> [&[u8]; N] {
    let mut parts = input.splitn(N, |byte| *byte == SEPARATOR);
    std::array::from_fn(|_| parts.next().unwrap_or_default())
}

pub fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}
