//! A cart as a set. It needs no merge function, and a removed item never comes back.
//!
//! ```text
//! dynamo-ctl bucket set carts --create --conflicts lww
//! cargo run -p dynamo-client --example cart_set -- add milk eggs
//! cargo run -p dynamo-client --example cart_set -- remove eggs
//! ```
#![expect(clippy::print_stdout, reason = "it shows the cart")]

use dynamo_client::{Client, Key, Profiles};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (_, profile) = Profiles::load(None)?.choose(None)?;
    let client = Client::connect(&profile).await?;
    let cart = client.set_at(&"carts".parse()?, &Key::new("cart:example")?);
    match arguments.split_first() {
        Some((verb, items)) if verb == "add" => println!("added {}", cart.add(items).await?),
        Some((verb, items)) if verb == "remove" => println!("removed {}", cart.remove(items).await?),
        Some(_) => return Err("usage: cart_set [add ITEM... | remove ITEM...]".into()),
        None => {}
    }
    for item in cart.members().await? {
        println!("{}", String::from_utf8_lossy(item.as_bytes()));
    }
    Ok(())
}
