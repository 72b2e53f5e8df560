//! The line editor for filters (`/`), commands (`:`) and times (`@`). The caller supplies completions.

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::widgets::{Clear, Widget};
use tui_input::{Input, InputRequest};

use crate::tui::theme::Role;
use crate::tui::widget::Skin;
use crate::tui::widget::paint::{put, set_style, truncate_to, width};

/// What a prompt asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PromptKind {
    Filter,
    Command,
    Time,
}

impl PromptKind {
    /// The character shown before the input.
    pub const fn prefix(self) -> char {
        match self {
            Self::Filter => '/',
            Self::Command => ':',
            Self::Time => '@',
        }
    }
}

/// The result of a key press in the prompt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    Unchanged,
    /// The text changed. Filters apply immediately.
    Changed(String),
    /// Submitted with Enter.
    Submitted(String),
    /// Dismissed with Esc, or with Backspace on an empty line.
    Cancelled,
}

/// A completion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    pub text: String,
    pub description: String,
}

/// A single-line editor with completion.
#[derive(Debug, Clone)]
pub struct Prompt {
    pub kind: PromptKind,
    input: Input,
    candidates: Vec<Candidate>,
    /// While cycling through completions: the original input and the index of the current match.
    completing: Option<(String, usize)>,
}

impl Prompt {
    /// Opens a prompt with `text` as its initial input.
    pub fn open(kind: PromptKind, text: &str, candidates: Vec<Candidate>) -> Self {
        Self { kind, input: Input::new(text.to_owned()), candidates, completing: None }
    }

    pub fn text(&self) -> &str {
        self.input.value()
    }

    /// The matching completions: prefix matches first, then substring matches in the text or description.
    pub fn completions(&self) -> Vec<&Candidate> {
        let typed = self.completing.as_ref().map_or(self.text(), |(typed, _)| typed).to_lowercase();
        let begins = |candidate: &&Candidate| candidate.text.to_lowercase().starts_with(&typed);
        let has = |candidate: &&Candidate| {
            let text = candidate.text.to_lowercase();
            !text.starts_with(&typed)
                && (text.contains(&typed) || candidate.description.to_lowercase().contains(&typed))
        };
        self.candidates.iter().filter(begins).chain(self.candidates.iter().filter(has)).collect()
    }

    /// Handles a key press.
    pub fn press(&mut self, key: KeyEvent) -> Outcome {
        let has_ctrl = key.modifiers.contains(KeyModifiers::CONTROL);
        match key.code {
            KeyCode::Esc => return Outcome::Cancelled,
            KeyCode::Char('c' | 'g') if has_ctrl => return Outcome::Cancelled,
            KeyCode::Backspace if self.text().is_empty() => return Outcome::Cancelled,
            KeyCode::Enter => return Outcome::Submitted(self.resolved_text()),
            KeyCode::Tab | KeyCode::Down => return self.complete(1),
            KeyCode::BackTab | KeyCode::Up => return self.complete(-1),
            _ => {}
        }
        match request(key).and_then(|request| self.input.handle(request)) {
            Some(changed) if changed.value => self.changed(),
            _ => Outcome::Unchanged,
        }
    }

    /// Inserts the first line of pasted text.
    pub fn paste(&mut self, text: &str) -> Outcome {
        let line = text.lines().next().unwrap_or_default();
        for letter in line.chars().filter(|letter| !letter.is_control()) {
            self.input.handle(InputRequest::InsertChar(letter));
        }
        self.changed()
    }

    /// The text to submit. Expands an unambiguous command prefix, such as `:q`.
    fn resolved_text(&self) -> String {
        let typed = self.text().trim();
        let is_known = self.candidates.iter().any(|candidate| candidate.text == typed);
        if self.kind == PromptKind::Filter || is_known || typed.is_empty() {
            return typed.to_owned();
        }
        let mut begins = self.candidates.iter().filter(|candidate| candidate.text.starts_with(typed));
        match (begins.next(), begins.next()) {
            (Some(only), None) => only.text.clone(),
            _ => typed.to_owned(),
        }
    }

    fn complete(&mut self, by: isize) -> Outcome {
        let completions: Vec<String> =
            self.completions().iter().map(|candidate| candidate.text.clone()).collect();
        let Some(last) = completions.len().checked_sub(1) else { return Outcome::Unchanged };
        let (typed, at) = match self.completing.take() {
            Some((typed, at)) if by > 0 => (typed, if at >= last { 0 } else { at + 1 }),
            Some((typed, at)) => (typed, at.checked_sub(1).unwrap_or(last)),
            None => (self.text().to_owned(), if by > 0 { 0 } else { last }),
        };
        let text = completions.get(at).cloned().unwrap_or_default();
        self.input = Input::new(text.clone());
        self.completing = Some((typed, at));
        Outcome::Changed(text)
    }

