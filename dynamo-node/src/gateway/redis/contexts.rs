//! A per-connection cache of causal contexts. An eviction creates a sibling on the next write, but loses no
//! data.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use dynamo_types::context::Context;
use dynamo_types::token::Token;

use crate::gateway::memory::{Charge, Memory, Pool, Priority};

/// The size of a generation while memory is plentiful.
const GENERATION_BYTES_MAX: usize = 6 << 20;

/// The size of a generation when other connections have used up the budget.
const GENERATION_BYTES_MIN: usize = 8 << 10;

pub(super) struct Contexts {
    pool: Arc<Pool>,
    /// The newer and the older generation. When the newer is full, the older is dropped.
    generations: Mutex<[Generation; 2]>,
}

struct Generation {
    contexts: HashMap<Token, Context>,
    charge: Charge,
}

impl Generation {
    fn new(pool: &Arc<Pool>) -> Self {
        Self { contexts: HashMap::new(), charge: pool.charge() }
    }
}

impl Contexts {
    pub(super) fn new(memory: &Memory) -> Self {
        let pool = Arc::clone(&memory.contexts);
        Self { generations: Mutex::new([Generation::new(&pool), Generation::new(&pool)]), pool }
    }

    pub(super) fn get(&self, token: Token) -> Option<Context> {
        self.generations().iter().find_map(|generation| generation.contexts.get(&token)).cloned()
    }

    pub(super) fn insert(&self, token: Token, context: Context) {
        let size = |context: &Context| size_of::<(Token, Context)>() + context.as_bytes().len();
        let [newer, older] = &mut *self.generations();
        let bytes = newer.charge.bytes();
        let has_space = self.pool.has_space(Priority::for_held_bytes(bytes + older.charge.bytes()));
        if bytes > if has_space { GENERATION_BYTES_MAX } else { GENERATION_BYTES_MIN } {
            *older = std::mem::replace(newer, Generation::new(&self.pool));
        }
        let bytes = newer.charge.bytes() + size(&context);
        newer.charge.set(bytes - newer.contexts.insert(token, context).as_ref().map_or(0, size));
    }

    fn generations(&self) -> MutexGuard<'_, [Generation; 2]> {
        self.generations.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_share_the_budget_and_each_keeps_its_latest_contexts() {
        let memory = Memory::new(32 << 20, Arc::default());
        let context = Context::new(vec![0; 500]).unwrap();
        let connections: Vec<_> = (0..20).map(|_| Contexts::new(&memory)).collect();
        for contexts in &connections {
            (0..2000).for_each(|key| contexts.insert(Token(key), context.clone()));
            assert!((1990..2000).all(|key| contexts.get(Token(key)).is_some()));
        }
        assert!((1 << 20..4 << 20).contains(&memory.used()), "{}", memory.used());
        drop(connections);
        assert_eq!(memory.used(), 0);
    }
}
