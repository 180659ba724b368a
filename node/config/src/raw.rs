//! The unparsed configuration: one tree of the values from the file, the environment and the flags, in which each leaf
//! knows its source. Later layers replace leaves of earlier ones. Nothing is checked here.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;

use super::faults::{Faults, Source, variable};
use super::{env_file, text, variables};

pub(super) const BACKSLASH_HINT: &str =
    "\nbetween \" and \" a backslash begins an escape; write a path of Windows as 'C:\\game' or \"C:/game\"";

/// A value or a table of values, and its source.
#[derive(Debug, Clone)]
pub(super) struct Raw {
    pub(super) source: Source,
    pub(super) node: Node,
}

#[derive(Debug, Clone)]
pub(super) enum Node {
    Table(BTreeMap<String, Raw>),
    /// A value from a file. Never a table.
    Toml(toml::Value),
    /// Text from a variable or flag. The key's type parses it.
    Text(String),
}

impl Raw {
    pub(super) fn empty() -> Self {
        Self {
            source: Source::File(None),
            node: Node::Table(BTreeMap::new()),
        }
    }

    pub(super) fn from_toml(value: toml::Value, source: &Source) -> Self {
        let node = match value {
            toml::Value::Table(table) => {
                let entries = table.into_iter();
                Node::Table(
                    entries
                        .map(|(key, value)| (key, Self::from_toml(value, source)))
                        .collect(),
                )
            }
            other => Node::Toml(other),
        };
        Self {
            source: source.clone(),
            node,
        }
    }

    /// Reads a file. If it is not TOML, that is one fault and the file counts as empty, so that the other layers are still checked.
    pub(super) fn from_file(path: &Path, faults: &mut Faults) -> Self {
        let source = Source::File(Some(path.to_owned()));
        let text = match text::read(path) {
            Ok(text) => text,
            Err(error) => {
                faults.value(&source, "", error.to_string());
                return Self::empty();
            }
        };
        Self::from_text(&text, &source, faults)
    }

    pub(super) fn from_text(text: &str, source: &Source, faults: &mut Faults) -> Self {
        match text.parse::<toml::Table>() {
            Ok(table) => Self::from_toml(toml::Value::Table(table), source),
            Err(error) => {
                let hint = error
                    .span()
                    .and_then(|span| lookalike_hint(text, span.start))
                    .unwrap_or_default();
                faults.value(source, "", format!("not TOML: {}{hint}", error.to_string().trim_end()));
                Self::empty()
            }
        }
    }

    /// Applies the variables `ROOKERY_SECTION__KEY` to the tree. An empty one counts as not set. Variables that look
    /// like misspelt keys give a warning.
    pub(super) fn overlay_environment(
        &mut self,
        variables: impl IntoIterator<Item = (OsString, OsString)>,
        faults: &mut Faults,
    ) {
        let known = faults.known_keys().to_vec();
        for (name, value) in variables {
            let Some(name) = name.to_str() else { continue };
            if name == variables::DEFAULT_OPS_GROUP && !self.has("ops.group") {
                let groups = value.to_string_lossy().into_owned();
                self.set("ops.group", Source::Variable(name.to_owned()), groups);
            }
            let Some(key) = variables::key_of(name) else {
                if let Some(key) = variables::similar_key(name, &known).filter(|_| !value.is_empty()) {
                    let source = Source::Variable(name.to_owned());
                    let problem = format!("sets nothing; the variable of {key} is {}", variable(key));
                    faults.warn(&source, "", problem);
                }
                continue;
            };
            let text = value.to_str().ok_or_else(|| "the value is not UTF-8".to_owned());
            match text.and_then(|text| env_file::value_of(&key, text)) {
                Ok(value) if value.trim().is_empty() => {}
                Ok(value) => self.set(&key, Source::Environment, value.to_owned()),
                Err(problem) => faults.value(&Source::Environment, &key, problem),
            }
        }
    }

    fn has(&self, key: &str) -> bool {
        let found = key.split('.').try_fold(self, |at, segment| match &at.node {
            Node::Table(table) => table.get(segment),
            Node::Toml(_) | Node::Text(_) => None,
        });
        found.is_some()
    }

    pub(super) fn set(&mut self, key: &str, source: Source, text: String) {
        let mut at = self;
        for segment in key.split('.') {
            if !matches!(at.node, Node::Table(_)) {
                at.node = Node::Table(BTreeMap::new());
            }
            let Node::Table(table) = &mut at.node else {
                unreachable!("made a table above")
            };
            let fresh = || Raw {
                source: source.clone(),
                node: Node::Table(BTreeMap::new()),
            };
            at = table.entry(segment.to_owned()).or_insert_with(fresh);
        }
        *at = Raw {
            source,
            node: Node::Text(text),
        };
    }

    /// Returns the entries of this table. `None` if the value is not a table.
    pub(super) fn keys(&mut self) -> Option<&mut BTreeMap<String, Raw>> {
        match &mut self.node {
            Node::Table(table) => Some(table),
            Node::Toml(_) | Node::Text(_) => None,
        }
    }

    /// Whether this value turns a listener off.
    pub(super) fn is_off(&self) -> bool {
        match &self.node {
            Node::Text(text) | Node::Toml(toml::Value::String(text)) => {
                let word = super::urls::unquoted(text.trim()).to_ascii_lowercase();
                matches!(word.as_str(), "off" | "false" | "no" | "none")
            }
            Node::Toml(value) => value.as_bool() == Some(false),
            Node::Table(_) => false,
        }
    }

    /// The kind of this value, for error messages.
    pub(super) fn kind(&self) -> &'static str {
        match &self.node {
            Node::Table(_) => "a table",
            Node::Text(_) => "text",
            Node::Toml(value) => match value {
                toml::Value::String(_) => "a string",
                toml::Value::Integer(_) => "an integer",
                toml::Value::Float(_) => "a number with a fraction",
                toml::Value::Boolean(_) => "a boolean",
                toml::Value::Datetime(_) => "a date",
                toml::Value::Array(_) => "an array",
                toml::Value::Table(_) => "a table",
            },
        }
    }
}

/// Returns a hint if the line of a TOML syntax error has characters that only look right, such as ones pasted from a web page, a word
/// processor or a folder's path.
fn lookalike_hint(text: &str, at: usize) -> Option<&'static str> {
    let (before, after) = text.split_at_checked(at)?;
    let line = before.lines().next_back().filter(|_| !before.ends_with('\n'));
    let line = [line, after.lines().next()].map(Option::unwrap_or_default).concat();
    line.chars().find_map(|c| match c {
        '\\' if line.contains('"') => Some(BACKSLASH_HINT),
        '\u{a0}' | '\u{2000}'..='\u{200b}' | '\u{202f}' | '\u{3000}' => {
            Some("\nthere is a space in this line that is no plain space; type it again")
        }
        '“' | '”' | '„' | '‘' | '’' | '«' | '»' => {
            Some("\nthere is a typographic quotation mark in this line; TOML takes only \" and '")
        }
        _ => None,
    })
}
