//! Delivers store completions to the shards and the node, in order.
//!
//! The core relies on that order: a report of lost rows precedes any read that missed them, and a read
//! precedes the rebuild that followed it. Shards are independent, so only a completion for the node is a
//! barrier: everything after it waits for the node's turn.

use std::sync::{Mutex, MutexGuard, PoisonError};

use dynamo_core::ids::{ShardCount, ShardId};

use crate::store::Completion;

/// Completions, in the batches that the store delivered.
type Batches = Vec<Vec<Completion>>;

/// One completion queue per shard, and one for the node.
#[derive(Debug)]
pub(crate) struct Completions {
    shards: ShardCount,
    queues: Mutex<Queues>,
}

#[derive(Debug)]
struct Queues {
    shard_queues: Vec<Queue>,
    /// These come after everything in the shard queues.
    node_queue: Queue,
}

#[derive(Debug, Clone, Default)]
struct Queue {
    batches: Batches,
    is_woken: bool,
}

impl Completions {
    pub(crate) fn new(shards: ShardCount) -> Self {
        let queues =
            Queues { shard_queues: vec![Queue::default(); shards.get()], node_queue: Queue::default() };
        Self { shards, queues: Mutex::new(queues) }
    }

    /// Queues a batch, and calls `wake` for each shard that must act, or with `None` for the node.
    pub(crate) fn add(&self, incoming: Vec<Completion>, wake: impl Fn(Option<ShardId>)) {
        let shard_of = |completion: &Completion| completion.shard(self.shards);
        let Some(first) = incoming.first().map(shard_of) else { return };
        let is_for_node = incoming.iter().any(|completion| shard_of(completion).is_none());
        let is_mixed = incoming.iter().any(|completion| shard_of(completion) != first);
        let mut queues = self.lock();
        let is_for_node = is_for_node || !queues.node_queue.batches.is_empty();
        let mut woken = Vec::new();
        let mut push = |shard: Option<ShardId>, batch: Vec<Completion>| {
            let Queues { shard_queues, node_queue } = &mut *queues;
            let queue = shard.and_then(|shard| shard_queues.get_mut(shard.index())).unwrap_or(node_queue);
            let is_urgent = shard.is_none() || !batch.iter().all(Completion::can_wait_for_sync);
            woken.extend((is_urgent && !queue.is_woken).then_some(shard));
            queue.is_woken |= is_urgent;
            queue.batches.push(batch);
        };
        if is_for_node {
            push(None, incoming);
        } else if !is_mixed {
            push(first, incoming);
        } else {
            let mut sorted = vec![Vec::new(); self.shards.get()];
            for completion in incoming {
                let batch = shard_of(&completion).and_then(|shard| sorted.get_mut(shard.index()));
                batch.expect("the shard exists").push(completion);
            }
            let sorted = self.shards.ids().zip(sorted).filter(|(_, batch)| !batch.is_empty());
            sorted.for_each(|(shard, batch)| push(Some(shard), batch));
        }
        drop(queues);
        woken.into_iter().for_each(wake);
    }

    /// Takes a shard's completions. The shard must handle them before the node's next turn.
    pub(crate) fn take(&self, shard: ShardId) -> Batches {
        self.lock().shard_queues.get_mut(shard.index()).map_or_default(std::mem::take).batches
    }

    /// Takes the completions of all queues, for the node's turn.
    pub(crate) fn take_all(&self) -> Batches {
        let Queues { shard_queues, node_queue } = &mut *self.lock();
        shard_queues.iter_mut().chain([node_queue]).flat_map(|queue| std::mem::take(queue).batches).collect()
    }

    fn lock(&self) -> MutexGuard<'_, Queues> {
        // No code panics in the middle of an update, so a poisoned lock is safe to use.
        self.queues.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use dynamo_core::store::{Ticket, TokenRange};
    use dynamo_types::level::Durability;
    use dynamo_types::token::Token;

    use super::*;

    /// A completion for one of two shards. `number` makes it distinct.
    fn synced(shard: ShardId, number: usize) -> Completion {
        let tickets = (0..).map(Ticket).filter(|ticket| ticket.shard(ShardCount::up_to(2)) == Some(shard));
        Completion::Synced(tickets.into_iter().nth(number).unwrap(), Durability::Synced)
    }

    #[test]
    fn loss_report_is_a_barrier_for_shards() {
        let shards = ShardCount::up_to(2);
        let [one, other] = shards.ids().collect::<Vec<_>>()[..] else { panic!("there are two") };
        let completions = Completions::new(shards);
        let woken = RefCell::new(Vec::new());
        let add = |incoming| completions.add(incoming, |who| woken.borrow_mut().push(who));
        let lost = Completion::Lost(TokenRange { first: Token(0), last: Token(9) });
        add(vec![synced(one, 0), synced(other, 0), synced(one, 1)]);
        add(vec![lost.clone()]);
        add(vec![synced(one, 2)]);
        assert_eq!(woken.take(), [Some(one), Some(other), None]);
        assert_eq!(completions.take(one).concat(), [synced(one, 0), synced(one, 1)]);
        assert_eq!(completions.take_all().concat(), [synced(other, 0), lost, synced(one, 2)]);

        add(vec![synced(one, 3)]);
        assert_eq!((woken.take(), completions.take(one).concat()), (vec![Some(one)], vec![synced(one, 3)]));
    }
}
