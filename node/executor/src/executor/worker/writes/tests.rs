//! Tests of how a worker hands on a match's effects and its end. The test steps the worker, whose one match requests an effect when a
//! player joins.

use std::sync::Arc;

use rookery_base::metrics::Metrics;
use rookery_runtime::matches::event::EndReason;
use rookery_runtime::wasm::{Engine, EngineConfig};
use rookery_test_guest::Guest;
use tokio::sync::oneshot;

use rookery_protocol::MatchId;

use super::*;
use crate::executor::Executor;
use crate::executor::command::{Command, ControlCommand, RoomCommand};
use crate::executor::tests::{Recorder, join, life, new_match};
use crate::executor::worker::Worker;
use crate::executor::worker::{Did, Place};
use crate::fence::Fence;
use crate::room::RoomConfig;

struct Thread {
    id: MatchId,
    executor: Executor,
    worker: Worker,
    recorder: Arc<Recorder>,
    fence: Fence,
}

impl Thread {
    /// Creates a worker whose match runs under the node's lease and has requested its effect. Also returns the effect's id.
    fn new() -> (Self, EffectId) {
        let mut thread = Self::joined(None);
        let (_, effect) = thread.performed()[0];
        (thread, effect)
    }

    fn joined(save_every_ms: Option<u64>) -> Self {
        let guest = Guest::new("clerk")
            .on("join", "(call $claim (i32.const 1) @'desk') (call $ok)")
            .on(
                "answer",
                "(if (local.get $is_error) (then (call $claim (i32.const 2) @'chair')))",
            );
        let engine = Engine::new(EngineConfig::default()).unwrap();
        let (module, metrics) = (engine.compile(&guest.component()).unwrap(), Metrics::new());
        let (executor, recorder, fence) = (Executor::new(1, 0), Recorder::new(&metrics), Fence::default());
        fence.open_until(u64::MAX / 2);
        let worker = executor.worker(Place::Home(0), Arc::clone(&recorder) as _, fence.clone());
        let mut new = Box::new(new_match(1, &module, &metrics));
        new.config = RoomConfig {
            leased: true,
            save_every_ms,
            ..new.config
        };
        let (id, reply) = (MatchId::from_u128(1), oneshot::channel().0);
        worker.shard.push_always(Command::Create { new, reply });
        executor.open(id);
        assert!(executor.up(life(), join(1)));
        Self {
            id,
            executor,
            worker,
            recorder,
            fence,
        }
    }

    /// Runs the thread, and returns the effects that it has handed on since the last call, with their epochs.
    fn performed(&mut self) -> Vec<(u64, EffectId)> {
        while self.worker.pass() != Did::Nothing {}
        let mut effects = self.recorder.effects.lock();
        effects.drain(..).map(|wanted| (wanted.epoch, wanted.id)).collect()
    }

    /// Runs the worker, and returns the match ends that it has reported: the epoch of each, and whether it includes a saved state.
    fn ends(&mut self) -> Vec<(u64, bool)> {
        while self.worker.pass() != Did::Nothing {}
        let ends = self.recorder.ends.lock();
        ends.iter().map(|(epoch, save)| (*epoch, save.is_some())).collect()
    }

    fn end(&self) {
        let (reason, reply) = (EndReason::Operator, oneshot::channel().0);
        assert!(self.executor.send(self.id, RoomCommand::End { reason, reply }));
    }

    fn answer(&self, epoch: u64, id: EffectId) {
        self.executor.answer(self.id, epoch, id, Some((1, Ok(Vec::new()))));
    }
}

#[test]
fn the_end_waits_for_the_effects_and_the_match_is_ending_until_it_is_written() {
    let (mut thread, effect) = Thread::new();
    thread.end();
    assert_eq!(thread.ends(), []);
    assert!(thread.executor.leased().is_empty());
    assert_eq!(thread.executor.held_epoch_of(thread.id), Some(1));
    thread.answer(1, effect);
    assert_eq!((thread.ends(), thread.executor.ending().len()), (vec![(1, false)], 1));
    thread.executor.end_written(thread.id, 1, None);
    assert_eq!((thread.ends().len(), thread.executor.ending().len()), (1, 0));
}

#[test]
fn the_end_does_not_pass_effects_that_wait_for_the_lease() {
    let (mut thread, effect) = Thread::new();
    thread.fence.open_until(1);
    thread
        .executor
        .answer(thread.id, 1, effect, Some((1, Err("taken".into()))));
    thread.end();
    assert_eq!((thread.performed(), thread.ends()), (vec![], vec![]));
    thread.fence.open_until(u64::MAX / 2);
    thread.executor.lease_restored();
    let (_, second) = thread.performed()[0];
    assert_eq!(thread.ends(), []);
    thread.answer(1, second);
    assert_eq!(thread.ends(), [(1, false)]);
}

#[test]
fn an_effect_is_handed_on_once_the_database_has_its_event() {
    let mut thread = Thread::joined(Some(60_000));
    assert_eq!((thread.performed(), thread.recorder.writes.lock().len()), (vec![], 1));
    thread.executor.log_written(thread.id, 1, Some(Vec::new()));
    assert_eq!(thread.performed().len(), 1);
}

#[test]
fn effects_are_repeated_under_the_epoch_that_a_failed_move_leaves() {
    let (mut thread, effect) = Thread::new();
    let reply = oneshot::channel().0;
    thread.executor.control(thread.id, ControlCommand::Freeze { reply });
    thread.executor.fenced(thread.id, 1);
    assert_eq!(thread.performed(), []);
    thread.executor.thaw(thread.id, 2);
    assert_eq!(thread.performed(), [(2, effect)]);
    thread.end();
    thread.answer(1, effect);
    assert_eq!(thread.ends(), [], "the repeat is still on its way");
    thread.answer(2, effect);
    assert_eq!(thread.ends(), [(2, false)]);
}

#[test]
fn a_match_whose_effects_are_fenced_is_dropped_without_an_end() {
    let (mut thread, _) = Thread::new();
    thread.end();
    thread.executor.fenced(thread.id, 1);
    assert_eq!(thread.ends(), []);
    assert_eq!((thread.executor.owned(), thread.executor.ending().len()), (0, 0));
}
