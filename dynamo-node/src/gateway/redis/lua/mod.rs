//! Runs a Lua 5.1 script in a sandbox. Nothing that a script changes is visible to the next one.

mod budget;
mod convert;
mod interpreter;
mod json_decode;
mod json_encode;
mod pattern;
#[cfg(test)]
mod tests;

use std::cell::Cell;
use std::fmt::Write;
use std::rc::Rc;

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use bytes::Bytes;
use dynamo_types::error::ErrorCode;
use mlua::{Lua, LuaString, Table, Value};

use self::budget::{Budget, Limits};
use self::interpreter::Interpreter;
use super::codec::{Error, Outcome, Reply};

/// The compiler cannot be interrupted, so its input is limited.
const SOURCE_BYTES_MAX: usize = 128 << 10;

const PROBED_SOURCE_BYTES_MAX: usize = 16 << 10;

const MEMORY_BYTES_MAX: usize = 32 << 20;

/// The deepest nesting of JSON arrays and objects.
const JSON_DEPTH_MAX: usize = 128;

/// The cost of a caught error, which can hold memory outside the interpreter.
const ERROR_STEPS: usize = 1000;

/// How Lua reports a failed allocation.
const NO_MEMORY: &str = "not enough memory";

/// Runs a command for a script. The outer error ends the script, and cannot be caught.
pub(super) type Host<'a> = dyn FnMut(&[Bytes], &mut Reserve<'_>) -> Result<Outcome, Error> + 'a;

/// Counts bytes against the script's memory until the command returns. Fails if it is out of memory or time.
pub(super) type Reserve<'a> = dyn FnMut(usize) -> Result<(), Error> + 'a;

pub(super) fn sha1_hex(bytes: &[u8]) -> String {
    digest(&SHA1_FOR_LEGACY_USE_ONLY, bytes).as_ref().iter().fold(String::new(), |mut hex, byte| {
        let _ = write!(hex, "{byte:02x}");
        hex
    })
}

pub(super) fn check_size(source: &[u8]) -> Result<(), Error> {
    if source.len() > SOURCE_BYTES_MAX {
        let message = format!("scripts are limited to {SOURCE_BYTES_MAX} bytes; pass data in ARGV");
        return Err(Error::new(message).with_code(ErrorCode::ScriptLimit));
    }
    Ok(())
}

pub(super) fn check_syntax(source: &[u8]) -> Result<(), Error> {
    check_size(source)?;
    interpreter::check_syntax(source).map_err(|error| not_compiled(&error))
}

/// An error reply that the script returns is `Ok`: only a script that fails is rolled back.
pub(super) fn run(source: &[u8], keys: &[Bytes], arguments: &[Bytes], host: &mut Host<'_>) -> Outcome {
    check_size(source)?;
    run_within(Limits::SCRIPT, source, keys, arguments, host)
}

/// Shows `host` the first commands of a script, if they come soon.
pub(super) fn probe(source: &[u8], keys: &[Bytes], arguments: &[Bytes], host: &mut Host<'_>) {
    if source.len() <= PROBED_SOURCE_BYTES_MAX {
        drop(run_within(Limits::PROBE, source, keys, arguments, host));
    }
}

fn run_within(
    limits: Limits,
    source: &[u8],
    keys: &[Bytes],
    arguments: &[Bytes],
    host: &mut Host<'_>,
) -> Outcome {
    let mut interpreter = Interpreter::take().map_err(|error| failed(&message(&error)))?;
    interpreter.lua.set_memory_limit(limits.memory_bytes).map_err(|error| failed(&message(&error)))?;
    let script = interpreter.compile(source).map_err(|error| not_compiled(&error))?;
    let Interpreter { lua, budget, natives, start, .. } = &interpreter;
    let last_error = Cell::new(None);
    budget.restart(limits);
    let mut result = lua.scope(|scope| {
        for (name, args) in [("KEYS", keys), ("ARGV", arguments)] {
            lua.globals().raw_set(name, lua.create_sequence_from(args.iter().map(LuaString::wrap))?)?;
        }
        let call = scope.create_function_mut(|lua, (args, count): (Table, usize)| {
            let outcome = match convert::args(lua, &args, count, budget)? {
                Some(args) => call_host(lua, budget, host, &args).map_err(|error| budget.stop(error))?,
                None => Err(Error::new("Lua redis lib command arguments must be strings or integers")),
            };
            let outcome = outcome.inspect_err(|error| last_error.set(Some(error.clone())));
            convert::to_lua(lua, outcome.unwrap_or_else(Reply::Error), budget)
        })?;
        natives.raw_set("call", call)?;
        let unsupported = scope.create_function(|_, message: String| {
            last_error.set(Some(Error::unsupported(&message)));
            Ok(message)
        })?;
        natives.raw_set("unsupported", unsupported)?;
        let (has_returned, value): (bool, Value) = start.call((script, getrandom::u32().unwrap_or(0)))?;
        Ok(match convert::to_reply(&value, budget)? {
            reply if has_returned => Ok(reply),
            Reply::Error(error) => Err(error),
            Reply::Bulk(message) => Err(failed(&convert::line(&message))),
            _ => Err(failed("unknown error")),
        })
    });
    // Scripts see an error as a string. One that they pass on, even with additions, gets its code back.
    if let (Ok(Err(error) | Ok(Reply::Error(error))), Some(cause)) = (&mut result, last_error.take())
        && error.message.contains(&cause.message)
    {
        error.code = cause.code;
    }
    match (budget.stopped(), result) {
        (Some(reason), _) => Err(reason),
        (None, Err(error)) => Err(failed(&message(&error))),
        (None, Ok(outcome)) => {
            interpreter.give_back();
            outcome
        }
    }
}

