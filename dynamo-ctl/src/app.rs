//! State shared by all commands: settings and their origins, the profile, and connections to the cluster.

use std::time::Duration;

use clap::ArgMatches;
use clap::parser::ValueSource;
use dynamo_client::acquaintances::Acquaintances;
use dynamo_client::{Administrator, Client, Observer, Profile, Profiles, Settings};
use dynamo_transport::Role;
use serde::Serialize;
use shared::id::{ClusterId, Name};
use shared::wire::Plane;

use crate::exit::Exit;
use crate::global::Global;
use crate::interrupt::Interrupt;
use crate::output::Output;
use crate::problem::{Problem, Stop};

/// How long the nodes' side of a link is told goodbye for.
const GOODBYE: Duration = Duration::from_millis(20);

/// How long a tool waits for anything that crosses the network, unless told otherwise.
pub const TIMEOUT: Duration = Duration::from_secs(10);

/// One call of the program.
pub struct App {
    /// Builds the parser of the whole program, from which `man` makes its pages.
    pub parser: fn() -> clap::Command,
    /// What the command line and the environment say.
    pub global: Global,
    /// Where results and notes go.
    pub output: Output,
    /// What whoever ends this with Ctrl-C should know.
    pub if_interrupted: Option<String>,
    /// Ctrl-C, for commands that have something to bring home first.
    pub interrupt: Interrupt,
    origins: Vec<(&'static str, Origin)>,
    opened: Vec<Opened>,
    /// The one that was opened for the profile's addresses: whoever looks again and again need not dial again.
    observer: Option<Observer>,
}

/// Where a setting came from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Origin {
    /// The command line.
    Flag,
    /// An environment variable.
    Environment,
    /// The file of profiles.
    File,
    /// Nobody said anything.
    Default,
}

/// The members of a cluster that were met before. A test that runs in this process meets nobody: others run beside it.
pub fn acquaintances(cluster: ClusterId) -> Acquaintances {
    if cfg!(test) { Acquaintances::default() } else { Acquaintances::of(cluster) }
}

/// Links that are closed at the end.
enum Opened {
    Client(Client),
    Observer(Observer),
    Administrator(Administrator),
}

impl App {
    /// A call with these settings.
    pub fn new(parser: fn() -> clap::Command, global: Global, matches: &ArgMatches, output: Output) -> Self {
        let origins = ["config", "profile", "timeout", "output", "color"]
            .map(|name| {
                let origin = match matches.value_source(name) {
                    Some(ValueSource::CommandLine) => Origin::Flag,
                    Some(ValueSource::EnvVariable) => Origin::Environment,
                    _ => Origin::Default,
                };
                (name, origin)
            })
            .to_vec();
        Self {
            parser,
            global,
            output,
            if_interrupted: None,
            interrupt: Interrupt::default(),
            origins,
            opened: Vec::new(),
            observer: None,
        }
    }

    /// Where a global setting came from: flag, environment or default.
    pub fn origin(&self, name: &str) -> Origin {
        self.origins.iter().find(|(known, _)| *known == name).map_or(Origin::Default, |(_, origin)| *origin)
    }

    /// The options that have another command reach the same cluster, each after a space.
    pub fn cluster_options(&self) -> String {
        let config = self.global.config.as_ref().filter(|_| self.origin("config") == Origin::Flag);
        let profile = self.global.profile.as_ref().filter(|_| self.origin("profile") == Origin::Flag);
        let config =
            config.map(|file| format!(" --config {}", dynamo_client::shell::quoted(&file.to_string_lossy())));
        config.into_iter().chain(profile.map(|name| format!(" --profile {name}"))).collect()
    }

    /// How long anything that crosses the network may take.
    pub fn timeout(&self) -> Duration {
        self.global.timeout.unwrap_or(TIMEOUT)
    }

    /// Every profile there is.
    pub fn profiles(&self) -> Result<Profiles, Problem> {
        Ok(Profiles::load(self.global.config.as_deref())?)
    }

    /// The profile to use, and its name.
    pub fn profile(&self) -> Result<(Name, Profile), Problem> {
        Ok(self.profiles()?.choose(self.global.profile.as_ref())?)
    }

    fn settings(&self) -> Settings {
        Settings { timeout: self.timeout(), ..Settings::default() }
    }

