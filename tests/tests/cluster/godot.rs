//! The classes of a game's Godot project follow its module. `scripts/checks/godot` runs them in the engine.

use rookery_tests::harness::{eventually, rookery_binary};
use tokio::process::Command;

use super::trouble::Dev;

const SCRIPT: &str = r#"import { t } from "rookery";
const State = t.struct({ laps: t.int() });
export default class {
  static manifest = { name: "race" };
  static inputs = t.tagged({ drive: t.struct({ gas: t.bool() }) });
  static schema = State;
  state = State.create();
}
"#;

#[tokio::test(flavor = "multi_thread")]
async fn dev_keeps_the_classes_of_a_godot_project_current_and_replaces_no_other_script() {
    let dir = tempfile::tempdir().unwrap();
    let save = |name: &str, text: &str| std::fs::write(dir.path().join(name), text).unwrap();
    let read = |name: &str| std::fs::read_to_string(dir.path().join(name)).unwrap_or_default();
    let classes = "godot/game_state.gd";
    std::fs::create_dir_all(dir.path().join("godot/addons/rookery")).unwrap();
    save("godot/project.godot", "");
    save("match.ts", SCRIPT);
    let mut dev = Dev::start(dir.path());
    let ready = dev.says("rookery ready").await;
    dev.says("import godot/project.godot").await;
    assert!(read(classes).contains("var laps: int:"));

    save("match.ts", &SCRIPT.replace("laps", "topSpeed"));
    eventually("the new field has a property", async || {
        read(classes).contains("var top_speed: int:")
    })
    .await;

    let ops = ready.split(' ').find_map(|word| word.strip_prefix("ops=")).unwrap();
    let mut sdk = Command::new(rookery_binary());
    sdk.args([
        "sdk",
        "--module",
        "race",
        "--out",
        "published.gd",
        "--ops",
        &format!("http://{ops}"),
    ]);
    assert!(sdk.current_dir(dir.path()).status().await.unwrap().success());
    assert!(read("published.gd").contains("static func drive_input(gas: bool)"));

    save(classes, "extends Node\n");
    save("match.ts", SCRIPT);
    dev.says("was not written by `rookery sdk`").await;
    assert_eq!(read(classes), "extends Node\n");
}
