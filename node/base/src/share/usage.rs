//! Tracks one player's budgets on a node: sessions, request rates, requests in flight, queue entries, and time.
//!
//! Time means time spent in database statements and functions. A player who has used it up is throttled only while lighter users make
//! requests, since otherwise nobody would benefit.
#![deny(clippy::disallowed_methods)]

use rookery_config::{LimitsSection, Rate};
use rookery_protocol::PlayerId;

const SECOND_NS: u64 = 1_000_000_000;
const MILLISECOND_NS: u64 = 1_000_000;

/// How many input tokens a connection takes from its player's rate limit at once, so that it rarely has to touch the shared quota.
const INPUTS_AT_ONCE: u64 = 16;

/// The burst size of a player's time budget: they may use up this much time's worth of allowance at once. Above half of it, their requests
/// start one at a time.
const LAG_FREE_NS: u64 = 20 * SECOND_NS;

/// The most time debt (lag) that a player can build up. It bounds how long their requests are refused.
const LAG_MAX_NS: u64 = 50 * SECOND_NS;

/// How long heavy users stay throttled after a light user's request.
const COMPANY_FOR_NS: u64 = 2 * SECOND_NS;

/// How many rate-limit errors a player gets before their socket is read more slowly. Refusing a frame costs nearly as much as serving it.
const REFUSALS: Pace = Pace::new(200, 2_000);

/// The rate limit for log lines about one player. `LINES_OF_NODE` is the limit for all players together.
const LINES_OF_PLAYER: Pace = Pace {
    each_ns: 60 * SECOND_NS,
    burst: 1,
};
pub(super) const LINES_OF_NODE: Pace = Pace::new(1, 20);

/// A player may have one entry in a shared queue for every this many slots that are still free for players.
const FREE_FOR_EACH_QUEUED: usize = 8;

/// The minimum time for which the shortest statement duration is remembered as the baseline round trip to the database.
const FLOOR_FOR_NS: u64 = 10 * SECOND_NS;

/// Which of a player's rate limits a request counts against.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestClass {
    Inputs,
    Control,
    Chat,
}

/// A bounded queue that all players of a node share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Backlog {
    /// The queue of database writes that are committed in batches.
    Writes,
    /// The queue of function calls.
    Calls,
    /// The queue of calls to gates, the game's functions that can refuse a sign-in, a join or the like.
    Gates,
}

/// The limits that hold for each player.
#[derive(Debug)]
pub(super) struct Rules {
    pub(super) sessions: u32,
    pub(super) requests: u32,
    /// The rate limit of each request class, indexed by [`RequestClass`].
    rates: [Pace; 3],
    time_ns_per_second: u64,
}

impl Rules {
    pub(super) fn of(limits: &LimitsSection) -> Self {
        let times = |count: u32| u64::from(count) * u64::from(limits.rates_per_player);
        let pace = |rate: Rate| Pace::new(times(rate.per_second), times(rate.burst));
        let usual_ns = u64::from(limits.control.per_second.max(100)) * MILLISECOND_NS;
        let set_ns = limits.time_per_player.map(|time| time.as_nanos());
        Self {
            sessions: limits.sessions_per_player,
            requests: limits.requests_per_player,
            rates: [limits.inputs, limits.control, limits.chat].map(pace),
            time_ns_per_second: set_ns.map_or(usual_ns, |ns| u64::try_from(ns).unwrap_or(u64::MAX).max(1)),
        }
    }
}

/// One player's current resource usage on this node.
#[derive(Debug, Default)]
pub(super) struct Usage {
    pub(super) sessions: u32,
    pub(super) requests: u32,
    /// The player's number of entries in each shared queue, indexed by [`Backlog`].
    pub(super) queued: [u32; 3],
    rates: [Bucket; 3],
    refusals: Bucket,
    lines: Bucket,
    /// When the player's time budget will have refilled completely.
    paid_at_ns: u64,
}

impl Usage {
    /// Counts a new session, or returns false if the player has too many. A resumed session may go up to twice the limit, because its old
    /// socket may linger, or its previous node has sent it here.
    pub(super) fn open_session(&mut self, rules: &Rules, is_resumed: bool) -> bool {
        let fits = self.sessions < rules.sessions.saturating_mul(if is_resumed { 2 } else { 1 });
        self.sessions += u32::from(fits);
        fits
    }

    /// Counts a request as in flight, or returns false if the player has too many.
    pub(super) fn add_request(&mut self, rules: &Rules) -> bool {
        let fits = self.requests < rules.requests;
        self.requests += u32::from(fits);
        fits
    }

    /// Counts an entry of this player in a queue of length `len` and capacity `len_max`, or returns false to refuse it. The fuller the
    /// queue, the fewer entries one player may have, so the heaviest user is refused first. The last eighth is reserved for the node.
    pub(super) fn enqueue(&mut self, backlog: Backlog, len: usize, len_max: usize) -> bool {
        let (own, free) = (&mut self.queued[backlog as usize], len_max - len_max / 8);
        let fits = *own as usize * FREE_FOR_EACH_QUEUED < free.saturating_sub(len);
        *own += u32::from(fits);
        fits
    }

    /// Takes tokens from the player's rate limit for `class`. Returns how many requests to accept, or the nanoseconds until the next token.
    pub(super) fn draw(&mut self, now_ns: u64, rules: &Rules, class: RequestClass) -> Result<u32, u64> {
        let most = if class == RequestClass::Inputs {
            INPUTS_AT_ONCE
        } else {
            1
        };
        self.rates[class as usize].take(now_ns, rules.rates[class as usize], most)
    }

