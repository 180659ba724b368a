//! A JSON type whose objects keep the order of their keys. That order decides among the conditions in a `package.json`.

use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Json {
    /// `null`, or a missing value.
    None,
    False,
    /// `true` or a number.
    Other,
    Text(String),
    List(Vec<Json>),
    Object(Vec<(String, Json)>),
}

/// The rule that picks a key when several matching patterns have the same prefix.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Tie {
    /// The longest key wins, as in a package's `exports` and `imports`.
    Longest,
    /// The first key wins, as in the `paths` of a `tsconfig.json`.
    First,
}

impl Json {
    /// Parses JSON, allowing comments and trailing commas as in a `tsconfig.json`.
    pub(super) fn parse(text: &str) -> serde_json::Result<Self> {
        let mut plain = text.as_bytes().to_vec();
        let (mut at, mut comma) = (0, None);
        while let Some(rest) = text.as_bytes().get(at..).filter(|rest| !rest.is_empty()) {
            let until = |end: &[u8]| {
                (2..rest.len())
                    .find(|at| rest[*at..].starts_with(end))
                    .map_or(rest.len(), |at| at + end.len())
            };
            let len = match rest {
                [b'/', b'/', ..] => until(b"\n"),
                [b'/', b'*', ..] => until(b"*/"),
                [b'"', ..] => string_len(rest),
                _ => 1,
            };
            match (rest[0], comma) {
                (b'/', _) if len > 1 => plain[at..at + len]
                    .iter_mut()
                    .filter(|byte| **byte != b'\n')
                    .for_each(|byte| *byte = b' '),
                (b',', _) => comma = Some(at),
                (b'}' | b']', Some(trailing)) => plain[trailing] = b' ',
                (byte, _) if byte.is_ascii_whitespace() => {}
                _ => comma = None,
            }
            at += len;
        }
        match plain.trim_ascii() {
            [] => Ok(Self::None),
            _ => serde_json::from_slice(&plain),
        }
    }

    pub(super) fn get(&self, key: &str) -> &Self {
        let field = self.fields().iter().rfind(|(name, _)| name == key);
        field.map_or(&Self::None, |(_, value)| value)
    }

    pub(super) fn fields(&self) -> &[(String, Self)] {
        if let Self::Object(fields) = self { fields } else { &[] }
    }

    /// Returns the items of a list. Any other value is treated as a list of one.
    pub(super) fn items(&self) -> &[Self] {
        if let Self::List(items) = self {
            items
        } else {
            std::slice::from_ref(self)
        }
    }

    pub(super) fn text(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    /// Finds the key pattern with the longest prefix that matches `name`. Returns its value, and the text that its `*` matched.
    pub(super) fn matching<'n>(&self, name: &'n str, tie: Tie) -> Option<(&Self, &'n str)> {
        let fitting = self
            .fields()
            .iter()
            .filter_map(|(key, value)| match key.split_once('*') {
                // Older packages export directories, which bundlers still follow.
                None if tie == Tie::Longest && key.ends_with('/') => {
                    Some(((key.len(), 0), value, name.strip_prefix(key.as_str())?))
                }
                None => (key == name).then_some(((usize::MAX, 0), value, "")),
                Some((start, end)) => Some((
                    (start.len(), if tie == Tie::Longest { key.len() } else { 0 }),
                    value,
                    name.strip_prefix(start)?.strip_suffix(end)?,
                )),
            });
        fitting
            .rev()
            .max_by_key(|(rank, ..)| *rank)
            .map(|(_, value, star)| (value, star))
    }
}

fn string_len(bytes: &[u8]) -> usize {
    let mut len = 1;
    while let Some(byte) = bytes.get(len).filter(|byte| **byte != b'"') {
        len += if *byte == b'\\' { 2 } else { 1 };
    }
    len + 1
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(AnyJson)
    }
}

struct AnyJson;

impl<'de> Visitor<'de> for AnyJson {
    type Value = Json;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Json, E> {
        Ok(Json::None)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Json, E> {
        Ok(if value { Json::Other } else { Json::False })
    }

    fn visit_i64<E>(self, _: i64) -> Result<Json, E> {
        Ok(Json::Other)
    }

    fn visit_u64<E>(self, _: u64) -> Result<Json, E> {
        Ok(Json::Other)
    }

    fn visit_f64<E>(self, _: f64) -> Result<Json, E> {
        Ok(Json::Other)
    }

    fn visit_str<E>(self, text: &str) -> Result<Json, E> {
        Ok(Json::Text(text.into()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Json, A::Error> {
        std::iter::from_fn(|| items.next_element().transpose())
            .collect::<Result<_, _>>()
            .map(Json::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Json, A::Error> {
        std::iter::from_fn(|| fields.next_entry().transpose())
            .collect::<Result<_, _>>()
            .map(Json::Object)
    }
}
