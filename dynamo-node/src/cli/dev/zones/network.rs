//! The relay of a running development cluster, and the requests that change it.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use dynamo_relay::{Link, Node, Relay};
use dynamo_types::id::Name;
use tokio::net::UnixListener;

use super::control::{self, Reply, Request, State, ZoneState};
use super::zone_of;
use crate::cli::dev::error::DevError;
use crate::cli::dev::layout::{Layout, NodeDir};
use crate::config::Config;

/// The network between the zones. It runs until the runtime ends, so that stopping nodes still reach each other.
pub(in crate::cli::dev) struct Network {
    layout: Layout,
    link: Link,
    relay: Relay,
    /// The zone of each node behind the relay, by the node's number.
    nodes: Mutex<BTreeMap<usize, Name>>,
}

impl Network {
    /// Puts every configured node behind a relay, including those that `dev --join` runs. No zone is cut off.
    pub(in crate::cli::dev) fn start(layout: &Layout, link: Link) -> Result<Arc<Self>, DevError> {
        let first = layout.node(1).read_config().map_or_else(|_| zone_of(1, 1), |config| config.zone);
        let relay = Relay::start(link, first.as_str())
            .map_err(|source| DevError::System { verb: "start the relay", source })?;
        let network = Arc::new(Self { layout: layout.clone(), link, relay, nodes: Mutex::default() });
        for node in layout.nodes()?.iter().filter(|node| node.config().exists()) {
            network.attach(node)?;
        }
        tokio::spawn(Arc::clone(&network).serve(control::listen(layout)?));
        Ok(network)
    }

    pub(in crate::cli::dev) fn state(&self) -> State {
        let nodes = self.nodes();
        let zones = self.relay.zones().into_iter().map(|zone| {
            let members = nodes.iter().filter(|(_, of_node)| of_node.as_str() == zone.name);
            ZoneState {
                nodes: members.map(|(number, _)| self.layout.node(*number).name()).collect(),
                name: zone.name,
                cut: zone.is_cut,
                clients: zone.has_clients,
                sent_bytes: zone.sent_bytes,
                received_bytes: zone.received_bytes,
            }
        });
        let Link { latency, bits_per_second, loss_ppm } = self.link;
        let latency_ms = latency.as_millis().try_into().unwrap_or(u64::MAX);
        State { latency_ms, bits_per_second, loss_ppm, zones: zones.collect() }
    }

    async fn serve(self: Arc<Self>, listener: UnixListener) {
        loop {
            let Ok((mut stream, _)) = listener.accept().await else {
                // The process is out of file descriptors; retrying at once would spin.
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            };
            let network = Arc::clone(&self);
            tokio::spawn(async move {
                let reply = match control::receive(&mut stream).await {
                    Ok(request) => network.apply(&request),
                    Err(error) => {
                        Err(format!("the running `dynamo-node dev` cannot read the request: {error}"))
                    }
                };
                // The client may have disconnected.
                let _ = control::send(&mut stream, &reply).await;
            });
        }
    }

    fn apply(&self, request: &Request) -> Reply {
        match request {
            Request::Show => {}
            Request::Cut(zone) => self.relay.set_cut(self.known(zone)?, true),
            Request::Heal(Some(zone)) => self.relay.set_cut(self.known(zone)?, false),
            Request::Heal(None) => {
                self.relay.zones().iter().for_each(|zone| self.relay.set_cut(&zone.name, false));
            }
            Request::PlaceClients(zone) => self.relay.place_clients(self.known(zone)?),
            Request::Attach(number) => {
                self.attach(&self.layout.node(*number)).map_err(|error| error.to_string())?;
            }
        }
        Ok(self.state())
    }

    fn known<'a>(&self, zone: &'a Name) -> Result<&'a str, String> {
        let names: Vec<String> = self.relay.zones().into_iter().map(|zone| zone.name).collect();
        if names.iter().any(|name| name == zone.as_str()) {
            return Ok(zone.as_str());
        }
        Err(format!("there is no zone `{zone}`, so nothing changed; the zones are {}", names.join(", ")))
    }

    fn attach(&self, node: &NodeDir) -> Result<(), DevError> {
        let Config { listen, zone, .. } = node.read_config()?;
        let advertised = node.address().unwrap_or(listen);
        let attached = self.relay.attach(&Node { advertised, listen, zone: zone.to_string() });
        attached.map_err(|error| match error.kind() {
            io::ErrorKind::AddrInUse => DevError::PortTaken { address: advertised },
            _ => DevError::InvalidFile {
                path: node.config(),
                reason: format!("the relay cannot forward `advertise` to `listen`: {error}"),
            },
        })?;
        self.nodes().insert(node.number, zone);
        Ok(())
    }

    fn nodes(&self) -> MutexGuard<'_, BTreeMap<usize, Name>> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
