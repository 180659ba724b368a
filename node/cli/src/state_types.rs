//! The part of `rookery sdk` that writes the types of a module's synced state: finds the schema, and decides where the files go.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use clap::ValueEnum;
use rookery_state::Schema;
use rookery_state::schema::MANIFEST_KEY;
use rookery_tools::operator::{OpsOptions, segment};
use rookery_tools::script::{self, Script, types};
use rookery_tools::state_types::{Language, source};
use serde_json::Value;

use super::say;

#[derive(Debug, clap::Args)]
pub(super) struct StateTypes {
    /// Write only the types of the synced state, in this language.
    #[arg(long, value_enum, ignore_case = true)]
    lang: Option<Language>,
    /// Write only the types of the synced state, into this file; without --lang its name ends in .ts or .rs.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Write only the types of this published module's synced state: NAME, or NAME@DIGEST.
    #[arg(long, value_name = "NAME")]
    module: Option<String>,
    #[command(flatten)]
    ops: OpsOptions,
}

/// The file's name does not say its language. Nothing was written.
#[derive(Debug, thiserror::Error)]
#[error("the name of {0} ends neither in .ts nor in .rs: give --lang")]
pub(super) struct NoLanguage(String);

impl StateTypes {
    /// Whether the types are all that the command is to write. A component has no SDK beside it.
    pub(super) fn are_all(&self, given: &Path) -> bool {
        let is_component = given.extension().is_some_and(|extension| extension == "wasm");
        self.lang.is_some() || self.out.is_some() || self.module.is_some() || self.ops.json || is_component
    }

    /// Writes the types of the published module, or else of the crate, project, script or component at `given`.
    pub(super) fn write(&self, given: &Path) -> anyhow::Result<()> {
        let dir = if given.is_dir() {
            given
        } else {
            given.parent().unwrap_or(given)
        };
        let files = self.files(dir)?;
        let (schema, origin) = match &self.module {
            Some(module) => {
                let schema: Value = self
                    .ops
                    .client()?
                    .get(&format!("/v1/modules/{}/schema", segment(module)))?;
                (Schema::parse(&schema.to_string())?, module.clone())
            }
            None => {
                let file = match given.is_dir() && Script::at(given).is_none() {
                    true => component_of(given)?,
                    false => given.to_owned(),
                };
                let origin = file.display().to_string();
                (
                    schema_of(&file)?.with_context(|| format!("{origin} has no synced state"))?,
                    origin,
                )
            }
        };
        self.write_files(&schema, &origin, files)
    }

    /// Writes the types of a crate that is built and has synced state, and nothing for any other.
    pub(super) fn write_if_built(&self, dir: &Path) -> anyhow::Result<()> {
        let found = component_of(dir)
            .ok()
            .and_then(|file| Some((schema_of(&file).ok()??, file)));
        found.map_or(Ok(()), |(schema, file)| {
            self.write_files(&schema, &file.display().to_string(), self.files(dir)?)
        })
    }

    fn files(&self, dir: &Path) -> Result<Vec<(PathBuf, Language)>, NoLanguage> {
        let all = Language::value_variants().iter().copied();
        let mut languages = all.filter(|language| self.lang.is_none_or(|lang| lang == *language));
        let Some(out) = &self.out else {
            let file = |language: Language| dir.join(types::DIR).join("state").with_extension(language.extension());
            return Ok(languages.map(|language| (file(language), language)).collect());
        };
        let named = || languages.find(|language| out.extension().is_some_and(|end| end == language.extension()));
        let language = self
            .lang
            .or_else(named)
            .ok_or_else(|| NoLanguage(out.display().to_string()))?;
        Ok(vec![(out.clone(), language)])
    }

    fn write_files(&self, schema: &Schema, origin: &str, files: Vec<(PathBuf, Language)>) -> anyhow::Result<()> {
        for (file, language) in files {
            script::write(&file, source(schema, language))?;
            if !self.ops.json {
                say(format!("{} has the types of the state of {origin}", file.display()));
            }
        }
        if self.ops.json {
            say(schema.text());
        }
        Ok(())
    }
}

/// The file that `rookery build` makes of a crate.
fn component_of(dir: &Path) -> anyhow::Result<PathBuf> {
    let manifest = std::fs::read_to_string(dir.join("Cargo.toml")).ok();
    let manifest: toml::Table = manifest.and_then(|text| text.parse().ok()).unwrap_or_default();
    let name_in = |section: &str| manifest.get(section)?.get("name")?.as_str();
    let Some(name) = name_in("lib").or_else(|| name_in("package")) else {
        bail!(
            "{} has no module: name a crate, a script or a component, or a published one by --module",
            dir.display()
        );
    };
    let file = dir.join(format!("{}.wasm", name.replace('_', "-")));
    if !file.is_file() {
        bail!(
            "there is no {}: the types come from what `rookery build` makes",
            file.display()
        );
    }
    Ok(file)
}

fn schema_of(file: &Path) -> anyhow::Result<Option<Schema>> {
    let module = script::engine()?.compile(&script::read_module(file)?);
    let module = module.with_context(|| file.display().to_string())?;
    let text = module.manifest().extra.iter().rfind(|(key, _)| key == MANIFEST_KEY);
    Ok(text.map(|(_, text)| Schema::parse(text)).transpose()?)
}
