//! Arguments that several commands take.

pub(crate) mod bucket_settings;
pub(crate) mod clients;
pub(crate) mod condition;
pub(crate) mod data_args;
pub(crate) mod key_list;
pub(crate) mod remote;
pub(crate) mod replacement;
