//! A mock host for tests. It runs one match natively, lets the test control time, seats and randomness, and records the
//! match's outputs and requests.
//!
//! It gives the same guarantees as a node: the order of calls, seats that are never reused, `leave` after a kick,
//! payloads that fit the codec. A call that exceeds a budget (host calls, bytes, log lines, published state, timers;
//! see docs/reference/matches.md) panics with the node's message, so the test fails where the match would. It does not model CPU
//! time, memory, or the delivery of outputs to clients. [`Host::view`] shows the synced state that a seat has.
//!
//! A match that uses the [backend](crate::backend) runs [on](Builder::on) a [`Cluster`], which also calls functions.
//!
//! A test that expects a call to fail (a panic, a budget) wraps it in [`Host::undone`]. The match is then rolled back
//! to just before that call, and the test can continue.
//!
//! ```
//! # use rookery_sdk::prelude::*;
//! struct Dice {
//!     thrown: u32,
//! }
//!
//! impl Match for Dice {
//!     fn manifest() -> Manifest {
//!         Manifest::json("dice")
//!     }
//!
//!     fn start(_ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
//!         Ok(Dice { thrown: 0 })
//!     }
//!
//!     fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
//!         let sides: u32 = input.json().expect("a number of sides");
//!         self.thrown += 1;
//!         let eyes = 1 + ctx.random().below(sides);
//!         ctx.send_json(To::Everyone, &json!({ "seat": from, "eyes": eyes }));
//!     }
//! }
//!
//! let mut host = mock::Host::<Dice>::builder().random([3, 0]).start().unwrap();
//! let ana = host.join("ana").unwrap();
//! host.message(ana, json!(6));
//! assert_eq!(host.heard_json(ana), [json!({ "seat": ana, "eyes": 4 })]);
//! // What a client sends may be anything; this match should not have panicked.
//! let words = host.undone(|host| host.message(ana, json!("many")));
//! assert!(words.contains("a number of sides"));
//! assert_eq!(host.game().thrown, 1);
//! ```

mod budget;
mod cluster;
mod gate;
mod link;
mod notes;
mod outputs;
mod pace;
mod recorder;
mod refusing;
mod tables;
mod travellers;
mod watching;

use std::fmt;
use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, catch_unwind};

use rookery_state::inputs::InputSchema;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::backend::audience::watchers_in;
use crate::backend::{Committed, decode};
use crate::context::{Context, Level, take_cursor, take_reason};
use crate::manifest::Manifest;
use crate::matches::Match;
use crate::payload::Payload;
use crate::synced::syncer::NOT_SYNCED;
use crate::types::{
    Entry, FROM, Failure, Invitee, LeaveReason, PREVIOUS_SEAT, Player, Refusal, Role, Saved, Seat, Setup, Signal,
};

use link::Link;
use pace::{Input, Pace};
use recorder::{EPOCH_MS, FollowUp, Occupant, Unserved};
use tables::{Tables, root_of};

pub use cluster::{CallError, Cluster, CreatedMatch, Job, LedgerLine, Notification, Outbound, Webhook};
pub use outputs::{Output, Request};
pub(crate) use recorder::Recorder;
// For `export!`.
#[doc(hidden)]
pub use {inventory::submit, tables::SyncedMatch};

/// The most consecutive answers. Beyond it, the mock assumes that the match loops endlessly, making a new request after each answer.
const ANSWERS_MAX: u32 = 100_000;

/// Why a player did not get a seat.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    /// Every seat of that role is taken.
    #[error("the match is full")]
    Full,
    /// The match closed itself to further players.
    #[error("the match is not joinable")]
    Closed,
    /// The match or its gate refused, or a node would make the join wait for the [start timer](crate::Manifest::start_timer).
    #[error("the match refused: {0}")]
    Refused(String),
}

/// Runs one match natively, for tests.
pub struct Host<M: Match> {
    game: M,
    ctx: Context,
    beginning: Beginning,
    /// The test's actions since the match started, so that the match can be replayed up to a call that failed.
    steps: Vec<Step>,
    last_tick_ms: u64,
    ticks: u64,
    pace: Pace,
    inputs: Option<InputSchema>,
    link: Link,
    /// The players whom the matchmaker invited after the start.
    added: Vec<Invitee>,
    /// Whether a zone is ending, and `leave` is being called for each of its seats.
    is_ending: bool,
}

/// Everything needed to start the mock match, or to replay it from the start.
#[derive(Debug, Clone)]
struct Beginning {
    seed: u64,
    scripted: Vec<u64>,
    unix_ms: u64,
    setup: Setup,
    cluster: Option<Cluster>,
    /// The other modules in the match's namespace or world.
    kin: Vec<String>,
    is_consistent: bool,
}

/// Identifies the match that sends mail or transfers a player.
#[derive(Debug, Clone)]
struct Sender {
    id: String,
    module: String,
}

/// One action of a test, recorded so that the match can be replayed.
#[derive(Debug, Clone)]
enum Step {
    Join {
        name: String,
        role: Role,
        data: Payload,
        from: Option<Sender>,
    },
    Leave(Seat, LeaveReason),
    Message(Seat, u32, Option<u64>, Payload),
    Advance(u64),
    Receive(Sender, Payload),
    Answer(u32, Result<Vec<Entry>, Failure>),
    Signal(Signal),
    Invite(String, u32),
    Resync(Seat),
    End(String),
    Save,
    Load(Saved),
    Script(Vec<u64>),
    TakeOutputs,
    TakeRequests,
}

