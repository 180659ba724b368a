//! Builds the JSON object of a request, field by field. Authors' values are serialized directly, because going through `serde_json::Value`
//! would reorder their fields and add digits to their `f32`s.

use serde::Serialize;

use crate::payload::to_json_text;

/// The fields of one object, each as JSON text.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Object(Vec<(&'static str, String)>);

impl Object {
    /// Starts the JSON object of a request or a commit operation, with its `op` field.
    pub(crate) fn op(op: &str) -> Self {
        Self::default().with("op", op)
    }

    pub(crate) fn with<T: Serialize + ?Sized>(mut self, name: &'static str, value: &T) -> Self {
        self.set(name, value);
        self
    }

    pub(crate) fn set<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) {
        self.set_text(name, to_json_text(value));
    }

    pub(crate) fn set_text(&mut self, name: &'static str, text: String) {
        self.0.retain(|(field, _)| *field != name);
        self.0.push((name, text));
    }

    pub(crate) fn text(&self) -> String {
        object(self.0.iter().map(|(name, text)| (*name, text.as_str())))
    }
}

/// Builds a JSON object from field names and values that are already JSON text.
pub(crate) fn object<'a>(fields: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let mut out = String::from("{");
    for (name, text) in fields {
        if out.len() > 1 {
            out.push(',');
        }
        out += &serde_json::to_string(name).expect("text can be written as JSON");
        out.push(':');
        out += text;
    }
    out + "}"
}

/// The owner of a value or a counter: a text such as a player's id, or `None` for the namespace's own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Owner<'a>(pub(crate) Option<&'a str>);

impl<'a> From<&'a str> for Owner<'a> {
    fn from(owner: &'a str) -> Self {
        Self(Some(owner))
    }
}

impl<'a> From<&'a String> for Owner<'a> {
    fn from(owner: &'a String) -> Self {
        Self(Some(owner))
    }
}

impl<'a> From<Option<&'a str>> for Owner<'a> {
    fn from(owner: Option<&'a str>) -> Self {
        Self(owner)
    }
}
