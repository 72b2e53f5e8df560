//! The syntax of a node address.

/// Whether `text` has the form `host:port`. Does not resolve the host.
pub fn is_written_well(text: &str) -> bool {
    let Some((host, port)) = text.rsplit_once(':') else { return false };
    let is_in_brackets = host.starts_with('[') && host.ends_with(']');
    let is_host = !host.is_empty() && (is_in_brackets || !host.contains(':'));
    is_host && port.parse::<u16>().is_ok_and(|port| port > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_has_a_host_and_a_port() {
        for good in ["n1.example:7400", "127.0.0.1:1", "[::1]:7400"] {
            assert!(is_written_well(good), "{good}");
        }
        for bad in ["", "n1", "127.0.0.1", ":7400", "n1:", "n1:0", "n1:70000", "n1:http", "::1", "::1:7400"] {
            assert!(!is_written_well(bad), "{bad}");
        }
    }
}
