//! Mock nodes with scripted responses, over real loopback connections.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use dynamo_transport::{
    Authority, Clock, Connection, Credentials, Endpoint, Incoming, Responder, Subject, Window,
};
use dynamo_types::error::Failure;
use dynamo_types::id::{Name, NodeId};
use dynamo_types::key::Key;
use dynamo_types::map::ClusterMap;
use dynamo_types::token::Token;
use dynamo_types::wire::protocol::{Protocol, decode_from, encode_for};
use dynamo_types::wire::rpc::{Answer, Request, Response, Verb};

use crate::client::Client;
use crate::request::call::PROBE;
use crate::sample;
use crate::settings::Settings;

/// A mock node's reaction to a request.
pub(crate) enum Reply {
    Answer(Answer),
    Fail(Failure),
    /// Fails, and says that a retry is pointless.
    Final(Failure),
    /// Reports overload, with a retry delay in milliseconds.
    Overloaded(u64),
    /// Never responds.
    Silence,
    /// Closes the connection.
    Disconnect,
    /// Withholds the response until another node returns [`Reply::Release`].
    Hold(Answer),
    /// Sends all withheld responses, and never responds itself.
    Release,
}

type Script = Box<dyn FnMut(&Request) -> Reply + Send>;

pub(crate) struct Shared {
    pub(crate) map: Mutex<ClusterMap>,
    /// Reported in every response.
    pub(crate) farthest_rtt_ms: AtomicU32,
    pub(crate) has_local_quorums: AtomicBool,
    pub(crate) protocol: Mutex<Protocol>,
    /// The node that does not respond to probes.
    pub(crate) ignores_probes: Mutex<Option<usize>>,
    scripts: Mutex<Vec<Script>>,
    received: Mutex<Vec<(usize, Request)>>,
    held: Mutex<Vec<(Answer, Responder)>>,
    unanswered: Mutex<Vec<Responder>>,
}

pub(crate) struct Fixture {
    authority: Authority,
    pub(crate) shared: Arc<Shared>,
    endpoints: Vec<Endpoint>,
}

pub(crate) fn default_bucket() -> Name {
    "default".parse().unwrap()
}

pub(crate) fn key(text: &str) -> Key {
    Key::new(text.to_owned()).unwrap()
}

fn credentials(authority: &Authority, subject: &Subject) -> Credentials {
    let issued = authority.issue(subject, Window::days_from(Clock::system().now(), 1)).unwrap();
    Credentials::from_pem(
        authority.certificate_pem(),
        &issued.certificate_pem,
        &issued.key_pem,
        &Clock::system(),
    )
    .unwrap()
}

impl Fixture {
    /// Starts `count` nodes that serve the cluster map and fail all other requests.
    pub(crate) fn of(count: usize) -> Self {
        let authority =
            Authority::create(sample::CLUSTER, Window::days_from(Clock::system().now(), 1)).unwrap();
        let endpoints: Vec<Endpoint> = (1..=count)
            .map(|number| {
                let name = format!("n{number}").parse().unwrap();
                let subject = Subject::Node { node: NodeId(number as u64), name };
                let own = credentials(&authority, &subject);
                Endpoint::bind(([127, 0, 0, 1], 0).into(), &own, dynamo_transport::Settings::default())
                    .unwrap()
            })
            .collect();
        let ports: Vec<u16> = endpoints.iter().map(|endpoint| endpoint.local_addr().port()).collect();
        let refuse = |number: usize| -> Script {
            Box::new(move |_| Reply::Fail(Failure::Busy { node: format!("n{}", number + 1), cause: None }))
        };
        let shared = Arc::new(Shared {
            map: Mutex::new(sample::map(&ports)),
            scripts: Mutex::new((0..count).map(refuse).collect()),
            farthest_rtt_ms: AtomicU32::new(0),
            has_local_quorums: AtomicBool::new(false),
            protocol: Mutex::new(Protocol::OLDEST_LIVE),
            received: Mutex::default(),
            ignores_probes: Mutex::default(),
            held: Mutex::default(),
            unanswered: Mutex::default(),
        });
        for (number, endpoint) in endpoints.iter().enumerate() {
            tokio::spawn(serve(endpoint.clone(), number, Arc::clone(&shared)));
        }
        Self { authority, shared, endpoints }
    }

    /// Replaces the script of the node at this index.
    pub(crate) fn script(&self, node: usize, script: impl FnMut(&Request) -> Reply + Send + 'static) {
        self.shared.scripts.lock().unwrap()[node] = Box::new(script);
    }

    pub(crate) fn script_all(&self, script: impl FnMut(&Request) -> Reply + Send + Clone + 'static) {
        for node in 0..self.endpoints.len() {
            self.script(node, script.clone());
        }
    }

    /// The requests received so far, in order, with the node's index. Excludes map requests.
    pub(crate) fn received(&self) -> Vec<(usize, Request)> {
        self.shared.received.lock().unwrap().clone()
    }

