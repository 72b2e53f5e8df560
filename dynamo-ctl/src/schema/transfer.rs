//! The limits on transfers.

use dynamo_types::wire::cluster::TransferLimits;

use crate::prelude::*;

/// The limits in one line.
pub(crate) fn limits_line(limits: TransferLimits) -> String {
    let bytes = match limits.bytes_per_second {
        0 => "no rate limit".to_owned(),
        bytes => format!("up to {}/s into each node", format_bytes(bytes)),
    };
    let concurrent = count(limits.partitions_at_once.into(), "partition");
    let paused = if limits.is_paused { "; paused" } else { "" };
    format!("{bytes}, {concurrent} at once in the cluster{paused}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_one_line() {
        let limits = TransferLimits { bytes_per_second: 0, partitions_at_once: 1, is_paused: false };
        assert_eq!(limits_line(limits), "no rate limit, 1 partition at once in the cluster");
        let limits = TransferLimits { bytes_per_second: 20 << 20, partitions_at_once: 4, is_paused: true };
        assert_eq!(
            limits_line(limits),
            "up to 20.0MiB/s into each node, 4 partitions at once in the cluster; paused"
        );
    }
}
