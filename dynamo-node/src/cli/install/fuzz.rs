//! Entry points for `shared/fuzz`.

use dynamo_client::node_bundle::NodeBundle;

/// The configuration file after installing a bundle.
pub fn settings(before: &str, bundle: &NodeBundle) -> Result<String, String> {
    super::settings::updated(before, bundle, super::DATA_DIR)
}