    /// The indexes of the owners of a key in the default bucket.
    pub(crate) fn owners(&self, key: &Key) -> Vec<usize> {
        let map = self.shared.map.lock().unwrap();
        let number = |node: &NodeId| usize::try_from(node.0).unwrap() - 1;
        map.owners_of(Token::of(sample::BUCKET, key)).iter().map(number).collect()
    }

    pub(crate) fn addresses(&self) -> Vec<String> {
        self.endpoints.iter().map(|endpoint| endpoint.local_addr().to_string()).collect()
    }

    /// One address. Of several, a client would avoid those with a slow handshake, which changes the order of attempts.
    pub(crate) fn seed(&self) -> [String; 1] {
        [self.endpoints[0].local_addr().to_string()]
    }

    pub(crate) fn client_credentials(&self) -> Credentials {
        credentials(&self.authority, &Subject::Client("tester".parse().unwrap()))
    }

    pub(crate) fn credentials(&self, subject: &Subject) -> Credentials {
        credentials(&self.authority, subject)
    }

    /// A client with the [`test_settings`] settings.
    pub(crate) async fn client(&self) -> Client {
        Client::connect_with(&self.seed(), &self.client_credentials(), test_settings()).await.unwrap()
    }
}

/// Short back-off keeps tests fast, and long timeouts keep them stable on a busy machine.
pub(crate) fn test_settings() -> Settings {
    let millisecond = Duration::from_millis(1);
    Settings {
        timeout: Duration::from_secs(30),
        attempt_max: Duration::from_secs(10),
        dial_max: Duration::from_secs(10),
        quiet_max: Duration::from_secs(10),
        pause_min: millisecond,
        rounds_max: 2,
        ..Settings::default()
    }
}

/// Like [`test_settings`], but fails over quickly from an unresponsive node.
pub(crate) fn fast_failover() -> Settings {
    let soon = Duration::from_millis(500);
    Settings { attempt_max: soon, dial_max: soon, quiet_max: soon, ..test_settings() }
}

async fn serve(endpoint: Endpoint, number: usize, shared: Arc<Shared>) {
    while let Some(accepted) = endpoint.accept().await {
        tokio::spawn(serve_connection(accepted.connection, number, Arc::clone(&shared)));
    }
}

async fn serve_connection(connection: Connection, number: usize, shared: Arc<Shared>) {
    while let Some(incoming) = connection.next_incoming().await {
        let Incoming::Ask { payload, responder } = incoming else { continue };
        let request = decode_from(connection.protocol(), "request", &payload).unwrap();
        if shared.request(number, &request, responder) {
            connection.close("the test says so");
        }
    }
}

impl Shared {
    /// Handles a request. Returns whether to close the connection.
    fn request(&self, number: usize, request: &Request, responder: Responder) -> bool {
        if request.verb == PROBE && *self.ignores_probes.lock().unwrap() == Some(number) {
            self.unanswered.lock().unwrap().push(responder);
            return false;
        }
        if let Verb::Map { known_version } = request.verb {
            let map = self.map.lock().unwrap().clone();
            let newer = (map.version > known_version).then(|| Arc::new(map));
            self.respond(Ok(Answer::Map(newer)), responder);
            return false;
        }
        self.received.lock().unwrap().push((number, request.clone()));
        let reply = (self.scripts.lock().unwrap()[number])(request);
        match reply {
            Reply::Answer(answer) => self.respond(Ok(answer), responder),
            Reply::Fail(failure) => self.respond(Err(failure), responder),
            Reply::Final(failure) => {
                let mut response = Response::new(0, Err(failure));
                response.is_final = true;
                send(&response, responder);
            }
            Reply::Overloaded(pause_ms) => {
                let result = Err(Failure::Busy { node: format!("n{}", number + 1), cause: None });
                let mut response = Response::new(0, result);
                response.retry_after_ms = Some(pause_ms);
                send(&response, responder);
            }
            Reply::Silence => self.unanswered.lock().unwrap().push(responder),
            Reply::Hold(answer) => self.held.lock().unwrap().push((answer, responder)),
            Reply::Release => {
                self.unanswered.lock().unwrap().push(responder);
                self.release();
            }
            Reply::Disconnect => {
                self.unanswered.lock().unwrap().push(responder);
                return true;
            }
        }
        false
    }

    /// Sends all withheld responses.
    pub(crate) fn release(&self) {
        for (answer, responder) in self.held.lock().unwrap().drain(..) {
            self.respond(Ok(answer), responder);
        }
    }

    fn respond(&self, result: Result<Answer, Failure>, responder: Responder) {
        let state_version = self.map.lock().unwrap().version;
        let mut response = Response::new(state_version, result);
        response.farthest_rtt_ms = self.farthest_rtt_ms.load(Relaxed);
        response.has_local_quorums = self.has_local_quorums.load(Relaxed);
        response.cluster_protocol = *self.protocol.lock().unwrap();
        send(&response, responder);
    }
}

fn send(response: &Response, responder: Responder) {
    let payload = encode_for(responder.protocol(), response).unwrap();
    responder.answer(payload);
}
