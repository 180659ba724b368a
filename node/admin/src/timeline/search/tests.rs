use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rookery_hosting::recordings::whole::Piece;
use rookery_protocol::MatchId;
use rookery_protocol::trap::TrapKind;
use rookery_runtime::matches::event::Record;
use rookery_runtime::matches::journal::Journal;
use rookery_runtime::matches::machine::{Applied, Match};
use rookery_runtime::matches::part::StartRecord;
use rookery_runtime::matches::recording::Recording;
use rookery_runtime::wasm::{Engine, EngineConfig};
use rookery_state::steps::{EXCEPT_KEY, HZ_KEY};

use super::*;

const RUN: &str = r#"{"type":"run"}"#;
const SAY: &str = r#"{"type":"say","text":"Well \"played\""}"#;

/// Returns a recording to use as the starting snapshot of chapters. Its content does not matter, since nothing is replayed.
fn base() -> Recording {
    let component = include_bytes!("../../../../../examples/arena/arena.wasm");
    let module = Engine::new(EngineConfig::default())
        .unwrap()
        .compile(component)
        .unwrap();
    let mut game = Match::create(&module, StartRecord::new(MatchId::from_u128(5), &module, 7, 0)).unwrap();
    game.keep_history();
    game.begin_recording();
    game.apply(0, Event::Start, &mut Applied::default());
    game.cut_piece().into_iter().next().unwrap().record()
}

fn input(seat: u32, data: &'static str) -> Event {
    Event::Message {
        seat,
        n: 0,
        data: data.into(),
    }
}

/// Generates a recording with chapters of various lengths and gaps between some of them. Also returns all its records.
fn recording(base: &Recording, chance: &mut StdRng) -> (WholeRecording, Vec<Record>) {
    let (mut pieces, mut all, mut record) = (Vec::new(), Vec::new(), Record::default());
    for len in [
        chance.random_range(1..50),
        WINDOW_LEN + chance.random_range(0..3),
        1,
        300,
    ] {
        record.no += chance.random_range(0..2) * 700;
        let mut journal = Journal::after(record.no, record.at_ms);
        for _ in 0..len {
            record.no += 1;
            record.at_ms += chance.random_range(0..2) * 16;
            record.event = match chance.random_range(0..20) {
                0 => input(chance.random_range(1..3), SAY),
                1..10 => input(chance.random_range(1..3), RUN),
                _ => Event::Tick { elapsed_ms: 16 },
            };
            record.outcome = if chance.random_bool(0.01) {
                Outcome::Trapped(TrapKind::Trap)
            } else {
                Outcome::Applied
            };
            journal.push(&record, 0);
            all.push(record.clone());
        }
        pieces.push(
            Piece::read(
                Recording {
                    journal: journal.encode().into(),
                    ..base.clone()
                },
                1,
            )
            .unwrap(),
        );
    }
    (WholeRecording::of(pieces), all)
}

#[test]
fn pages_in_both_directions_have_each_wanted_event_once_and_a_time_finds_its_event() {
    fn says(record: &Record) -> bool {
        [1, 2].map(|seat| input(seat, SAY)).contains(&record.event)
    }
    type Wanted = fn(&Record) -> bool;
    let cases: [(&str, Wanted); 5] = [
        ("{}", |_| true),
        (r#"{"text": "WELL \"play"}"#, says),
        (r#"{"text": "run", "seat": 2}"#, |record| record.event == input(2, RUN)),
        (r#"{"kinds": "join, tick"}"#, |record| record.event.input().is_none()),
        (r#"{"skip_steps": true}"#, |record| {
            says(record) || record.outcome != Outcome::Applied
        }),
    ];
    let extra = [(HZ_KEY, "60"), (EXCEPT_KEY, r#"["say"]"#)].map(|(key, value)| (key.into(), value.into()));
    let (base, mask) = (base(), &Mask::default());
    let paces = &Paces::from([(
        base.digest().unwrap(),
        StepRule::of_manifest(&extra, 60).unwrap().unwrap(),
    )]);
    for seed in 0..20 {
        let mut chance = StdRng::seed_from_u64(seed);
        let (whole, all) = &recording(&base, &mut chance);
        let (filters, is_wanted) = cases[seed as usize % cases.len()];
        let mut request: SearchRequest = serde_json::from_str(filters).unwrap();
        request.backwards = seed % 2 == 1;
        let mut found = Vec::new();
        loop {
            let left = std::cell::Cell::new(chance.random_range(0..2 * WINDOW_LEN as i64));
            let search = Search {
                whole,
                mask,
                paces,
                request: &request,
            };
            let (events, next) = search.run(chance.random_range(1..5_000), || left.replace(left.get() - 1) <= 0);
            found.extend(events.iter().map(|event| event.event));
            request.from = next;
            if next.is_none() {
                break;
            }
        }
        if request.backwards {
            found.reverse();
        }
        let wanted = all.iter().filter(|record| is_wanted(record)).map(|record| record.no);
        assert!(wanted.eq(found), "seed {seed}: {request:?}");
        for at_ms in [0, chance.random_range(0..500), chance.random_range(0..40_000), u64::MAX] {
            let last = all.iter().rfind(|record| record.at_ms <= at_ms).unwrap_or(&all[0]);
            assert_eq!(event_at(whole, at_ms), last.no, "seed {seed}, at {at_ms}");
        }
    }
}
