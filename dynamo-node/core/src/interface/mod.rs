//! The values that enter and leave the state machine, and those that its modules pass to each other.
//!
//! A node takes an [`input::Input`] and returns [`effect::Effect`]s. Both can carry a [`message`] between nodes.

pub mod effect;
pub(crate) mod exchange;
pub mod input;
pub mod load;
pub mod measure;
pub mod message;
pub(crate) mod pending;
