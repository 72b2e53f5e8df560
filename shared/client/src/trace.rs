//! Traced reads and writes. A trace comes from one coordinator: the next is tried only if the previous one
//! did nothing.

use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use dynamo_types::token::Token;
use dynamo_types::wire::rpc::{Answer, Options, Verb};
use dynamo_types::wire::trace::{Trace, Traced};
use tokio::time::Instant;

use crate::client::{Client, call, can_fail_over, unexpected_response};
use crate::error::ClientError;
use crate::options::{GetOptions, PutOptions};
use crate::request::call::{Call, Completed};
use crate::types::any_type;

impl Client {
    /// Reads a key and returns a trace. A failed read also has one: see [`Trace::result`].
    pub async fn trace_get(
        &self,
        bucket: &Name,
        key: &Key,
        options: &GetOptions,
    ) -> Result<Trace, ClientError> {
        self.trace_read(bucket, key, options, Options::default()).await
    }

    /// Like [`Client::trace_get`], but also reads sets and maps, as [`Client::get_any`] does.
    pub async fn trace_get_any(
        &self,
        bucket: &Name,
        key: &Key,
        options: &GetOptions,
    ) -> Result<Trace, ClientError> {
        self.trace_read(bucket, key, options, any_type()).await
    }

    async fn trace_read(
        &self,
        bucket: &Name,
        key: &Key,
        options: &GetOptions,
        accepted: Options,
    ) -> Result<Trace, ClientError> {
        let deadline = self.deadline(options.timeout);
        let (map, get) = self.build_get(bucket, key, options).await?;
        let token = Token::of(get.bucket, key);
        self.trace(&map, token, Traced::Get(get), accepted, deadline).await
    }

    /// Writes a value and returns a trace. A failed write also has one: see [`Trace::result`].
    pub async fn trace_put(
        &self,
        bucket: &Name,
        key: &Key,
        value: Value,
        options: &PutOptions,
    ) -> Result<Trace, ClientError> {
        let deadline = self.deadline(options.timeout);
        let (map, put) = self.build_put(bucket, key, Some(value), options).await?;
        let token = Token::of(put.bucket, key);
        self.trace(&map, token, Traced::Put(put), Options::default(), deadline).await
    }

    async fn trace(
        &self,
        map: &dynamo_types::map::ClusterMap,
        token: Token,
        traced: Traced,
        options: Options,
        deadline: Instant,
    ) -> Result<Trace, ClientError> {
        let call = Call { options, ..call(Verb::Trace(traced))? };
        let mut last_error = ClientError::NoAddress;
        for candidate in self.candidates(map, map.partitions.of(token)) {
            match self.run(call.clone(), vec![candidate], deadline).await {
                Ok(Completed { answer: Answer::Traced(mut trace), .. }) => {
                    if let Err(failure) = &mut trace.result {
                        failure.remove_cause();
                    }
                    return Ok(*trace);
                }
                Ok(other) => return Err(unexpected_response(&other)),
                Err(error) if can_fail_over(&error) && Instant::now() < deadline => last_error = error,
                Err(error) => return Err(error),
            }
        }
        Err(last_error)
    }
}

#[cfg(test)]
mod tests {
    use dynamo_types::error::{Failure, Outcome};
    use dynamo_types::id::NodeId;

    use super::*;
    use crate::fixture::{Fixture, Reply, default_bucket, key};

    fn trace(coordinator: usize) -> Trace {
        let result = Err(Failure::QuorumNotMet { needed: 2, reached: 1, uncompared: 0 });
        let coordinator = NodeId(coordinator as u64 + 1);
        Trace { coordinator, owners: Vec::new(), needed: 2, events: Vec::new(), result }
    }

    #[tokio::test]
    async fn trace_fails_over_only_if_not_applied() {
        let fixture = Fixture::of(3);
        let owners = fixture.owners(&key("cart"));
        let expected = trace(owners[1]);
        fixture.script(owners[1], move |_| Reply::Answer(Answer::Traced(Box::new(expected.clone()))));
        let client = fixture.client().await;
        let traced = client.trace_get(&default_bucket(), &key("cart"), &GetOptions::default()).await.unwrap();
        assert_eq!(traced.coordinator, NodeId(owners[1] as u64 + 1), "the first was busy");
        let asked: Vec<usize> = fixture.received().iter().map(|(node, _)| *node).collect();
        assert_eq!(asked, owners[..2]);

        fixture.script(owners[0], |_| Reply::Disconnect);
        let write = client
            .trace_put(&default_bucket(), &key("cart"), Value::from("milk"), &PutOptions::default())
            .await
            .unwrap_err();
        assert_eq!((write.code(), write.outcome()), ("outcome-unknown", Outcome::Unknown));
        assert_eq!(fixture.received().len(), 3, "nobody else was asked for what may have been done");
    }
}
