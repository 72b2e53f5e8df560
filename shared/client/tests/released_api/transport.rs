//! The released types of `dynamo-transport`.

mod authority {
    use dynamo_transport::authority::{AuthorityError, Believed, Issued, Subject, Window};
    use dynamo_transport::identity::{Identity, NotAnIdentity};
    use dynamo_types::id::{Name, NodeId};
    use std::io;
    use std::path::PathBuf;

    released! { struct Window { not_before: u64, not_after: u64 }}
    released! { enum Subject { Node { node: NodeId, name: Name }, Admin(Name), Operator(Name), Client(Name) }}
    released! { enum AuthorityError {
        File { verb: &'static str, path: PathBuf, source: io::Error },
        KeyExposed { path: PathBuf, mode: u32 }, NotAnAuthority(String), Key(String), NoSuchWindow(Window),
        Ended { not_after: u64 }, Signing(_), NotAnIdentity(NotAnIdentity),
    }}
    released! { struct Issued { certificate_pem: String, key_pem: String, identity: Identity }}
    released! { struct Believed { name: String, not_before: u64, not_after: u64 }}
}

mod counters {
    use dynamo_transport::counters::Counters;

    released! { struct Counters {
        connections_open: u64, accepted: u64, dialled: u64, refused_no_certificate: u64,
        refused_other_authority: u64, refused_out_of_date: u64, refused_nobody: u64,
        refused_other_cluster: u64, refused_role: u64, refused_revoked: u64, refused_too_many: u64,
        refused_other: u64, malformed_frames: u64, expired: u64,
    }}
}

mod credentials {
    use dynamo_transport::credentials::CredentialsError;
    use dynamo_transport::identity::NotAnIdentity;
    use std::io;
    use std::path::PathBuf;

    released! { enum CredentialsError {
        Unreadable { path: PathBuf, source: io::Error },
        Malformed { path: PathBuf, what: &'static str, reason: String },
        KeyExposed { path: PathBuf, mode: u32 }, Mismatch { certificate: PathBuf, key: PathBuf },
        Expired { path: PathBuf, not_after: u64 }, NotYetValid { path: PathBuf, not_before: u64 },
        OtherAuthority { path: PathBuf, authority: PathBuf, reason: String },
        AuthorityEnded { path: PathBuf, not_after: u64 }, Nobody { path: PathBuf, source: NotAnIdentity },
        Unusable { path: PathBuf, reason: String },
    }}
}

mod endpoint {
    use dynamo_transport::connection::Connection;
    use dynamo_transport::endpoint::Accepted;
    use dynamo_transport::identity::Identity;
    use dynamo_types::wire::Plane;
    use std::net::SocketAddr;

    released! { struct Accepted {
        identity: Identity, plane: Plane, remote_addr: SocketAddr, connection: Connection,
    }}
}

mod error {
    use dynamo_transport::error::{By, Distrust, LinkError};
    use std::net::SocketAddr;

    released! { enum LinkError {
        AddressInUse { addr: SocketAddr }, CannotBind { addr: SocketAddr, reason: String },
        Unreachable { addr: SocketAddr, reason: String },
        NotAuthorised { addr: SocketAddr, by: By, cause: Distrust, detail: String },
        Refused { addr: SocketAddr, reason: String }, WrongPeer { addr: SocketAddr, reason: String },
        Closed { addr: SocketAddr, reason: String }, Malformed { addr: SocketAddr, reason: String },
        Declined { addr: SocketAddr, reason: String }, Deadline { addr: SocketAddr },
        Full { addr: SocketAddr }, TooLong { bytes: usize, bytes_max: usize },
        NotForThisEndpoint { reason: String },
    }}
    released! { enum By { Us, Them }}
    released! { enum Distrust {
        NoCertificate, OtherAuthority, OutOfDate, Revoked, Unusable, WrongKey, NoCommonProtocol, Other(u8),
    }}
}

mod identity {
    use dynamo_transport::identity::{Identity, NotAnIdentity, Role};
    use dynamo_types::id::{ClusterId, Name, NodeId};

    released! { enum Role { Node, Admin, Operator, Client }}
    released! { struct Identity {
        cluster: ClusterId, role: Role, name: Name, node: Option<NodeId>, issuer: String, serial: String,
        not_before: u64, not_after: u64,
    }}
    released! { enum NotAnIdentity { Unreadable(String), NoRole, Several(usize), Malformed(String) }}
}

mod incoming {
    use bytes::Bytes;
    use dynamo_transport::incoming::{Incoming, Responder};

    released! { enum Incoming { Ask { payload: Bytes, responder: Responder }, Tell(Bytes) }}
}

mod settings {
    use dynamo_transport::settings::{Clock, Settings};
    use dynamo_types::wire::protocol::Protocol;
    use std::time::Duration;

    released! { struct Settings {
        idle_timeout: Duration, keep_alive: Duration, handshake_timeout: Duration,
        handshakes_unproven_max: usize, handshakes_max: usize, connections_max: usize,
        connections_per_certificate_max: usize, asks_in_flight_max: usize, queue_messages_max: usize,
        queue_bytes_max: usize, age_max: Duration, expiry_check: Duration, back_off_min: Duration,
        back_off_max: Duration, clock: Clock, protocol_max: Protocol,
    }}
}

mod turned_away {
    use dynamo_transport::identity::Identity;
    use dynamo_transport::turned_away::TurnedAway;
    use dynamo_types::wire::Plane;
    use std::net::SocketAddr;

    released! { struct TurnedAway {
        remote_addr: SocketAddr, identity: Option<Identity>, plane: Option<Plane>, reason: String,
    }}
}
