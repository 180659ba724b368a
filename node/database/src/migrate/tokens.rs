//! Splits the text of a migration into statements and their tokens, in either dialect.
//!
//! It knows no more grammar than quotes, comments, parentheses and the bodies of triggers and functions.
#![deny(clippy::disallowed_methods)]

/// An SQL token: a word, a number, a quoted text or a punctuation mark.
#[derive(Debug, Clone, Copy)]
pub(super) struct Token<'a> {
    pub(super) text: &'a str,
    /// The offset of its first byte in the script.
    pub(super) start: usize,
    /// How many pairs of parentheses enclose the token. A parenthesis does not count its own pair.
    pub(super) depth: usize,
}

impl Token<'_> {
    pub(super) fn end(&self) -> usize {
        self.start + self.text.len()
    }

    pub(super) fn is(&self, word: &str) -> bool {
        self.text.eq_ignore_ascii_case(word)
    }

    /// Whether the token is one of the space-separated `words`.
    pub(super) fn is_any(&self, words: &str) -> bool {
        words.split(' ').any(|word| self.is(word))
    }

    pub(super) fn is_word(&self) -> bool {
        self.text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_') && !self.text.ends_with('\'')
    }
}

/// Returns the tokens of each statement, without the semicolon after it.
pub(super) fn statements(script: &str) -> Vec<Vec<Token<'_>>> {
    let (mut all, mut statement, mut blocks) = (Vec::new(), Vec::<Token>::new(), 0);
    for token in tokens(script) {
        if token.is(";") && token.depth == 0 && blocks <= 0 {
            all.push(std::mem::take(&mut statement));
            blocks = 0;
            continue;
        }
        let has_body = (statement.iter().take(4)).any(|word| word.is_any("trigger function procedure"));
        if has_body && statement[0].is("create") {
            blocks += i32::from(token.is_any("begin case")) - i32::from(token.is("end"));
        }
        statement.push(token);
    }
    all.push(statement);
    all.retain(|statement| !statement.is_empty());
    all
}

pub(super) fn tokens(script: &str) -> Vec<Token<'_>> {
    let (mut tokens, mut start, mut depth) = (Vec::new(), 0, 0_usize);
    while start < script.len() {
        let rest = &script[start..];
        let text = &rest[..token_len(rest)];
        if text == ")" {
            depth = depth.saturating_sub(1);
        }
        if !(text.starts_with("--") || text.starts_with("/*") || text.trim().is_empty()) {
            tokens.push(Token { text, start, depth });
        }
        depth += usize::from(text == "(");
        start += text.len();
    }
    tokens
}

/// The length of the token, comment or white space at the start of `text`. An unclosed quote or comment extends to the end.
fn token_len(text: &str) -> usize {
    let through = |from: usize, end: &str| text[from..].find(end).map_or(text.len(), |at| from + at + end.len());
    let word_end = |from: usize| {
        let len = text[from..].find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        len.map_or(text.len(), |len| from + len)
    };
    match text.as_bytes() {
        [b'-', b'-', ..] => through(2, "\n"),
        [b'/', b'*', ..] => through(2, "*/"),
        [b'\'' | b'"', ..] => quoted_len(text, 0),
        [b'e' | b'E' | b'x' | b'X', b'\'', ..] => quoted_len(text, 1),
        [b'$', ..] if text[word_end(1)..].starts_with('$') => {
            let tag = &text[..=word_end(1)];
            through(tag.len(), tag)
        }
        _ => word_end(0).max(text.chars().next().map_or(0, char::len_utf8)),
    }
}

/// The length of a text in quotes that open at `at`. A quote in it is doubled, or escaped in PostgreSQL's `e'…'`.
fn quoted_len(text: &str, at: usize) -> usize {
    let (bytes, has_escapes) = (text.as_bytes(), text.starts_with(['e', 'E']));
    let (quote, mut next) = (bytes[at], at + 1);
    while let Some(&byte) = bytes.get(next) {
        let is_pair = (byte == b'\\' && has_escapes) || (byte == quote && bytes.get(next + 1) == Some(&quote));
        if byte == quote && !is_pair {
            return next + 1;
        }
        next += 1 + usize::from(is_pair);
    }
    text.len()
}
