//! Parses and resolves `host:port` addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use crate::error::ClientError;

/// How long to wait for the remaining lookups after the first one succeeds.
const LOOKUP_GRACE: Duration = Duration::from_millis(300);

/// The timeout for all lookups, equal to the default request timeout.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

/// Resolves `host:port` strings to socket addresses, in order and without duplicates.
///
/// Lookups run concurrently. Once one succeeds, those that fail or are slow are skipped, because a profile
/// often lists nodes that are down.
pub async fn resolve(texts: &[String]) -> Result<Vec<SocketAddr>, ClientError> {
    resolve_within(texts, LOOKUP_TIMEOUT).await
}

/// Like [`resolve`], with a custom timeout.
pub(crate) async fn resolve_within(
    texts: &[String],
    limit: Duration,
) -> Result<Vec<SocketAddr>, ClientError> {
    let mut lookups = JoinSet::new();
    for (index, text) in texts.iter().cloned().enumerate() {
        lookups.spawn(async move { (index, resolve_one(&text).await) });
    }
    let mut found = BTreeMap::new();
    let mut errors = BTreeMap::new();
    let mut until = Instant::now() + limit;
    while let Ok(Some(answer)) = timeout_at(until, lookups.join_next()).await {
        match answer {
            Ok((index, Ok(addresses))) => {
                found.insert(index, addresses);
                until = until.min(Instant::now() + LOOKUP_GRACE);
            }
            Ok((index, Err(error))) => {
                tracing::warn!(%error, "skipping an address");
                errors.insert(index, error);
            }
            Err(error) => tracing::debug!(%error, "DNS lookup task failed"),
        }
    }
    let mut seen = BTreeSet::new();
    let found: Vec<SocketAddr> =
        found.into_values().flatten().filter(|address| seen.insert(*address)).collect();
    match (found.is_empty(), errors.into_values().next(), texts.first()) {
        (false, ..) => Ok(found),
        (true, Some(error), _) => Err(error),
        (true, None, Some(text)) => Err(bad(text, format!("DNS lookup timed out after {limit:.1?}"))),
        (true, None, None) => Err(ClientError::NoAddress),
    }
}

async fn resolve_one(text: &str) -> Result<Vec<SocketAddr>, ClientError> {
    // An IP address needs no DNS lookup.
    if let Ok(address) = text.parse() {
        return Ok(vec![address]);
    }
    let found = tokio::net::lookup_host(text).await.map_err(|error| bad(text, error.to_string()))?;
    let addresses: Vec<SocketAddr> = found.collect();
    if addresses.is_empty() {
        Err(bad(text, "the host name has no address".to_owned()))
    } else {
        Ok(addresses)
    }
}

fn bad(text: &str, reason: String) -> ClientError {
    ClientError::BadAddress { address: text.to_owned(), reason }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn addresses_resolve_once_each_and_in_order() {
        let texts = ["127.0.0.1:2", "127.0.0.1:1", "127.0.0.1:2"].map(str::to_owned);
        let found = resolve(&texts).await.unwrap();
        assert_eq!(found, ["127.0.0.1:2".parse().unwrap(), "127.0.0.1:1".parse().unwrap()]);
    }

    #[tokio::test]
    async fn invalid_address_is_skipped_or_reported() {
        let texts = ["no port here".to_owned(), "127.0.0.1:1".to_owned()];
        assert_eq!(resolve(&texts).await.unwrap().len(), 1);
        let error = resolve(&texts[..1]).await.unwrap_err();
        assert!(matches!(error, ClientError::BadAddress { .. }), "{error}");
        assert!(matches!(resolve(&[]).await, Err(ClientError::NoAddress)));
    }
}
