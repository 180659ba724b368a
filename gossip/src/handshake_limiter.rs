//! Limits incoming handshakes. Does no I/O. It knows only IP addresses, since a peer's identity is unknown until its handshake completes.
//!
//! A handshake costs this node 1.2 ms of CPU and 120 kB of memory before it can tell a peer from a stranger. So three things are limited:
//! concurrent handshakes in total, concurrent handshakes per host, and the rate per host. A source address may be spoofed until it is
//! validated. So over a limit, an unvalidated address gets a stateless QUIC Retry, and only a validated one is refused. Nobody can use up
//! another host's quota.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use crate::bucket::Bucket;
use crate::suspicion::Time;

/// Handshakes that may be under way at once: 30 MB at worst.
const UNDER_WAY_MAX: usize = 256;

/// The most handshakes in progress from one host. The rest of `UNDER_WAY_MAX` stays free for other hosts.
const UNDER_WAY_MAX_HOST: usize = 192;

/// From this many handshakes in progress, every address must be validated with a QUIC Retry. A spoofer can thus hold no more slots than
/// this, each until its handshake times out.
const PROVE_FROM: usize = 64;

/// The sustained minimum interval between one host's handshakes, which limits its cost to 8 % of a core. `HOST_BURST` covers a restart of
/// 100 nodes behind one address: each gets 99 control and 99 data connections, and as many again where dials cross or are repeated.
const HOST_INTERVAL: Duration = Duration::from_micros(15_625);
const HOST_BURST: u32 = 512;

/// The most hosts that are tracked. A host is forgotten once its token buckets are full again, which takes 16 ms after one handshake.
const HOSTS_MAX: usize = 4_096;

/// What to do with a handshake.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HandshakeRuling {
    /// Accept the handshake. The caller must call `HandshakeLimiter::done` when it ends.
    Admit,
    /// Send a QUIC Retry, so that the sender proves its address and tries again.
    Prove,
    /// Refuse: too many handshakes are in progress, from this host or in total.
    Busy,
    /// Refuse: this host has exceeded its handshake rate.
    TooFast,
}

#[derive(Debug, Default)]
pub(crate) struct HandshakeLimiter {
    hosts: BTreeMap<u128, Host>,
    under_way: usize,
    /// When idle hosts were last swept. A sweep takes about 20 µs, too long to run for every datagram of a flood.
    swept_at: Time,
}

#[derive(Debug)]
struct Host {
    /// The separate rate limit for handshakes whose source address is not validated, and so may be spoofed.
    unproved: Bucket,
    proved: Bucket,
    under_way: usize,
}

impl Host {
    fn new() -> Self {
        let share = || Bucket::new(HOST_INTERVAL, HOST_BURST);
        Self {
            unproved: share(),
            proved: share(),
            under_way: 0,
        }
    }

    fn is_idle(&self, now: Time) -> bool {
        self.under_way == 0 && self.unproved.is_full(now) && self.proved.is_full(now)
    }
}

/// Returns the key by which a host is limited: its IPv4 address, or its IPv6 /64 network, since one host usually controls all of that.
fn host_of(addr: IpAddr) -> u128 {
    match addr.to_canonical() {
        IpAddr::V4(addr) => u128::from(addr.to_ipv6_mapped()),
        IpAddr::V6(addr) => u128::from(addr) & !u128::from(u64::MAX),
    }
}

impl HandshakeLimiter {
    /// Decides whether to accept a handshake from `addr`. `proved` is whether the address is validated, and so cannot be spoofed.
    pub(crate) fn admit(&mut self, now: Time, addr: IpAddr, proved: bool) -> HandshakeRuling {
        let key = host_of(addr);
        if !proved && self.under_way >= PROVE_FROM {
            return HandshakeRuling::Prove;
        }
        if self.under_way >= UNDER_WAY_MAX {
            return HandshakeRuling::Busy;
        }
        if !self.hosts.contains_key(&key) && self.hosts.len() >= HOSTS_MAX {
            if now >= self.swept_at + HOST_INTERVAL {
                self.swept_at = now;
                self.hosts.retain(|_, host| !host.is_idle(now));
            }
            if self.hosts.len() >= HOSTS_MAX {
                return if proved {
                    HandshakeRuling::Busy
                } else {
                    HandshakeRuling::Prove
                };
            }
        }
        let host = self.hosts.entry(key).or_insert_with(Host::new);
        if proved {
            if host.under_way >= UNDER_WAY_MAX_HOST {
                return HandshakeRuling::Busy;
            }
            if !host.proved.take(now, 1) {
                return HandshakeRuling::TooFast;
            }
        } else if !host.unproved.take(now, 1) {
            return HandshakeRuling::Prove;
        }
        host.under_way += 1;
        self.under_way += 1;
        HandshakeRuling::Admit
    }

