//! Creates the CA and certificates of a development cluster.

use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use dynamo_client::Pair;
use dynamo_transport::authority::{Authority, Subject, Window};
use dynamo_transport::{AuthorityError, Role};
use dynamo_types::id::{ClusterId, NodeId};

use super::error::DevError;
use super::layout::{Layout, NodeDir, parse_name};

/// Long enough to outlast the directory, since development certificates are not renewed.
const VALID_DAYS: u32 = 10 * 365;

/// Creates any missing CA, user and node certificates. Existing ones are kept.
pub(super) fn create_missing(layout: &Layout, nodes: usize) -> Result<(), DevError> {
    let authority = authority(&layout.authority())?;
    issue(&authority, &layout.user(Role::Admin), || parse_name("dev").map(Subject::Admin))?;
    issue(&authority, &layout.user(Role::Operator), || parse_name("dev").map(Subject::Operator))?;
    issue(&authority, &layout.user(Role::Client), || parse_name("dev").map(Subject::Client))?;
    for number in 1..=nodes {
        issue_node(&authority, &layout.node(number))?;
    }
    Ok(())
}

/// Creates an extra node's certificate if it is missing. The CA must exist.
pub(super) fn create_missing_for_node(layout: &Layout, node: &NodeDir) -> Result<(), DevError> {
    let Pair { cert, key } = layout.authority();
    issue_node(&Authority::read(&cert, &key)?, node)
}

fn issue_node(authority: &Authority, dir: &NodeDir) -> Result<(), DevError> {
    issue(authority, &dir.certificate(), || {
        let node = NodeId(getrandom::u64().map_err(no_randomness)?);
        Ok(Subject::Node { node, name: parse_name(&dir.name())? })
    })
}

fn authority(pair: &Pair) -> Result<Authority, DevError> {
    if is_complete(pair) {
        return Ok(Authority::read(&pair.cert, &pair.key)?);
    }
    let high = getrandom::u64().map_err(no_randomness)?;
    let low = getrandom::u64().map_err(no_randomness)?;
    let cluster = ClusterId((u128::from(high) << 64) | u128::from(low));
    let authority = Authority::create(cluster, window())?;
    authority.write(&pair.cert, &pair.key)?;
    Ok(authority)
}

fn issue(
    authority: &Authority,
    pair: &Pair,
    subject: impl FnOnce() -> Result<Subject, DevError>,
) -> Result<(), DevError> {
    if is_complete(pair) {
        return Ok(());
    }
    let subject = subject()?;
    let hosts = if matches!(subject, Subject::Node { .. }) {
        vec!["localhost".to_owned(), "127.0.0.1".to_owned()]
    } else {
        Vec::new()
    };
    let issued = authority.issue_for(&subject, window(), &hosts)?;
    issued.write(&pair.cert, &pair.key).map_err(<DevError as From<AuthorityError>>::from)
}

/// The certificate is written after its key, so its presence implies both.
fn is_complete(pair: &Pair) -> bool {
    Path::exists(&pair.cert)
}

fn no_randomness(error: getrandom::Error) -> DevError {
    DevError::System { verb: "get random bytes", source: error.into() }
}

fn window() -> Window {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
    Window::days_from(now, VALID_DAYS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::dev::args::DevArgs;
    use dynamo_transport::Credentials;
    use std::fs;
    use std::os::unix::fs::MetadataExt;

    #[test]
    fn certificates_are_created_once_with_private_permissions() {
        let home = tempfile::tempdir().unwrap();
        let layout =
            Layout::of(&DevArgs { dir: Some(home.path().join("dev")), ..DevArgs::default() }).unwrap();
        create_missing(&layout, 2).unwrap();
        let ca = layout.authority().cert;
        let mut all: Vec<Pair> =
            [Role::Admin, Role::Operator, Role::Client].map(|role| layout.user(role)).into();
        all.extend([1, 2].map(|number| layout.node(number).certificate()));
        let read = |pair: &Pair| Credentials::read(&ca, &pair.cert, &pair.key).unwrap().identity().clone();
        let before: Vec<_> = all.iter().map(read).collect();
        assert_eq!(
            before.iter().map(|identity| identity.role).collect::<Vec<_>>(),
            [Role::Admin, Role::Operator, Role::Client, Role::Node, Role::Node]
        );
        assert_ne!(before[3].node, before[4].node);
        for pair in all.iter().chain([&layout.authority()]) {
            assert_eq!(fs::metadata(&pair.key).unwrap().mode() & 0o777, 0o600);
            assert_eq!(fs::metadata(pair.key.parent().unwrap()).unwrap().mode() & 0o777, 0o700);
        }
        create_missing(&layout, 2).unwrap();
        assert_eq!(all.iter().map(read).collect::<Vec<_>>(), before);
    }
}
