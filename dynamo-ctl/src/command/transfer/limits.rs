//! `transfer limit`, `pause` and `resume`: throttle the transfers of ring changes.

use dynamo_types::wire::cluster::TransferLimits;

use crate::prelude::*;
use crate::schema::transfer::limits_line;
use crate::units::size;

/// Set the cluster's transfer limits with immediate effect, or show them.
///
/// The rate covers ring changes, rebuilds, hinted handoff and anti-entropy together. `cluster set` sets the pacing target and the share of time for all background work.
#[derive(Debug, Args)]
pub(super) struct TransferLimit {
    /// Maximum incoming rate per node; `none` for no limit.
    #[arg(long = "rate-bytes", value_name = "SIZE", value_parser = size_or_none)]
    bytes_per_second: Option<u64>,
    /// Maximum number of partitions moving at once, cluster-wide; at least 1.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..), allow_negative_numbers = true)]
    partitions: Option<u32>,
    /// Only show what the limits would be.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for TransferLimit {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &[
        "dynamo-ctl transfer limit",
        "dynamo-ctl transfer limit --rate-bytes 20MiB",
        "dynamo-ctl transfer limit --rate-bytes none --partitions 8",
    ];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let mut limits = members.view.limits;
        if self.bytes_per_second.is_none() && self.partitions.is_none() {
            return print(&mut app.output, limits, "");
        }
        limits.bytes_per_second = self.bytes_per_second.unwrap_or(limits.bytes_per_second);
        limits.partitions_at_once = self.partitions.unwrap_or(limits.partitions_at_once);
        let change =
            Command::Limit { bytes_per_second: self.bytes_per_second, partitions_at_once: self.partitions };
        set(app, &members, change, limits, self.dry_run).await
    }
}

/// A number of bytes, or zero for `none`.
fn size_or_none(text: &str) -> Result<u64, String> {
    if text == "none" {
        return Ok(0);
    }
    // Accept the `/s` suffix that the output uses.
    match size(text.trim_end_matches("/s"))? {
        0 => Err("must be greater than zero; use `none` for no limit, or `transfer pause` to pause".into()),
        bytes => Ok(bytes),
    }
}

/// Pause all transfers.
///
/// Data already copied is kept, and only fully copied partitions are handed off. Requests are not affected.
/// Continue with `transfer resume`.
#[derive(Debug, Args)]
pub(super) struct TransferPause {
    /// Only show what the limits would be.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for TransferPause {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &["dynamo-ctl transfer pause", "dynamo-ctl transfer pause --dry-run"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let limits = TransferLimits { is_paused: true, ..members.view.limits };
        set(app, &members, Command::Pause { pause: true }, limits, self.dry_run).await
    }
}

/// Resume transfers after `transfer pause`.
#[derive(Debug, Args)]
pub(super) struct TransferResume {
    /// Only show what the limits would be.
    #[arg(short = 'n', long)]
    dry_run: bool,
}

impl Subcommand for TransferResume {
    const EFFECT: Effect = Effect::changes::<NoItem>();
    const EXAMPLES: &[&str] = &["dynamo-ctl transfer resume", "dynamo-ctl transfer resume --dry-run"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let members = Members::find(app).await?;
        let limits = TransferLimits { is_paused: false, ..members.view.limits };
        set(app, &members, Command::Pause { pause: false }, limits, self.dry_run).await
    }
}

fn print(output: &mut Output, limits: TransferLimits, first: &str) -> Result<Exit, Stop> {
    output.summary("transfer-limits", limits, vec![format!("{first}{}", limits_line(limits))], "limits")?;
    Ok(Exit::Ok)
}

/// Applies the change unless this is a dry run, and prints the resulting limits.
async fn set(
    app: &mut App,
    members: &Members,
    change: Command,
    limits: TransferLimits,
    dry_run: bool,
) -> Result<Exit, Stop> {
    if dry_run {
        return print(&mut app.output, limits, "would be: ");
    }
    let Done::Set { .. } = members.command(app, &change, &["plan show", "op list"]).await? else {
        return Err(unexpected_response().into());
    };
    print(&mut app.output, limits, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_is_a_size_or_none() {
        assert_eq!(size_or_none("none"), Ok(0));
        assert_eq!(size_or_none("20MiB"), Ok(20 << 20));
        assert_eq!(size_or_none("1.0MiB/s"), Ok(1 << 20));
        assert!(size_or_none("0").is_err() && size_or_none("fast").is_err());
    }
}