    /// Counts a rate-limit error sent to the player. Returns true if there are so many that the player evidently ignores them.
    pub(super) fn floods(&mut self, now_ns: u64) -> bool {
        self.refusals.take(now_ns, REFUSALS, 1).is_err()
    }

    /// Whether the rate limits allow another log line about this player. `of_node` checks the limit for lines about all players.
    pub(super) fn may_log(&mut self, now_ns: u64, of_node: impl FnOnce() -> bool) -> bool {
        self.lines.0 <= now_ns && of_node() && self.lines.take(now_ns, LINES_OF_PLAYER, 1).is_ok()
    }

    /// Charges the player for time used. If no light user is active (`has_company` is false), the time can mark the player as heavy, but
    /// builds up no debt that would delay them.
    pub(super) fn charge(&mut self, now_ns: u64, rules: &Rules, used_ns: u64, has_company: bool) {
        let before = self.lag_ns(now_ns);
        let lag = before + used_ns.saturating_mul(SECOND_NS) / rules.time_ns_per_second;
        self.paid_at_ns = now_ns + lag.min(if has_company { LAG_MAX_NS } else { LAG_FREE_NS });
    }

    /// Returns the player's lag: how long their time budget needs to refill completely.
    pub(super) fn lag_ns(&self, now_ns: u64) -> u64 {
        self.paid_at_ns.saturating_sub(now_ns)
    }

    pub(super) fn is_heavy(&self, now_ns: u64) -> bool {
        self.lag_ns(now_ns) > LAG_FREE_NS / 2
    }

    /// How long the player's next request must wait if light users are active.
    pub(super) fn pause_ns(&self, now_ns: u64) -> u64 {
        self.lag_ns(now_ns).saturating_sub(LAG_FREE_NS)
    }

    /// Whether all budgets have refilled, so that this value can be replaced by a new `Usage`. Assumes that no session or request is open.
    pub(super) fn is_rested(&self, now_ns: u64) -> bool {
        let buckets = self.rates.iter().chain([&self.refusals, &self.lines]);
        buckets.map(|bucket| bucket.0).chain([self.paid_at_ns]).max() <= Some(now_ns)
    }
}

/// A rate limit: the sustained rate and the burst size.
#[derive(Debug, Clone, Copy)]
pub(super) struct Pace {
    each_ns: u64,
    burst: u64,
}

impl Pace {
    const fn new(per_second: u64, burst: u64) -> Self {
        Self {
            each_ns: SECOND_NS.div_ceil(if per_second == 0 { 1 } else { per_second }),
            burst,
        }
    }
}

/// A leaky bucket, stored as the time at which it will be empty.
#[derive(Debug, Default)]
pub(super) struct Bucket(u64);

impl Bucket {
    /// Takes between one and `most` tokens, or returns the nanoseconds until one is available. Beyond the first, it takes no more than an
    /// eighth of those left, because other connections need some too.
    pub(super) fn take(&mut self, now_ns: u64, pace: Pace, most: u64) -> Result<u32, u64> {
        let level = self.0.saturating_sub(now_ns);
        let room = pace.each_ns.saturating_mul(pace.burst.saturating_sub(1));
        let free = room.checked_sub(level).ok_or_else(|| level - room)?;
        let count = (free / pace.each_ns / 8).clamp(1, most);
        self.0 = now_ns + level + count * pace.each_ns;
        Ok(count as u32)
    }
}

/// Records when light users last started requests, since heavy users are throttled only while those are active. A client that has not
/// signed in is recorded as `None`.
#[derive(Debug, Default)]
pub(super) struct Company {
    last: Option<(Option<PlayerId>, u64)>,
    /// When a client other than the one in `last` most recently started a request.
    other_ns: Option<u64>,
}

impl Company {
    pub(super) fn note(&mut self, now_ns: u64, who: Option<PlayerId>) {
        if let Some((before, at_ns)) = self.last.replace((who, now_ns))
            && before != who
        {
            self.other_ns = Some(at_ns);
        }
    }

    /// Whether a light user other than `player` has recently started a request.
    pub(super) fn is_with(&self, now_ns: u64, player: PlayerId) -> bool {
        let at_ns = match self.last {
            Some((who, at_ns)) if who != Some(player) => Some(at_ns),
            Some(_) | None => self.other_ns,
        };
        at_ns.is_some_and(|at_ns| now_ns < at_ns + COMPANY_FOR_NS)
    }
}

/// Tracks the shortest recent database use. That much of each use counts as the network round trip, and no player is charged for it.
#[derive(Debug, Default)]
pub(super) struct Floor {
    shortest_ns: [Option<u64>; 2],
    since_ns: u64,
}

impl Floor {
    /// Records the duration of a database use, and returns by how much it exceeds the shortest recent one.
    pub(super) fn excess_ns(&mut self, now_ns: u64, took_ns: u64) -> u64 {
        if now_ns >= self.since_ns + FLOOR_FOR_NS {
            (self.shortest_ns, self.since_ns) = ([None, self.shortest_ns[0]], now_ns);
        }
        let shortest = self.shortest_ns[0].map_or(took_ns, |shortest| shortest.min(took_ns));
        self.shortest_ns[0] = Some(shortest);
        took_ns - self.shortest_ns[1].map_or(shortest, |before| before.min(shortest))
    }
}

#[cfg(test)]
mod tests;
