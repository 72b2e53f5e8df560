//! Selects the clients to report on.

use dynamo_types::wire::observed::clients::ClientId;

use crate::prelude::*;

/// The fields that name a client. Those that a row sums over are null.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Who {
    pub(crate) client: Option<String>,
    pub(crate) address: Option<String>,
    pub(crate) protocol: Option<&'static str>,
}

impl From<&ClientId> for Who {
    fn from(id: &ClientId) -> Self {
        Self {
            client: Some(id.credential.to_string()),
            address: id.address.map(|address| address.to_string()),
            protocol: Some(id.port.as_str()),
        }
    }
}

/// Whether `--client` selects a client: by its name, with or without the kind, or by its address.
pub(crate) fn is_selected(id: &ClientId, wanted: Option<&str>) -> bool {
    wanted.is_none_or(|wanted| {
        id.credential.name().is_some_and(|name| name.as_str() == wanted)
            || id.credential.to_string() == wanted
            || wanted.parse().is_ok_and(|address| id.address == Some(address))
    })
}
