//! Schedules a room's checks of whether its match may fall asleep, and lists the reasons that keep a match awake. Pure.

#![deny(clippy::disallowed_methods)]

use std::fmt;

use rookery_runtime::matches::machine::Match;

use super::{RoomConfig, is_starting};

/// The minimum time for which a new or woken match stays awake, so that the request that created or woke it can arrive.
const WOKEN_FOR_MS: u64 = 1_000;

/// How long a match stays awake while a player is joining, perhaps through a gate, even if it is ordered to sleep. Otherwise quick play
/// would lose track of the match.
const JOINED_WITHIN_MS: u64 = 2_500;

/// How long a match stays awake after a request from somebody not connected, unless `sleepAfterMs` is shorter. Others often follow.
const AFTER_REQUEST_MS: u64 = 5_000;

/// The initial backoff between two checks of a match that is due to sleep but is still awake. It doubles up to `PAUSE_MAX_MS`.
const PAUSE_MIN_MS: u64 = 50;
const PAUSE_MAX_MS: u64 = 5_000;

/// The delay before retrying to put a match to sleep if none of it can be stored. It is long, as each try may cause a failed guest call.
const UNSTORABLE_PAUSE_MS: u64 = 60_000;

/// What keeps a match awake.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Awake {
    NeverSleeps,
    NotStored,
    Connected(usize),
    Watched,
    /// The match has not been idle for long enough. `left_ms` remain.
    Recent {
        left_ms: u64,
    },
    Starting,
    Ending,
    Requests,
    Invited,
    Writing,
    Upgraded,
    Timer {
        id: u32,
        in_ms: u64,
    },
    /// A player's grace period is about to end, or the match is about to end because it is empty.
    Deadline,
    Unstorable,
    /// The match is being moved or upgraded, is changing its backup, or is paused.
    Changing,
}

impl fmt::Display for Awake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NeverSleeps => f.write_str("its manifest has no `sleepAfterMs`"),
            Self::NotStored => f.write_str("`sleepAfterMs` does not go with the durability `memory`"),
            Self::Connected(1) => f.write_str("a player is connected"),
            Self::Connected(count) => write!(f, "{count} players are connected"),
            Self::Watched => f.write_str("it has watchers"),
            Self::Recent { left_ms } => write!(f, "it is left alone, and falls asleep in {left_ms} ms"),
            Self::Starting => f.write_str("it is starting"),
            Self::Ending => f.write_str("it is ending"),
            Self::Requests => f.write_str("a request, mail or a transfer is not answered"),
            Self::Invited => f.write_str("it waits for players from the matchmaker"),
            Self::Writing => f.write_str("a write waits for the database or the backup"),
            Self::Upgraded => f.write_str("a call has failed since its upgrade, which may be rolled back"),
            Self::Timer { id, in_ms } => write!(f, "timer {id} is due in {in_ms} ms"),
            Self::Deadline => f.write_str("a grace period or its time without players is about to end"),
            Self::Unstorable => f.write_str("`save` does not keep all of it, and no image can be taken"),
            Self::Changing => f.write_str("it is paused, or being moved or upgraded"),
        }
    }
}

/// The schedule of a room's checks of whether its match may fall asleep.
#[derive(Debug, Default)]
pub(super) struct Drowsiness {
    /// How long the match must be idle before it sleeps. `None` if it never sleeps.
    pub(super) after_ms: Option<u64>,
    /// Until when the match stays awake in any case. `None` while somebody is connected or watching.
    pub(super) until_ms: Option<u64>,
    look_at_ms: u64,
    /// Until when the match stays awake for a player who is about to join, while nobody is connected.
    pub(super) expects_until_ms: u64,
    /// Whether the guest's `start` had not finished as of the last step.
    is_new: bool,
    pause_ms: u64,
    /// Why the last attempt to put the match to sleep failed, for reasons that only an attempt reveals.
    pub(super) refused: Option<Awake>,
}

impl Drowsiness {
    pub(super) fn new(game: &Match, config: &RoomConfig) -> Self {
        let mut drowsiness = Self::default();
        drowsiness.follow(game, config);
        drowsiness.look_at_ms = game.part().now_ms() + WOKEN_FOR_MS;
        drowsiness.is_new = is_new(game);
        drowsiness.note_start(game.part().now_ms(), game);
        drowsiness
    }

    /// Updates the idle time before sleep from the module's manifest, for example after an upgrade.
    pub(super) fn follow(&mut self, game: &Match, config: &RoomConfig) {
        let asked_ms = game.module().manifest().sleep_after_ms();
        self.after_ms = asked_ms.filter(|_| config.save_every_ms.is_some()).map(u64::from);
    }

    /// Records that the match was woken. It may sleep again after `WOKEN_FOR_MS`, because it has already been idle for long enough.
    pub(super) fn woken(&mut self, now_ms: u64) {
        self.until_ms = Some(now_ms + WOKEN_FOR_MS);
    }

    /// Keeps a new match awake until shortly after its `start` has finished, since its creator may only learn of it then.
    pub(super) fn note_start(&mut self, now_ms: u64, game: &Match) {
        if self.is_new {
            self.expects_until_ms = self.expects_until_ms.max(now_ms + WOKEN_FOR_MS);
            self.is_new = is_new(game);
        }
    }

    /// Records whether anybody is connected or watching, and starts or cancels the countdown to sleep accordingly.
    pub(super) fn note(&mut self, now_ms: u64, is_attended: bool) {
        let Some(after_ms) = self.after_ms else { return };
        if is_attended {
            (self.until_ms, self.pause_ms, self.refused) = (None, 0, None);
            self.expects_until_ms = 0;
        } else {
            self.until_ms.get_or_insert(now_ms + after_ms);
        }
    }

    /// Records a request to the match, which postpones its sleep a little.
    pub(super) fn requested(&mut self, now_ms: u64) {
        if let (Some(after_ms), Some(until_ms)) = (self.after_ms, &mut self.until_ms) {
            *until_ms = (*until_ms).max(now_ms + after_ms.min(AFTER_REQUEST_MS));
        }
    }

    pub(super) fn expect_player(&mut self, now_ms: u64) {
        self.expects_until_ms = now_ms + JOINED_WITHIN_MS;
    }

    pub(super) fn due_ms(&self) -> Option<u64> {
        self.after_ms
            .and(self.until_ms)
            .map(|until_ms| until_ms.max(self.look_at_ms))
    }

    /// Returns whether a check for sleep is due. If so, schedules the next one with backoff.
    pub(super) fn take_look(&mut self, now_ms: u64) -> bool {
        let is_due = self.due_ms().is_some_and(|due_ms| now_ms >= due_ms);
        if is_due {
            self.pause_ms = (self.pause_ms * 2).clamp(PAUSE_MIN_MS, PAUSE_MAX_MS);
            self.look_at_ms = now_ms + self.pause_ms;
        }
        is_due
    }

    /// Whether the last check for sleep was the first since the match became idle.
    pub(super) fn was_first_look(&self) -> bool {
        self.pause_ms == PAUSE_MIN_MS
    }

    pub(super) fn refuse(&mut self, now_ms: u64, why: Awake) -> Awake {
        self.refused = Some(why);
        match why {
            Awake::Timer { in_ms, .. } => self.look_at_ms = self.look_at_ms.max(now_ms + in_ms + 1),
            Awake::Unstorable => self.look_at_ms = now_ms + UNSTORABLE_PAUSE_MS,
            _ => {}
        }
        why
    }
}

fn is_new(game: &Match) -> bool {
    game.part().event_no() == 0 || is_starting(game)
}
