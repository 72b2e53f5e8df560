//! Mock nodes with scripted responses to queries and commands, over real loopback connections.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use dynamo_client::Settings;
use dynamo_transport::{Authority, Clock, Connection, Credentials, Endpoint, Incoming, Subject, Window};
use dynamo_types::id::{ClusterId, NodeId};
use dynamo_types::wire::Plane;
use dynamo_types::wire::admin::AdminResult;
use dynamo_types::wire::control::{Command, Query, QueryResult};
use dynamo_types::wire::envelope::{decode_command, decode_query};
use dynamo_types::wire::protocol::encode_for;

use crate::admin::Administrator;
use crate::status::Observer;

pub(crate) const CLUSTER: ClusterId = ClusterId(0xc1);

/// Responds to a request, given the node's index. `None` sends no response.
type Handler<Q, A> = Mutex<Box<dyn FnMut(usize, Q) -> Option<A> + Send>>;

struct Handlers {
    query: Handler<Query, QueryResult>,
    command: Handler<Command, AdminResult>,
}

pub(crate) struct Fixture {
    authority: Authority,
    handlers: Arc<Handlers>,
    addresses: Vec<String>,
}

impl Fixture {
    /// Starts `count` nodes that respond to nothing yet.
    pub(crate) fn of(count: usize) -> Self {
        let authority = Authority::create(CLUSTER, one_day()).unwrap();
        let handlers = Arc::new(Handlers {
            query: Mutex::new(Box::new(|_, _| None)),
            command: Mutex::new(Box::new(|_, _| None)),
        });
        let mut fixture = Self { authority, handlers, addresses: Vec::new() };
        for index in 0..count {
            let name = format!("n{}", index + 1).parse().unwrap();
            let own = fixture.credentials(&Subject::Node { node: NodeId(index as u64 + 1), name });
            let settings = dynamo_transport::Settings::default();
            let endpoint = Endpoint::bind(([127, 0, 0, 1], 0).into(), &own, settings).unwrap();
            fixture.addresses.push(endpoint.local_addr().to_string());
            tokio::spawn(serve(endpoint, index, Arc::clone(&fixture.handlers)));
        }
        fixture
    }

    pub(crate) fn on_query(&self, handler: impl FnMut(usize, Query) -> Option<QueryResult> + Send + 'static) {
        *self.handlers.query.lock().unwrap() = Box::new(handler);
    }

    pub(crate) fn on_command(
        &self,
        handler: impl FnMut(usize, Command) -> Option<AdminResult> + Send + 'static,
    ) {
        *self.handlers.command.lock().unwrap() = Box::new(handler);
    }

    pub(crate) async fn observer(&self) -> Observer {
        let operator = self.credentials(&Subject::Operator("observer".parse().unwrap()));
        Observer::connect_with(&self.addresses, &operator, &settings()).await.unwrap()
    }

    pub(crate) async fn administrator(&self) -> Administrator {
        let root = self.credentials(&Subject::Admin("root".parse().unwrap()));
        Administrator::connect_with(&self.addresses, &root, &settings()).await.unwrap()
    }

    fn credentials(&self, subject: &Subject) -> Credentials {
        let issued = self.authority.issue(subject, one_day()).unwrap();
        let ca = self.authority.certificate_pem();
        Credentials::from_pem(ca, &issued.certificate_pem, &issued.key_pem, &Clock::system()).unwrap()
    }
}

fn one_day() -> Window {
    Window::days_from(Clock::system().now(), 1)
}

/// A long timeout keeps tests stable on a busy machine.
fn settings() -> Settings {
    Settings { timeout: Duration::from_secs(30), ..Settings::default() }
}

async fn serve(endpoint: Endpoint, index: usize, handlers: Arc<Handlers>) {
    while let Some(accepted) = endpoint.accept().await {
        tokio::spawn(serve_connection(accepted.connection, index, Arc::clone(&handlers)));
    }
}

async fn serve_connection(connection: Connection, index: usize, handlers: Arc<Handlers>) {
    // Dropping a responder would fail its request.
    let mut unanswered = Vec::new();
    while let Some(incoming) = connection.next_incoming().await {
        let Incoming::Ask { payload, responder } = incoming else { continue };
        let protocol = connection.protocol();
        let response = if connection.plane() == Plane::Status {
            let query = decode_query(protocol, &payload).unwrap();
            (handlers.query.lock().unwrap())(index, query).map(|result| encode_for(protocol, &result))
        } else {
            let command = decode_command(protocol, &payload).unwrap();
            (handlers.command.lock().unwrap())(index, command).map(|result| encode_for(protocol, &result))
        };
        match response {
            Some(response) => responder.answer(response.unwrap()),
            None => unanswered.push(responder),
        }
    }
}
