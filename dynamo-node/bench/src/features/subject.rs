//! The systems whose features are measured: loads their data, and sends them requests.

use std::net::SocketAddr;
use std::path::Path;

use bytes::Bytes;
use dynamo_client::Client;

use super::catalogue::{Data, Feature, Interface, Security, Shape};
use super::inputs::{Inputs, WORKING_KEYS};
use super::native::{self, Call};
use super::{resp, web};
use crate::BoxError;
use crate::options::SystemKind;
use crate::report::{STORE, print_error};
use crate::system::dev::DevCluster;
use crate::system::process::Process;
use crate::system::servers::is_installed;
use crate::system::{ETCD, System, redis};
use crate::workload::{KeyUsage, Operation};

/// The commands in one pipeline while data is loaded.
const LOAD_COMMANDS: usize = 1_000;

pub(super) struct Subject {
    servers: Servers,
    session: Session,
}

enum Servers {
    Dynamo(Box<DevCluster>, Client),
    /// One server that syncs every write.
    Redis(Process, SocketAddr),
    Etcd(Box<System>),
}

/// The connection of the current feature.
enum Session {
    None,
    Http(web::Client, web::Session),
    Redis(Box<::redis::Client>, resp::Session),
}

impl Subject {
    pub(super) async fn dynamo(programs: &Path, home: &Path) -> Result<Self, BoxError> {
        let cluster = DevCluster::start(programs, home, &[]).await?;
        let client = Client::connect(&cluster.profile).await?;
        Ok(Self::new(Servers::Dynamo(Box::new(cluster), client)))
    }

    /// Redis and etcd, if they are installed.
    pub(super) async fn rivals(directory: &Path) -> Result<Vec<Self>, BoxError> {
        let etcd = System::start(SystemKind::Etcd, directory, directory).await?;
        let mut rivals = Vec::from_iter(etcd.map(|etcd| Self::new(Servers::Etcd(Box::new(etcd)))));
        if !is_installed("redis-server") {
            print_error("redis-server is skipped: it is not installed (Debian: redis-server)");
            return Ok(rivals);
        }
        let (process, address, mut session) = redis::start_standalone(&directory.join("redis")).await?;
        session.call("CONFIG SET appendonly yes appendfsync always").await?;
        rivals.push(Self::new(Servers::Redis(process, address)));
        Ok(rivals)
    }

    fn new(servers: Servers) -> Self {
        Self { servers, session: Session::None }
    }

