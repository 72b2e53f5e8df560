//! Many keys in one request, as JSON lines that stream both ways. The last line says whether the stream is whole.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use futures_util::future::join_all;
use futures_util::stream;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::header::CONTENT_TYPE;
use serde::Deserialize;
use serde_json::{Value, json};
use shared::key::Key;
use shared::wire::client::{KEYS_PAGE_MAX, Put};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::timeout;

use super::form::{self, Page, Problem, merged, with_header};
use super::key::{BODY_MAX, context, too_slow};
use super::{Call, query};
use crate::gateway::access::Access;
use crate::gateway::listing::Walk;

/// Keys that are under way at once.
const AT_ONCE: usize = 64;

/// Answers wait for a client that reads only after it has sent everything, up to so many bytes.
const UNREAD_BYTES_MAX: u32 = 64 << 20;

/// The lines of an answer.
struct Output {
    lines: mpsc::UnboundedSender<(Bytes, OwnedSemaphorePermit)>,
    room: Arc<Semaphore>,
    count: usize,
    failed: usize,
}

impl Output {
    fn open() -> (Self, Page) {
        let (lines, mut written) = mpsc::unbounded_channel::<(Bytes, _)>();
        let frames = stream::poll_fn(move |cx| {
            written.poll_recv(cx).map(|next| next.map(|(bytes, _)| Ok(Frame::data(bytes))))
        });
        let page = with_header(
            Page::new(StreamBody::new(frames).boxed_unsync()),
            CONTENT_TYPE,
            "application/x-ndjson",
        );
        (Self { lines, room: Arc::new(Semaphore::new(UNREAD_BYTES_MAX as usize)), count: 0, failed: 0 }, page)
    }

    async fn send(&mut self, lines: Vec<Value>) -> Result<(), Problem> {
        self.count += lines.len();
        self.failed += lines.iter().filter(|line| line.get("error").is_some()).count();
        let text: String = lines.iter().map(|line| line.to_string() + "\n").collect();
        let bytes = u32::try_from(text.len()).unwrap_or(u32::MAX).min(UNREAD_BYTES_MAX);
        let room = Arc::clone(&self.room).acquire_many_owned(bytes).await.ok();
        room.and_then(|room| self.lines.send((text.into(), room)).ok())
            .ok_or_else(|| Problem::malformed("the client has gone"))
    }

    async fn end(mut self, result: Result<Value, Problem>) {
        let more = result.unwrap_or_else(|problem| json!({ "end": false, "error": problem.to_json() }));
        // If the client has gone, there is nobody to tell.
        let _ = self
            .send(vec![merged(json!({ "end": true, "count": self.count, "failed": self.failed }), more)])
            .await;
    }
}

fn line(key: &Key, result: Result<Value, Problem>) -> Value {
    merged(
        json!({ "key": form::of_bytes(key.as_bytes()) }),
        result.unwrap_or_else(|problem| json!({ "error": problem.to_json() })),
    )
}

async fn read(call: &Call, key: &Key) -> Value {
    line(key, call.read(key.clone()).await.map(|got| form::of_got(&got)).map_err(Problem::from))
}

pub(super) fn list(call: Call) -> Result<Page, Problem> {
    let walk = Walk::new(&call.backend, call.bucket.id, call.query.after.clone())?;
    let (mut output, page) = Output::open();
    tokio::spawn(async move {
        let result = send_keys(&call, walk, &mut output).await;
        output.end(result).await;
    });
    Ok(page)
}

async fn send_keys(call: &Call, mut walk: Walk, output: &mut Output) -> Result<Value, Problem> {
    while let Some(mut keys) =
        walk.next(&call.backend, KEYS_PAGE_MAX).await?.filter(|_| !output.lines.is_closed())
    {
        keys.retain(|key| key.as_bytes().starts_with(&call.query.prefix));
        let left = call.query.limit.unwrap_or(usize::MAX) - output.count;
        let has_more = keys.len() > left;
        keys.truncate(left);
        for keys in keys.chunks(AT_ONCE) {
            call.may(Access::Read)?;
            let lines = if call.query.values {
                join_all(keys.iter().map(|key| read(call, key))).await
            } else {
                keys.iter().map(|key| line(key, Ok(Value::Null))).collect()
            };
            output.send(lines).await?;
        }
        if has_more {
            return Ok(json!({ "more": true }));
        }
    }
    Ok(json!({ "more": false }))
}

