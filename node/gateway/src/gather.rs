//! When sockets are polled at intervals, and not whenever one has input: interrupt moderation, as network cards do it.
//!
//! With hundreds of players a thread is woken thousands of times a second, each time with cold caches and for one input. To take all that
//! came within some milliseconds is cheaper, and outputs for one client share a packet. It costs an input about one interval, so it is
//! done neither for few players, nor for clients that send their next input as soon as they have an answer.
//!
//! Pure.

#![deny(clippy::disallowed_methods)]

use std::time::Duration;

/// What happened in one such time decides about the next.
const WINDOW: Duration = Duration::from_millis(100);

/// So many different sockets must have had an event in it.
const SOCKETS_MIN: u32 = 200;

/// And not more than this each, on average: 70 a second.
const EVENTS_PER_SOCKET_MAX: u32 = 7;

/// The window in which a socket last had an event.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct LastSeen(Option<u32>);

#[derive(Debug, Default)]
pub(super) struct Gather {
    window: u32,
    sockets: u32,
    events: u32,
    is_on: bool,
}

impl Gather {
    pub(super) fn note_event(&mut self, socket: &mut LastSeen) {
        self.events += 1;
        self.sockets += u32::from(socket.0.replace(self.window) != Some(self.window));
    }

    /// Whether to poll at intervals now.
    pub(super) fn is_on(&mut self, now: Duration) -> bool {
        let window = (now.as_millis() / WINDOW.as_millis()) as u32;
        if window != self.window {
            let is_crowd = self.sockets >= SOCKETS_MIN && self.events <= self.sockets * EVENTS_PER_SOCKET_MAX;
            *self = Self {
                window,
                is_on: is_crowd && window == self.window.wrapping_add(1),
                ..Self::default()
            };
        }
        self.is_on
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(sockets: usize, events_each: u32) -> Gather {
        let mut gather = Gather::default();
        for mut socket in vec![LastSeen::default(); sockets] {
            (0..events_each).for_each(|_| gather.note_event(&mut socket));
        }
        gather
    }

    #[test]
    fn only_many_players_at_the_pace_of_a_game_are_gathered() {
        for (sockets, events_each, expected) in [
            (500, 1, true),
            (200, 6, true),
            (199, 6, false),
            (1, 2_000, false),
            (500, 20, false),
        ] {
            assert_eq!(
                after(sockets, events_each).is_on(WINDOW),
                expected,
                "{sockets} times {events_each}"
            );
        }
    }

    #[test]
    fn one_quiet_window_ends_it() {
        let mut gather = after(500, 1);
        assert_eq!(
            [50, 100, 199, 200].map(|ms| gather.is_on(Duration::from_millis(ms))),
            [false, true, true, false]
        );
        assert!(!after(500, 1).is_on(2 * WINDOW));
    }
}
