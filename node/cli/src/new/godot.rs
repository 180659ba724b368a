//! Writes the files that `rookery new --client godot` adds to the template `realtime`, and the Godot add-on. `build.rs` lists both.

use std::path::Path;

use anyhow::Context;
use rookery_tools::console::say;
use rookery_tools::godot::{ADD_ON_DIR, DIR, keep_current, project_in};
use rookery_tools::script::{self, write};

use super::project::NAME;

/// The files that a Godot client adds to the template, as pairs of path in the game's project and text.
const OVERLAY: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/godot_template.rs"));

/// The files of the Godot add-on, as pairs of path in [`ADD_ON_DIR`] and text.
const ADD_ON: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/godot_add_on.rs"));

/// Adds the Godot project to a new game.
pub(super) fn create(dir: &Path, name: &str) -> anyhow::Result<()> {
    for (path, text) in OVERLAY {
        let text = text.replace(NAME, name);
        match *path {
            "README.md" => append(&dir.join(path), &format!("\n{text}"))?,
            _ => write(&dir.join(path), text)?,
        }
    }
    append(&dir.join(".gitignore"), ".godot/\n")?;
    write_add_on(&dir.join(DIR).join(ADD_ON_DIR))?;
    let module = script::engine()?.compile(&script::read_module(script::Mode::Interpreted, dir)?)?;
    keep_current(dir, module.manifest()).map(drop)
}

/// Installs the add-on in a game's Godot project if it is missing. An existing add-on is left alone, because it may have been edited.
pub(super) fn add_missing_add_on(root: &Path) -> anyhow::Result<()> {
    let dir = project_in(root).map(|project| project.join(ADD_ON_DIR));
    if let Some(dir) = dir.filter(|dir| dir.symlink_metadata().is_err()) {
        write_add_on(&dir)?;
        let version = env!("CARGO_PKG_VERSION");
        say(format!(
            "{} was missing, and is now the add-on of rookery {version}",
            dir.display()
        ));
    }
    Ok(())
}

fn write_add_on(dir: &Path) -> anyhow::Result<()> {
    ADD_ON.iter().try_for_each(|(path, text)| write(&dir.join(path), text))
}

