//! The subcommands that show and change the network of a running development cluster.

use std::io::Write;

use super::control::{self, Request, State};
use crate::cli::dev::args::{DevArgs, ZoneCommand};
use crate::cli::dev::error::DevError;
use crate::cli::dev::layout::Layout;
use crate::cli::dev::manifest::Manifest;

/// Runs the subcommand, and prints the resulting state.
pub(in crate::cli::dev) async fn run(args: &DevArgs, command: &ZoneCommand) -> Result<(), DevError> {
    let only_selects_a_cluster = DevArgs {
        dir: args.dir.clone(),
        name: args.name.clone(),
        command: args.command.clone(),
        ..DevArgs::default()
    };
    if *args != only_selects_a_cluster {
        return Err(DevError::Usage("only --dir and --name can be combined with a subcommand".to_owned()));
    }
    let layout = Layout::of(args)?;
    let directory = layout.directory.clone();
    match Manifest::read(&layout)? {
        None => return Err(DevError::NoCluster { directory }),
        Some(Manifest { zones: None, .. }) => return Err(DevError::NoZones { directory }),
        Some(_) => {}
    }
    let request = match command {
        ZoneCommand::Cut { zone } => Request::Cut(zone.clone()),
        ZoneCommand::Heal { zone } => Request::Heal(zone.clone()),
        ZoneCommand::Clients { zone } => Request::PlaceClients(zone.clone()),
        ZoneCommand::Zones { .. } => Request::Show,
    };
    let state = control::call(&layout, &request).await?;
    let text = match command {
        ZoneCommand::Zones { json: true } => serde_json::json!(state).to_string(),
        _ => table(&state),
    };
    // A closed pipe is not an error.
    let _ = writeln!(std::io::stdout(), "{text}");
    Ok(())
}

fn table(state: &State) -> String {
    let width = state.zones.iter().map(|zone| zone.name.len()).fold("ZONE".len(), usize::max);
    let row = |[zone, link, sent, received, nodes]: [&str; 5]| {
        format!("{zone:width$}  {link:9}  {sent:>10}  {received:>10}  {nodes}")
    };
    let mut lines = vec![row(["ZONE", "STATE", "SENT", "RECEIVED", "NODES"])];
    for zone in &state.zones {
        let link = if zone.cut { "cut off" } else { "connected" };
        let sent = megabytes(zone.sent_bytes);
        let received = megabytes(zone.received_bytes);
        lines.push(row([&zone.name, link, &sent, &received, &zone.nodes.join(", ")]));
    }
    lines.push(String::new());
    lines.push(state.summary());
    lines.join("\n")
}

fn megabytes(bytes: u64) -> String {
    format!("{}.{:02} MB", bytes / 1_000_000, bytes % 1_000_000 / 10_000)
}

impl State {
    /// Describes the links and the clients' zone.
    pub(in crate::cli::dev) fn summary(&self) -> String {
        let clients = self.zones.iter().find(|zone| zone.clients).map_or("", |zone| &zone.name);
        let bandwidth = match self.bits_per_second {
            0 => String::new(),
            bits if bits % 1_000_000 == 0 => format!(" Bandwidth: {} Mbit/s.", bits / 1_000_000),
            bits => format!(" Bandwidth: {} kbit/s.", bits / 1_000),
        };
        let percent = f64::from(self.loss_ppm) / 10_000.0;
        let loss = if self.loss_ppm == 0 { String::new() } else { format!(" Loss: {percent}%.") };
        format!(
            "Latency between zones: {} ms one way, {} ms round trip.{bandwidth}{loss}\n\
             New tools and QUIC clients are in zone {clients}. HTTP and Redis clients are in the zone of their node.",
            self.latency_ms,
            self.latency_ms * 2,
        )
    }
}