/// Reads or writes the key of each line of the body.
pub(super) async fn each_line(call: Call, access: Access, body: Incoming) -> Result<Page, Problem> {
    // JSON takes at most six bytes for one.
    let line_bytes_max = usize::try_from(call.bucket.value_bytes_max * 6 + (128 << 10)).unwrap_or(usize::MAX);
    let mut input = Input { body: Some(body), rest: BytesMut::new(), number: 0, line_bytes_max };
    // Before the answer begins, or a client that waits for `100 Continue` never sends.
    let first = input.next().await?;
    let (mut output, page) = Output::open();
    tokio::spawn(async move {
        let result = async {
            let mut next = first;
            while let Some(lines) = next {
                answer(&call, access, lines, &mut output).await?;
                next = input.next().await?;
            }
            Ok(Value::Null)
        };
        let result = result.await;
        output.end(result).await;
    });
    Ok(page)
}

async fn answer(
    call: &Call,
    access: Access,
    lines: Vec<(usize, Bytes)>,
    output: &mut Output,
) -> Result<(), Problem> {
    let mut asked = lines
        .into_iter()
        .map(|(number, text)| (number, parse(call, access, &text)))
        .collect::<Vec<_>>()
        .into_iter()
        .peekable();
    while asked.peek().is_some() {
        call.may(access)?;
        // Two lines of one key keep their order.
        let (mut keys, mut batch) = (Vec::new(), Vec::new());
        while batch.len() < AT_ONCE
            && let Some((number, put)) =
                asked.next_if(|(_, put)| !put.as_ref().is_ok_and(|put| keys.contains(&put.key)))
        {
            keys.extend(put.as_ref().map(|put| put.key.clone()));
            batch.push(answer_one(call, access, number, put));
        }
        output.send(join_all(batch).await).await?;
    }
    Ok(())
}

async fn answer_one(call: &Call, access: Access, number: usize, put: Result<Put, Problem>) -> Value {
    match (put, access) {
        (Err(problem), _) => json!({ "line": number, "error": problem.to_json() }),
        (Ok(put), Access::Read) => read(call, &put.key).await,
        (Ok(put), Access::Write) => line(
            &put.key.clone(),
            call.write(put).await.map(|written| form::of_written(&written)).map_err(Problem::from),
        ),
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Asked {
    key: Value,
    value: Option<Value>,
    #[serde(default)]
    delete: bool,
    context: Option<String>,
    ttl: Option<String>,
}

fn parse(call: &Call, access: Access, text: &[u8]) -> Result<Put, Problem> {
    let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text);
    let asked: Asked = serde_json::from_slice(text).map_err(|error| Problem::malformed(error.to_string()))?;
    if access == Access::Write && asked.value.is_some() == asked.delete {
        return Err(Problem::malformed("a line has either a `value` or `\"delete\": true`"));
    }
    Ok(Put {
        value: asked.value.map(|value| form::to_bytes("value", value)).transpose()?.map(Into::into),
        context: asked.context.as_deref().map(context).transpose()?,
        time_to_live_ms: asked
            .ttl
            .as_deref()
            .map(query::time_to_live_ms)
            .transpose()
            .map_err(Problem::malformed)?,
        ..call.bucket.put(form::key(form::to_bytes("key", asked.key)?)?)
    })
}

/// The lines of a request.
struct Input {
    body: Option<Incoming>,
    rest: BytesMut,
    number: usize,
    line_bytes_max: usize,
}

impl Input {
    /// The whole lines that have arrived, with their numbers; `None` at the end.
    async fn next(&mut self) -> Result<Option<Vec<(usize, Bytes)>>, Problem> {
        let Some(text) = timeout(BODY_MAX, self.whole_lines()).await.map_err(|_| too_slow())?? else {
            return Ok(None);
        };
        let mut lines = Vec::new();
        for line in text.split_inclusive(|byte| *byte == b'\n') {
            self.number += 1;
            if !line.trim_ascii().is_empty() {
                lines.push((self.number, text.slice_ref(line)));
            }
        }
        Ok(Some(lines))
    }

    async fn whole_lines(&mut self) -> Result<Option<Bytes>, Problem> {
        let Some(body) = &mut self.body else { return Ok(None) };
        while let Some(frame) = body.frame().await {
            let data = frame
                .map_err(|error| Problem::malformed(format!("the body broke off: {error}")))?
                .into_data()
                .unwrap_or_default();
            let before = self.rest.len();
            self.rest.extend_from_slice(&data);
            if let Some(end) = data.iter().rposition(|byte| *byte == b'\n') {
                return Ok(Some(self.rest.split_to(before + end + 1).freeze()));
            }
            if self.rest.len() > self.line_bytes_max {
                return Err(Problem::malformed(format!(
                    "line {} is longer than any value of this bucket needs",
                    self.number + 1
                )));
            }
        }
        self.body = None;
        Ok(Some(self.rest.split().freeze()))
    }
}
