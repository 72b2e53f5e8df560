//! What a node reports about its work, its clients and its host.

pub mod background;
pub mod checkup;
pub mod clients;
pub mod evidence;
pub mod slowlog;
pub mod vitals;