    pub(super) fn name(&self) -> &'static str {
        match self.servers {
            Servers::Dynamo(..) => STORE,
            Servers::Redis(..) => "Redis",
            Servers::Etcd(_) => ETCD,
        }
    }

    pub(super) fn processes(&self) -> Vec<u32> {
        match &self.servers {
            Servers::Dynamo(cluster, _) => cluster.processes().to_vec(),
            Servers::Redis(process, _) => vec![process.id()],
            Servers::Etcd(system) => system.processes().to_vec(),
        }
    }

    pub(super) fn has(&self, feature: Feature) -> bool {
        let starts_with = |calls: &[&str]| calls.iter().any(|call| feature.request.starts_with(call));
        match (&self.servers, feature.interface) {
            (Servers::Dynamo(..), _) | (Servers::Redis(..), Interface::Redis(Security::Plain)) => true,
            (Servers::Etcd(_), Interface::Rust) => starts_with(&["get ", "put ", "put_if_absent "]),
            (Servers::Etcd(_), Interface::Tool) => {
                feature == feature.plain() && feature.shape == Shape::Single && is_installed("etcdctl")
            }
            _ => false,
        }
    }

    /// Creates the buckets and the data that no request uses up.
    pub(super) async fn load(&mut self, inputs: &mut Inputs) -> Result<(), BoxError> {
        let size = inputs.size;
        let texts: Vec<_> =
            (0..WORKING_KEYS).map(|number| (inputs.name("text", number), inputs.value())).collect();
        match &mut self.servers {
            Servers::Etcd(system) => {
                for (key, argument) in texts {
                    call_etcd(system, Call { name: "put".to_owned(), key, argument }).await?;
                }
                return Ok(());
            }
            Servers::Dynamo(cluster, _) => {
                for (data, kind) in [
                    (Data::Carts, "--create"),
                    (Data::Conflicts, "--create"),
                    (Data::Exact, "--linearizable"),
                ] {
                    cluster.ctl(&format!("bucket set {} {kind} --yes", size.bucket(data))).await?;
                }
                for (key, value) in &texts {
                    cluster.ctl(&format!("put -b {} {key} {value}", size.bucket(Data::Exact))).await?;
                }
                let changes = items(inputs)
                    .map(|(key, value)| serde_json::json!({ "key": key, "value": value }).to_string());
                let changes = changes.collect::<Vec<_>>().join("\n");
                std::fs::write(cluster.home.join(inputs.changes_file()), changes)?;
            }
            Servers::Redis(..) => {}
        }
        self.send(Data::Working, working_set(inputs, texts), inputs).await?;
        self.fill(Data::Items, inputs).await
    }

    /// Creates the data that a feature uses up, and connects.
    pub(super) async fn prepare(&mut self, feature: Feature, inputs: &mut Inputs) -> Result<(), BoxError> {
        match (feature.data, &self.servers) {
            (Data::Scratch, _) => self.fill(Data::Scratch, inputs).await?,
            (Data::Conflicts, Servers::Dynamo(_, client)) => {
                let keys =
                    (0..inputs.size.keys_in(Data::Conflicts)).map(|number| inputs.name("cart", number));
                native::create_conflicts(client, &inputs.bucket().parse()?, keys.collect()).await?;
            }
            _ => {}
        }
        self.session = match (feature.interface, &self.servers) {
            (Interface::Redis(security), _) => {
                let client = self.redis_client(feature.data, security, inputs)?;
                let session = resp::Session::connect(&client).await?;
                Session::Redis(Box::new(client), session)
            }
            (Interface::Http(security), Servers::Dynamo(cluster, _)) => {
                let [address, _] = cluster.gateways(1)?;
                let client = web::Client::new(address, ca_for(security, cluster))?;
                let session = web::Session::connect(&client).await?;
                Session::Http(client, session)
            }
            _ => Session::None,
        };
        Ok(())
    }

    pub(super) async fn run(&mut self, feature: Feature, inputs: &mut Inputs) -> Result<(), BoxError> {
        let reconnects = feature.shape == Shape::Connection;
        match (&mut self.session, &mut self.servers) {
            (Session::Redis(client, session), _) => {
                if reconnects {
                    *session = resp::Session::connect(client).await?;
                }
                session.run(feature, inputs).await
            }
            (Session::Http(client, session), _) => {
                if reconnects {
                    *session = web::Session::connect(client).await?;
                }
                session.run(feature, inputs).await
            }
            (_, Servers::Dynamo(_, client)) if feature.interface == Interface::Rust => {
                native::run(client, feature, inputs).await
            }
            (_, Servers::Dynamo(cluster, _)) => {
                let line = inputs.fill(feature.request);
                let (program, arguments) = line.split_once(' ').ok_or("the command has no arguments")?;
                cluster.run(program, arguments, &[]).await.map(drop)
            }
            (_, Servers::Etcd(system)) if feature.interface == Interface::Rust => {
                call_etcd(system, Call::all_of(feature, inputs).pop().ok_or("no call")?).await
            }
            (_, Servers::Etcd(system)) => {
                let line = inputs.fill(&feature.request.replace(" -b {bucket}", ""));
                system.etcdctl(line.split(' ').skip(1)).await
            }
            (Session::None, Servers::Redis(..)) => Err("Redis lacks this interface".into()),
        }
    }

    fn redis_client(
        &self,
        data: Data,
        security: Security,
        inputs: &Inputs,
    ) -> Result<::redis::Client, BoxError> {
        let database = inputs.size.database(data).ok_or("the bucket is no Redis database")?;
        match &self.servers {
            Servers::Dynamo(cluster, _) => {
                let [_, address] = cluster.gateways(1)?;
                resp::client(address, database, ca_for(security, cluster))
            }
            Servers::Redis(_, address) => resp::client(*address, database, None),
            Servers::Etcd(_) => Err("etcd has no Redis port".into()),
        }
    }

    async fn fill(&self, data: Data, inputs: &mut Inputs) -> Result<(), BoxError> {
        let commands = items(inputs).map(|(key, value)| vec!["SET".to_owned(), key, value]).collect();
        self.send(data, commands, inputs).await
    }

    async fn send(&self, data: Data, commands: Vec<Vec<String>>, inputs: &Inputs) -> Result<(), BoxError> {
        let mut session = resp::Session::connect(&self.redis_client(data, Security::Plain, inputs)?).await?;
        for commands in commands.chunks(LOAD_COMMANDS) {
            session.pipeline(commands.to_vec()).await?;
        }
        Ok(())
    }
}

fn ca_for(security: Security, cluster: &DevCluster) -> Option<&Path> {
    (security == Security::Tls).then_some(&cluster.profile.ca)
}

fn items(inputs: &mut Inputs) -> impl Iterator<Item = (String, String)> {
    (0..inputs.size.keys_in(Data::Items)).map(|number| (inputs.name("item", number), inputs.short_value()))
}

/// The commands that create the strings, counters, sets and hashes.
fn working_set(inputs: &Inputs, texts: Vec<(String, String)>) -> Vec<Vec<String>> {
    let entries = || (0..inputs.size.entries).map(|number| inputs.name("entry", number));
    let mut commands = Vec::new();
    for (number, (key, value)) in (0..).zip(texts) {
        let start = |command: &str, kind| [command.to_owned(), inputs.name(kind, number)].into_iter();
        commands.push(vec!["SET".to_owned(), key, value]);
        commands.push(start("INCR", "counter").collect());
        commands.push(start("SADD", "set").chain(entries()).collect());
        commands
            .push(start("HSET", "hash").chain(entries().flat_map(|field| [field, "1".to_owned()])).collect());
    }
    commands
}

async fn call_etcd(system: &mut System, Call { name, key, argument }: Call) -> Result<(), BoxError> {
    let operation = match name.as_str() {
        "get" => Operation::Get { key, usage: KeyUsage::Shared },
        "put" => Operation::Put { key, usage: KeyUsage::Shared },
        _ => Operation::Swap { key, usage: KeyUsage::New },
    };
    let mut sessions = system.take_sessions(1).await?;
    sessions.first_mut().ok_or("etcd has no session")?.execute(&operation, &Bytes::from(argument)).await?;
    system.return_sessions(sessions);
    Ok(())
}
