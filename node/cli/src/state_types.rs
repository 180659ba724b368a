//! The part of `rookery sdk` that writes the types of a module's synced state: finds the schema, and decides where the files go.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use clap::ValueEnum;
use rookery_runtime::wasm::Manifest;
use rookery_state::Schema;
use rookery_state::inputs::InputSchema;
use rookery_tools::console::say;
use rookery_tools::godot;
use rookery_tools::operator::{OpsOptions, segment};
use rookery_tools::script::{self, Script, types};
use rookery_tools::state_types::{ClassName, Language, Namespace, Naming, Schemas, source_of};
use serde_json::Value;

#[derive(Debug, clap::Args)]
pub(super) struct StateTypes {
    /// Write only the types of the synced state, in this language.
    #[arg(long, value_enum, ignore_case = true)]
    lang: Option<Language>,
    /// Write only the types of the synced state, into this file; without --lang its name ends in .ts, .rs, .cs or .gd.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Write only the types of this published module's synced state: NAME, or NAME@DIGEST.
    #[arg(long, value_name = "NAME")]
    module: Option<String>,
    /// The namespace of the types in C#; without it they are in the global one.
    #[arg(long, value_name = "NAME")]
    namespace: Option<Namespace>,
    /// The name of the GDScript class, and of its file unless --out is given. By default GameState, in game_state.gd.
    #[arg(long, value_name = "NAME")]
    class: Option<ClassName>,
    #[command(flatten)]
    ops: OpsOptions,
}

/// The error when the arguments do not determine the output language. Nothing was written.
#[derive(Debug, thiserror::Error)]
pub(super) enum NoLanguage {
    #[error("the name of {0} does not end in .ts, .rs, .cs or .gd: give --lang")]
    Ending(String),
    #[error("--namespace is for C# only: give --lang csharp, or a file whose name ends in .cs")]
    Namespace,
    #[error("--class is for GDScript only: give --lang gdscript, or a file whose name ends in .gd")]
    Class,
}

impl StateTypes {
    /// Whether to write only the state types, and not the SDK. That is always so for a component file, which has no SDK beside it.
    pub(super) fn are_all(&self, given: &Path) -> bool {
        let is_component = given.extension().is_some_and(|extension| extension == "wasm");
        let is_chosen = self.lang.is_some() || self.out.is_some() || self.namespace.is_some() || self.class.is_some();
        is_chosen || self.module.is_some() || self.ops.json || is_component
    }

    /// Writes the types of the published module, or else of the crate, project, script or component at `given`.
    pub(super) fn write(&self, given: &Path) -> anyhow::Result<()> {
        // Wrong options are refused before the module is built or fetched.
        let files = self.files(folder_of(given), "")?;
        let (schemas, origin, name) = match &self.module {
            Some(module) => {
                let with_inputs = files.iter().any(|(_, language)| *language == Language::Gdscript);
                let (client, path) = (self.ops.client()?, format!("/v1/modules/{}/schema", segment(module)));
                let state = Schema::parse(&client.get::<Value>(&path)?.to_string())?;
                let inputs = with_inputs.then(|| client.get::<Value>(&format!("{path}?inputs=true")));
                let parse = |inputs: Value| InputSchema::parse(&inputs.to_string());
                let inputs = inputs.transpose()?.map(parse).transpose()?;
                let name = module.split_once('@').map_or(module.as_str(), |(name, _)| name);
                (Schemas { state, inputs }, module.clone(), name.to_owned())
            }
            None => {
                let file = match given.is_dir() && Script::at(given).is_none() {
                    true => component_of(given)?,
                    false => given.to_owned(),
                };
                let origin = file.display().to_string();
                let manifest = manifest_of(&file)?;
                let schemas = Schemas::of(&manifest)?.with_context(|| format!("{origin} has no synced state"))?;
                (schemas, origin, manifest.name)
            }
        };
        self.write_files(&schemas, &origin, folder_of(given), &name)
    }

