//! Tests of an executor worker whose loop iterations and clock the test controls.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rookery_base::metrics::Metrics;
use rookery_protocol::MatchId;
use rookery_protocol::output::Body;
use rookery_protocol::peer::{Down, Item, Up, UpBody};
use rookery_runtime::wasm::{Engine, EngineConfig};
use rookery_test_guest::Guest;
use tokio::sync::oneshot;

use crate::executor::Executor;
use crate::executor::callbacks::Callbacks;
use crate::executor::command::Command;
use crate::executor::command::ControlCommand;
use crate::executor::shard::STEPS_MAX;
use crate::executor::tests::{Recorder, join, life, new_match};
use crate::executor::waiting::TRIAL_INPUTS;
use crate::executor::worker::Place;
use crate::executor::worker::Worker;
use crate::fence::Fence;

const MATCH: MatchId = MatchId::from_u128(1);

/// An idle executor worker with one match and one player.
struct Sleeper {
    executor: Executor,
    worker: Worker,
    recorder: Arc<Recorder>,
    metrics: Arc<Metrics>,
}

impl Sleeper {
    fn new(is_paced: bool) -> Self {
        let mut guest = Guest::new("game").ticking(1);
        if is_paced {
            guest = guest.extra("paced-hz", "1");
        }
        Self::of(&guest)
    }

    fn of(guest: &Guest) -> Self {
        let engine = Engine::new(EngineConfig::default()).unwrap();
        let (module, metrics) = (engine.compile(&guest.component()).unwrap(), Metrics::new());
        let (executor, recorder) = (Executor::new(1, 0), Recorder::new(&metrics));
        let callbacks = Arc::clone(&recorder) as Arc<dyn Callbacks>;
        let worker = executor.worker(Place::Home(0), callbacks, Fence::default());
        let (new, reply) = (Box::new(new_match(1, &module, &metrics)), oneshot::channel().0);
        worker.shard.push_always(Command::Create { new, reply });
        executor.open(MATCH);
        executor.up(life(), join(1));
        let mut sleeper = Self {
            executor,
            worker,
            recorder,
            metrics,
        };
        sleeper.pass();
        sleeper
    }

    fn pass(&mut self) {
        self.worker.pass();
        assert!(self.worker.may_sleep());
    }

    /// Advances the worker's clock without running its loop.
    fn wait(&mut self, time: Duration) {
        self.worker.clock_start -= time;
        self.executor.clock_start = self.worker.clock_start;
    }

    /// Sends an input. Returns whether the worker's thread is still asleep.
    fn send(&self, n: u64) -> bool {
        let body = UpBody::Input {
            seat: 1,
            attachment: 1,
            n,
            id: None,
            data: "x".into(),
        };
        assert!(self.executor.up(life(), Up { body, ..join(1) }));
        self.worker.shard.asleep.load(Ordering::Acquire)
    }

    /// Sends an input as an `UpBody::FrameInput`. Returns whether the worker's thread is still asleep.
    fn send_in_frame(&self, n: u64, data: &'static str) -> bool {
        let body = UpBody::FrameInput {
            seat: 1,
            attachment: 1,
            n,
            seen_ms: None,
            data: data.into(),
        };
        assert!(self.executor.up(life(), Up { body, ..join(1) }));
        self.worker.shard.asleep.load(Ordering::Acquire)
    }

    fn applied(&self) -> u64 {
        let room = &self.worker.rooms[0].as_ref().unwrap().room;
        room.game().part().seat(1).unwrap().last_n
    }

    fn has_sent(&self, fits: impl Fn(&Item) -> bool) -> bool {
        let has_it = |message: &Down| matches!(message, Down::Frame(frame) if frame.items.iter().any(&fits));
        self.recorder.sent.lock().iter().any(has_it)
    }
}

