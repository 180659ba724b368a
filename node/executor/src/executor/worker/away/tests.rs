//! Tests moving matches between their home thread and the slow thread, interleaved with all other operations on them. The test steps the
//! threads itself, one at a time in random order.

use std::sync::Arc;

use bytes::Bytes;
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use rookery_base::metrics::Metrics;
use rookery_protocol::output::Body;
use rookery_protocol::peer::{Down, Item, Up, UpBody};
use rookery_protocol::{MatchId, Seat};
use rookery_runtime::matches::event::EndReason;
use rookery_runtime::wasm::{Engine, EngineConfig, Module};
use rookery_test_guest::Guest;
use tokio::sync::{mpsc, oneshot};

use super::*;
use crate::executor::Executor;
use crate::executor::callbacks::Callbacks;
use crate::executor::command::{ControlCommand, Frozen, RoomCommand};
use crate::executor::tests::{Recorder, join, life, new_match};
use crate::executor::worker::Did;
use crate::fence::Fence;

const SEEDS: u64 = 200;
const STEPS: u32 = 300;

/// The number from which the ids of the test's match, player and connection are made.
const NUMBER: u64 = 5;

fn match_id() -> MatchId {
    MatchId::from_u128(NUMBER.into())
}

/// The workers of a match's home thread and of the slow thread. They run only when the test steps them.
struct Threads {
    executor: Executor,
    home: Worker,
    slow: Worker,
    recorder: Arc<Recorder>,
    metrics: Arc<Metrics>,
}

impl Threads {
    fn new() -> Self {
        let metrics = Metrics::new();
        let recorder = Recorder::new(&metrics);
        let executor = Executor::new(1, 0);
        let worker = |place| executor.worker(place, Arc::clone(&recorder) as Arc<dyn Callbacks>, Fence::default());
        let (home, slow) = (worker(Place::Home(0)), worker(Place::Slow(0)));
        Self {
            executor,
            home,
            slow,
            recorder,
            metrics,
        }
    }

    /// Steps both workers until they are idle.
    fn settle(&mut self) {
        while [self.home.pass(), self.slow.pass(), self.home.pass()] != [Did::Nothing; 3] {}
    }

    fn create(
        &mut self,
        module: &Module,
        epoch: u64,
    ) -> oneshot::Receiver<Result<(), rookery_protocol::error::Refusal>> {
        let (reply, created) = oneshot::channel();
        let mut new = new_match(NUMBER, module, &self.metrics);
        new.config.epoch = epoch;
        let new = Box::new(new);
        self.home.shard.push_always(Command::Create { new, reply });
        created
    }
}

/// Drives one player in one match, and checks everything that the player's gateway receives.
struct Play<'a> {
    module: &'a Module,
    random: Xoshiro256PlusPlus,
    threads: Threads,
    epoch: u64,
    seat: Seat,
    /// The number of the last input that was sent.
    n: u64,
    /// The number of the last input that the match echoed back. `last` is the `seq` of the last frame.
    heard: u64,
    last: u64,
    is_over: bool,
    freezing: Option<oneshot::Receiver<Option<Frozen>>>,
    saves: Vec<mpsc::UnboundedReceiver<()>>,
}

impl<'a> Play<'a> {
    fn new(seed: u64, module: &'a Module) -> Self {
        let mut play = Self {
            module,
            random: Xoshiro256PlusPlus::seed_from_u64(seed),
            threads: Threads::new(),
            epoch: 0,
            seat: 0,
            n: 0,
            heard: 0,
            last: 0,
            is_over: false,
            freezing: None,
            saves: Vec::new(),
        };
        play.begin();
        play.threads.settle();
        let sent = play.threads.recorder.sent.lock();
        let seat = sent.iter().find_map(|message| match message {
            Down::Frame(frame) => frame.items.iter().find_map(|item| match item {
                Item::Output(output) => match &output.body {
                    Body::Joined(joined) => Some(joined.seat),
                    _ => None,
                },
                _ => None,
            }),
            _ => None,
        });
        drop(sent);
        play.seat = seat.expect("the player has joined");
        play
    }

    /// Creates the match under the next epoch, and joins it. In each epoch the player has another stream.
    fn begin(&mut self) {
        self.epoch += 1;
        (self.n, self.heard, self.last, self.freezing) = (0, 0, 0, None);
        drop(self.threads.create(self.module, self.epoch));
        self.threads.executor.open(match_id());
        let stream = self.epoch;
        assert!(self.threads.executor.up(life(), Up { stream, ..join(NUMBER) }));
    }

    fn input(&mut self) {
        self.n += 1;
        let body = UpBody::Input {
            seat: self.seat,
            attachment: 1,
            n: self.n,
            id: None,
            data: Bytes::copy_from_slice(&self.n.to_le_bytes()),
        };
        let up = Up {
            target: match_id(),
            stream: self.epoch,
            body,
        };
        assert!(self.threads.executor.up(life(), up));
    }

