//! Walks a list that a node returns page by page.

/// The position in such a list; `C` is the cursor that asks for a page.
pub(crate) struct Pages<C> {
    cursor: Option<C>,
}

impl<C: Clone + PartialEq> Pages<C> {
    pub(crate) fn new(first: C) -> Self {
        Self { cursor: Some(first) }
    }

    /// The cursor of the page to ask for; `None` after the last page.
    pub(crate) fn cursor(&self) -> Option<C> {
        self.cursor.clone()
    }

    /// Moves to the cursor that a page named. A cursor that does not move ends the walk, which would otherwise never end.
    pub(crate) fn advance(&mut self, next: Option<C>) {
        self.cursor = next.filter(|next| self.cursor.as_ref() != Some(next));
    }
}
