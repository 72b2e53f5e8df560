//! The options of a run whose zones are far apart.

use super::Options;
use crate::fault::Class;
use crate::rng::Rng;
use crate::wan::Wan;

impl Options {
    /// Adds latency between zones, and faults of whole zones.
    #[must_use]
    pub fn across_zones(mut self) -> Self {
        if self.setup.wan.is_some() {
            return self;
        }
        let mut rng = Rng::new(self.seed ^ 0x0020_9e5a);
        self.setup.wan = Some(Wan::draw(&mut rng));
        self.setup.zones = rng.pick(&[2, 3, 3, 3]);
        if self.setup.nodes == 5 && self.setup.spares < 3 && rng.chance(400) {
            self.setup.nodes = 6;
        }
        self.classes.extend([Class::ZoneCut, Class::ZoneCrash].into_iter().filter(|_| rng.chance(450)));
        if self.setup.zones == 3 && self.tolerates_a_loss() && rng.chance(450) {
            // The zone takes all the copies that W can spare.
            self.keep_disks();
            self.classes.push(Class::ZoneLoss);
        }
        self
    }
}
