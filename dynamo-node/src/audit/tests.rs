//! Tests of the hash chain, torn writes, rotation and coalescing, on real files.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::mpsc::channel;

use dynamo_types::error::Failure;
use dynamo_types::wire::admin::Done;
use dynamo_types::wire::audit::{AuditEntry, AuditKind, Chain};
use tempfile::TempDir;

use super::*;

struct Fixture {
    home: TempDir,
}

impl Fixture {
    fn new() -> Self {
        Self { home: tempfile::tempdir().unwrap() }
    }

    fn files(&self, bytes_max: u64) -> Arc<Files> {
        Arc::new(Files::new(self.home.path().to_owned(), bytes_max))
    }

    fn active(&self) -> PathBuf {
        self.files(0).active()
    }

    /// Opens the log, appends the notes, and closes it.
    fn write(&self, notes: &[&str]) {
        let mut log = Log::new(self.files(files::FILE_BYTES_MAX));
        log.reopen().unwrap();
        for note in notes {
            log.append(vec![events::note((*note).to_owned())]).unwrap();
        }
    }

    fn entries(&self) -> Vec<AuditEntry<serde_json::Value>> {
        let lines = pages::page(&self.files(0), 0, 1000).unwrap();
        lines.iter().filter_map(|line| serde_json::from_str(&line.text).ok()).collect()
    }

    /// Returns the text of each entry, and whether the hash chain is intact.
    fn read(&self) -> (Vec<String>, bool) {
        let mut chain = Chain::default();
        let lines = pages::page(&self.files(0), 0, 1000).unwrap();
        let is_intact = lines.iter().all(|line| chain.follow(line.text.as_bytes()).is_ok());
        (self.entries().into_iter().map(|entry| entry.event.what).collect(), is_intact)
    }
}

fn caller() -> Caller {
    Caller { known: Some(("admin alice".into(), "7f".into())), from: ([127, 0, 0, 1], 4000).into() }
}

#[test]
fn log_is_sequenced_chained_and_private() {
    let fixture = Fixture::new();
    fixture.write(&["one", "two"]);
    fixture.write(&["three"]);
    let (notes, is_intact) = fixture.read();
    assert_eq!(notes, ["one", "two", "three"]);
    assert!(is_intact);
    let numbers: Vec<_> = fixture.entries().iter().map(|entry| entry.sequence).collect();
    assert_eq!(numbers, [1, 2, 3]);
    assert_eq!(fs::metadata(fixture.active()).unwrap().permissions().mode() & 0o777, 0o600);
}

#[test]
fn tampering_is_reported_once_on_reopen() {
    let fixture = Fixture::new();
    fixture.write(&["one", "two", "three"]);
    let text = fs::read_to_string(fixture.active()).unwrap();
    fs::write(fixture.active(), text.replace("two", "TWO")).unwrap();
    assert!(!fixture.read().1);
    fixture.write(&["four"]);
    let (notes, is_intact) = fixture.read();
    assert_eq!([&notes[..3], &notes[4..]].concat(), ["one", "TWO", "three", "four"]);
    assert!(notes[3].contains("the hash chain is broken: line 2 or the next"), "{}", notes[3]);
    assert!(!is_intact, "readers also detect the break");
    let numbers: Vec<_> = fixture.entries().iter().map(|entry| entry.sequence).collect();
    assert_eq!(numbers, [1, 2, 3, 4, 5]);
    fixture.write(&["five"]);
    assert_eq!(fixture.read().0.len(), 6, "it is reported once");
}

#[test]
fn corrupt_or_missing_line_is_reported() {
    for corrupt in [|line: &str| line.replace('{', "("), |_: &str| String::new()] {
        let fixture = Fixture::new();
        fixture.write(&["one", "two", "three"]);
        let text = fs::read_to_string(fixture.active()).unwrap();
        let second = text.lines().nth(1).unwrap();
        fs::write(fixture.active(), text.replace(second, &corrupt(second))).unwrap();
        fixture.write(&[]);
        let (notes, is_intact) = fixture.read();
        assert!(notes.last().unwrap().contains("the hash chain is broken"), "{notes:?}");
        assert!(!is_intact);
    }
}

#[test]
fn torn_line_is_quarantined() {
    let fixture = Fixture::new();
    fixture.write(&["one", "two"]);
    let text = fs::read_to_string(fixture.active()).unwrap();
    fs::write(fixture.active(), &text[..text.len() - 10]).unwrap();
    fixture.write(&["three"]);
    let (notes, is_intact) = fixture.read();
    assert_eq!((notes[0].as_str(), notes[2].as_str()), ("one", "three"));
    assert!(notes[1].contains("truncated") && notes[1].contains("audit.torn.2"), "{}", notes[1]);
    assert!(is_intact);
    let torn = fs::read_to_string(fixture.home.path().join("audit.torn.2")).unwrap();
    assert!(torn.starts_with("{\"sequence\":2,"), "{torn}");
}

