//! A program written against release 0.1. `shared/upgrade-tests/check` runs it, so never adapt it to a change of the API.

#![allow(clippy::print_stdout, reason = "the check reads its output")]

use std::time::Duration;

use dynamo_client::{Client, DeleteOptions, GetOptions, KeysOptions, Profiles, PutOptions, UpdateOptions};
use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let (_, profile) = Profiles::load(None)?.choose(None)?;
    let client = Client::connect(&profile).await?;
    let bucket: Name = "default".parse()?;
    let key: Key = Key::new("program:1")?;

    client.put(&bucket, &key, Value::from("milk"), &PutOptions::default()).await?;
    let got = client.get(&bucket, &key, &GetOptions::default()).await?;
    let seen = PutOptions { context: Some(got.context), ..PutOptions::default() };
    client.put(&bucket, &key, Value::from("eggs"), &seen).await?;
    let merged = client
        .update(&bucket, &key, &UpdateOptions::default(), |siblings| {
            let mut all: Vec<u8> = siblings
                .iter()
                .filter_map(|s| s.value.as_ref())
                .flat_map(|v| v.as_bytes().to_vec())
                .collect();
            all.extend_from_slice(b"+bread");
            Some(Value::from(all))
        })
        .await?;
    assert!(merged.is_some());
    let got = client.get(&bucket, &key, &GetOptions::default()).await?;
    let values: Vec<Vec<u8>> =
        got.siblings.iter().filter_map(|s| s.value.as_ref()).map(|v| v.as_bytes().to_vec()).collect();
    assert_eq!(values, [b"eggs+bread".to_vec()]);
    client
        .delete(&bucket, &key, &DeleteOptions { context: Some(got.context), ..DeleteOptions::default() })
        .await?;
    let _: KeysOptions = KeysOptions::default();
    client.close(Duration::from_secs(1)).await;
    println!("ok");
    Ok(())
}
