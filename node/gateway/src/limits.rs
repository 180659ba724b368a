//! The rate limits of one connection: one for match inputs, one for chat lines, one for all other requests, and a limit for malformed
//! frames. Pure: the caller gives the time. The limits start anew with each connection. A player's connections also share rate limits,
//! which their sessions keep. Account calls have limits of their own, by address.
#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// A rate limit: the sustained rate, and the burst that is allowed after a pause.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rate {
    pub per_second: u32,
    pub burst: u32,
}

/// The class of a request, which selects the rate limit that it counts against.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    Inputs,
    Control,
    Chat,
}

/// A refused request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Refused {
    /// After this many milliseconds the request would be accepted, if no other comes before.
    pub retry_ms: u64,
    /// Whether to notify the client, because it has had no refusal notice for this class in the last second. Requests without a number get
    /// a refusal only then.
    pub notice: bool,
}

/// The connection is closed at this many malformed frames within [`BAD_FRAMES_WINDOW`].
const BAD_FRAMES_MAX: usize = 20;
const BAD_FRAMES_WINDOW: Duration = Duration::from_secs(60);
const NOTICE_EVERY: Duration = Duration::from_secs(1);

/// What one connection has used of its limits.
#[derive(Debug)]
pub struct Limits {
    inputs: Bucket,
    control: Bucket,
    chat: Bucket,
    /// When the last malformed frames arrived. Empty for nearly every connection.
    bad_frames: VecDeque<Instant>,
}

impl Limits {
    pub(crate) fn new(inputs: Rate, control: Rate, chat: Rate) -> Self {
        Self {
            inputs: Bucket::new(inputs),
            control: Bucket::new(control),
            chat: Bucket::new(chat),
            bad_frames: VecDeque::new(),
        }
    }

    /// Counts a request, or refuses it without counting it.
    pub(crate) fn admit(&mut self, class: Class, now: Instant) -> Result<(), Refused> {
        match class {
            Class::Inputs => self.inputs.admit(now),
            Class::Control => self.control.admit(now),
            Class::Chat => self.chat.admit(now),
        }
    }

    /// Builds the refusal for a request that is within this connection's limits, but exceeds those that its player's connections share.
    pub(crate) fn refuse(&mut self, class: Class, now: Instant, retry_ms: u64) -> Refused {
        let bucket = match class {
            Class::Inputs => &mut self.inputs,
            Class::Control => &mut self.control,
            Class::Chat => &mut self.chat,
        };
        let notice = bucket.notice(now);
        Refused { retry_ms, notice }
    }

    /// Counts a malformed frame. Returns false if it is one too many.
    pub(crate) fn bad_frame(&mut self, now: Instant) -> bool {
        while self
            .bad_frames
            .front()
            .is_some_and(|at| now.duration_since(*at) >= BAD_FRAMES_WINDOW)
        {
            self.bad_frames.pop_front();
        }
        self.bad_frames.push_back(now);
        self.bad_frames.len() < BAD_FRAMES_MAX
    }
}

/// A leaky bucket that is stored as one instant: when it would be empty if nothing more came (the generic cell rate
/// algorithm). It needs 16 bytes, where the limiter of a library has a clock for each connection.
#[derive(Debug)]
struct Bucket {
    rate: Rate,
    empty_at: Option<Instant>,
    noticed_at: Option<Instant>,
}

impl Bucket {
    fn new(rate: Rate) -> Self {
        Self {
            rate,
            empty_at: None,
            noticed_at: None,
        }
    }

    fn admit(&mut self, now: Instant) -> Result<(), Refused> {
        let each = Duration::from_secs(1) / self.rate.per_second.max(1);
        let room = each * self.rate.burst.saturating_sub(1);
        let empty_at = self.empty_at.map_or(now, |at| at.max(now));
        let level = empty_at - now;
        if level <= room {
            self.empty_at = Some(empty_at + each);
            return Ok(());
        }
        let notice = self.notice(now);
        let wait = level - room;
        // Rounded up, so that a client that waits exactly this long is not refused again.
        Err(Refused {
            retry_ms: wait.as_nanos().div_ceil(1_000_000) as u64,
            notice,
        })
    }

    /// Whether the client is told of a refusal now.
    fn notice(&mut self, now: Instant) -> bool {
        let is_due = self.noticed_at.is_none_or(|at| now.duration_since(at) >= NOTICE_EVERY);
        if is_due {
            self.noticed_at = Some(now);
        }
        is_due
    }
}

#[cfg(test)]
mod tests;
