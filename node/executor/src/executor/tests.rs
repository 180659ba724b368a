//! Tests that matches on one thread do not starve each other, by measuring how long others wait for a match whose calls use their whole CPU
//! budget.

use std::time::Duration;

use rookery_base::metrics::{Metrics, ModuleMetrics};
use rookery_ownership::row::Swap;
use rookery_protocol::SessionId;
use rookery_protocol::client::JoinRole;
use rookery_protocol::error::ErrorCode;
use rookery_protocol::output::Attachment;
use rookery_protocol::peer::admission::{GateVerdict, PlaceTicket};
use rookery_protocol::peer::replication::Replication;
use rookery_protocol::peer::{Asked, Down, JoinRequest, MatchFailure, UpBody, WirePayload};
use rookery_runtime::matches::machine::{Failure, LogLevel};
use rookery_runtime::matches::part::StartRecord;
use rookery_runtime::wasm::{Engine, EngineConfig};
use rookery_store::Save;
use rookery_test_guest::Guest;

use super::*;
use crate::primary::{BackupChoice, KnownPages, PrimaryIo};
use crate::room::tests::terms;
use crate::room::{CapturedRoom, ImageNeed, LogWrite, MatchEnd, RoomConfig};

/// The number of matches whose calls all loop until their CPU budget runs out, at the same time.
const LOOPERS: u64 = 30;

/// Executor callbacks that record what is sent to gateways. Whenever a call times out, they also record the tick count of the test's
/// ticking match.
pub(super) struct Recorder {
    ticker: ModuleMetrics,
    pub(super) ticks: Mutex<Vec<u64>>,
    pub(super) sent: Mutex<Vec<Down>>,
    /// Each match in which a player was seated, and how many messages had been sent by then.
    pub(super) seated: Mutex<Vec<(MatchId, usize)>>,
    pub(super) effects: Mutex<Vec<EffectOf>>,
    pub(super) writes: Mutex<Vec<Arc<LogWrite>>>,
    pub(super) ends: Mutex<Vec<(u64, Option<Save>)>>,
}

impl Recorder {
    pub(super) fn new(metrics: &Metrics) -> Arc<Self> {
        Arc::new(Self {
            ticker: metrics.module("ticker"),
            ticks: Mutex::default(),
            sent: Mutex::default(),
            seated: Mutex::default(),
            effects: Mutex::default(),
            writes: Mutex::default(),
            ends: Mutex::default(),
        })
    }
}

impl PrimaryIo for Recorder {
    fn send(&self, _: &NodeLife, _: Replication) {}
    fn send_snapshot(&self, _: &NodeLife, _: (MatchId, u64, u64), _: CapturedRoom, _: KnownPages) {}
    fn ask_row(&self, _: MatchId, _: Option<Swap<NodeLife>>) {}
    fn find_backup(&self, _: rookery_protocol::Digest, _: u64, _: Option<&NodeLife>) -> BackupChoice {
        BackupChoice::Nobody
    }

    fn keep_copy(&self, _: &NodeLife, _: MatchId, _: u64, _: CapturedRoom) -> bool {
        false
    }

    fn is_store_up(&self) -> bool {
        true
    }
}

