//! The shares of this node's players, and the refusals that they give. The rules are in `usage`.
//!
//! A share outlives its player's sessions until its budgets have recovered, so to reconnect gains nothing.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rookery_config::LimitsSection;
use rookery_protocol::PlayerId;
use rookery_protocol::error::{ErrorCode, Refusal};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::usage::{Backlog, Bucket, Company, LINES_OF_NODE, RequestClass, Rules, Usage};
use crate::metrics::{Metrics, ShareLimit, SharePause};

/// Shares that nobody uses are dropped when there are this many, or twice as many as were left the last time.
const SWEEP_FROM: usize = 1_024;

/// When a client with too many sessions should try again. All three clients wait that long.
const SESSIONS_RETRY: Duration = Duration::from_secs(5);

/// When a request should come again that found no room.
const ROOM_RETRY: Duration = Duration::from_millis(250);

/// How long a socket is not read after a refusal, once its player ignores refusals.
const FLOOD_PAUSE: Duration = Duration::from_millis(100);

/// The shares of all players on this node.
pub struct Shares {
    pub(super) common: Arc<Common>,
    /// With the length at which it is swept next.
    players: Mutex<(HashMap<PlayerId, Arc<PlayerShare>>, usize)>,
}

/// What all shares have in common. Its locks may be taken while that of a player's usage is held, but not the other way round.
pub(super) struct Common {
    rules: Rules,
    metrics: Arc<Metrics>,
    started: Instant,
    company: Mutex<Company>,
    lines: Mutex<Bucket>,
}

/// The share of one player.
pub struct PlayerShare {
    pub(super) player: PlayerId,
    common: Arc<Common>,
    usage: Mutex<Usage>,
    /// The requests of a heavy player begin one at a time, each with this permit.
    pub(super) turn: Semaphore,
}

/// One of a player's sessions. It counts until this is dropped.
pub struct SessionPlace(Arc<PlayerShare>);

impl Shares {
    pub fn new(limits: &LimitsSection, metrics: Arc<Metrics>) -> Arc<Self> {
        let common = Arc::new(Common {
            rules: Rules::of(limits),
            metrics,
            started: Instant::now(),
            company: Mutex::default(),
            lines: Mutex::default(),
        });
        let players = Mutex::new((HashMap::new(), SWEEP_FROM));
        Arc::new(Self { common, players })
    }

    /// Returns the share of a player.
    pub fn of(&self, player: PlayerId) -> Arc<PlayerShare> {
        let (players, sweep_at) = &mut *self.players.lock();
        if players.len() >= *sweep_at {
            let now_ns = self.common.now_ns();
            players.retain(|_, share| Arc::strong_count(share) > 1 || !share.usage.lock().is_rested(now_ns));
            *sweep_at = SWEEP_FROM.max(2 * players.len());
        }
        Arc::clone(players.entry(player).or_insert_with(|| {
            Arc::new(PlayerShare {
                player,
                common: Arc::clone(&self.common),
                usage: Mutex::default(),
                turn: Semaphore::new(1),
            })
        }))
    }

    #[cfg(test)]
    pub(super) fn count(&self) -> usize {
        self.players.lock().0.len()
    }
}

impl Common {
    fn now_ns(&self) -> u64 {
        self.started.elapsed().as_nanos() as u64
    }

    /// Notes that a light player, or a client that has not signed in, begins a request.
    pub(super) fn note_company(&self, who: Option<PlayerId>) {
        self.company.lock().note(self.now_ns(), who);
    }
}

impl PlayerShare {
    /// Counts a session, and its opening as a request.
    ///
    /// # Errors
    /// `rate_limited`.
    pub fn open_session(self: &Arc<Self>, is_resumed: bool) -> Result<SessionPlace, Refusal> {
        if !self.usage.lock().open_session(&self.common.rules, is_resumed) {
            let most = self.common.rules.sessions;
            let message = format!("a player may have {most} sessions on a node; close another window or device");
            return Err(self.refuse(ShareLimit::Sessions, &message, SESSIONS_RETRY));
        }
        let place = SessionPlace(Arc::clone(self));
        self.draw_request().map(|()| place)
    }

    /// Returns how many requests of this class a connection may take, at least one.
    ///
    /// # Errors
    /// The milliseconds until it may take one.
    pub fn draw(&self, class: RequestClass) -> Result<u32, u64> {
        let drawn = self.usage.lock().draw(self.common.now_ns(), &self.common.rules, class);
        drawn.map_err(|wait_ns| {
            self.report(match class {
                RequestClass::Inputs => ShareLimit::Inputs,
                RequestClass::Control => ShareLimit::Control,
                RequestClass::Chat => ShareLimit::Chat,
            });
            wait_ns.div_ceil(1_000_000)
        })
    }

    /// Counts a frame that was refused for a rate. Returns for how long its socket is not to be read.
    pub fn count_refused_frame(&self) -> Option<Duration> {
        let floods = self.usage.lock().floods(self.common.now_ns());
        floods.then(|| {
            self.common.metrics.player_paused(SharePause::Socket);
            self.log("refused frames");
            FLOOD_PAUSE
        })
    }

