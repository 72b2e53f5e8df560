//! More writes than the links between three sites can carry at once. Each should succeed or be refused.

use std::ops::Range;
use std::time::Duration;

use clap::ValueEnum;
use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep};

use crate::BoxError;
use crate::data::Values;
use crate::options::Locations;
use crate::report::row;
use crate::scenario::open_loop::{Pool, Sample, every, intermittently, send, slowest};
use crate::scenario::traffic::set;
use crate::system::dev::DevCluster;

const BATCH: u32 = 180;
const LENGTH: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Burst {
    /// 180 SETs of 50 kB at once, on idle links of 20 Mbit/s.
    Simultaneous,
    /// 720 SETs of 10 kB, evenly over 10 s, on links of 2 Mbit/s.
    Even,
    /// The same SETs in four batches.
    Batches,
    /// Like even, while each node is stopped for 0.6 s per second, staggered.
    AllPause,
    /// Like even, while the clients' node is stopped for 2 s in every 2.5 s.
    GatewayPauses,
}

impl Burst {
    /// Prints one row.
    pub(super) async fn measure(
        self,
        name: &str,
        locations: &Locations,
        warm_up: Duration,
    ) -> Result<Vec<Sample>, BoxError> {
        let (count, kilobytes, megabits) =
            if self == Self::Simultaneous { (BATCH, 50, 20) } else { (4 * BATCH, 10, 2) };
        let directory = locations.scratch()?;
        let line = format!("--zones 3 --partitions 16 --latency 20ms --bandwidth {megabits}Mbit");
        let arguments: Vec<&str> = line.split(' ').collect();
        let cluster = DevCluster::start(&locations.programs()?, directory.path(), &arguments).await?;
        let [_, redis] = cluster.gateways(1)?;
        // A node closes all its connections after a long pause.
        let connections = if self == Self::GatewayPauses { 0 } else { count as usize };
        let pool = Pool::open(redis, connections).await?;
        let values = Values::new(kilobytes * 1000);
        let write = |number| pool.send(set(number, &values.get(number)));

        // Creates the bucket, opens the congestion windows, and lets the links drain.
        write(usize::MAX).await?;
        let light = every(Duration::from_millis(100), Instant::now()..Instant::now() + warm_up);
        send(light, |number| write(count as usize + number)).await;
        sleep(Duration::from_millis(200)).await;

        let began = Instant::now();
        let at_once = if matches!(self, Self::Simultaneous | Self::Batches) { BATCH } else { 1 };
        let times = (0..count).map(|number| began + LENGTH * (number - number % at_once) / count);
        let (paused, samples) = tokio::join!(self.pause(&cluster, began..began + LENGTH), send(times, write));
        paused?;
        let failed = samples.iter().filter(|sample| sample.error.is_some());
        let (unknown, refused): (Vec<_>, Vec<_>) = failed.partition(|sample| sample.is_unknown);
        row(&[
            name.to_owned(),
            format!("{count} of {kilobytes} kB"),
            format!("{megabits} Mbit/s"),
            (samples.len() - refused.len() - unknown.len()).to_string(),
            refused.len().to_string(),
            unknown.len().to_string(),
            slowest(&samples),
        ]);
        Ok(samples)
    }

    async fn pause(self, cluster: &DevCluster, period: Range<Instant>) -> Result<(), BoxError> {
        let ms = Duration::from_millis;
        let (nodes, length, interval) = match self {
            Self::AllPause => (3, ms(600), ms(1000)),
            Self::GatewayPauses => (1, ms(2000), ms(2500)),
            Self::Simultaneous | Self::Even | Self::Batches => return Ok(()),
        };
        let pauses = (0..nodes).map(|index| {
            let period = period.start + interval * index / nodes..period.end;
            intermittently((length, interval), period, move || cluster.freeze(index as usize + 1))
        });
        try_join_all(pauses).await.map(drop)
    }
}
