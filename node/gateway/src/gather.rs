//! Decides how long sockets are left alone between two polls: interrupt moderation, as network cards do it.
//!
//! With hundreds of players a thread is woken thousands of times a second, each time with cold caches and for one input. To take all that
//! came within some milliseconds is cheaper, and outputs for one client share a packet. It costs an input about one pause, so the pause
//! grows only while the processors are full, and shrinks when they have time again. There is none for few players, and none for clients
//! that send their next input as soon as they have an answer.
//!
//! Paced inputs wait for their tick anyway, and those for one group of matches arrive close together. While a poller gets hardly anything
//! else, it reads such a stream once a millisecond, whatever the load.
//!
//! Invariant: a shorter pause that proved too short is not tried again until the load has fallen or [`REMEMBERED_FOR`] has passed.
//!
//! Pure.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

/// What happened in one such time decides about the next.
const WINDOW: Duration = Duration::from_millis(250);

/// The resolution of the runtime's timers.
const STEP: Duration = Duration::from_millis(1);

/// A crowd has so many different sockets with an event in a window.
const SOCKETS_MIN: u64 = 200;

/// With fewer events a second, a pause has hardly any to put together.
const EVENTS_PER_S_MIN: u64 = 2_000;

/// Sockets with more events a second, on average, are not paced by a game.
const EVENTS_PER_SOCKET_AND_S_MAX: u64 = 70;

/// From this load on the pause grows. Loads are in percent of all processors.
const FULL: u32 = 95;

/// It takes so many full windows in a row for the first step, so that a burst of work delays no input.
const FULL_WINDOWS_MIN: u32 = 2;

/// Below this load a shorter pause is tried.
const RELAXED: u32 = 85;

/// Below this load the pause is halved, whatever was tried before. No pause at all costs a third more than one of 4 ms.
const SPARE: u32 = 65;

/// After a shorter pause has failed, the load must be this much lower than before that try.
const MARGIN: u32 = 5;

/// How long a try of a shorter pause counts.
const REMEMBERED_FOR: Duration = Duration::from_secs(30);

/// Steps are read at intervals if they were this share of the last window's events, in percent. The rest are pings and chat.
const STEPS_MIN: u64 = 95;

/// The window in which a socket last had an event.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct LastSeen(Option<u32>);

/// The pause of one poller.
#[derive(Debug, Default)]
pub(super) struct Gather {
    pause_max: Duration,
    /// The pause, in [`STEP`]s.
    steps: u32,
    window: Window,
    full_windows: u32,
    /// The last shortening of the pause, unless it has grown since.
    tried: Option<Shortening>,
    /// The last shortening that had to be taken back.
    failed: Option<Shortening>,
    /// Whether the last window had hardly anything but steps, and when the last one was read.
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

#[derive(Debug, Clone, Copy)]
struct Shortening {
    /// When it was made, or taken back.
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

    /// Counts a poll with so many `events`, of which so many brought only paced inputs. Returns whether more of those are likely to come
    /// within a millisecond, and may wait for it.
    pub(super) fn note_steps(&mut self, now: Duration, events: usize, steps: usize) -> bool {
        if steps == 0 {
            return false;
        }
        self.window.steps_read += steps as u64;
        let follows = now < std::mem::replace(&mut self.stepped_at, now) + STEP / 2;
        self.has_only_steps && !self.pause_max.is_zero() && steps == events && (follows || steps > 1)
    }

    /// Returns the time from this poll to the next; zero means at the next event. `load` is asked at the end of a window, for the load
    /// since it was last asked.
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

    /// Whether a pause would save something. A crowd ends at half of what begins one, so that one at the edge does not come and go.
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
