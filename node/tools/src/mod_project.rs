//! Generates the files of a new mod project. The mod takes its schemas and input rate from its base, the game that it is for. `schemas.rs`
//! reads the base's schemas, and each language has a file that writes them together with a starter match. Nothing here contacts a server or
//! writes to disk.
//!
//! Invariant: the generated code is valid whatever the server sends. Text from the server appears only in escaped literals, never in a
//! comment.

mod rust;
mod schemas;
mod typescript;

use anyhow::{Context, ensure};
use rookery_protocol::client::PayloadCodec;
use rookery_runtime::wasm::Manifest;
use rookery_state::{inputs, schema, steps};
use serde::Deserialize;

use self::schemas::Schemas;

/// The default state schema, for a mod without a base game. A mod whose base has no synced state also gets it, on the server only.
const OWN_STATE: &str = r#"{"tables":[{"key":"none"},
    {"parent":0,"path":["players"],"key":"seat","fields":[{"path":["name"],"type":"text"},{"path":["score"],"type":"int"}]}]}"#;
const OWN_INPUTS: &str = r#"[{"type":"score","fields":[{"name":"points","kind":"int","min":1,"max":3}]}]"#;

/// What a mod's project is made from: a part of the answer to `GET /v1/mod`.
#[derive(Debug, Deserialize)]
pub struct Modding {
    pub modder: String,
    pub base: Option<Base>,
}

/// The base game of a mod: the game whose web page plays it.
#[derive(Debug, Deserialize)]
pub struct Base {
    pub module: String,
    pub manifest: Manifest,
}

/// Files by their paths in the project.
pub type Files = Vec<(&'static str, String)>;

/// A new mod project, independent of the language in which it will be generated.
#[derive(Debug)]
pub struct ModProject<'a> {
    name: &'a str,
    modding: &'a Modding,
    schemas: Schemas,
    /// The base game's input pacing, if any: the inputs per second, and the input types that are exempt.
    pace: Option<(u32, Vec<String>)>,
}

impl<'a> ModProject<'a> {
    /// Prepares a new mod project from the server's description of the modder and the base game.
    ///
    /// # Errors
    /// The server has sent something that no node of this version would send.
    pub fn new(name: &'a str, modding: &'a Modding) -> anyhow::Result<Self> {
        let base = modding.base.as_ref();
        let is_name = |name: &String| name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
        ensure!(
            is_name(&modding.modder) && base.is_none_or(|base| is_name(&base.module)),
            "the server's name of the modder or of the game is not valid"
        );
        let value = |key| base.and_then(|base| property(&base.manifest, key));
        let schemas = match base {
            Some(_) => Schemas::of(
                value(schema::MANIFEST_KEY).unwrap_or(OWN_STATE),
                value(inputs::MANIFEST_KEY),
            ),
            None => Schemas::of(OWN_STATE, Some(OWN_INPUTS)),
        };
        let except = value(steps::EXCEPT_KEY).and_then(|names| serde_json::from_str(names).ok());
        Ok(Self {
            name,
            modding,
            schemas: schemas.context("cannot read the game's schemas; is this rookery as new as the server?")?,
            pace: value(steps::HZ_KEY).and_then(|hz| Some((hz.parse().ok()?, except.unwrap_or_default()))),
        })
    }

    /// Returns the files of a TypeScript mod project, except its type files and `package.json`. `ops` is the server's address.
    pub fn in_typescript(&self, ops: &str) -> Files {
        let mut files = typescript::files(self);
        files.push(self.readme(ops, "rookery test", ["match.ts", "schema.ts", "match.test.ts"]));
        files
    }

    /// Returns the sources and the README of a crate.
    pub fn in_rust(&self, ops: &str) -> Files {
        let mut files = rust::files(self);
        files.push(self.readme(ops, "cargo test  ", ["src/lib.rs", "src/schema.rs", "src/tests.rs"]));
        files
    }

    fn readme(&self, ops: &str, test: &str, [rules, schema, tests]: [&str; 3]) -> (&'static str, String) {
        let mut of_base = include_str!("mod_project/texts/base.md.txt").to_owned();
        if let Some(notes) = self
            .base()
            .and_then(|base| property(base, rookery_protocol::mods::NOTES_KEY))
        {
            of_base += "\n## From the game's authors\n\n";
            of_base.extend(notes.chars().filter(|&c| c == '\n' || !c.is_control()));
        }
        let text = filled(
            include_str!("mod_project/texts/README.md.txt"),
            &[
                ("NAME", self.name),
                ("MODDER", &self.modding.modder),
                ("DESCRIPTION", &self.description()),
                ("OPS", ops),
                ("TEST", test),
                ("RULES", rules),
                ("SCHEMA", schema),
                ("TESTS", tests),
                ("BASE", if self.base().is_some() { of_base.trim_end() } else { "" }),
            ],
        );
        ("README.md", text)
    }

    fn base(&self) -> Option<&Manifest> {
        self.modding.base.as_ref().map(|base| &base.manifest)
    }

    fn title(&self) -> String {
        let mut title = self.name.replace(['-', '_'], " ");
        title.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
        title
    }

    fn description(&self) -> String {
        match &self.modding.base {
            Some(base) => format!("A mod of {}.", base.module),
            None => "Players collect points.".into(),
        }
    }

    fn is_synced(&self) -> bool {
        self.base()
            .is_none_or(|base| property(base, schema::MANIFEST_KEY).is_some())
    }

    fn is_binary(&self) -> bool {
        self.base().is_some_and(|base| base.codec == PayloadCodec::Binary)
    }

    fn tick_hz(&self) -> u32 {
        self.base().map_or(0, |base| base.tick_hz)
    }
}

fn property<'a>(manifest: &'a Manifest, key: &str) -> Option<&'a str> {
    manifest
        .extra
        .iter()
        .rfind(|(name, _)| name == key)
        .map(|(_, value)| value.trim())
}

/// Fills in a template by replacing each `«NAME»` with its value. A multi-line value is indented like its placeholder, and a line that
/// holds only an empty value is removed.
fn filled(text: &str, values: &[(&str, &str)]) -> String {
    let value = |name: &str| {
        values
            .iter()
            .find(|(known, _)| *known == name)
            .expect("each place has a value")
            .1
    };
    let mut filled = String::new();
    for line in text.lines() {
        let indent = &line[..line.len() - line.trim_start().len()];
        let parts = line.split(['«', '»']).enumerate().map(|(at, part)| match at % 2 {
            0 => part.to_owned(),
            _ => value(part).replace('\n', &format!("\n{indent}")),
        });
        let whole: String = parts.collect();
        if line.is_empty() || !whole.trim().is_empty() {
            filled.extend(whole.split('\n').flat_map(|line| [line.trim_end(), "\n"]));
        }
    }
    filled
}

/// Joins lines for [`filled`].
fn lines(lines: impl IntoIterator<Item = String>) -> String {
    lines.into_iter().collect::<Vec<_>>().join("\n")
}
