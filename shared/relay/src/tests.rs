use std::net::UdpSocket;
use std::time::{Duration, Instant};

use super::*;

/// A node or a client.
struct Host {
    socket: UdpSocket,
    address: SocketAddr,
}

impl Host {
    fn client() -> Self {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        socket.set_read_timeout(Some(Duration::from_mins(1))).unwrap();
        Self { address: socket.local_addr().unwrap(), socket }
    }

    fn node(relay: &Relay, zone: &str) -> Self {
        let Self { socket, address: listen } = Self::client();
        // Another process may take a port between the probe and the relay's bind.
        let mut free = std::iter::repeat_with(|| Self::client().address).take(100);
        let attach = |&advertised: &_| relay.attach(&Node { advertised, listen, zone: zone.into() }).is_ok();
        Self { socket, address: free.find(attach).unwrap() }
    }

    fn send(&self, text: &str, to: SocketAddr) {
        self.socket.send_to(text.as_bytes(), to).unwrap();
    }

    fn receive(&self) -> (String, SocketAddr) {
        let mut buffer = [0; 100];
        let (bytes, from) = self.socket.recv_from(&mut buffer).unwrap();
        (String::from_utf8(buffer[..bytes].to_vec()).unwrap(), from)
    }
}

fn traffic(relay: &Relay) -> Vec<(u64, u64)> {
    relay.zones().iter().map(|zone| (zone.sent_bytes, zone.received_bytes)).collect()
}

#[test]
fn packets_between_zones_are_delayed_counted_and_stay_in_order() {
    let latency = Duration::from_millis(30);
    let relay = Relay::start(latency, "a").unwrap();
    let [one, other] = ["a", "b"].map(|zone| Host::node(&relay, zone));
    let sent = Instant::now();
    (100..200).for_each(|number| one.send(&number.to_string(), other.address));
    for number in 100..200 {
        assert_eq!(other.receive(), (number.to_string(), one.address));
        assert!(sent.elapsed() >= latency);
    }
    assert_eq!(traffic(&relay), [(300, 0), (0, 300)]);
}

#[test]
fn a_link_can_change_while_the_relay_runs() {
    let relay = Relay::start(Duration::ZERO, "a").unwrap();
    let [a, b, also_b] = ["a", "b", "b"].map(|zone| Host::node(&relay, zone));
    relay.set_link(Link { loss_ppm: 1_000_000, ..Link::default() });
    a.send("lost", b.address);
    also_b.send("inside", b.address);
    assert_eq!(b.receive().0, "inside");
    relay.set_link(Link::default());
    a.send("healed", b.address);
    assert_eq!(b.receive().0, "healed");
}

#[test]
fn a_cut_drops_only_packets_that_cross_its_border() {
    let relay = Relay::start(Duration::ZERO, "a").unwrap();
    let [a, b, c, also_c] = ["a", "b", "c", "c"].map(|zone| Host::node(&relay, zone));
    relay.set_cut("c", true);
    a.send("lost", c.address);
    also_c.send("inside", c.address);
    assert_eq!(c.receive().0, "inside");
    c.send("lost", a.address);
    b.send("outside", a.address);
    assert_eq!(a.receive().0, "outside");
    relay.set_cut("c", false);
    a.send("healed", c.address);
    assert_eq!(c.receive().0, "healed");
}

#[test]
fn a_client_gets_replies_and_stays_in_the_zone_where_it_started() {
    let relay = Relay::start(Duration::ZERO, "a").unwrap();
    let node = Host::node(&relay, "b");
    let exchange = |client: &Host| {
        client.send("ping", node.address);
        node.send("reply", node.receive().1);
        assert_eq!(client.receive(), ("reply".into(), node.address));
    };
    let early = Host::client();
    let late = Host::client();
    exchange(&early);
    relay.place_clients("b");
    exchange(&late);
    exchange(&early);
    assert_eq!(traffic(&relay), [(8, 10), (10, 8)]);
}

#[test]
fn short_lived_clients_do_not_displace_an_active_one() {
    let relay = Relay::start(Duration::ZERO, "a").unwrap();
    let node = Host::node(&relay, "a");
    let active = Host::client();
    let seen_as = |client: &Host| {
        client.send("", node.address);
        node.receive().1
    };
    let first = seen_as(&active);
    for _ in 0..600 {
        seen_as(&Host::client());
        assert_eq!(seen_as(&active), first);
    }
}

#[test]
fn a_node_can_move_to_another_port() {
    let relay = Relay::start(Duration::ZERO, "a").unwrap();
    let advertised = Host::node(&relay, "a").address;
    let moved = Host::client();
    relay.attach(&Node { advertised, listen: moved.address, zone: "a".into() }).unwrap();
    Host::client().send("hello", advertised);
    assert_eq!(moved.receive().0, "hello");
}

#[test]
fn wildcard_addresses_and_loops_are_refused() {
    let relay = Relay::start(Duration::ZERO, "a").unwrap();
    let node = Host::node(&relay, "a").address;
    let own = Host::client();
    let wildcard = SocketAddr::from(([0; 4], own.address.port()));
    let own = own.address;
    for (advertised, listen) in [(wildcard, own), (own, wildcard), (own, own), (own, node)] {
        let refused = relay.attach(&Node { advertised, listen, zone: "a".into() }).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::InvalidInput, "{advertised} for {listen}");
    }
}
