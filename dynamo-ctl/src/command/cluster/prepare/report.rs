//! The output of `cluster prepare`.

use crate::app::consent::announce;
use crate::prelude::*;

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Prepared {
    /// `ca`, `admin`, `profile` or `bundle`.
    what: &'static str,
    name: String,
    /// `created`, `updated` or `unchanged`.
    result: &'static str,
    pub(super) path: PathBuf,
}

impl Item for Prepared {
    const KIND: &str = "prepared";
    const COLUMNS: &[Column<Self>] = &[
        Column::new("NAME", |row| cell(&row.name)),
        Column::new("WHAT", |row| cell(row.what)),
        Column::new("RESULT", |row| cell(row.result)),
        Column::new("PATH", |row| cell(row.path.display())),
    ];
}

impl Prepared {
    pub(super) fn new(what: &'static str, name: &str, path: &Path, existed: bool, is_same: bool) -> Self {
        let result = match (existed, is_same) {
            (false, _) => "created",
            (true, false) => "updated",
            (true, true) => "unchanged",
        };
        Self { what, name: name.to_owned(), result, path: path.to_owned() }
    }
}

/// Names the existing files that are about to change.
pub(super) fn announce_updates(output: &mut Output, cluster: &Name, rows: &[Prepared]) {
    let updated = rows.iter().filter(|row| row.result == "updated");
    let paths: Vec<String> = updated.map(|row| row.path.display().to_string()).collect();
    if !paths.is_empty() {
        announce(output, cluster, &format!("update {}", paths.join(", ")));
    }
}

pub(super) fn print(output: &mut Output, rows: Vec<Prepared>) -> Result<(), Stop> {
    let has_news = rows.iter().any(|row| row.what == "bundle" && row.result != "unchanged");
    output.list("prepared", (), rows)?;
    if has_news {
        output.note("install each new or updated bundle with `ssh root@HOST dynamo-node install - < BUNDLE`, then run `dynamo-ctl apply`");
    }
    Ok(())
}