impl<M: Match> fmt::Debug for Host<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Host")
            .field("now_ms", &self.ctx.host.now_ms)
            .field("seats", &self.ctx.host.seats)
            .finish_non_exhaustive()
    }
}

/// Configures and starts a mock match.
#[derive(Debug, Clone)]
pub struct Builder<M> {
    beginning: Beginning,
    rules: PhantomData<M>,
}

impl<M: Match> Builder<M> {
    /// Sets the parameters: a `serde_json::Value`, JSON text, or bytes.
    pub fn params(mut self, params: impl Into<Payload>) -> Self {
        self.beginning.setup.params = params.into();
        self
    }

    /// Sets the random seed. The same seed and the same calls give the same match.
    pub fn seed(mut self, seed: u64) -> Self {
        self.beginning.seed = seed;
        self
    }

    /// Fixes the first random results, as [`Host::script_random`] does for later ones.
    pub fn random(mut self, results: impl IntoIterator<Item = u64>) -> Self {
        self.beginning.scripted.extend(results);
        self
    }

    /// Sets the Unix time at which the match starts.
    pub fn unix_ms(mut self, unix_ms: u64) -> Self {
        self.beginning.unix_ms = unix_ms;
        self
    }

    /// Sets the match's registered name, such as `world/zone`.
    pub fn name(mut self, name: &str) -> Self {
        self.beginning.setup.name = Some(name.to_owned());
        self
    }

    /// Declares another module as part of the match's namespace or world, so that [`Accepts::Namespace`](crate::Accepts::Namespace) accepts
    /// its mail and transfers.
    pub fn kin(mut self, module: &str) -> Self {
        self.beginning.kin.push(module.to_owned());
        self
    }

    /// Makes the match a zone: at its end each seat gets `leave` with [`LeaveReason::Ended`], before the signal
    /// `match.ending`.
    pub fn consistent(mut self) -> Self {
        self.beginning.is_consistent = true;
        self
    }

    /// Adds a player whom the matchmaker invited.
    pub fn invite(mut self, player_id: &str, team: u32) -> Self {
        let player_id = player_id.to_owned();
        self.beginning.setup.invited.push(Invitee {
            player_id,
            team,
            party: None,
            properties: "{}".to_owned(),
        });
        self
    }

    /// Runs the match on a mock cluster, starting at the cluster's current time. The cluster answers the match's requests to the backend,
    /// to storage and for content right after each call. The match gets an [id](Host::id) of its own.
    pub fn on(mut self, cluster: &Cluster) -> Self {
        self.beginning.unix_ms = cluster.unix_ms();
        self.beginning.cluster = Some(cluster.clone());
        self
    }

    /// Starts the match.
    ///
    /// # Panics
    /// When the manifest has faults.
    pub fn start(mut self) -> Result<Host<M>, Refusal> {
        if let Some(cluster) = &self.beginning.cluster {
            self.beginning.setup.match_id = cluster.new_match_id();
        }
        Host::begin(self.beginning, Link::default())
    }
}

/// Creating a match.
impl<M: Match> Host<M> {
    /// Returns a builder, for matches that need more than parameters.
    pub fn builder() -> Builder<M> {
        let setup = Setup {
            match_id: "01MOCKMATCH".to_owned(),
            ..Setup::default()
        };
        Builder {
            beginning: Beginning {
                seed: 1,
                scripted: Vec::new(),
                unix_ms: EPOCH_MS,
                setup,
                cluster: None,
                kin: Vec::new(),
                is_consistent: false,
            },
            rules: PhantomData,
        }
    }

    /// Returns the manifest as a node gets it, with the schema of the synced state.
    pub fn manifest() -> Manifest {
        root_of::<M>().map_or_else(M::manifest, |root| root.declare(M::manifest()))
    }

    /// Starts a match with these parameters.
    ///
    /// # Panics
    /// When the manifest has faults.
    pub fn start(params: impl Into<Payload>) -> Result<Self, Refusal> {
        Self::builder().params(params).start()
    }

    fn begin(beginning: Beginning, link: Link) -> Result<Self, Refusal> {
        let mut recorder = Recorder::new(M::manifest(), beginning.seed);
        recorder.match_id.clone_from(&beginning.setup.match_id);
        recorder.scripted.extend(&beginning.scripted);
        recorder.unix_start_ms = beginning.unix_ms;
        recorder.has_cluster = beginning.cluster.is_some();
        recorder.tables = Self::empty_tables();
        let mut ctx = Context {
            host: recorder,
            input_number: 0,
            scan_cursor: None,
            refusal_reason: None,
            sender_module: None,
            is_sync_due: true,
            held: None,
        };
        let game = M::start(&mut ctx, &beginning.setup)?;
        let mut host = Host {
            game,
            ctx,
            beginning,
            steps: Vec::new(),
            last_tick_ms: 0,
            ticks: 0,
            pace: Pace::new(&M::manifest()),
            inputs: (M::manifest().property(crate::inputs::MANIFEST_KEY))
                .and_then(|text| InputSchema::parse(text).ok()),
            link,
            added: Vec::new(),
            is_ending: false,
        };
        host.settle();
        Ok(host)
    }

    fn empty_tables() -> Option<Tables> {
        root_of::<M>().map(|root| Tables::new(root.shape, M::manifest().tick_hz))
    }
}

