//! Checks a golden file with the frames that one client gets in a simulation, and its state after each. Decoders in other languages are
//! tested on that file, so a difference is a change of the protocol. `ROOKERY_WRITE_GOLDEN=1` writes it.

use rookery_state::Replica;
use rookery_state::wire::{ClientFrame, Frame, Input};
use serde_json::json;

use super::simulation::Simulation;

const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/frames.jsonl");

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn the_frames_of_a_simulation_are_those_of_the_golden_file() {
    let (mut simulation, mut lines, mut kinds) = (Simulation::new(3), String::new(), [0; 5]);
    for _ in 0..70 {
        simulation.step();
        let client = &simulation.clients[2];
        if let Some(mirror) = client.mirror.as_ref().filter(|_| !client.frames.is_empty()) {
            let frames: Vec<_> = client.frames.iter().map(|frame| hex(frame)).collect();
            lines += &format!(
                "{}\n",
                json!({"frames": frames, "at": mirror.at_ms(), "n": mirror.n(), "state": mirror.value()})
            );
        }
        for frame in &client.frames {
            kinds[Frame::read(frame).unwrap().kind.unwrap() as usize] += 1;
        }
    }
    assert!(kinds.iter().all(|count| *count > 0), "{kinds:?}");
    if std::env::var_os("ROOKERY_WRITE_GOLDEN").is_some() {
        std::fs::write(PATH, &lines).unwrap();
    }
    assert!(
        lines == std::fs::read_to_string(PATH).unwrap(),
        "the frames differ from {PATH}"
    );
}

#[test]
fn a_clients_frames_have_the_bytes_of_the_reference() {
    let input = |seen_ms| Input {
        n: 300,
        seen_ms,
        payload: b"{}",
    };
    let cases = [
        (None, "c11010"),
        (Some(input(None)), "c11110ac027b7d"),
        (Some(input(Some(5))), "c11310ac02057b7d"),
    ];
    for (input, expected) in cases {
        let frame = ClientFrame {
            channel: 2,
            received: 16,
            input,
        };
        assert_eq!(hex(&frame.encode()), expected);
        assert_eq!(ClientFrame::read(&frame.encode()), Ok(frame));
    }
    for wrong in [
        &b"\xc1"[..],
        b"\xc1\x00",
        b"\xc1\x00\x00x",
        b"\xc1\x02\x00\x01",
        b"\xc1\x05\x00\x01",
        b"\xc1\x01\x00",
    ] {
        assert!(ClientFrame::read(wrong).is_err(), "{wrong:?}");
    }
}

/// A snapshot in format version 1 must stay readable, because snapshots are stored in databases and recordings.
#[test]
fn a_stored_snapshot_of_version_1_opens() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/snapshot-1.json");
    if std::env::var_os("ROOKERY_WRITE_GOLDEN").is_some() && !std::path::Path::new(path).exists() {
        let replica = super::past::moved();
        std::fs::write(path, serde_json::to_string(&replica).unwrap() + "\n").unwrap();
    }
    let bytes: Vec<u8> = serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap();
    let stored = Replica::from_snapshot(&bytes).unwrap();
    assert_eq!(stored, super::past::moved());
    assert_eq!(stored.value()["cars"]["7"]["x"], 500.0);
}
