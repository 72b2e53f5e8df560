//! Bulk requests, as JSON lines that stream both ways. The last line says whether the stream is complete.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};
use shared::key::Key;
use shared::wire::client::{KEYS_PAGE_MAX, Put};

use super::form::{self, JsonBytes, Page, Problem, merged};
use super::key::context;
use super::lines::Lines;
use super::upload::{Line, Upload};
use super::{Call, query, types};
use crate::gateway::access::Access;
use crate::gateway::backend::METER;
use crate::gateway::listing::Walk;
use crate::gateway::memory::Claim;

fn line(key: &Key, result: Result<Value, Problem>) -> Value {
    merged(
        json!({ "key": form::of_bytes(key.as_bytes()) }),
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

pub(super) fn list(call: Call) -> Result<Page, Problem> {
    let walk = Walk::new(&call.backend, call.bucket.id, call.query.after.clone())?.with_r(call.query.r);
    let (mut output, page) = Lines::open(&call.backend.memory.buffers);
    tokio::spawn(METER.scope(Arc::clone(&call.caller.meter), async move {
        let call = Arc::new(call);
        let result = send_keys(&call, walk, &mut output).await;
        end(&call, output, result).await;
    }));
    Ok(page)
}

async fn send_keys(call: &Arc<Call>, mut walk: Walk, output: &mut Lines) -> Result<Value, Problem> {
    let (pool, mut left) = (&call.backend.memory.buffers, call.query.limit.unwrap_or(usize::MAX));
    while let Some(mut keys) = output.during(walk.next(&call.backend, KEYS_PAGE_MAX)).await?? {
        output.during(call.caller.pace(&call.backend)).await?;
        keys.retain(|key| key.as_bytes().starts_with(&call.query.prefix));
        let held = pool.charge();
        output
            .during(held.reserve(keys.iter().map(|key| size_of::<Key>() + key.as_bytes().len()).sum()))
            .await??;
        for key in keys {
            if left == 0 {
                return Ok(json!({ "more": true }));
            }
            left -= 1;
            if call.query.values {
                output.during(call.caller.pace(&call.backend)).await?;
            }
            call.may(Access::Read)?;
            let (call, returns_value) = (Arc::clone(call), call.query.values);
            let claim = Claim { key: Some(key.clone().into()), access: Access::Read, returns_value };
            let work = async move {
                if returns_value { Box::pin(read(&call, &key)).await } else { line(&key, Ok(Value::Null)) }
            };
            output.add(claim, pool.charge(), false, work).await?;
        }
    }
    Ok(json!({ "more": false }))
}

/// Reads or writes the key of each line of the body.
pub(super) async fn each_line(call: Call, access: Access, mut body: Upload) -> Result<Page, Problem> {
    // Read before starting the response, or a client that waits for `100 Continue` never sends the body.
    let first = body.line(line_bytes_max(&call)).await?;
    let (mut output, page) = Lines::open(&call.backend.memory.buffers);
    tokio::spawn(METER.scope(Arc::clone(&call.caller.meter), async move {
        let call = Arc::new(call);
        let result = answer(&call, access, first, body, &mut output).await;
        end(&call, output, result).await;
    }));
    Ok(page)
}

/// JSON escaping expands a byte to at most six.
fn line_bytes_max(call: &Call) -> usize {
    usize::try_from(call.bucket.value_bytes_max * 6 + (128 << 10)).unwrap_or(usize::MAX)
}

async fn answer(
    call: &Arc<Call>,
    access: Access,
    mut next: Option<Line>,
    mut body: Upload,
    output: &mut Lines,
) -> Result<Value, Problem> {
    while let Some(Line { number, text, charge }) = next {
        let put = (!text.trim_ascii().is_empty()).then(|| parse(call, access, &text));
        drop(text);
        if let Some(put) = put {
            output.during(call.caller.pace(&call.backend)).await?;
            call.may(access)?;
            let key = put.as_ref().ok().map(|put| put.key.clone().into());
            let (call, claim) =
                (Arc::clone(call), Claim { key, access, returns_value: access == Access::Read });
            let work = Box::pin(async move { answer_one(&call, access, number, put).await });
            output.add(claim, charge, body.is_unfinished(), work).await?;
        }
        next = output.during(body.line(line_bytes_max(call))).await??;
    }
    Ok(Value::Null)
}

async fn answer_one(call: &Call, access: Access, number: usize, put: Result<Put, Problem>) -> Value {
    match (put, access) {
        (Err(problem), _) => {
            call.count(Some(&problem));
            json!({ "line": number, "error": problem.to_json() })
        }
        (Ok(put), Access::Read) => read(call, &put.key).await,
        (Ok(put), Access::Write) => {
            let key = put.key.clone();
            let result =
                call.write(put).await.map(|written| form::of_written(&written)).map_err(Problem::from);
            call.count(result.as_ref().err());
            line(&key, result)
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Asked {
    key: JsonBytes,
    value: Option<JsonBytes>,
    #[serde(default)]
    delete: bool,
    context: Option<String>,
    ttl: Option<String>,
}

fn parse(call: &Call, access: Access, text: &[u8]) -> Result<Put, Problem> {
    let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text);
    let asked: Asked = serde_json::from_slice(text).map_err(|error| Problem::malformed(error.to_string()))?;
    if access == Access::Write && asked.value.is_some() == asked.delete {
        return Err(Problem::malformed("each line must have either `value` or `\"delete\": true`"));
    }
    Ok(Put {
        value: asked.value.map(|JsonBytes(value)| value.into()),
        context: asked.context.as_deref().map(context).transpose()?,
        time_to_live_ms: asked
            .ttl
            .as_deref()
            .map(query::time_to_live_ms)
            .transpose()
            .map_err(Problem::malformed)?,
        ..call.bucket.put(form::key(asked.key.0)?)
    })
}
