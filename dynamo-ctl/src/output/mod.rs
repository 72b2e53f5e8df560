//! All printing. Results go to standard output, everything else to standard error.
//!
//! A command produces a [`Document`] of summary fields and items, which is rendered as a table, JSON, JSON
//! lines, CSV or names. Tables may change between releases; the other formats only gain fields.

mod colour;
mod column;
mod csv;
mod document;
mod fit;
mod format;
mod frame;
mod jq;
mod machine;
mod shape;
mod stream;
mod table;

pub use colour::Colour;
pub use column::{Cell, Column, Tone, cell, or_dash, or_unknown};
pub use document::{Document, Item, NoItem};
pub(crate) use fit::fitted;
pub use format::Format;
pub use frame::{Frame, terminal_columns};
pub use jq::Filter;
pub use shape::Shape;
pub use stream::Layout;
pub(crate) use table::table_lines;

use std::io::{self, IsTerminal, Write};

use serde::Serialize;
use serde_json::{Value, to_value};

use crate::output::colour::is_coloured;
use crate::output::document::Erased;
use crate::output::fit::Fit;
use crate::output::table::safe;
use crate::problem::Problem;
use crate::text::escape_json_controls;

/// The output streams and formatting options.
#[expect(clippy::struct_excessive_bools, reason = "independent properties of the output")]
pub struct Output {
    /// The requested format. `None` selects the command's default.
    pub format: Option<Format>,
    /// Whether standard output is a terminal.
    pub is_terminal: bool,
    /// Whether prompts are possible: standard input and standard error are both terminals.
    pub is_interactive: bool,
    /// Column selection and row order.
    pub shape: Shape,
    /// The items' field names, for the CSV header of an empty list.
    pub fields: Vec<String>,
    /// The `--jq` filter.
    pub filter: Option<Filter>,
    /// The options that point a suggested command at this command's cluster.
    pub(crate) cluster_options: String,
    /// Whether the command has shown its effect; see [`crate::app::consent::announce`].
    pub(crate) has_announced: bool,
    /// Measures the terminal, which can be resized during `--watch`.
    columns: fn() -> Option<usize>,
    frame: Option<Frame>,
    colour: bool,
    verbose: bool,
    out: Box<dyn Write + Send>,
    err: Box<dyn Write + Send>,
}

impl Output {
    /// Writes to standard output and standard error.
    pub fn of_process(format: Option<Format>, colour: Colour, verbose: bool) -> Self {
        let is_terminal = io::stdout().is_terminal();
        Self {
            format,
            is_terminal,
            is_interactive: io::stdin().is_terminal() && io::stderr().is_terminal(),
            shape: Shape::default(),
            fields: Vec::new(),
            filter: None,
            cluster_options: String::new(),
            has_announced: false,
            columns: terminal_columns,
            frame: None,
            colour: is_coloured(colour, is_terminal, |name| std::env::var(name).ok()),
            verbose,
            out: Box::new(crate::stdio::WholeRecords::new(io::stdout())),
            err: Box::new(io::stderr()),
        }
    }

    /// The format of documents.
    pub fn format(&self) -> Format {
        self.format.unwrap_or(Format::Table)
    }

    /// Writes a result in the requested format.
    pub fn document<H: Serialize, T: Item>(&mut self, document: &Document<H, T>) -> io::Result<()> {
        self.document_with_footer(document, &[])
    }

    /// Writes a result that has no lines above its table.
    pub fn list<T: Item>(
        &mut self,
        kind: &'static str,
        head: impl Serialize,
        items: Vec<T>,
    ) -> io::Result<()> {
        self.document(&Document { kind, head, lines: Vec::new(), items })
    }

    /// Writes a result. Table formats also get the lines in `after`.
    pub fn document_with_footer<H: Serialize, T: Item>(
        &mut self,
        document: &Document<H, T>,
        after: &[String],
    ) -> io::Result<()> {
        self.print(&document.erased()?, after)
    }

    fn print(&mut self, document: &Erased<'_>, after: &[String]) -> io::Result<()> {
        if let Some(frame) = &mut self.frame {
            frame.document.get_or_insert(machine::whole(document, &Shape::default())?);
        }
        let fit = self.fit(document.items);
        // Move the shape out, because writing borrows `self` mutably.
        let shape = std::mem::take(&mut self.shape);
        let written = self.write_document(document, &shape, &fit);
        self.shape = shape;
        written?;
        self.lines(if self.format().is_table() { after } else { &[] })
    }

    /// Writes lines for people.
    pub(crate) fn lines(&mut self, lines: &[String]) -> io::Result<()> {
        let text: String = lines.iter().map(|line| safe(line) + "\n").collect();
        self.bytes(text.as_bytes())?;
        self.flush()
    }

