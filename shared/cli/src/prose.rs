//! Renders Markdown as a man page.
//!
//! The title, `# name - summary`, becomes the NAME section. Each table row becomes a tagged paragraph, which
//! fits any terminal width. Lists are not nested. Mermaid diagrams are omitted.

use std::mem::take;

use pulldown_cmark::{CodeBlockKind, Event, HeadingLevel, Options, Parser, Tag, TagEnd};
use roff::{Inline, Roff, bold, italic, roman};

use crate::manual::verbatim;
use crate::page::Page;

/// Renders a man page. A link is followed by the name of its file.
pub fn page(name: &str, section: &str, text: &str) -> Page {
    linked_page(name, section, text, str::to_owned)
}

/// Renders a man page. `reference` returns the Markdown that stands for a linked file.
pub fn linked_page(name: &str, section: &str, text: &str, reference: fn(&str) -> String) -> Page {
    let mut writer = Writer::default();
    let mut events = parser(text);
    while let Some(event) = events.next() {
        match event {
            Event::Start(Tag::Link { dest_url, .. }) => {
                let label = plain_text(&mut events, TagEnd::Link);
                let shown = match dest_url.split_once('#') {
                    _ if dest_url.contains("://") => format!("{label} ({dest_url})"),
                    Some(("", _)) => format!("*{label}*"),
                    Some((file, _)) => format!("*{label}* ({})", reference(file)),
                    None => format!("*{label}* ({})", reference(&dest_url)),
                };
                parser(&shown).for_each(|event| writer.inline(&event));
            }
            Event::Start(tag) => writer.start(tag, &mut events),
            event => writer.inline(&event),
        }
    }
    writer.flush();
    Page::of_manual(name, section, writer.roff)
}

/// The contents of the fenced code blocks in `language`.
pub fn code_blocks(text: &str, language: &str) -> Vec<String> {
    let mut blocks = Vec::new();
    let mut events = parser(text);
    while let Some(event) = events.next() {
        if matches!(event, Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(kind))) if &*kind == language) {
            blocks.push(plain_text(&mut events, TagEnd::CodeBlock));
        }
    }
    blocks
}

fn parser(text: &str) -> Parser<'_> {
    Parser::new_ext(text, Options::ENABLE_TABLES | Options::ENABLE_DEFINITION_LIST)
}

/// Consumes the rest of an element and returns its text without markup.
fn plain_text(events: &mut Parser<'_>, end: TagEnd) -> String {
    let mut plain = String::new();
    for event in events.take_while(|event| *event != Event::End(end)) {
        match event {
            Event::Text(text) | Event::Code(text) | Event::InlineHtml(text) => plain.push_str(&text),
            Event::SoftBreak => plain.push(' '),
            _ => {}
        }
    }
    plain
}

#[derive(Default)]
struct Writer {
    roff: Roff,
    /// Text since the last control line.
    line: Vec<Inline>,
    font: Option<fn(String) -> Inline>,
    /// Whether the current paragraph has text. Headings and list items start an empty one.
    has_text: bool,
    /// The next number of an ordered list.
    number: Option<u64>,
    headings: Vec<String>,
    column: usize,
}

impl Writer {
    fn flush(&mut self) {
        if !self.line.is_empty() {
            self.roff.text(take(&mut self.line));
            self.has_text = true;
        }
    }

    fn control(&mut self, name: &str, arguments: &[&str]) -> &mut Roff {
        self.flush();
        self.has_text = false;
        self.roff.control(name, arguments.iter().copied())
    }

    fn paragraph(&mut self) {
        self.flush();
        if self.has_text {
            self.control("PP", &[]);
        }
    }

