//! Configures the S3 client from the standard AWS variables.

use std::path::Path;
use std::time::Duration;

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key};
use object_store::{Certificate, ClientOptions, RetryConfig};

use crate::prelude::Problem;

/// Limits silence in a download, but the whole of an upload of one part. `AWS_READ_TIMEOUT` overrides it.
const READ_TIMEOUT: Duration = Duration::from_mins(2);

/// The library's retries cannot tell an outage from a wrong address, so they last only seconds. `requests` waits longer.
const RETRIES_MAX: usize = 6;
const RETRY_TIMEOUT: Duration = Duration::from_mins(3);

fn authorities(path: &Path) -> Result<Vec<Certificate>, Problem> {
    let invalid = |why: &str| {
        Problem::usage("invalid AWS_CA_BUNDLE; nothing was changed")
            .because(format!("{}: {why}", path.display()))
            .with_hint("set it to a file of PEM certificates, or unset it")
    };
    let pem = std::fs::read(path).map_err(|error| invalid(&error.to_string()))?;
    let found = Certificate::from_pem_bundle(&pem).ok().filter(|found| !found.is_empty());
    found.ok_or_else(|| invalid("no valid certificate"))
}

/// Fails without credentials. The library would then ask the instance metadata service, which needs an explicit request.
pub(super) fn builder(variables: &[(String, String)]) -> Result<AmazonS3Builder, Problem> {
    let variable = |name: &str| {
        variables
            .iter()
            .find(|(key, value)| key == name && !value.is_empty())
            .map(|(_, value)| value.as_str())
    };
    let mut options = ClientOptions::new().with_timeout_disabled().with_read_timeout(READ_TIMEOUT);
    if let Some(path) = variable("AWS_CA_BUNDLE") {
        options =
            authorities(Path::new(path))?.into_iter().fold(options, ClientOptions::with_root_certificate);
    }
    let mut builder = AmazonS3Builder::new()
        .with_client_options(options)
        .with_retry(RetryConfig {
            max_retries: RETRIES_MAX,
            retry_timeout: RETRY_TIMEOUT,
            ..RetryConfig::default()
        })
        // Not every compatible server has the request for several deletions.
        .with_disable_bulk_delete(true);
    for (name, value) in
        variables.iter().filter(|(name, value)| name.starts_with("AWS_") && !value.is_empty())
    {
        if let Ok(key) = name.to_ascii_lowercase().parse() {
            builder = builder.with_config(key, value);
        }
    }
    let has = |key| builder.get_config_value(&key).is_some();
    let has_credentials = has(Key::AccessKeyId)
        || has(Key::SecretAccessKey)
        || (has(Key::WebIdentityTokenFile) && has(Key::RoleArn))
        || has(Key::ContainerCredentialsRelativeUri)
        || (has(Key::ContainerCredentialsFullUri) && has(Key::ContainerAuthorizationTokenFile));
    if !has_credentials
        && !variable("AWS_EC2_METADATA_DISABLED").is_some_and(|value| value.eq_ignore_ascii_case("false"))
    {
        return Err(Problem::usage("no credentials for S3; nothing was changed").with_hint(
            "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_EC2_METADATA_DISABLED=false to use the instance's role; AWS_PROFILE and ~/.aws are not read",
        ));
    }
    if let Some(endpoint) = variable("AWS_EC2_METADATA_SERVICE_ENDPOINT") {
        builder = builder.with_metadata_endpoint(endpoint.trim_end_matches('/'));
    }
    // An http:// endpoint is as explicit as the library's AWS_ALLOW_HTTP.
    let is_plain = [Key::S3Endpoint, Key::Endpoint]
        .iter()
        .filter_map(|key| builder.get_config_value(key))
        .any(|url| url.starts_with("http://"));
    Ok(if is_plain { builder.with_allow_http(true) } else { builder })
}
