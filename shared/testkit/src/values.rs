//! A seeded generator of values like those of real applications, which JSON tools tend to change.

use std::hash::{DefaultHasher, Hash, Hasher};

/// What any JSON tool keeps, though perhaps in another notation.
const ORDINARY: &[&str] = &[
    "null",
    "false",
    "2.0",
    "1.50",
    "1e-07",
    "0.30000000000000004",
    "-17",
    "[]",
    "{}",
    r#"{"z":[null],"a":{}}"#,
    r#""caf\u00e9 \ud83e\udd5b""#,
    r#""牛乳 🥛""#,
    r#""a\/b\\\"c\n\t""#,
    r#""\u0000\u001b[2J""#,
    "\"\u{202e}\u{9b}\"",
];

/// Valid JSON that many tools change.
const FRAGILE: &[&str] = &[
    "9007199254740993",
    "18446744073709551615",
    "-9223372036854775807",
    "340282366920938463463374607431768211455",
    "0.123456789012345678901234567",
    "1e999",
    r#"{"a":1,"a":2}"#,
    r#""cut \ud83d""#,
    r#"{"\udd5b":1}"#,
];

/// Values that are not arrays of JSON.
const OTHER: &[&str] = &[
    "",
    "null",
    "milk",
    "[NaN]",
    "[1,",
    "line\r\nline\r\n",
    "\u{feff}text\n",
    "=======\n",
    "tab\tand space ",
    "\u{1b}[2J",
    r#"{"items":[1],"owner":null}"#,
    r#"{"a":[1],"a":[2]}"#,
    r#"{"base64":"AA=="}"#,
];

/// The generator.
#[derive(Debug)]
pub struct Values(DefaultHasher);

/// Two concurrent versions of a key.
#[derive(Debug)]
pub struct Conflict {
    /// They always differ.
    pub siblings: [Vec<u8>; 2],
    /// If both are JSON arrays, the text of their distinct elements, in order.
    pub items: Option<Vec<String>>,
    /// Whether they are arrays that every JSON tool can merge.
    pub is_ordinary: bool,
}

impl Values {
    pub fn new(seed: u64) -> Self {
        let mut hasher = DefaultHasher::new();
        seed.hash(&mut hasher);
        Self(hasher)
    }

    fn below(&mut self, limit: u32) -> u32 {
        limit.hash(&mut self.0);
        u32::try_from(self.0.finish() % u64::from(limit)).expect("it is below the limit")
    }

    fn pick(&mut self, all: &[&'static str]) -> &'static str {
        let index = self.below(u32::MAX) as usize % all.len();
        all.get(index).expect("the index is in range")
    }

    /// An item of a cart, as compact JSON. Its timestamp is like those of Python's `time.time()`.
    pub fn item(&mut self) -> String {
        let notes = if self.below(2) == 0 { ORDINARY } else { FRAGILE };
        self.item_with(notes)
    }

    fn item_with(&mut self, notes: &[&'static str]) -> String {
        let added = 1.8e9 + f64::from(self.below(u32::MAX)) / 1e7;
        format!(r#"{{"sku":"s{}","added":{added},"note":{}}}"#, self.below(u32::MAX), self.pick(notes))
    }

    /// Siblings that mostly begin alike: carts, text or binary data.
    pub fn conflict(&mut self) -> Conflict {
        let siblings = match self.below(8) {
            0 | 1 => return self.carts(ORDINARY, ""),
            2 | 3 => return self.carts(FRAGILE, ""),
            4 => return self.carts(ORDINARY, "\u{feff}"),
            5 => {
                let shared: Vec<u8> =
                    (0..self.below(200)).flat_map(|_| self.below(u32::MAX).to_le_bytes()).collect();
                [0xfe, 0xff].map(|byte| [&shared[..], &[byte, 0]].concat())
            }
            6 => {
                let shared = self.pick(OTHER).repeat(self.below(100) as usize);
                ["eggs", "bread\n"].map(|end| format!("{shared}{end}").into_bytes())
            }
            _ => [self.pick(OTHER).into(), format!("[{}]", self.item()).into_bytes()],
        };
        Conflict { siblings, items: None, is_ordinary: false }
    }

    fn carts(&mut self, notes: &[&'static str], mark: &str) -> Conflict {
        let shared: Vec<String> = (0..self.below(12)).map(|_| self.item_with(ORDINARY)).collect();
        let added = [self.item_with(ORDINARY), self.item_with(notes)];
        let siblings = added.clone().map(|own| {
            let separator = self.pick(&[",", ", ", ",\r\n  "]);
            format!("{mark}[{}]", [&shared[..], &[own]].concat().join(separator)).into_bytes()
        });
        let is_ordinary = notes == ORDINARY && mark.is_empty();
        Conflict { siblings, items: Some([&shared[..], &added].concat()), is_ordinary }
    }
}
