//! `metrics`: the findings of `doctor` in the text format of Prometheus.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_ops::findings::{Check, Diagnosis, Severity};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::cluster::checkup;
use crate::cluster::survey::{STATUS_TIMEOUT, Survey};
use crate::prelude::*;

const REFRESH_INTERVAL: Duration = Duration::from_secs(5);
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(10);
const SCRAPES_MAX: usize = 64;

/// Print or serve the findings of `doctor` as Prometheus metrics.
///
/// Each active finding is a dynamo_finding series with the labels cluster, code, node, severity and symptom.
/// With --listen, the cluster is checked every five seconds. The endpoint has no TLS, and exposes node names
/// but no keys. Nodes export their own metrics separately; dynamo-operations(7) has alert rules for both.
#[derive(Debug, Args)]
pub(super) struct Metrics {
    /// Serve the metrics over HTTP at this address until stopped.
    #[arg(long, value_name = "ADDRESS:PORT")]
    listen: Option<SocketAddr>,
}

impl Subcommand for Metrics {
    const EFFECT: Effect = Effect::Reads;
    const EXAMPLES: &[&str] = &["dynamo-ctl metrics", "dynamo-ctl metrics --listen 127.0.0.1:9108"];

    async fn run(&self, app: &mut App) -> Result<Exit, Stop> {
        let text = watch::Sender::new(collect_metrics(app).await?);
        let Some(address) = self.listen else {
            std::io::Write::write_all(&mut std::io::stdout(), text.borrow().as_bytes())?;
            return Ok(Exit::Ok);
        };
        let unbound = |error| Problem::usage(format!("cannot listen on {address}: {error}"));
        let listener = TcpListener::bind(address).await.map_err(unbound)?;
        app.output.note(&format!("serving http://{}/metrics", listener.local_addr().unwrap_or(address)));
        tokio::spawn(serve(listener, text.subscribe()));
        loop {
            sleep(REFRESH_INTERVAL).await;
            match collect_metrics(app).await {
                Ok(new) => drop(text.send_replace(new)),
                // Keep serving the previous result; its stale timestamp raises an alert.
                Err(Stop::Problem(problem)) => app.output.problem(&problem),
                Err(stop) => return Err(stop),
            }
        }
    }
}

async fn collect_metrics(app: &mut App) -> Result<String, Stop> {
    let findings = match Members::find_within(app, app.global.timeout.unwrap_or(STATUS_TIMEOUT)).await {
        Ok(members) => {
            let mut survey = Survey::take(app, &members).await?;
            checkup::run(app, &members, &mut survey).await;
            survey.findings
        }
        Err(Stop::Problem(problem)) if ["no-node-reachable", "no-answer"].contains(&problem.code) => {
            vec![Diagnosis::new(Severity::Critical, Check::AllDown, "", "")]
        }
        Err(stop) => return Err(stop),
    };
    // The profile's name is known even when no node answers.
    let (cluster, _) = app.profile()?;
    let mut series: BTreeMap<String, usize> = BTreeMap::new();
    // Export the findings under a lost zone as symptoms, so that only the zone raises an alert.
    let active = findings.iter().filter(|finding| !finding.is_past());
    for (index, Diagnosis { code, node, severity, is_symptom, .. }) in
        active.flat_map(|finding| finding.with_parts().enumerate())
    {
        let is_symptom = *is_symptom || index > 0;
        let node = node.as_deref().unwrap_or_default();
        let severity = serde_json::json!(severity);
        *series.entry(format!(r#"cluster="{cluster}",code="{code}",node="{node}",severity={severity},symptom="{is_symptom}""#)).or_default() += 1;
    }
    let series: Vec<String> =
        series.iter().map(|(labels, count)| format!("dynamo_finding{{{labels}}} {count}\n")).collect();
    Ok(format!(
        "# HELP dynamo_finding Active findings of dynamo-ctl doctor.\n# TYPE dynamo_finding gauge\n{}\
         # HELP dynamo_judged_timestamp_seconds Unix time of the last cluster check.\n# TYPE dynamo_judged_timestamp_seconds gauge\n\
         dynamo_judged_timestamp_seconds{{cluster=\"{cluster}\"}} {}\n",
        series.concat(),
        now_ms() / 1000
    ))
}

async fn serve(listener: TcpListener, text: watch::Receiver<String>) {
    let mut scrapes = JoinSet::new();
    loop {
        if scrapes.len() >= SCRAPES_MAX {
            scrapes.join_next().await;
        }
        let Ok((stream, _)) = listener.accept().await else {
            sleep(Duration::from_millis(100)).await;
            continue;
        };
        let text = text.clone();
        let service = service_fn(move |_| {
            let mut page = hyper::Response::new(text.borrow().clone());
            page.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; version=0.0.4"));
            std::future::ready(Ok::<_, !>(page))
        });
        scrapes.spawn(timeout(
            SCRAPE_TIMEOUT,
            http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(stream), service),
        ));
    }
}