fn append(file: &Path, text: &str) -> anyhow::Result<()> {
    let before = std::fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))?;
    write(file, before + text)
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;
    use std::process::ExitCode;

    use super::*;

    fn run(line: &[&str]) -> ExitCode {
        crate::run(["rookery"].iter().chain(line).map(Into::into))
    }

    const LOBBY: &str = "import { t } from 'rookery'; const State = t.struct({ open: t.int() });
        export default class { static manifest = { name: 'lobby' }; static schema = State; state = State.create(); }";

    fn new_game() -> (tempfile::TempDir, PathBuf) {
        let dir = tempfile::tempdir().unwrap();
        let game = dir.path().join("laps");
        assert_eq!(
            run(&["new", game.to_str().unwrap(), "--client", "godot"]),
            ExitCode::SUCCESS
        );
        (dir, game)
    }

    fn read(file: PathBuf) -> String {
        std::fs::read_to_string(file).unwrap()
    }

    #[test]
    fn a_game_for_godot_has_the_race_the_project_the_add_on_and_its_classes() {
        let (_dir, game) = new_game();
        assert!(game.join("shared/driving.ts").is_file());
        assert!(read(game.join("godot/project.godot")).contains("laps"));
        assert!(read(game.join("godot/addons/rookery/view.gd")).contains("class_name RookeryView"));
        assert!(game.join("godot/addons/rookery/view.gd.uid").is_file());
        assert!(read(game.join(".gitignore")).ends_with("/*.wasm\n.godot/\n"));
        let readme = read(game.join("README.md"));
        assert!(readme.starts_with("# laps\n") && readme.contains("Godot"), "{readme}");
        let classes = read(game.join("godot/game_state.gd"));
        assert!(classes.contains("static func drive_input(turn: float, gas: bool) -> Dictionary:"));
        assert!(
            !OVERLAY
                .iter()
                .any(|(path, _)| path.contains(".godot/") || path.contains("addons/"))
        );
    }

    #[test]
    fn a_game_for_godot_is_refused_in_rust_and_with_another_template() {
        let dir = tempfile::tempdir().unwrap();
        let game = dir.path().join("laps");
        for other in [["--lang", "rust"], ["--template", "arena"], ["--template", "zone"]] {
            let line = [&["new", game.to_str().unwrap(), "--client", "godot"][..], &other].concat();
            assert_eq!(run(&line), ExitCode::from(crate::EXIT_USAGE), "{other:?}");
            assert!(!game.exists());
        }
    }

    #[test]
    fn each_module_renews_only_its_own_classes() {
        let (_dir, game) = new_game();
        let sdk = |path: &Path, more: &[&str]| {
            let line = [&["sdk", path.to_str().unwrap()][..], more].concat();
            assert_eq!(run(&line), ExitCode::SUCCESS);
        };
        let (lobby, default) = (game.join("lobby.ts"), game.join("godot/game_state.gd"));
        write(&lobby, LOBBY).unwrap();
        std::fs::remove_file(&default).unwrap();
        sdk(&lobby, &["--class", "LobbyState"]);
        sdk(&game, &[]);
        assert!(read(game.join("godot/lobby_state.gd")).contains("var open: int:"));

        std::fs::remove_file(&default).unwrap();
        sdk(&game, &["--class", "Race"]);
        let state = read(game.join("shared/state.ts")).replace("wins:", "fuel: t.int(), wins:");
        write(&game.join("shared/state.ts"), state).unwrap();
        sdk(&game, &[]);
        assert!(read(game.join("godot/race.gd")).contains("var fuel: int:"));
        assert!(!default.exists());
    }

    #[test]
    fn sdk_renews_the_classes_and_a_missing_add_on_but_replaces_nothing_of_the_author() {
        let (_dir, game) = new_game();
        let sdk = |more: &[&str]| run(&[&["sdk", game.to_str().unwrap()][..], more].concat());
        let (classes, view) = (
            game.join("godot/game_state.gd"),
            game.join("godot/addons/rookery/view.gd"),
        );

        assert_eq!(
            sdk(&["--class", "Race", "--out", classes.to_str().unwrap()]),
            ExitCode::SUCCESS
        );
        let state = read(game.join("shared/state.ts")).replace("wins:", "topSpeed: t.int(), wins:");
        write(&game.join("shared/state.ts"), state).unwrap();
        assert_eq!(sdk(&[]), ExitCode::SUCCESS);
        let renewed = read(classes.clone());
        assert!(renewed.contains("class_name Race\n") && renewed.contains("var top_speed: int:"));

        let lobby = game.join("lobby.ts");
        write(&lobby, LOBBY).unwrap();
        assert_eq!(run(&["sdk", lobby.to_str().unwrap()]), ExitCode::SUCCESS);
        assert_eq!(read(classes.clone()), renewed, "another module keeps out of them");

        std::fs::remove_dir_all(game.join("godot/addons")).unwrap();
        assert_eq!(sdk(&[]), ExitCode::SUCCESS);
        assert!(!view.exists(), "the project may use the C# client");
        assert_eq!(sdk(&["--lang", "gd"]), ExitCode::SUCCESS);
        assert!(view.is_file());
        assert_eq!(read(classes.clone()), renewed);

        write(&view, "edited").unwrap();
        write(&classes, "extends Node\n").unwrap();
        assert_eq!(sdk(&[]), ExitCode::FAILURE);
        assert_eq!(sdk(&["--lang", "gd"]), ExitCode::FAILURE);
        assert_eq!(sdk(&["--class", "LobbyState"]), ExitCode::SUCCESS);
        write(
            &game.join("shared/state.ts"),
            read(game.join("shared/state.ts")).replace("topSpeed", "fuel"),
        )
        .unwrap();
        assert_eq!(sdk(&[]), ExitCode::SUCCESS);
        assert!(read(game.join("godot/lobby_state.gd")).contains("var fuel: int:"));
        assert!(read(game.join("godot/lobby_state.gd")).contains("class_name LobbyState\n"));
        assert_eq!((read(classes), read(view)), ("extends Node\n".into(), "edited".into()));
    }
}
