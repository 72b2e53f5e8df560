//! Edits the profiles file, preserving comments, order and line endings.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use dynamo_client::{Pair, Profile, ProfileError, Profiles};
use dynamo_files::Writers;
use dynamo_types::id::Name;
use toml_edit::{Array, Document, DocumentMut, InlineTable, Item, Table, TableLike, TomlError, Value};

const BOM: &str = "\u{feff}";

/// A profiles file with changes that are not saved yet.
#[derive(Debug)]
pub struct ProfileEditor {
    path: PathBuf,
    document: DocumentMut,
}

impl ProfileEditor {
    /// Starts from the file as it was loaded.
    pub fn new(profiles: &Profiles) -> Result<Self, ProfileError> {
        let path = profiles.path().to_owned();
        let document = profiles.text().parse::<DocumentMut>();
        let document = document.map_err(|error| unwritable(&path, io::Error::other(error)))?;
        Ok(Self { path, document })
    }

    /// The name of the current profile.
    pub fn current(&self) -> Option<Name> {
        self.document.get("current")?.as_str()?.parse().ok()
    }

    /// Makes a profile the current one.
    pub fn set_current(&mut self, name: &Name) -> Result<(), ProfileError> {
        self.check_exists(name)?;
        set_text(self.document.as_table_mut(), "current", name.as_str());
        Ok(())
    }

    /// Adds a profile, or replaces an existing one and keeps its zone. It becomes current if no other profile is.
    pub fn set(&mut self, name: &Name, profile: &Profile) {
        if self.current().is_none() {
            set_text(self.document.as_table_mut(), "current", name.as_str());
        }
        let mut without_header = Table::new();
        without_header.set_implicit(true);
        let profiles = child(self.document.as_table_mut(), "profile", Item::Table(without_header));
        write(child(profiles, name.as_str(), Item::Table(Table::new())), profile);
    }

    /// Removes a profile. If it was current, no profile is current afterwards.
    pub fn remove(&mut self, name: &Name) -> Result<(), ProfileError> {
        self.check_exists(name)?;
        if self.current().as_ref() == Some(name) {
            let edited = remove_line(&self.document.to_string(), "current").and_then(|text| text.parse());
            self.document = edited.map_err(|error| unwritable(&self.path, io::Error::other(error)))?;
        }
        if let Some(profiles) = self.document.get_mut("profile").and_then(Item::as_table_like_mut) {
            profiles.remove(name.as_str());
        }
        Ok(())
    }

    /// Writes the file atomically with mode 0600, creating directories with mode 0700.
    ///
    /// This overwrites changes made since the file was loaded, so load and save close together.
    pub fn save(&self) -> Result<(), ProfileError> {
        // Follow a symlink instead of replacing it.
        let target = fs::canonicalize(&self.path).unwrap_or_else(|_| self.path.clone());
        let text = with_original_encoding(&target, self.document.to_string());
        write_atomically(&target, &text).map_err(|source| unwritable(&self.path, source))
    }

    fn check_exists(&self, name: &Name) -> Result<(), ProfileError> {
        let profiles = self.document.get("profile").and_then(Item::as_table_like);
        let keys = profiles.into_iter().flat_map(TableLike::iter);
        let mut names: Vec<Name> = keys.filter_map(|(key, _)| key.parse().ok()).collect();
        if names.contains(name) {
            return Ok(());
        }
        names.sort();
        Err(ProfileError::Unknown { name: name.clone(), path: self.path.clone(), names })
    }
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

/// Writes only the fields that changed, so that the others keep their formatting.
fn write(table: &mut dyn TableLike, profile: &Profile) {
    let wanted = || profile.addresses.iter().map(String::as_str);
    let addresses = table.get("addresses").and_then(Item::as_array);
    if !addresses.is_some_and(|addresses| addresses.iter().filter_map(Value::as_str).eq(wanted())) {
        set(table, "addresses", Value::Array(wanted().collect::<Array>()));
    }
    set_text(table, "ca", &profile.ca.to_string_lossy());
    if profile.protected {
        set(table, "protected", true.into());
    } else if table.get("protected").and_then(Item::as_bool) == Some(true) {
        table.remove("protected");
    }
    for (role, pair) in
        [("admin", &profile.admin), ("operator", &profile.operator), ("client", &profile.client)]
    {
        match pair {
            Some(pair) => write_pair(child(table, role, toml_edit::value(InlineTable::new())), pair),
            None => drop(table.remove(role)),
        }
    }
}

fn write_pair(table: &mut dyn TableLike, pair: &Pair) {
    set_text(table, "cert", &pair.cert.to_string_lossy());
    set_text(table, "key", &pair.key.to_string_lossy());
}

/// The table under a key, in whichever style the file has it. If there is none, `empty` is inserted.
fn child<'a>(table: &'a mut dyn TableLike, key: &str, empty: Item) -> &'a mut dyn TableLike {
    if !table.get(key).is_some_and(Item::is_table_like) {
        table.insert(key, empty);
    }
    table.get_mut(key).and_then(Item::as_table_like_mut).expect("a table was found or inserted")
}