#[test]
fn chain_spans_rotations_and_restarts() {
    let fixture = Fixture::new();
    for start in 0..3 {
        let mut log = Log::new(fixture.files(500));
        for n in 0..5 {
            log.append(vec![events::note(format!("{start}.{n}"))]).unwrap();
        }
    }
    let files = fixture.files(0).in_order().unwrap();
    assert!(files.len() > 3, "{files:?}");
    let (notes, is_intact) = fixture.read();
    assert_eq!(notes.len(), 15);
    assert!(is_intact);
    for after in 0..15 {
        let page = pages::page(&fixture.files(0), after, 2).unwrap();
        let numbers: Vec<_> = page.iter().map(|line| line.sequence).collect();
        let wanted: Vec<_> = (after + 1..=15).take(2).collect();
        assert_eq!(numbers, wanted);
    }
    assert_eq!(pages::page(&fixture.files(0), 15, 2).unwrap(), []);
    assert_eq!(pages::page(&fixture.files(0), u64::MAX, 2).unwrap(), []);

    // After a rotation, the first line of the new file must chain to the last line of the previous one.
    fixture.files(0).rotate_active().unwrap();
    fixture.write(&["after"]);
    assert!(fixture.read().1);
}

#[tokio::test]
async fn request_and_result_are_logged_before_proceeding() {
    let fixture = Fixture::new();
    let audit = Audit::open(fixture.home.path(), Boot(1)).unwrap();
    let auditor = audit.auditor();
    let pending = auditor.log_request(&caller(), &Command::Pause { pause: true }, 4, None).await.unwrap();
    let line = fixture.entries().pop().unwrap();
    assert_eq!((line.event.kind, line.event.state_before), (AuditKind::Asked, Some(4)));
    assert_eq!(line.event.what, "pause transfers");

    let (sender, receiver) = oneshot::channel();
    auditor.log_result(pending, &Ok(Done::Set { version: 5 }), 4, move || sender.send(()).unwrap());
    receiver.await.unwrap();
    let event = fixture.entries().pop().unwrap().event;
    assert_eq!(
        (event.kind, event.of, event.outcome.as_deref()),
        (AuditKind::Answered, Some(2), Some("done"))
    );
    assert_eq!((event.state_before, event.state_after), (Some(4), Some(5)));
    assert_eq!((event.who.as_deref(), event.serial.as_deref()), (Some("admin alice"), Some("7f")));
    assert_eq!(event.from.as_deref(), Some("127.0.0.1:4000"));
    assert_eq!(event.request, Some(serde_json::json!({ "pause": { "pause": true } })));

    let pending =
        auditor.log_request(&caller(), &Command::Clear { numbers: vec![9] }, 5, None).await.unwrap();
    auditor.log_result(pending, &Err(Failure::Conflict { reason: "there is no 9".into() }), 5, || {});
    tokio::task::spawn_blocking(|| audit.close()).await.unwrap();
    let event = fixture.entries().pop().unwrap().event;
    assert_eq!(
        (event.outcome.as_deref(), event.detail.as_deref()),
        (Some("conflict"), Some("there is no 9"))
    );
    assert!(fixture.read().1);
    let after_close = auditor.log_request(&caller(), &Command::Pause { pause: true }, 5, None).await;
    assert!(after_close.is_err(), "a request that cannot be logged fails");
}

#[test]
fn close_flushes_coalesced_refusals() {
    let fixture = Fixture::new();
    let audit = Audit::open(fixture.home.path(), Boot(1)).unwrap();
    let refusal = |reason: &str| Refusal {
        caller: caller(),
        what: "connect for admin".into(),
        code: "not-admitted".into(),
        reason: reason.into(),
    };
    for _ in 0..1000 {
        audit.auditor().refused(refusal("expired"));
    }
    audit.auditor().refused(refusal("role"));
    audit.auditor().count_dropped(7);
    audit.close();
    let times: Vec<_> = fixture.entries().iter().skip(1).map(|entry| entry.event.times).collect();
    assert_eq!(times[..2], [None, None]);
    let coalesced: u64 = times.iter().flatten().sum();
    assert_eq!(coalesced, 999 + 7, "{times:?}");
    assert!(times.len() <= 4, "{times:?}");
}

#[test]
fn failed_append_leaves_chain_intact() {
    let fixture = Fixture::new();
    fixture.write(&["one"]);
    let mut log = Log::new(fixture.files(files::FILE_BYTES_MAX));
    let moved_to = fixture.home.path().join("aside");
    fs::rename(fixture.active(), &moved_to).unwrap();
    fs::create_dir(fixture.active()).unwrap();
    assert!(log.append(vec![events::note("two".to_owned())]).is_err());
    fs::remove_dir(fixture.active()).unwrap();
    fs::rename(&moved_to, fixture.active()).unwrap();
    assert_eq!(log.append(vec![events::note("three".to_owned())]).unwrap(), [2]);
    let (notes, is_intact) = fixture.read();
    assert_eq!(notes, ["one", "three"]);
    assert!(is_intact);
}

#[test]
fn second_writer_waits_for_the_lock() {
    let fixture = Fixture::new();
    let audit = Audit::open(fixture.home.path(), Boot(1)).unwrap();
    let (sender, receiver) = channel();
    let dir = fixture.home.path().to_owned();
    let second = std::thread::spawn(move || {
        sender.send(()).unwrap();
        Audit::open(&dir, Boot(2)).unwrap().close();
    });
    receiver.recv().unwrap();
    audit.close();
    second.join().unwrap();
    let (notes, is_intact) = fixture.read();
    assert_eq!(notes, [1, 2].map(|boot| events::started(Boot(boot)).what));
    assert!(is_intact);
}
