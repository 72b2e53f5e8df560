//! The options of a run whose zones are far apart.

use super::Options;
use crate::fault::Class;
use crate::rng::Rng;
use crate::wan::Wan;

impl Options {
    /// Adds latency between zones, and faults of whole zones.
    pub(super) fn draw_zones(&mut self, rng: &mut Rng) {
        self.setup.wan = Some(Wan::draw(rng));
        self.setup.zones = rng.pick(&[2, 3, 3, 3]);
        if self.setup.nodes == 5 && self.setup.spares < 3 && rng.chance(400) {
            self.setup.nodes = 6;
        }
        self.classes.extend([Class::ZoneCut, Class::ZoneCrash].into_iter().filter(|_| rng.chance(450)));
        if self.setup.zones == 3 && self.tolerates_a_loss() && rng.chance(450) {
            // The zone takes all the copies that W can spare.
            self.classes.retain(|class| !class.loses_data());
            self.classes.push(Class::ZoneLoss);
        }
    }
}
