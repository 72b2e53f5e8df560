//! An S3 bucket `b` in memory, whose replies a test can spoil.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;

pub(super) enum Fault {
    Status(u16, &'static str),
    Truncated,
    Silent,
}

/// Gets the request's line and headers.
type Rule = Box<dyn FnMut(&str) -> Option<Fault> + Send>;

#[derive(Default)]
pub(super) struct State {
    pub(super) objects: BTreeMap<String, Vec<u8>>,
    requests: Vec<String>,
    rule: Option<Rule>,
}

pub(super) struct Mock {
    /// A shell command that sets the variables for it.
    pub(super) exports: String,
    state: Arc<Mutex<State>>,
}

impl Mock {
    pub(super) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let state = Arc::default();
        let address = listener.local_addr().unwrap();
        let shared = Arc::clone(&state);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let state = Arc::clone(&shared);
                thread::spawn(move || serve(&stream, &state));
            }
        });
        let exports = format!(
            "export AWS_ENDPOINT_URL=http://{address} AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=s NO_PROXY=127.0.0.0/8;"
        );
        Self { exports, state }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Replaces the rule, and forgets earlier requests.
    pub(super) fn spoil(&self, rule: impl FnMut(&str) -> Option<Fault> + Send + 'static) {
        let mut state = self.state();
        state.rule = Some(Box::new(rule));
        state.requests.clear();
    }

    pub(super) fn count(&self, start: &str) -> usize {
        self.state().requests.iter().filter(|head| head.starts_with(start)).count()
    }
}

fn serve(mut stream: &TcpStream, state: &Mutex<State>) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    let mut head = String::new();
    while reader.read_line(&mut head)? > 2 {}
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut sent = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut sent)?;
    let [method, target, ..] = head.split(' ').collect::<Vec<_>>()[..] else { return Ok(()) };
    let mut state = state.lock().unwrap();
    state.requests.push(head.clone());
    let fault = state.rule.as_mut().and_then(|rule| rule(&head));
    let (status, mut body) = match fault {
        Some(Fault::Status(status, code)) => (status, format!("<Error><Code>{code}</Code></Error>").into()),
        _ => state.answer(method, target, sent).map_or((404, Vec::new()), |body| (200, body)),
    };
    drop(state);
    let length = body.len();
    match fault {
        Some(Fault::Silent) => return reader.read_to_end(&mut body).map(drop),
        Some(Fault::Truncated) => body.truncate(length / 2),
        _ if method == "HEAD" => body.clear(),
        _ => {}
    }
    let head = format!(
        "HTTP/1.1 {status} -\r\nconnection: close\r\netag: \"1\"\r\ncontent-length: {length}\r\n\r\n"
    );
    stream.write_all(&[head.into_bytes(), body].concat())
}

impl State {
    fn answer(&mut self, method: &str, target: &str, sent: Vec<u8>) -> Option<Vec<u8>> {
        if let Some((_, query)) = target.split_once("prefix=") {
            let prefix = query.split('&').next()?.replace("%2F", "/");
            let mut listed = String::new();
            for key in self.objects.keys().filter(|key| key.starts_with(&prefix)) {
                let rest = "<Size>1</Size><LastModified>2020-01-01T00:00:00Z</LastModified>";
                write!(listed, "<Contents><Key>{key}</Key>{rest}</Contents>").unwrap();
            }
            return Some(format!("<ListBucketResult>{listed}</ListBucketResult>").into());
        }
        let key = target.strip_prefix("/b/")?;
        match method {
            "PUT" => self.objects.insert(key.to_owned(), sent),
            "DELETE" => self.objects.remove(key),
            _ => return self.objects.get(key).cloned(),
        };
        Some(Vec::new())
    }
}
