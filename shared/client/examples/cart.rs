//! Adds an item to a cart, and merges whatever siblings the cart has: `cargo run -p dynamo-client --example cart -- milk`.
#![expect(clippy::print_stdout, reason = "it shows the cart")]

use std::collections::BTreeSet;

use dynamo_client::{Client, Key, Profiles, UpdateOptions, Value};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let item = std::env::args().nth(1).ok_or("name an item")?;
    let (_, profile) = Profiles::load(None)?.choose(None)?;
    let client = Client::connect(&profile).await?;
    let bucket = "default".parse()?;
    let key = Key::new("cart:example")?;
    let mut cart = String::new();
    client
        .update(&bucket, &key, &UpdateOptions::default(), |siblings| {
            let values = siblings.iter().filter_map(|sibling| sibling.value.as_ref());
            let lines = values.filter_map(|value| str::from_utf8(value.as_bytes()).ok()).flat_map(str::lines);
            let items: BTreeSet<&str> = lines.chain([item.as_str()]).collect();
            cart = Vec::from_iter(items).join("\n");
            Some(Value::from(cart.clone()))
        })
        .await?;
    println!("{cart}");
    Ok(())
}
