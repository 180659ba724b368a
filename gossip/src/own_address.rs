//! Chooses the addresses that this node advertises to peers, and verifies that the configured one reaches this node. No IO.
//!
//! A node cannot know its own external address, so each peer reports it on every new connection. The node publishes those addresses in
//! gossip, so that members which have never met it can find it too. A configured address comes first, and a peer is asked to dial it as a
//! check. If the check fails, the node also publishes the addresses that peers observe, so that a node which already serves players stays
//! reachable.
#![deny(clippy::disallowed_methods)]

use std::net::SocketAddr;
use std::time::Duration;

use crate::collision::Begun;
use crate::quic::greeting::DialledBack;
use crate::suspicion::Time;

/// How many peer-reported addresses of this node are remembered for each direction: from incoming connections, and from outgoing ones.
const KEPT_MAX: usize = 3;

/// The first delay before retrying a failed check of the advertised address. It doubles up to 5 s.
const RETRY_MIN: Duration = Duration::from_millis(200);
const RETRY_MAX: Duration = Duration::from_secs(5);

/// How many checks must get no answer before the advertised address is considered wrong. The first may just have hit a busy peer.
const SILENT_CHECKS_MIN: u32 = 2;

/// The result of checking whether this node can be reached at its advertised address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Verdict {
    Unknown,
    /// The advertised address reaches this node, or is only a guess and needs no check.
    Fine,
    /// The advertised address does not reach this node. The text gives the cause and the remedy.
    Wrong(String),
}

#[derive(Debug)]
pub(crate) struct OwnAddress {
    /// The advertised address: the configured or guessed text, and what it resolves to on this node.
    advertised: (String, SocketAddr),
    is_guess: bool,
    /// The socket address at which a peer reached this node by dialling the advertised address.
    confirmed: Option<SocketAddr>,
    /// This node's addresses as reported by peers, newest first, each with the side that opened the connection.
    known: Vec<(SocketAddr, Begun)>,
    /// The known addresses that no NAT has translated.
    direct: Vec<SocketAddr>,
    verdict: Verdict,
    /// When to check the advertised address next. `None` while a check is running or none is needed.
    check_at: Option<Time>,
    checks: u32,
    silent_checks: u32,
}

impl OwnAddress {
    pub(crate) fn new(advertised: String, resolved: SocketAddr, is_guess: bool) -> Self {
        Self {
            advertised: (advertised, resolved),
            is_guess,
            confirmed: None,
            known: Vec::new(),
            direct: Vec::new(),
            verdict: if is_guess { Verdict::Fine } else { Verdict::Unknown },
            check_at: (!is_guess).then_some(Time::ZERO),
            checks: 0,
            silent_checks: 0,
        }
    }

    pub(crate) fn is_guess(&self) -> bool {
        self.is_guess
    }

    pub(crate) fn verdict(&self) -> &Verdict {
        &self.verdict
    }

    pub(crate) fn confirmed(&self) -> Option<SocketAddr> {
        self.confirmed
    }

    /// Records this node's address as a peer reported it on a new connection.
    pub(crate) fn met(&mut self, now: Time, addr: SocketAddr, begun: Begun) {
        let is_new_host = self.known.iter().all(|(known, _)| known.ip() != addr.ip());
        if !self.known.contains(&(addr, begun)) {
            self.known.insert(0, (addr, begun));
            let mut count = 0;
            self.known.retain(|(_, other)| {
                count += usize::from(*other == begun);
                *other != begun || count <= KEPT_MAX
            });
        }
        if self.is_guess {
            return;
        }
        if addr == self.confirmed.unwrap_or(self.advertised.1) {
            self.confirm(addr);
        } else if is_new_host && self.verdict == Verdict::Fine {
            // The machine may have moved, and its name with it.
            self.check_at = Some(now);
        }
    }

    /// Records that an address just reported by a peer belongs to this machine, not to a NAT.
    pub(crate) fn note_direct(&mut self, addr: SocketAddr) {
        self.direct
            .retain(|direct| *direct != addr && self.known.iter().any(|(known, _)| known == direct));
        self.direct.push(addr);
    }

    /// The addresses where any socket can reach this node. Its others may be per-flow NAT mappings, which look closed to other senders.
    pub(crate) fn open(&self) -> Vec<SocketAddr> {
        match self.verdict {
            _ if self.is_guess => self.direct.clone(),
            Verdict::Wrong(_) => Vec::new(),
            Verdict::Unknown | Verdict::Fine => vec![self.confirmed.unwrap_or(self.advertised.1)],
        }
    }

    /// Whether it is time to ask a peer to check the advertised address.
    pub(crate) fn is_check_due(&self, now: Time) -> bool {
        self.check_at.is_some_and(|at| now >= at)
    }

    /// Marks a check of the advertised address as running. The caller must report the result with [`Self::checked`].
    pub(crate) fn begin_check(&mut self) {
        self.check_at = None;
    }

    /// Records the result of a peer's attempt to dial the advertised address. `found` is `None` if the peer could not be asked.
    pub(crate) fn checked(&mut self, now: Time, peer: &str, found: Option<DialledBack>) {
        if let Some(DialledBack::Reached(addr)) = found {
            return self.confirm(addr);
        }
        self.check_at = Some(now + RETRY_MIN.saturating_mul(1 << self.checks.min(10)).min(RETRY_MAX));
        self.checks = self.checks.saturating_add(1);
        let Some(found) = found else { return };
        self.silent_checks = self.silent_checks.saturating_add(1);
        if !matches!(found, DialledBack::Failed(_)) || self.silent_checks >= SILENT_CHECKS_MIN {
            let cause = unreached(&self.advertised.0, peer, &found);
            (self.verdict, self.confirmed) = (Verdict::Wrong(format!("{cause}; {ADVERTISE_REMEDY}")), None);
        }
    }

