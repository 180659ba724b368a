//! Keeps the quota (share) of each player on this node, and builds the errors for exceeded quotas. The rules are in `usage`.
//!
//! A share outlives its player's sessions until its budgets have refilled, so reconnecting does not reset it.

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

/// The smallest table size at which unused player quotas are evicted. The next eviction is at this size or at twice the number that
/// survived the last one, whichever is larger.
const SWEEP_FROM: usize = 1_024;

/// When a client with too many sessions should try again. All three clients wait that long.
const SESSIONS_RETRY: Duration = Duration::from_secs(5);

/// The retry delay given to a request that is refused because a queue is full or its player has too many requests in flight.
const ROOM_RETRY: Duration = Duration::from_millis(250);

/// How long the node stops reading a socket after refusing a frame, if the player keeps sending despite rate-limit errors.
const FLOOD_PAUSE: Duration = Duration::from_millis(100);

/// The quotas of all players on this node.
pub struct Shares {
    pub(super) common: Arc<Common>,
    /// Each player's quota, and the map size at which unused entries are next evicted.
    players: Mutex<(HashMap<PlayerId, Arc<PlayerShare>>, usize)>,
}

/// State shared by all players' quotas. Lock order: its locks may be taken while a player's `usage` lock is held, never the reverse.
pub(super) struct Common {
    rules: Rules,
    metrics: Arc<Metrics>,
    started: Instant,
    company: Mutex<Company>,
    lines: Mutex<Bucket>,
}

/// One player's quota on this node, over all their sessions.
pub struct PlayerShare {
    pub(super) player: PlayerId,
    common: Arc<Common>,
    usage: Mutex<Usage>,
    /// A single permit that makes the requests of a heavy user start one at a time.
    pub(super) turn: Semaphore,
}

/// Counts one session against its player's session limit, until it is dropped.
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

    /// Returns a player's quota, and creates it if necessary.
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

    /// Records that a light user, or a client not signed in, started a request. Heavy users are throttled only while those are active.
    pub(super) fn note_company(&self, who: Option<PlayerId>) {
        self.company.lock().note(self.now_ns(), who);
    }
}

impl PlayerShare {
    /// Counts a new session against the player's session limit. Opening it also counts as one request for their rate limit.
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

    /// Takes tokens from the player's rate limit for this class. Returns how many requests the connection may accept, at least one.
    ///
    /// # Errors
    /// The milliseconds until the next token is available.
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

    /// Counts a frame that was refused by a rate limit. If the player is flooding the node, returns how long to stop reading the socket.
    pub fn count_refused_frame(&self) -> Option<Duration> {
        let floods = self.usage.lock().floods(self.common.now_ns());
        floods.then(|| {
            self.common.metrics.player_paused(SharePause::Socket);
            self.log("refused frames");
            FLOOD_PAUSE
        })
    }

    /// Counts a request that does not arrive over a session against the player's rate limit.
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

    /// Returns the delay before a throttled player's next request, so that their requests start one at a time. `None` if not throttled.
    pub(super) fn pause(&self) -> Option<Duration> {
        let (now_ns, usage) = (self.common.now_ns(), self.usage.lock());
        (usage.is_heavy(now_ns) && self.has_company(now_ns)).then(|| Duration::from_nanos(usage.pause_ns(now_ns)))
    }

    /// Records that a request of this player has started. If the player is a light user, that keeps heavy users throttled.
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

/// Returns the configuration key that controls this per-player limit.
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
