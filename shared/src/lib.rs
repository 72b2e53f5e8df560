//! Types and wire formats shared by all Dynamo crates.
//!
//! | Module | Contents |
//! |---|---|
//! | [`id`] | Names and ids of nodes, clusters, buckets and requests |
//! | [`key`] | Keys, values and their size limits |
//! | [`token`] | Consistent hashing: tokens and partitions |
//! | [`quorum`] | Validated N, R and W |
//! | [`level`] | Write durability |
//! | [`context`] | The opaque causal context that get returns and put takes |
//! | [`sent_once`] | Puts that a client never retried |
//! | [`error`] | Errors returned by nodes |
//! | [`text`] | Text file encodings |
//! | [`quantity`] | Parsers for durations and sizes |
//! | [`map`] | The client's view of members, preference lists and buckets |
//! | [`wire`] | Framing and the client, admin and status protocols |
//!
//! This crate has no I/O, clocks, randomness or async code. The node-to-node protocol is in `dynamo-core`.

#![warn(missing_docs)]

pub mod context;
pub mod error;
pub mod id;
pub mod key;
pub mod level;
pub mod map;
pub mod quantity;
pub mod quorum;
pub mod sent_once;
pub mod text;
pub mod token;
pub mod wire;

/// Aliases of standard methods, kept because release 0.2 exported them.
#[doc(hidden)]
pub mod order {
    pub trait Order<T> {
        fn order_by(&mut self, compare: impl FnMut(&T, &T) -> std::cmp::Ordering);

        fn order_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
            self.order_by(|left, right| key(left).cmp(&key(right)));
        }

        fn order(&mut self)
        where
            T: Ord,
        {
            self.order_by(T::cmp);
        }
    }

    impl<T> Order<T> for [T] {
        fn order_by(&mut self, compare: impl FnMut(&T, &T) -> std::cmp::Ordering) {
            self.sort_by(compare);
        }
    }

    pub trait InsertAll: Iterator + Sized {
        fn insert_all<C: Default + Extend<Self::Item>>(self) -> C {
            let mut all = C::default();
            all.extend(self);
            all
        }
    }

    impl<I: Iterator> InsertAll for I {}
}
