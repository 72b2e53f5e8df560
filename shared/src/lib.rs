//! The words every part of Dynamo speaks.
//!
//! | room | noun |
//! |---|---|
//! | [`id`] | who: nodes, clusters, buckets, requests, starts of a node |
//! | [`key`] | key and value, and how long they may be |
//! | [`token`] | a point on the ring, and the partition it lies in |
//! | [`quorum`] | N, R and W, valid by construction |
//! | [`level`] | how durable a write has to be before it counts |
//! | [`context`] | the opaque receipt that get returns and put takes |
//! | [`sent_once`] | puts that a client can vouch for: they have no twin |
//! | [`error`] | what a caller may be told went wrong, and whether asking again helps |
//! | [`text`] | what people saved in files, whatever the editor made of it |
//! | [`quantity`] | lengths of time and numbers of bytes, as people type them |
//! | [`map`] | the cluster as a client needs it: members, replica lists, buckets |
//! | [`wire`] | the conversations: frames, client, admin, status |
//!
//! Deliberately absent: input and output, clocks, randomness, async. What nodes say to each other is not here
//! either; that is the protocol itself and lives in `dynamo-core`.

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
