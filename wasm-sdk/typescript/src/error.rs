//! Formats the errors in a script with a `file:line:column` that editors and terminals can link to.

/// How many characters of the source line are shown before an error's position, and how many after it.
const AROUND_CHARS: usize = 80;

/// An error in building a script. Its text is meant for the script's author, and may have several lines.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ScriptError(pub(crate) String);

impl ScriptError {
    /// Creates an error at this byte offset of a file. The message shows the source line, with a caret under the position.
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

/// Formats a byte offset in a file as `file:line:column`.
pub(crate) fn place(file: &str, text: &str, offset: usize) -> String {
    let before = &text[..text.floor_char_boundary(offset)];
    let column = before.rsplit('\n').next().unwrap_or_default().chars().count();
    format!("{file}:{}:{}", before.matches('\n').count() + 1, column + 1)
}
