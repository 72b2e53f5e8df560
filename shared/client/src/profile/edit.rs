//! Edits the profiles file, preserving comments, order and line endings.

use std::fs;
use std::path::Path;

use toml_edit::{Array, Document, DocumentMut, InlineTable, Item, Table, TableLike, TomlError, Value};

use super::{Contents, Pair, Profile};

const BOM: &str = "\u{feff}";

/// Applies the differences between `before` and `after` to the file's text.
pub(super) fn apply_changes(text: &str, before: &Contents, after: &Contents) -> Result<String, TomlError> {
    let is_gone = before.current.is_some() && after.current.is_none();
    let mut document: DocumentMut =
        if is_gone { remove_line(text, "current")?.parse()? } else { text.parse()? };
    if let Some(name) = after.current.as_ref()
        && before.current != after.current
    {
        set(document.as_table_mut(), "current", name.as_str().into());
    }
    if before.profile == after.profile {
        return Ok(document.to_string());
    }
    let profiles = document.entry("profile").or_insert_with(|| {
        let mut profiles = Table::new();
        profiles.set_implicit(true);
        Item::Table(profiles)
    });
    let Some(profiles) = profiles.as_table_like_mut() else { return Ok(document.to_string()) };
    for name in before.profile.keys().filter(|name| !after.profile.contains_key(name)) {
        profiles.remove(name.as_str());
    }
    for (name, entry) in &after.profile {
        let old = before.profile.get(name);
        if old == Some(entry) {
            continue;
        }
        if profiles.get(name.as_str()).is_none() {
            profiles.insert(name.as_str(), Item::Table(Table::new()));
        }
        if let Some(table) = profiles.get_mut(name.as_str()).and_then(Item::as_table_like_mut) {
            write(table, old.map(|old| &old.profile), &entry.profile);
            if entry.zone.is_none() {
                table.remove("zone");
            }
        }
    }
    Ok(document.to_string())
}

/// Removes a key's line from the text. Removing it from the parsed document would also drop the comments
/// above it.
fn remove_line(text: &str, key: &str) -> Result<String, TomlError> {
    let document = Document::parse(text)?;
    let place = document.get_key_value(key).and_then(|(key, _)| key.span()).map(|span| span.start);
    let Some((before, line)) = place.and_then(|place| text.split_at_checked(place)) else {
        return Ok(text.to_owned());
    };
    let after = line.split_once('\n').map_or("", |(_, after)| after);
    Ok([before, after].concat())
}

/// Writes only the fields that changed.
fn write(table: &mut dyn TableLike, before: Option<&Profile>, after: &Profile) {
    if before.is_none_or(|before| before.addresses != after.addresses) {
        set(table, "addresses", Value::Array(after.addresses.iter().collect::<Array>()));
    }
    if before.is_none_or(|before| before.ca != after.ca) {
        set(table, "ca", path(&after.ca));
    }
    match (before.is_some_and(|before| before.protected), after.protected) {
        (false, true) => set(table, "protected", true.into()),
        (true, false) => drop(table.remove("protected")),
        _ => {}
    }
    for (key, old, new) in [
        ("admin", before.and_then(|before| before.admin.as_ref()), &after.admin),
        ("operator", before.and_then(|before| before.operator.as_ref()), &after.operator),
        ("client", before.and_then(|before| before.client.as_ref()), &after.client),
    ] {
        match new {
            _ if old == new.as_ref() => {}
            None => drop(table.remove(key)),
            Some(pair) => write_pair(table, key, pair),
        }
    }
}

fn write_pair(table: &mut dyn TableLike, key: &str, pair: &Pair) {
    // Keep an existing table, which may have its own header.
    if table.get(key).is_none() {
        table.insert(key, Item::Value(Value::InlineTable(InlineTable::new())));
    }
    if let Some(existing) = table.get_mut(key).and_then(Item::as_table_like_mut) {
        set(existing, "cert", path(&pair.cert));
        set(existing, "key", path(&pair.key));
    }
}

fn path(path: &Path) -> Value {
    path.to_string_lossy().into_owned().into()
}

/// Sets a value, preserving the whitespace and comments around it.
fn set(table: &mut dyn TableLike, key: &str, mut value: Value) {
    match table.get_mut(key).and_then(Item::as_value_mut) {
        Some(existing) => {
            *value.decor_mut() = existing.decor().clone();
            *existing = value;
        }
        None => drop(table.insert(key, Item::Value(value))),
    }
}

/// Applies the existing file's byte order mark and line endings to `text`.
pub(super) fn with_original_encoding(file: &Path, text: String) -> String {
    let before = fs::read(file).unwrap_or_default();
    let has_windows_line_ends = before.windows(2).any(|pair| pair == b"\r\n");
    let text = if has_windows_line_ends { text.replace('\n', "\r\n") } else { text };
    if before.starts_with(BOM.as_bytes()) { [BOM, &text].concat() } else { text }
}
