//! Replays `clients/transcripts`, which every client must pass. `docs/reference/clients.md` has the format.

mod drawing;
mod inputs;
mod session;
mod state;

use serde_json::Value;

/// Replays every transcript of a folder, and fails with the first wrong step of each. Returns the number of steps.
fn replay_all<R>(folder: &str, begin: fn(&Value) -> R, step: fn(&mut R, &Value) -> Result<(), String>) -> usize {
    let folder = format!("{}/../transcripts/{folder}", env!("CARGO_MANIFEST_DIR"));
    let (mut count, mut failures) = (0, Vec::new());
    for file in std::fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let transcripts: Vec<Value> = serde_json::from_slice(&std::fs::read(file.path()).unwrap()).unwrap();
        for transcript in &transcripts {
            let (mut replay, steps) = (begin(transcript), list(&transcript["steps"]));
            count += steps.len();
            failures.extend(steps.iter().zip(1..).find_map(|(given, number)| {
                let why = step(&mut replay, given).err()?;
                Some(format!(
                    "{:?}, {}, step {number}: {why}",
                    file.file_name(),
                    transcript["name"]
                ))
            }));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    count
}

fn compare(what: &str, got: &Value, expected: &Value) -> Result<(), String> {
    match got == expected {
        true => Ok(()),
        false => Err(format!("{what}\n       got: {got}\n  expected: {expected}")),
    }
}

/// Returns the items of a list, which a transcript leaves out when it is empty.
fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> String {
    value.as_str().unwrap().to_owned()
}

/// Reads `{"$bytes": hex}`.
fn bytes_of(value: &Value) -> Option<Vec<u8>> {
    let hex = value["$bytes"].as_str()?;
    let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    Some((0..hex.len()).step_by(2).map(byte).collect())
}

fn write_bytes(bytes: &[u8]) -> Value {
    let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    serde_json::json!({ "$bytes": hex })
}
