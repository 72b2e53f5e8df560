//! The zones of the emulated network: partitions, client placement and byte counts.

/// The state of a zone. Byte counts are UDP payload that was offered to the links between zones.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Zone {
    pub name: String,
    /// Whether the zone is cut off from all others.
    pub is_cut: bool,
    /// Whether new clients are placed here.
    pub has_clients: bool,
    /// Bytes sent to other zones.
    pub sent_bytes: u64,
    /// Bytes received from other zones.
    pub received_bytes: u64,
}

/// An index into [`Zones`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ZoneId(usize);

/// The route of one packet.
pub(crate) enum Path {
    Local,
    Remote,
    Cut,
}

#[derive(Debug, Default)]
pub(crate) struct Zones(Vec<Zone>);

impl Zones {
    /// Adds the zone if it is new.
    pub(crate) fn id(&mut self, name: &str) -> ZoneId {
        ZoneId(self.0.iter().position(|zone| zone.name == name).unwrap_or_else(|| {
            self.0.push(Zone { name: name.to_owned(), ..Zone::default() });
            self.0.len() - 1
        }))
    }

    pub(crate) fn place_clients(&mut self, name: &str) {
        self.id(name);
        self.0.iter_mut().for_each(|zone| zone.has_clients = zone.name == name);
    }

    pub(crate) fn of_clients(&self) -> ZoneId {
        ZoneId(self.0.iter().position(|zone| zone.has_clients).unwrap_or_default())
    }

    pub(crate) fn set_cut(&mut self, name: &str, is_cut: bool) {
        self.0.iter_mut().filter(|zone| zone.name == name).for_each(|zone| zone.is_cut = is_cut);
    }

    /// Chooses the path of a packet, and counts it if it crosses zones.
    pub(crate) fn route(&mut self, from: ZoneId, to: ZoneId, bytes: usize) -> Path {
        let Ok([from, to]) = self.0.get_disjoint_mut([from.0, to.0]) else { return Path::Local };
        if from.is_cut || to.is_cut {
            return Path::Cut;
        }
        from.sent_bytes += bytes as u64;
        to.received_bytes += bytes as u64;
        Path::Remote
    }

    pub(crate) fn list(&self) -> Vec<Zone> {
        self.0.clone()
    }
}
