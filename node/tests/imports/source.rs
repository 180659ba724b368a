//! One Rust file as its words, without comments, strings and whatever is compiled for tests only; and the paths that it names.

use std::collections::BTreeSet;

/// A path that a file names, as `crate::a::B`, split at its colons.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Named {
    pub path: Vec<String>,
    /// Under which name the file knows it: the last word, or what stands behind `as`.
    pub alias: String,
    /// It is handed on (`pub use`).
    pub is_reexport: bool,
}

/// What was read of a file.
#[derive(Debug, Default)]
pub(crate) struct Source {
    /// In `use` statements.
    pub uses: Vec<Named>,
    /// Within expressions and types.
    pub inline: Vec<Vec<String>>,
    /// Every word outside of `use` statements.
    pub words: BTreeSet<String>,
    /// Modules that are compiled for tests only.
    pub test_modules: Vec<String>,
}

impl Source {
    pub(crate) fn read(text: &str) -> Source {
        let mut source = Source::default();
        let lines = without_tests(text, &mut source.test_modules);
        let tokens = tokens_of(&lines);
        let mut at = 0;
        while at < tokens.len() {
            if tokens[at] == "use" && tokens[at + 1] != "<" {
                let is_reexport = is_public(&tokens[..at]);
                at = source.read_use(&tokens, at + 1, &mut Vec::new(), is_reexport) + 1;
                continue;
            }
            if is_word(&tokens[at]) {
                source.words.insert(tokens[at].clone());
            }
            if matches!(tokens[at].as_str(), "crate" | "self" | "super")
                && tokens.get(at + 1).is_some_and(|next| next == "::")
            {
                let mut path = vec![tokens[at].clone()];
                while tokens.get(at + 1).is_some_and(|next| next == "::")
                    && tokens.get(at + 2).is_some_and(|next| is_word(next))
                {
                    path.push(tokens[at + 2].clone());
                    source.words.insert(tokens[at + 2].clone());
                    at += 2;
                }
                source.inline.push(path);
            }
            at += 1;
        }
        source
    }

    /// Reads one branch of a `use` tree behind `prefix`. Returns where it ended.
    fn read_use(&mut self, tokens: &[String], mut at: usize, prefix: &mut Vec<String>, is_reexport: bool) -> usize {
        let depth = prefix.len();
        let mut alias = None;
        while at < tokens.len() {
            match tokens[at].as_str() {
                "::" => {}
                "{" => {
                    at += 1;
                    while tokens[at] != "}" {
                        at = self.read_use(tokens, at, prefix, is_reexport);
                        assert!(tokens[at] != ";", "this is no import: {prefix:?}");
                        if tokens[at] == "," {
                            at += 1;
                        }
                    }
                    prefix.truncate(depth);
                    return at + 1;
                }
                "as" => {
                    alias = Some(tokens[at + 1].clone());
                    at += 1;
                }
                "," | ";" | "}" => break,
                word => prefix.push(word.to_owned()),
            }
            at += 1;
        }
        let mut path = prefix.clone();
        // `use a::b::{self}` names the module.
        if path.len() > 1 && path.last().is_some_and(|last| last == "self") {
            path.pop();
        }
        if let Some(last) = path.last() {
            let alias = alias.unwrap_or_else(|| last.clone());
            self.uses.push(Named {
                path,
                alias,
                is_reexport,
            });
        }
        prefix.truncate(depth);
        at
    }
}

/// Whether what follows these tokens is `pub`, or `pub(..)`.
fn is_public(before: &[String]) -> bool {
    match before.last().map(String::as_str) {
        Some("pub") => true,
        Some(")") => before.iter().rev().take(6).any(|token| token == "pub"),
        _ => false,
    }
}

fn is_word(token: &str) -> bool {
    token.starts_with(|c: char| c.is_alphabetic() || c == '_')
}

/// Leaves out items below `#[cfg(test)]`, as rustfmt lays them out: an item ends on a line as far to the left as it began.
fn without_tests(text: &str, test_modules: &mut Vec<String>) -> String {
    let mut kept = String::new();
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        let indent = line.len() - line.trim_start().len();
        if !(line.trim_start().starts_with("#[cfg(") && line.contains("test")) {
            kept.push_str(line);
            kept.push('\n');
            continue;
        }
        for line in lines.by_ref() {
            let (item, is_back) = (line.trim(), line.len() - line.trim_start().len() == indent);
            if let Some(module) = item.strip_suffix(';').and_then(|item| item.rsplit_once("mod ")) {
                test_modules.push(module.1.to_owned());
            }
            if is_back && !item.starts_with("#[") && item.ends_with([';', '}']) {
                break;
            }
        }
    }
    kept
}

fn tokens_of(text: &str) -> Vec<String> {
    let mut tokens = Vec::new();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let len = match first {
            _ if rest.starts_with("//") => rest.find('\n').unwrap_or(rest.len()),
            '"' => string_len(rest),
            'r' if rest.starts_with("r#\"") => rest[3..].find("\"#").map_or(rest.len(), |end| end + 5),
            '\'' => char_len(rest),
            _ if rest.starts_with("::") => {
                tokens.push("::".into());
                2
            }
            first if first.is_alphanumeric() || first == '_' => {
                let is_part = |c: char| c.is_alphanumeric() || c == '_';
                let len = rest.find(|c| !is_part(c)).unwrap_or(rest.len());
                tokens.push(rest[..len].to_owned());
                len
            }
            first => {
                if !first.is_whitespace() {
                    tokens.push(first.to_string());
                }
                first.len_utf8()
            }
        };
        rest = &rest[len..];
    }
    tokens
}

fn string_len(text: &str) -> usize {
    let mut escaped = false;
    for (at, c) in text.char_indices().skip(1) {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '"' => return at + 1,
            _ => {}
        }
    }
    text.len()
}

/// A character, or the quote of a lifetime.
fn char_len(text: &str) -> usize {
    let mut chars = text.char_indices().skip(1);
    match (chars.next(), chars.next()) {
        (Some((_, '\\')), Some((at, escaped))) => {
            let from = at + escaped.len_utf8();
            text[from..].find('\'').map_or(1, |end| from + end + 1)
        }
        (Some(_), Some((at, '\''))) => at + 1,
        _ => 1,
    }
}

#[test]
fn a_source_is_read_without_its_tests() {
    let text = "
        use std::sync::Arc;
        pub use self::a::{B, c::D as E};
        // use crate::comment::No;
        fn f<'a>(x: &'a str) -> impl Sized + use<> { let y = \"crate::string::No\"; super::g::h(x); '\\'' }
        #[cfg(test)]
        mod tests;
        #[cfg(test)]
        mod inline {
            use crate::hidden::No;
        }
        struct Last(crate::k::L);
    ";
    let source = Source::read(text);
    let paths: Vec<String> = source.uses.iter().map(|named| named.path.join("::")).collect();
    assert_eq!(paths, ["std::sync::Arc", "self::a::B", "self::a::c::D"]);
    assert!(source.uses[2].is_reexport && source.uses[2].alias == "E" && !source.uses[0].is_reexport);
    let inline: Vec<String> = source.inline.iter().map(|path| path.join("::")).collect();
    assert_eq!(inline, ["super::g::h", "crate::k::L"]);
    assert_eq!(source.test_modules, ["tests"]);
}
