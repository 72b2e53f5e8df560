//! Creates a CA on disk.

use dynamo_transport::Authority;
use dynamo_transport::Clock;
use dynamo_transport::Window;
use dynamo_types::id::ClusterId;

use crate::authority::node_ids::NodeIds;
use crate::authority::passphrase::{PassphraseArgs, passphrase_error};
use crate::authority::{ca_paths, refuse_to_replace, sealed};
use crate::prelude::*;
use crate::random::random;

/// The default validity period of a CA.
pub(crate) const CA_DAYS: u32 = 3650;

/// Creates a CA, or the successor of the one in the PEM text `before`. Without a passphrase, its key is not encrypted.
pub(crate) async fn create(
    output: &mut Output,
    dir: &Path,
    before: Option<&str>,
    days: u32,
    passphrase: Option<&PassphraseArgs>,
) -> Result<Authority, Problem> {
    let (certificate, key) = ca_paths(dir);
    refuse_to_replace(&certificate)?;
    refuse_to_replace(&key)?;
    if passphrase.is_some_and(|passphrase| !passphrase.is_given()) && !output.is_interactive {
        return Err(passphrase_error("cannot prompt for a passphrase without a terminal")
            .with_hint("use --passphrase-file FILE, or --no-passphrase to store the key unencrypted"));
    }
    let clock = Clock::system();
    let window = Window::days_from(clock.now(), days);
    let authority = match before {
        Some(before) => Authority::succeed(before, window, &clock)?,
        None => Authority::create(ClusterId(u128::from_be_bytes(random()?)), window)?,
    };
    let key_pem = match passphrase {
        Some(passphrase) => sealed::seal(&authority.key_pem(), &passphrase.read_new(output, &key).await?)?,
        None => authority.key_pem(),
    };
    authority.write_with_key(&certificate, &key, &key_pem)?;
    NodeIds { is_complete: before.is_none(), ..NodeIds::default() }.record(output, dir);
    Ok(authority)
}
