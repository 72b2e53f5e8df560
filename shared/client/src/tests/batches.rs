//! Batches of writes.

use dynamo_types::id::RequestId;
use dynamo_types::key::Key;
use dynamo_types::wire::rpc::{BatchItem, BatchOutcome, Rank, Stamping};

use super::*;
use crate::BatchWrite;

async fn write(fixture: &Fixture, count: usize) -> Vec<Result<Written, ClientError>> {
    let options = PutOptions { context: Some(context()), ..PutOptions::default() };
    let write = |n: usize| {
        BatchWrite::new(default_bucket(), key(&n.to_string()), Some("milk".into()), options.clone())
    };
    fixture.client().await.write_batch((0..count).map(write).collect()).await
}

fn success(siblings: u32) -> BatchOutcome {
    let Answer::Written(written) = written(siblings) else { unreachable!() };
    BatchOutcome::Written(written)
}

fn puts(request: &Request) -> Vec<(RequestId, Key)> {
    let Verb::Batch(items) = &request.verb else { panic!("no batch") };
    let put = |item: &BatchItem| match item {
        BatchItem::Put(id, _, put) => (*id, put.key.clone()),
        _ => panic!("no put"),
    };
    items.iter().map(put).collect()
}

#[tokio::test]
async fn writes_go_to_owners_in_few_requests_and_outcomes_keep_their_order() {
    let fixture = Fixture::of(5);
    fixture.script_all(|request| {
        Reply::Answer(Answer::Batch(
            puts(request).iter().map(|(_, key)| success(key.to_string().parse().unwrap())).collect(),
        ))
    });
    assert!(write(&fixture, 600).await.into_iter().map(|written| written.unwrap().siblings).eq(0..600));
    assert!(fixture.received().len() <= 7);
    for (node, request) in fixture.received() {
        assert!(puts(&request).iter().all(|(_, key)| fixture.owners(key).contains(&node)));
    }
}

#[tokio::test]
async fn a_failed_item_is_retried_alone_under_its_id_and_an_unknown_outcome_stays_unknown() {
    let fixture = Fixture::of(3);
    fixture.script_all(|request| match request.verb {
        Verb::Batch(_) => Reply::Answer(Answer::Batch(vec![
            success(1),
            BatchOutcome::Failed(Failure::ContextForged),
            BatchOutcome::Unknown,
            BatchOutcome::Outranked(Rank(7, 0)),
        ])),
        _ if request.options.stamping == Stamping::Above(Rank(7, 0)) => Reply::Answer(written(1)),
        _ => Reply::Fail(Failure::ContextForged),
    });
    let outcomes = write(&fixture, 4).await;
    assert!(
        matches!(
            outcomes[..],
            [Ok(_), Err(ClientError::Failed { .. }), Err(ClientError::OutcomeUnknown { .. }), Ok(_)]
        ),
        "{outcomes:?}"
    );
    let received = fixture.received();
    assert_eq!(received.len(), 4);
    for (_, retry) in &received[1..] {
        let Verb::Put(put) = &retry.verb else { panic!("no put") };
        assert!(
            puts(&received[0].1).contains(&(retry.id, put.key.clone()))
                && retry.sent_ms == received[0].1.sent_ms
        );
    }
}

#[tokio::test]
async fn a_batch_whose_answer_is_lost_may_have_been_written() {
    let fixture = Fixture::of(3);
    let is_first = Arc::new(Mutex::new(true));
    fixture.script_all(move |request| match request.verb {
        _ if std::mem::take(&mut *is_first.lock().unwrap()) => Reply::Disconnect,
        Verb::Batch(_) => Reply::Answer(Answer::Batch(vec![BatchOutcome::Failed(Failure::ContextForged)])),
        _ => Reply::Fail(Failure::ContextForged),
    });
    assert!(matches!(write(&fixture, 1).await[..], [Err(ClientError::OutcomeUnknown { .. })]));
    assert_eq!(fixture.received()[0].1.verb, fixture.received()[1].1.verb);
}
