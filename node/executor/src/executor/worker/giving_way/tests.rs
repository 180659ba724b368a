//! Tests what happens on an executor thread while one guest call runs for a long time. No test measures time: the order of events shows
//! which match had to wait.

use std::sync::Arc;
use std::time::Duration;

use rookery_base::metrics::Metrics;
use rookery_protocol::MatchId;
use rookery_protocol::peer::{Down, Item};
use rookery_runtime::wasm::{Engine, EngineConfig};
use rookery_test_guest::Guest;
use tokio_util::task::TaskTracker;

use crate::executor::command::{Command, RoomCommand};
use crate::executor::tests::{Recorder, join, life, new_match};
use crate::executor::{Callbacks, Executor, Origin};
use crate::fence::Fence;

const LOOP: &str = "(loop $again (br $again))";

/// The CPU budget of each guest call in these tests, in microseconds.
const LONG_US: u64 = 1_000_000;

/// Starts an executor with one thread and three matches. Match 2 runs `guest`, and the others do nothing.
async fn beside(guest: Guest) -> (Executor, Arc<Recorder>) {
    let engine = Engine::new(EngineConfig::default()).unwrap();
    let (odd, calm) = (guest.component(), Guest::new("calm").component());
    let (odd, calm) = (engine.compile(&odd).unwrap(), engine.compile(&calm).unwrap());
    let (metrics, executor) = (Metrics::new(), Executor::new(1, 0));
    let recorder = Recorder::new(&metrics);
    let callbacks: Arc<dyn Callbacks> = Arc::clone(&recorder) as _;
    executor
        .start(&callbacks, &Fence::default(), &TaskTracker::new())
        .unwrap();
    for (number, module) in [(1, &calm), (2, &odd), (3, &calm)] {
        let mut new = new_match(number, module, &metrics);
        if let Origin::Start(start) = &mut new.origin {
            start.limits.set_cpu_us(LONG_US);
        }
        executor.create(new).await.unwrap();
        executor.open(id(number));
    }
    (executor, recorder)
}

fn id(number: u64) -> MatchId {
    MatchId::from_u128(number.into())
}

/// Waits until `holds` is true. It polls in a task on the runtime's only worker thread, so it also checks that this thread's timers and
/// task queue still work.
pub(super) async fn until(holds: impl Fn() -> bool + Send + 'static) {
    let waiting = async move {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    let within = tokio::time::timeout(Duration::from_secs(60), waiting);
    tokio::spawn(within).await.unwrap().expect("it never happened");
}

async fn heard(recorder: &Arc<Recorder>, number: u64, is_it: fn(&Item) -> bool) {
    let recorder = Arc::clone(recorder);
    let has = move |message: &Down| matches!(message, Down::Frame(frame) if frame.target == id(number) && frame.items.iter().any(is_it));
    until(move || recorder.sent.lock().iter().any(has)).await;
}

/// Asserts that the long call has not timed out yet, that it does later, and that its match is still running afterwards.
async fn is_cut_later(executor: Executor, recorder: Arc<Recorder>) {
    assert!(
        recorder.ticks.lock().is_empty(),
        "the others have waited for the long call"
    );
    let view = executor.view(id(2)).await.expect("it is here");
    assert_eq!((&*view.status, &*view.failures[0].kind), ("running", "time"));
    assert_eq!(executor.owned(), 3);
    tokio::task::spawn_blocking(move || executor.stop()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn commands_behind_a_long_call_and_tasks_beside_it_do_not_wait() {
    let (executor, recorder) = beside(Guest::new("odd").on("join", format!("{LOOP} (call $ok)"))).await;
    // The thread sleeps by then, so a task makes the call.
    tokio::time::sleep(super::NOT_BRIEF_FOR + Duration::from_millis(100)).await;
    assert!(executor.up(life(), join(2)) && executor.up(life(), join(1)));
    heard(&recorder, 1, |item| matches!(item, Item::Output(_))).await;
    assert!(executor.up(life(), join(3)));
    heard(&recorder, 3, |item| matches!(item, Item::Output(_))).await;
    is_cut_later(executor, recorder).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn what_was_done_before_a_long_call_is_sent_before_the_next_call() {
    let (executor, recorder) = beside(Guest::new("odd").on("join", format!("{LOOP} (call $ok)"))).await;
    // All three in one pass.
    let command = |number| {
        let (from, up) = (life(), join(number));
        Command::Room(id(number), RoomCommand::Up { from, up })
    };
    let home = &executor.threads.homes()[0];
    home.inbox.lock().extend([1, 2, 3].map(command));
    home.push_always(Command::MayReturn(id(4)));
    heard(&recorder, 3, |item| matches!(item, Item::Output(_))).await;
    let seated = recorder.seated.lock().clone();
    assert_eq!(seated, [(id(1), 0), (id(3), 1)]);
    is_cut_later(executor, recorder).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_long_tick_leaves_its_neighbours_to_another_thread() {
    let (executor, recorder) = beside(Guest::new("odd").ticking(100).on("tick", LOOP)).await;
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert!(executor.up(life(), join(1)));
    heard(&recorder, 1, |item| matches!(item, Item::Output(_))).await;
    is_cut_later(executor, recorder).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_command_for_every_match_reaches_those_behind_a_long_call() {
    let (executor, recorder) = beside(Guest::new("odd").on("leave", LOOP).on("signal", LOOP)).await;
    for number in 1..=3 {
        assert!(executor.up(life(), join(number)));
        heard(&recorder, number, |item| matches!(item, Item::Output(_))).await;
    }
    let events = async |number| executor.view(id(number)).await.unwrap().usage.unwrap().events;
    let before = [events(1).await, events(3).await];
    executor.gateway_gone(&life().name, 1);
    assert_eq!([events(1).await, events(3).await], before.map(|events| events + 1));
    is_cut_later(executor, recorder).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_match_stays_on_its_ordinary_thread_after_a_long_start_and_one_long_call() {
    // To grow by 9 MiB gives way at once.
    let grow = "(drop (memory.grow (i32.const 144))) (call $ok)";
    let guest = Guest::new("odd").ticking(1).extra("paced-hz", "1");
    let (executor, recorder) = beside(guest.on("start", grow).on("join", grow)).await;
    assert!(executor.up(life(), join(2)));
    heard(&recorder, 2, |item| matches!(item, Item::Output(_))).await;
    executor.view(id(2)).await.expect("it is back");
    // Only a match at home is announced. A stay of a minute would outlast the wait.
    let home = Arc::clone(&executor.threads.homes()[0]);
    let is_home = until(move || home.waiting.read().contains_key(&id(2)));
    tokio::time::timeout(Duration::from_secs(30), is_home).await.unwrap();
    tokio::task::spawn_blocking(move || executor.stop()).await.unwrap();
}
