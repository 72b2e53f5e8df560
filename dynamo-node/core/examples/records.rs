//! Measures record operations on keys that were written between 1 and 1,000 times.
//!
//! `cargo run --release -p dynamo-core --example records`
#![expect(clippy::print_stdout, reason = "its output is what it is for")]
#![expect(clippy::unwrap_used, reason = "a benchmark that cannot be set up should say so loudly")]
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "it asks the clock; the core does not"
)]

use std::hint::black_box;
use std::time::Instant;

use dynamo_core::record::{Bounds, Content, Record, Write};
use dynamo_core::time::Timestamp;
use dynamo_core::version::Actor;
use dynamo_core::version::actor::Minter;
use dynamo_core::version::context::CausalContext;
use shared::id::RequestId;
use shared::map::ConflictPolicy;
use shared::wire::conflict::Circumstances;
use shared::wire::protocol::decode_plain;

const ROUNDS: u32 = 20_000;

fn main() {
    println!(
        "{:<10} {:>10} {:>10} {:>10} {:>10} {:>10} {:>10}",
        "writes", "bytes", "read", "copy", "mint", "merge", "write"
    );
    for writes in [1, 2, 16, 64, 1_000] {
        let mut minter = Minter::new(Actor(5));
        let mut record = Record::default();
        (0..writes).for_each(|number| write(&mut record, &mut minter, number));
        let bytes = record.to_canonical_bytes();
        let mut later = record.clone();
        write(&mut later, &mut minter.clone(), writes);
        let costs = [
            nanoseconds(|| {
                black_box(decode_plain::<Record>("record", &bytes).unwrap());
            }),
            nanoseconds(|| {
                black_box(record.clone());
            }),
            nanoseconds(|| write(black_box(&mut record.clone()), &mut minter.clone(), writes)),
            nanoseconds(|| {
                black_box(&mut record.clone()).merge(&later);
            }),
            nanoseconds(|| {
                black_box(record.to_canonical_bytes());
            }),
        ];
        let costs = costs.map(|cost| format!("{cost:>10}")).join(" ");
        println!("{writes:<10} {:>10} {costs}", bytes.len());
    }
    println!("nanoseconds; mint and merge with a copy before");
}

/// Writes 1 KiB with a context that covers the whole record.
fn write(record: &mut Record, minter: &mut Minter, number: u64) {
    let id = u128::from(number).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
    let write = Write {
        request: RequestId(id),
        past: if record.is_empty() { CausalContext::default() } else { record.past() },
        never_retried: Vec::new(),
        stamp: None,
        content: Content::Value(vec![7; 1024].into()),
        policy: ConflictPolicy::Siblings,
        expires: None,
        wall: Timestamp(number),
        circumstances: Circumstances::default(),
    };
    record.mint(write, minter, Actor(0), &Bounds::NONE).unwrap();
}

fn nanoseconds(mut work: impl FnMut()) -> u128 {
    let began = Instant::now();
    (0..ROUNDS).for_each(|_| work());
    began.elapsed().as_nanos() / u128::from(ROUNDS)
}
