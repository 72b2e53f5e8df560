//! Splits JSON arrays and objects into their members, one level at a time.

use foldhash::HashMap;

use crate::json::tokens::Tokens;

/// A shorter array or object is scanned again, which is cheaper than remembering it.
const REMEMBERED_BYTES_MIN: usize = 128;

/// A field of an object, or an element of an array.
#[derive(Debug, Clone, Copy)]
pub(super) struct Member<'a> {
    /// The opening bracket or the comma before it, with the whitespace around that.
    pub(super) before: &'a str,
    /// The quoted name with its colon and whitespace. It is empty in an array.
    pub(super) label: &'a str,
    pub(super) value: &'a str,
}

impl<'a> Member<'a> {
    /// The name as it was written, with its quotes.
    pub(super) fn quoted_name(&self) -> &'a str {
        self.label.trim_ascii_end().trim_end_matches(':').trim_ascii_end()
    }
}

/// Where the arrays and objects of some texts end. Without it, each level of nesting would scan all that it contains.
#[derive(Debug)]
pub(super) struct Outline {
    /// By the address of the opening bracket.
    lengths: HashMap<usize, usize>,
}

impl Outline {
    /// The texts must be valid.
    pub(super) fn of<'a>(texts: impl Iterator<Item = &'a str>) -> Self {
        let mut lengths = HashMap::default();
        let mut open = Vec::new();
        for token in texts.flat_map(Tokens::new) {
            let address = token.as_ptr().addr();
            match token {
                "[" | "{" => open.push(address),
                "]" | "}" => {
                    let start = open.pop().unwrap_or(address);
                    if address - start >= REMEMBERED_BYTES_MIN {
                        lengths.insert(start, address + 1 - start);
                    }
                }
                _ => {}
            }
        }
        Self { lengths }
    }

    /// The members of an array or object within those texts.
    pub(super) fn members<'a>(&self, text: &'a str) -> impl Iterator<Item = Member<'a>> {
        let mut tokens = Tokens::new(text);
        let is_object = tokens.next() == Some("{");
        let mut previous_end = 0;
        std::iter::from_fn(move || {
            let first = tokens.find(|token| *token != ",").filter(|token| !matches!(*token, "]" | "}"))?;
            let start = tokens.offset() - first.len();
            let value_start = if is_object {
                let after_colon = tokens.nth(1)?;
                tokens.offset() - after_colon.len()
            } else {
                start
            };
            if tokens.depth() > 1
                && let Some(len) = self.lengths.get(&(text.as_ptr().addr() + value_start))
            {
                tokens.close_at(value_start + len);
            }
            while tokens.depth() > 1 {
                tokens.next()?;
            }
            let before = text.get(previous_end..start)?;
            previous_end = tokens.offset();
            Some(Member {
                before,
                label: text.get(start..value_start)?,
                value: text.get(value_start..previous_end)?,
            })
        })
    }
}
