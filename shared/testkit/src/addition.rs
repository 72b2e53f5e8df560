//! Creates the directory, certificate and configuration of an extra node for a running `dynamo-node dev`
//! cluster. The node stays pending until the test joins it.

use std::fs;
use std::net::{SocketAddr, UdpSocket};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use crate::lab::Home;
use crate::output::run;

/// Below the ephemeral range, so that the system does not reassign a stopped node's port before it restarts.
const FREE_PORTS: std::ops::Range<u16> = 10_240..32_000;

/// The number of port searches in this process.
static SEARCHES: AtomicUsize = AtomicUsize::new(0);

/// The distance between the starting ports of consecutive searches.
const SEARCH_STRIDE: usize = 32;

/// The settings of an extra node.
pub(crate) struct ExtraNode<'a> {
    /// The name in its certificate.
    pub(crate) name: &'a str,
    pub(crate) seeds: &'a [SocketAddr],
    /// `None` selects the default zone.
    pub(crate) zone: Option<&'a str>,
}

impl ExtraNode<'_> {
    /// Issues a certificate from the cluster's CA and writes the configuration. Returns the listen address.
    pub(crate) fn prepare(&self, home: &Home, directory: &Path, dir: &Path) -> SocketAddr {
        let mut ctl = home.command("dynamo-ctl");
        ctl.args(["cert", "issue", "--role", "node", "--name", self.name, "--dir"])
            .arg(directory.join("certificates"))
            .arg("--out")
            .arg(dir);
        run(ctl, b"").expect_code(0);
        let listen = free_address(self.seeds);
        fs::write(dir.join("node.toml"), self.file(listen)).expect("the folder was just made");
        listen
    }

    fn file(&self, listen: SocketAddr) -> String {
        let seeds: Vec<String> = self.seeds.iter().map(|seed| format!("\"{seed}\"")).collect();
        let zone = self.zone.map(|zone| format!("zone = \"{zone}\"\n")).unwrap_or_default();
        let (name, seeds) = (self.name, seeds.join(", "));
        format!(
            "listen = \"{listen}\"\n{zone}seeds = [{seeds}]\ndata_dir = \"data\"\npid_file = \"pid\"\n\n\
             [tls]\nca = \"ca.pem\"\ncert = \"{name}.pem\"\nkey = \"{name}.key\"\n"
        )
    }
}

/// A free loopback address that is not in `taken`.
pub(crate) fn free_address(taken: &[SocketAddr]) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], free_port(taken)))
}

/// A free port that is not in `taken`, which includes stopped nodes. The starting point varies by process and
/// by call, so that concurrent tests do not pick the same port.
fn free_port(taken: &[SocketAddr]) -> u16 {
    let begin = usize::try_from(std::process::id()).unwrap_or(0).wrapping_mul(97);
    let begin = begin.wrapping_add(SEARCHES.fetch_add(1, Relaxed).wrapping_mul(SEARCH_STRIDE));
    let is_free = |port: &u16| {
        taken.iter().all(|address| address.port() != *port)
            && UdpSocket::bind(("127.0.0.1", *port)).is_ok()
            && claim(*port)
    };
    let ports = FREE_PORTS.cycle().skip(begin % FREE_PORTS.len()).take(FREE_PORTS.len());
    ports.into_iter().find(is_free).expect("some port is free")
}

/// Claims a port until this process ends, as `dynamo-node dev` does.
fn claim(port: u16) -> bool {
    let name = net::SocketAddr::from_abstract_name(format!("dynamo-dev-udp-{port}"));
    name.and_then(|name| net::UnixDatagram::bind_addr(&name)).map(std::mem::forget).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_of_another_node_is_not_free() {
        let one = free_port(&[]);
        let other = free_port(&[SocketAddr::from(([127, 0, 0, 1], one))]);
        assert!(one != other && FREE_PORTS.contains(&one) && FREE_PORTS.contains(&other));
    }

    #[test]
    fn config_has_zone_seeds_and_relative_paths() {
        let seeds = [SocketAddr::from(([127, 0, 0, 1], 7700)), SocketAddr::from(([127, 0, 0, 1], 7701))];
        let file = ExtraNode { name: "node-4", seeds: &seeds, zone: Some("b") }.file(seeds[0]);
        for line in
            ["zone = \"b\"", "seeds = [\"127.0.0.1:7700\", \"127.0.0.1:7701\"]", "key = \"node-4.key\""]
        {
            assert!(file.lines().any(|known| known == line), "{file}");
        }
    }
}
