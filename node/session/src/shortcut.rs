//! Decides when to invite a client to reconnect directly to the node that owns its matches, which saves its messages a hop. It does no IO;
//! `hub/shortcuts.rs` drives it.
//!
//! An invitation is optional: the client keeps its socket until the owner has opened its session. Invariants: a connection gets at most one
//! invitation a minute, and one that began with a resume gets none in its first minute. So no session moves twice within a minute.
#![deny(clippy::disallowed_methods)]

use rookery_protocol::NodeLife;

/// How long one node must have owned all of a session's matches before the client is invited to connect to it. A player who joins only
/// briefly is not moved.
const SETTLED_MS: u64 = 2_000;
/// The minimum time between two moves of a session to another node. It also replaces [`SETTLED_MS`] for a player who is transferred between
/// matches, as between the zones of a world.
const CALM_MS: u64 = 60_000;
/// How long until a client is invited to the same node again. It did not move the last time, so it probably cannot reach that node.
const AGAIN_MS: u64 = 600_000;

/// Whether match logic has transferred the player on this connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Habit {
    Stays,
    Roams,
}

/// Tracks when to invite one connection to reconnect directly to its matches' owner.
#[derive(Debug, Default)]
pub(crate) struct Shortcut {
    not_before_ms: u64,
    /// The node that owns all matches of the session, and since when.
    owner: Option<(NodeLife, u64)>,
    /// The node to which the client was last invited, and when.
    offered: Option<(NodeLife, u64)>,
}

impl Shortcut {
    /// Returns the state of a connection that has resumed a session, and may have just moved.
    pub(crate) fn resumed(now_ms: u64) -> Self {
        Self {
            not_before_ms: now_ms + CALM_MS,
            ..Self::default()
        }
    }

    /// Whether to invite the client to reconnect to `owner` now. That is the node, if any, that owns all its matches and could take it.
    pub(crate) fn step(&mut self, now_ms: u64, owner: Option<&NodeLife>, habit: Habit) -> bool {
        self.owner.take_if(|(known, _)| Some(&*known) != owner);
        let Some(owner) = owner else { return false };
        let (_, since_ms) = *self.owner.get_or_insert_with(|| (owner.clone(), now_ms));
        let settled_ms = match habit {
            Habit::Stays => SETTLED_MS,
            Habit::Roams => CALM_MS,
        };
        let was_declined = matches!(&self.offered, Some((node, at_ms)) if node == owner && now_ms < at_ms + AGAIN_MS);
        if was_declined || now_ms < self.not_before_ms.max(since_ms + settled_ms) {
            return false;
        }
        self.not_before_ms = now_ms + CALM_MS;
        self.offered = Some((owner.clone(), now_ms));
        true
    }

    /// Whether the client was invited to another node, and so may be opening its session there.
    pub(crate) fn was_offered(&self) -> bool {
        self.offered.is_some()
    }
}

/// Whether a client that connected through the URL `via` reached the node whose URL is `own` without a load balancer. A loopback host
/// matches any host, as it does in the clients.
pub(crate) fn came_directly(via: &str, own: &str) -> bool {
    let is_loopback = |host: &str| matches!(host, "localhost" | "[::1]") || host.starts_with("127.");
    let Some(((via_host, via_port), (own_host, own_port))) = host_and_port(via).zip(host_and_port(own)) else {
        return false;
    };
    via_port == own_port && (via_host == own_host || is_loopback(via_host) || is_loopback(own_host))
}

fn host_and_port(url: &str) -> Option<(&str, &str)> {
    let (scheme, rest) = url.split_once("://")?;
    let usual = if scheme == "https" { "443" } else { "80" };
    let stated = rest.rsplit_once(':').filter(|_| !rest.ends_with(']'));
    Some(stated.unwrap_or((rest, usual)))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn life(number: u8) -> NodeLife {
        NodeLife {
            name: format!("node-{number}").parse().unwrap(),
            generation: 1,
        }
    }

    /// Simulates 15 minutes, and returns the seconds at which the client is invited to the node that `owner_at` gives.
    fn offers(mut shortcut: Shortcut, habit: Habit, owner_at: impl Fn(u64) -> u8) -> Vec<u64> {
        let seconds = 0..900;
        let offered = seconds.filter(|second| shortcut.step(second * 1000, Some(&life(owner_at(*second))), habit));
        offered.collect()
    }

    #[test]
    fn an_owner_is_offered_once_it_has_settled_and_seldom_again() {
        assert_eq!(offers(Shortcut::default(), Habit::Stays, |_| 1), [2, 602]);
        assert_eq!(offers(Shortcut::resumed(0), Habit::Stays, |_| 1), [60, 660]);
        assert_eq!(offers(Shortcut::default(), Habit::Roams, |_| 1), [60, 660]);
        let moves_once = |second| u8::from(second > 5);
        assert_eq!(offers(Shortcut::default(), Habit::Stays, moves_once), [2, 62, 662]);
        let walks = |second| (second / 50 % 3) as u8;
        assert!(offers(Shortcut::default(), Habit::Roams, walks).is_empty());
    }

    proptest! {
        #[test]
        fn a_client_that_follows_every_offer_moves_once_a_minute_at_most(
            owners in prop::collection::vec((prop::option::of(0..3_u8), 1..40_u64), 0..60),
        ) {
            let (mut shortcut, mut here, mut now_ms, mut moved_ms) = (Shortcut::default(), 0, 0, None);
            for (owner, seconds) in owners {
                for _ in 0..seconds {
                    now_ms += 1000;
                    let other = owner.filter(|owner| *owner != here);
                    if shortcut.step(now_ms, other.map(life).as_ref(), Habit::Stays) {
                        prop_assert!(moved_ms.replace(now_ms).is_none_or(|at_ms| now_ms >= at_ms + 60_000));
                        (shortcut, here) = (Shortcut::resumed(now_ms), other.unwrap());
                    }
                }
            }
        }
    }

    #[test]
    fn only_a_client_that_used_the_address_of_the_node_came_directly() {
        for (via, own, expected) in [
            ("http://10.0.0.5:7700", "http://10.0.0.5:7700", true),
            ("http://10.0.0.5", "http://10.0.0.5:80", true),
            ("https://[fd00::5]", "https://[fd00::5]:443", true),
            ("http://localhost:7700", "http://10.0.0.5:7700", true),
            ("http://box.test:7700", "http://127.0.0.1:7700", true),
            ("http://balancer.test:7700", "http://10.0.0.5:7700", false),
            ("https://play.test", "http://10.0.0.5:7700", false),
            ("http://127.0.0.1:8080", "http://127.0.0.1:7700", false),
            ("http://127.0.0.1:7700/game", "http://127.0.0.1:7700", false),
            ("", "http://127.0.0.1:7700", false),
        ] {
            assert_eq!(came_directly(via, own), expected, "{via} {own}");
        }
    }
}
