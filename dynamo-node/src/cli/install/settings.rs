//! Writes a bundle's settings into the configuration file, and keeps everything else in it.

use std::net::{Ipv4Addr, SocketAddr};

use dynamo_setup::NodeBundle;
use dynamo_types::id::Name;
use toml_edit::{DocumentMut, Item, Table, TableLike, Value};

/// The text of the file with the bundle's settings. `data_dir` applies if the file has none.
pub(super) fn updated(text: &str, bundle: &NodeBundle, data_dir: &str) -> Result<String, String> {
    let mut document: DocumentMut =
        text.parse().map_err(|error: toml_edit::TomlError| error.message().to_owned())?;
    let top = document.as_table_mut();
    let port = bundle
        .address
        .rsplit(':')
        .next()
        .and_then(|port| port.parse().ok())
        .ok_or("the bundle's address has no port")?;
    let address = bundle.address.parse().unwrap_or(SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)));
    let listen = set_listen(top, "listen", address);
    if listen.ip().is_unspecified() {
        set(top, "advertise", bundle.address.as_str());
    } else {
        top.remove("advertise");
    }
    set(top, "seeds", bundle.seeds.iter().collect::<Value>());
    set(top, "zone", bundle.zone.as_str());
    top.entry("data_dir").or_insert(toml_edit::value(data_dir));
    top.entry("drain_ms").or_insert(toml_edit::value("2s"));
    let tls = table(top, "tls")?;
    for (key, file) in [("ca", "ca.pem"), ("cert", "node.pem"), ("key", "node.key")] {
        tls.entry(key).or_insert(toml_edit::value(file));
    }
    for (key, port) in [("http_listen", bundle.http_port), ("redis_listen", bundle.redis_port)] {
        match port {
            None => {}
            Some(0) => _ = table(top, "gateway")?.remove(key),
            Some(port) => _ = set_listen(table(top, "gateway")?, key, SocketAddr::new(listen.ip(), port)),
        }
    }
    if let Some(databases) = &bundle.databases {
        set(table(top, "gateway")?, "databases", databases.iter().map(Name::as_str).collect::<Value>());
    }
    Ok(document.to_string())
}

/// Keeps a wildcard address that the operator has chosen, as behind NAT. Returns the address that was set.
fn set_listen(table: &mut dyn TableLike, key: &str, wanted: SocketAddr) -> SocketAddr {
    let current = table.get(key).and_then(Item::as_str).and_then(|text| text.parse::<SocketAddr>().ok());
    let ip =
        current.map(|current| current.ip()).filter(std::net::IpAddr::is_unspecified).unwrap_or(wanted.ip());
    let address = SocketAddr::new(ip, wanted.port());
    set(table, key, address.to_string());
    address
}

fn table<'a>(top: &'a mut Table, name: &str) -> Result<&'a mut dyn TableLike, String> {
    top.entry(name)
        .or_insert(toml_edit::table())
        .as_table_like_mut()
        .ok_or_else(|| format!("`{name}` is not a table"))
}

/// Keeps the comments around the value.
fn set(table: &mut dyn TableLike, key: &str, value: impl Into<Value>) {
    let mut value = value.into();
    match table.get_mut(key).and_then(Item::as_value_mut) {
        Some(existing) => {
            *value.decor_mut() = existing.decor().clone();
            *existing = value;
        }
        None => _ = table.insert(key, Item::Value(value)),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::Config;

    const PACKAGED: &str = include_str!("../../../../shared/packaging/node.toml");

    fn install(text: &str, address: &str, redis_port: Option<u16>) -> (String, Config) {
        let (ca, certificate, key) = Default::default();
        let address = address.to_owned();
        let zone = "rack-1".parse().unwrap();
        let seeds = vec!["192.0.2.2:7400".to_owned()];
        let databases = redis_port.map(|_| vec!["sessions".parse().unwrap()]);
        let bundle =
            NodeBundle { address, zone, seeds, http_port: None, redis_port, databases, ca, certificate, key };
        let text = updated(text, &bundle, "/data").unwrap();
        assert_eq!(updated(&text, &bundle, "/other").unwrap(), text, "repeating it changes nothing");
        let config = Config::parse(&text, Path::new("node.toml")).unwrap();
        (text, config)
    }

    #[test]
    fn the_packaged_file_keeps_its_other_settings_and_comments() {
        let (text, config) = install(PACKAGED, "192.0.2.1:7400", Some(6380));
        assert!(
            PACKAGED.lines().filter(|line| line.starts_with('#')).all(|comment| text.contains(comment)),
            "{text}"
        );
        assert_eq!((config.listen.to_string(), config.advertise), ("192.0.2.1:7400".into(), None));
        assert_eq!(config.gateway.redis_listen.unwrap().to_string(), "192.0.2.1:6380");
        assert_eq!(config.gateway.databases, ["sessions".parse().unwrap()]);
        assert_eq!(
            (config.data_dir.to_str(), config.http.listen.unwrap().port()),
            (Some("/var/lib/dynamo"), 9107)
        );
        assert!(install(&text, "192.0.2.1:7400", None).1.gateway.redis_listen.is_some());
        assert!(install(&text, "192.0.2.1:7400", Some(0)).1.gateway.redis_listen.is_none());
    }

    #[test]
    fn a_host_name_or_a_wildcard_listener_is_advertised() {
        for (text, address) in [("", "a.example:7401"), ("listen = '0.0.0.0:7400'", "192.0.2.1:7401")] {
            let (_, config) = install(text, address, None);
            assert_eq!(
                (config.listen.to_string(), config.advertise.unwrap().to_string()),
                ("0.0.0.0:7401".into(), address.into())
            );
        }
    }
}
