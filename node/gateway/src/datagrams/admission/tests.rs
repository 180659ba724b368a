use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};

use super::*;

#[expect(clippy::disallowed_methods, reason = "any instant serves as the beginning")]
fn begin() -> (Admission<u128>, Instant) {
    (Admission::default(), Instant::now())
}

fn ip(number: u32) -> IpAddr {
    std::net::Ipv4Addr::from_bits(number).into()
}

#[test]
fn a_ticket_opens_once_and_only_in_its_time() {
    let (mut admission, now) = begin();
    (1..=2).for_each(|ticket| admission.issue(now, ticket, ip(1), ticket * 10).unwrap());
    let last = now + TICKET_LASTS - Duration::from_millis(1);
    assert_eq!(
        [3, 1, 1].map(|ticket| admission.redeem(last, ticket)),
        [None, Some(10), None]
    );
    assert_eq!(admission.redeem(now + TICKET_LASTS, 2), None);
    assert!(admission.addresses.is_empty() && admission.issued.is_empty());
}

#[test]
fn an_address_gets_few_places_and_a_network_of_ipv6_is_one_address() {
    let (mut admission, now) = begin();
    let of_network = |host: u16| IpAddr::from([0x2001, 0xdb8, 0, 1, host, 0, 0, host]);
    let admitted = (0..100).filter(|host| admission.arrive(now, of_network(*host), true) == Verdict::Admit);
    assert_eq!(admitted.count(), STRANGERS_OF_ADDRESS_MAX);
    assert_eq!(admission.arrive(now, ip(1), false), Verdict::ProveAddress);
    assert_eq!(admission.arrive(now, ip(1), true), Verdict::Admit);
}

#[test]
fn players_get_in_while_strangers_have_all_their_places() {
    let (mut admission, now) = begin();
    let admitted = (100..2_000).filter(|number| admission.arrive(now, ip(*number), true) == Verdict::Admit);
    assert_eq!(admitted.count(), STRANGERS_MAX);
    // A school: its sockets came by IPv4, and a socket of IPv6 reports its datagrams.
    (0..40).for_each(|ticket| admission.issue(now, ticket, ip(1), ticket).unwrap());
    let mapped = IpAddr::from(std::net::Ipv4Addr::from_bits(1).to_ipv6_mapped());
    let admitted = (0..100).filter(|_| admission.arrive(now, mapped, true) == Verdict::Admit);
    assert_eq!(admitted.count(), 80);
}

#[test]
fn whatever_happens_tickets_open_once_and_nothing_is_left_over() {
    for seed in 0..50 {
        let ((mut admission, mut now), mut rng) = (begin(), Xoshiro256PlusPlus::seed_from_u64(seed));
        let (mut open, mut pending) = (BTreeMap::new(), Vec::new());
        for step in 1..2_000 {
            now += Duration::from_millis(rng.next_u64() % 200);
            let (peer, ticket) = (
                ip(rng.next_u32() % 5),
                step - u128::from(rng.next_u64()) % step.min(200),
            );
            match rng.next_u32() % 5 {
                0 => drop(admission.issue(now, step, peer, step).map(|()| open.insert(step, now))),
                1 => {
                    let valid = open.remove(&ticket).filter(|issued| now < *issued + TICKET_LASTS);
                    assert_eq!(admission.redeem(now, ticket), valid.map(|_| ticket), "seed {seed}");
                }
                2 => pending.pop().into_iter().for_each(|peer| admission.leave(peer)),
                _ => pending.extend((admission.arrive(now, peer, step % 2 == 0) == Verdict::Admit).then_some(peer)),
            }
        }
        pending.into_iter().for_each(|peer| admission.leave(peer));
        admission.expire(now + TICKET_LASTS);
        assert!(admission.addresses.is_empty() && admission.tickets.is_empty() && admission.pending == 0);
    }
}
