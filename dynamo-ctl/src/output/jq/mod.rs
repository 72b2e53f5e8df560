//! Compiles jq filters and runs them on JSON output. Modules and additional inputs are not supported.

use std::fmt;
use std::io;

use jaq_core::compile::{self, Undefined};
use jaq_core::load::{self, Arena, File, Loader};
use jaq_core::{Compiler, Ctx, Native, ValT as _, Vars, data};
use jaq_json::{Val, read};
use serde_json::Value;

use crate::exit::Exit;
use crate::problem::Problem;

type Data = data::JustLut<Val>;

/// Extra definitions for compatibility with scripts written for jq.
const DEFINITIONS: &str = include_str!("definitions.jq");

/// The characters kept at each end of an error message, which may quote the whole document.
const REASON_END_MAX: usize = 200;

/// A compiled jq filter.
pub struct Filter {
    text: String,
    compiled: compile::Filter<Native<Data>>,
}

impl fmt::Debug for Filter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Filter").field(&self.text).finish()
    }
}

impl Filter {
    /// Compiles a filter. Invalid syntax is a usage error.
    pub fn new(text: &str) -> Result<Self, Problem> {
        let invalid = |why: String| {
            Problem::usage(format!("invalid filter `{text}`"))
                .because(why)
                .with_hint("use jq syntax, for example '.items[].name'")
        };
        let own = load::parse(DEFINITIONS, |parser| parser.defs()).unwrap_or_default();
        let definitions = jaq_core::defs().chain(jaq_std::defs()).chain(jaq_json::defs()).chain(own);
        let functions = jaq_core::funs().chain(jaq_std::funs()).chain(jaq_json::funs());
        let arena = Arena::default();
        let modules = Loader::new(definitions)
            .load(&arena, File { code: text, path: () })
            .map_err(|errors| invalid(describe_syntax_error(text, &errors)))?;
        let compiled = Compiler::default()
            .with_funs(functions)
            .with_global_vars(["$ENV"])
            .compile(modules)
            .map_err(|errors| invalid(describe_undefined(&errors)))?;
        Ok(Self { text: text.to_owned(), compiled })
    }

    /// The filter's source text.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Runs the filter and renders one result per line: strings raw, other values as JSON.
    pub(super) fn lines(&self, value: &Value) -> io::Result<String> {
        let mut lines = String::new();
        for result in self.run(value)? {
            match &result {
                Val::TStr(text) | Val::BStr(text) => lines.push_str(&String::from_utf8_lossy(text)),
                other => lines.push_str(&other.to_string()),
            }
            lines.push('\n');
        }
        Ok(lines)
    }

    /// Whether the filter's last result is neither false nor null. No result counts as false.
    pub fn holds(&self, value: &Value) -> io::Result<bool> {
        Ok(self.run(value)?.last().is_some_and(Val::as_bool))
    }

    fn run(&self, value: &Value) -> io::Result<Vec<Val>> {
        let failed = |why: String| {
            Problem::new(Exit::Other, "filter-failed", format!("filter `{}` failed", self.text))
                .because(shortened(&why))
                .with_hint("use -o json without the filter to see its input")
                .into_io()
        };
        let input =
            read::parse_single(value.to_string().as_bytes()).map_err(|error| failed(error.to_string()))?;
        let environment: serde_json::Map<String, Value> = std::env::vars_os()
            .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?.into())))
            .collect();
        let environment = read::parse_single(Value::from(environment).to_string().as_bytes())
            .map_err(|error| failed(error.to_string()))?;
        let context = Ctx::<Data>::new(&self.compiled.lut, Vars::new([environment]));
        let mut result = Vec::new();
        for next in self.compiled.id.run((context, input)) {
            match next.map_err(jaq_core::Exn::get_err) {
                Ok(next) => result.push(next),
                Err(Ok(error)) => return Err(failed(error.to_string())),
                // The filter halted.
                Err(Err(_)) => break,
            }
        }
        Ok(result)
    }
}

/// Elides the middle of a long message.
fn shortened(reason: &str) -> String {
    let characters: Vec<char> = reason.chars().collect();
    match (characters.get(..REASON_END_MAX), characters.len().checked_sub(REASON_END_MAX)) {
        (Some(first), Some(from)) if from > REASON_END_MAX => {
            let last = characters.get(from..).unwrap_or_default();
            first.iter().chain(&[' ', '…', ' ']).chain(last).collect()
        }
        _ => reason.to_owned(),
    }
}

