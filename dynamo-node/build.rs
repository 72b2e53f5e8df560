//! Has the linker put the functions that requests go through side by side, in release builds.
//!
//! Scattered, they take more pages than a processor remembers the addresses of. `hot-functions.txt` names them. A name that matches
//! nothing is passed over, so a list that is out of date costs only speed. PERFORMANCE.md has what it brings.

use std::env::var;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

const HOT_FUNCTIONS: &str = include_str!("hot-functions.txt");

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-env-changed=PROFILE");
    if var("PROFILE")? != "release" {
        return Ok(());
    }
    let mut sections = String::new();
    for function in HOT_FUNCTIONS.lines().filter(|line| !line.starts_with('#')) {
        writeln!(sections, "*(.text.{function})")?;
    }
    let folder = PathBuf::from(var("OUT_DIR")?);
    let script = folder.join("hot-functions.ld");
    std::fs::write(&script, format!("SECTIONS {{ .text.hot : {{\n{sections}}} }} INSERT BEFORE .text;\n"))?;
    let argument = format!("-T{}", script.display());
    if links_with(&argument, &folder)? {
        println!("cargo::rustc-link-arg-bins={argument}");
    }
    Ok(())
}

/// Whether the linker in use takes the argument: some know no such scripts.
fn links_with(argument: &str, folder: &Path) -> Result<bool, Box<dyn std::error::Error>> {
    let source = folder.join("empty.rs");
    std::fs::write(&source, "fn main() {}\n")?;
    let mut rustc = Command::new(var("RUSTC")?);
    rustc.arg(source).arg("--out-dir").arg(folder).args(["--target", &var("TARGET")?]);
    rustc.args(var("CARGO_ENCODED_RUSTFLAGS")?.split_terminator('\x1f'));
    rustc.args(var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")));
    Ok(rustc.arg(format!("-Clink-arg={argument}")).stderr(Stdio::null()).status()?.success())
}
