//! Counters, sets and maps: `/counters/KEY`, `/sets/KEY` and `/maps/KEY`.

mod document;
mod request;

use dynamo_types::error::ErrorCode;
use dynamo_types::key::Key;
use dynamo_types::wire::types::DataType;
use dynamo_types::wire::update::{
    Convergent, Expiry, Operation, OperationError, Output, TtlCondition, Update, Version,
};
use hyper::{HeaderMap, StatusCode};
use serde_json::{Map, Value};

pub(super) use self::document::{document, line};
use super::etag::with_etag;
use super::headers::refuse_context;
use super::render::{HttpResponse, Problem, json_response};
use super::upload::Upload;
use super::{Call, conditional};

/// The type that a route is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Counter,
    Set,
    Map,
}

impl Kind {
    pub(super) fn from_segment(segment: &str) -> Option<Self> {
        [Self::Counter, Self::Set, Self::Map].into_iter().find(|kind| kind.segment() == segment)
    }

    fn from_collection(held: DataType) -> Option<Self> {
        match held {
            DataType::Set => Some(Self::Set),
            DataType::Map => Some(Self::Map),
            _ => None,
        }
    }

    fn segment(self) -> &'static str {
        match self {
            Self::Counter => "counters",
            Self::Set => "sets",
            Self::Map => "maps",
        }
    }
}

/// Applies the whole body or nothing. Without a precondition it converges, where the bucket allows that.
pub(super) async fn update(
    call: &Call,
    key: Key,
    kind: Kind,
    headers: &HeaderMap,
    body: Upload,
) -> Result<HttpResponse, Problem> {
    refuse_context(headers)?;
    let preconditions = conditional::preconditions(call, headers)?;
    let (text, _charge) = body.value(request::BODY_BYTES_MAX).await?;
    let arrival = call.caller.input.start_request();
    let mut operations = request::parse(kind, text.as_bytes()).map_err(Problem::malformed)?;
    let names: Vec<_> = operations.iter().map(result_name).collect();
    let expiry = call.query.ttl_ms.map(|ms| Expiry::from_time_to_live_ms(Some(ms)));
    let condition = if call.query.keeps_ttl { TtlCondition::HasNoTtl } else { TtlCondition::Always };
    operations.extend(expiry.map(|expiry| Operation::Expire(expiry, condition)));

    let mut quorums = Convergent::default();
    quorums.r = call.query.r;
    quorums.w = call.query.w;
    let mut update = Update::new(call.bucket.id, key, operations);
    update.preconditions = preconditions;
    update.convergent = Some(quorums);
    update.is_all_or_nothing = true;
    let updated =
        arrival.scope(conditional::send(call, update)).await.map_err(|problem| match problem.code {
            ErrorCode::ValueTooLong => Problem { code: ErrorCode::CollectionTooLarge, ..problem },
            _ => problem,
        })?;
    if !updated.is_applied {
        return Ok(conditional::condition_failed(updated.version));
    }

    let mut counts = Map::new();
    if kind != Kind::Counter {
        counts.extend(["added", "removed"].map(|name| (name.to_owned(), 0.into())));
    }
    let outputs: Result<Vec<_>, _> = updated.results.into_iter().collect();
    for (name, output) in names.into_iter().zip(outputs.map_err(|error| rejected(call, error))?) {
        if let Output::Integer(count) = output {
            counts.insert(name.to_owned(), count.into());
        }
    }
    let version = Some(updated.version).filter(|version| *version != Version::unknown());
    Ok(version.into_iter().fold(json_response(&Value::Object(counts)), with_etag))
}

fn result_name(operation: &Operation) -> &'static str {
    match operation {
        Operation::Increment(_) => "value",
        Operation::AddMembers(_) | Operation::SetFields(_) => "added",
        Operation::RemoveMembers(_) | Operation::RemoveFields(_) => "removed",
        _ => "size",
    }
}

/// The key's type, size or bucket does not allow the request.
pub(super) fn rejected(call: &Call, error: OperationError) -> Problem {
    let bucket = &call.name;
    let route = |segment| format!("use /v1/buckets/{bucket}/{segment}/KEY");
    let advice = match error {
        OperationError::WrongType(held) => route(Kind::from_collection(held).map_or("keys", Kind::segment)),
        OperationError::TooManyEntries { .. } | OperationError::CollectionTooLarge { .. } => {
            "remove entries first, or split the collection over several keys".to_owned()
        }
        OperationError::BucketKeepsSiblings => {
            "use another bucket; `dynamo-ctl bucket set NAME --create --conflicts lww` creates one".to_owned()
        }
        OperationError::Siblings(_) => {
            "merge them, and PUT the result with the context of that read".to_owned()
        }
        OperationError::Overflow => "a counter is a signed 64-bit integer".to_owned(),
        _ => route("keys"),
    };
    Problem::new(StatusCode::CONFLICT, error.kind(), format!("{error}; nothing was changed: {advice}"))
}
