//! Creates the directory, certificate and configuration of an extra node for a running `dynamo-node dev`
//! cluster. The node stays pending until the test joins it.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use crate::lab::Home;
use crate::network::free_address;
use crate::output::run;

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
        let listen = free_address();
        fs::write(dir.join("node.toml"), self.file(listen)).expect("the folder was just made");
        listen
    }

    fn file(&self, listen: SocketAddr) -> String {
        let seeds: Vec<String> = self.seeds.iter().map(|seed| format!("\"{seed}\"")).collect();
        let zone = self.zone.map_or_default(|zone| format!("zone = \"{zone}\"\n"));
        let name = self.name;
        let seeds = seeds.join(", ");
        format!(
            "listen = \"{listen}\"\n{zone}seeds = [{seeds}]\ndata_dir = \"data\"\npid_file = \"pid\"\n\n\
             [tls]\nca = \"ca.pem\"\ncert = \"{name}.pem\"\nkey = \"{name}.key\"\n"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
