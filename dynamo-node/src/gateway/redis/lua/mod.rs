//! Runs a Lua 5.1 script in a sandbox. Every run has its own interpreter, so no state survives it.

mod budget;
mod convert;
mod json_decode;
mod json_encode;
mod pattern;
#[cfg(test)]
mod tests;

use std::cell::Cell;
use std::fmt::Write;
use std::rc::Rc;
use std::sync::OnceLock;

use bytes::Bytes;
use mlua::chunk::ChunkMode;
use mlua::state::{GcIncParams, GcMode};
use mlua::{Function, HookTriggers, Lua, LuaOptions, LuaString, StdLib, Table, Value, VmState};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use shared::error::ErrorCode;

use self::budget::Budget;
use super::codec::{Error, Outcome, Reply};

/// The compiler cannot be interrupted, so its input is limited.
const SOURCE_BYTES_MAX: usize = 128 << 10;

const MEMORY_BYTES_MAX: usize = 32 << 20;

/// Lua 5.1 does not collect when an allocation fails, and its incremental steps fall behind large strings. So a whole
/// collection runs whenever the heap has grown to this percentage.
const GC_PAUSE: i32 = 125;

/// The deepest nesting of JSON arrays and objects.
const JSON_DEPTH_MAX: usize = 128;

/// The number of instructions between budget checks. A single one can copy megabytes.
const HOOK_INTERVAL: u32 = 100;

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
    compile(source, StdLib::NONE).map(drop)
}

/// An error reply that the script returns is `Ok`: only a script that fails is rolled back.
pub(super) fn run(source: &[u8], keys: &[Bytes], arguments: &[Bytes], host: &mut Host<'_>) -> Outcome {
    let (lua, script) = compile(source, StdLib::STRING | StdLib::TABLE | StdLib::MATH)?;
    let (budget, last_error) = (Rc::new(Budget::new()), Cell::new(None));
    let mut result = lua.scope(|scope| {
        for (name, args) in [("KEYS", keys), ("ARGV", arguments)] {
            lua.globals().raw_set(name, lua.create_sequence_from(args.iter().map(LuaString::wrap))?)?;
        }
        let natives = natives(&lua, &budget)?;
        let call = scope.create_function_mut(|lua, (args, count): (Table, usize)| {
            let outcome = match convert::args(lua, &args, count, &budget)? {
                Some(args) => call_host(lua, &budget, host, &args).map_err(|error| budget.stop(error))?,
                None => Err(Error::new("Lua redis lib command arguments must be strings or integers")),
            };
            let outcome = outcome.inspect_err(|error| last_error.set(Some(error.clone())));
            convert::to_lua(lua, outcome.unwrap_or_else(Reply::Error), &budget)
        })?;
        natives.raw_set("call", call)?;
        let unsupported = scope.create_function(|_, message: String| {
            last_error.set(Some(Error::unsupported(&message)));
            Ok(message)
        })?;
        natives.raw_set("unsupported", unsupported)?;
        let start: Function = prelude(&lua)?.call(natives)?;
        lua.gc_set_mode(GcMode::Incremental(GcIncParams::default().pause(GC_PAUSE).step_multiplier(0)));
        let hooked = Rc::clone(&budget);
        lua.set_global_hook(HookTriggers::new().every_nth_instruction(HOOK_INTERVAL), move |_, _| {
            hooked.spend(HOOK_INTERVAL as usize).and_then(|()| hooked.check()).map(|()| VmState::Continue)
        })?;
        let (has_returned, value): (bool, Value) = start.call(script)?;
        Ok(match convert::to_reply(&value, &budget)? {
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
    budget.stopped().map_or_else(|| result.unwrap_or_else(|error| Err(failed(&message(&error)))), Err)
}

fn call_host(lua: &Lua, budget: &Budget, host: &mut Host<'_>, args: &[Bytes]) -> Result<Outcome, Error> {
    let mut used = lua.used_memory() + args.iter().map(Bytes::len).sum::<usize>();
    host(args, &mut |bytes| {
        used += bytes;
        if used > MEMORY_BYTES_MAX { Err(out_of_memory()) } else { budget.interruption().map_or(Ok(()), Err) }
    })
}

fn compile(source: &[u8], libraries: StdLib) -> Result<(Lua, Function), Error> {
    check_size(source)?;
    let compiled = Lua::new_with(libraries, LuaOptions::new()).and_then(|lua| {
        lua.set_memory_limit(MEMORY_BYTES_MAX)?;
        // The parser of Lua 5.1 does not protect the chunk's name from collection.
        lua.gc_stop();
        let script = lua.load(source).set_name("@user_script").set_mode(ChunkMode::Text).into_function()?;
        lua.gc_restart();
        Ok((lua, script))
    });
    compiled.map_err(|error| Error::new(format_args!("Error compiling script: {}", message(&error))))
}

/// Loads the prelude from cached bytecode, since compiling it takes longer than a typical script.
fn prelude(lua: &Lua) -> mlua::Result<Function> {
    static COMPILED: OnceLock<Vec<u8>> = OnceLock::new();
    lua.gc_stop();
    let prelude = match COMPILED.get() {
        Some(compiled) => lua.load(compiled.as_slice()).set_mode(ChunkMode::Binary).into_function()?,
        None => lua.load(include_str!("prelude.lua")).set_name("@sandbox").into_function()?,
    };
    lua.gc_restart();
    COMPILED.get_or_init(|| prelude.dump(false));
    Ok(prelude)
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
    natives.raw_set("seed", getrandom::u32().unwrap_or(0))?;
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