    /// Whether the profile's cluster may be changed by this call: a protected one only where the profile is spelled out.
    pub fn may_change(&self) -> Result<(), Problem> {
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
            .try_this(format!("pass --profile {name} to change this cluster")))
    }

    /// Connects to change data. A dry run needs no leave to.
    pub async fn client_to_change(&mut self, dry_run: bool) -> Result<Client, Stop> {
        if !dry_run {
            self.may_change()?;
        }
        self.client().await
    }

    /// Connects to use data.
    pub async fn client(&mut self) -> Result<Client, Stop> {
        let profiles = self.profiles()?;
        let (name, profile) = profiles.choose(self.global.profile.as_ref()).map_err(Problem::from)?;
        let credentials = profile.credentials(Plane::Client)?;
        let mut met = acquaintances(credentials.identity().cluster);
        let client =
            Client::connect_with(&met.behind(&profile.addresses), &credentials, self.settings()).await?;
        met.meet(client.map().members.values().map(|member| member.address));
        if let Some(zone) = profiles.preferred_zone(&name)
            && !client.prefer_zone(&zone)
        {
            self.output.note(&format!("no member is in zone `{zone}`; using the nearest zone instead"));
        }
        self.opened.push(Opened::Client(client.clone()));
        Ok(client)
    }

    /// How long to wait in all, where --timeout says so: from here on it does not count for single questions any more.
    pub fn take_timeout(&mut self) -> Option<Duration> {
        if self.origin("timeout") != Origin::Flag {
            return None;
        }
        self.origins.retain(|(name, _)| *name != "timeout");
        self.global.timeout.take()
    }

    /// Gets ready to look.
    pub async fn observer(&mut self) -> Result<Observer, Stop> {
        if let Some(observer) = &self.observer {
            return Ok(observer.clone());
        }
        let (_, profile) = self.profile()?;
        let credentials = profile.credentials(Plane::Look)?;
        let met = acquaintances(credentials.identity().cluster);
        let observer =
            Observer::connect_with(&met.behind(&profile.addresses), &credentials, &self.settings()).await?;
        self.opened.push(Opened::Observer(observer.clone()));
        self.observer = Some(observer.clone());
        Ok(observer)
    }

    /// Nodes do not tell clients how they are: asked all the same, every one of them would seem to be down.
    pub fn may_see_nodes(&self) -> Result<(), Stop> {
        let (name, profile) = self.profile()?;
        if profile.credentials(Plane::Look)?.identity().role != Role::Client {
            return Ok(());
        }
        let error =
            format!("profile {name} has a client certificate, which allows data access but not monitoring");
        let hint = "use an operator or admin profile: see `dynamo-ctl profile list`, or `cert issue --role \
            operator`";
        Err(Problem::new(Exit::NotAuthorised, "not-authorised", error).try_this(hint).into())
    }

    /// Gets ready to look at these addresses instead of the profile's.
    pub async fn observer_at(&mut self, addresses: &[String]) -> Result<Observer, Stop> {
        self.observer_as(Plane::Look, addresses).await
    }

    /// The same with the certificate that the profile uses on `plane`.
    pub async fn observer_as(&mut self, plane: Plane, addresses: &[String]) -> Result<Observer, Stop> {
        let (_, profile) = self.profile()?;
        let credentials = profile.credentials(plane)?;
        let observer = Observer::connect_with(addresses, &credentials, &self.settings()).await?;
        self.opened.push(Opened::Observer(observer.clone()));
        Ok(observer)
    }

    /// Gets ready to change the cluster, beginning at these addresses.
    pub async fn administrator_at(&mut self, addresses: &[String]) -> Result<Administrator, Stop> {
        self.may_change()?;
        let (_, profile) = self.profile()?;
        let credentials = profile.credentials(Plane::Admin)?;
        let administrator = Administrator::connect_with(addresses, &credentials, &self.settings()).await?;
        self.opened.push(Opened::Administrator(administrator.clone()));
        Ok(administrator)
    }

    /// Says goodbye to every node.
    pub async fn close(&mut self) {
        for opened in self.opened.drain(..) {
            match opened {
                Opened::Client(client) => client.close(GOODBYE).await,
                Opened::Observer(observer) => observer.close(GOODBYE).await,
                Opened::Administrator(administrator) => administrator.close(GOODBYE).await,
            }
        }
    }
}
