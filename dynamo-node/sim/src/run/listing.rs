//! Checks that a listing returns every live key.

use std::collections::BTreeSet;

use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Input;
use dynamo_types::id::RequestId;
use dynamo_types::key::Key;
use dynamo_types::token::Token;
use dynamo_types::wire::rpc::{Answer, Request, Response, Verb};
use dynamo_types::wire::scan::Scan;

use super::{Run, owners};
use crate::check::Violation;
use crate::clock::EPOCH_MS;
use crate::history::TestKey;

/// The timeout for one page.
const TIMEOUT_MS: u32 = 4_000;

impl Run {
    /// Describes an owner whose listing omits this key, if any. Skips owners that return no listing.
    pub(super) fn omits(&mut self, test_key: usize) -> Result<Option<String>, Violation> {
        let Some(test_key) = self.workload.history.test_keys.get(test_key).cloned() else { return Ok(None) };
        let side = owners(&self.world, &test_key);
        let is_asked = |&at: &usize| side.contains(at) && self.world.setup.site_of(at) == 0;
        for owner in (0..self.world.machines.len()).filter(is_asked).collect::<Vec<_>>() {
            let Some(listed) = self.listed(owner, &test_key)? else { continue };
            self.world.coverage.count("keys listed");
            if !listed.contains(&test_key.key) {
                let name = &self.world.machine(owner).me.name;
                return Ok(Some(format!("{name} leaves {} out of its keys, which lives", test_key.key)));
            }
        }
        Ok(None)
    }

    /// Lists the key's partition through one owner, one key per page. `None` if a request fails.
    fn listed(&mut self, owner: usize, test_key: &TestKey) -> Result<Option<BTreeSet<Key>>, Violation> {
        let partitions = self.world.current_state().partitions;
        let partition = partitions.of(Token::of(test_key.bucket, &test_key.key));
        let mut scan = Scan::new(test_key.bucket);
        scan.first = partitions.first_token(partition);
        scan.last = partitions.last_token(partition);
        scan.limit = 1;
        let mut listed = BTreeSet::new();
        loop {
            let verb = Verb::Scan(scan.clone());
            let id = RequestId(self.world.rng.draw_u128());
            let request = Request::new(id, EPOCH_MS + self.world.now_us / 1_000, TIMEOUT_MS, verb);
            let reply =
                self.call(owner, u64::from(TIMEOUT_MS) * 1_000, |call| Input::Client(call, request))?;
            let Some(Reply::Client(Response { result: Ok(Answer::Scanned(page)), .. })) = reply else {
                return Ok(None);
            };
            listed.extend(page.keys);
            let Some(next) = page.next else { return Ok(Some(listed)) };
            scan.first = next;
        }
    }
}