    fn step(&mut self) {
        let executor = &self.threads.executor;
        match self.random.next_u64() % 32 {
            0..10 => self.input(),
            10..16 => drop(self.threads.home.pass()),
            16..22 => drop(self.threads.slow.pass()),
            // As if a call had taken too long.
            22..25 => {
                let home = &mut self.threads.home;
                if let Some(slot) = home.slot(match_id()) {
                    home.rooms[slot].as_mut().expect("it is there").is_leaving = true;
                    home.leaving.push(slot);
                    home.send_away();
                }
            }
            25..27 => self.threads.home.shard.push_always(Command::MayReturn(match_id())),
            27 if self.freezing.is_none() => {
                let (reply, frozen) = oneshot::channel();
                executor.control(match_id(), ControlCommand::Freeze { reply });
                self.freezing = Some(frozen);
            }
            27 | 28 => self.thaw(),
            29 => executor.link_lost(&life().name),
            30 => {
                let (begun, saves) = mpsc::unbounded_channel();
                executor.send_all(EachMatch::Save { begun });
                self.saves.push(saves);
            }
            _ if self.random.next_u64().is_multiple_of(4) => {
                executor.drop_match(match_id(), self.epoch);
                self.begin();
            }
            _ => {}
        }
        self.listen();
    }

    fn thaw(&mut self) {
        if let Some(freezing) = &mut self.freezing
            && let Ok(frozen) = freezing.try_recv()
        {
            assert_eq!(frozen.expect("it is here").epoch, self.epoch);
            self.freezing = None;
            self.threads.executor.thaw(match_id(), self.epoch);
        }
    }

    /// Checks what the gateway has received since the last call: every input is echoed once and in order, and the frames are in order.
    fn listen(&mut self) {
        let sent = std::mem::take(&mut *self.threads.recorder.sent.lock());
        for message in sent {
            let Down::Frame(frame) = message else { continue };
            if frame.epoch != self.epoch {
                continue;
            }
            assert_eq!(frame.prev, self.last);
            self.last = frame.last;
            for item in frame.items {
                match item {
                    Item::Output(output) => {
                        if let Body::Data { data } = &output.body {
                            self.heard += 1;
                            assert_eq!(data[..], self.heard.to_le_bytes());
                        }
                    }
                    Item::Ack { n, .. } => assert!(n <= self.n),
                    Item::Over(_) => self.is_over = true,
                    other => panic!("{other:?}"),
                }
            }
        }
    }

    /// Runs the threads until they are idle, and checks that every pending operation has completed.
    fn finish(mut self) {
        self.threads.settle();
        self.thaw();
        self.threads.settle();
        self.listen();
        assert_eq!(self.heard, self.n);
        assert_eq!(self.threads.executor.epoch_of(match_id()), Some(self.epoch));
        assert_eq!(self.threads.executor.owned(), 1);
        for saves in &mut self.saves {
            while saves.try_recv().is_ok() {}
            assert!(saves.is_closed(), "every match has answered");
        }

        self.input();
        if self.random.next_u64().is_multiple_of(2) {
            let (reply, ended) = oneshot::channel();
            let reason = EndReason::Operator;
            assert!(
                self.threads
                    .executor
                    .send(match_id(), RoomCommand::End { reason, reply })
            );
            self.threads.settle();
            self.listen();
            assert!(self.is_over && ended.blocking_recv().unwrap());
            assert_eq!(self.heard, self.n);
        }
        self.threads.executor.drop_match(match_id(), self.epoch);
        self.threads.settle();
        assert_eq!(self.threads.executor.epoch_of(match_id()), None);
        assert_eq!(self.threads.executor.owned(), 0);
        assert!(self.threads.home.away.is_empty());
        for worker in [&self.threads.home, &self.threads.slow] {
            assert!(worker.by_id.is_empty() && worker.rooms.iter().all(Option::is_none));
        }
    }
}

#[test]
fn a_match_that_moves_between_threads_misses_nothing_and_repeats_nothing() {
    let guest = Guest::new("echo").on("message", "(call $send_all (local.get $ptr) (local.get $len))");
    let engine = Engine::new(EngineConfig::default()).unwrap();
    let module = engine.compile(&guest.component()).unwrap();
    for seed in 0..SEEDS {
        println!("seed {seed}");
        let mut play = Play::new(seed, &module);
        (0..STEPS).for_each(|_| play.step());
        play.finish();
    }
}

#[test]
fn a_match_whose_call_took_too_long_goes_on_at_the_slow_thread_and_new_ones_of_its_module_begin_there() {
    let guest = Guest::new("looper").on("join", "(loop $again (br $again)) (call $ok)");
    let engine = Engine::new(EngineConfig::default()).unwrap();
    let module = engine.compile(&guest.component()).unwrap();
    let mut threads = Threads::new();
    let mut created = threads.create(&module, 1);
    threads.executor.open(match_id());
    threads.home.pass();
    created.try_recv().unwrap().unwrap();
    assert!(threads.executor.up(life(), join(NUMBER)));
    threads.home.pass();
    assert!(threads.home.slot(match_id()).is_none());
    threads.slow.pass();
    let slot = threads.slow.slot(match_id()).unwrap();
    let owned = threads.slow.rooms[slot].as_ref().unwrap();
    assert!(owned.away_until.unwrap() > AWAY_FOR);
    assert_eq!(threads.executor.owned(), 1);

    // Another one under the same id, so that it has the same home.
    threads.executor.drop_match(match_id(), 1);
    threads.settle();
    let mut created = threads.create(&module, 2);
    threads.home.pass();
    assert!(created.try_recv().is_err(), "its home does not create it");
    threads.slow.pass();
    created.try_recv().unwrap().unwrap();
    assert!(threads.slow.slot(match_id()).is_some());
    // It has done nothing: its home gets it as soon as the module is not suspected any more.
    while threads.home.slot(match_id()).is_none() {
        std::thread::sleep(Duration::from_millis(10));
        threads.settle();
    }
    assert!(threads.home.away.is_empty());
}
