//! A sum since the start, and over the last minute.

const SLOT_MS: u64 = 5_000;

/// Complete slots in the recent window, and in the one for current rates. Both include the running slot too.
pub(super) const RECENT: u64 = 12;
pub(super) const CURRENT: u64 = 1;

#[derive(Debug, Clone, Copy)]
pub(super) struct Moment {
    pub(super) uptime_ms: u64,
    pub(super) wall_ms: u64,
}

impl Moment {
    pub(super) fn slot(self) -> u64 {
        self.uptime_ms / SLOT_MS
    }

    /// The time that [`Window::sum`] covers.
    pub(super) fn span_ms(self, slots: u64) -> u64 {
        (self.uptime_ms - self.slot().saturating_sub(slots) * SLOT_MS).max(1)
    }
}

pub(super) trait Sum: Default + Clone {
    fn add(&mut self, other: &Self);
}

impl Sum for u64 {
    fn add(&mut self, other: &Self) {
        *self += other;
    }
}

#[derive(Debug, Default)]
pub(super) struct Window<T> {
    pub(super) total: T,
    pub(super) last_ms: u64,
    slots: Vec<(u64, T)>,
}

impl<T: Sum> Window<T> {
    pub(super) fn add(&mut self, value: &T, now: Moment) {
        self.total.add(value);
        self.last_ms = now.wall_ms;
        self.add_to(now.slot(), value);
    }

    pub(super) fn absorb(&mut self, other: &Self) {
        self.total.add(&other.total);
        self.last_ms = self.last_ms.max(other.last_ms);
        other.slots.iter().for_each(|(slot, value)| self.add_to(*slot, value));
    }

    fn add_to(&mut self, slot: u64, value: &T) {
        if let Some((_, sum)) = self.slots.iter_mut().find(|(known, _)| *known == slot) {
            return sum.add(value);
        }
        self.slots.push((slot, value.clone()));
        let newest = self.slots.iter().map(|(slot, _)| *slot).max().unwrap_or(slot);
        self.slots.retain(|(slot, _)| slot + RECENT >= newest);
    }

    pub(super) fn sum(&self, slots: u64, now: Moment) -> T {
        let mut sum = T::default();
        self.slots
            .iter()
            .filter(|(slot, _)| slot + slots >= now.slot())
            .for_each(|(_, value)| sum.add(value));
        sum
    }
}
