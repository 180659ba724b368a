//! The budgets of one player on a node: sessions, rates, requests under way, places in queues, and time.
//!
//! Time is that of statements and of functions. A player who has used it up is slowed down only while lighter players make requests, so
//! nobody is held back for nobody's benefit.
#![deny(clippy::disallowed_methods)]

use rookery_config::{LimitsSection, Rate};
use rookery_protocol::PlayerId;

const SECOND_NS: u64 = 1_000_000_000;
const MILLISECOND_NS: u64 = 1_000_000;

/// The inputs that a connection draws at once, so that it touches its player's share only now and then.
const INPUTS_AT_ONCE: u64 = 16;

/// A player may use the time of so many seconds at once. From half of it on their requests begin one at a time.
const LAG_FREE_NS: u64 = 20 * SECOND_NS;

/// The most that a player can fall behind, which bounds how long they are refused.
const LAG_MAX_NS: u64 = 50 * SECOND_NS;

/// How long after a light player's request heavy ones are still slowed down.
const COMPANY_FOR_NS: u64 = 2 * SECOND_NS;

/// The refusals for a rate that a player gets without delay. To refuse a frame costs nearly as much as to serve it.
const REFUSALS: Pace = Pace::new(200, 2_000);

/// The lines of the log about one player, and about all together.
const LINES_OF_PLAYER: Pace = Pace {
    each_ns: 60 * SECOND_NS,
    burst: 1,
};
pub(super) const LINES_OF_NODE: Pace = Pace::new(1, 20);

/// A player may have one entry in a queue for every so many places that are free for players.
const FREE_FOR_EACH_QUEUED: usize = 8;

/// For how long the shortest statement is remembered, at least.
const FLOOR_FOR_NS: u64 = 10 * SECOND_NS;

/// The rate that a request counts for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestClass {
    Inputs,
    Control,
    Chat,
}

/// A bounded queue that all players of a node share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Backlog {
    /// Grouped writes.
    Writes,
    /// Calls of functions.
    Calls,
    /// Calls of gates.
    Gates,
}

/// The limits that hold for each player.
#[derive(Debug)]
pub(super) struct Rules {
    pub(super) sessions: u32,
    pub(super) requests: u32,
    /// By [`RequestClass`].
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

/// What one player uses.
#[derive(Debug, Default)]
pub(super) struct Usage {
    pub(super) sessions: u32,
    pub(super) requests: u32,
    /// By [`Backlog`].
    pub(super) queued: [u32; 3],
    rates: [Bucket; 3],
    refusals: Bucket,
    lines: Bucket,
    /// When the player's allowance will have paid for the time that they have used.
    paid_at_ns: u64,
}

impl Usage {
    /// Counts a session, unless there are too many. One that resumes may go up to twice the limit: its earlier socket may linger, or its
    /// node has sent it here.
    pub(super) fn open_session(&mut self, rules: &Rules, is_resumed: bool) -> bool {
        let fits = self.sessions < rules.sessions.saturating_mul(if is_resumed { 2 } else { 1 });
        self.sessions += u32::from(fits);
        fits
    }

    /// Counts a request as under way, unless there are too many.
    pub(super) fn add_request(&mut self, rules: &Rules) -> bool {
        let fits = self.requests < rules.requests;
        self.requests += u32::from(fits);
        fits
    }

    /// Counts an entry in a queue that has `len` of `len_max`, unless it is refused. The fuller the queue, the less one player may have
    /// there, so the heaviest is refused first. The last eighth is for the node.
    pub(super) fn enqueue(&mut self, backlog: Backlog, len: usize, len_max: usize) -> bool {
        let (own, free) = (&mut self.queued[backlog as usize], len_max - len_max / 8);
        let fits = *own as usize * FREE_FOR_EACH_QUEUED < free.saturating_sub(len);
        *own += u32::from(fits);
        fits
    }

