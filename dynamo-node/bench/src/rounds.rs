//! `dynamo-bench` without a subcommand: short turns of single workloads, on small stores.

use crate::BoxError;
use crate::cost::Cost;
use crate::load::{self, Turn};
use crate::options::{Options, SystemKind};
use crate::report::{BEFORE, Report};
use crate::system::System;
use crate::workload::Cell;

/// Runs the selected benchmarks, and prints each cell as it completes.
pub(crate) async fn measure(options: &Options) -> Result<(), BoxError> {
    let directory = options.locations.scratch()?;
    // Must be dropped before their directory.
    let mut systems = Vec::new();
    for &kind in &options.systems {
        systems.extend(System::start(kind, &options.locations.programs()?, directory.path()).await?);
        if let (SystemKind::Dynamo, Some(before)) = (kind, &options.before)
            && let Some(mut system) = System::start(kind, before, &directory.path().join(BEFORE)).await?
        {
            system.name = BEFORE.into();
            systems.push(system);
        }
    }
    let report = Report::begin(options, &systems);
    for (number, cell) in (0..).zip(options.cells()) {
        for system in systems.iter_mut().filter(|system| system.runs(cell.workload)) {
            system.prepare(cell).await?;
            Cost::when_idle(|| system.cost(), options.duration).await;
        }
        let turns = run_rounds(&mut systems, options, cell, number * options.rounds).await?;
        report.print_table(cell, &turns);
        report.print_contention(&turns);
    }
    Ok(())
}

/// Returns each system's turns, with its usage until it was idle again.
async fn run_rounds(
    systems: &mut [System],
    options: &Options,
    cell: Cell,
    first_turn: u32,
) -> Result<Vec<Vec<Turn>>, BoxError> {
    let mut turns = vec![Vec::new(); systems.len()];
    let mut order: Vec<_> = systems.iter_mut().zip(&mut turns).collect();
    order.retain(|(system, _)| system.runs(cell.workload));
    for round in 0..options.rounds {
        for (system, turns) in &mut order {
            let mut turn = load::run(system, cell, first_turn + round, options.duration, None).await?;
            let ended = system.cost();
            let later = Cost::when_idle(|| system.cost(), options.duration).await.since(ended);
            turn.used.cpu += later.cpu;
            turn.used.written_bytes += later.written_bytes;
            turns.push(turn);
        }
        // No system should always run after the same one.
        order.reverse();
    }
    Ok(turns)
}
