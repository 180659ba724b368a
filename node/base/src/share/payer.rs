//! Tracks on whose behalf a task works: the client request that it serves, and its priority class (lane) in queues.
//!
//! Both are task-local. A newly spawned task has neither, and counts as the node's own work unless it is given a [`Payer`].

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use rookery_protocol::PlayerId;
use rookery_protocol::error::{ErrorCode, Refusal};
use tokio::time::{Instant, sleep, timeout};

use super::fair_queue::Contender;
use super::players::{PlayerShare, Shares};
use super::usage::Backlog;

/// The longest that a request may be throttled, counted from its arrival. If it would wait longer, it is refused. The limit is long enough
/// for the delay that follows a function call that used its whole default budget.
const PAUSE_MAX: Duration = Duration::from_secs(3);

/// The most time charged to a player for one piece of work. Otherwise a function allowed to run for seconds would lock them out.
const CHARGE_MAX: Duration = Duration::from_secs(1);

tokio::task_local! {
    static PAYER: Payer;
    static LANE: Lane;
}

/// The priority class of a task's work in queues. If two lanes are nested, the variant that is declared later applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    /// Normal priority. The work is charged to the current request's player, if there is one.
    Ordinary,
    /// A call of a gate (a game function that can refuse an action). It is charged to the request's player, with a head start in queues.
    Gate,
    /// Shared work that many requests wait for, whichever of them started it. No player is charged for it.
    Node,
    /// A change of who owns a match or leads the cluster. It is the node's work, and has a head start.
    Ownership,
    /// The lane of statements that keep the node's lease. It goes first, and has a connection of its own.
    Lease,
}

/// The client request that the current work is charged to. The default value has no request, and stands for the node's own work.
#[derive(Clone, Default)]
pub struct Payer(Option<Arc<Request>>);

/// A client's request. It counts as in flight for its player until it is dropped.
struct Request {
    /// The quota of the player who made the request. Empty until the client is identified.
    share: OnceLock<Arc<PlayerShare>>,
    /// The table in which the player's quota is looked up later, if the request began before its client was identified.
    shares: Option<Arc<Shares>>,
    arrived: Instant,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    has_begun: bool,
    /// Whether the request holds the permit that makes a heavy player's requests start one at a time. It is released when the request's
    /// first work is charged.
    has_turn: bool,
    refusal: Option<Refusal>,
    charged: Duration,
}

/// An entry in a [`Backlog`]. It counts against its player's quota until it is dropped.
pub struct Queued {
    payer: Payer,
    backlog: Backlog,
}

impl Shares {
    /// Returns the payer for a request of a client that is not known yet. See [`identify`].
    pub fn stranger(self: &Arc<Self>) -> Payer {
        Payer::new(OnceLock::new(), Some(Arc::clone(self)))
    }
}

impl PlayerShare {
    /// Returns the payer for a request of this player.
    ///
    /// # Errors
    /// `rate_limited`: the player has too many requests in flight.
    pub fn request(self: &Arc<Self>) -> Result<Payer, Refusal> {
        self.add_request()?;
        Ok(Payer::new(Arc::clone(self).into(), None))
    }

    /// Returns the payer for part of a request that began on another node. It is not delayed or refused here, since that node throttles the
    /// player.
    pub fn relayed(self: &Arc<Self>) -> Payer {
        self.add_relayed_request();
        let payer = Payer::new(Arc::clone(self).into(), None);
        payer
            .0
            .iter()
            .for_each(|request| request.progress.lock().has_begun = true);
        payer
    }
}

impl Payer {
    fn new(share: OnceLock<Arc<PlayerShare>>, shares: Option<Arc<Shares>>) -> Self {
        Self(Some(Arc::new(Request {
            share,
            shares,
            arrived: Instant::now(),
            progress: Mutex::default(),
        })))
    }

    /// Returns the payer that this task's current work is charged to.
    pub fn current() -> Self {
        match lane() {
            Lane::Ordinary | Lane::Gate => PAYER.try_get().unwrap_or_default(),
            Lane::Node | Lane::Ownership | Lane::Lease => Self::default(),
        }
    }

    /// Runs work on behalf of this payer.
    pub fn run<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        PAYER.scope(self, work)
    }

    /// Charges the player for time that the request has used in the database or in a function.
    pub fn charge(&self, used: Duration) {
        if let Some((request, share)) = self.player() {
            share.charge(used.min(CHARGE_MAX));
            request.progress.lock().charged += used;
            request.pass_turn(share);
        }
    }

    /// The total time charged to this request so far.
    pub fn charged(&self) -> Duration {
        self.player()
            .map_or(Duration::ZERO, |(request, _)| request.progress.lock().charged)
    }

    pub fn player_id(&self) -> Option<PlayerId> {
        self.player().map(|(_, share)| share.player)
    }

    pub(super) fn contender(&self) -> Contender {
        match self.player() {
            Some((_, share)) => Contender::Player(share.player),
            None if lane() == Lane::Lease => Contender::Lease,
            None => Contender::Node,
        }
    }

    pub(super) fn lag_ns(&self) -> u64 {
        self.player().map_or(0, |(_, share)| share.lag_ns())
    }

    fn player(&self) -> Option<(&Request, &PlayerShare)> {
        let request = self.0.as_deref()?;
        Some((request, request.share.get()?))
    }
}