    /// Writes a table for people whose columns depend on the data. The caller fits it to the terminal.
    pub(crate) fn grid(&mut self, headings: Vec<String>, mut rows: Vec<Vec<Cell>>) -> io::Result<()> {
        Fit::default().wrap(&headings, &mut rows);
        let text = table::render(Some(headings), &rows, self.colour) + "\n";
        self.bytes(text.as_bytes())
    }

    fn write_document(&mut self, document: &Erased<'_>, shape: &Shape, fit: &Fit) -> io::Result<()> {
        match self.format() {
            format @ (Format::Table | Format::Wide) => {
                let table = table::table(document, format == Format::Wide, self.colour, shape, fit)?;
                self.bytes(table.as_bytes())
            }
            Format::Json if self.frame.is_some() || self.filter.is_some() => {
                self.write_json_line(machine::whole(document, shape)?)
            }
            Format::Json if self.is_terminal => {
                let mut text = Vec::new();
                machine::write_whole(document, shape, &mut text)?;
                self.write_escaped(&String::from_utf8_lossy(&text))
            }
            Format::Json => machine::write_whole(document, shape, &mut self.out),
            Format::Jsonl => machine::each_line(document, shape, |line| self.write_json_line(line)),
            Format::Csv => {
                let known = self.fields.clone();
                machine::each_csv_line(document, shape, &known, |line| self.write_escaped(&line))
            }
            Format::Name => {
                let order = shape.order(document.items)?;
                order.into_iter().try_for_each(|row| self.write_escaped(&(document.items.name(row) + "\n")))
            }
        }
    }

    /// Sorts the items according to `--sort-by`.
    pub fn sorted<T: Item>(&self, items: Vec<T>) -> io::Result<Vec<T>> {
        let order = self.shape.order(&items)?;
        let mut items: Vec<Option<T>> = items.into_iter().map(Some).collect();
        Ok(order.into_iter().filter_map(|item| items.get_mut(item)?.take()).collect())
    }

    /// Writes a JSON line through the filter, adding a timestamp in watch mode.
    fn write_json_line(&mut self, mut line: Value) -> io::Result<()> {
        if let Some(frame) = &self.frame {
            frame.stamp(&mut line);
        }
        let text = self.filter.as_ref().map_or_else(|| Ok(format!("{line}\n")), |filter| filter.lines(&line));
        self.write_escaped(&text?)
    }

    /// Writes machine output, with control characters escaped on a terminal.
    fn write_escaped(&mut self, text: &str) -> io::Result<()> {
        let text = if self.is_terminal { escape_json_controls(text) } else { text.into() };
        self.bytes(text.as_bytes())
    }

    /// Writes raw bytes.
    pub fn bytes(&mut self, bytes: &[u8]) -> io::Result<()> {
        match &mut self.frame {
            Some(frame) => frame.out.write_all(bytes),
            None => self.out.write_all(bytes),
        }
    }

    /// Writes a result without items. `-o name` prints only `name`.
    pub fn summary<H: Serialize>(
        &mut self,
        kind: &'static str,
        head: H,
        lines: Vec<String>,
        name: &str,
    ) -> io::Result<()> {
        if self.format() == Format::Name {
            self.write_escaped(&format!("{name}\n"))?;
            return self.flush();
        }
        self.document(&Document::plain(kind, head, lines))
    }

    /// One item of a stream, as a JSON line.
    pub fn json_line(&mut self, kind: &str, item: &impl Serialize) -> io::Result<()> {
        if self.shape.sort_by.is_some() {
            let refused = Problem::usage("streamed output cannot be sorted");
            return Err(refused.with_hint("use -o json, which collects all rows first").into_io());
        }
        self.write_json_line(machine::chosen(kind, to_value(item)?, &self.shape)?)
    }

    /// Writes the summary of a stream as a JSON line. `--columns` applies only to the items.
    pub fn json_summary_line(&mut self, kind: &str, whole: &impl Serialize) -> io::Result<()> {
        self.write_json_line(machine::object(kind, to_value(whole)?))
    }

    /// Renders an item as a JSON line for a child process.
    pub fn json_text(kind: &str, item: &impl Serialize) -> io::Result<String> {
        Ok(machine::object(kind, to_value(item)?).to_string())
    }

    /// Flushes standard output, unless a frame is being captured.
    pub fn flush(&mut self) -> io::Result<()> {
        if self.frame.is_some() { Ok(()) } else { self.out.flush() }
    }

    /// Starts capturing the output of one watch iteration.
    pub fn begin_frame(&mut self) {
        self.frame = Some(Frame { at: crate::units::now(), ..Frame::default() });
    }

