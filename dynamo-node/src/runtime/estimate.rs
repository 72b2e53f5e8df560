//! Estimates how long a plan takes. The core knows only the transfer limit, and not the size of a record.

use dynamo_types::wire::status::StoreStatus;

/// What one node typically receives at full speed.
const RECORDS_PER_SECOND: u128 = 25_000;
const BYTES_PER_SECOND: u128 = 30 << 20;

/// The milliseconds that a node needs to receive `bytes` of records, at the average record size of `store`.
pub(super) fn receive_ms(bytes: u64, store: &StoreStatus, max_percent: u8) -> u64 {
    let bytes = u128::from(bytes);
    let records = (bytes * u128::from(store.records)).checked_div(store.stored_bytes.into()).unwrap_or(0);
    let ms = (bytes * 1_000 / BYTES_PER_SECOND).max(records * 1_000 / RECORDS_PER_SECOND);
    u64::try_from(ms * 100 / u128::from(max_percent.max(1))).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_records_are_bound_by_their_count_and_large_ones_by_their_size() {
        let store = |stored_bytes| StoreStatus { records: 1, stored_bytes, ..StoreStatus::default() };
        assert_eq!(receive_ms(100_000_000, &store(100), 100), 40_000);
        assert_eq!(receive_ms(300 << 20, &store(1 << 20), 100), 10_000);
        assert_eq!(receive_ms(300 << 20, &store(0), 50), 20_000);
    }
}
