//! Reads the value of a variable as its author meant it. `docker run --env-file` passes on the rest of the line, with its quotation marks,
//! comment and spaces, and systemd passes on the comment.
//!
//! Invariant: a `#` is never dropped where it may be part of the value. One without a space before it always belongs to the value, and a
//! doubtful one is refused.

use std::path::Path;

use super::text::secret as trimmed;

pub(super) const STEP: &str = "(upgrade step \"env files\")";

/// A variable's text, split into its value and what stands around that.
struct Line<'a> {
    value: &'a str,
    is_quoted: bool,
    comment: Comment,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Comment {
    None,
    /// As in `eu  # checked`, or behind a closing quotation mark.
    Clear,
    /// As in `rack #1`, or followed by more lines.
    Doubtful,
}

impl<'a> Line<'a> {
    fn of(text: &'a str) -> Self {
        Self::quoted(trimmed(text)).unwrap_or_else(|| Self::bare(text))
    }

    fn quoted(text: &'a str) -> Option<Self> {
        let mark = text.chars().next().filter(|mark| matches!(mark, '"' | '\''))?;
        let (value, rest) = text[1..].split_once(mark)?;
        let comment = match rest.trim_start() {
            "" => Comment::None,
            _ if rest.starts_with('#') => return None,
            rest if rest.starts_with('#') && !rest.contains('\n') => Comment::Clear,
            _ => return None,
        };
        Some(Self {
            value,
            is_quoted: true,
            comment,
        })
    }

    fn bare(text: &'a str) -> Self {
        let text = text.trim_end();
        let mut marks = text.match_indices('#').map(|(at, _)| (&text[..at], &text[at + 1..]));
        let begins_comment = |(before, after): &(&str, &str)| {
            before.ends_with(char::is_whitespace) || before.is_empty() && after.starts_with(char::is_whitespace)
        };
        let (value, comment) = match marks.find(begins_comment) {
            None => (text, Comment::None),
            Some((before, after)) if after.starts_with([' ', '\t']) && !after.contains('\n') => {
                (before, Comment::Clear)
            }
            Some((before, _)) => (before, Comment::Doubtful),
        };
        Self {
            value: trimmed(value),
            is_quoted: false,
            comment,
        }
    }
}

/// Returns the value of a variable that commands read, without quotation marks, a comment, or space around it.
pub fn value(text: &str) -> &str {
    let line = Line::of(text);
    match line.comment {
        Comment::None | Comment::Clear => line.value,
        Comment::Doubtful => trimmed(text),
    }
}

/// Returns the value that a variable gives its key.
///
/// # Errors
/// Why the text may mean two things. It repeats none of the text, which may be secret.
pub(super) fn value_of<'a>(key: &str, text: &'a str) -> Result<&'a str, String> {
    // TOML reads an array's strings and comments itself.
    if text.trim_start().starts_with('[') && format!("list = {}", text.trim()).parse::<toml::Table>().is_ok() {
        return Ok(text.trim());
    }
    let line = Line::of(text);
    let refusal = |way_out: &str| {
        format!(
            "has a `#` that may begin a comment, which `docker run --env-file` and systemd pass on: give a comment a line of its \
             own, or else {way_out} {STEP}"
        )
    };
    let words = Vec::from_iter(key.split('.'));
    let is_file = key == "store.url" && line.value.to_ascii_lowercase().starts_with("sqlite:");
    match (&words[..], line.comment) {
        // Running nodes and their tokens depend on every byte of these.
        (["cluster", "secret" | "secret_next"], Comment::None) => Ok(text),
        (["cluster", "secret" | "secret_next"], _) => Err(refusal(&format!("use {key}_file"))),
        (["cluster", "name"], Comment::None) if line.is_quoted => Err(format!(
            "has quotation marks, which `docker run --env-file` passes on: remove them on all nodes at once, or keep them as part of \
             the name by setting {key} in the configuration file {STEP}"
        )),
        (["node", "data_dir"], _) if line.value != text.trim_end_matches(['\r', '\n']) && is_folder(text) => {
            Err(format!(
                "has quotation marks, a comment or space around the path, and a folder with all that in its name exists: move the folder \
             to the plain path, or name it by --data-dir {STEP}"
            ))
        }
        // Some headers need them, as in `Clear-Site-Data: "cache"`.
        (["node", "page_headers", ..], _) if line.is_quoted && trimmed(text).starts_with('"') => Err(format!(
            "has quotation marks, which may or may not belong to the header: remove them, or set {key} in the configuration file {STEP}"
        )),
        // Parameters are JSON, in which `"12"` is not `12`.
        _ if line.is_quoted && words.contains(&"params") && trimmed(text).starts_with('"') => {
            Ok(&trimmed(text)[..line.value.len() + 2])
        }
        (_, Comment::Clear) if line.is_quoted => Ok(line.value),
        (_, Comment::Clear) if !is_secret(key) && !is_file && !is_free_form(key) => Ok(line.value),
        (_, Comment::Clear | Comment::Doubtful) => Err(refusal("put the value in quotation marks")),
        (_, Comment::None) => Ok(line.value),
    }
}