    fn changed(&mut self) -> Outcome {
        self.completing = None;
        Outcome::Changed(self.text().to_owned())
    }

    /// A widget that shows the input followed by its completions.
    pub fn line(&self, skin: Skin) -> PromptLine<'_> {
        PromptLine { prompt: self, skin }
    }
}

/// Maps readline-style keys to edits.
fn request(key: KeyEvent) -> Option<InputRequest> {
    let has_ctrl = key.modifiers.contains(KeyModifiers::CONTROL);
    let has_alt = key.modifiers.contains(KeyModifiers::ALT);
    Some(match key.code {
        KeyCode::Left if has_ctrl => InputRequest::GoToPrevWord,
        KeyCode::Right if has_ctrl => InputRequest::GoToNextWord,
        KeyCode::Left => InputRequest::GoToPrevChar,
        KeyCode::Right => InputRequest::GoToNextChar,
        KeyCode::Home => InputRequest::GoToStart,
        KeyCode::End => InputRequest::GoToEnd,
        KeyCode::Backspace if has_ctrl || has_alt => InputRequest::DeletePrevWord,
        KeyCode::Backspace => InputRequest::DeletePrevChar,
        KeyCode::Delete => InputRequest::DeleteNextChar,
        KeyCode::Char('a') if has_ctrl => InputRequest::GoToStart,
        KeyCode::Char('e') if has_ctrl => InputRequest::GoToEnd,
        KeyCode::Char('b') if has_ctrl => InputRequest::GoToPrevChar,
        KeyCode::Char('f') if has_ctrl => InputRequest::GoToNextChar,
        KeyCode::Char('b') if has_alt => InputRequest::GoToPrevWord,
        KeyCode::Char('f') if has_alt => InputRequest::GoToNextWord,
        KeyCode::Char('w') if has_ctrl => InputRequest::DeletePrevWord,
        KeyCode::Char('u') if has_ctrl => InputRequest::DeleteFromStart,
        KeyCode::Char('k') if has_ctrl => InputRequest::DeleteTillEnd,
        KeyCode::Char('h') if has_ctrl => InputRequest::DeletePrevChar,
        KeyCode::Char('d') if has_ctrl => InputRequest::DeleteNextChar,
        KeyCode::Char('y') if has_ctrl => InputRequest::Yank,
        KeyCode::Char(letter) if !has_ctrl && !has_alt => InputRequest::InsertChar(letter),
        _ => return None,
    })
}

/// Renders a prompt on one line.
#[derive(Debug, Clone, Copy)]
pub struct PromptLine<'a> {
    prompt: &'a Prompt,
    skin: Skin,
}

impl Widget for PromptLine<'_> {
    fn render(self, area: Rect, buf: &mut Buffer) {
        Clear.render(area.intersection(buf.area), buf);
        let accent = self.skin.style(Role::Accent);
        let start = put(buf, area, (0, 0), &self.prompt.kind.prefix().to_string(), accent);
        let available = area.width.saturating_sub(start).saturating_sub(1);
        let scroll = self.prompt.input.visual_scroll(usize::from(available));
        let shown = skipped(self.prompt.text(), scroll);
        let end =
            put(buf, area, (start, 0), &truncate_to(&shown, available, ' '), self.skin.style(Role::Text));
        let cursor = self.prompt.input.visual_cursor().saturating_sub(scroll);
        let cursor = start.saturating_add(u16::try_from(cursor).unwrap_or(u16::MAX));
        set_style(buf, area, (cursor.min(area.width.saturating_sub(1)), 0), self.skin.style(Role::Selected));
        let mut x = end.max(cursor).saturating_add(2);
        let selected = self.prompt.completing.as_ref().map(|(_, at)| *at);
        // Scroll the completions so that the selected one stays visible.
        let skipped = selected.unwrap_or(0);
        for (index, candidate) in self.prompt.completions().iter().enumerate().skip(skipped) {
            let is_chosen = selected == Some(index);
            let description = if is_chosen {
                format!("{}: {}", candidate.text, candidate.description)
            } else {
                candidate.text.clone()
            };
            if x.saturating_add(width(&description)) > area.width {
                break;
            }
            let role = if is_chosen { Role::Accent } else { Role::Dim };
            x = put(buf, area, (x, 0), &description, self.skin.style(role)).saturating_add(2);
        }
    }
}

