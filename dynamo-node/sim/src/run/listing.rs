//! Checks that a listing returns every live key.

use std::collections::BTreeSet;

use dynamo_core::effect::Reply;
use dynamo_core::input::Input;
use shared::id::RequestId;
use shared::key::Key;
use shared::token::Token;
use shared::wire::client::Keys;
use shared::wire::rpc::{Answer, Request, Response, Verb};

use super::{Run, owners};
use crate::check::Violation;
use crate::clock::EPOCH_MS;
use crate::history::Place;

/// The timeout for one page.
const PATIENCE_MS: u32 = 4_000;

impl Run {
    /// Describes an owner whose listing omits this key, if any. Skips owners that return no listing.
    pub(super) fn omits(&mut self, place: usize) -> Result<Option<String>, Violation> {
        let Some(place) = self.workload.history.places.get(place).cloned() else { return Ok(None) };
        let side = owners(&self.world, &place);
        for owner in (0..self.world.machines.len()).filter(|&at| side.contains(at)) {
            let Some(listed) = self.listed(owner, &place)? else { continue };
            self.world.sometimes.count("keys listed");
            if !listed.contains(&place.key) {
                let name = &self.world.machine(owner).me.name;
                return Ok(Some(format!("{name} leaves {} out of its keys, which lives", place.key)));
            }
        }
        Ok(None)
    }

    /// Lists the key's partition on one owner, one key per page. `None` if a request fails.
    fn listed(&mut self, owner: usize, place: &Place) -> Result<Option<BTreeSet<Key>>, Violation> {
        let partition = self.world.in_force().partitions.of(Token::of(place.bucket, &place.key));
        let (mut listed, mut after) = (BTreeSet::new(), None);
        loop {
            let verb = Verb::Keys(Keys { bucket: place.bucket, partition, after, limit: 1 });
            let id = RequestId(self.world.rng.draw_u128());
            let request = Request::new(id, EPOCH_MS + self.world.now_us / 1_000, PATIENCE_MS, verb);
            let reply =
                self.call(owner, u64::from(PATIENCE_MS) * 1_000, |call| Input::Client(call, request))?;
            let Some(Reply::Client(Response { result: Ok(Answer::Keys(page)), .. })) = reply else {
                return Ok(None);
            };
            listed.extend(page.keys);
            after = page.next;
            if after.is_none() {
                return Ok(Some(listed));
            }
        }
    }
}
