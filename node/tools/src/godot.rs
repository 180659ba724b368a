//! The Godot project in a game's folder `godot`, and the generated classes in it.
//!
//! Invariant: a script that `rookery` has not written is never replaced.

use std::path::{Path, PathBuf};

use anyhow::ensure;
use rookery_runtime::wasm::Manifest;

use crate::script::write;
use crate::state_types::{ClassName, HEAD, Language, Naming, Schemas, source_of};

pub const DIR: &str = "godot";
pub const ADD_ON_DIR: &str = "addons/rookery";

/// The prefix of the line that names the module in a generated GDScript file.
const MODULE: &str = "# Module: ";

/// Returns the folder of a game's Godot project, if it has one.
pub fn project_in(root: &Path) -> Option<PathBuf> {
    Some(root.join(DIR)).filter(|dir| dir.join("project.godot").is_file())
}

/// Returns the line that says how to open a game's Godot project, if it has one.
pub(crate) fn how_to_open(root: &Path) -> Option<String> {
    let dir = project_in(root)?;
    let dir = dir.strip_prefix(".").unwrap_or(&dir).display();
    Some(format!(
        "godot: import {dir}/project.godot in the editor and press F5, or run `godot --editor --path {dir}`"
    ))
}

/// Writes a module's generated classes into the game's Godot project, and returns the file's path. `None` if the project lacks the Rookery
/// add-on, or the module has no synced state.
pub fn keep_current(root: &Path, manifest: &Manifest) -> anyhow::Result<Option<PathBuf>> {
    // A project without the add-on may use the C# client.
    let Some(dir) = project_in(root).filter(|dir| dir.join(ADD_ON_DIR).is_dir()) else {
        return Ok(None);
    };
    let Some(schemas) = Schemas::of(manifest)? else {
        return Ok(None);
    };
    let file = classes_in(&dir, &manifest.name);
    let naming = Naming {
        class: class_in(&file),
        ..Naming::default()
    };
    write_classes(&file, &manifest.name, &source_of(&schemas, Language::Gdscript, &naming))?;
    Ok(Some(file))
}

/// Returns the file of a module's classes: the only one in the project's folder that names the module, or else `game_state.gd`.
pub fn classes_in(project: &Path, module: &str) -> PathBuf {
    let files = std::fs::read_dir(project).into_iter().flatten().flatten();
    let scripts = files
        .map(|entry| entry.path())
        .filter(|file| file.extension().is_some_and(|end| end == "gd"));
    let is_own =
        |text: String| is_generated(&text) && text.lines().any(|line| line.strip_prefix(MODULE) == Some(module));
    let generated: Vec<PathBuf> = scripts.filter(|file| is_own(text_of(file))).collect();
    <[PathBuf; 1]>::try_from(generated).map_or_else(|_| project.join(ClassName::default().file()), |[only]| only)
}

/// Returns the name that `--class` has given to a generated file. The project's scripts use it, so it is kept.
pub fn class_in(file: &Path) -> Option<ClassName> {
    let there = std::fs::read_to_string(file).ok()?;
    there
        .lines()
        .find_map(|line| line.strip_prefix("class_name ")?.parse().ok())
}

/// Writes generated classes to `file`. Fails if the file is a script that `rookery sdk` did not generate.
pub fn write_classes(file: &Path, module: &str, source: &str) -> anyhow::Result<()> {
    let there = text_of(file);
    ensure!(
        there.trim().is_empty() || is_generated(&there),
        "{} was not written by `rookery sdk`, and stays as it is; give the classes another name with `rookery sdk --class NAME`",
        file.display()
    );
    write(file, source.replacen(HEAD, &format!("{HEAD}\n{MODULE}{module}"), 1))
}

fn text_of(file: &Path) -> String {
    String::from_utf8_lossy(&std::fs::read(file).unwrap_or_default()).into_owned()
}

fn is_generated(script: &str) -> bool {
    script.lines().take(3).any(|line| line.ends_with(HEAD))
}
