//! Bulk requests, as JSON lines that stream both ways. The last line says whether the stream is complete.

use std::sync::Arc;

use dynamo_types::error::Failure;
use dynamo_types::key::Key;
use dynamo_types::wire::client::{KEYS_PAGE_MAX, Put};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::key::context;
use super::lines::Lines;
use super::render::{self, HttpResponse, JsonBytes, Problem, merged};
use super::upload::{Line, Upload};
use super::{Call, query, types};
use crate::gateway::access::Access;
use crate::gateway::arrival::Receipt;
use crate::gateway::backend::METER;
use crate::gateway::listing::KeyScanner;
use crate::gateway::memory::Claim;

fn line(key: &Key, result: Result<Value, Problem>) -> Value {
    merged(
        json!({ "key": render::bytes_json(key.as_bytes()) }),
        result.unwrap_or_else(|problem| json!({ "error": problem.to_json() })),
    )
}

async fn read(call: &Call, key: &Key) -> Value {
    let result = call.read(key.clone()).await.map_err(Problem::from).and_then(|got| types::line(call, &got));
    call.count(result.as_ref().err());
    line(key, result)
}

/// Sends the last line. An early disconnect by the client is not counted as an error.
async fn end(call: &Call, output: Lines, result: Result<Value, Problem>) {
    if let Err(problem) = &result
        && output.has_client()
    {
        call.count(Some(problem));
    }
    output.end(result).await;
}

/// The core would refuse a bad `r` or `w` too, but only after the status has been sent.
fn check_quorum(call: &Call) -> Result<(), Failure> {
    call.backend.metadata()?.state.quorum.with(call.query.r, call.query.w)?;
    Ok(())
}

pub(super) fn list(call: Call) -> Result<HttpResponse, Problem> {
    check_quorum(&call)?;
    let scanner = KeyScanner::new(&call.backend, call.bucket.id, call.query.after.as_ref())?
        .with_r(call.query.r)
        .with_prefix(&call.query.prefix);
    let (mut output, response) = Lines::open(&call.backend.memory.buffers);
    tokio::spawn(METER.scope(Arc::clone(&call.caller.meter), async move {
        let call = Arc::new(call);
        let result = send_keys(&call, scanner, &mut output).await;
        end(&call, output, result).await;
    }));
    Ok(response)
}

async fn send_keys(call: &Arc<Call>, mut scanner: KeyScanner, output: &mut Lines) -> Result<Value, Problem> {
    let pool = &call.backend.memory.buffers;
    let mut left = call.query.limit.unwrap_or(usize::MAX);
    // One key beyond the limit shows whether there are more.
    let page_size =
        |left: usize| u32::try_from(left).unwrap_or(u32::MAX).saturating_add(1).min(KEYS_PAGE_MAX);
    while let Some(keys) = output.drive_while(scanner.next(&call.backend, page_size(left))).await?? {
        output.drive_while(call.caller.pace(&call.backend)).await?;
        let held = pool.charge();
        output
            .drive_while(held.reserve(keys.iter().map(|key| size_of::<Key>() + key.as_bytes().len()).sum()))
            .await??;
        for key in keys {
            if left == 0 {
                return Ok(json!({ "more": true }));
            }
            left -= 1;
            if call.query.values {
                output.drive_while(call.caller.pace(&call.backend)).await?;
            }
            call.authorise(Access::Read)?;
            let call = Arc::clone(call);
            let returns_value = call.query.values;
            let claim = Claim { key: Some(key.clone().into()), access: Access::Read, returns_value };
            let work = async move {
                if returns_value { Box::pin(read(&call, &key)).await } else { line(&key, Ok(Value::Null)) }
            };
            output.add(claim, pool.charge(), Receipt::at(Instant::now()), false, work).await?;
        }
    }
    Ok(json!({ "more": false }))
}

/// Reads or writes the key of each line of the body.
pub(super) async fn process_lines(
    call: Call,
    access: Access,
    mut body: Upload,
) -> Result<HttpResponse, Problem> {
    // The reads and writes of a linearizable bucket ignore `r` and `w`.
    if !call.backend.is_linearizable(call.bucket) {
        check_quorum(&call)?;
    }
    // Read before starting the response, or a client that waits for `100 Continue` never sends the body.
    let first = body.line(line_bytes_max(&call)).await?;
    let (mut output, response) = Lines::open(&call.backend.memory.buffers);
    tokio::spawn(call.caller.epoch.clone().run(METER.scope(Arc::clone(&call.caller.meter), async move {
        let call = Arc::new(call);
        let result = process_body(&call, access, first, body, &mut output).await;
        end(&call, output, result).await;
    })));
    Ok(response)
}

/// JSON escaping expands a byte to at most six.
fn line_bytes_max(call: &Call) -> usize {
    usize::try_from(call.bucket.value_bytes_max * 6 + (128 << 10)).unwrap_or(usize::MAX)
}

async fn process_body(
    call: &Arc<Call>,
    access: Access,
    mut next: Option<Line>,
    mut body: Upload,
    output: &mut Lines,
) -> Result<Value, Problem> {
    while let Some(Line { number, text, charge, receipt }) = next {
        let put = (!text.trim_ascii().is_empty()).then(|| parse(call, access, &text));
        drop(text);
        if let Some(put) = put {
            output.drive_while(call.caller.pace(&call.backend)).await?;
            call.authorise(access)?;
            let key = put.as_ref().ok().map(|put| put.key.clone().into());
            let call = Arc::clone(call);
            let claim = Claim { key, access, returns_value: access == Access::Read };
            let work = Box::pin(async move { process_line(&call, access, number, put).await });
            output.add(claim, charge, receipt, body.is_unfinished(), work).await?;
        }
        next = output.drive_while(body.line(line_bytes_max(call))).await??;
    }
    Ok(Value::Null)
}

async fn process_line(call: &Call, access: Access, number: usize, put: Result<Put, Problem>) -> Value {
    match (put, access) {
        (Err(problem), _) => {
            call.count(Some(&problem));
            json!({ "line": number, "error": problem.to_json() })
        }
        (Ok(put), Access::Read) => read(call, &put.key).await,
        (Ok(put), Access::Write) => {
            let key = put.key.clone();
            let result =
                call.write(put).await.map(|written| render::written_json(&written)).map_err(Problem::from);
            call.count(result.as_ref().err());
            line(&key, result)
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RequestLine {
    key: JsonBytes,
    value: Option<JsonBytes>,
    #[serde(default)]
    delete: bool,
    context: Option<String>,
    ttl: Option<String>,
}

fn parse(call: &Call, access: Access, text: &[u8]) -> Result<Put, Problem> {
    let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text);
    let parsed: RequestLine =
        serde_json::from_slice(text).map_err(|error| Problem::malformed(error.to_string()))?;
    if access == Access::Write && parsed.value.is_some() == parsed.delete {
        return Err(Problem::malformed("each line must have either `value` or `\"delete\": true`"));
    }
    let ttl = parsed.ttl.as_deref().map(query::time_to_live_ms).transpose();
    Ok(Put {
        value: parsed.value.map(|JsonBytes(value)| value.into()),
        context: parsed.context.as_deref().map(context).transpose()?,
        time_to_live_ms: ttl.map_err(Problem::malformed)?,
        ..call.bucket.put(render::key(parsed.key.0)?)
    })
}