    /// Returns how many requests a connection may take, or the nanoseconds until it may take one.
    pub(super) fn draw(&mut self, now_ns: u64, rules: &Rules, class: RequestClass) -> Result<u32, u64> {
        let most = if class == RequestClass::Inputs {
            INPUTS_AT_ONCE
        } else {
            1
        };
        self.rates[class as usize].take(now_ns, rules.rates[class as usize], most)
    }

    /// Counts a refusal for a rate. Returns whether the player ignores them.
    pub(super) fn floods(&mut self, now_ns: u64) -> bool {
        self.refusals.take(now_ns, REFUSALS, 1).is_err()
    }

    /// Whether the log may name the player again. `of_node` has the lines about all players.
    pub(super) fn may_log(&mut self, now_ns: u64, of_node: impl FnOnce() -> bool) -> bool {
        self.lines.0 <= now_ns && of_node() && self.lines.take(now_ns, LINES_OF_PLAYER, 1).is_ok()
    }

    /// Counts time that the player has used. What they use without company makes them heavy, but leaves no debt.
    pub(super) fn charge(&mut self, now_ns: u64, rules: &Rules, used_ns: u64, has_company: bool) {
        let before = self.lag_ns(now_ns);
        let lag = before + used_ns.saturating_mul(SECOND_NS) / rules.time_ns_per_second;
        self.paid_at_ns = now_ns + lag.min(if has_company { LAG_MAX_NS } else { LAG_FREE_NS });
    }

    /// How long the allowance needs to pay for the time that the player has used.
    pub(super) fn lag_ns(&self, now_ns: u64) -> u64 {
        self.paid_at_ns.saturating_sub(now_ns)
    }

    pub(super) fn is_heavy(&self, now_ns: u64) -> bool {
        self.lag_ns(now_ns) > LAG_FREE_NS / 2
    }

    /// How long the player's next request has to wait in company.
    pub(super) fn pause_ns(&self, now_ns: u64) -> u64 {
        self.lag_ns(now_ns).saturating_sub(LAG_FREE_NS)
    }

    /// Whether a new `Usage` would allow no more than this one, given that nothing is open or under way.
    pub(super) fn is_rested(&self, now_ns: u64) -> bool {
        let buckets = self.rates.iter().chain([&self.refusals, &self.lines]);
        buckets.map(|bucket| bucket.0).chain([self.paid_at_ns]).max() <= Some(now_ns)
    }
}

/// A rate in the long run, and how many may come at once.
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

/// A leaky bucket, as the time at which it is empty.
#[derive(Debug, Default)]
pub(super) struct Bucket(u64);

impl Bucket {
    /// Takes at least one and at most `most`, or returns the nanoseconds until there is one. It takes no more than an eighth of what is
    /// left, because other connections need theirs.
    pub(super) fn take(&mut self, now_ns: u64, pace: Pace, most: u64) -> Result<u32, u64> {
        let level = self.0.saturating_sub(now_ns);
        let room = pace.each_ns.saturating_mul(pace.burst.saturating_sub(1));
        let free = room.checked_sub(level).ok_or_else(|| level - room)?;
        let count = (free / pace.each_ns / 8).clamp(1, most);
        self.0 = now_ns + level + count * pace.each_ns;
        Ok(count as u32)
    }
}

/// When light players last began requests. A client that has not signed in is `None`.
#[derive(Debug, Default)]
pub(super) struct Company {
    last: Option<(Option<PlayerId>, u64)>,
    /// The last time of anybody else than the player in `last`.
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

    /// Whether a light player other than this one is active.
    pub(super) fn is_with(&self, now_ns: u64, player: PlayerId) -> bool {
        let at_ns = match self.last {
            Some((who, at_ns)) if who != Some(player) => Some(at_ns),
            Some(_) | None => self.other_ns,
        };
        at_ns.is_some_and(|at_ns| now_ns < at_ns + COMPANY_FOR_NS)
    }
}

/// The shortest recent use of the database. That much of each use is the way there and back, which no player pays for.
#[derive(Debug, Default)]
pub(super) struct Floor {
    shortest_ns: [Option<u64>; 2],
    since_ns: u64,
}

impl Floor {
    /// Notes a use, and returns by how much it is longer than the shortest.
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