    /// Sets the document that `--until` evaluates, for commands that display a different one.
    pub fn set_condition_input<H: Serialize, T: Item>(
        &mut self,
        document: &Document<H, T>,
    ) -> io::Result<()> {
        if let Some(frame) = &mut self.frame {
            frame.document.get_or_insert(machine::whole(&document.erased()?, &Shape::default())?);
        }
        Ok(())
    }

    /// Stops capturing and returns the frame.
    pub fn end_frame(&mut self) -> Frame {
        self.frame.take().unwrap_or_default()
    }

    /// Writes a frame to standard output, and `notes` to standard error.
    pub fn write_frame(&mut self, frame: &Frame, notes: &str) -> io::Result<()> {
        self.out.write_all(&frame.out)?;
        self.out.flush()?;
        let _ = self.err.write_all(notes.as_bytes());
        Ok(())
    }

    /// Draws a frame on the terminal over the previous one.
    pub fn draw(&mut self, title: &str, frame: &Frame, notes: &str, is_first: bool) -> io::Result<()> {
        let text = format!("{title}\n{}{notes}", String::from_utf8_lossy(&frame.out));
        self.out.write_all(frame::screen(&text, frame::terminal_rows(), is_first).as_bytes())?;
        self.out.flush()
    }

    /// Writes lines to standard error without a prefix, such as progress or the details before a prompt.
    pub fn eprint(&mut self, lines: &[String]) {
        self.write_err(&lines.iter().map(|line| safe(&self.aimed(line)) + "\n").collect::<String>());
    }

    fn write_err(&mut self, text: &str) {
        match &mut self.frame {
            Some(frame) => frame.notes.push_str(text),
            // A closed standard error is not a failure.
            None => _ = self.err.write_all(text.as_bytes()),
        }
    }

    /// Writes one JSON line to standard error, for progress reports.
    pub fn eprint_json(&mut self, kind: &str, fields: &impl Serialize) -> io::Result<()> {
        let line = machine::object(kind, to_value(fields)?).to_string();
        let _ = writeln!(self.err, "{}", escape_json_controls(&line));
        Ok(())
    }

    /// Writes a prompt to standard error, without a newline.
    pub fn ask(&mut self, question: &str) {
        let _ = write!(self.err, "{} ", safe(question));
        let _ = self.err.flush();
    }

    /// Writes a `note:` line to standard error.
    pub fn note(&mut self, text: &str) {
        self.write_err(&format!("note: {}\n", safe(&self.aimed(text))));
    }

    /// Adds the cluster's options to the commands in a text. Without them, advice would act on the current profile.
    pub(crate) fn aimed(&self, text: &str) -> String {
        let mut pieces = text.split_inclusive("`dynamo-ctl");
        let mut aimed = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            let command = piece.split('`').next().unwrap_or_default();
            if command.starts_with(' ') && !command.contains("--profile") && !command.contains("--config") {
                aimed.push_str(&self.cluster_options);
            }
            aimed.push_str(piece);
        }
        aimed
    }

    /// Writes a note after Ctrl-C. On a terminal, it first ends the unfinished line.
    pub fn interrupted(&mut self, text: &str) {
        if self.is_interactive {
            let _ = writeln!(self.err);
        }
        self.note(text);
    }

    /// Writes a note only with `--verbose`.
    pub fn detail(&mut self, text: &str) {
        if self.verbose {
            self.note(text);
        }
    }

    /// Prints an error as up to three lines, or as one JSON object. A terminal also shows the code for
    /// `explain`.
    pub fn problem(&mut self, problem: &Problem) {
        let aimed = |text: &Option<String>| text.as_deref().map(|text| self.aimed(text));
        let problem = Problem { cause: aimed(&problem.cause), hint: aimed(&problem.hint), ..problem.clone() };
        let text = if self.format.is_some_and(Format::is_json) {
            escape_json_controls(&problem.to_json()).into_owned() + "\n"
        } else {
            let message = if self.is_interactive { format!("{problem:#}") } else { problem.to_string() };
            message.lines().map(|line| safe(line) + "\n").collect()
        };
        let _ = self.err.write_all(text.as_bytes());
    }
}

/// Prints help, the version or a parser error to the stream that clap selects.
pub fn print_help(message: &clap::Error) -> io::Result<()> {
    let printed = message.print().and_then(|()| io::stdout().flush());
    // A closed pipe is not a failure.
    printed.or_else(|error| if error.kind() == io::ErrorKind::BrokenPipe { Ok(()) } else { Err(error) })
}

#[cfg(test)]
pub(crate) mod tests;