    /// Returns the game's folder for `given` if GDScript is to be written to its default location there.
    pub(super) fn godot_game<'a>(&self, given: &'a Path) -> Option<&'a Path> {
        (self.language() == Some(Language::Gdscript) && self.out.is_none() && !self.ops.json).then(|| folder_of(given))
    }

    /// Writes the state types of the crate in `dir`. Does nothing unless the crate is built and has synced state.
    pub(super) fn write_if_built(&self, dir: &Path) -> anyhow::Result<()> {
        let found = component_of(dir)
            .ok()
            .and_then(|file| Some((manifest_of(&file).ok()?, file)));
        let Some((manifest, file)) = found else { return Ok(()) };
        let Ok(Some(schemas)) = Schemas::of(&manifest) else {
            return Ok(());
        };
        self.write_files(&schemas, &file.display().to_string(), dir, &manifest.name)?;
        renew_classes(dir, &manifest)
    }

    /// Returns the language that the flags select. `--class` alone selects GDScript, the only language that takes that option.
    fn language(&self) -> Option<Language> {
        let by_class = (self.class.is_some() && self.out.is_none()).then_some(Language::Gdscript);
        self.lang.or(by_class)
    }

    fn files(&self, dir: &Path, module: &str) -> Result<Vec<(PathBuf, Language)>, NoLanguage> {
        let file = |language: Language| {
            let file = match godot::project_in(dir).filter(|_| language == Language::Gdscript) {
                Some(project) => match &self.class {
                    Some(class) => project.join(class.file()),
                    None => godot::classes_in(&project, module),
                },
                None => dir.join(types::DIR).join("state").with_extension(language.extension()),
            };
            (file, language)
        };
        let files = match (&self.out, self.language()) {
            (None, None) => vec![file(Language::Ts), file(Language::Rust)],
            (None, Some(language)) => vec![file(language)],
            (Some(out), Some(language)) => vec![(out.clone(), language)],
            (Some(out), None) => {
                let end = out.extension().unwrap_or_default();
                let named = Language::value_variants()
                    .iter()
                    .find(|language| end.eq_ignore_ascii_case(language.extension()));
                vec![(
                    out.clone(),
                    *named.ok_or_else(|| NoLanguage::Ending(out.display().to_string()))?,
                )]
            }
        };
        if self.namespace.is_some() && files.iter().any(|(_, language)| *language != Language::Csharp) {
            return Err(NoLanguage::Namespace);
        }
        if self.class.is_some() && files.iter().any(|(_, language)| *language != Language::Gdscript) {
            return Err(NoLanguage::Class);
        }
        Ok(files)
    }

    fn write_files(&self, schemas: &Schemas, origin: &str, dir: &Path, module: &str) -> anyhow::Result<()> {
        for (file, language) in self.files(dir, module)? {
            let naming = Naming {
                namespace: self.namespace.clone(),
                class: self.class.clone().or_else(|| godot::class_in(&file)),
            };
            let source = source_of(schemas, language, &naming);
            match language {
                Language::Gdscript => godot::write_classes(&file, module, &source)?,
                Language::Ts | Language::Rust | Language::Csharp => script::write(&file, source)?,
            }
            if !self.ops.json {
                say(format!("{} has the types of the state of {origin}", file.display()));
            }
        }
        if self.ops.json {
            say(schemas.state.text());
        }
        Ok(())
    }
}

/// Writes the classes of a module into the game's Godot project, if it has one.
pub(super) fn renew_classes(root: &Path, manifest: &Manifest) -> anyhow::Result<()> {
    if let Some(file) = godot::keep_current(root, manifest)? {
        say(format!(
            "{} has the classes of the state of {}",
            file.display(),
            manifest.name
        ));
    }
    Ok(())
}

fn folder_of(given: &Path) -> &Path {
    if given.is_dir() {
        given
    } else {
        given.parent().unwrap_or(given)
    }
}

/// Returns the path of the component that `rookery build` produces for the crate in `dir`.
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

fn manifest_of(file: &Path) -> anyhow::Result<Manifest> {
    let module = script::engine()?.compile(&script::read_module(script::Mode::Interpreted, file)?);
    let module = module.with_context(|| file.display().to_string())?;
    Ok(module.manifest().clone())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        types: StateTypes,
    }

    #[test]
    fn the_arguments_choose_the_files_and_their_languages() {
        for (line, expected) in [
            ("", r#"[(".rookery/state.ts", Ts), (".rookery/state.rs", Rust)]"#),
            ("--lang csharp", r#"[(".rookery/state.cs", Csharp)]"#),
            ("--lang C# --out a.txt", r#"[("a.txt", Csharp)]"#),
            ("--lang CS --namespace My.game", r#"[(".rookery/state.cs", Csharp)]"#),
            ("--out State.CS", r#"[("State.CS", Csharp)]"#),
            ("--lang godot", r#"[(".rookery/state.gd", Gdscript)]"#),
            ("--out a.gd --class Lobby", r#"[("a.gd", Gdscript)]"#),
            ("--class Lobby", r#"[(".rookery/state.gd", Gdscript)]"#),
            ("--lang ts --class Lobby", "for GDScript only"),
            ("--lang gd --class lobby", "a class is named"),
            ("--lang gd --class RookeryView", "a class is named"),
            ("--out a.txt", "give --lang"),
            ("--out a.ts --namespace Game", "for C# only"),
            ("--namespace Game", "for C# only"),
            ("--lang cs --namespace my-game", "a namespace is"),
        ] {
            let outcome = match Line::try_parse_from(["sdk"].into_iter().chain(line.split_whitespace())) {
                Ok(Line { types }) => types
                    .files(Path::new(""), "race")
                    .map_or_else(|error| error.to_string(), |files| format!("{files:?}")),
                Err(error) => error.to_string(),
            };
            assert!(outcome.contains(expected), "{line}: {outcome}");
        }
    }
}