/// Playing the match.
impl<M: Match> Host<M> {
    /// Seats a player whose id and name are `name`.
    pub fn join(&mut self, name: &str) -> Result<Seat, JoinError> {
        self.join_as(name, Role::Player, Payload::default())
    }

    /// Seats a spectator whose id and name are `name`.
    pub fn watch(&mut self, name: &str) -> Result<Seat, JoinError> {
        self.join_as(name, Role::Spectator, Payload::default())
    }

    /// Seats a player with a role and join `data`. A player who is already seated gets the same seat, and `join` is not
    /// called. If the match runs [on](Builder::on) a cluster that has a `join` gate, the gate is called first.
    pub fn join_as(&mut self, name: &str, role: Role, data: impl Into<Payload>) -> Result<Seat, JoinError> {
        let data = self.pass_gate(name, role, data.into())?;
        self.admit(name, role, data, None)
    }

    /// Seats a player who is transferred with `ctx` from the match `from`, which has the same module.
    pub fn transfer(&mut self, name: &str, from: &str, ctx: impl Into<Payload>) -> Result<Seat, JoinError> {
        self.transfer_from(name, from, &M::manifest().name, ctx)
    }

    /// Seats a player who is transferred from the match `from` of `module`, if the manifest accepts that module.
    pub fn transfer_from(
        &mut self,
        name: &str,
        from: &str,
        module: &str,
        ctx: impl Into<Payload>,
    ) -> Result<Seat, JoinError> {
        let from = self
            .accepted(from, module)
            .map_err(|refusal| JoinError::Refused(refusal.to_string()))?;
        self.admit(name, Role::Player, ctx.into(), Some(from))
    }

    fn accepted(&self, id: &str, module: &str) -> Result<Sender, Refusal> {
        let (manifest, id, module) = (&self.ctx.host.manifest, id.to_owned(), module.to_owned());
        if manifest.property("accepts").is_none_or(|accepts| accepts == "any")
            || module == manifest.name
            || self.beginning.kin.contains(&module)
        {
            return Ok(Sender { id, module });
        }
        Err(format!("the match accepts only its namespace, and {module} is not its `kin`").into())
    }

    /// Seats a player again whose transfer the match `from` refused. The player gets a new seat, and `join` gets the transfer's `ctx`.
    ///
    /// # Panics
    /// When the match refuses the player, which is not allowed here.
    pub fn turn_back(&mut self, name: &str, from: &str, ctx: impl Into<Payload>) -> Seat {
        let seated = self.transfer(name, from, ctx);
        seated.expect("a match may not refuse a player who comes back")
    }

    fn admit(&mut self, name: &str, role: Role, data: Payload, from: Option<Sender>) -> Result<Seat, JoinError> {
        self.steps.push(Step::Join {
            name: name.to_owned(),
            role,
            data: data.clone(),
            from: from.clone(),
        });
        let recorder = &mut self.ctx.host;
        if let Some((seat, _)) = recorder.seats.iter().find(|(_, occupant)| occupant.player_id == name) {
            return Ok(*seat);
        }
        let is_back = from.as_ref().is_some_and(|from| from.id == recorder.match_id);
        if recorder.is_starting() && !is_back {
            return Err(JoinError::Refused(
                "the match's `start` has not finished yet".to_owned(),
            ));
        }
        if recorder.is_full(role) {
            return Err(JoinError::Full);
        }
        let is_open = recorder.joinable || is_back || from.is_none() && recorder.belongs(name);
        if role == Role::Player && !is_open {
            return Err(JoinError::Closed);
        }
        let extra = match (&from, recorder.lapsed.get(name)) {
            (Some(from), _) => vec![(FROM.to_owned(), from.id.clone())],
            (None, Some(seat)) if role == Role::Player => vec![(PREVIOUS_SEAT.to_owned(), seat.to_string())],
            (None, _) => Vec::new(),
        };
        let seat = recorder.seat(Occupant {
            player_id: name.to_owned(),
            name: name.to_owned(),
            role,
        });
        let invited = &self.beginning.setup.invited;
        let team = invited
            .iter()
            .chain(&self.added)
            .find(|invitee| invitee.player_id == name)
            .map(|invitee| invitee.team);
        let player = Player {
            seat,
            id: name.to_owned(),
            name: name.to_owned(),
            role,
            team,
            extra,
            from_module: from.map(|from| from.module),
        };
        self.ctx.host.begin(0);
        self.ctx.host.begin_join(seat);
        let joined = self.ctx.join(&mut self.game, &player, data, is_back);
        self.ctx.host.end_join(joined.is_err());
        if let Err(refusal) = joined {
            self.ctx.host.free(seat);
            self.settle();
            return Err(JoinError::Refused(refusal.to_string()));
        }
        if role == Role::Player {
            self.ctx.host.lapsed.remove(name);
        }
        let kept = self.ctx.host.travellers.arrive(name, seat);
        if is_back {
            self.ctx.host.outputs.extend(kept);
        }
        self.settle();
        Ok(seat)
    }

    /// Tells the match that the matchmaker has invited a further player, as after [`Context::open_backfill`]. The player still has to
    /// [`join`](Host::join).
    pub fn invite(&mut self, player_id: &str, team: u32) {
        self.steps.push(Step::Invite(player_id.to_owned(), team));
        let signal = Signal {
            topic: "invitee.added".to_owned(),
            data: serde_json::json!({ "player_id": player_id, "team": team, "properties": {} }).to_string(),
        };
        self.added.extend(signal.invitee());
        self.hear(signal);
    }

