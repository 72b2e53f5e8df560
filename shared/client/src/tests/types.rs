//! Convergent updates find any live node and go at most once. Only reads that decode collections ask for them.

use dynamo_types::wire::scan::{RecordPage, RecordScan, ScannedRecord};
use dynamo_types::wire::update::{OperationError, Output, Updated, Version};

use super::*;
use crate::types::{ConvergentOptions, TypedError};

fn sum(sum: i64) -> Reply {
    let mut updated = Updated::new(true, Version::unknown(), 0);
    updated.results = vec![Ok(Output::Integer(sum))];
    Reply::Answer(Answer::Updated(updated))
}

#[tokio::test]
async fn an_increment_reaches_a_fallback_when_no_owner_responds() {
    let fixture = Fixture::of(5);
    let owners = fixture.owners(&key("visits"));
    let silent = UdpSocket::bind("127.0.0.1:0").unwrap();
    for owner in &owners {
        let mut map = fixture.shared.map.lock().unwrap();
        map.members.get_mut(&NodeId(*owner as u64 + 1)).unwrap().address = silent.local_addr().unwrap();
    }
    fixture.script_all(|_| sum(7));
    let client = Client::connect_with(&fixture.seed(), &fixture.client_credentials(), fast_failover()).await;
    let counter = client.unwrap().counter_at(&default_bucket(), &key("visits"));
    assert_eq!(counter.increment(1).await.unwrap(), 7);
    let [(node, Request { verb: Verb::Update(update), .. })] = &fixture.received()[..] else { panic!() };
    assert!(!owners.contains(node) && update.may_converge());
}

#[tokio::test]
async fn an_increment_that_may_have_counted_is_never_sent_again() {
    let replies: [fn(&Request) -> Reply; 3] = [
        |_| Reply::Silence,
        |_| Reply::Disconnect,
        |_| Reply::Fail(Failure::OutcomeUnknown { needed: 2, reached: 1 }),
    ];
    for reply in replies {
        let fixture = Fixture::of(3);
        fixture.script_all(reply);
        let options = ConvergentOptions::default().with_timeout(Duration::from_secs(5));
        let counter = fixture.client().await.counter_at(&default_bucket(), &key("visits"));
        let error = counter.with_options(options).increment(1).await.unwrap_err();
        assert_eq!((error.outcome(), fixture.received().len()), (Outcome::Unknown, 1));
    }
}

#[tokio::test]
async fn a_counter_reads_only_what_an_increment_would_accept() {
    use OperationError::{NotAnInteger, Overflow, Siblings};

    let fixture = Fixture::of(3);
    let counter = fixture.client().await.counter_at(&default_bucket(), &key("visits"));
    let cases: [(&[&str], _); 6] = [
        (&[], Ok(0)),
        (&["-12"], Ok(-12)),
        (&["007"], Err(NotAnInteger)),
        (&[""], Err(NotAnInteger)),
        (&["9223372036854775808"], Err(Overflow)),
        (&["1", "2"], Err(Siblings(2))),
    ];
    for (values, expected) in cases {
        fixture.script_all(move |_| Reply::Answer(got(values)));
        let found = counter.get().await.map_err(|error| match error {
            TypedError::Rejected(error) => error,
            TypedError::Request(error) => panic!("{error}"),
        });
        assert_eq!(found, expected);
    }
}

#[tokio::test]
async fn the_single_gets_after_a_batch_or_a_scan_accept_the_same_types() {
    let fixture = Fixture::of(3);
    fixture.script_all(|request| match request.verb {
        Verb::Records(_) => {
            let unread = ScannedRecord::new(sample::BUCKET, key("cart"), None);
            Reply::Answer(Answer::Records(RecordPage::new(vec![unread], None)))
        }
        Verb::Batch(_) => Reply::Answer(Answer::Batch(Vec::new())),
        _ => Reply::Answer(got(&["milk"])),
    });
    let client = fixture.client().await;
    let keys = [(default_bucket(), key("cart"))];
    let options = GetOptions::default();
    let accepts = |(_, request): &(usize, Request)| request.options.reads_collections;

    client.get_batch(&keys, &options).await.remove(0).unwrap();
    let plain = fixture.received().len();
    assert!(plain >= 2 && !fixture.received().iter().any(accepts));

    client.get_any_batch(&keys, &options).await.remove(0).unwrap();
    let mut records = client.records(RecordScan::new(vec![sample::BUCKET]), &options);
    records.next_page().await.unwrap().remove(0).got.unwrap();
    assert!(fixture.received().len() >= plain + 4 && fixture.received()[plain..].iter().all(accepts));
}
