//! State shared by all commands: settings and their origins, the profile, and connections to the cluster.

pub mod consent;
pub mod global;
pub mod interrupt;

use std::time::Duration;

use clap::ArgMatches;
use clap::parser::ValueSource;
use dynamo_client::{Client, Profile, Profiles, Settings};
use dynamo_ops::findings::Adjustments;
use dynamo_ops::peer_cache::PeerCache;
use dynamo_ops::{Administrator, Observer};
use dynamo_transport::Role;
use dynamo_types::id::{ClusterId, Name};
use dynamo_types::wire::Plane;
use serde::Serialize;

use self::global::Global;
use self::interrupt::Interrupt;
use crate::exit::Exit;
use crate::output::Output;
use crate::problem::{Problem, Stop};

/// The time for sending the packets that close the connections. QUIC would then idle for three timeouts.
pub(crate) const CLOSE_TIMEOUT: Duration = Duration::from_millis(1);

/// The default timeout of network requests.
pub const TIMEOUT: Duration = Duration::from_secs(10);

/// The context of one run of the program.
pub struct App {
    /// Builds the parser of the whole program, from which `man` makes its pages.
    pub parser: fn() -> clap::Command,
    /// Global options from the command line and the environment.
    pub global: Global,
    pub output: Output,
    /// A note to print if the command is interrupted.
    pub if_interrupted: Option<String>,
    /// Lets a command finish its work in flight after Ctrl-C.
    pub interrupt: Interrupt,
    pub(crate) intent: Intent,
    /// Whether the last view of the cluster could not be confirmed; see `members::freshness`.
    pub(crate) may_be_stale: bool,
    matches: ArgMatches,
    connections: Vec<Connection>,
    /// The observer for the profile's addresses, cached so that repeated polls reuse its connections.
    observer: Option<Observer>,
}

/// What a command line may do to the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Intent {
    Read,
    DryRun,
    Change,
}

/// Where a setting came from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Origin {
    /// The command line.
    Flag,
    /// An environment variable.
    Environment,
    /// The configuration file.
    File,
    Default,
}

/// The cache of a cluster's member addresses. Disabled in unit tests, which run in parallel and would share
/// it.
pub fn peer_cache(cluster: ClusterId) -> PeerCache {
    if cfg!(test) { PeerCache::default() } else { PeerCache::of(cluster) }
}

/// A connection to close on exit.
enum Connection {
    Client(Client),
    Observer(Observer),
    Administrator(Administrator),
}

impl App {
    pub fn new(parser: fn() -> clap::Command, global: Global, matches: &ArgMatches, output: Output) -> Self {
        Self {
            parser,
            global,
            output,
            if_interrupted: None,
            interrupt: Interrupt::default(),
            intent: Intent::Read,
            may_be_stale: false,
            matches: matches.clone(),
            connections: Vec::new(),
            observer: None,
        }
    }

    /// Where a global setting came from: flag, environment or default.
    pub fn origin(&self, name: &str) -> Origin {
        match self.matches.value_source(name) {
            // `take_timeout` has used it up.
            _ if name == "timeout" && self.global.timeout.is_none() => Origin::Default,
            Some(ValueSource::CommandLine) => Origin::Flag,
            Some(ValueSource::EnvVariable) => Origin::Environment,
            _ => Origin::Default,
        }
    }

    /// Like [`Self::origin`], for an option of the subcommand.
    pub fn subcommand_origin(&self, name: &str) -> Origin {
        let levels = std::iter::successors(Some(&self.matches), |matches| Some(matches.subcommand()?.1));
        match levels.last().and_then(|matches| matches.value_source(name)) {
            Some(ValueSource::CommandLine) => Origin::Flag,
            Some(ValueSource::EnvVariable) => Origin::Environment,
            _ => Origin::Default,
        }
    }

    /// The options that point a suggested command at the same cluster. Each starts with a space.
    pub fn cluster_options(&self) -> String {
        let config = if self.origin("config") == Origin::Flag { self.global.config.as_ref() } else { None };
        let profile =
            if self.origin("profile") == Origin::Environment { None } else { self.global.profile.as_ref() };
        let config =
            config.map(|file| format!(" --config {}", dynamo_types::shell::quoted(&file.to_string_lossy())));
        config.into_iter().chain(profile.map(|name| format!(" --profile {name}"))).collect()
    }

    /// Adds those options to every command that a note or an error suggests.
    pub(crate) fn aim_advice(&mut self) {
        let options = self.cluster_options();
        if !options.is_empty() && self.profile().is_ok() {
            self.output.cluster_options = options;
        }
    }

    /// The timeout of network requests.
    pub fn timeout(&self) -> Duration {
        self.global.timeout.unwrap_or(TIMEOUT)
    }

    /// Loads the configuration file.
    pub fn profiles(&self) -> Result<Profiles, Problem> {
        Ok(Profiles::load(self.global.config.as_deref())?)
    }

    /// The configuration file's overrides of thresholds.
    pub fn thresholds(&self) -> Result<Adjustments, Problem> {
        Ok(Adjustments::of(&self.profiles()?)?)
    }

    /// The profile to use, and its name.
    pub fn profile(&self) -> Result<(Name, Profile), Problem> {
        Ok(self.profiles()?.choose(self.global.profile.as_ref())?)
    }

    fn settings(&self) -> Settings {
        Settings { timeout: self.timeout(), ..Settings::default() }
    }

