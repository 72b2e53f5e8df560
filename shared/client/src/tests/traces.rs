//! The failover of traced requests.

use dynamo_types::wire::rpc::Options;
use dynamo_types::wire::trace::{Trace, Traced};

use super::*;

#[tokio::test]
async fn trace_fails_over_only_if_not_applied() {
    let fixture = Fixture::of(3);
    let cart = key("cart");
    let owners = fixture.owners(&cart);
    fixture.script(owners[1], |_| {
        let result = Err(Failure::QuorumNotMet { needed: 2, reached: 1, uncompared: 0 });
        let trace =
            Trace { coordinator: NodeId(1), owners: Vec::new(), needed: 2, events: Vec::new(), result };
        Reply::Answer(Answer::Traced(Box::new(trace)))
    });
    let client = fixture.client().await;
    let token = Token::of(sample::BUCKET, &cart);
    let send = |traced| client.send(token, Verb::Trace(traced), Options::default(), client.deadline(None));

    let (_, get) = client.build_get(&default_bucket(), &cart, &GetOptions::default()).await.unwrap();
    let (answer, _) = send(Traced::Get(get)).await.unwrap();
    assert!(matches!(answer, Answer::Traced(_)), "{answer:?}");
    let asked: Vec<usize> = fixture.received().iter().map(|(node, _)| *node).collect();
    assert_eq!(asked, owners[..2], "the first was busy");

    fixture.script(owners[0], |_| Reply::Disconnect);
    let milk = Some(Value::from("milk"));
    let (_, put) = client.build_put(&default_bucket(), &cart, milk, &PutOptions::default()).await.unwrap();
    let error = send(Traced::Put(put)).await.unwrap_err();
    assert_eq!((error.code(), error.outcome()), ("outcome-unknown", Outcome::Unknown));
    assert_eq!(fixture.received().len(), 3, "nobody else was asked for what may have been done");
}