    /// Frees a seat and calls `leave`. After [`LeaveReason::TimedOut`], the player's next join has a [`Player::previous_seat`].
    ///
    /// # Panics
    /// When the seat is empty.
    pub fn leave(&mut self, seat: Seat, reason: LeaveReason) {
        self.steps.push(Step::Leave(seat, reason));
        assert!(self.ctx.host.seats.contains_key(&seat), "nobody sits on seat {seat}");
        let occupant = &self.ctx.host.seats[&seat];
        if reason == LeaveReason::TimedOut && occupant.role == Role::Player {
            self.ctx.host.lapsed.insert(occupant.player_id.clone(), seat);
        }
        self.follow(0, FollowUp::Leave { seat, reason });
        self.settle();
    }

    /// Sends an input without a number. With a [pace](crate::Manifest::pace), a paced input waits for its tick.
    ///
    /// # Panics
    /// When the seat is empty, the match has ended, or the payload does not fit the codec. A node would not deliver
    /// such an input.
    pub fn message(&mut self, from: Seat, data: impl Into<Payload>) {
        self.message_numbered(from, 0, data);
    }

    /// Sends input `n` of this seat; 0 is an input without a number.
    ///
    /// # Panics
    /// As [`message`](Host::message).
    pub fn message_numbered(&mut self, from: Seat, n: u32, data: impl Into<Payload>) {
        self.input(from, n, None, data.into());
    }

    /// Sends an input from a player whose client was displaying the match time `seen_at_ms`, for [`Context::as_seen`]. As on a node, that
    /// time is clamped to the longest history that the state keeps.
    ///
    /// # Panics
    /// As [`message`](Host::message), and when the match has no synced state.
    pub fn message_seen(&mut self, from: Seat, seen_at_ms: u64, data: impl Into<Payload>) {
        let oldest_ms = self.now_ms().saturating_sub(self.tables().history_ms());
        self.input(from, 0, Some(seen_at_ms.clamp(oldest_ms, self.now_ms())), data.into());
    }

    fn input(&mut self, from: Seat, n: u32, seen_at_ms: Option<u64>, data: Payload) {
        self.steps.push(Step::Message(from, n, seen_at_ms, data.clone()));
        assert!(self.ctx.host.seats.contains_key(&from), "nobody sits on seat {from}");
        assert!(!self.ctx.host.is_over, "the match has ended");
        self.ctx.host.check("the input", &data);
        if let Some(input) = self.pace.offer(from, Input { n, seen_at_ms, data }) {
            self.apply_input(from, input);
        }
    }

    fn apply_input(&mut self, from: Seat, Input { n, seen_at_ms, data }: Input) {
        self.ctx.input_number = n;
        self.ctx.host.seen_at_ms = seen_at_ms;
        self.ctx.host.begin(0);
        // As on a node, an input that plainly fits the module's schema arrives as a record.
        let record = self.inputs.as_ref().and_then(|schema| schema.record(&data));
        let data = record.map_or(data, |record| record.as_bytes().into());
        self.game.message(&mut self.ctx, from, data);
        self.ctx.input_number = 0;
        self.ctx.host.seen_at_ms = None;
        self.settle();
    }

    /// Advances the clock, and runs every timer and tick at its time. Timers run before a tick of the same moment. A match on a
    /// [`Cluster`] first gets the signals that commits have sent it.
    pub fn advance(&mut self, ms: u64) {
        self.hear_committed_signals();
        self.steps.push(Step::Advance(ms));
        let until_ms = self.ctx.host.now_ms + ms;
        while !self.ctx.host.is_over {
            let timer = self.ctx.host.timers.iter().map(|(id, due_ms)| (*due_ms, *id)).min();
            let tick_ms = self.next_tick_ms();
            self.ctx.host.begin(0);
            match (timer, tick_ms) {
                (Some((due_ms, id)), tick_ms)
                    if due_ms <= until_ms && tick_ms.is_none_or(|tick_ms| due_ms <= tick_ms) =>
                {
                    self.ctx.host.now_ms = due_ms.max(self.ctx.host.now_ms);
                    self.ctx.host.timers.remove(&id);
                    self.game.timer(&mut self.ctx, id);
                }
                (_, Some(tick_ms)) if tick_ms <= until_ms => {
                    self.ctx.host.now_ms = tick_ms;
                    self.apply_paced();
                    if self.ctx.host.is_over {
                        break;
                    }
                    self.ctx.host.begin(0);
                    self.ticks += 1;
                    let elapsed_ms = u32::try_from(tick_ms - self.last_tick_ms).unwrap_or(u32::MAX);
                    self.last_tick_ms = tick_ms;
                    self.ctx.sync();
                    self.game.tick(&mut self.ctx, elapsed_ms);
                }
                _ => break,
            }
            self.settle();
        }
        self.ctx.host.now_ms = until_ms;
    }

    fn hear_committed_signals(&mut self) {
        let Beginning { cluster, setup, .. } = &self.beginning;
        // When the match is played again, its signals are among the steps.
        let Some(cluster) = cluster.as_ref().filter(|_| self.link.replay.is_none()) else {
            return;
        };
        for data in cluster.take_signals(|target| target == setup.match_id || Some(target) == setup.name.as_deref()) {
            if !self.ctx.host.is_over {
                self.signal("operator", serde_json::json!({ "data": data }));
            }
        }
    }

