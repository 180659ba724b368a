//! On whose behalf a task works: the client's request that it serves, and the lane in which it waits.
//!
//! Both are task-local. A task that is spawned has neither, and works for the node unless it is given a [`Payer`].

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use rookery_protocol::PlayerId;
use rookery_protocol::error::{ErrorCode, Refusal};
use tokio::time::{Instant, sleep, timeout};

use super::fair_queue::Contender;
use super::players::{PlayerShare, Shares};
use super::usage::Backlog;

/// A request that would be paused beyond this age is refused. It covers the pause after a function that has used its default budget.
const PAUSE_MAX: Duration = Duration::from_secs(3);

/// The most that one piece of work counts. A function that an author has allowed seconds must not lock its player out.
const CHARGE_MAX: Duration = Duration::from_secs(1);

tokio::task_local! {
    static PAYER: Payer;
    static LANE: Lane;
}

/// The kind of work, for its place in queues. Within two lanes the later variant counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    /// Work of the payer.
    Ordinary,
    /// A gate. It is the payer's work, and has a head start.
    Gate,
    /// Work for which many wait, whoever has asked first. No player pays for it.
    Node,
    /// A change of who owns a match or leads the cluster. It is the node's work, and has a head start.
    Ownership,
    /// The lane of statements that keep the node's lease. It goes first, and has a connection of its own.
    Lease,
}

/// The client's request that work is done for. The default is nobody's: the node's own work.
#[derive(Clone, Default)]
pub struct Payer(Option<Arc<Request>>);

/// A request. It counts as under way for its player until it is dropped.
struct Request {
    /// Empty while the client is not known.
    share: OnceLock<Arc<PlayerShare>>,
    /// Where the share is found, for a request that has begun without one.
    shares: Option<Arc<Shares>>,
    arrived: Instant,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    has_begun: bool,
    /// It has its player's turn, until its first work is paid for.
    has_turn: bool,
    refusal: Option<Refusal>,
    charged: Duration,
}

/// An entry in a [`Backlog`]. It counts for its player until this is dropped.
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
    /// `rate_limited`: too many are under way.
    pub fn request(self: &Arc<Self>) -> Result<Payer, Refusal> {
        self.add_request()?;
        Ok(Payer::new(Arc::clone(self).into(), None))
    }

    /// Returns the payer for a part of a request that has begun on another node. That node pauses and refuses the player.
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

    /// Returns the payer of what this task does now.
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

    /// Counts time that the request has used, in the database or in a function.
    pub fn charge(&self, used: Duration) {
        if let Some((request, share)) = self.player() {
            share.charge(used.min(CHARGE_MAX));
            request.progress.lock().charged += used;
            request.pass_turn(share);
        }
    }

    /// The time that was counted so far.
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
    /// Counts an entry of the current payer in this queue, which has `len` of `len_max`. The caller enforces `len_max` itself.
    ///
    /// # Errors
    /// `unavailable`: the player has too much there for a queue that is so full.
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

/// The lane in which this task waits.
pub fn lane() -> Lane {
    LANE.try_get().unwrap_or(Lane::Ordinary)
}

/// Runs work in a lane, unless the task is in a later one.
pub fn in_lane<F: Future>(wanted: Lane, work: F) -> impl Future<Output = F::Output> {
    LANE.scope(lane().max(wanted), work)
}

/// Makes the current request one of this player, if its client was not known yet.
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

/// Holds the current request back if it has not begun and its player is heavy. Call it before a timeout starts, and [`proceed`] when the
/// work is about to be done.
///
/// # Errors
/// `rate_limited`: it would wait too long.
pub async fn pace() -> Result<(), Refusal> {
    match Payer::current().player() {
        Some((request, share)) if !request.has_begun() && share.pause().is_some() => {
            Box::pin(request.wait_for_turn(share)).await
        }
        Some(_) | None => Ok(()),
    }
}

/// Notes that the current request begins to use something. From then on it is neither paused nor refused for its player's time.
///
/// # Errors
/// `rate_limited`: other requests have used up the player's time while this one waited.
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

/// Calls [`pace`] and [`proceed`].
///
/// # Errors
/// `rate_limited`.
pub async fn begin() -> Result<(), Refusal> {
    pace().await?;
    proceed()
}

/// Returns the refusal that the current request has got from its player's share, if any.
pub fn refusal() -> Option<Refusal> {
    Payer::current().0?.progress.lock().refusal.clone()
}

/// Replaces `unavailable` by the cause, if that is the player's share. The store's errors do not carry it.
pub fn explain(given: Refusal) -> Refusal {
    match given.code == ErrorCode::Unavailable {
        true => refusal().unwrap_or(given),
        false => given,
    }
}
