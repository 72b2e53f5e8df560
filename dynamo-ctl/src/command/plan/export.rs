//! `plan export`: the plan as a file.

use std::fs::OpenOptions;
use std::io::{ErrorKind, Write};

use crate::prelude::*;
use crate::schema::plan::PlanFile;
use crate::staging::staged_plan;

/// Write the staged plan to a file.
///
/// The JSON file contains the schema version, cluster id, base ring version, plan id, changes and their
/// effects. You can review it, compare it with `plan diff`, and apply it as long as the ring has not changed.
#[derive(Debug, Args)]
pub(super) struct PlanExport {
    /// The file to write; `-` for standard output.
    #[arg(value_name = "FILE", default_value = "-")]
    file: PathBuf,
    /// Replace an existing file.
    #[arg(long)]
    force: bool,
}

impl Subcommand for PlanExport {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[exit::CONNECT, exit::PLAN];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl plan export friday.json",
        "dynamo-ctl plan export | jq .changes",
        "dynamo-ctl plan export friday.json && dynamo-ctl plan clear && dynamo-ctl plan apply friday.json",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let plan = staged_plan(&members).await?;
        let text = text(&plan)?;
        if self.file == Path::new("-") {
            app.output.bytes(text.as_bytes())?;
            app.output.flush()?;
        } else {
            write(&self.file, &text, self.force)?;
            app.output.detail(&format!("wrote the plan to {}", self.file.display()));
        }
        Ok(Exit::Ok)
    }
}

fn text(plan: &PlanFile) -> Result<String, Stop> {
    Ok(serde_json::to_string_pretty(plan).map_err(std::io::Error::from)? + "\n")
}

fn write(path: &Path, text: &str, replace: bool) -> Result<(), Problem> {
    let mut options = OpenOptions::new();
    options.write(true).create(replace).truncate(replace).create_new(!replace);
    let written = options.open(path).and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists => {
            Problem::new(Exit::Refused, "file-exists", format!("{} already exists", path.display()))
                .with_hint("use --force to overwrite it")
        }
        _ => Problem::file("write", path, &error),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overwriting_needs_force() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("plan.json");
        write(&path, "long before", false).unwrap();
        assert_eq!(write(&path, "new", false).unwrap_err().exit.code(), 9);
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "long before");
        write(&path, "new", true).unwrap();
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "new");
    }
}
