//! Draws the token space, marking the partitions that are moving.

use dynamo_types::wire::cluster::{PartitionView, Phase};

/// Cells in a row.
const ROW: usize = 64;

/// Maximum rows. On a larger ring, each cell covers several partitions.
const ROWS_MAX: usize = 8;

/// Renders the ring in rows, followed by a legend. Empty if no partition is moving.
pub(super) fn strip(partitions: &[PartitionView]) -> Vec<String> {
    if partitions.iter().all(|partition| mark(partition) == SETTLED) {
        return Vec::new();
    }
    let each = partitions.len().div_ceil(ROW * ROWS_MAX).max(1);
    let cells: Vec<char> = partitions
        .chunks(each)
        // A cell shows its first moving partition, and is settled only if all of its partitions are.
        .map(|cell| cell.iter().map(mark).min_by_key(|mark| *mark == SETTLED).unwrap_or(SETTLED))
        .collect();
    let width = partitions.len().to_string().len();
    let rows = cells
        .chunks(ROW)
        .enumerate()
        .map(|(row, cells)| format!("{:>width$} {}", row * ROW * each, cells.iter().collect::<String>()));
    let cell = if each == 1 { String::new() } else { format!("; {each} partitions per cell") };
    let legend = format!("w waiting, j joint (streaming), h handed off, {SETTLED} not moving{cell}");
    rows.chain(std::iter::once(legend)).collect()
}

const SETTLED: char = '·';

fn mark(partition: &PartitionView) -> char {
    match (partition.phase, &partition.next) {
        (Phase::Old, Some(_)) => 'w',
        (Phase::Old, None) => SETTLED,
        (Phase::Joint, _) => 'j',
        (Phase::Handover, _) => 'h',
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;

    #[test]
    fn a_ring_at_rest_has_no_strip() {
        let mut ring = sample::ring();
        assert_eq!(strip(&ring.partitions)[0], "0 ·j······");
        ring.partitions[1] = ring.partitions[2].clone();
        assert_eq!(strip(&ring.partitions), Vec::<String>::new());
    }

    #[test]
    fn a_large_ring_is_drawn_on_few_rows() {
        let one = sample::ring().partitions;
        let mut partitions = vec![one[2].clone(); 65_536];
        partitions[65_535] = one[1].clone();
        let rows = strip(&partitions);
        assert_eq!(rows.len(), ROWS_MAX + 1);
        assert!(rows[ROWS_MAX - 1].ends_with("·j"), "{rows:?}");
        assert!(rows[ROWS_MAX].ends_with("128 partitions per cell"));
    }
}
