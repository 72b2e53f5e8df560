//! `explain`: what an error code or an exit code means, what it did to the state, and what to try.

mod causes;
mod entry;
mod exits;
mod findings;
mod nodes;
mod pipes;
mod tool;
mod types;

use crate::command::explain::entry::{Entry, Explanation};
use crate::prelude::*;

/// Explain an error code, finding, cause of conflicts or exit status.
///
/// CODE is the `code` field of a JSON error, a finding code from `doctor`, a cause from `conflict list`, or a numeric
/// exit status. For an exit status of dynamo-node, add the program name, as in dynamo-node-3. Without CODE, lists all codes.
#[derive(Debug, Args)]
pub(super) struct Explain {
    /// The code to explain.
    #[arg(value_name = "CODE")]
    code: Option<String>,
}

impl Subcommand for Explain {
    const EFFECT: Effect = Effect::Reads;
    const EXITS: Exits = &[&[Exit::NotFound]];
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl explain quorum-not-met",
        "dynamo-ctl explain 7",
        "dynamo-ctl explain hot-key",
        "dynamo-ctl explain concurrent-clients",
        "dynamo-ctl explain dynamo-node-3",
        "dynamo-ctl explain",
        "dynamo-ctl explain -o name | grep plan",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let Some(code) = &self.code else {
            let items: Vec<Explanation> = all().map(|entry| Explanation::new(&entry)).collect();
            app.output.list("codes", (), items)?;
            return Ok(Exit::Ok);
        };
        let wanted = causes::code_of(code.trim().trim_start_matches("exit-"));
        let Some(entry) = all().find(|entry| entry.code == wanted) else { return Err(unknown(code).into()) };
        let explained = Explanation::new(&entry);
        let lines = explained.lines();
        app.output.summary("code", explained, lines, entry.code)?;
        Ok(Exit::Ok)
    }
}

/// All codes, in order: exit statuses, node errors, tool errors, the causes of conflicts, and the findings of `doctor`.
pub(crate) fn all() -> impl Iterator<Item = Entry> {
    let fixed =
        [exits::ENTRIES, nodes::ENTRIES, tool::ENTRIES, types::ENTRIES, pipes::ENTRIES, causes::ENTRIES];
    fixed.into_iter().flatten().copied().chain(findings::entries())
}

fn unknown(code: &str) -> Problem {
    let known: Vec<Name> = all().filter_map(|entry| entry.code.parse().ok()).collect();
    let unknown = Problem::new(Exit::NotFound, "unknown-code", format!("unknown code `{code}`"));
    match dynamo_types::suggest::near(code, &known).first() {
        Some(near) => unknown.with_hint(format!("did you mean {near}?")),
        None => unknown.with_hint("`dynamo-ctl explain` lists all codes"),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::fs;
    use std::path::Path;

    use super::*;
    use crate::exit::TABLE;

    /// Extracts the codes from the `Problem::new(EXIT, "code", ...)` calls in a source file.
    fn codes_of_problems(source: &str) -> Vec<String> {
        let calls = source.split("Problem::new(").skip(1);
        calls
            .filter_map(|call| {
                let (before, rest) = call.split_once('"')?;
                let is_second = before.matches(',').count() == 1 && !before.contains(';');
                is_second.then(|| rest.split('"').next().map(str::to_owned)).flatten()
            })
            .collect()
    }

    /// Extracts the string literals from the `code` function of a source file.
    fn codes_of_function(source: &str) -> Vec<String> {
        let body = source.split("fn code(&self) -> &'static str {").nth(1).unwrap();
        let body = body.split("\n    }\n").next().unwrap();
        body.split('"').skip(1).step_by(2).map(str::to_owned).collect()
    }

    fn sources(folder: &Path, found: &mut Vec<String>) {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                sources(&path, found);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let text = fs::read_to_string(&path).unwrap();
                // Skip test modules, which invent codes.
                found.push(text.split("#[cfg(test)]\nmod tests {").next().unwrap().to_owned());
            }
        }
    }

    #[test]
    fn every_error_code_is_explained() {
        let top = Path::new(env!("CARGO_MANIFEST_DIR"));
        let mut own = Vec::new();
        sources(&top.join("src"), &mut own);
        let mut met: BTreeSet<String> = own.iter().flat_map(|source| codes_of_problems(source)).collect();
        met.extend(["usage", "authority"].map(str::to_owned));
        met.extend(TABLE.iter().map(|(exit, _)| exit.code().to_string()));
        met.extend(dynamo_types::error::ErrorCode::ALL.iter().map(ToString::to_string));
        met.extend(codes_of_function(
            &fs::read_to_string(top.join("../shared/client/src/error.rs")).unwrap(),
        ));
        assert!(met.len() > 60, "{met:?}");
        let explained: BTreeSet<String> = all().map(|entry| entry.code.to_owned()).collect();
        let missing: Vec<&String> = met.difference(&explained).collect();
        assert!(missing.is_empty(), "no explanation for {missing:?}: add them in src/command/explain");
    }

    #[test]
    fn a_code_is_explained_once_and_in_whole_sentences() {
        let mut codes = BTreeSet::new();
        for entry in all() {
            assert!(codes.insert(entry.code), "{} is there twice", entry.code);
            for text in [entry.what, entry.state, entry.what_to_try] {
                assert!(text.ends_with('.') || text.ends_with('?'), "{}: {text}", entry.code);
            }
        }
    }

    #[test]
    fn every_cause_is_explained_under_its_code_and_its_words() {
        use dynamo_types::wire::conflict::Cause::{ConcurrentClients, NoContext, Split, TruncatedClock};
        for cause in [ConcurrentClients, NoContext, Split, TruncatedClock] {
            let code = causes::code_of(crate::schema::conflict::describe_cause(cause));
            assert_eq!(code, variant_name(&cause));
            assert!(all().any(|entry| entry.code == code), "{code}");
        }
    }

    #[test]
    fn a_mistyped_code_gets_a_suggestion() {
        assert_eq!(unknown("quorum-not-mat").hint.unwrap(), "did you mean quorum-not-met?");
        assert!(unknown("zzz").hint.unwrap().contains("lists"));
    }
}
