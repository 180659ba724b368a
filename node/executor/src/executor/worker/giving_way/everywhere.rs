//! Tests that a worker can move to a new thread mid-call (give way) at every call site that steps a room, one call site per run.
//!
//! Three matches get the same commands, all in one loop iteration. The move is forced during a step of the middle match. A caller that
//! keeps the other matches' work on its stack takes that work along to the stand-in worker, and the three matches then differ.

use std::collections::BTreeSet;
use std::panic::Location;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rookery_base::metrics::Metrics;
use rookery_protocol::peer::backfill::Reservation;
use rookery_protocol::peer::{Down, Item, Up, UpBody};
use rookery_protocol::{MatchId, PlayerId};
use rookery_runtime::matches::event::EndReason;
use rookery_runtime::wasm::{Engine, EngineConfig, Module};
use rookery_test_guest::Guest;
use tokio::sync::{mpsc, oneshot};
use tokio_util::task::TaskTracker;

use super::tests::until;
use crate::executor::command::{
    Command, ControlCommand, EachMatch, MailCommand, NodeEvent, ParkingCommand, RoomCommand, Switch,
};
use crate::executor::tests::{Recorder, join, life, new_match};
use crate::executor::{Callbacks, Executor, Origin};
use crate::fence::Fence;
use crate::room::{NOT_PARKED, WorldRules};

/// The ids of this test's three matches. No other test uses them.
const MATCHES: [u64; 3] = [901, 902, 903];

/// A call site: a file name and a line number.
type Place = (String, u32);

/// The call site at which the middle match's step must move its worker to a new thread. Cleared once that has happened.
static CHOSEN: Mutex<Option<Place>> = Mutex::new(None);

pub(super) fn give_way_if_chosen(match_id: MatchId, caller: &Location<'_>) {
    let is_here = |(file, line): &mut Place| Path::new(caller.file()).ends_with(file) && caller.line() == *line;
    if match_id == id(MATCHES[1]) && CHOSEN.lock().take_if(is_here).is_some() {
        super::give_way();
    }
}

fn id(number: u64) -> MatchId {
    MatchId::from_u128(number.into())
}

/// Collects the call sites of `step_room` and `finish_and_step` in the sources under `folder`, except where the latter calls the former.
fn places(folder: &Path, found: &mut BTreeSet<Place>) {
    for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        let name = path.file_name().unwrap().to_str().unwrap().to_owned();
        if path.is_dir() {
            places(&path, found);
        } else if name != "everywhere.rs" && name != "tests.rs" {
            let text = std::fs::read_to_string(&path).unwrap();
            let lines: Vec<&str> = text.lines().collect();
            let steps = |line: &str| line.contains(".step_room(") || line.contains(".finish_and_step(");
            let calls = (1..).zip(lines.windows(2));
            let calls = calls.filter(|(_, lines)| steps(lines[0]) && !lines[1].contains("room.finish_busy("));
            found.extend(calls.map(|(line, _)| (name.clone(), line)));
        }
    }
}