impl Request {
    fn has_begun(&self) -> bool {
        self.progress.lock().has_begun
    }

    async fn wait_for_turn(&self, share: &PlayerShare) -> Result<(), Refusal> {
        let turn = timeout(PAUSE_MAX, share.turn.acquire()).await;
        // Another part of the same request was first.
        if self.has_begun() {
            return Ok(());
        }
        let Ok(Ok(turn)) = turn else {
            return Err(self.refused(share.refuse_for_time()));
        };
        while let Some(pause) = share.pause().filter(|pause| !pause.is_zero()) {
            if self.arrived.elapsed() + pause > PAUSE_MAX {
                return Err(self.refused(share.refuse_for_time()));
            }
            share.note_pause();
            sleep(pause).await;
        }
        turn.forget();
        *self.progress.lock() = Progress {
            has_begun: true,
            has_turn: true,
            ..Progress::default()
        };
        Ok(())
    }

    fn pass_turn(&self, share: &PlayerShare) {
        let had_turn = std::mem::take(&mut self.progress.lock().has_turn);
        if had_turn {
            share.turn.add_permits(1);
        }
    }

    fn refused(&self, refusal: Refusal) -> Refusal {
        self.progress.lock().refusal = Some(refusal.clone());
        refusal
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        if let Some(share) = self.share.get() {
            self.pass_turn(share);
            share.remove_request();
        }
    }
}

impl Backlog {
    /// Counts one entry in this queue against the current player's quota. `len` is the queue's length and `len_max` its capacity, which the
    /// caller enforces itself.
    ///
    /// # Errors
    /// `unavailable`: the player already has too many entries, given how full the queue is.
    pub fn enter(self, len: usize, len_max: usize) -> Result<Queued, Refusal> {
        let payer = Payer::current();
        let Some((request, share)) = payer.player() else {
            // A stranger may be identified before the entry is dropped.
            let payer = Payer::default();
            return Ok(Queued { payer, backlog: self });
        };
        let entered = share.enqueue(self, len, len_max);
        entered.map_err(|refusal| request.refused(refusal))?;
        Ok(Queued { payer, backlog: self })
    }
}

impl Queued {
    pub fn payer(&self) -> &Payer {
        &self.payer
    }
}

impl Drop for Queued {
    fn drop(&mut self) {
        if let Some((_, share)) = self.payer.player() {
            share.dequeue(self.backlog);
        }
    }
}

/// Returns the current task's priority class in queues.
pub fn lane() -> Lane {
    LANE.try_get().unwrap_or(Lane::Ordinary)
}

/// Runs `work` in the priority class `wanted`. If the task is already in a lane that `Lane` declares later, it stays there.
pub fn in_lane<F: Future>(wanted: Lane, work: F) -> impl Future<Output = F::Output> {
    LANE.scope(lane().max(wanted), work)
}

/// Attributes the current request to `player`, if its client was not known yet.
///
/// # Errors
/// `rate_limited`.
pub fn identify(player: PlayerId) -> Result<(), Refusal> {
    let Some(request) = Payer::current().0 else {
        return Ok(());
    };
    if let (None, Some(shares)) = (request.share.get(), &request.shares) {
        let share = shares.of(player);
        share.draw_request()?;
        share.add_request()?;
        if let Err(share) = request.share.set(share) {
            share.remove_request();
        }
    }
    Ok(())
}

/// Delays the current request if it has not started yet and its player has recently used much time. Call this before a timeout starts, and
/// call [`proceed`] just before the work is done.
///
/// # Errors
/// `rate_limited`: the request would have to wait too long.
pub async fn pace() -> Result<(), Refusal> {
    match Payer::current().player() {
        Some((request, share)) if !request.has_begun() && share.pause().is_some() => {
            Box::pin(request.wait_for_turn(share)).await
        }
        Some(_) | None => Ok(()),
    }
}

/// Marks the current request as started, just before it first uses a resource. From then on the player's time budget can neither delay nor
/// refuse it.
///
/// # Errors
/// `rate_limited`: other requests used up the player's time budget while this one waited.
pub fn proceed() -> Result<(), Refusal> {
    let Some(request) = Payer::current().0.filter(|request| !request.has_begun()) else {
        return Ok(());
    };
    match (request.share.get(), &request.shares) {
        (Some(share), _) if share.pause().is_some_and(|pause| !pause.is_zero()) => {
            return Err(request.refused(share.refuse_for_time()));
        }
        (Some(share), _) => share.note_beginning(),
        (None, shares) => shares.iter().for_each(|shares| shares.common.note_company(None)),
    }
    let mut progress = request.progress.lock();
    (progress.has_begun, progress.refusal) = (true, None);
    Ok(())
}

/// Throttles the current request if necessary, and marks it as started: calls [`pace`], then [`proceed`].
///
/// # Errors
/// `rate_limited`.
pub async fn begin() -> Result<(), Refusal> {
    pace().await?;
    proceed()
}

/// Returns the error with which the player's quota refused the current request, if it did.
pub fn refusal() -> Option<Refusal> {
    Payer::current().0?.progress.lock().refusal.clone()
}

/// Replaces an `unavailable` error with the player's quota refusal, if this request got one. Database errors do not carry that cause.
pub fn explain(given: Refusal) -> Refusal {
    match given.code == ErrorCode::Unavailable {
        true => refusal().unwrap_or(given),
        false => given,
    }
}
