//! Runs the short form of `scripts/chaos launch`, whose code is in `tests/launch`. It checks the data in the database, but no timings.

use std::process::Command;

use rookery_tests::harness::rookery_binary;

use super::released::Released;

fn node() -> Command {
    let mut command = Command::new("node");
    command.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/launch"));
    command
}

#[test]
#[ignore = "needs released, PostgreSQL, node"]
fn a_short_launch_day_keeps_the_books() {
    let logs = concat!(env!("CARGO_TARGET_TMPDIR"), "/launch");
    // The nodes append to their logs.
    let _ = std::fs::remove_dir_all(logs);
    let mut command = node();
    command.args(["launch.mjs", "--short", "--seed", "1", "--logs", logs]);
    command.arg("--released").arg(Released::find().program());
    command.arg("--binary").arg(rookery_binary());
    assert!(command.status().expect("Node.js is installed").success());
}

#[test]
#[ignore = "needs node"]
fn each_check_of_a_launch_day_fails_on_its_fault() {
    let status = node().args(["--test", "judge.test.mjs"]).status();
    assert!(status.expect("Node.js is installed").success());
}
