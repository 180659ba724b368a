//! What is wrong with a script, as editors and terminals link it: `file:line:column`.

/// How much of a line is shown before a fault, and after it.
const AROUND_CHARS: usize = 80;

/// The text is for the author, and may have several lines.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ScriptError(pub(crate) String);

impl ScriptError {
    /// A fault at this byte of a file, with its line.
    pub(crate) fn at(file: &str, text: &str, offset: usize, message: impl std::fmt::Display) -> Self {
        let (before, after) = text.split_at(text.floor_char_boundary(offset));
        let before = before.rsplit('\n').next().unwrap_or_default();
        let column = before.chars().count();
        let before = before.chars().skip(column.saturating_sub(AROUND_CHARS));
        let shown = before.chain(after.chars().take_while(|c| *c != '\n').take(AROUND_CHARS));
        let shown: String = shown.map(|c| if c.is_control() { ' ' } else { c }).collect();
        let indent = " ".repeat(column.min(AROUND_CHARS));
        Self(format!(
            "{}: {message}\n    {shown}\n    {indent}^",
            place(file, text, offset)
        ))
    }
}

/// `file:line:column` of a byte.
pub(crate) fn place(file: &str, text: &str, offset: usize) -> String {
    let before = &text[..text.floor_char_boundary(offset)];
    let column = before.rsplit('\n').next().unwrap_or_default().chars().count();
    format!("{file}:{}:{}", before.matches('\n').count() + 1, column + 1)
}
