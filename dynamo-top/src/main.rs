//! Entry point: opens the input, runs interactive or batch mode, and maps errors to exit statuses.

use std::io::{self, IsTerminal, Write};
use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches};
use dynamo_cli::{Candidate, CompletionContext, environment, script};
use dynamo_client::{ClientError, Profiles};
use dynamo_ops::findings::{Adjustments, Criteria, Viewpoint};
use dynamo_ops::peer_cache::PeerCache;
use dynamo_top::app::{App, Settings};
use dynamo_top::batch::{Batch, Options};
use dynamo_top::cli::Cli;
use dynamo_top::input::demo::Demo;
use dynamo_top::input::poller::Poller;
use dynamo_top::input::recorder::{RecordError, Recorder};
use dynamo_top::input::recording::Header;
use dynamo_top::input::replay::{Replay, ReplayError};
use dynamo_top::input::{Input, Player};
use dynamo_top::screen::Dashboard;
use dynamo_top::tui::glyphs::Glyphs;
use dynamo_top::tui::keymap::{Keymap, KeymapLoadError};
use dynamo_top::tui::terminal::is_drawable;
use dynamo_top::tui::theme::{Depth, Theme};
use dynamo_top::tui::widget::Skin;
use dynamo_types::shell::quoted;
use dynamo_types::wire::Plane;
use jiff::tz::TimeZone;

const FAILED: u8 = 1;
const USAGE: u8 = 2;
const NO_NODE_REACHABLE: u8 = 12;

/// A fatal error with its cause, hint and exit status.
struct Fatal {
    code: u8,
    error: String,
    cause: Option<String>,
    hint: Option<String>,
}

impl Fatal {
    fn new(code: u8, error: impl Into<String>) -> Self {
        Self { code, error: error.into(), cause: None, hint: None }
    }

    fn with_cause(mut self, cause: impl Into<String>) -> Self {
        self.cause = Some(cause.into());
        self
    }

    fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }
}

impl From<ClientError> for Fatal {
    fn from(error: ClientError) -> Self {
        Self { code: USAGE, error: error.to_string(), cause: error.cause(), hint: error.hint() }
    }
}

impl From<KeymapLoadError> for Fatal {
    fn from(error: KeymapLoadError) -> Self {
        Self { cause: error.cause(), ..Self::new(USAGE, error.to_string()) }
    }
}

impl From<RecordError> for Fatal {
    fn from(error: RecordError) -> Self {
        let hint = match error.source.kind() {
            io::ErrorKind::AlreadyExists => {
                Some("choose another file name; recordings never overwrite a file")
            }
            io::ErrorKind::NotFound => Some("create the directory first, or choose another path"),
            _ => None,
        };
        let fatal = Self::new(USAGE, format!("cannot record to {}", error.path.display()));
        Self { hint: hint.map(str::to_owned), ..fatal.with_cause(error.source.to_string()) }
    }
}

impl From<ReplayError> for Fatal {
    fn from(error: ReplayError) -> Self {
        let (path, cause) = match &error {
            ReplayError::File { path, source } => (path, source.to_string()),
            ReplayError::Corrupt { path, line, source } => (path, format!("line {line}: {source}")),
        };
        let fatal = Self::new(USAGE, format!("cannot replay {}", path.display()));
        fatal.with_cause(cause).hint("create a recording with `dynamo-top --record FILE`")
    }
}

impl From<io::Error> for Fatal {
    fn from(error: io::Error) -> Self {
        Self::new(FAILED, "I/O error on the terminal or standard output").with_cause(error.to_string())
    }
}

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().collect();
    if let Some(answered) = script::serve(&arguments, Cli::command, &mut profiles) {
        return answered;
    }
    let cli =
        environment::matches(Cli::command, &arguments).and_then(|matches| Cli::from_arg_matches(&matches));
    let cli = cli.unwrap_or_else(|error| error.exit());
    // One thread is enough to poll once a second. Terminal input has its own thread.
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return report(&Fatal::from(error)),
    };
    let result = runtime.block_on(run(&cli));
    // Do not wait for a thread that is blocked on terminal input.
    runtime.shutdown_background();
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(fatal) => report(&fatal),
    }
}

/// The input and the settings derived from it.
struct Origin {
    input: Input,
    name: String,
    ctl: String,
    thresholds: Criteria,
    viewpoint: Viewpoint,
    addresses: Vec<String>,
}

async fn run(cli: &Cli) -> Result<(), Fatal> {
    let origin = origin(cli).await?;
    let is_interactive =
        !cli.batch && io::stdout().is_terminal() && io::stdin().is_terminal() && is_drawable(env_var);
    let keymap = if is_interactive { keymap(cli)? } else { Keymap::default() };
    let mut app = App::new(settings(cli, &origin), &origin.input.addresses(), skin(cli));
    app.ui.pane = cli.pane;
    let mut header = Header::new(origin.name.clone(), origin.input.now_ms(), origin.input.addresses());
    header.host.clone_from(&origin.viewpoint.host);
    header.authority = origin.viewpoint.authority_dir.as_ref().map(|dir| dir.display().to_string());
    let recorder = cli.record.as_deref().map(|path| Recorder::create(path, &header)).transpose()?;
    if is_interactive {
        let dashboard = Dashboard { input: origin.input, app, keymap, recorder, has_mouse: !cli.no_mouse };
        let shown = dashboard.run().await?;
        return check_notices(&shown.app.notices);
    }
    let options =
        Options { pane: cli.pane, output: cli.output, iterations: cli.iterations, speed: cli.speed };
    let mut batch = Batch::new(origin.input, app, options, recorder);
    let has_answered = batch.run(&mut io::stdout()).await?;
    check_notices(&batch.app.notices)?;
    if has_answered || cli.replay.is_some() || cli.demo.is_some() {
        return Ok(());
    }
    let tried =
        format!("no response from any address of profile `{}`: {}", origin.name, origin.addresses.join(", "));
    Err(Fatal::new(NO_NODE_REACHABLE, "no node is reachable").with_cause(tried).hint(
        "check that the nodes are running and that the addresses in `dynamo-ctl profile show` are correct",
    ))
}

