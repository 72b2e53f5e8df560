//! Turns the result of an operation on a collection into the reply of a command.

use bytes::Bytes;
use dynamo_core::entropy::Entropy;
use dynamo_types::wire::update::Output;

use crate::gateway::redis::codec::{Error, OK, Outcome, Reply};
use crate::gateway::redis::keyspace::matches;

/// The limit of a reply that can repeat entries. A short command could otherwise fill the node's memory.
const REPEATED_BYTES_MAX: usize = 4 << 20;

/// How a command formats its result.
#[derive(Debug, Clone)]
pub(in crate::gateway::redis) enum View {
    /// Always OK.
    Ok,
    /// The members, as a set.
    Set,
    /// The fields with their values, as a map.
    Map,
    /// The members, flags, values or field names, as an array.
    Array,
    /// The first element of that array, or nil.
    First,
    /// The values of the fields.
    Values,
    /// Whether the one field that was asked for exists.
    Exists,
    /// The length of the requested field's value.
    Length,
    /// A random member or field, or nil.
    Random,
    /// `count` random members or fields. A negative count allows repeats.
    Sample { count: i64, with_values: bool },
    /// A final page with the entries that match this pattern.
    Scan(Bytes),
}

/// A member, or a field with its value.
type Entry = (Bytes, Option<Bytes>);

impl View {
    pub(in crate::gateway::redis) fn reply(&self, output: Output) -> Outcome {
        Ok(match self {
            Self::Ok => OK,
            Self::Set => Reply::Set(entries(output).into_iter().map(|(member, _)| member).collect()),
            Self::Map => Reply::Map(pairs(entries(output))),
            Self::Array => Reply::Array(elements(output)?),
            Self::First => elements(output)?.into_iter().next().unwrap_or(Reply::Null),
            Self::Values => Reply::Array(entries(output).into_iter().map(|(_, value)| bulk(value)).collect()),
            Self::Exists => Reply::Integer(value_length(&output).is_some().into()),
            Self::Length => Reply::number(value_length(&output).unwrap_or(0)),
            Self::Random => bulk(sample(entries(output), 1)?.pop().map(|(name, _)| name)),
            Self::Sample { count, with_values: true } => {
                Reply::Pairs(pairs(sample(entries(output), *count)?))
            }
            Self::Sample { count, with_values: false } => {
                let names = entries(output).into_iter().map(|(name, _)| (name, None)).collect();
                flat(sample(names, *count)?)
            }
            Self::Scan(pattern) => {
                let mut found = entries(output);
                found.retain(|(name, _)| matches(pattern, name));
                Reply::Array(vec![Reply::text("0"), flat(found)])
            }
        })
    }
}

fn entries(output: Output) -> Vec<Entry> {
    match output {
        Output::Members(members) => members.into_iter().map(|member| (member.0, None)).collect(),
        Output::Fields(fields) => fields.into_iter().map(|(field, value)| (field.0, Some(value.0))).collect(),
        _ => Vec::new(),
    }
}

fn elements(output: Output) -> Result<Vec<Reply>, Error> {
    Ok(match output {
        Output::Values(_) if output.value_bytes() > REPEATED_BYTES_MAX => return Err(too_large()),
        Output::Values(values) => values.into_iter().map(|value| bulk(value.map(|value| value.0))).collect(),
        Output::Flags(flags) => flags.into_iter().map(|flag| Reply::Integer(flag.into())).collect(),
        output => entries(output).into_iter().map(|(name, _)| Reply::Bulk(name)).collect(),
    })
}

fn value_length(output: &Output) -> Option<usize> {
    let Output::Values(values) = output else { return None };
    Some(values.first()?.as_ref()?.len())
}

fn bulk(bytes: Option<Bytes>) -> Reply {
    bytes.map_or(Reply::Null, Reply::Bulk)
}

fn pairs(entries: Vec<Entry>) -> Vec<(Bytes, Reply)> {
    entries.into_iter().map(|(field, value)| (field, bulk(value))).collect()
}

fn flat(entries: Vec<Entry>) -> Reply {
    Reply::Array(
        entries
            .into_iter()
            .flat_map(|(name, value)| [Some(name), value])
            .flatten()
            .map(Reply::Bulk)
            .collect(),
    )
}

fn sample(mut entries: Vec<Entry>, count: i64) -> Result<Vec<Entry>, Error> {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).map_err(Error::new)?;
    let mut entropy = Entropy::new(seed);
    let mut drawn = Vec::new();
    let mut bytes = 0;
    while (drawn.len() as u64) < count.unsigned_abs() {
        let at = entropy.draw_below(entries.len());
        let Some(entry @ (name, value)) = entries.get(at) else { break };
        if count > 0 {
            drawn.push(entries.swap_remove(at));
            continue;
        }
        bytes += size_of::<Entry>() + name.len() + value.as_ref().map_or(0, Bytes::len);
        if bytes > REPEATED_BYTES_MAX {
            return Err(too_large());
        }
        drawn.push(entry.clone());
    }
    Ok(drawn)
}

fn too_large() -> Error {
    Error::new(format_args!("the reply would exceed {} MiB; request fewer entries", REPEATED_BYTES_MAX >> 20))
}
