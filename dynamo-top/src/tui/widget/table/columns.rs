//! Chooses which columns fit, and their widths.

/// A column definition. Widths are in terminal cells.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Column {
    /// Its words are joined by hyphens, because a single space separates columns.
    pub title: &'static str,
    pub width_min: u16,
    /// Zero hides the column.
    pub width_max: u16,
    pub is_right_aligned: bool,
    /// Higher values are dropped first; 0 stays longest.
    pub drop_order: u8,
}

impl Column {
    /// A left-aligned text column, which is dropped last.
    pub const fn text(title: &'static str, width_min: u16, width_max: u16) -> Self {
        Self { title, width_min, width_max, is_right_aligned: false, drop_order: 0 }
    }

    /// A right-aligned numeric column of fixed width.
    pub const fn numeric(title: &'static str, width: u16) -> Self {
        Self { title, width_min: width, width_max: width, is_right_aligned: true, drop_order: 1 }
    }

    /// Sets the drop order. Higher values are dropped first.
    #[must_use]
    pub const fn drop_order(mut self, drop_order: u8) -> Self {
        self.drop_order = drop_order;
        self
    }
}

/// The placement of a visible column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ColumnLayout {
    /// The index of its definition.
    pub column: usize,
    /// The space before it.
    pub gap: u16,
    /// Where that space begins.
    pub x: u16,
    pub width: u16,
}

/// Lays out the columns that fit in `width`. One space precedes each, or two if there is room.
pub(super) fn lay_out(columns: &[Column], width: u16) -> Vec<ColumnLayout> {
    let mut kept: Vec<usize> =
        (0..).zip(columns).filter(|(_, column)| column.width_max > 0).map(|(at, _)| at).collect();
    let min_width = |kept: &[usize]| -> usize {
        let widths = kept.iter().filter_map(|index| columns.get(*index));
        widths.map(|column| usize::from(column.width_min) + 1).sum::<usize>()
    };
    while min_width(&kept) > usize::from(width) && kept.len() > 1 {
        let drop_order = |index: &usize| columns.get(*index).map(|column| column.drop_order);
        // On a tie, drop the rightmost column.
        let Some(position) =
            (0..kept.len()).max_by_key(|position| (kept.get(*position).and_then(drop_order), *position))
        else {
            break;
        };
        kept.remove(position);
    }
    let spare = usize::from(width).saturating_sub(min_width(&kept));
    placed(columns, &kept, spare, width)
}

fn placed(columns: &[Column], kept: &[usize], spare: usize, width: u16) -> Vec<ColumnLayout> {
    let mut spare = u16::try_from(spare).unwrap_or(u16::MAX);
    // Wide gaps come with a margin on the right.
    let gaps = u16::try_from(kept.len()).unwrap_or(u16::MAX);
    let is_spaced = spare >= gaps;
    spare -= if is_spaced { gaps } else { 0 };
    let mut x = 0u16;
    let mut placement = Vec::new();
    for (position, index) in kept.iter().enumerate() {
        let Some(column) = columns.get(*index) else { continue };
        let remaining = kept.iter().skip(position).filter_map(|index| columns.get(*index));
        let growing = remaining.filter(|column| column.width_max > column.width_min).count();
        let share = spare.checked_div(u16::try_from(growing).unwrap_or(u16::MAX)).unwrap_or(0);
        let more = share.min(column.width_max.saturating_sub(column.width_min));
        spare -= more;
        let gap = if is_spaced && position > 0 { 2 } else { 1 };
        let columns_wide = (column.width_min + more).min(width.saturating_sub(x).saturating_sub(gap));
        placement.push(ColumnLayout { column: *index, gap, x, width: columns_wide });
        x = x.saturating_add(gap).saturating_add(columns_wide);
    }
    placement
}

#[cfg(test)]
mod tests {
    use super::*;

    const COLUMNS: [Column; 4] = [
        Column::text("NAME", 4, 10),
        Column::numeric("A", 3),
        Column::numeric("B", 3).drop_order(5),
        Column::text("BAR", 4, 20).drop_order(3),
    ];

    fn shown(width: u16) -> Vec<(usize, u16)> {
        lay_out(&COLUMNS, width).iter().map(|placement| (placement.column, placement.width)).collect()
    }

    #[test]
    fn drops_low_priority_columns_first() {
        assert_eq!(shown(18), [(0, 4), (1, 3), (2, 3), (3, 4)]);
        assert_eq!(shown(16), [(0, 5), (1, 3), (3, 5)]);
        assert_eq!(shown(13), [(0, 6), (1, 3)]);
        assert_eq!(shown(5), [(0, 4)]);
        assert_eq!(shown(3), [(0, 2)]);
        assert_eq!(shown(0), [(0, 0)]);
    }

    #[test]
    fn columns_grow_up_to_their_maximum() {
        assert_eq!(shown(100), [(0, 10), (1, 3), (2, 3), (3, 20)]);
    }
}