fn call_host(lua: &Lua, budget: &Budget, host: &mut Host<'_>, args: &[Bytes]) -> Result<Outcome, Error> {
    let mut used = lua.used_memory() + args.iter().map(Bytes::len).sum::<usize>();
    host(args, &mut |bytes| {
        used += bytes;
        if used > MEMORY_BYTES_MAX { Err(out_of_memory()) } else { budget.interruption().map_or(Ok(()), Err) }
    })
}

fn not_compiled(error: &mlua::Error) -> Error {
    Error::new(format_args!("Error compiling script: {}", message(error)))
}

/// The native functions that the prelude uses.
fn natives(lua: &Lua, budget: &Rc<Budget>) -> mlua::Result<Table> {
    let natives = lua.create_table()?;
    macro_rules! define {
        ($name:literal, $function:expr) => {
            let budget = Rc::clone(budget);
            natives.raw_set(
                $name,
                lua.create_function(move |lua, arguments| $function(lua, &*budget, arguments))?,
            )?;
        };
    }
    define!("find", pattern::find);
    define!("encode", |lua, budget, value: Value| json_encode::encode(lua, budget, &value));
    define!("decode", |lua, budget, text: LuaString| json_decode::decode(lua, budget, &text.as_bytes()));
    define!("caught", caught);
    define!("spend", |_, budget: &Budget, steps| budget.spend(steps));
    natives.raw_set("sha1hex", lua.create_function(|_, text: LuaString| Ok(sha1_hex(&text.as_bytes())))?)?;
    natives.raw_set("band", lua.create_function(|_, (left, right): (i32, i32)| Ok(left & right))?)?;
    natives.raw_set("null", Value::NULL)?;
    Ok(natives)
}

/// Sees every error that `pcall` catches, and raises it again if the script has to end.
fn caught(lua: &Lua, budget: &Budget, error: Value) -> mlua::Result<Value> {
    budget.spend(ERROR_STEPS).and_then(|()| budget.check())?;
    let error = match error {
        Value::Error(error) => Value::String(lua.create_string(message(&error))?),
        error => error,
    };
    if error.as_string().is_some_and(|text| *text == NO_MEMORY) {
        return Err(budget.stop(out_of_memory()));
    }
    Ok(error)
}

/// The error message without its traceback.
fn message(error: &mlua::Error) -> String {
    match error {
        mlua::Error::CallbackError { cause, .. } => message(cause),
        mlua::Error::MemoryError(_) => NO_MEMORY.to_owned(),
        mlua::Error::RuntimeError(text) | mlua::Error::SyntaxError { message: text, .. } => {
            convert::line(text.lines().next().unwrap_or_default().as_bytes())
        }
        error => error.to_string(),
    }
}

fn failed(why: &str) -> Error {
    if why == NO_MEMORY {
        out_of_memory()
    } else {
        Error::new(format_args!("{why}; the script wrote nothing"))
    }
}

fn out_of_memory() -> Error {
    exceeded(&format!("memory limit of {} MiB", MEMORY_BYTES_MAX >> 20))
}

fn exceeded(limit: &str) -> Error {
    Error::new(format_args!("{limit} exceeded; the script wrote nothing: do less in one script"))
        .tagged(ErrorCode::ScriptLimit)
}
