//! Rule P23: which requests keep and return the common ancestor of a conflict.

use dynamo_types::key::{Key, Value};
use dynamo_types::wire::client::{Ancestor, Get};
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::update::{Expiry, Operation, Precondition, Update, Version};

use crate::fixture::{Fixture, RequestOptions};

fn ancestors(fixture: &mut Fixture) -> Vec<Ancestor> {
    fixture.get_with(2, "cart", &RequestOptions::default()).unwrap().ancestors
}

fn values(ancestors: &[Ancestor]) -> Vec<Value> {
    ancestors.iter().map(|ancestor| ancestor.value.clone()).collect()
}

fn read(fixture: &mut Fixture) -> RequestOptions {
    RequestOptions { context: Some(fixture.context(1, "cart")), ..RequestOptions::default() }
}

#[test]
fn each_pair_of_siblings_has_its_own_ancestor_until_the_conflict_is_resolved() {
    let mut fixture = Fixture::of(3);
    fixture.put(1, "cart", "milk");
    let first = read(&mut fixture);
    fixture.run_for(10);
    fixture.update(2, "cart", "milk, eggs");
    assert_eq!(ancestors(&mut fixture), []);
    let second = read(&mut fixture);
    for (node, value, options) in
        [(1, "eggs", &second), (2, "milk, 2 eggs", &second), (3, "milk, tea", &first)]
    {
        fixture.run_for(10);
        fixture.put_with(node, "cart", Some(value), options).unwrap();
    }
    let found = ancestors(&mut fixture);
    assert_eq!(values(&found), ["milk".into(), "milk, eggs".into()]);
    assert_eq!(found[0].pairs, [(0, 2), (1, 2)]);
    assert_eq!(found[1].pairs, [(0, 1)]);

    let get = Get { bucket: fixture.bucket(), key: Key::new("cart").unwrap(), r: None, strict: None };
    let Ok(Answer::Inspected(inspection)) = fixture.ask_within(4_000, 1, None, Verb::Inspect(get)) else {
        panic!()
    };
    assert_eq!(values(&inspection.merged.ancestors), values(&found));
    assert!(inspection.replicas.iter().all(|replica| replica.stored.as_ref().unwrap().ancestors.is_empty()));

    fixture.update(1, "cart", "2 eggs, tea");
    assert_eq!(ancestors(&mut fixture), []);
}

#[test]
fn a_conditional_write_keeps_only_a_version_that_it_names() {
    for names_version in [true, false] {
        let mut fixture = Fixture::of(3);
        fixture.put(1, "cart", "milk");
        let got = fixture.get_with(1, "cart", &RequestOptions::default()).unwrap();
        let put = Operation::Put("milk, eggs".into(), Expiry::Never);
        let mut update = Update::new(fixture.bucket(), Key::new("cart").unwrap(), vec![put]);
        update.preconditions =
            vec![if names_version { Version::of(&got).into() } else { Precondition::Present }];
        fixture.ask_within(4_000, 1, None, Verb::Update(update)).unwrap();
        fixture.run_for(100);
        let stale = RequestOptions { context: Some(got.context), ..RequestOptions::default() };
        fixture.put_with(3, "cart", Some("milk, tea"), &stale).unwrap();
        assert_eq!(fixture.get(1, "cart"), ["milk, eggs", "milk, tea"]);
        assert_eq!(values(&ancestors(&mut fixture)), Vec::from_iter(names_version.then(|| "milk".into())));
    }
}