    /// Records that an admitted handshake has ended, which frees its slot.
    pub(crate) fn done(&mut self, addr: IpAddr) {
        self.under_way -= 1;
        if let Some(host) = self.hosts.get_mut(&host_of(addr)) {
            host.under_way -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn host(n: u32) -> IpAddr {
        IpAddr::from((0x0a00_0000 + n).to_be_bytes())
    }

    const NOW: Time = Duration::from_secs(100);

    #[test]
    fn a_restart_of_a_hundred_nodes_behind_one_address_is_let_in() {
        let mut limiter = HandshakeLimiter::default();
        // Every peer dials both connections within a second, and once more each; a handshake takes 20 ms on a busy machine.
        let mut refused = 0;
        for n in 0..396u32 {
            let at = NOW + Duration::from_millis(u64::from(n) * 1_000 / 396);
            if limiter.admit(at, host(1), true) != HandshakeRuling::Admit {
                refused += 1;
            }
            if n >= 8 {
                limiter.done(host(1));
            }
        }
        assert_eq!(refused, 0);
    }

    #[test]
    fn one_host_that_begins_too_fast_is_refused_and_others_are_not() {
        let mut limiter = HandshakeLimiter::default();
        let mut admitted = 0;
        for n in 0..10_000u64 {
            let at = NOW + Duration::from_millis(n);
            match limiter.admit(at, host(1), true) {
                HandshakeRuling::Admit => {
                    admitted += 1;
                    limiter.done(host(1));
                }
                ruling => assert_eq!(ruling, HandshakeRuling::TooFast),
            }
            if n % 16 == 0 {
                assert_eq!(limiter.admit(at, host(2), true), HandshakeRuling::Admit);
                limiter.done(host(2));
            }
        }
        // The burst, and 64 a second for ten seconds.
        assert!((1_150..=1_153).contains(&admitted), "{admitted}");
    }

    #[test]
    fn handshakes_that_never_end_leave_room_for_other_hosts() {
        let mut limiter = HandshakeLimiter::default();
        let count = |limiter: &mut HandshakeLimiter, from: u32, proved, wanted| {
            (0..1_000)
                .filter(|_| limiter.admit(NOW, host(from), proved) == wanted)
                .count()
        };
        assert_eq!(count(&mut limiter, 1, true, HandshakeRuling::Admit), UNDER_WAY_MAX_HOST);
        // Every address has to be proved by now, and one that is proved is let in.
        assert_eq!(count(&mut limiter, 2, false, HandshakeRuling::Prove), 1_000);
        assert_eq!(
            count(&mut limiter, 2, true, HandshakeRuling::Admit),
            UNDER_WAY_MAX - UNDER_WAY_MAX_HOST
        );
        assert_eq!(limiter.admit(NOW, host(3), true), HandshakeRuling::Busy);
        limiter.done(host(1));
        assert_eq!(limiter.admit(NOW, host(3), true), HandshakeRuling::Admit);
    }

    #[test]
    fn a_forger_does_not_use_up_the_share_of_the_host_that_it_names() {
        let mut limiter = HandshakeLimiter::default();
        let mut admitted = 0;
        for _ in 0..10_000 {
            if limiter.admit(NOW, host(1), false) == HandshakeRuling::Admit {
                admitted += 1;
                limiter.done(host(1));
            }
        }
        assert_eq!(admitted, HOST_BURST);
        assert_eq!(limiter.admit(NOW, host(1), false), HandshakeRuling::Prove);
        assert_eq!(limiter.admit(NOW, host(1), true), HandshakeRuling::Admit);
    }

    #[test]
    fn forged_addresses_do_not_fill_the_memory_nor_shut_others_out() {
        let mut limiter = HandshakeLimiter::default();
        for n in 0..100_000u32 {
            if limiter.admit(NOW, host(n), false) == HandshakeRuling::Admit {
                limiter.done(host(n));
            }
        }
        assert_eq!(limiter.hosts.len(), HOSTS_MAX);
        let later = NOW + HOST_INTERVAL;
        assert_eq!(
            limiter.admit(later, IpAddr::from([192, 0, 2, 1]), true),
            HandshakeRuling::Admit
        );
        assert_eq!(limiter.hosts.len(), 1);
    }

    #[test]
    fn a_network_of_64_bits_is_one_host() {
        let addr = |last: &str| format!("2001:db8:0:1:{last}").parse::<IpAddr>().unwrap();
        assert_eq!(host_of(addr("0:0:0:1")), host_of(addr("ffff:0:0:2")));
        assert_ne!(host_of(addr("0:0:0:1")), host_of("2001:db8:0:2::1".parse().unwrap()));
        assert_eq!(host_of("::ffff:10.0.0.1".parse().unwrap()), host_of(host(1)));
    }

    proptest! {
        #[test]
        fn bounds_hold_whatever_comes(
            handshakes in prop::collection::vec((0u32..6, any::<bool>(), any::<bool>(), 0u64..20), 1..2_000),
        ) {
            let mut limiter = HandshakeLimiter::default();
            let (mut now, mut open) = (NOW, Vec::new());
            for (from, proved, ends, pause_ms) in handshakes {
                now += Duration::from_millis(pause_ms);
                if ends && let Some(ended) = open.pop() {
                    limiter.done(ended);
                }
                if limiter.admit(now, host(from), proved) == HandshakeRuling::Admit {
                    open.push(host(from));
                }
                prop_assert_eq!(limiter.under_way, open.len());
                prop_assert!(open.len() <= UNDER_WAY_MAX);
                prop_assert!(limiter.hosts.values().all(|host| host.under_way <= UNDER_WAY_MAX_HOST));
            }
            for ended in open {
                limiter.done(ended);
            }
            prop_assert_eq!(limiter.under_way, 0);
            prop_assert!(limiter.hosts.values().all(|host| host.under_way == 0));
        }
    }
}
