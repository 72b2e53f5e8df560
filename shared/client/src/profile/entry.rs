//! One profile's table in the file.

use std::path::PathBuf;

use dynamo_types::id::Name;
use serde::Deserialize;

use super::{Pair, Profile};

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "Keys")]
pub(super) struct Entry {
    pub(super) profile: Profile,
    pub(super) zone: Option<Name>,
}

/// Spelled out, because `serde(flatten)` would lose the position of an error and accept unknown keys.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a profile")]
struct Keys {
    addresses: Vec<String>,
    ca: PathBuf,
    #[serde(default)]
    protected: bool,
    admin: Option<Pair>,
    operator: Option<Pair>,
    client: Option<Pair>,
    zone: Option<Name>,
}

impl From<Keys> for Entry {
    fn from(Keys { addresses, ca, protected, admin, operator, client, zone }: Keys) -> Self {
        Self { profile: Profile { addresses, ca, protected, admin, operator, client }, zone }
    }
}
