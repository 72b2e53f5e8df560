//! The profile through which tools reach a development cluster.

use std::net::SocketAddr;

use dynamo_client::{Profile, Profiles};
use dynamo_setup::ProfileEditor;
use dynamo_transport::Role;
use dynamo_types::id::Name;

use super::error::DevError;
use super::layout::Layout;

/// Writes the profile, and returns whether it is now the current one.
///
/// It replaces the current profile only if that is also a development cluster, so commands meant for a real
/// cluster are never redirected.
pub(super) fn write(layout: &Layout, addresses: &[SocketAddr]) -> Result<bool, DevError> {
    let profiles = Profiles::load(None)?;
    refuse_if_taken(&profiles, layout)?;
    let may_be_current = profiles.current().is_none_or(is_dev_profile);
    let mut editor = ProfileEditor::new(&profiles)?;
    editor.set(
        &layout.profile,
        &Profile {
            addresses: addresses.iter().map(SocketAddr::to_string).collect(),
            ca: layout.authority().cert,
            admin: Some(layout.user(Role::Admin)),
            protected: false,
            operator: Some(layout.user(Role::Operator)),
            client: Some(layout.user(Role::Client)),
        },
    );
    if may_be_current {
        editor.set_current(&layout.profile)?;
    }
    editor.save()?;
    Ok(may_be_current)
}

/// Whether this cluster's profile is the current one.
pub(super) fn is_current(layout: &Layout) -> Result<bool, DevError> {
    Ok(Profiles::load(None)?.current() == Some(&layout.profile))
}

/// Fails if the profile name belongs to a cluster in another directory that still exists.
pub(super) fn check(layout: &Layout) -> Result<(), DevError> {
    refuse_if_taken(&Profiles::load(None)?, layout)
}

fn refuse_if_taken(profiles: &Profiles, layout: &Layout) -> Result<(), DevError> {
    let Ok(existing) = profiles.get(&layout.profile) else { return Ok(()) };
    if existing.ca == layout.authority().cert || !existing.ca.exists() {
        return Ok(());
    }
    Err(DevError::ProfileTaken { profile: layout.profile.to_string(), other: existing.ca })
}

fn is_dev_profile(profile: &Name) -> bool {
    profile.as_str() == "dev" || profile.as_str().starts_with("dev-")
}
