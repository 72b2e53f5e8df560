//! An update is sent again only if it certainly wrote nothing.

use dynamo_types::wire::update::{Updated, Version};

use super::*;
use crate::conditional::{Conditional, ConditionalOptions};

async fn create(client: &Client, options: &ConditionalOptions) -> Result<Conditional, ClientError> {
    client.put_if_absent(&default_bucket(), &key("lock"), Value::from("me"), options).await
}

#[tokio::test]
async fn an_update_moves_on_after_failures_that_wrote_nothing() {
    let fixture = Fixture::of(3);
    let owners = fixture.owners(&key("lock"));
    let version = Version::of_dots([[1, 1]]);
    fixture.script(owners[0], |_| Reply::Overloaded(1));
    fixture.script(owners[1], |_| Reply::Fail(quorum_not_met()));
    fixture.script(owners[2], move |_| Reply::Answer(Answer::Updated(Updated::new(false, version, 0))));
    let client = fixture.client().await;
    let options = ConditionalOptions::default();
    assert_eq!(create(&client, &options).await.unwrap(), Conditional::NotMet(version));
    assert_eq!(nodes(&fixture.received()), owners);

    fixture.script_all(|_| Reply::Fail(quorum_not_met()));
    let error = create(&client, &options).await.unwrap_err();
    assert_eq!((error.code(), error.outcome()), ("quorum-not-met", Outcome::Unchanged));
}

#[tokio::test]
async fn an_update_that_may_have_been_applied_is_never_sent_again() {
    let replies: [fn(&Request) -> Reply; 4] = [
        |_| Reply::Silence,
        |_| Reply::Disconnect,
        |_| Reply::Fail(Failure::OutcomeUnknown { needed: 2, reached: 1 }),
        |_| Reply::Answer(written(1)),
    ];
    for reply in replies {
        let fixture = Fixture::of(3);
        fixture.script_all(reply);
        let options = ConditionalOptions::default().with_timeout(Duration::from_secs(5));
        let error = create(&fixture.client().await, &options).await.unwrap_err();
        assert!(matches!(error, ClientError::OutcomeUnknown { .. }), "{error}");
        assert_eq!(fixture.received().len(), 1);
    }
}
