//! Bugs that random seeds have found, as scripts. A seed would stop reaching its bug when the core changes.
//!
//! A script for a bug of the core runs twice, and must end badly with the fix switched off.

mod checks;
mod fencing;
mod last_copies;
mod last_step;
mod leaving;
mod lost_members;
mod membership;
mod recovery;
mod repair;
mod requests;

use dynamo_core::flaws::Flaws;
use dynamo_core::interface::message::Body;
use dynamo_sim::Cluster;
use dynamo_sim::machine::name;
use dynamo_sim::setup::Setup;
use dynamo_types::id::OperationId;
use dynamo_types::wire::plan::Change;

const KEY: &str = "cart";

/// The spare node of [`with_spare`].
const JOINER: usize = 4;

/// The results of a script without and with a flaw.
pub(crate) fn sound_and_flawed<T>(
    setup: Setup,
    enable: fn(&mut Flaws),
    script: impl Fn(&mut Cluster) -> T,
) -> [T; 2] {
    let mut flawed = setup.clone();
    enable(&mut flawed.config.flaws);
    [setup, flawed].map(|setup| script(&mut Cluster::with_setup(setup)))
}

fn with_spare() -> Setup {
    Setup { spares: 1, ..Setup::of(3) }
}

/// Admits the spare node, with a weight that gives it every partition.
fn join(t: &mut Cluster) -> OperationId {
    t.change(1, vec![Change::Join { node: name("n4"), weight: 4, zone: None }]).unwrap()
}

fn owners(t: &Cluster) -> [usize; 3] {
    t.owners(KEY).try_into().unwrap()
}

pub(crate) fn is_replication(body: &Body) -> bool {
    matches!(body, Body::Replicate(_) | Body::ReplicateEncoded(_) | Body::AntiEntropy(_))
}

fn release_all(t: &mut Cluster) {
    t.hold(|_, _, _| false);
}