pub(super) fn is_secret(key: &str) -> bool {
    matches!(key.rsplit('.').next(), Some("secret" | "secret_next" | "token"))
}

/// Whether a key lies in a table whose keys and values the game defines freely.
pub(super) fn is_free_form(key: &str) -> bool {
    key.split('.')
        .any(|word| matches!(word, "params" | "headers" | "page_headers"))
}

fn is_folder(text: &str) -> bool {
    Path::new(text.trim_end_matches(['\r', '\n'])).is_dir()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_clean_however_its_line_was_written() {
        for (key, text, expected) in [
            ("node.region", "eu  # checked", "eu"),
            ("node.region", "eu\t# it's #1\r", "eu"),
            ("node.region", " \"eu\" #checked\r", "eu"),
            ("node.region", "'eu'", "eu"),
            ("node.region", "  # not yet", ""),
            ("node.region", "# not yet", ""),
            ("node.zone", "rack#1", "rack#1"),
            ("node.zone", "\"a\"#b", "\"a\"#b"),
            ("node.zone", "\"rack #1\"", "rack #1"),
            ("node.data_dir", "\"/no/such game\" # data", "/no/such game"),
            ("cluster.name", "prod # live", "prod"),
            ("cluster.seeds", "\"a:1\", \"b:1\" # both", "\"a:1\", \"b:1\""),
            ("cluster.seeds", "[::1]:7701 # here", "[::1]:7701"),
            ("queues.q.match_on", "[\"a # b\"] # one\r", "[\"a # b\"] # one"),
            ("store.url", "postgres://u:p%23@db/r # live", "postgres://u:p%23@db/r"),
            ("queues.q.params.size", "\"12\" # a text", "\"12\""),
            ("endpoints.e.url", "https://h/a#b", "https://h/a#b"),
            ("ops.token", "#a#b#\r", "#a#b#"),
            ("ops.token", "'a # b' # the token", "a # b"),
            ("cluster.secret", "a#b\n", "a#b\n"),
        ] {
            assert_eq!(value_of(key, text), Ok(expected), "{key}={text}");
        }
        assert_eq!([value("'a' # b\r"), value("a #b ")], ["a", "a #b"]);
    }

    #[test]
    fn a_line_with_two_meanings_is_refused_and_not_repeated() {
        let dir = tempfile::tempdir().unwrap();
        let kept = format!("{}/hunter # data", dir.path().display());
        std::fs::create_dir(&kept).unwrap();
        for (key, text, cause) in [
            ("node.zone", "hunter #1", "put the value in quotation marks"),
            (
                "node.page_headers.clear_site_data",
                "\"hunter\"",
                "belong to the header",
            ),
            ("cluster.seeds", "hunter:1 # one\nb:1", "may begin a comment"),
            ("ops.token", "hunter # 2", "put the value in quotation marks"),
            ("hooks.paid.secret", " # hunter", "may begin a comment"),
            ("queues.q.params.title", "hunter # 2", "may begin a comment"),
            ("store.url", "sqlite://hunter.db # live", "may begin a comment"),
            ("cluster.secret", "'hunter' # 2", "use cluster.secret_file"),
            ("cluster.name", "\"hunter\"", "has quotation marks"),
            ("node.data_dir", &kept, "move the folder"),
        ] {
            let problem = value_of(key, text).unwrap_err();
            assert!(problem.contains(cause) && problem.ends_with(STEP), "{key}: {problem}");
            assert!(!problem.contains("hunter"), "{problem}");
        }
    }
}
