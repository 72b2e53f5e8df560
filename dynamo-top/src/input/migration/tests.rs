//! `samples.txt` has responses as releases 0.1 to 0.3 encoded them: the protocol, the field of a line, and hex digits.

use std::net::SocketAddr;

use dynamo_types::id::NodeId;
use dynamo_types::wire::node::{NodeReport, PeerLink};
use dynamo_types::wire::status::Liveness;

use super::*;
use crate::input::poller::Response;

#[test]
fn every_sample_is_read_whole() {
    for line in include_str!("samples.txt").lines() {
        let [protocol, field, digits] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let protocol = Protocol::numbered(protocol.parse().unwrap());
        let byte = |at: usize| u8::from_str_radix(&digits[at..at + 2], 16).unwrap();
        let bytes: Vec<u8> = (0..digits.len()).step_by(2).map(byte).collect();
        let read = |bytes: &[u8]| match field {
            "seen" => decode_seen(protocol, bytes).map(|report| vec![report]),
            _ => decode_reports(protocol, bytes),
        };
        let reports = read(&bytes).unwrap_or_else(|error| panic!("{error}: {line}"));
        assert!(
            field == "seen"
                || matches!(&reports[..], [Report::Settings(config)] if config.background.is_some())
        );
        assert!(read(&bytes[..bytes.len() - 1]).is_err(), "{line}");
        assert!(read(&[&bytes[..], &[0]].concat()).is_err(), "{line}");
    }
}

#[test]
fn a_status_gets_the_recent_measurements_of_its_node() {
    let address = |port| SocketAddr::from(([127, 0, 0, 1], port));
    let with_link = |set: fn(&mut PeerLink)| {
        let mut link = PeerLink::new(NodeId(2), "node-2".into());
        set(&mut link);
        let mut report = Box::<NodeReport>::default();
        report.peers = vec![link];
        report
    };
    let mut measured = with_link(|link| link.rtt_us = Some(420));
    measured.descriptors_open = Some(4_090);
    let mut measurements = Measurements::default();
    measurements.complete(&mut Response::new(1_000, address(1), Ok(vec![Report::Node(measured)])));

    let mut status_at = |at_ms, port| {
        let status = with_link(|link| link.liveness = Liveness::Down);
        let mut response = Response::new(at_ms, address(port), Ok(vec![Report::Status(status)]));
        measurements.complete(&mut response);
        let [Report::Status(status)] = response.reports() else { panic!("{response:?}") };
        status.clone()
    };
    let joined = status_at(2_000, 1);
    assert!(joined.is_measured());
    assert_eq!(joined.descriptors_open, Some(4_090));
    assert_eq!((joined.peers[0].rtt_us, joined.peers[0].liveness), (Some(420), Liveness::Down));
    assert!(!status_at(2_000, 2).is_measured(), "another node");
    assert!(!status_at(100_000, 1).is_measured(), "outdated");
}
