//! Entry points for `shared/fuzz`.

use dynamo_setup::NodeBundle;

/// The configuration file after installing a bundle.
pub fn settings(before: &str, bundle: &NodeBundle) -> Result<String, String> {
    super::settings::updated(before, bundle, super::DATA_DIR)
}