    fn confirm(&mut self, addr: SocketAddr) {
        (self.confirmed, self.verdict, self.check_at) = (Some(addr), Verdict::Fine, None);
        (self.checks, self.silent_checks) = (0, 0);
    }

    /// This node's addresses to publish in gossip, best first.
    pub(crate) fn stated(&self) -> Vec<SocketAddr> {
        let is_relied_on = !self.is_guess && !matches!(self.verdict, Verdict::Wrong(_));
        let mut known = self.known.clone();
        known.retain(|(_, begun)| !is_relied_on || *begun == Begun::ByThem);
        // A NAT may give the node's own dials a port that is open to that one peer alone.
        let latest = known.first().map(|(addr, _)| addr.ip());
        known.sort_by_key(|(addr, begun)| (Some(addr.ip()) != latest, *begun == Begun::ByUs));
        let set = is_relied_on.then(|| self.confirmed.unwrap_or(self.advertised.1));
        let mut stated = Vec::new();
        for addr in set
            .into_iter()
            .chain(known.into_iter().map(|(addr, _)| addr))
            .chain([self.advertised.1])
        {
            if !stated.contains(&addr) {
                stated.push(addr);
            }
        }
        stated
    }

    /// The address that operators see.
    pub(crate) fn shown(&self) -> String {
        let found = self
            .stated()
            .into_iter()
            .find(|addr| self.is_guess && !addr.ip().is_loopback());
        found.map_or_else(|| self.advertised.0.clone(), |addr| addr.to_string())
    }
}

pub(crate) const ADVERTISE_REMEDY: &str =
    "remove advertise.peer, or set it to this node's own address and open that for UDP";

/// Formats the error message for a peer that could not reach this node at `addr`.
pub(crate) fn unreached(addr: &str, peer: &str, found: &DialledBack) -> String {
    let why = match found {
        DialledBack::Reached(_) => "it answers".to_owned(),
        DialledBack::Other(at, node) => format!("{at} leads to node {node}"),
        DialledBack::Failed(why) => why.clone(),
    };
    format!("node {peer} cannot reach this node at {addr}: {why}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn addr(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    fn stated(own: &OwnAddress) -> String {
        let stated: Vec<_> = own.stated().iter().map(SocketAddr::to_string).collect();
        stated.join(" ")
    }

    #[test]
    fn a_node_that_guessed_states_where_it_was_found_and_follows_a_change() {
        let mut own = OwnAddress::new("172.18.0.3:1".into(), addr("172.18.0.3:1"), true);
        own.met(Time::ZERO, addr("10.0.0.1:1"), Begun::ByThem);
        for port in 50_000..50_100 {
            own.met(Time::ZERO, ([10, 0, 0, 1], port).into(), Begun::ByUs);
        }
        assert_eq!((own.shown().as_str(), own.stated().len()), ("10.0.0.1:1", 5));
        own.met(Time::ZERO, addr("10.0.9.1:1"), Begun::ByUs);
        assert_eq!(own.shown(), "10.0.9.1:1");
        assert_eq!(own.stated().last(), Some(&addr("172.18.0.3:1")));
        assert!(!own.is_check_due(Time::MAX));
    }

    #[test]
    fn a_name_counts_as_a_peer_resolves_it() {
        let mut own = OwnAddress::new("n1.test:1".into(), addr("127.0.1.1:1"), false);
        own.met(Time::ZERO, addr("10.0.0.1:9"), Begun::ByUs);
        assert!(own.is_check_due(Time::ZERO));
        own.begin_check();
        assert!(!own.is_check_due(Time::MAX));
        own.checked(Time::ZERO, "n2", Some(DialledBack::Reached(addr("10.0.0.1:1"))));
        assert_eq!(
            (own.verdict(), stated(&own).as_str()),
            (&Verdict::Fine, "10.0.0.1:1 127.0.1.1:1")
        );
        assert_eq!(own.shown(), "n1.test:1");
        own.met(Time::ZERO, addr("10.0.0.1:8"), Begun::ByUs);
        assert!(!own.is_check_due(Time::MAX));
        own.met(Time::ZERO, addr("10.0.9.1:8"), Begun::ByUs);
        assert!(own.is_check_due(Time::ZERO), "the machine has moved");
    }

    #[test]
    fn an_address_that_leads_elsewhere_is_wrong_at_once_and_a_silent_one_at_the_second_check() {
        let other = DialledBack::Other(addr("10.0.0.2:1"), "n2".parse().unwrap());
        for (found, checks) in [(other, 1), (DialledBack::Failed("silent".into()), 2)] {
            let mut own = OwnAddress::new("10.0.0.2:1".into(), addr("10.0.0.2:1"), false);
            own.met(Time::ZERO, addr("10.0.0.1:1"), Begun::ByUs);
            own.checked(Time::ZERO, "n2", None);
            for _ in 0..checks {
                assert_eq!(
                    (own.verdict(), stated(&own).as_str()),
                    (&Verdict::Unknown, "10.0.0.2:1")
                );
                own.checked(Time::ZERO, "n2", Some(found.clone()));
            }
            assert!(matches!(own.verdict(), Verdict::Wrong(why) if why.contains("advertise.peer")));
            assert_eq!(stated(&own), "10.0.0.1:1 10.0.0.2:1");
            assert!(own.is_check_due(RETRY_MAX));
        }
    }
}
