use crate::capacity::Capacity;
use rookery_executor::room::{Room, RoomConfig};
use rookery_ownership::message::Batch;
use rookery_runtime::matches::machine::Match;
use rookery_runtime::matches::part::StartRecord;
use rookery_runtime::wasm::{Engine, EngineConfig};

use super::super::ahead::replay;
use super::*;

const ID: MatchId = MatchId::from_u128(7);

fn life(name: &str) -> NodeLife {
    NodeLife {
        name: name.parse().unwrap(),
        generation: 1,
    }
}

/// A ticking match, and the backup node that holds its replica.
struct Pair {
    room: Room,
    copies: Copies,
    ticks: u64,
}

impl Pair {
    fn new() -> Self {
        let mut bundled = rookery_runtime::examples::BUNDLED.iter();
        let (_, component) = bundled.find(|(name, _)| *name == "ticker").unwrap();
        let module = Engine::new(EngineConfig::default())
            .unwrap()
            .compile(component)
            .unwrap();
        let game = Match::create(&module, StartRecord::new(ID, &module, 1, 0)).unwrap();
        let mut room = Room::new(game, RoomConfig::of_tests(life("owner").name, 1));
        room.start(0, &mut Vec::new()).unwrap();
        room.open(0, &mut Vec::new());
        room.begin_copying();
        room.take_changes(0);
        let image = CopyImage::Received(Box::new(room.capture_room(0).unwrap().encode()));
        let mut pair = Self {
            room,
            copies: Copies::new(life("backup")),
            ticks: 0,
        };
        pair.send(Body::Image { at: 0, image });
        pair.copies.compiled(ID, Some(module));
        pair
    }

    fn send(&mut self, body: Body<Changes, CopyImage>) {
        self.copies
            .receive(ID, life("owner"), ToBackup { epoch: 2, body }, None);
    }

    fn tick(&mut self) {
        let (after, up_to) = (self.ticks, self.ticks + 1);
        self.ticks = up_to;
        self.room.wake(up_to * 50, || true, &mut Vec::new());
        let (_, records) = self.room.take_changes(up_to * 50).expect("a tick is an event");
        self.send(Body::Append(Batch { after, up_to, records }));
    }
}

#[tokio::test]
async fn a_replay_before_the_verdict_has_every_event_that_the_copy_has() {
    let mut pair = Pair::new();
    pair.tick();
    assert!(pair.copies.expect_take_over(&life("other")).is_empty());
    let outdated = pair.copies.expect_take_over(&life("owner"));
    replay(outdated.clone(), &Capacity::new(0), 0, |_, _| false).await;
    assert!(pair.copies.expect_take_over(&life("owner")).is_empty(), "it is there");

    pair.tick();
    assert!(outdated[0].upgrade().is_none());
    let replays = pair.copies.expect_take_over(&life("owner"));
    replay(replays.clone(), &Capacity::new(0), 0, |_, _| false).await;
    let (rebuilt, _room) = replays[0].upgrade().unwrap().take().unwrap();
    assert_eq!(rebuilt.part().event_no(), pair.room.game().part().event_no());
}

#[tokio::test]
async fn a_replay_does_not_begin_after_the_take_over_and_goes_without_one() {
    let mut pair = Pair::new();
    let replays = pair.copies.expect_take_over(&life("owner"));
    let take = || replays[0].upgrade().map(|replay| replay.take().is_some());
    assert_eq!(take(), Some(false));
    replay(replays.clone(), &Capacity::new(0), 0, |_, _| false).await;
    assert_eq!(take(), Some(false));

    for (now_ms, is_kept) in [(AHEAD_FOR_MS - 1, true), (AHEAD_FOR_MS, false)] {
        pair.copies.set_time(now_ms, Holds::ForAll, false);
        pair.copies.compare(&BTreeMap::from([(ID, 2)]));
        assert_eq!(take().is_some(), is_kept);
    }
}
