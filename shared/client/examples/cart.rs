//! Adds an item to a cart, and merges whatever siblings the cart has: `cargo run -p dynamo-client --example cart -- milk`.
//!
//! The cart is a JSON array of strings.
#![expect(clippy::print_stdout, reason = "it shows the cart")]

use std::collections::BTreeSet;
use std::error::Error;

use dynamo_client::merge::{Choice, Merge};
use dynamo_client::{Client, Got, Key, Profiles, UpdateOptions, Value};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let item = std::env::args().nth(1).ok_or("name an item")?;
    let (_, profile) = Profiles::load(None)?.choose(None)?;
    let client = Client::connect(&profile).await?;
    let bucket = "default".parse()?;
    let key = Key::new("cart:items")?;
    let mut cart = Ok(String::new());
    client
        .reconcile(&bucket, &key, &UpdateOptions::default(), |got| {
            cart = with_item(&got, &item);
            cart.as_ref().ok().cloned().map(Value::from)
        })
        .await?;
    println!("{}", cart?);
    Ok(())
}

fn with_item(got: &Got, item: &str) -> Result<String, Box<dyn Error>> {
    let mut merge = Merge::of(got);
    // Without an ancestor, an addition looks like a removal by the other side. When in doubt, keep the item.
    let kept = merge.undecided().filter_map(|(index, row)| {
        let holder = row.contenders().into_iter().find(|sibling| row.sibling(*sibling).is_some())?;
        Some((index, holder))
    });
    for (index, holder) in Vec::from_iter(kept) {
        merge.decide(index, Choice::Sibling(holder))?;
    }
    let mut items: BTreeSet<String> = match merge.value()? {
        Some(value) => serde_json::from_slice(value.as_bytes())?,
        None => BTreeSet::new(),
    };
    items.insert(item.to_owned());
    Ok(serde_json::to_string(&items)?)
}
