use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use rand::{RngExt, SeedableRng};
use rookery_protocol::MatchId;
use rookery_runtime::matches::event::{EndReason, Event};
use rookery_runtime::matches::machine::{Applied, Match};
use rookery_runtime::wasm::{Engine, EngineConfig, Module};

use super::*;

const ARENA: &[u8] = include_bytes!("../../../../../examples/arena/arena.wasm");

fn arena() -> Module {
    Engine::new(EngineConfig::default()).unwrap().compile(ARENA).unwrap()
}

/// A simulated owner of a recorded match, which produces the pieces of the recording.
struct Owner {
    game: Match,
    epoch: u64,
}

impl Owner {
    fn start(module: &Module) -> Self {
        let mut game = Match::create(module, StartRecord::new(MatchId::from_u128(5), module, 7, 0)).unwrap();
        game.keep_history();
        game.begin_recording();
        game.apply(0, Event::Start, &mut Applied::default());
        Self { game, epoch: 1 }
    }

    /// The next owner, which continues from this moment.
    fn successor(&mut self, incarnation: u32) -> Self {
        let (part, image) = (self.game.part().clone(), self.game.image(None).unwrap());
        let mut game = Match::from_base(self.game.module(), part.resumed(incarnation, 0), Some(image)).unwrap();
        game.begin_recording();
        let epoch = self.epoch + 1;
        Self { game, epoch }
    }

    fn tick(&mut self, count: u64) -> &mut Self {
        for _ in 0..count {
            // Each owner has its own pace, so their events differ.
            let elapsed_ms = 10 + self.epoch as u32;
            let at_ms = self.game.part().now_ms() + u64::from(elapsed_ms);
            self.game
                .apply(at_ms, Event::Tick { elapsed_ms }, &mut Applied::default());
        }
        self
    }

    fn end(&mut self) -> &mut Self {
        let reason = EndReason::Operator;
        self.game.apply(0, Event::End { reason }, &mut Applied::default());
        self
    }

    fn cut(&mut self) -> Vec<Arc<Piece>> {
        let pieces = self.game.cut_piece().into_iter();
        let stored = pieces.map(|piece| Recording::decode(&piece.record().encode()).unwrap());
        stored.map(|piece| Piece::read(piece, self.epoch).unwrap()).collect()
    }
}

/// Replays every chapter, and returns the last state hash.
fn replay(whole: &WholeRecording, module: &Module) -> Option<Digest> {
    let play = |chapter: &Chapter| {
        let mut playback = chapter.recording().play_on(module).unwrap();
        while let Some(played) = playback.next(&mut Applied::default()) {
            played.unwrap();
        }
        assert_eq!(playback.game().part().event_no(), chapter.last());
        playback.finish().unwrap()
    };
    whole.chapters().iter().map(play).collect::<Vec<_>>().pop()?
}

#[test]
fn pieces_of_owners_that_overlap_and_repeat_give_the_match_as_it_went_on() {
    let module = arena();
    for seed in 0..30 {
        let mut chance = rand::rngs::StdRng::seed_from_u64(seed);
        let (mut owner, mut written, mut late) = (Owner::start(&module), Vec::new(), Vec::new());
        for _ in 0..30 {
            owner.tick(chance.random_range(0..5));
            match chance.random_range(0..5) {
                0 => {
                    owner
                        .game
                        .note_event_time(Duration::from_secs(chance.random_range(0..10)));
                    owner.game.renew_base();
                }
                // The deposed owner plays on for a while, and may write after its successor.
                1 => {
                    let next = owner.successor(0);
                    let last = owner.tick(chance.random_range(0..5)).cut();
                    (if chance.random() { &mut late } else { &mut written }).extend(last);
                    owner = next;
                }
                2 => {
                    let batch = owner.cut();
                    written.extend(batch.iter().chain(&batch).cloned());
                }
                _ => written.extend(owner.cut()),
            }
        }
        written.extend(owner.end().cut());
        let whole = WholeRecording::of(written.into_iter().chain(late));
        let last = owner.game.part().event_no();
        assert_eq!((whole.span(), whole.gaps()), ((1, last), vec![]), "seed {seed}");
        let from = chance.random_range(1..=last);
        assert!(
            whole.records(from).map(|(_, record)| record.no).eq(from..=last),
            "seed {seed}"
        );
        assert_eq!(replay(&whole, &module), owner.game.state_hash(), "seed {seed}");
    }
}

#[test]
fn what_is_missing_or_was_undone_is_a_gap() {
    let module = arena();
    let gap = |after, next, undone| Gap { after, next, undone };
    let mut first = Owner::start(&module);
    let (start, lost, orphan) = (first.tick(4).cut(), first.tick(5).cut(), first.tick(5).cut());
    let mut second = first.successor(0);
    let moved = second.tick(5).cut();
    let mut third = second.successor(1);
    let (undone, restored) = (second.tick(3).cut(), third.tick(5).cut());
    let whole = |parts: &[&Vec<Arc<Piece>>]| WholeRecording::of(parts.iter().flat_map(|part| part.iter().cloned()));

    let holed = whole(&[&start, &orphan, &moved, &undone, &restored]);
    let expected = [gap(5, Some(16), None), gap(20, Some(21), Some(3)), gap(25, None, None)];
    assert_eq!(holed.gaps(), expected);
    assert_eq!(
        [5, 6, 15, 16, 25, 26].map(|event| holed.chapter_of(event)),
        [Some(0), None, None, Some(1), Some(2), None]
    );
    assert_eq!(holed.records(6).next().unwrap().1.no, 16);
    assert_eq!(replay(&holed, &module), third.game.state_hash());
    assert_eq!(whole(&[&lost, &moved]).gaps()[0], gap(0, Some(16), None));
}

#[test]
fn a_long_match_has_chapters_of_bounded_time_and_its_file_is_read_as_it_was_written() {
    let module = arena();
    let mut owner = Owner::start(&module);
    for _ in 0..12 {
        owner.tick(10).game.note_event_time(Duration::from_secs(5));
        owner.game.renew_base();
    }
    let whole = WholeRecording::of(owner.end().cut());
    assert_eq!(whole.chapters().len(), 13);
    let components = BTreeMap::from([(module.digest(), Bytes::from_static(b"the component"))]);
    let file = RecordingFile { whole, components }.encode();
    let read = RecordingFile::decode(file.clone()).unwrap();
    assert_eq!(read.components[&module.digest()], "the component");
    assert_eq!(replay(&read.whole, &module), owner.game.state_hash());
    for at in (0..40).chain((40..file.len()).step_by(file.len() / 20)) {
        let mut flipped = file.to_vec();
        flipped[at] ^= 1;
        assert!(RecordingFile::decode(flipped.into()).is_err(), "byte {at}");
        assert!(RecordingFile::decode(file.slice(..at)).is_err(), "{at} bytes");
    }
}
