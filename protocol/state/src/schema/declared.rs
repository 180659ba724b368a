//! The JSON form of a manifest's state schema. Unknown keys are rejected, or a misspelt visibility rule would show a secret to everyone.

use serde::Deserialize;

use super::{KeyKind, Near, Source};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DeclaredSchema {
    pub(super) tables: Vec<DeclaredTable>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DeclaredTable {
    pub(super) parent: Option<usize>,
    #[serde(default)]
    pub(super) path: Vec<String>,
    pub(super) key: KeyKind,
    #[serde(default)]
    pub(super) fields: Vec<DeclaredField>,
    pub(super) see: Option<DeclaredRule>,
    #[serde(default)]
    pub(super) history: u32,
    #[serde(default)]
    pub(super) viewers: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum DeclaredRule {
    Owner(Source),
    Group(Source),
    Near(Near),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DeclaredField {
    pub(super) path: Vec<String>,
    #[serde(rename = "type")]
    pub(super) kind: String,
    #[serde(default)]
    pub(super) values: Vec<String>,
    pub(super) scale: Option<f64>,
    pub(super) bits: Option<u32>,
    #[serde(default)]
    pub(super) optional: bool,
    #[serde(default)]
    pub(super) smooth: bool,
    pub(super) jump: Option<f64>,
}