impl Callbacks for Recorder {
    fn replication(&self) -> &dyn PrimaryIo {
        self
    }
    fn lag_changed(&self, _: i64) {}
    fn waited_for_backup(&self, _: Duration) {}
    fn down(&self, _: usize, _: &NodeLife, message: Down) -> bool {
        self.sent.lock().push(message);
        true
    }
    fn flushed(&self, _: usize) {}
    fn perform(&self, wanted: EffectOf) {
        self.effects.lock().push(wanted);
    }
    fn forget_effects(&self, _: MatchId, _: EffectId) {}
    fn find_match(&self, _: MatchId, _: String) {}
    fn send_mail(&self, _: MailMessage) -> bool {
        true
    }
    fn mail_not_here(&self, _: &NodeLife, _: &MailMessage) {}
    fn send_receipt(&self, _: &NodeLife, _: Receipt) {}
    fn player_seated(&self, match_id: MatchId, _: PlayerId) {
        let sent = self.sent.lock().len();
        self.seated.lock().push((match_id, sent));
    }
    fn match_over(&self, _: MatchId, epoch: u64, _: MatchEnd, save: Option<Save>, _: Vec<EffectOf>) {
        self.ends.lock().push((epoch, save));
    }
    fn log(&self, _: MatchId, _: &str, _: LogLevel, _: String) {}
    fn match_here(&self, _: MatchId, _: Tenure, _: Option<&str>) {}
    fn match_gone(&self, _: MatchId) {}
    fn keep_recording(&self, _: MatchId, _: MatchCapture) {}
    fn not_created(&self, _: MatchId, _: &str, _: &Failure) {}
    fn call_failed(&self, _: MatchId, _: &str, _: &MatchFailure) {
        self.ticks.lock().push(self.ticker.events.get());
    }

    fn keep_time_until(&self, _: u64) {}

    fn summon_zone(&self, _: MatchId, _: String) {}

    fn write_log(&self, _: MatchId, _: u64, write: Arc<LogWrite>) {
        self.writes.lock().push(write);
    }

    fn image_turn(&self, _: ImageNeed) -> Duration {
        Duration::ZERO
    }

    fn log_for(&self, _: MatchId, _: Option<PlayerId>) {}

    fn trouble(&self, _: MatchId, _: &str, _: &rookery_protocol::trouble::Occurrence) {}

    fn is_recorded(&self, _: &Module, _: MatchId) -> bool {
        false
    }

    fn recorded_piece(&self, _: RecordedPiece) {}

    fn recording_ended(&self, _: MatchId) {}

    fn roll_back(&self, _: MatchId) {}

    fn drowsy(&self, _: MatchId) {}
}

pub(super) fn life() -> NodeLife {
    NodeLife {
        name: "owner".parse().unwrap(),
        generation: 1,
    }
}

pub(super) fn new_match(number: u64, module: &Module, metrics: &Metrics) -> NewMatch {
    let mut start = StartRecord::new(MatchId::from_u128(number.into()), module, 1, 0);
    // Long enough to give way, and short enough for many.
    start.limits.set_cpu_us(20_000);
    NewMatch {
        module: module.clone(),
        metrics: metrics.module(&start.module),
        tenancy: None,
        origin: Origin::Start(Box::new(start)),
        config: RoomConfig::of_tests(life().name, 1),
    }
}

pub(super) fn join(number: u64) -> Up {
    let request = JoinRequest {
        req: 1,
        player: PlayerId::from_u128(number.into()),
        name: "Ana".into(),
        role: JoinRole::Player,
        ctx: WirePayload::Absent,
        attachment: Attachment {
            number: 1,
            session: SessionId::from_u128(number.into()),
            node: life().name,
            generation: 1,
        },
        is_following: false,
        asked: Asked::default(),
        returning: None,
        gate: GateVerdict::NotAsked,
        terms: terms(PlaceTicket::Waived),
    };
    Up {
        target: MatchId::from_u128(number.into()),
        stream: 1,
        body: UpBody::Join(Box::new(request)),
    }
}

/// An executor thread that runs one match ticking at 20 Hz.
struct SharedThread {
    executor: Executor,
    metrics: Arc<Metrics>,
    recorder: Arc<Recorder>,
}

impl SharedThread {
    async fn new(engine: &Engine) -> SharedThread {
        let ticker = engine.compile(&Guest::new("ticker").ticking(20).component()).unwrap();
        let metrics = Metrics::new();
        let recorder = Recorder::new(&metrics);
        let callbacks: Arc<dyn Callbacks> = Arc::clone(&recorder) as _;
        let executor = Executor::new(1, 0);
        executor
            .start(&callbacks, &Fence::default(), &TaskTracker::new())
            .unwrap();
        executor.create(new_match(0, &ticker, &metrics)).await.unwrap();
        executor.open(MatchId::from_u128(0));
        SharedThread {
            executor,
            metrics,
            recorder,
        }
    }