#[test]
fn a_step_wakes_nobody_and_is_in_the_tick_of_the_next_pass_with_the_time_of_its_arrival() {
    let mut sleeper = Sleeper::new(true);
    assert!(sleeper.send(1));
    sleeper.wait(Duration::from_secs(1));
    sleeper.pass();
    assert!(sleeper.has_sent(|item| matches!(item, Item::Ack { n: 1, .. })));
    assert!(sleeper.metrics.module("game").paced_wait_seconds.get() >= 0.999);
}

#[test]
fn a_step_that_is_out_of_turn_is_answered_by_the_next_pass() {
    let mut sleeper = Sleeper::new(true);
    assert!(sleeper.send(2));
    sleeper.pass();
    assert!(sleeper.has_sent(|item| matches!(item, Item::Resend { n: 1, .. })));
}

#[test]
fn the_thread_is_woken_by_many_steps_and_by_the_inputs_of_a_match_that_has_no_paced_tick_here() {
    assert!(!Sleeper::new(false).send(1));
    let mut sleeper = Sleeper::new(true);
    assert_eq!((1..).find(|n| !sleeper.send(*n)), Some(STEPS_MAX as u64 + 1));
    sleeper.pass();
    sleeper
        .executor
        .control(MATCH, ControlCommand::Drop { epoch: u64::MAX });
    sleeper.pass();
    assert!(!sleeper.send(1));
}

#[test]
fn a_step_that_comes_while_the_thread_is_busy_keeps_the_time_of_its_arrival() {
    let mut sleeper = Sleeper::new(true);
    sleeper.worker.shard.asleep.store(false, Ordering::Release);
    sleeper.send(1);
    sleeper.wait(Duration::from_secs(1));
    sleeper.pass();
    assert!(sleeper.metrics.module("game").paced_wait_seconds.get() >= 0.999);
}

/// Starts a match with synced state and unpaced inputs that echoes only "!". Sends one-byte inputs until the worker has learned that they
/// cause no output and need not wake it. Also returns the next input's number.
fn with_quiet_inputs() -> (Sleeper, u64) {
    let echo = "(if (i32.eq (i32.load8_u (local.get $ptr)) (i32.const 33)) (then (call $send_all (local.get $ptr) (local.get $len))))";
    let guest = Guest::new("game").extra("state", r#"{"tables":[{"key":"none"}]}"#);
    let mut sleeper = Sleeper::of(&guest.ticking(20).on("message", echo));
    let waits = |n: &u64| {
        let sleeps = sleeper.send_in_frame(*n, "x");
        sleeper.pass();
        sleeps
    };
    let first = (1..20 * u64::from(TRIAL_INPUTS)).find(waits).expect("they wait");
    assert!(first > TRIAL_INPUTS.into());
    (sleeper, first + 1)
}

#[test]
fn a_quiet_input_is_applied_before_its_tick_and_before_any_later_command() {
    let (mut sleeper, n) = with_quiet_inputs();
    assert!(sleeper.send_in_frame(n, "x"));
    sleeper.wait(Duration::from_millis(50));
    sleeper.pass();
    assert_eq!(sleeper.applied(), n);

    assert!(sleeper.send_in_frame(n + 1, "x") && !sleeper.send_in_frame(n + 2, "of another kind"));
    sleeper.pass();
    assert_eq!(sleeper.applied(), n + 2);

    assert!(sleeper.send_in_frame(n + 3, "x"));
    let reply = oneshot::channel().0;
    sleeper.executor.control(MATCH, ControlCommand::Freeze { reply });
    sleeper.pass();
    assert_eq!(sleeper.applied(), n + 3);
}

#[test]
fn a_held_input_has_the_time_of_its_arrival_and_if_it_sends_its_kind_waits_no_more() {
    let (mut sleeper, n) = with_quiet_inputs();
    assert!(sleeper.send_in_frame(n, "!"));
    sleeper.wait(Duration::from_secs(600));
    sleeper.pass();
    assert!(sleeper.has_sent(|item| match item {
        Item::Output(output) => matches!(output.body, Body::Data { .. }) && output.at_ms < 600_000,
        _ => false,
    }));
    assert!(!sleeper.send_in_frame(n + 1, "x"));
}
