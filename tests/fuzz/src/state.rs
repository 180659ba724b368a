//! Fuzz targets for synced state: the frames that clients and nodes read, and the rows, steps and snapshots behind them. An input is a
//! series of pieces, each with a two-byte length prefix.

use std::sync::Arc;

use rookery_state::wire::{ClientFrame, Frame, Kind};
use rookery_state::{Mirror, Puts, Replica, Schema, Sight, Viewer};
use serde_json::Value;

const GOLDEN: &str = include_str!("../../../protocol/state/tests/golden/frames.jsonl");

/// The first byte of a fuzz input piece that holds a snapshot, for [`replica`]. Any other first byte writes rows to the table with that
/// number.
const SNAPSHOT: u8 = 0xff;
const STEP: u8 = 0xfe;
const COMMIT: u8 = 0xfd;

pub(super) fn pieces(mut input: &[u8]) -> impl Iterator<Item = &[u8]> {
    let next = std::iter::from_fn(move || {
        let (len, rest) = input.split_first_chunk()?;
        let (piece, rest) = rest.split_at(usize::from(u16::from_le_bytes(*len)).min(rest.len()));
        input = rest;
        Some(piece)
    });
    next.take(32)
}

pub(super) fn joined(pieces: &[Vec<u8>]) -> Vec<u8> {
    let with_length = |piece: &Vec<u8>| [&(piece.len() as u16).to_le_bytes()[..], piece].concat();
    pieces.iter().flat_map(with_length).collect()
}

fn golden_frames() -> Vec<Vec<u8>> {
    let lines = GOLDEN
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).expect("it is JSON"));
    let frames =
        lines.flat_map(|line| serde_json::from_value::<Vec<String>>(line["frames"].clone()).expect("they are texts"));
    let byte = |hex: &str, at: usize| u8::from_str_radix(&hex[at..at + 2], 16).expect("it is hex");
    frames
        .map(|hex| (0..hex.len()).step_by(2).map(|at| byte(&hex, at)).collect())
        .collect()
}

pub(super) fn frames(input: &[u8]) {
    let mut mirror: Option<Mirror> = None;
    for piece in pieces(input) {
        if let Ok(frame) = ClientFrame::read(piece) {
            assert_eq!(ClientFrame::read(&frame.encode()), Ok(frame));
        }
        let Ok(frame) = Frame::read(piece) else { continue };
        match (frame.kind, &mut mirror) {
            (Some(Kind::Schema), _) => {
                if let Some(schema) = frame
                    .schema()
                    .ok()
                    .and_then(|(_, text)| Schema::parse(text).ok())
                    .map(Arc::new)
                {
                    (mirror.get_or_insert_with(|| Mirror::new(schema.clone()))).set_schema(schema);
                }
            }
            (Some(kind), Some(mirror)) => drop(mirror.apply(kind, frame.body)),
            _ => {}
        }
    }
    drop(mirror.map(|mirror| mirror.value()));
}

pub(super) fn frames_seeds() -> Vec<Vec<u8>> {
    let frames = golden_frames();
    vec![joined(&frames[..8]), joined(&[b"\xc1\x13\x10\xac\x02\x05{}".to_vec()])]
}

/// Fuzzes a replica: whatever rows are written, a gateway must be able to follow the step, and a client to apply its frame.
pub(super) fn replica(input: &[u8]) {
    let mut pieces = pieces(input).filter_map(<[u8]>::split_first);
    let Some((&SNAPSHOT, snapshot)) = pieces.next() else {
        return;
    };
    let Ok(mut owner) = Replica::from_snapshot(snapshot) else {
        return;
    };
    let (mut gateway, mut sight, mut puts) = (owner.clone(), Sight::default(), Puts::default());
    let mut clients = [1, 2].map(|seat| (Viewer::new(seat, 0), Mirror::new(owner.schema().clone())));
    let mut is_honest = true;
    for (round, (kind, bytes)) in (1..).zip(pieces) {
        match *kind {
            STEP if gateway.follow(bytes).is_err() => return,
            STEP => is_honest = false,
            COMMIT if is_honest => {
                let moment = (owner.seq() % 1_000 + 1, owner.at_ms() % 1_000_000 + 50);
                let step = owner.commit(&puts, [(1, round), (2, 0)].into_iter(), moment, &mut Vec::new());
                puts.clear();
                puts.allow_patches();
                // A snapshot may hold more than the limits allow.
                if step.is_some_and(|step| gateway.follow(&step).is_err()) {
                    return assert!(owner.bytes() > rookery_state::BYTES_MAX);
                }
                (0..4).for_each(|table| drop(owner.past(table, &[1, 0, 0, 0], 70.0, 20)));
            }
            table => puts.put(table.into(), bytes.to_vec()),
        }
        for (viewer, mirror) in &mut clients {
            if let Some(frame) = viewer.frame(&gateway, &mut sight) {
                let frame = Frame::read(frame).expect("it was just written");
                let applied = mirror.apply(frame.kind.expect("it was just written"), frame.body);
                assert!(applied.is_ok(), "{applied:?}");
            }
        }
    }
}

pub(super) fn replica_seeds() -> Vec<Vec<u8>> {
    let frames = golden_frames();
    let (_, schema) = Frame::read(&frames[0])
        .and_then(|frame| frame.schema())
        .expect("a schema is first");
    let mut owner = Replica::new(Arc::new(Schema::parse(schema).expect("it is valid")));
    let snapshot = [&[SNAPSHOT][..], &owner.snapshot()].concat();
    let put =
        |table: u8, words: &[u32]| [vec![table], words.iter().flat_map(|word| word.to_le_bytes()).collect()].concat();
    let cars = |x: u32| put(1, &[2, 1, x, 16, 1, 0, 0, 0, 2, 32, x, 2, 9, 0, 0]);
    let (hand, food, viewers) = (
        put(2, &[1, 0, 0, 7]),
        put(5, &[1, 4, 16, 16]),
        put(11, &[1, 2, 0, 0, 0, 0, 0, 0, 1, 1, 0, 0]),
    );
    let mut puts = Puts::default();
    puts.put(1, cars(5)[1..].to_vec());
    let step = owner.commit(&puts, [(1, 0)].into_iter(), (1, 50), &mut Vec::new());
    let step = [vec![STEP], step.expect("it is the first")].concat();
    let commit = vec![COMMIT];
    vec![
        joined(&[snapshot.clone(), step]),
        joined(&[
            snapshot,
            cars(0),
            hand,
            food,
            commit.clone(),
            cars(9),
            viewers,
            commit.clone(),
            cars(99_999),
            commit,
        ]),
    ]
}
