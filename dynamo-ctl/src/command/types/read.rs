//! Reads a key that has to be of one type.

use dynamo_client::DataType;
use dynamo_types::key::Value;
use dynamo_types::wire::types::Collection;
use dynamo_types::wire::update::Contents;

use super::text::Text;
use crate::args::data_args::{Place, ReadArgs};
use crate::data::read::not_found;
use crate::data::types::errors::of_operation;
use crate::data::types::lines::Lines;
use crate::data::types::update::check_type;
use crate::prelude::*;
use crate::units::finite_expiry;

// The key to read.
#[derive(Debug, Args)]
pub(super) struct Source {
    /// The key.
    #[arg(value_name = "KEY")]
    key: OsString,
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    read: ReadArgs,
}

/// The result of a read. Its fields form the header of the machine output.
#[derive(Debug, Serialize)]
pub(super) struct TypedRead {
    bucket: Name,
    key: JsonBytes,
    exists: bool,
    expires_ms: Option<u64>,
    #[serde(skip)]
    pub(super) name: Key,
    #[serde(skip)]
    pub(super) contents: Contents,
}

impl Source {
    /// Fails if the key has another type. A counter is a [`DataType::String`].
    pub(super) async fn read(&self, app: &mut App, wanted: DataType) -> Result<TypedRead, Stop> {
        let bucket = &self.place.bucket;
        let key = self.place.key(&self.key)?;
        let got = app.client().await?.get_any(bucket, &key, &self.read.options(app)).await?;
        crate::data::types::totals::warn_of_read(&mut app.output, bucket, &key, &got);
        let contents = Contents::of(&got.siblings);
        check_type(&contents, wanted).map_err(|error| of_operation(bucket, &key, error))?;
        Ok(TypedRead {
            bucket: bucket.clone(),
            key: key.as_bytes().into(),
            exists: contents != Contents::Absent,
            expires_ms: finite_expiry(contents.expires_ms()),
            name: key,
            contents,
        })
    }
}

impl TypedRead {
    pub(super) fn collection(&self) -> Option<&Collection> {
        if let Contents::Collection(collection, _) = &self.contents { Some(collection) } else { None }
    }

    /// The members, or the fields with their values.
    pub(super) fn entries(&self) -> impl Iterator<Item = (&Value, Option<&Value>)> {
        self.collection().into_iter().flat_map(Collection::iter)
    }

    /// Fails if the key is missing.
    pub(super) fn must_exist(&self) -> Result<(), Problem> {
        if self.exists { Ok(()) } else { Err(not_found(&self.name, &self.bucket)) }
    }

    /// Fails if the key is missing, unless --or-empty was given.
    pub(super) fn must_exist_unless(&self, or_empty: bool) -> Result<(), Problem> {
        let hint = "a set or map exists only while it is not empty; --or-empty accepts a missing key";
        if or_empty { Ok(()) } else { self.must_exist().map_err(|problem| problem.with_hint(hint)) }
    }

    /// Prints members or fields: plainly, or as rows in the format that was asked for.
    pub(super) fn list<'a, T: Item>(
        &self,
        output: &mut Output,
        kind: &'static str,
        lines: Lines,
        entries: impl Iterator<Item = (&'a Value, Option<&'a Value>)>,
        row: fn(Text, Option<Text>) -> T,
    ) -> Result<(), Stop> {
        if output.format.is_none() {
            return lines.print(output, entries);
        }
        let text = |bytes| Text::new(bytes, lines.encoding, output);
        let rows = entries.map(|(name, value)| row(text(name), value.map(text))).collect();
        Ok(output.list(kind, self, rows)?)
    }

    /// Prints the number of members or fields.
    pub(super) fn print_count(&self, output: &mut Output) -> Result<Exit, Stop> {
        let count = self.collection().map_or(0, Collection::len);
        let bytes = self.collection().map_or(0, Collection::bytes);
        let text = count.to_string();
        output.summary("count", Counted { found: self, count, bytes }, vec![text.clone()], &text)?;
        Ok(Exit::Ok)
    }
}

#[derive(Debug, Serialize)]
struct Counted<'a> {
    #[serde(flatten)]
    found: &'a TypedRead,
    count: usize,
    /// The size that counts against the limit.
    bytes: usize,
}