    /// Counts a request that does not come over a session for the player's rate.
    pub(super) fn draw_request(&self) -> Result<(), Refusal> {
        self.draw(RequestClass::Control).map(drop).map_err(|retry_ms| {
            let message = "too many requests of this player";
            refusal(ShareLimit::Control, message, Duration::from_millis(retry_ms))
        })
    }

    pub(super) fn add_request(&self) -> Result<(), Refusal> {
        let fits = self.usage.lock().add_request(&self.common.rules);
        fits.then_some(()).ok_or_else(|| {
            let message = format!("{} requests of this player are under way", self.common.rules.requests);
            self.refuse(ShareLimit::Requests, &message, ROOM_RETRY)
        })
    }

    pub(super) fn add_relayed_request(&self) {
        self.usage.lock().requests += 1;
    }

    pub(super) fn remove_request(&self) {
        self.usage.lock().requests -= 1;
    }

    pub(super) fn enqueue(&self, backlog: Backlog, len: usize, len_max: usize) -> Result<(), Refusal> {
        let (fits, own) = {
            let mut usage = self.usage.lock();
            (usage.enqueue(backlog, len, len_max), usage.queued[backlog as usize])
        };
        if fits {
            return Ok(());
        }
        let (limit, what) = match backlog {
            Backlog::Writes => (ShareLimit::Writes, "writes"),
            Backlog::Calls => (ShareLimit::Calls, "calls of functions"),
            Backlog::Gates => (ShareLimit::Gates, "calls of gates"),
        };
        self.common.metrics.player_limited(limit);
        // A player with nothing in the queue is not the cause.
        if own > 0 {
            self.log(what);
        }
        let message = format!("too many {what} wait on this node, {own} of them this player's");
        Err(Refusal::new(ErrorCode::Unavailable, message).with("retry_ms", ROOM_RETRY.as_millis() as u64))
    }

    pub(super) fn dequeue(&self, backlog: Backlog) {
        self.usage.lock().queued[backlog as usize] -= 1;
    }

    pub(super) fn charge(&self, used: Duration) {
        let (now_ns, used_ns) = (self.common.now_ns(), used.as_nanos() as u64);
        let has_company = self.has_company(now_ns);
        self.usage
            .lock()
            .charge(now_ns, &self.common.rules, used_ns, has_company);
    }

    pub(super) fn lag_ns(&self) -> u64 {
        self.usage.lock().lag_ns(self.common.now_ns())
    }

    /// Returns the pause before the player's next request if their requests take turns, and else none.
    pub(super) fn pause(&self) -> Option<Duration> {
        let (now_ns, usage) = (self.common.now_ns(), self.usage.lock());
        (usage.is_heavy(now_ns) && self.has_company(now_ns)).then(|| Duration::from_nanos(usage.pause_ns(now_ns)))
    }

    /// Notes that a request of the player begins.
    pub(super) fn note_beginning(&self) {
        if !self.usage.lock().is_heavy(self.common.now_ns()) {
            self.common.note_company(Some(self.player));
        }
    }

    pub(super) fn note_pause(&self) {
        self.common.metrics.player_paused(SharePause::Request);
        self.log("limits.time_per_player");
    }

    pub(super) fn refuse_for_time(&self) -> Refusal {
        let message = "this player's requests have used up their time in the database and in functions";
        let retry = self.pause().unwrap_or_default().max(ROOM_RETRY);
        self.refuse(ShareLimit::Time, message, retry)
    }

    fn has_company(&self, now_ns: u64) -> bool {
        self.common.company.lock().is_with(now_ns, self.player)
    }

    fn refuse(&self, limit: ShareLimit, message: &str, retry: Duration) -> Refusal {
        self.report(limit);
        refusal(limit, message, retry)
    }

    fn report(&self, limit: ShareLimit) {
        self.common.metrics.player_limited(limit);
        self.log(setting_of(limit));
    }

    fn log(&self, limit: &str) {
        let now_ns = self.common.now_ns();
        let of_node = || self.common.lines.lock().take(now_ns, LINES_OF_NODE, 1).is_ok();
        let may_log = self.usage.lock().may_log(now_ns, of_node);
        if may_log {
            tracing::warn!(player = %self.player, limit, "a player exceeds their share");
        }
    }
}

impl Drop for SessionPlace {
    fn drop(&mut self) {
        self.0.usage.lock().sessions -= 1;
    }
}

fn refusal(limit: ShareLimit, message: &str, retry: Duration) -> Refusal {
    let setting = setting_of(limit);
    Refusal::new(ErrorCode::RateLimited, format!("{message} ({setting})"))
        .with("setting", setting)
        .with("retry_ms", retry.as_nanos().div_ceil(1_000_000) as u64)
}

/// The key that lowers what a player may have of something.
fn setting_of(limit: ShareLimit) -> &'static str {
    match limit {
        ShareLimit::Sessions => "limits.sessions_per_player",
        ShareLimit::Inputs | ShareLimit::Control | ShareLimit::Chat => "limits.rates_per_player",
        ShareLimit::Time => "limits.time_per_player",
        ShareLimit::Requests | ShareLimit::Writes | ShareLimit::Calls | ShareLimit::Gates => {
            "limits.requests_per_player"
        }
    }
}
