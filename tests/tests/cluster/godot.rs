//! Tests `rookery dev` with a Godot project. `scripts/checks/godot` runs the engine itself.

use std::time::Duration;

use rookery_tests::harness::{bundled, eventually, free_ports, rookery_binary, until_within};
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

#[tokio::test(flavor = "multi_thread")]
async fn a_player_who_connects_while_dev_starts_finds_the_module() {
    for (file, content, name) in [
        ("match.ts", SCRIPT.as_bytes(), "race"),
        ("echo.wasm", bundled("echo"), "echo"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(file), content).unwrap();
        let port = free_ports(5)[0];
        let _dev = Dev::start_at(dir.path(), file, port);
        let (url, request) = (format!("ws://127.0.0.1:{port}"), format!("match.create module={name}"));
        let said = until_within(Duration::from_secs(120), "a session opens", async || {
            let mut call = Command::new(rookery_binary());
            call.args(["call", "--within", "60s", "--url", &url, &request]);
            let said = String::from_utf8(call.output().await.unwrap().stdout).unwrap();
            said.contains("session.opened").then_some(said)
        })
        .await;
        assert!(said.contains("match.created"), "{file}: {said}");
    }
}
