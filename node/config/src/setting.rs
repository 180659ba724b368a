//! How values of each type are parsed and printed. A type reads its value from TOML or from text (a variable or flag).
//! If it cannot, it reports what it expected and reading continues, so that all faults are found. The `section!` macro
//! turns a struct into a table of keys, with one place for a key's name, type, default and documentation.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use rookery_protocol::NodeName;

use super::faults::Faults;
use super::raw::{BACKSLASH_HINT, Node, Raw};
use super::units::{Rate, Secret, Size, parse_duration, print_duration};
use super::urls::unquoted;
use crate::signature::PublicKey;

/// The documentation of one key, as `docs/reference/configuration.md` lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyDoc {
    /// The key's path, with `<name>` where operators use names of their own.
    pub path: String,
    /// The key's default value, as TOML. `None` if the key is not set by default.
    pub default: Option<String>,
    pub doc: String,
}

pub(super) trait Setting: Sized {
    /// Whether the name of an entry of this type may end in `*`.
    const MAY_BE_PATTERN: bool = false;

    /// Whether a value of this type is a single word, so that a list of such values may be separated by spaces.
    const IS_WORD: bool = false;

    /// Reads the value at the path `at`. None if it was reported as a fault.
    fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self>;
    /// The value as it is written in a file, with secrets masked. None if it is not set.
    fn show(&self) -> Option<toml::Value>;
    /// Lists the keys at and below `at`. A plain value is one key; its section passes the documentation.
    fn list(&self, at: &str, doc: &str, keys: &mut Vec<KeyDoc>) {
        keys.push(KeyDoc {
            path: at.into(),
            default: self.show().map(|value| value.to_string()),
            doc: doc.into(),
        });
    }
}