    async fn stop(self) {
        tokio::task::spawn_blocking(move || self.executor.stop()).await.unwrap();
    }
}

/// Returns how often the ticking match ticked until `failures` calls of other matches on its thread had timed out. `set_off` triggers those
/// calls.
async fn ticks_beside(looper: Guest, failures: u64, set_off: impl FnOnce(&Executor)) -> u64 {
    let engine = Engine::new(EngineConfig::default()).unwrap();
    let looper = engine.compile(&looper.component()).unwrap();
    let thread = SharedThread::new(&engine).await;
    let executor = &thread.executor;
    for number in 1..=LOOPERS {
        executor
            .create(new_match(number, &looper, &thread.metrics))
            .await
            .unwrap();
    }
    (1..=LOOPERS).for_each(|number| executor.open(MatchId::from_u128(number.into())));
    let before = thread.recorder.ticker.events.get();
    set_off(executor);
    let deadline = Instant::now() + Duration::from_secs(120);
    let ticks = loop {
        let ticks = thread.recorder.ticks.lock().clone();
        if ticks.len() as u64 >= failures {
            break ticks;
        }
        assert!(Instant::now() < deadline, "{} of {failures} were cut off", ticks.len());
        tokio::time::sleep(Duration::from_millis(10)).await;
    };
    thread.stop().await;
    ticks[ticks.len() - 1] - before
}

/// The fewest ticks that these tests accept. A call that times out has used at least 10 ms of CPU time, so six ticks fall due during the 30
/// such calls on any machine.
const TICKS_MIN: u64 = 3;

#[tokio::test(flavor = "multi_thread")]
async fn a_match_ticks_while_many_inputs_use_up_the_time_that_a_call_has() {
    let looper = Guest::new("looper").on("join", "(loop $again (br $again)) (call $ok)");
    let ticks = ticks_beside(looper, LOOPERS, |executor| {
        for number in 1..=LOOPERS {
            assert!(executor.up(life(), join(number)));
        }
    });
    let ticks = ticks.await;
    assert!(ticks >= TICKS_MIN, "{ticks}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_ticks_while_one_beside_it_has_one_call_after_the_other_cut_off() {
    let all = "(loop $again (call $add_bot @'b' (i32.const 800)) (call $kick (i32.load (i32.const 804)) @'')
           (local.set $i (i32.add (local.get $i) (i32.const 1))) (br_if $again (i32.lt_u (local.get $i) (i32.const 30))))
         (call $ok)";
    let mut looper = Guest::new("looper")
        .on("join", all)
        .on("leave", "(loop $again (br $again))");
    looper.max_players = 100;
    // One join has caused all of these `leave` events, which come before any other event of that match.
    let ticks = ticks_beside(looper, 30, |executor| assert!(executor.up(life(), join(1)))).await;
    assert!(ticks >= TICKS_MIN, "{ticks}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_match_ticks_while_others_are_created_whose_start_is_cut_off() {
    let engine = Engine::new(EngineConfig::default()).unwrap();
    let looper = Guest::new("looper").on("start", "(loop $again (br $again)) (call $ok)");
    let looper = engine.compile(&looper.component()).unwrap();
    let thread = SharedThread::new(&engine).await;
    for number in 1..=LOOPERS {
        let created = thread
            .executor
            .create(new_match(number, &looper, &thread.metrics))
            .await;
        assert_eq!(created.unwrap_err().code, ErrorCode::ModuleInvalid);
    }
    let ticks = thread.recorder.ticker.events.get();
    thread.stop().await;
    assert!(ticks >= TICKS_MIN, "{ticks}");
}
