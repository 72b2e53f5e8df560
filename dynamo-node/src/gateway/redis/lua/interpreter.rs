//! Keeps one interpreter per thread, since setting one up costs far more than a typical script.
//!
//! It is reused only if the prelude could undo all that the last script changed, and if that script left little memory behind.

use std::cell::Cell;
use std::collections::HashMap;
use std::rc::Rc;

use mlua::chunk::ChunkMode;
use mlua::state::{GcIncParams, GcMode};
use mlua::{Function, HookTriggers, Lua, LuaOptions, StdLib, Table, VmState};

use super::{Budget, Limits, MEMORY_BYTES_MAX, natives};

/// Lua 5.1 does not collect when an allocation fails, and its incremental steps fall behind large strings. So a whole
/// collection runs whenever the heap has grown to this percentage.
const GC_PAUSE: i32 = 125;

/// The number of instructions between budget checks. A single one can copy megabytes.
const HOOK_INTERVAL: u32 = 100;

/// The most that a reused interpreter may hold, in the sandbox, compiled scripts, their sources and garbage.
const KEPT_BYTES_MAX: usize = 256 << 10;

thread_local! {
    static IDLE: Cell<Option<Interpreter>> = const { Cell::new(None) };
}

pub(super) struct Interpreter {
    pub(super) lua: Lua,
    pub(super) budget: Rc<Budget>,
    /// The native functions, which scripts cannot reach.
    pub(super) natives: Table,
    /// Runs a script with a random seed.
    pub(super) start: Function,
    /// Restores the sandbox. Returns `false`, or fails, if it cannot.
    restore: Function,
    /// Compiled scripts by source. A script cannot change a function.
    scripts: HashMap<Vec<u8>, Function>,
    source_bytes: usize,
}

impl Interpreter {
    /// This thread's interpreter, or a new one.
    pub(super) fn take() -> mlua::Result<Self> {
        IDLE.take().map_or_else(Self::new, Ok)
    }

    fn new() -> mlua::Result<Self> {
        let lua = limited(StdLib::STRING | StdLib::TABLE | StdLib::MATH)?;
        let budget = Rc::new(Budget::new());
        let natives = natives(&lua, &budget)?;
        let (start, restore) = load(&lua, "@sandbox", include_bytes!("prelude.lua"))?.call(&natives)?;
        lua.gc_set_mode(GcMode::Incremental(GcIncParams::default().pause(GC_PAUSE).step_multiplier(0)));
        let hooked = Rc::clone(&budget);
        lua.set_global_hook(HookTriggers::new().every_nth_instruction(HOOK_INTERVAL), move |_, _| {
            hooked.spend(HOOK_INTERVAL as usize).and_then(|()| hooked.check()).map(|()| VmState::Continue)
        })?;
        Ok(Self { lua, budget, natives, start, restore, scripts: HashMap::new(), source_bytes: 0 })
    }

    pub(super) fn compile(&mut self, source: &[u8]) -> mlua::Result<Function> {
        if let Some(script) = self.scripts.get(source) {
            return Ok(script.clone());
        }
        let script = load(&self.lua, "@user_script", source)?;
        self.source_bytes += source.len();
        self.scripts.insert(source.to_vec(), script.clone());
        Ok(script)
    }

    /// Keeps the interpreter for this thread's next script, if it is fit for that.
    pub(super) fn give_back(self) {
        self.budget.restart(Limits::SCRIPT);
        let is_small = self.lua.used_memory() + self.source_bytes <= KEPT_BYTES_MAX;
        if is_small && self.restore.call(()).unwrap_or(false) {
            IDLE.set(Some(self));
        }
    }
}

pub(super) fn check_syntax(source: &[u8]) -> mlua::Result<()> {
    load(&limited(StdLib::NONE)?, "@user_script", source).map(drop)
}

fn limited(libraries: StdLib) -> mlua::Result<Lua> {
    let lua = Lua::new_with(libraries, LuaOptions::new())?;
    lua.set_memory_limit(MEMORY_BYTES_MAX)?;
    Ok(lua)
}

fn load(lua: &Lua, name: &str, source: &[u8]) -> mlua::Result<Function> {
    // The parser of Lua 5.1 does not protect the chunk's name from collection.
    lua.gc_stop();
    let function = lua.load(source).set_name(name).set_mode(ChunkMode::Text).into_function()?;
    lua.gc_restart();
    Ok(function)
}
