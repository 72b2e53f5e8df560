//! Local quorums (rule P20). Nodes are numbered site by site, so the first site has nodes 1 to 3.

mod changes;
mod failover;
mod requests;

use dynamo_core::flaws::Flaws;
use dynamo_sim::Cluster;
use dynamo_sim::check::Check;
use dynamo_sim::options::{Options, Presets};
use dynamo_sim::run::run;
use dynamo_sim::scenario::{RequestOptions, values};
use dynamo_sim::setup::Setup;
use dynamo_sim::trace::Trace;
use dynamo_sim::wan::Wan;

use crate::regressions::sound_and_flawed;

const KEY: &str = "cart";

const LAYOUTS: [&[usize]; 2] = [&[3, 3], &[3, 3, 3]];

/// Sites on one LAN, so that only their zones tell them apart.
fn near(members: &[usize], spares: &[usize]) -> Setup {
    Setup { has_updates: true, ..Setup::of(0) }.in_sites(members, spares).with_purging()
}

/// Sites that are 80 ms apart.
fn far(members: &[usize], spares: &[usize]) -> Setup {
    Setup {
        wan: Some(Wan { latencies_us: [40_000; 3], bytes_per_second: 12_500_000 }),
        ..near(members, spares)
    }
}

/// Asserts that a script ends well with two and three sites, and badly with the flaw.
#[track_caller]
fn assert_catches(enable: fn(&mut Flaws), ends_well: impl Fn(&mut Cluster) -> bool) {
    for members in LAYOUTS {
        assert_eq!(sound_and_flawed(near(members, &[]), enable, &ends_well), [true, false], "{members:?}");
    }
}

/// Whether a read succeeds without the value.
fn misses(t: &mut Cluster, node: usize, value: &str) -> bool {
    t.node(node)
        .read(KEY, &RequestOptions::default())
        .is_ok_and(|got| !values(&got).contains(&value.to_owned()))
}

fn assert_passes(options: Options) {
    let report = run(options, Trace::default());
    assert!(report.violations.is_empty(), "{report}");
}

fn fails(check: Check, mut options: Options, enable: fn(&mut Flaws)) -> bool {
    enable(&mut options.setup.config.flaws);
    run(options, Trace::default()).violations.iter().any(|violation| violation.check == check)
}

#[test]
#[ignore = "slow"]
fn the_first_seeds_pass() {
    (0..20)
        .map(|seed| Options::draw(seed, Presets { sites: true, ..Presets::default() }))
        .for_each(assert_passes);
}

#[test]
#[ignore = "slow"]
fn the_raced_writes_of_a_site_have_one_order() {
    let [two, three] = LAYOUTS;
    for (members, latency_us) in [(&[3][..], 500), (two, 500), (two, 40_000), (three, 40_000)] {
        let options = |seed| Options::with_races_in_sites(seed, members, latency_us);
        let seed = (0..100)
            .find(|&seed| fails(Check::OneOrder, options(seed), |flaws| flaws.puts_skip_queue = true));
        assert_passes(options(seed.unwrap()));
    }
}

#[test]
#[ignore = "slow"]
fn a_full_link_refuses_no_plain_write() {
    for options in LAYOUTS.map(|members| Options::with_burst_in_sites(0, members)) {
        assert_passes(options.clone());
        assert!(fails(Check::Recovery, options, |flaws| flaws.refuses_for_remote_backlog = true));
    }
}