fn set_text(table: &mut dyn TableLike, key: &str, text: &str) {
    if table.get(key).and_then(Item::as_str) != Some(text) {
        set(table, key, text.into());
    }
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
fn with_original_encoding(file: &Path, text: String) -> String {
    let before = fs::read(file).unwrap_or_default();
    let has_windows_line_ends = before.windows(2).any(|pair| pair == b"\r\n");
    let text = if has_windows_line_ends { text.replace('\n', "\r\n") } else { text };
    if before.starts_with(BOM.as_bytes()) { [BOM, &text].concat() } else { text }
}

fn write_atomically(path: &Path, text: &str) -> io::Result<()> {
    if let Some(folder) = path.parent() {
        dynamo_files::create_directory(folder, 0o700)?;
    }
    dynamo_files::replace(path, 0o600, Writers::Several, |file| file.write_all(text.as_bytes()))
}

fn unwritable(path: &Path, source: io::Error) -> ProfileError {
    ProfileError::File { verb: "write", path: path.to_owned(), source }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    fn name(text: &str) -> Name {
        text.parse().unwrap()
    }

    fn pair(stem: &str) -> Pair {
        Pair { cert: format!("{stem}.pem").into(), key: format!("{stem}.key").into() }
    }

    fn profile() -> Profile {
        Profile {
            addresses: vec!["127.0.0.1:7401".into()],
            ca: "ca.pem".into(),
            protected: false,
            admin: Some(pair("admin")),
            operator: None,
            client: Some(pair("/elsewhere/client")),
        }
    }

    fn edit(path: &Path, change: impl FnOnce(&mut ProfileEditor)) -> Profiles {
        let mut editor = ProfileEditor::new(&Profiles::load(Some(path)).unwrap()).unwrap();
        change(&mut editor);
        editor.save().unwrap();
        Profiles::load(Some(path)).unwrap()
    }

    /// Users edit this file, with any editor.
    #[test]
    fn edits_preserve_formatting() {
        const FILE: &str = "# my notes\ncurrent = 'one' # for now\n\n[thresholds]\nhints-age = \"1h30m\"\n\n\
            [profile.two]  # the other\nca = \"two.pem\"\naddresses = [\n  \"10.0.0.1:7000\", # the first\n]\n\n\
            [profile.one]\naddresses = []\nca = 'one.pem'\nprotected = false\n[profile.one.client]\nkey = 'k'\ncert = 'c'\n";
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("config.toml");
        for (mark, line_end) in [("", "\n"), ("\u{feff}", "\r\n")] {
            let saved = |text: &str| mark.to_owned() + &text.replace('\n', line_end);
            let after = |change: &dyn Fn(&mut ProfileEditor)| {
                fs::write(&path, saved(FILE)).unwrap();
                edit(&path, change);
                fs::read_to_string(&path).unwrap()
            };
            assert_eq!(after(&|_| ()), saved(FILE));
            let used = after(&|editor| editor.set_current(&name("two")).unwrap());
            assert_eq!(used, saved(&FILE.replace("'one' #", "\"two\" #")));
            let added = after(&|editor| editor.set(&name("three"), &profile()));
            assert!(added.starts_with(&saved(FILE)) && added.contains("[profile.three]"), "{added}");
            let client = Some(Pair { cert: "c".into(), key: "k".into() });
            let one =
                Profile { addresses: Vec::new(), ca: "new.pem".into(), admin: None, client, ..profile() };
            let renewed = after(&|editor| editor.set(&name("one"), &one));
            assert_eq!(renewed, saved(&FILE.replace("'one.pem'", "\"new.pem\"")));
            let removed = after(&|editor| editor.remove(&name("one")).unwrap());
            assert!(removed.contains("# my notes") && removed.contains("# the first"), "{removed}");
            assert!(!removed.contains("current") && !removed.contains("profile.one"), "{removed}");
        }
    }

    #[test]
    fn saving_keeps_existing_profiles() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("new/folder/config.toml");
        let first = edit(&path, |editor| editor.set(&name("dev"), &profile()));
        assert_eq!(first.current(), Some(&name("dev")), "the first profile is the current one");
        let both = edit(&path, |editor| {
            editor.set(&name("prod"), &Profile { admin: None, protected: true, ..profile() });
            editor.set_current(&name("prod")).unwrap();
        });
        let dev = first.get(&name("dev")).unwrap();
        let prod = Profile { admin: None, protected: true, ..dev.clone() };
        assert_eq!(both.iter().collect::<Vec<_>>(), [(&name("dev"), dev), (&name("prod"), prod)]);
        assert_eq!(both.current(), Some(&name("prod")));
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
        assert_eq!(fs::read_dir(path.parent().unwrap()).unwrap().count(), 1, "nothing is left beside it");
    }

    #[test]
    fn a_replaced_profile_loses_its_other_certificates_and_its_protection() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("config.toml");
        for text in [
            "profile.dev = { addresses = ['a:1'], ca = 'x', protected = true, operator = { cert = 'c', key = 'k' } }",
            "profile = { dev = { addresses = [], ca = 'x', admin.cert = 'c', admin.key = 'k' } }",
        ] {
            fs::write(&path, text).unwrap();
            let profiles = edit(&path, |editor| {
                editor.set(&name("dev"), &profile());
                editor.set(&name("new"), &profile());
            });
            assert_eq!(profiles.get(&name("dev")).unwrap(), profiles.get(&name("new")).unwrap(), "{text}");
        }
    }

    #[test]
    fn a_zone_outlasts_a_renewal_of_its_profile_but_not_a_removal() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("config.toml");
        fs::write(&path, "[profile.dev]\naddresses = []\nca = 'x'\nzone = 'west'\n").unwrap();
        let renewed = edit(&path, |editor| editor.set(&name("dev"), &profile()));
        assert!(renewed.text().contains("zone = 'west'"));
        let recreated = edit(&path, |editor| {
            editor.remove(&name("dev")).unwrap();
            editor.set(&name("dev"), &profile());
        });
        assert!(!recreated.text().contains("zone"));
    }

    #[test]
    fn saving_preserves_symlink() {
        let home = tempfile::tempdir().unwrap();
        let link = home.path().join("config.toml");
        let real = home.path().join("real.toml");
        fs::write(&real, "").unwrap();
        std::os::unix::fs::symlink(&real, &link).unwrap();
        edit(&link, |editor| editor.set(&name("dev"), &profile()));
        assert!(fs::symlink_metadata(&link).unwrap().is_symlink());
        assert!(fs::read_to_string(&real).unwrap().contains("[profile.dev]"));
    }

    #[test]
    fn an_unknown_profile_can_be_neither_chosen_nor_removed() {
        let home = tempfile::tempdir().unwrap();
        edit(&home.path().join("config.toml"), |editor| {
            editor.set(&name("dev"), &profile());
            for result in [editor.set_current(&name("prod")), editor.remove(&name("prod"))] {
                assert!(result.unwrap_err().to_string().ends_with("; available profiles: dev"));
            }
        });
    }
}