/// Describes the first syntax error.
fn describe_syntax_error(text: &str, errors: &load::Errors<&str, ()>) -> String {
    let at = |rest: &str| {
        if rest.is_empty() {
            return "unexpected end of filter".to_owned();
        }
        // `rest` is a suffix of `text`.
        let place = text.len().saturating_sub(rest.len());
        format!("syntax error at `{}`", text.get(place..).unwrap_or(rest))
    };
    let first = errors.first().map(|(_, error)| error);
    match first {
        Some(load::Error::Lex(all)) => all.first().map(|(wanted, rest)| match wanted {
            load::lex::Expect::Delim(opened) => format!("`{opened}` is not closed"),
            _ => at(rest),
        }),
        Some(load::Error::Parse(all)) => all.first().map(|(wanted, found)| match *found {
            "" => format!("expected {} at the end of the filter", wanted.as_str()),
            found => format!("expected {}, found `{found}`", wanted.as_str()),
        }),
        Some(load::Error::Io(_)) => Some("modules are not supported".to_owned()),
        None => None,
    }
    .unwrap_or_else(|| "syntax error".to_owned())
}

/// Describes the first undefined name.
fn describe_undefined(errors: &compile::Errors<&str, ()>) -> String {
    let first = errors.iter().find_map(|(_, errors)| errors.first());
    match first {
        Some((name, Undefined::Filter(arity))) if *arity > 0 => {
            format!("undefined filter `{name}/{arity}`")
        }
        Some((name, undefined)) => format!("undefined {} `{name}`", undefined.as_str()),
        None => "undefined name".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn lines(filter: &str) -> String {
        let value = json!({"name": "n1", "items": [{"hints": 2}, {"hints": 30}], "id": "0f", "big": 1_795_348_800_123_u64});
        Filter::new(filter).unwrap().lines(&value).unwrap()
    }

    #[test]
    fn strings_print_raw_and_other_values_as_json() {
        assert_eq!(lines(".name"), "n1\n");
        assert_eq!(lines(".items[] | select(.hints > 9)"), "{\"hints\":30}\n");
        assert_eq!(lines("[.items[].hints] | add, length"), "32\n2\n");
        assert_eq!(lines(".big, .nothing, (.id | test(\"^0\"))"), "1795348800123\nnull\ntrue\n");
        assert_eq!(lines("\"\\(.name): \\(.items | map(.hints) | max)\""), "n1: 30\n");
        assert_eq!(lines("empty"), "");
        assert_eq!(lines("1, halt, 2"), "1\n", "a filter may stop, and never the program");
    }

    #[test]
    fn common_jq_builtins_work() {
        for (filter, result) in [
            (r#"["=1", "'-1", -1, "a"] | @csv"#, r#""'=1","''-1",-1,"a""#),
            (r#"[.name, .items[0].hints, null, true, "a\"b"] | @csv"#, r#""n1",2,,true,"a""b""#),
            (r#"["a\tb", 1] | @tsv"#, "a\\tb\t1"),
            ("[inputs]", "[]"),
            (".name | IN(\"n1\", \"n2\")", "true"),
            ("INDEX(.items[]; .hints) | keys", r#"["2","30"]"#),
            (".name | toarray", r#"["n1"]"#),
            (
                "[.items | tostream]",
                r#"[[[0,"hints"],2],[[0,"hints"]],[[1,"hints"],30],[[1,"hints"]],[[1]]]"#,
            ),
            ("$ENV | has(\"PATH\")", "true"),
        ] {
            assert_eq!(lines(filter), result.to_owned() + "\n", "{filter}");
        }
    }

    #[test]
    fn a_failure_does_not_repeat_the_whole_document() {
        let items: Vec<Value> = (0..1000).map(|number| json!({ "number": number })).collect();
        let error = Filter::new(".items + 1").unwrap().lines(&json!({ "items": items })).unwrap_err();
        let crate::problem::Stop::Problem(problem) = crate::problem::Stop::from(error) else { panic!() };
        let cause = problem.cause.unwrap();
        assert!(cause.len() < 500 && cause.contains('…'), "{cause}");
    }

    #[test]
    fn condition_uses_the_last_result() {
        let value = json!({"hints": 0, "items": []});
        for (filter, wanted) in [
            (".hints == 0", true),
            (".hints > 0", false),
            (".items | length == 0", true),
            (".items[]", false),
            (".nothing", false),
        ] {
            assert_eq!(Filter::new(filter).unwrap().holds(&value).unwrap(), wanted, "{filter}");
        }
    }

    #[test]
    fn invalid_filters_get_specific_errors() {
        for (filter, why) in [
            (".items[", "`[` is not closed"),
            (".a |", "expected term at the end of the filter"),
            ("nonsense", "undefined filter `nonsense`"),
            ("map(1; 2)", "undefined filter `map/2`"),
            ("$x", "undefined variable `$x`"),
        ] {
            let problem = Filter::new(filter).unwrap_err();
            assert_eq!((problem.exit.code(), problem.cause.unwrap().as_str()), (2, why), "{filter}");
        }
    }

    #[test]
    fn runtime_error_is_reported_as_filter_failed() {
        let error = Filter::new(".name.a.x").unwrap().lines(&json!({"name": {"a": 1}})).unwrap_err();
        let stop = crate::problem::Stop::from(error);
        assert!(
            matches!(&stop, crate::problem::Stop::Problem(problem) if problem.code == "filter-failed"),
            "{stop:?}"
        );
    }
}