/// A test guest with synced state that sends a message from its `message`, `timer`, `answer` and `signal` handlers, but not from ticks.
fn guest() -> Guest {
    let send = "(call $send_all @'heard')";
    let guest = Guest::new("twin").extra("state", r#"{"tables":[{"key":"none"}]}"#);
    (guest.ticking(20))
        .on(
            "join",
            "(call $content_read (i32.const 1) @'items' @'sword') (call $ok)",
        )
        .on(
            "message",
            format!("{send} (call $set_timer (i32.const 1) (i32.const 5))"),
        )
        .on("timer", send)
        .on("answer", send)
        .on("signal", send)
        .on("save", "(call $bytes @'state')")
}

struct Triplets {
    executor: Executor,
    recorder: Arc<Recorder>,
    place: Place,
}

impl Triplets {
    fn push(&self, commands: impl IntoIterator<Item = Command>) {
        let home = &self.executor.threads.homes()[0];
        home.inbox.lock().extend(commands);
        // This one wakes the thread.
        home.push_always(Command::MayReturn(id(0)));
    }

    /// Gives each match a command with a reply. All must be answered.
    async fn ask<T>(&self, command: impl Fn(u64, oneshot::Sender<T>) -> Command) -> Vec<T> {
        let (replies, answers): (Vec<_>, Vec<_>) = MATCHES.iter().map(|_| oneshot::channel()).unzip();
        self.push((MATCHES.into_iter().zip(replies)).map(|(number, reply)| command(number, reply)));
        let mut all = Vec::new();
        for answer in answers {
            let answer = tokio::time::timeout(Duration::from_secs(60), answer).await;
            all.push((answer.ok().and_then(Result::ok)).unwrap_or_else(|| panic!("no answer, at {:?}", self.place)));
        }
        all
    }

    async fn control<T>(&self, command: impl Fn(oneshot::Sender<T>) -> ControlCommand) -> Vec<T> {
        self.ask(|number, reply| Command::Control(id(number), command(reply)))
            .await
    }

    async fn request<T>(&self, command: impl Fn(oneshot::Sender<T>) -> RoomCommand) -> Vec<T> {
        self.ask(|number, reply| Command::Room(id(number), command(reply)))
            .await
    }

    fn tell(&self, command: impl Fn(u64) -> RoomCommand) {
        self.push(MATCHES.map(|number| Command::Room(id(number), command(number))));
    }

    fn order(&self, command: impl Fn() -> ControlCommand) {
        self.push(MATCHES.map(|number| Command::Control(id(number), command())));
    }

    /// Waits until each match has sent the message `heard` `times` times, and asserts that none sent it more often.
    async fn have_heard(&self, times: usize) {
        let heard = |recorder: &Recorder| {
            MATCHES.map(|number| {
                let sent = recorder.sent.lock();
                let items = sent.iter().flat_map(|message| match message {
                    Down::Frame(frame) if frame.target == id(number) => frame.items.as_slice(),
                    _ => &[],
                });
                let is_it =
                    |item: &&Item| matches!(item, Item::Output(output) if format!("{output:?}").contains("heard"));
                items.filter(is_it).count()
            })
        };
        let recorder = Arc::clone(&self.recorder);
        until(move || heard(&recorder).iter().all(|heard| *heard >= times)).await;
        assert_eq!(heard(&self.recorder), [times; 3], "at {:?}", self.place);
    }

    async fn play(&self, module: &Module) {
        let metrics = Metrics::new();
        let created = self.ask(|number, reply| {
            let mut new = Box::new(new_match(number, module, &metrics));
            if let Origin::Start(start) = &mut new.origin {
                start.name = Some(format!("w/dungeon-{number}"));
            }
            new.config.save_every_ms = Some(60_000);
            Command::Create { new, reply }
        });
        assert!(created.await.iter().all(Result::is_ok));
        self.order(|| ControlCommand::Open);
        self.tell(|number| RoomCommand::Up {
            from: life(),
            up: join(number),
        });

        let recorder = Arc::clone(&self.recorder);
        until(move || recorder.effects.lock().len() == 3).await;
        let effects = std::mem::take(&mut *self.recorder.effects.lock());
        self.tell(|number| RoomCommand::Answer {
            epoch: 1,
            id: (effects.iter().find(|effect| effect.match_id == id(number)).unwrap()).id,
            answer: Some((1, Ok(Vec::new()))),
        });
        self.have_heard(1).await;
        let (seat, attachment) = (1, 1);
        let input = UpBody::Input {
            seat,
            attachment,
            n: 1,
            id: None,
            data: "!".into(),
        };
        let frame_input = UpBody::FrameInput {
            seat,
            attachment,
            n: 2,
            seen_ms: None,
            data: "!".into(),
        };
        for (body, times) in [(input, 3), (frame_input, 5)] {
            self.tell(|number| {
                let up = Up {
                    body: body.clone(),
                    ..join(number)
                };
                RoomCommand::Up { from: life(), up }
            });
            self.have_heard(times).await;
        }
        let (collection, key) = ("items".into(), "sword".into());
        self.push([Command::Every(EachMatch::ContentChanged { collection, key })]);
        self.have_heard(6).await;
        let data = || "1".to_owned();
        self.request(|reply| RoomCommand::Signal { data: data(), reply }).await;
        self.have_heard(7).await;

        let (begun, _saves) = mpsc::unbounded_channel();
        let wanted = begun.clone();
        let link_lost = EachMatch::Node(NodeEvent::LinkLost { node: life().name });
        let (save, image) = (EachMatch::Save { begun }, EachMatch::SaveImage { wanted });
        self.push([link_lost, save, image, EachMatch::DoubtSaves, EachMatch::HoldSeats].map(Command::Every));
        let settings = "[worlds.w.zones]\ntown = 'm'\n'dungeon-*' = { module = 'm', empty_after = '1h' }";
        let settings = Arc::new(rookery_config::GameSettings::parse(settings).unwrap());
        let rules = WorldRules::new(&Default::default(), settings);
        self.push([Command::Every(EachMatch::Worlds(Arc::new(rules)))]);
        self.tell(|_| RoomCommand::Mail(MailCommand::Resend));
        self.push([Command::Every(EachMatch::Erase(PlayerId::from_u128(9)))]);
        let epoch = 1;
        self.order(|| ControlCommand::LogWritten { epoch, lost: None });
        self.order(|| ControlCommand::Stay { why: data() });
        self.order(|| {
            let (inputs, is_expired) = (Vec::new(), false);
            ControlCommand::Parking(ParkingCommand::Open { inputs, is_expired })
        });
        self.order(|| {
            let (upgrade_within, rules) = (Duration::ZERO, None);
            ControlCommand::Parking(ParkingCommand::Wake { upgrade_within, rules })
        });
        self.order(|| ControlCommand::Parking(ParkingCommand::Proceed));
        let bedtime = crate::room::Bedtime::default();
        let asleep = self.control(|reply| ControlCommand::Parking(ParkingCommand::Sleep { bedtime, reply }));
        assert!(asleep.await.iter().all(Result::is_err));
        let (player, reason) = (PlayerId::from_u128(1), data);
        let kicked = self.request(|reply| RoomCommand::Kick {
            player,
            reason: reason(),
            reply,
        });
        assert_eq!(kicked.await, [false; 3]);
        let reserved = self.ask(|number, reply| {
            let reservation = Box::new(Reservation {
                target: id(number),
                invited: Vec::new(),
                beside: Vec::new(),
            });
            Command::Room(id(number), RoomCommand::Reserve { reservation, reply })
        });
        assert!(reserved.await.iter().all(Result::is_err));

        let saved = self.control(|reply| {
            let module = module.clone();
            ControlCommand::SaveFor { module, reply }
        });
        assert!(saved.await.iter().all(Result::is_ok));
        let rollbacks = self.control(|reply| ControlCommand::Rollback { reply });
        assert!(rollbacks.await.iter().all(Option::is_none));
        let frozen = self.control(|reply| ControlCommand::Freeze { reply });
        assert!(frozen.await.iter().all(Option::is_some));
        self.order(|| ControlCommand::Thaw { epoch });
        let upgraded = self.control(|reply| {
            let (module, how) = (module.clone(), Switch::Forced);
            ControlCommand::Upgrade { module, how, reply }
        });
        assert!(upgraded.await.iter().all(Result::is_ok));
        self.order(|| ControlCommand::Thaw { epoch });

        let (found, mut suspended) = mpsc::unbounded_channel();
        self.push([Command::Every(EachMatch::Suspend { found })]);
        let mut parked = BTreeSet::new();
        while let Some((match_id, _)) = suspended.recv().await {
            parked.insert(match_id);
        }
        assert_eq!(parked, MATCHES.map(id).into(), "at {:?}", self.place);
        let taken = self.control(|reply| ControlCommand::Parking(ParkingCommand::Take { reply }));
        assert!(taken.await.iter().all(Option::is_some));
        self.order(|| ControlCommand::Parking(ParkingCommand::End { reason: NOT_PARKED }));
        let reason = EndReason::Operator;
        let ended = self.request(|reply| RoomCommand::End { reason, reply });
        assert_eq!(ended.await, [true; 3]);
        let recorder = Arc::clone(&self.recorder);
        until(move || recorder.ends.lock().len() == 3).await;
        self.order(|| ControlCommand::EndWritten { epoch, commits: None });
        self.control(|reply| ControlCommand::Flush { reply }).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn no_match_misses_anything_wherever_its_neighbour_gives_way() {
    let engine = Engine::new(EngineConfig::default()).unwrap();
    let module = engine.compile(&guest().component()).unwrap();
    let mut all = BTreeSet::new();
    places(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src/executor"), &mut all);
    assert!(all.len() > 20, "the calls are not found any more: {all:?}");
    for place in all {
        *CHOSEN.lock() = Some(place.clone());
        let (executor, recorder) = (Executor::new(1, 0), Recorder::new(&Metrics::new()));
        let callbacks: Arc<dyn Callbacks> = Arc::clone(&recorder) as _;
        (executor.start(&callbacks, &Fence::default(), &TaskTracker::new())).unwrap();
        let triplets = Triplets {
            executor,
            recorder,
            place,
        };
        triplets.play(&module).await;
        assert_eq!(
            *CHOSEN.lock(),
            None,
            "a place that steps a room needs a command in `play`"
        );
        tokio::task::spawn_blocking(move || triplets.executor.stop())
            .await
            .unwrap();
    }
}
