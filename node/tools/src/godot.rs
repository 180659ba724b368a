//! The Godot project in a game's folder `godot`, and the generated classes in it.
//!
//! Invariant: a script that `rookery` has not written is never replaced.

use std::path::{Path, PathBuf};

use anyhow::ensure;
use rookery_runtime::wasm::Manifest;

use crate::script::write;
use crate::state_types::{ClassName, HEAD, Language, Naming, Schemas, source};

pub const DIR: &str = "godot";

/// Returns the folder of a game's Godot project, if it has one.
pub fn project_in(root: &Path) -> Option<PathBuf> {
    Some(root.join(DIR)).filter(|dir| dir.join("project.godot").is_file())
}

/// Returns the line that says how to open a game's Godot project, if it has one.
pub fn how_to_open(root: &Path) -> Option<String> {
    let dir = project_in(root)?;
    let dir = dir.strip_prefix(".").unwrap_or(&dir).display();
    Some(format!(
        "godot: import {dir}/project.godot in the editor and press F5, or run `godot --editor --path {dir}`"
    ))
}

/// Writes the classes of a module into the game's Godot project. Returns their file, or none without a project or synced state.
pub fn keep_current(root: &Path, manifest: &Manifest) -> anyhow::Result<Option<PathBuf>> {
    let Some(dir) = project_in(root) else { return Ok(None) };
    let Some(schemas) = Schemas::of(manifest)? else {
        return Ok(None);
    };
    let file = dir.join(ClassName::default().file());
    // The project's scripts use the name that `--class` has given the file.
    let there = std::fs::read_to_string(&file).unwrap_or_default();
    let class = there
        .lines()
        .find_map(|line| line.strip_prefix("class_name ")?.parse().ok());
    let naming = Naming {
        class,
        ..Naming::default()
    };
    write_classes(&file, &source(&schemas, Language::Gdscript, &naming))?;
    Ok(Some(file))
}

/// Writes generated classes, unless the file is somebody's own script.
pub fn write_classes(file: &Path, source: &str) -> anyhow::Result<()> {
    let there = std::fs::read(file).unwrap_or_default();
    let there = String::from_utf8_lossy(&there);
    ensure!(
        there.trim().is_empty() || there.lines().take(3).any(|line| line.ends_with(HEAD)),
        "{} was not written by `rookery sdk`, and stays as it is; rename it, or choose another file with `rookery sdk --out`",
        file.display()
    );
    write(file, source)
}
