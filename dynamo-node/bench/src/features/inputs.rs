//! Keys and values from a seed. Every system gets the same ones.

use std::fmt;

use fastrand::Rng;

use super::catalogue::{Data, Feature, Shape};

/// How many strings, counters, sets and hashes the working bucket has of each.
pub(super) const WORKING_KEYS: u32 = 8;

const SHORT_VALUE_BYTES: usize = 100;

const LIMITER: &str = "local count = redis.call('incr', KEYS[1]) \
                       if count == 1 then redis.call('expire', KEYS[1], 86400) end return count";
const READER: &str = "return redis.call('get', KEYS[1])";

#[derive(Debug, Clone, Copy)]
pub(super) struct Size {
    pub(super) name: &'static str,
    first_database: u8,
    value_bytes: usize,
    pub(super) entries: u32,
    keys: u32,
}

impl Size {
    pub(super) fn both(keys: u32) -> [Self; 2] {
        [
            Self { name: "small", first_database: 0, value_bytes: 1 << 10, entries: 400, keys },
            Self { name: "large", first_database: 3, value_bytes: 10 << 10, entries: 4_000, keys: 10 * keys },
        ]
    }

    /// The Redis database of the data, if it has one.
    pub(super) fn database(self, data: Data) -> Option<u8> {
        match data {
            Data::Working => Some(self.first_database),
            Data::Items => Some(self.first_database + 1),
            Data::Scratch => Some(self.first_database + 2),
            Data::Carts | Data::Conflicts | Data::Exact => None,
        }
    }

    pub(super) fn bucket(self, data: Data) -> String {
        match self.database(data) {
            Some(number) => format!("redis-{number}"),
            None => format!("{data:?}-{}", self.name).to_lowercase(),
        }
    }

    /// The keys in a bucket that a request handles whole.
    pub(super) fn keys_in(self, data: Data) -> u32 {
        // A conflict takes three writes to create.
        if data == Data::Conflicts { self.keys / 10 } else { self.keys }
    }
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "values of {} bytes, {} entries, {} keys", self.value_bytes, self.entries, self.keys)
    }
}

pub(super) struct Inputs {
    pub(super) size: Size,
    data: Data,
    /// Part of every name, so that the seed decides the keys' places on the ring.
    tag: String,
    rng: Rng,
}

impl Inputs {
    pub(super) fn new(seed: u64, size: Size) -> Self {
        let mut rng = Rng::with_seed(seed);
        let tag = format!("{:08x}", rng.u32(..));
        Self { size, data: Data::Working, tag, rng }
    }

    /// Each feature draws its own new keys, whichever others run.
    pub(super) fn for_feature(mut self, feature: Feature) -> Self {
        for byte in feature.to_string().bytes().chain(self.size.name.bytes()) {
            self.rng = Rng::with_seed(self.rng.u64(..) ^ u64::from(byte));
        }
        self.data = feature.data;
        self
    }

    pub(super) fn bucket(&self) -> String {
        self.size.bucket(self.data)
    }

    pub(super) fn keys_per_request(&self, feature: Feature) -> u32 {
        match feature.shape {
            Shape::Single | Shape::Connection => 1,
            Shape::Batch => self.size.entries,
            Shape::Bucket => self.size.keys_in(feature.data),
        }
    }

    /// How many times the template is filled for one request.
    pub(super) fn copies(&self, feature: Feature) -> u32 {
        if feature.shape == Shape::Batch { self.size.entries } else { 1 }
    }

    /// A key, or an entry of a collection.
    pub(super) fn name(&self, kind: &str, number: u32) -> String {
        format!("{kind}:{}:{number:07}", self.tag)
    }

    pub(super) fn value(&mut self) -> String {
        self.text(self.size.value_bytes)
    }

    pub(super) fn short_value(&mut self) -> String {
        self.text(SHORT_VALUE_BYTES)
    }

    /// The file with a new value for every item.
    pub(super) fn changes_file(&self) -> String {
        format!("changes-{}.jsonl", self.size.name)
    }

    /// Fills a template, and splits it into commands and their words.
    pub(super) fn commands(&mut self, template: &str) -> Vec<Vec<String>> {
        let template = template.replace("{same}", &self.any("same", self.size.entries));
        let words = |command: &str| command.split(' ').map(|word| self.fill(word)).collect();
        template.split("; ").map(words).collect()
    }

    /// Replaces each placeholder with a new choice. Other braces stay.
    pub(super) fn fill(&mut self, template: &str) -> String {
        let mut parts = template.split('{');
        let mut filled = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            if let Some((name, rest)) = part.split_once('}')
                && let Some(choice) = self.choose(name)
            {
                filled.extend([choice.as_str(), rest]);
            } else {
                filled.extend(["{", part]);
            }
        }
        filled
    }

    fn choose(&mut self, placeholder: &str) -> Option<String> {
        Some(match placeholder {
            "text" | "counter" | "float" | "set" | "hash" => self.any(placeholder, WORKING_KEYS),
            "entry" | "spread" => self.any(placeholder, self.size.entries),
            "item" => self.any(placeholder, self.size.keys),
            "new" | "unique" => format!("{placeholder}-{}", self.text(16)),
            "value" => self.value(),
            "short" => self.short_value(),
            "bucket" => self.bucket(),
            "changes" => self.changes_file(),
            "limiter" => LIMITER.to_owned(),
            "reader" => READER.to_owned(),
            _ => return None,
        })
    }

    fn any(&mut self, kind: &str, count: u32) -> String {
        let number = self.rng.u32(..count);
        self.name(kind, number)
    }

    fn text(&mut self, bytes: usize) -> String {
        std::iter::repeat_with(|| self.rng.alphanumeric()).take(bytes).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seed_decides_the_choices_and_json_keeps_its_braces() {
        let filled = |seed| Inputs::new(seed, Size::both(10)[0]).fill(r#"{"set":{"{entry}":"{short}"}}"#);
        assert_eq!(filled(1), filled(1));
        assert_ne!(filled(1), filled(2));
        let document: serde_json::Value = serde_json::from_str(&filled(1)).unwrap();
        let (field, value) = document["set"].as_object().unwrap().iter().next().unwrap();
        assert!(field.starts_with("entry:") && value.as_str().unwrap().len() == SHORT_VALUE_BYTES);
    }
}