/// Defines a section: a struct whose fields are keys. With `.. rest: Type` every other table in it is an entry of
/// `rest`, under a name that the operator chooses.
macro_rules! section {
    (
        $(#[doc = $doc:literal])*
        $name:ident {
            $($(#[doc = $key_doc:literal])* $key:ident: $type:ty = $default:expr,)*
            $(.. $(#[doc = $rest_doc:literal])* $rest:ident: $rest_type:ty,)?
        }
    ) => {
        $(#[doc = $doc])*
        #[derive(Debug, Clone, PartialEq)]
        pub struct $name {
            $($(#[doc = $key_doc])* pub $key: $type,)*
            $($(#[doc = $rest_doc])* pub $rest: std::collections::BTreeMap<String, $rest_type>,)?
        }

        impl Default for $name {
            fn default() -> Self {
                Self {
                    $($key: $default,)*
                    $($rest: std::collections::BTreeMap::new(),)?
                }
            }
        }

        impl $crate::setting::Setting for $name {
            fn read(
                raw: $crate::raw::Raw,
                at: &str,
                faults: &mut $crate::faults::Faults,
            ) -> Option<Self> {
                use $crate::setting::{child, table_of, unknown_leaves};
                #[allow(unused_mut, reason = "a section of names only sets no field")]
                let mut section = Self::default();
                for (key, raw) in table_of(raw, at, faults)? {
                    let path = child(at, &key);
                    match key.as_str() {
                        $(stringify!($key) => {
                            if let Some(value) = $crate::setting::Setting::read(raw, &path, faults) {
                                section.$key = value;
                            }
                        })*
                        $(_ if matches!(raw.node, $crate::raw::Node::Table(_)) => {
                            $crate::setting::check_name(&raw, &path, &key, faults);
                            let value = $crate::setting::Setting::read(raw, &path, faults);
                            if let Some(value) = value {
                                section.$rest.insert(key, value);
                            }
                        })?
                        _ => unknown_leaves(&raw, &path, faults),
                    }
                }
                Some(section)
            }

            fn show(&self) -> Option<toml::Value> {
                let mut table = toml::Table::new();
                $(if let Some(value) = $crate::setting::Setting::show(&self.$key) {
                    table.insert(stringify!($key).into(), value);
                })*
                $(for (name, value) in &self.$rest {
                    if let Some(value) = $crate::setting::Setting::show(value) {
                        table.insert(name.clone(), value);
                    }
                })?
                (!table.is_empty()).then_some(toml::Value::Table(table))
            }

            fn list(&self, at: &str, _doc: &str, keys: &mut Vec<$crate::setting::KeyDoc>) {
                use $crate::setting::child;
                $({
                    let doc = concat!($($key_doc, "\n",)* "").trim();
                    $crate::setting::Setting::list(&self.$key, &child(at, stringify!($key)), doc, keys);
                })*
                $({
                    let doc = concat!($($rest_doc, "\n",)* "").trim();
                    let entry = <$rest_type>::default();
                    $crate::setting::Setting::list(&entry, &child(at, "<name>"), doc, keys);
                })?
            }
        }
    };
}
pub(super) use section;

/// Defines a setting that accepts a few fixed words.
macro_rules! words {
    ($(#[$meta:meta])* $name:ident { $($(#[$variant_meta:meta])* $variant:ident = $word:literal,)* }) => {
        $(#[$meta])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum $name {
            $($(#[$variant_meta])* $variant,)*
        }

        impl $name {
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $word,)*
                }
            }
        }

        impl $crate::setting::Setting for $name {
            const IS_WORD: bool = true;

            fn read(
                raw: $crate::raw::Raw,
                at: &str,
                faults: &mut $crate::faults::Faults,
            ) -> Option<Self> {
                let words = [$(concat!("`", $word, "`")),*].join(", ");
                $crate::setting::read_text(raw, at, &format!("one of {words}"), faults, |text| match text.trim().to_lowercase().as_str() {
                    $($word => Ok(Self::$variant),)*
                    _ => Err(format!("`{text}` is not one of {words}")),
                })
            }

            fn show(&self) -> Option<toml::Value> {
                Some(self.as_str().into())
            }
        }
    };
}
pub(super) use words;

/// The path of a key in a section.
pub(super) fn child(at: &str, key: &str) -> String {
    if at.is_empty() {
        key.into()
    } else {
        format!("{at}.{key}")
    }
}

pub(super) fn table_of(raw: Raw, at: &str, faults: &mut Faults) -> Option<BTreeMap<String, Raw>> {
    match raw.node {
        Node::Table(table) => Some(table),
        Node::Toml(_) | Node::Text(_) => {
            faults.value(
                &raw.source,
                at,
                format!("expected a table of keys, found {}", raw.kind()),
            );
            None
        }
    }
}

/// Reports every key of an unknown section, each with the known key that was probably meant.
pub(super) fn unknown_leaves(raw: &Raw, at: &str, faults: &mut Faults) {
    match &raw.node {
        Node::Table(table) if !table.is_empty() => {
            for (key, raw) in table {
                unknown_leaves(raw, &child(at, key), faults);
            }
        }
        Node::Table(_) | Node::Toml(_) | Node::Text(_) => faults.unknown(&raw.source, at),
    }
}

/// Checks a name of a queue, world, zone or module: it must be a valid module name of match.wit.
pub(super) fn check_name(raw: &Raw, at: &str, name: &str, faults: &mut Faults) {
    let allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '-' | '_');
    if name.is_empty() || name.len() > 64 || !name.chars().all(allowed) {
        faults.value(
            &raw.source,
            at,
            format!("`{name}` is not a name: 1 to 64 of a-z, 0-9, '-', '_'"),
        );
    }
}

/// Reads a setting that is written as one string.
pub(super) fn read_text<T>(
    raw: Raw,
    at: &str,
    expected: &str,
    faults: &mut Faults,
    parse: impl Fn(&str) -> Result<T, String>,
) -> Option<T> {
    let text = match &raw.node {
        Node::Text(text) | Node::Toml(toml::Value::String(text)) => text,
        Node::Table(_) | Node::Toml(_) => {
            faults.value(&raw.source, at, format!("expected {expected}, found {}", raw.kind()));
            return None;
        }
    };
    // `docker run --env-file` leaves the quotation marks around a value.
    let without_quotes = |problem| match unquoted(text.trim()) {
        bare if bare == text.trim() => Err(problem),
        bare => parse(bare).map_err(|_| problem),
    };
    match parse(text).or_else(without_quotes) {
        Ok(value) => Some(value),
        Err(problem) => {
            faults.value(&raw.source, at, problem);
            None
        }
    }
}

macro_rules! text_setting {
    ($type:ty, $expected:literal, $parse:expr, $show:expr) => {
        text_setting!($type, $expected, $parse, $show, false);
    };
    ($type:ty, $expected:literal, $parse:expr, $show:expr, $is_word:literal) => {
        impl Setting for $type {
            const IS_WORD: bool = $is_word;

            fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self> {
                read_text(raw, at, $expected, faults, $parse)
            }

            fn show(&self) -> Option<toml::Value> {
                let show: fn(&Self) -> String = $show;
                Some(show(self).into())
            }
        }
    };
}

text_setting!(String, "a string", |text| Ok(text.trim().to_owned()), |text| text
    .clone());
text_setting!(
    PathBuf,
    "a path",
    |text| match text.trim_end_matches(['\r', '\n']) {
        // What TOML makes of "C:\temp\new".
        path if path.get(1..2) == Some(":") && path.contains(char::is_control) => {
            Err(format!("{path:?} has a control character{BACKSLASH_HINT}"))
        }
        path => Ok(path.into()),
    },
    |path| path.display().to_string()
);
text_setting!(Secret, "a string", |text| Ok(text.into()), |_| Secret::MASK.into());
text_setting!(Rate, "a rate such as `300/s burst 600`", str::parse, |rate| rate
    .to_string());
text_setting!(
    Duration,
    "a duration such as `30s`, with its unit",
    parse_duration,
    |duration| { print_duration(*duration) }
);
text_setting!(
    SocketAddr,
    "an IP address and a port",
    |text| {
        address(text.trim()).ok_or_else(|| format!("`{text}` is not an IP address and a port such as `0.0.0.0:7700`"))
    },
    |address| address.to_string(),
    true
);
text_setting!(
    NodeName,
    "a string",
    |text| text
        .trim()
        .parse()
        .map_err(|_| format!("`{text}` is not a node name: 1 to 63 of a-z, A-Z, 0-9, '-', '_', '.'")),
    |name| name.to_string(),
    true
);

text_setting!(PublicKey, "a public key", str::parse, |key| key.to_string(), true);

/// Parses a socket address. The host must be an IP address, or one of the two names that mean the same everywhere: `localhost` and `*`.
fn address(text: &str) -> Option<SocketAddr> {
    let of_name = || {
        let (host, port) = text.rsplit_once(':')?;
        let ip = match host.to_ascii_lowercase().as_str() {
            "localhost" => Ipv4Addr::LOCALHOST,
            "*" => Ipv4Addr::UNSPECIFIED,
            _ => return None,
        };
        Some(SocketAddr::from((ip, port.parse().ok()?)))
    };
    crate::host_port::normalize(text).parse().ok().or_else(of_name)
}

/// Prepares a number for parsing: removes quotation marks and, as TOML does, `_` between digits.
fn number(text: &str) -> String {
    unquoted(text.trim()).replace('_', "")
}

impl Setting for Size {
    fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self> {
        match raw.node {
            Node::Toml(toml::Value::Integer(count)) => {
                let text = Node::Text(count.to_string());
                Self::read(Raw { node: text, ..raw }, at, faults)
            }
            Node::Toml(_) | Node::Text(_) | Node::Table(_) => {
                read_text(raw, at, "a size such as `64KiB`", faults, str::parse)
            }
        }
    }

    fn show(&self) -> Option<toml::Value> {
        Some(self.to_string().into())
    }
}

impl Setting for u32 {
    fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self> {
        let value = match &raw.node {
            Node::Toml(toml::Value::Integer(number)) => u32::try_from(*number).ok(),
            Node::Text(text) | Node::Toml(toml::Value::String(text)) => number(text).parse().ok(),
            Node::Toml(_) | Node::Table(_) => None,
        };
        if value.is_none() {
            faults.value(&raw.source, at, "expected a whole number from 0 to 4294967295");
        }
        value
    }

    fn show(&self) -> Option<toml::Value> {
        Some(i64::from(*self).into())
    }
}

impl Setting for f64 {
    fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self> {
        let value = match &raw.node {
            Node::Toml(toml::Value::Integer(number)) => Some(*number as f64),
            Node::Toml(toml::Value::Float(number)) => Some(*number),
            Node::Text(text) | Node::Toml(toml::Value::String(text)) => number(text).parse().ok(),
            Node::Toml(_) | Node::Table(_) => None,
        };
        let value = value.filter(|number: &f64| number.is_finite());
        if value.is_none() {
            faults.value(&raw.source, at, "expected a number");
        }
        value
    }

    fn show(&self) -> Option<toml::Value> {
        Some((*self).into())
    }
}

impl Setting for bool {
    fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self> {
        let value = match &raw.node {
            Node::Toml(toml::Value::Boolean(value)) => Some(*value),
            Node::Text(text) | Node::Toml(toml::Value::String(text)) => {
                match unquoted(text.trim()).to_lowercase().as_str() {
                    "true" | "yes" | "on" | "1" => Some(true),
                    "false" | "no" | "off" | "0" => Some(false),
                    _ => None,
                }
            }
            Node::Toml(_) | Node::Table(_) => None,
        };
        if value.is_none() {
            faults.value(&raw.source, at, "expected `true` or `false`");
        }
        value
    }

    fn show(&self) -> Option<toml::Value> {
        Some((*self).into())
    }
}

impl<T: Setting> Setting for Option<T> {
    fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self> {
        T::read(raw, at, faults).map(Some)
    }

    fn show(&self) -> Option<toml::Value> {
        self.as_ref().and_then(Setting::show)
    }
}

impl<T: Setting> Setting for Vec<T> {
    /// Accepts a TOML array, or text with commas between the items, as people do not write an array for one item.
    fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self> {
        let items = match raw.node {
            Node::Toml(toml::Value::Array(items)) => items
                .into_iter()
                .map(|item| Raw::from_toml(item, &raw.source))
                .collect(),
            Node::Text(text) | Node::Toml(toml::Value::String(text)) => {
                if let Some(array) = toml_array(&text) {
                    return match array {
                        Ok(list) => Self::read(Raw::from_toml(list, &raw.source), at, faults),
                        Err(()) => {
                            faults.value(&raw.source, at, "begins like a TOML array and is none");
                            None
                        }
                    };
                }
                let item = |item: &str| Raw {
                    source: raw.source.clone(),
                    node: Node::Text(item.into()),
                };
                list_items(&text, T::IS_WORD).map(item).collect::<Vec<_>>()
            }
            Node::Toml(toml::Value::Integer(_)) => {
                let problem = format!("expected a list, found {}; put it in quotation marks", raw.kind());
                faults.value(&raw.source, at, problem);
                return None;
            }
            Node::Toml(_) | Node::Table(_) => {
                faults.value(&raw.source, at, format!("expected a list, found {}", raw.kind()));
                return None;
            }
        };
        let count = items.len();
        let read: Vec<T> = items.into_iter().filter_map(|item| T::read(item, at, faults)).collect();
        (read.len() == count).then_some(read)
    }

    fn show(&self) -> Option<toml::Value> {
        Some(toml::Value::Array(self.iter().filter_map(Setting::show).collect()))
    }
}

/// Parses the text as an array if it is meant as one. An IPv6 address begins with a bracket, too.
fn toml_array(text: &str) -> Option<Result<toml::Value, ()>> {
    let inner = text.trim().strip_prefix('[')?;
    if let Ok(mut table) = format!("list = {text}").parse::<toml::Table>() {
        return table.remove("list").map(Ok);
    }
    inner.trim_start().starts_with(['"', '\'', '[', ']']).then_some(Err(()))
}

/// Splits a list that is written as one text: `a:1, b:1`, and for words also `a:1 b:1`. Brackets around the whole list are removed.
pub(super) fn list_items(text: &str, are_words: bool) -> impl Iterator<Item = &str> {
    let text = unquoted(text.trim());
    let within = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    // In `[::1], [::2]` the first and last bracket are not a pair.
    let is_pair = |inner: &&str| match inner.find([']', '[']) {
        Some(bracket) => inner[bracket..].starts_with('['),
        None => inner.parse::<std::net::Ipv6Addr>().is_err(),
    };
    let separates = move |c: char| matches!(c, ',' | '\n') || (are_words && (c == ';' || c.is_whitespace()));
    let items = within.filter(is_pair).unwrap_or(text).split(separates);
    items.map(|item| unquoted(item.trim())).filter(|item| !item.is_empty())
}

impl<T: Setting + Default> Setting for BTreeMap<String, T> {
    /// Reads a table of entries whose names the operator chooses.
    fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self> {
        let mut map = Self::new();
        for (name, raw) in table_of(raw, at, faults)? {
            let path = child(at, &name);
            let prefix = name.strip_suffix('*').filter(|_| T::MAY_BE_PATTERN);
            check_name(&raw, &path, prefix.unwrap_or(&name), faults);
            if let Some(value) = T::read(raw, &path, faults) {
                map.insert(name, value);
            }
        }
        Some(map)
    }

    fn show(&self) -> Option<toml::Value> {
        let entries = self
            .iter()
            .filter_map(|(name, value)| Some((name.clone(), value.show()?)));
        let table: toml::Table = entries.collect();
        (!table.is_empty()).then_some(toml::Value::Table(table))
    }

    fn list(&self, at: &str, doc: &str, keys: &mut Vec<KeyDoc>) {
        T::default().list(&child(at, "<name>"), doc, keys);
    }
}