/// Drops the first `columns` display columns of `text`.
fn skipped(text: &str, columns: usize) -> String {
    let mut gone = 0;
    let is_gone = |letter: &char| {
        let is_gone = gone < columns;
        gone += usize::from(width(&letter.to_string()));
        is_gone
    };
    text.chars().skip_while(is_gone).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tui::glyphs::Glyphs;
    use crate::tui::theme::{Depth, Scheme, Theme};

    fn key(code: KeyCode) -> KeyEvent {
        KeyEvent::new(code, KeyModifiers::NONE)
    }

    fn palette() -> Prompt {
        let names =
            [("freeze", "stop the clock"), ("filter", "only some"), ("quit", "end"), ("live", "back to now")];
        let candidate = |(text, description): (&str, &str)| Candidate {
            text: text.into(),
            description: description.into(),
        };
        Prompt::open(PromptKind::Command, "", names.map(candidate).into())
    }

    fn typed(prompt: &mut Prompt, text: &str) {
        for letter in text.chars() {
            prompt.press(key(KeyCode::Char(letter)));
        }
    }

    fn shown(prompt: &Prompt, columns: u16) -> String {
        let skin = Skin { glyphs: Glyphs::Ascii, theme: Theme { scheme: Scheme::Dark, depth: Depth::Mono } };
        let area = Rect::new(0, 0, columns, 1);
        let mut buffer = Buffer::empty(area);
        prompt.line(skin).render(area, &mut buffer);
        buffer.content().iter().map(ratatui::buffer::Cell::symbol).collect()
    }

    #[test]
    fn enter_submits_and_expands_unique_prefixes() {
        let mut prompt = palette();
        typed(&mut prompt, "live 10:42");
        assert_eq!(prompt.press(key(KeyCode::Enter)), Outcome::Submitted("live 10:42".into()));
        let mut prompt = palette();
        typed(&mut prompt, "q");
        assert_eq!(prompt.press(key(KeyCode::Enter)), Outcome::Submitted("quit".into()));
        let mut prompt = palette();
        typed(&mut prompt, "f");
        assert_eq!(prompt.press(key(KeyCode::Enter)), Outcome::Submitted("f".into()));
    }

    #[test]
    fn tab_cycles_through_completions() {
        let mut prompt = palette();
        typed(&mut prompt, "f");
        let tab = key(KeyCode::Tab);
        assert_eq!(prompt.press(tab), Outcome::Changed("freeze".into()));
        assert_eq!(prompt.press(tab), Outcome::Changed("filter".into()));
        assert_eq!(prompt.press(tab), Outcome::Changed("freeze".into()));
        assert_eq!(prompt.press(key(KeyCode::BackTab)), Outcome::Changed("filter".into()));
        typed(&mut prompt, "x");
        assert_eq!(prompt.text(), "filterx");
        assert_eq!(prompt.press(tab), Outcome::Unchanged);
    }

    #[test]
    fn completion_matches_descriptions() {
        let mut prompt = palette();
        typed(&mut prompt, "clock");
        assert_eq!(prompt.completions().first().map(|candidate| candidate.text.as_str()), Some("freeze"));
    }

    #[test]
    fn escape_or_backspace_on_empty_input_cancels() {
        let mut prompt = palette();
        assert_eq!(prompt.press(key(KeyCode::Esc)), Outcome::Cancelled);
        typed(&mut prompt, "a");
        assert_eq!(prompt.press(key(KeyCode::Backspace)), Outcome::Changed(String::new()));
        assert_eq!(prompt.press(key(KeyCode::Backspace)), Outcome::Cancelled);
    }

    #[test]
    fn paste_keeps_first_line_without_control_characters() {
        let mut prompt = Prompt::open(PromptKind::Filter, "no", Vec::new());
        assert_eq!(prompt.paste("de-1\u{1b}\nq"), Outcome::Changed("node-1".into()));
    }

    #[test]
    fn renders_input_and_completions() {
        let mut prompt = palette();
        typed(&mut prompt, "f");
        assert_eq!(shown(&prompt, 30), ":f  freeze  filter            ");
        prompt.press(key(KeyCode::Tab));
        assert_eq!(shown(&prompt, 40), ":freeze  freeze: stop the clock  filter ");
        typed(&mut prompt, "-and-much-more");
        assert_eq!(shown(&prompt, 8), ":h-more ");
        for columns in 0..60 {
            shown(&prompt, columns);
        }
    }
}