    /// Advances the clock to the next tick, and runs it.
    ///
    /// # Panics
    /// When the manifest has no ticks.
    pub fn tick(&mut self) {
        let tick_ms = self.next_tick_ms().expect("the manifest has no ticks");
        self.advance(tick_ms - self.ctx.host.now_ms);
    }

    /// Delivers mail from a match of the same module.
    pub fn receive(&mut self, sender: &str, data: impl Into<Payload>) {
        let (id, module) = (sender.to_owned(), M::manifest().name);
        self.deliver(Sender { id, module }, data.into());
    }

    /// Delivers mail from a match of `module`, if the manifest accepts that module.
    pub fn receive_from(&mut self, sender: &str, module: &str, data: impl Into<Payload>) -> Result<(), Refusal> {
        let sender = self.accepted(sender, module)?;
        self.deliver(sender, data.into());
        Ok(())
    }

    fn deliver(&mut self, sender: Sender, data: Payload) {
        self.steps.push(Step::Receive(sender.clone(), data.clone()));
        self.ctx.host.begin(0);
        self.ctx.sender_module = Some(sender.module);
        self.game.receive(&mut self.ctx, &sender.id, data);
        self.ctx.sender_module = None;
        self.settle();
    }

    /// Answers a request.
    pub fn answer(&mut self, request: u32, outcome: Result<Vec<Entry>, Failure>) {
        self.steps.push(Step::Answer(request, outcome.clone()));
        self.call_answer(request, outcome);
        self.settle();
    }

    fn call_answer(&mut self, request: u32, mut outcome: Result<Vec<Entry>, Failure>) {
        self.ctx.host.begin(0);
        self.ctx.scan_cursor = take_cursor(&mut outcome);
        self.ctx.refusal_reason = take_reason(&mut outcome);
        self.ctx.host.travellers.failed = outcome.is_err().then_some(request);
        self.game.answer(&mut self.ctx, request, outcome);
        self.ctx.scan_cursor = None;
        self.ctx.refusal_reason = None;
        self.ctx.host.travellers.failed = None;
    }

    /// Answers a scan as a node would if `stored` were the whole collection: with the matching values, and a cursor if more remain.
    ///
    /// # Panics
    /// When the match has made no scan with this number.
    pub fn answer_scan(&mut self, request: u32, stored: &[Entry]) {
        let (prefix, cursor, limit) = self.ctx.host.scans.get(&request).expect("the request is no scan");
        self.answer(request, Ok(link::page(stored, prefix, cursor, *limit)));
    }

    /// Ends the match from outside, with the signal `match.ending` and a reason such as `operator` or `empty`. A match
    /// that finishes gets that signal by itself.
    ///
    /// # Panics
    /// When the match has ended.
    pub fn end(&mut self, reason: &str) {
        self.steps.push(Step::End(reason.to_owned()));
        assert!(!self.ctx.host.is_over, "the match has ended");
        self.call_last(reason);
    }

    /// Answers the pending requests, then calls `leave` for each seat.
    fn vacate(&mut self) {
        self.is_ending = true;
        self.settle();
        for (seat, _) in self.seats() {
            let reason = LeaveReason::Ended;
            self.follow(0, FollowUp::Leave { seat, reason });
            self.settle();
        }
    }

    /// Makes the match's last call, the signal `match.ending`. Transfers requested in it are dropped, because no call follows.
    fn call_last(&mut self, reason: &str) {
        if self.beginning.is_consistent {
            self.vacate();
        }
        self.ctx.host.is_over = true;
        self.ctx.host.begin(0);
        let before = self.ctx.host.requests.len();
        let signal = Signal {
            topic: "match.ending".to_owned(),
            data: serde_json::json!({ "reason": reason }).to_string(),
        };
        self.ctx.sync();
        self.game.signal(&mut self.ctx, signal);
        self.end_call();
        let Recorder {
            requests, follow_ups, ..
        } = &mut self.ctx.host;
        let last = requests.split_off(before).into_iter();
        requests.extend(last.filter(|request| !matches!(request, Request::Transfer { .. })));
        follow_ups.clear();
        // Requests count after the end too. Their answers reach nobody, so a refused commit is logged.
        while let Some(request) = self.ctx.host.unserved.pop_front() {
            let is_commit = request.is_commit();
            let (_, outcome) = self.serve(request);
            if is_commit && let Err(failed) = decode::<Committed>(outcome) {
                let line = format!("a commit at the end of the match was refused: {failed}");
                self.ctx.host.log.push((Level::Warn, line));
            }
        }
    }

    /// Sends a signal, such as `("seat.away", json!({"seat": seat}))`.
    pub fn signal(&mut self, topic: &str, data: Value) {
        self.signal_text(Signal {
            topic: topic.to_owned(),
            data: data.to_string(),
        });
    }

    fn signal_text(&mut self, signal: Signal) {
        self.steps.push(Step::Signal(signal.clone()));
        match watchers_in(&signal.topic, &signal.data) {
            Some(watchers) => self.ctx.host.watchers = watchers,
            None => self.hear(signal),
        }
    }

    fn hear(&mut self, signal: Signal) {
        self.ctx.host.begin(0);
        self.game.signal(&mut self.ctx, signal);
        self.settle();
    }

