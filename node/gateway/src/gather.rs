//! Decides how long to pause between two polls of the client sockets, like a network card's interrupt moderation.
//!
//! With hundreds of players, a thread is woken thousands of times a second, each time with cold caches and for one input. Handling
//! everything that arrived within a few milliseconds together is cheaper, and outputs for one client then share a packet. This delays an
//! input by about one pause, so the pause grows only while the CPUs are saturated, and shrinks when they have spare time again. There is no
//! pause with few players, or for clients that send their next input as soon as they have an answer.
//!
//! Paced inputs wait for their tick anyway, and those for one group of matches arrive close together. While a poller gets hardly anything
//! else, it reads such a burst once a millisecond, whatever the load.
//!
//! Invariant: a shorter pause that proved too short is not tried again until the load has fallen or [`REMEMBERED_FOR`] has passed.
//!
//! Pure.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

/// The measurement window. The traffic and load in one window determine the polling pause for the next.
const WINDOW: Duration = Duration::from_millis(250);

/// The unit by which the polling pause grows and shrinks: the resolution of the runtime's timers.
const STEP: Duration = Duration::from_millis(1);

/// The minimum number of distinct sockets with an event in one window for polls to be batched.
const SOCKETS_MIN: u64 = 200;

/// The minimum number of events per second for polls to be batched. With fewer, a pause would combine hardly any.
const EVENTS_PER_S_MIN: u64 = 2_000;

/// The highest average number of events per socket and second at which polls are batched. Faster clients are not paced by a game.
const EVENTS_PER_SOCKET_AND_S_MAX: u64 = 70;

/// The CPU load from which the polling pause grows, in percent of all processors.
const FULL: u32 = 95;

/// How many consecutive windows of full CPU load it takes before the polling pause grows, so that a burst of work delays no input.
const FULL_WINDOWS_MIN: u32 = 2;

/// The CPU load, in percent, below which a shorter polling pause is tried.
const RELAXED: u32 = 85;

/// The CPU load, in percent, below which the polling pause is halved, regardless of earlier failed tries. Polling without a pause costs a
/// third more than with one of 4 ms.
const SPARE: u32 = 65;

/// After a shorter polling pause has failed, the CPU load must be this many percentage points lower than before that try for another one.
const MARGIN: u32 = 5;

/// How long an attempt to shorten the polling pause is remembered.
const REMEMBERED_FOR: Duration = Duration::from_secs(30);

/// The percentage of the last window's events that must be paced inputs for those to be read at intervals. The rest is for pings and chat.
const STEPS_MIN: u64 = 95;

/// The number of the measurement window in which a socket last had an event.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct LastSeen(Option<u32>);

/// Computes one poller's pause between polls, from its traffic and the CPU load.
#[derive(Debug, Default)]
pub(super) struct Gather {
    pause_max: Duration,
    /// The pause, in [`STEP`]s.
    steps: u32,
    window: Window,
    full_windows: u32,
    /// The last shortening of the pause, unless it has grown since.
    tried: Option<Shortening>,
    /// The last shortening of the pause that had to be reverted.
    failed: Option<Shortening>,
    /// Whether the last window had hardly anything but paced inputs. `stepped_at` is when the last such input was read.
    has_only_steps: bool,
    stepped_at: Duration,
}

#[derive(Debug, Default)]
struct Window {
    number: u32,
    began: Duration,
    sockets: u64,
    events: u64,
    steps_read: u64,
}

/// The latest attempt to shorten the pause between writes.
#[derive(Debug, Clone, Copy)]
struct Shortening {
    /// When the pause was shortened, or when that was reverted.
    at: Duration,
    load_before: u32,
}

impl Gather {
    pub(super) fn new(pause_max: Duration) -> Self {
        Self {
            pause_max,
            ..Self::default()
        }
    }

    pub(super) fn note_event(&mut self, socket: &mut LastSeen) {
        let window = &mut self.window;
        window.events += 1;
        window.sockets += u64::from(socket.0.replace(window.number) != Some(window.number));
    }

    /// Records a poll with `events` events, of which `steps` brought only paced inputs. Returns whether more of those are likely within a
    /// millisecond, so that the poller may sleep until then.
    pub(super) fn note_steps(&mut self, now: Duration, events: usize, steps: usize) -> bool {
        if steps == 0 {
            return false;
        }
        self.window.steps_read += steps as u64;
        let follows = now < std::mem::replace(&mut self.stepped_at, now) + STEP / 2;
        self.has_only_steps && !self.pause_max.is_zero() && steps == events && (follows || steps > 1)
    }

    /// Returns the time from this poll to the next. Zero means polling at the next event. `load` is called at the end of a window, and
    /// returns the CPU load since its last call.
    pub(super) fn pause(&mut self, now: Duration, load: impl FnOnce() -> u32) -> Duration {
        if now >= self.window.began + WINDOW {
            self.adjust(now, load());
            self.has_only_steps = self.window.steps_read * 100 >= self.window.events.max(1) * STEPS_MIN;
            self.window = Window {
                number: self.window.number.wrapping_add(1),
                began: now,
                ..Window::default()
            };
        }
        self.pause_max.min(STEP * self.steps)
    }

    fn adjust(&mut self, now: Duration, load: u32) {
        let is_recent = |shortening: &Shortening| now < shortening.at + REMEMBERED_FOR;
        if !self.is_crowd(now) {
            (self.steps, self.full_windows, self.tried, self.failed) = (0, 0, None, None);
            return;
        }
        if load >= FULL {
            self.full_windows = FULL_WINDOWS_MIN.min(self.full_windows + 1);
            if self.full_windows == FULL_WINDOWS_MIN && STEP * self.steps < self.pause_max {
                self.steps += 1;
                if let Some(tried) = self.tried.take().filter(is_recent) {
                    self.failed = Some(Shortening { at: now, ..tried });
                }
            }
            return;
        }
        self.full_windows = 0;
        let failed = self.failed.filter(is_recent);
        let relaxed = failed.map_or(RELAXED, |failed| failed.load_before.saturating_sub(MARGIN));
        if self.steps > 0 && load < relaxed.max(SPARE) {
            self.steps = if load < SPARE { self.steps / 2 } else { self.steps - 1 };
            self.tried = Some(Shortening {
                at: now,
                load_before: load,
            });
        }
    }

    /// Whether there is enough traffic for a polling pause to save work. Once pausing, the thresholds are relaxed by a factor of two
    /// (hysteresis), so that traffic at the limit does not toggle it.
    fn is_crowd(&self, now: Duration) -> bool {
        let Window { sockets, events, .. } = self.window;
        let events_per_s = events * 1_000 / (now - self.window.began).as_millis() as u64;
        let slack = if self.steps > 0 { 2 } else { 1 };
        sockets * slack >= SOCKETS_MIN
            && events_per_s * slack >= EVENTS_PER_S_MIN
            && events_per_s <= sockets * EVENTS_PER_SOCKET_AND_S_MAX * slack
    }
}

#[cfg(test)]
mod tests;
