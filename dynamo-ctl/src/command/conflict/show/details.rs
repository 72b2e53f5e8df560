//! The details that are shown on request: the vector clock, the siblings, their history and their values.

use std::io;

use dynamo_types::key::Value;
use dynamo_types::wire::client::{Got, Sibling};

use super::head::SiblingsHead;
use crate::command::conflict::graph::{Glyphs, graph};
use crate::command::conflict::gzip::{self, Unpacked};
use crate::command::conflict::prose::fill;
use crate::command::conflict::view::{Rendered, ValueFormat};
use crate::prelude::*;
use crate::schema::clock::format_clock;
use crate::schema::sibling::SiblingForm;

const INDENT: &str = "  ";

pub(super) struct Details {
    pub(super) form: ValueFormat,
    pub(super) lines_max: usize,
    pub(super) width: usize,
}

impl Details {
    pub(super) fn print(
        &self,
        output: &mut Output,
        got: &Got,
        head: SiblingsHead,
        forms: Vec<SiblingForm>,
    ) -> io::Result<()> {
        let blank = || vec![String::new()];
        let place = fill(&head.location.line(), 0, 2, self.width);
        let clock = fill(&format!("vector clock {}", format_clock(&head.clock)), 0, 2, self.width);
        let history = graph(&head.replaced, &forms, Glyphs::of_process(), self.width);
        output.lines(&[blank(), place, clock, history, blank()].concat())?;
        self.print_siblings(output, got, head, forms)?;
        for (number, sibling) in (1..).zip(&got.siblings) {
            self.print_value(output, &format!("#{number}"), sibling.value.as_ref(), got.siblings.len())?;
        }
        for ancestor in &got.ancestors {
            let title = format!("Ancestor, written {}", format_timestamp(ancestor.wall_ms));
            self.print_value(output, &title, Some(&ancestor.value), got.siblings.len())?;
        }
        Ok(())
    }

    /// Prints a row for each sibling.
    pub(super) fn print_siblings(
        &self,
        output: &mut Output,
        got: &Got,
        head: SiblingsHead,
        mut forms: Vec<SiblingForm>,
    ) -> io::Result<()> {
        for (form, Sibling { value, .. }) in forms.iter_mut().zip(&got.siblings) {
            form.shown_as = match self.unpack(value.as_ref(), got.siblings.len()) {
                Some(unpacked) => variant_name(&self.form.kind(Some(&unpacked.text))) + "+gzip",
                None => variant_name(&self.form.kind(value.as_ref().map(Value::as_bytes))),
            };
        }
        output.document(&Document { kind: "conflict", head, lines: Vec::new(), items: forms })
    }

    fn print_value(
        &self,
        output: &mut Output,
        title: &str,
        value: Option<&Value>,
        siblings: usize,
    ) -> io::Result<()> {
        let unpacked = self.unpack(value, siblings);
        let bytes = unpacked.as_ref().map(|unpacked| &unpacked.text[..]).or(value.map(Value::as_bytes));
        let title = match &unpacked {
            Some(Unpacked { text, is_whole: false }) => {
                format!("{title}: the first {} inside it", format_bytes(text.len() as u64))
            }
            _ => title.to_owned(),
        };
        let width = self.width.saturating_sub(INDENT.len()).max(1);
        let shown = Rendered::new(bytes, self.form.kind(bytes), width).show(self.lines_max);
        let indented = shown.into_iter().map(|line| format!("{INDENT}{line}"));
        output.lines(&[String::new(), title].into_iter().chain(indented).collect::<Vec<_>>())
    }

    fn unpack(&self, value: Option<&Value>, siblings: usize) -> Option<Unpacked> {
        match self.form {
            ValueFormat::Hex => None,
            _ => gzip::unpack(value?.as_bytes(), gzip::share(siblings)),
        }
    }
}