    /// Fails if the profile is protected and was not selected explicitly with `--profile`.
    pub fn check_may_change(&self) -> Result<(), Problem> {
        let (name, profile) = self.profile()?;
        if !profile.protected || self.origin("profile") == Origin::Flag {
            return Ok(());
        }
        let why = match self.origin("profile") {
            Origin::Environment => "it was selected implicitly, by DYNAMO_PROFILE",
            _ => "it was selected implicitly, as the current profile",
        };
        Err(Problem::new(Exit::Refused, "protected-profile", format!("profile {name} is protected"))
            .because(why)
            .with_hint(format!("pass --profile {name} to change this cluster")))
    }

    /// Connects for writing. A dry run is allowed on a protected profile.
    pub async fn client_for_writes(&mut self, dry_run: bool) -> Result<Client, Stop> {
        if !dry_run {
            self.check_may_change()?;
        }
        self.client().await
    }

    /// Connects for data access.
    pub async fn client(&mut self) -> Result<Client, Stop> {
        let profiles = self.profiles()?;
        let (name, profile) = profiles.choose(self.global.profile.as_ref()).map_err(Problem::from)?;
        let credentials = profile.credentials(Plane::Client)?;
        let mut peers = peer_cache(credentials.identity().cluster);
        let client =
            Client::connect_with(&peers.behind(&profile.addresses), &credentials, self.settings()).await?;
        peers.meet(client.map().members.values().map(|member| member.address));
        if let Some(zone) = profiles.preferred_zone(&name)
            && !client.prefer_zone(&zone)
        {
            let other =
                client.site().map_or_else(|| "the nearest zone".to_owned(), |site| format!("zone `{site}`"));
            self.output.note(&format!("no member is in zone `{zone}`; using {other} instead"));
        }
        self.connections.push(Connection::Client(client.clone()));
        Ok(client)
    }

    /// Takes an explicit `--timeout` for use as an overall deadline. Single requests then use the default
    /// timeout.
    pub fn take_timeout(&mut self) -> Option<Duration> {
        if self.origin("timeout") == Origin::Flag { self.global.timeout.take() } else { None }
    }

    /// Connects for monitoring.
    pub async fn observer(&mut self) -> Result<Observer, Stop> {
        if let Some(observer) = &self.observer {
            return Ok(observer.clone());
        }
        let (_, profile) = self.profile()?;
        let credentials = profile.credentials(Plane::Status)?;
        let peers = peer_cache(credentials.identity().cluster);
        let observer =
            Observer::connect_with(&peers.behind(&profile.addresses), &credentials, &self.settings()).await?;
        self.connections.push(Connection::Observer(observer.clone()));
        self.observer = Some(observer.clone());
        Ok(observer)
    }

    /// Like [`Self::observer`], but prefers a client's certificate to an operator's, which sees masked keys.
    pub async fn key_observer(&mut self) -> Result<Observer, Stop> {
        let (_, profile) = self.profile()?;
        if profile.admin.is_none() && profile.operator.is_some() && profile.client.is_some() {
            return self.observer_as(Plane::Client, &profile.addresses).await;
        }
        self.observer().await
    }

    /// Fails if the profile has only a client certificate. Nodes would refuse its status requests, and so all
    /// appear to be down.
    pub fn check_may_monitor(&self) -> Result<(), Stop> {
        let (name, profile) = self.profile()?;
        if profile.credentials(Plane::Status)?.identity().role != Role::Client {
            return Ok(());
        }
        let error =
            format!("profile {name} has a client certificate, which allows data access but not monitoring");
        let hint = "use an operator or admin profile: see `dynamo-ctl profile list`, or `cert issue --role \
            operator`";
        Err(Problem::new(Exit::NotAuthorised, "not-authorised", error).with_hint(hint).into())
    }

    /// Connects for monitoring to `addresses` instead of the profile's.
    pub async fn observer_at(&mut self, addresses: &[String]) -> Result<Observer, Stop> {
        self.observer_as(Plane::Status, addresses).await
    }

    /// Like [`Self::observer_at`], with the profile's certificate for `plane`.
    pub async fn observer_as(&mut self, plane: Plane, addresses: &[String]) -> Result<Observer, Stop> {
        let (_, profile) = self.profile()?;
        let credentials = profile.credentials(plane)?;
        let observer = Observer::connect_with(addresses, &credentials, &self.settings()).await?;
        self.connections.push(Connection::Observer(observer.clone()));
        Ok(observer)
    }

    /// Connects for administration, starting from `addresses`.
    pub async fn administrator_at(&mut self, addresses: &[String]) -> Result<Administrator, Stop> {
        debug_assert!(self.intent != Intent::DryRun, "a dry run must not send commands");
        self.check_may_change()?;
        let (_, profile) = self.profile()?;
        let credentials = profile.credentials(Plane::Admin)?;
        let administrator = Administrator::connect_with(addresses, &credentials, &self.settings()).await?;
        self.connections.push(Connection::Administrator(administrator.clone()));
        Ok(administrator)
    }

    /// Closes all connections.
    pub async fn close(&mut self) {
        for connections in self.connections.drain(..) {
            match connections {
                Connection::Client(client) => client.close(CLOSE_TIMEOUT).await,
                Connection::Observer(observer) => observer.close(CLOSE_TIMEOUT).await,
                Connection::Administrator(administrator) => administrator.close(CLOSE_TIMEOUT).await,
            }
        }
    }
}
