//! Writes a transcript of one sequencer's calls and results in a seeded run. The TypeScript client's sequencer must reproduce it.

use bytes::Bytes;
use rookery_datagrams::Transport;
use rookery_datagrams::simulation::{CLIENT, Call, Connection, Weather};
use serde_json::{Value, json};

use super::order::play;

/// Bytes in hexadecimal. `(40)` stands for 40 times the letter x.
fn text(bytes: &Bytes) -> String {
    let runs = bytes.chunk_by(|a, b| a == b).map(|run| match run {
        [b'x', _, ..] => format!("({})", run.len()),
        _ => run.iter().map(|byte| format!("{byte:02x}")).collect(),
    });
    runs.collect()
}

fn line((at_ms, call): &(u64, Call)) -> Value {
    let texts = |all: &[Bytes]| all.iter().map(text).collect::<Vec<_>>();
    match call {
        Call::Push(frame) => json!([at_ms, "push", text(frame)]),
        Call::Datagram { bytes, delivered } => json!([at_ms, "datagram", text(bytes), texts(delivered)]),
        Call::Socket { bytes, delivered } => json!([at_ms, "socket", text(bytes), texts(delivered)]),
        Call::Flush {
            sent,
            wake_ms,
            transport,
        } => {
            let is_working = *transport == Transport::Datagrams;
            json!([
                at_ms,
                "flush",
                texts(&sent.socket),
                texts(&sent.datagrams),
                wake_ms,
                is_working
            ])
        }
    }
}

#[test]
fn the_transcript_for_other_clients_is_up_to_date() {
    let mut connection = Connection::new(3, 0, Weather::default());
    play(&mut connection, 10, 100);
    // Long enough for loss and fall-backs to be forgotten.
    connection.weather = Weather::default();
    connection.run_until(60_000);
    play(&mut connection, 20, 250);
    assert!(connection.ends[CLIENT].sequencer.take_counts().fallbacks > 2);
    let lines: String = connection.ends[CLIENT]
        .calls
        .iter()
        .map(|call| format!("{}\n", line(call)))
        .collect();
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/sequencer.jsonl");
    if std::env::var_os("ROOKERY_WRITE_GOLDEN").is_some() {
        std::fs::write(path, &lines).unwrap();
    }
    let is_same = std::fs::read_to_string(path).unwrap() == lines;
    assert!(
        is_same,
        "the rules have changed: run with ROOKERY_WRITE_GOLDEN=1, and have the TypeScript client follow"
    );
}