    /// Tells the match that a seat missed outputs.
    pub fn resync(&mut self, seat: Seat) {
        self.steps.push(Step::Resync(seat));
        self.ctx.host.begin(0);
        self.game.resync(&mut self.ctx, seat);
        self.settle();
    }

    /// Calls the match's `save`, and returns the serialized state.
    ///
    /// # Panics
    /// When the state is larger than a node takes.
    pub fn save(&mut self) -> Vec<u8> {
        self.steps.push(Step::Save);
        self.ctx.host.begin(0);
        let state = self.game.save();
        if state.len() > budget::SAVE_BYTES_MAX {
            budget::fail(
                "bytes",
                format_args!("more data at once than the host takes from a module"),
            );
        }
        state
    }

    /// Loads a state that version `saved_by` of the module saved, as a hot upgrade does. A refusal leaves the match
    /// unchanged.
    pub fn load(&mut self, saved_by: &str, state: impl Into<Payload>) -> Result<(), Refusal> {
        self.resume(saved_by, state, r#"{"reason":"upgrade"}"#.to_owned())
    }

    /// Lets the match sleep for this long. It wakes for each timer at its moment, and its ticks pause. It is saved and loaded each time,
    /// unless it saves nothing.
    ///
    /// # Panics
    /// If the manifest has no [`sleep_after_ms`](crate::Manifest::sleep_after_ms).
    pub fn sleep(&mut self, ms: u64) -> Result<(), Refusal> {
        let sleeps = self
            .ctx
            .host
            .manifest
            .extra
            .iter()
            .any(|(key, _)| key == "sleep-after-ms");
        assert!(sleeps, "the manifest has no `sleep_after_ms`");
        let until_ms = self.ctx.host.now_ms + ms;
        loop {
            let (state, host) = (self.save(), &mut self.ctx.host);
            let slept_ms = host
                .timers
                .values()
                .fold(until_ms, |first, due_ms| first.min(*due_ms))
                .saturating_sub(host.now_ms);
            (host.now_ms, self.last_tick_ms) = (host.now_ms + slept_ms, self.last_tick_ms + slept_ms);
            self.ticks = self.last_tick_ms * u64::from(host.manifest.tick_hz) / 1_000;
            let (saved_by, data) = (
                host.manifest.version.clone(),
                format!(r#"{{"reason":"woken","slept_ms":{slept_ms}}}"#),
            );
            self.steps.push(Step::Advance(slept_ms));
            let topic = "match.resumed".to_owned();
            match state.is_empty() {
                true => self.hear(Signal { topic, data }),
                false => self.resume(&saved_by, state, data)?,
            }
            self.advance(0);
            if self.ctx.host.now_ms >= until_ms || self.ctx.host.is_over {
                return Ok(());
            }
        }
    }

    fn resume(&mut self, saved_by: &str, state: impl Into<Payload>, data: String) -> Result<(), Refusal> {
        let saved = Saved {
            by: saved_by.to_owned(),
            state: state.into().into_bytes(),
        };
        self.steps.push(Step::Load(saved.clone()));
        self.ctx.host.begin(0);
        let tables = std::mem::replace(&mut self.ctx.host.tables, Self::empty_tables());
        self.game =
            M::load(&mut self.ctx, &self.beginning.setup, saved).inspect_err(|_| self.ctx.host.tables = tables)?;
        self.ctx.sync();
        self.end_call();
        self.hear(Signal {
            topic: "match.resumed".to_owned(),
            data,
        });
        Ok(())
    }

    /// Saves the match and loads it again, as a hot upgrade does.
    pub fn save_and_load(&mut self) -> Result<(), Refusal> {
        let state = self.save();
        let saved_by = self.ctx.host.manifest.version.clone();
        self.load(&saved_by, state)
    }

    /// Fixes the next results of [`Random::below`](crate::context::Random::below) and
    /// [`Random::bits`](crate::context::Random::bits). Later results come from the seed again.
    pub fn script_random(&mut self, results: impl IntoIterator<Item = u64>) {
        let results: Vec<u64> = results.into_iter().collect();
        self.ctx.host.scripted.extend(&results);
        self.steps.push(Step::Script(results));
    }

    /// Fixes the next results of [`Random::unit`](crate::context::Random::unit), each in 0 .. 1.
    pub fn script_units(&mut self, results: impl IntoIterator<Item = f64>) {
        // The inverse of how a unit is made of 64 bits, of which it has 53.
        let bits = |unit: f64| ((unit * (1u64 << 53) as f64) as u64) << 11;
        self.script_random(results.into_iter().map(bits));
    }

    /// Runs `play`, whose last call must fail, and undoes that call: the match, its seats, timers, random state and
    /// requests are as they were before it. Returns the failure's message, which begins with its kind when a budget was
    /// exceeded (`host_calls: ...`). An [`advance`](Host::advance) is undone as a whole. Unlike a node, the mock gives the next call
    /// the random numbers that the failed one has drawn.
    ///
    /// The undo replays the match from its start, so it exposes match logic that keeps state outside of itself (a
    /// static, a file). A [`Cluster`] keeps what earlier calls have committed, also within the same `advance`.
    ///
    /// # Panics
    /// When nothing fails.
    pub fn undone(&mut self, play: impl FnOnce(&mut Self)) -> String {
        let Err(panic) = catch_unwind(AssertUnwindSafe(|| play(self))) else {
            panic!("nothing failed, so there is nothing to undo");
        };
        let mut steps = std::mem::take(&mut self.steps);
        steps.pop();
        let link = Link {
            replay: Some(std::mem::take(&mut self.link.answers).into()),
            ..Link::default()
        };
        let started = Self::begin(self.beginning.clone(), link);
        *self = started.expect("the match started before, and match logic is deterministic");
        for step in steps {
            self.repeat(step);
        }
        self.link.replay = None;
        budget::words(&*panic)
    }

    /// Replays a test action that succeeded before, as part of an undo.
    fn repeat(&mut self, step: Step) {
        match step {
            Step::Join { name, role, data, from } => {
                let _ = self.admit(&name, role, data, from);
            }
            Step::Leave(seat, reason) => self.leave(seat, reason),
            Step::Message(from, n, seen_at_ms, data) => self.input(from, n, seen_at_ms, data),
            Step::Advance(ms) => self.advance(ms),
            Step::Receive(sender, data) => self.deliver(sender, data),
            Step::Answer(request, outcome) => self.answer(request, outcome),
            Step::Signal(signal) => self.signal_text(signal),
            Step::Invite(player_id, team) => self.invite(&player_id, team),
            Step::Resync(seat) => self.resync(seat),
            Step::End(reason) => self.end(&reason),
            Step::Save => {
                self.save();
            }
            Step::Load(saved) => {
                let _ = self.load(&saved.by, saved.state);
            }
            Step::Script(results) => self.script_random(results),
            Step::TakeOutputs => {
                self.take_outputs();
            }
            Step::TakeRequests => {
                self.take_requests();
            }
        }
    }
}

/// Inspecting the match.
impl<M: Match> Host<M> {
    /// Returns the match itself.
    pub fn game(&self) -> &M {
        &self.game
    }

    /// Returns the match's id.
    pub fn id(&self) -> &str {
        &self.beginning.setup.match_id
    }

    /// Returns the [synced state](crate::synced) as this seat's client has it after the last sync; in a ticking match, call
    /// [`tick`](Host::tick) first. Maps are objects and lists are arrays. A hidden map or list is empty, and a hidden field is absent.
    ///
    /// # Panics
    /// When the match has no synced state.
    pub fn view(&self, seat: Seat) -> Value {
        self.tables().view(seat)
    }

    fn tables(&self) -> &Tables {
        self.ctx.host.tables.as_ref().expect(NOT_SYNCED)
    }

    /// Returns the milliseconds since the match started.
    pub fn now_ms(&self) -> u64 {
        self.ctx.host.now_ms
    }

    /// Takes every reliable output made since the last call, in order.
    pub fn take_outputs(&mut self) -> Vec<Output> {
        self.steps.push(Step::TakeOutputs);
        std::mem::take(&mut self.ctx.host.outputs)
    }

    /// Returns the messages that this seat received, in order, except those already taken.
    pub fn heard(&self, seat: Seat) -> Vec<Payload> {
        let outputs = self.ctx.host.outputs.iter();
        outputs
            .filter(|output| output.heard_by.contains(&seat))
            .map(|output| output.data.clone())
            .collect()
    }

    /// Returns the messages that this seat received, as JSON.
    ///
    /// # Panics
    /// When an output is not JSON.
    pub fn heard_json(&self, seat: Seat) -> Vec<Value> {
        self.heard(seat)
            .iter()
            .map(|data| data.json().expect("the output is not JSON"))
            .collect()
    }

    /// Returns the messages that this seat received, decoded from MessagePack.
    ///
    /// # Panics
    /// When a message does not decode as `T`.
    pub fn heard_msgpack<T: DeserializeOwned>(&self, seat: Seat) -> Vec<T> {
        self.heard(seat)
            .iter()
            .map(|data| data.msgpack().expect("the output is not this type in MessagePack"))
            .collect()
    }

    /// Returns the published value of a key that everyone sees.
    pub fn published(&self, key: &str) -> Option<&Payload> {
        self.ctx.host.published.get(&(None, key.to_owned()))
    }

    /// Returns the published value of a key that this seat alone sees.
    pub fn published_to(&self, seat: Seat, key: &str) -> Option<&Payload> {
        self.ctx.host.published.get(&(Some(seat), key.to_owned()))
    }

    /// Returns the published value of a key that everyone sees, as JSON.
    ///
    /// # Panics
    /// When it is not JSON.
    pub fn published_json(&self, key: &str) -> Option<Value> {
        self.published(key)
            .map(|data| data.json().expect("the value is not JSON"))
    }

    /// Returns the published value of a key that everyone sees, decoded from MessagePack.
    ///
    /// # Panics
    /// When the value does not decode as `T`.
    pub fn published_msgpack<T: DeserializeOwned>(&self, key: &str) -> Option<T> {
        self.published(key)
            .map(|data| data.msgpack().expect("the value is not this type in MessagePack"))
    }

    /// Returns how many times the match has published a value.
    pub fn publishes(&self) -> usize {
        self.ctx.host.publishes
    }

    /// Returns the outcome, once the match has ended.
    pub fn outcome(&self) -> Option<&Payload> {
        self.ctx.host.outcome.as_ref()
    }

    /// Returns the outcome as JSON, once the match has ended.
    ///
    /// # Panics
    /// When it is not JSON.
    pub fn outcome_json(&self) -> Option<Value> {
        self.outcome().map(|data| data.json().expect("the outcome is not JSON"))
    }

    /// Returns the outcome, decoded from MessagePack, once the match has ended.
    ///
    /// # Panics
    /// When the outcome does not decode as `T`.
    pub fn outcome_msgpack<T: DeserializeOwned>(&self) -> Option<T> {
        self.outcome()
            .map(|data| data.msgpack().expect("the outcome is not this type in MessagePack"))
    }

    /// Returns the seats that are taken, bots included, with their roles.
    pub fn seats(&self) -> Vec<(Seat, Role)> {
        let seats = self.ctx.host.seats.iter();
        seats.map(|(seat, occupant)| (*seat, occupant.role)).collect()
    }

    /// Returns the name of the seat's occupant.
    pub fn name_of(&self, seat: Seat) -> Option<&str> {
        let occupant = self.ctx.host.seats.get(&seat);
        occupant.map(|occupant| occupant.name.as_str())
    }

    /// Returns whether further players may join.
    pub fn is_joinable(&self) -> bool {
        self.ctx.host.joinable
    }

    /// Returns a property of the label.
    pub fn label(&self, name: &str) -> Option<&str> {
        self.ctx.host.label.get(name).map(String::as_str)
    }

    /// Takes the requests made since the last call, in order.
    pub fn take_requests(&mut self) -> Vec<Request> {
        self.steps.push(Step::TakeRequests);
        std::mem::take(&mut self.ctx.host.requests)
    }

    /// Returns all mail that the match has sent by [`tell_lossy`](crate::context::Mail::tell_lossy). It is among the
    /// [requests](Host::take_requests) too.
    pub fn lossy_mail(&self) -> &[Request] {
        &self.ctx.host.lossy_mail
    }

    /// Returns the lines that the match logged.
    pub fn log(&self) -> &[(Level, String)] {
        &self.ctx.host.log
    }

    /// Returns the reason for each input that [`Context::input`] has dropped.
    pub fn misfits(&self) -> &[String] {
        &self.ctx.host.dropped
    }

    /// Returns the match time of the next tick, if the match ticks. Ticks are computed from the start, so that 60 Hz gives 60 ticks a
    /// second, and not 62 as with a fixed 16 ms.
    fn next_tick_ms(&self) -> Option<u64> {
        let tick_hz = u64::from(self.ctx.host.manifest.tick_hz);
        (tick_hz > 0).then(|| (self.ticks + 1) * 1_000 / tick_hz)
    }

    /// Runs everything that the last call caused: follow-up calls, and the cluster's answers to its requests.
    fn settle(&mut self) {
        for _ in 0..ANSWERS_MAX {
            self.follow_call();
            let Some(request) = self.ctx.host.unserved.pop_front() else {
                return;
            };
            let (request, outcome) = self.serve(request);
            self.call_answer(request, outcome);
        }
        panic!("the match meets each answer with another request, {ANSWERS_MAX} times in a row");
    }

    fn serve(&mut self, request: Unserved) -> (u32, Result<Vec<Entry>, Failure>) {
        let Beginning { cluster, setup, .. } = &self.beginning;
        let cluster = cluster
            .as_ref()
            .expect("only a match on a cluster has unserved requests");
        let is_commit = request.is_commit();
        let (number, outcome) = self.link.serve(cluster, &setup.match_id, &self.ctx.host, request);
        if is_commit && let Some(warning) = link::refusal_in(&outcome) {
            self.ctx.host.log.push((Level::Warn, warning));
        }
        (number, outcome)
    }

    /// Runs the calls that immediately follow the last one: leaves, answers to refused requests, and the end of the match.
    fn follow_call(&mut self) {
        self.end_call();
        while let Some((depth, follow_up)) = self.ctx.host.follow_ups.pop_front() {
            self.follow(depth, follow_up);
            self.end_call();
        }
        if self.ctx.host.outcome.is_some() && !self.ctx.host.is_over && !self.is_ending {
            self.call_last("finished");
        }
    }

    /// Syncs the match's synced state, if it has one and a sync is due after this call.
    fn end_call(&mut self) {
        let is_due = std::mem::take(&mut self.ctx.is_sync_due);
        let Recorder {
            tables,
            now_ms,
            log,
            seats,
            ..
        } = &mut self.ctx.host;
        if let (Some(tables), Some(root)) = (tables, root_of::<M>()) {
            let clients = seats.iter().filter(|(_, occupant)| occupant.role != Role::Bot);
            let clients: Vec<Seat> = clients.map(|(seat, _)| *seat).collect();
            let mut warn = |line| log.push((Level::Warn, line));
            tables.end_call(
                is_due,
                *now_ms,
                &clients,
                &|out| (root.pack)(&self.game, out),
                &mut warn,
            );
        }
    }

    fn follow(&mut self, depth: u32, follow_up: FollowUp) {
        self.ctx.host.begin(depth);
        match follow_up {
            FollowUp::Leave { seat, reason } => {
                // The seat is free when the match hears of it: a bot may take it at once.
                if self.ctx.host.free(seat) {
                    self.game.leave(&mut self.ctx, seat, reason);
                }
            }
            FollowUp::Answer { request, failure } => self.game.answer(&mut self.ctx, request, Err(failure)),
        }
    }
}

#[cfg(test)]
mod tests;