async fn origin(cli: &Cli) -> Result<Origin, Fatal> {
    let recording = match &cli.replay {
        Some(path) => Some(Replay::open(path)?),
        None => cli.demo.map(Demo::open).transpose()?,
    };
    if let Some(replay) = recording {
        let name = replay.header().profile.clone();
        let viewpoint = replay.header().viewpoint();
        let input = Input::Replay(Box::new(Player::new(replay, cli.speed.unwrap_or(1.0))));
        let ctl = "dynamo-ctl".to_owned();
        let thresholds = Criteria::default();
        return Ok(Origin { input, ctl, thresholds, viewpoint, name, addresses: Vec::new() });
    }
    let profiles = Profiles::load(cli.config.as_deref()).map_err(ClientError::from)?;
    let (name, profile) = profiles.choose(cli.profile.as_ref()).map_err(ClientError::from)?;
    let overrides = Adjustments::of(&profiles).map_err(ClientError::from)?;
    let poller = Poller::open(&profile).await?;
    let last_seen =
        PeerCache::of(profile.credentials(Plane::Status).map_err(ClientError::from)?.identity().cluster)
            .last_seen();
    // Use an absolute path, so that copied commands work in any directory.
    let file = cli.config.as_deref().map(|path| std::path::absolute(path).unwrap_or(path.to_owned()));
    let file = file.map_or_default(|path| format!(" --config {}", quoted(&path.to_string_lossy())));
    let chosen = cli.profile.as_ref().map_or_default(|name| format!(" --profile {name}"));
    Ok(Origin {
        input: Input::Live(Box::new(poller)),
        ctl: format!("dynamo-ctl{file}{chosen}"),
        thresholds: Criteria::default().with(&overrides),
        viewpoint: Viewpoint { last_seen, ..Viewpoint::read(&name, &profile, 0) },
        name: name.to_string(),
        addresses: profile.addresses.clone(),
    })
}

fn settings(cli: &Cli, origin: &Origin) -> Settings {
    let zone = if cli.utc || cli.demo.is_some() { TimeZone::UTC } else { TimeZone::system() };
    let started = jiff::Timestamp::from_millisecond(origin.input.now_ms().cast_signed()).unwrap_or_default();
    let objective_us = cli.objective.and_then(|objective| u64::try_from(objective.as_micros()).ok());
    let objective_ms = objective_us.map_or(origin.thresholds.objective_ms, |us| us.div_ceil(1000));
    let mut thresholds = origin.thresholds.clone();
    thresholds.objective_ms = objective_ms;
    Settings {
        profile: origin.name.clone(),
        ctl: origin.ctl.clone(),
        thresholds,
        viewpoint: Viewpoint { utc_offset_s: zone.to_offset(started).seconds(), ..origin.viewpoint.clone() },
        delay: cli.delay,
        objective_us: objective_us.unwrap_or(objective_ms.saturating_mul(1_000)),
        is_replay: cli.replay.is_some() || cli.demo.is_some(),
        demo: cli.demo,
        zone,
    }
}

fn skin(cli: &Cli) -> Skin {
    Skin {
        glyphs: cli.glyphs.unwrap_or_else(|| Glyphs::detect(env_var)),
        theme: Theme { scheme: cli.theme, depth: cli.colors.unwrap_or_else(|| Depth::detect(env_var)) },
    }
}

fn keymap(cli: &Cli) -> Result<Keymap, KeymapLoadError> {
    match &cli.keys {
        Some(path) => Keymap::read(path, false),
        None => Keymap::load(None),
    }
}

fn env_var(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Turns non-fatal errors from the run into a failing exit status.
fn check_notices(notices: &[String]) -> Result<(), Fatal> {
    match notices {
        [] => Ok(()),
        notices => Err(Fatal::new(FAILED, notices.join("; "))),
    }
}

/// Shell completions for `--profile`.
fn profiles(wanted: &CompletionContext<'_>) -> Option<Vec<Candidate>> {
    if wanted.argument != "profile" {
        return None;
    }
    let file = wanted.given("config").map(std::path::PathBuf::from);
    let profiles = Profiles::load(file.as_deref()).ok()?;
    Some(
        profiles
            .iter()
            .map(|(name, profile)| Candidate::new(name.as_str(), profile.addresses.join(", ")))
            .collect(),
    )
}

fn report(fatal: &Fatal) -> ExitCode {
    let mut text = format!("error: {}\n", fatal.error);
    for (label, detail) in [("cause", &fatal.cause), ("hint", &fatal.hint)] {
        if let Some(detail) = detail {
            text.extend([label, ": ", detail, "\n"]);
        }
    }
    // A failure to write to stderr cannot be reported.
    let _ = io::stderr().write_all(text.as_bytes());
    fatal.code.into()
}