    fn start(&mut self, tag: Tag<'_>, events: &mut Parser<'_>) {
        let end = tag.to_end();
        match tag {
            Tag::Heading { level, .. } => {
                let title = plain_text(events, end);
                match level {
                    HeadingLevel::H1 => self.control("SH", &["NAME"]).text([roman(title)]),
                    HeadingLevel::H2 => self.control("SH", &[&title.to_uppercase()]),
                    _ => self.control("SS", &[&title]),
                };
            }
            Tag::Paragraph => self.paragraph(),
            Tag::CodeBlock(CodeBlockKind::Fenced(language)) if &*language == "mermaid" => {
                plain_text(events, end);
            }
            Tag::CodeBlock(_) => {
                self.paragraph();
                verbatim(&mut self.roff, &plain_text(events, end));
                self.has_text = true;
            }
            Tag::List(first) => self.number = first,
            Tag::Item => {
                match self.number {
                    Some(number) => self.control("IP", &[&format!("{number}."), "4"]),
                    None => self.control("IP", &["\\(bu", "2"]),
                };
                self.number = self.number.map(|number| number + 1);
            }
            Tag::Table(columns) => {
                self.headings = columns.iter().map(|_| plain_text(events, TagEnd::TableCell)).collect();
            }
            Tag::TableRow => {
                self.control("TP", &[]).text([bold(plain_text(events, TagEnd::TableCell))]);
                self.column = 0;
            }
            Tag::TableCell if self.headings.len() > 2 => {
                self.column += 1;
                if self.column > 1 {
                    self.control("br", &[]);
                }
                self.line.extend(self.headings.get(self.column).map(|heading| roman(format!("{heading}: "))));
            }
            Tag::DefinitionListTitle => {
                self.control("TP", &[]).text([bold(plain_text(events, end))]);
            }
            tag => self.inline(&Event::Start(tag)),
        }
    }

    fn inline(&mut self, event: &Event<'_>) {
        match event {
            Event::Text(text) | Event::InlineHtml(text) => {
                self.line.push(self.font.unwrap_or(Inline::Roman)(text.to_string()));
            }
            Event::Code(text) => self.line.push(bold(text.to_string())),
            Event::SoftBreak | Event::HardBreak => self.line.push(roman(" ")),
            Event::Start(Tag::Emphasis) => self.font = Some(italic),
            Event::Start(Tag::Strong) => self.font = Some(bold),
            Event::End(TagEnd::Emphasis | TagEnd::Strong) => self.font = None,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markdown_is_rendered_as_roff() {
        for (markdown, roff) in [
            (
                "# t - a tool\n## Use\nOne `x`\nand two.",
                "NAME\nt \\- a tool\n.SH USE\nOne \\fBx\\fR and two.\n",
            ),
            ("*a* **b** `*c*` 2 * 3 <n>", "\\fIa\\fR \\fBb\\fR \\fB*c*\\fR 2 * 3 <n>\n"),
            ("a\n: one\ntwo\n\n`b`\n: three", ".TP\n\\fBa\\fR\none two\n.TP\n\\fBb\\fR\nthree\n"),
            ("- a\n- b\n\nc", ".IP \\(bu 2\na\n.IP \\(bu 2\nb\n.PP\nc\n"),
            ("1. a\n\n2. b", ".IP 1. 4\na\n.IP 2. 4\nb\n"),
            ("```sh\nt -x\n\nt\n```\na", ".nf\nt \\-x\n\nt\n.fi\n.RE\n.PP\na\n"),
            ("|K|V|\n|-|-|\n|`a`|b|\n\nc", ".TP\n\\fBa\\fR\nb\n.PP\nc\n"),
            ("|K|V|W|\n|-|-|-|\n|a|b|c|", ".TP\n\\fBa\\fR\nV: b\n.br\nW: c\n"),
            ("[A](a), [B](a#b), [C](#c)", "\\fIA\\fR (\\fBa\\fR(7)), \\fIB\\fR (\\fBa\\fR(7)), \\fIC\\fR\n"),
            ("[A](https://a.example/#b)", "A (https://a.example/#b)\n"),
        ] {
            let page = linked_page("t", "7", markdown, |file| format!("`{file}`(7)"));
            assert!(page.contents.ends_with(roff), "{markdown}\n{}", page.contents);
        }
    }

    #[test]
    fn mermaid_diagrams_are_omitted() {
        let render = |markdown: &str| page("t", "7", markdown).contents;
        assert_eq!(render("a\n\n```mermaid\nflowchart TD\n    x --> y\n```\n\nb"), render("a\n\nb"));
    }

    #[test]
    fn code_blocks_are_selected_by_language() {
        assert_eq!(code_blocks("```sh\na\n```\n```console\n$ b\n\nc\n```", "console"), ["$ b\n\nc\n"]);
    }
}
