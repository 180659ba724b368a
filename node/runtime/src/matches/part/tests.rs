//! Tests of `HostPart`, the host's share of a match's state (seats, timers and the like), that need no guest.

use std::sync::Arc;

use bytes::Bytes;
use proptest::prelude::*;
use rookery_protocol::Digest;
use rookery_protocol::client::PayloadCodec;
use rookery_protocol::output::{Attachment, Audience, Body};

use super::super::ring::{BYTES_MAX, CONFIRMED_MAX, OUTPUTS_MAX};
use super::mail::FORWARDS_MAX;
use super::*;
use crate::wasm::{Durability, Manifest};

fn part(tick_hz: u32) -> HostPart {
    let manifest = Manifest {
        name: "plain".into(),
        version: "1.0.0".into(),
        codec: PayloadCodec::Binary,
        durability: Durability::Memory,
        tick_hz,
        min_players: 1,
        max_players: 4,
        max_spectators: 1,
        grace_ms: 0,
        quick_play: false,
        listed: false,
        extra: Vec::new(),
    };
    let start = StartRecord::of_manifest(MatchId::from_u128(1), &manifest, Digest([7; 32]), 1, 0);
    HostPart::new(start)
}

fn output(seq: u64, bytes: usize) -> Arc<Output> {
    let body = Body::Data {
        data: Bytes::from(vec![0; bytes]),
    };
    Arc::new(Output {
        seq,
        at_ms: 0,
        audience: Audience::Everyone,
        body,
    })
}

#[test]
fn ticks_keep_to_the_grid() {
    let mut part = part(60);
    assert_eq!(part.next_tick_ms(), None, "it has not started");
    part.event_no = 1;
    let mut ticks = Vec::new();
    for now_ms in 0..1_000 {
        if let Some(tick) = part.due_tick(now_ms) {
            assert_eq!(tick.due_ms, now_ms);
            ticks.push(now_ms);
            part.last_tick_ms = now_ms;
        }
    }
    assert_eq!(ticks[..4], [17, 34, 50, 67]);
    assert_eq!(ticks.len(), 59, "the sixtieth is due at 1000");
    // Several ticks late: one tick for all of them, then the grid continues.
    assert_eq!(
        part.due_tick(2_005),
        Some(DueTick {
            due_ms: 1_000,
            elapsed_ms: 2_005 - 984
        })
    );
    part.last_tick_ms = 2_005;
    assert_eq!(part.next_tick_ms(), Some(2_017));
}

#[test]
fn every_rate_ticks_as_often_as_it_says() {
    for tick_hz in 1..=128 {
        let mut part = part(tick_hz);
        part.event_no = 1;
        let mut count = 0;
        while let Some(due_ms) = part.next_tick_ms().filter(|due_ms| *due_ms <= 10_000) {
            part.last_tick_ms = due_ms;
            count += 1;
        }
        assert_eq!(count, 10 * tick_hz, "{tick_hz} Hz");
    }
}

#[test]
fn a_match_that_neither_ticks_nor_waits_sleeps() {
    let mut part = part(0);
    part.event_no = 1;
    assert_eq!(part.next_wake_ms(), None);
    part.timers.put(3, Some(900));
    part.timers.put(1, Some(900));
    assert_eq!(part.next_wake_ms(), Some(900));
    assert_eq!(part.due_timer(900), Some(1));
}

#[test]
fn the_ring_says_when_something_is_gone() {
    let mut ring = Ring::starting_after(0);
    assert_eq!(ring.since(0).unwrap().count(), 0);
    for seq in 1..=OUTPUTS_MAX as u64 {
        ring.push(output(seq, 1));
    }
    assert_eq!(ring.since(0).unwrap().count(), OUTPUTS_MAX);
    ring.push(output(OUTPUTS_MAX as u64 + 1, 1));
    assert!(ring.since(0).is_none());
    assert_eq!(ring.since(1).unwrap().next().unwrap().seq, 2);
    assert_eq!(ring.since(OUTPUTS_MAX as u64).unwrap().count(), 1);
    assert_eq!(ring.since(u64::MAX).unwrap().count(), 0);
}

#[test]
fn the_ring_is_bounded_in_bytes_and_keeps_nothing_it_cannot_hold() {
    let mut ring = Ring::starting_after(0);
    for seq in 1..=20 {
        ring.push(output(seq, BYTES_MAX / 10));
    }
    assert!(ring.len() < 10);
    assert!(ring.since(20 - ring.len() as u64).is_some());
    ring.push(output(21, BYTES_MAX + 1));
    assert!(ring.is_empty());
    assert!(ring.since(20).is_none());
    assert!(ring.since(21).is_some());
}

#[test]
fn the_ring_drops_what_is_too_old_and_what_every_gateway_has() {
    let mut ring = Ring::starting_after(0);
    for seq in 1..=1_000 {
        let mut output = Output::clone(&output(seq, 1));
        output.at_ms = seq * 100;
        ring.push(Arc::new(output));
    }
    ring.expire(100_000, 300);
    assert!(ring.since(299).is_none() && ring.since(300).is_some(), "more is needed");
    ring.expire(100_000, u64::MAX);
    assert!(ring.since(398).is_none() && ring.since(399).unwrap().count() == 601);
    ring.confirm(100_000, 500);
    assert!(ring.since(499).is_none() && ring.since(500).unwrap().count() == 500);
    ring.confirm(100_000, 1_000);
    assert_eq!(
        ring.len(),
        301,
        "a client whose socket is dead may ask for the last 30 s"
    );
    ring.confirm(200_000, 1_000);
    assert_eq!(ring.len(), CONFIRMED_MAX);
}

/// A generated step for two output ring buffers. One keeps all outputs, and the other drops them as early as it may.
#[derive(Debug, Clone)]
enum Heard {
    /// The match emits this many outputs, after this many milliseconds.
    Said(u16, u32),
    Arrived,
    /// The connection of a transferred player claims its seat. The number selects the player.
    Claimed(u8),
    /// All gateways have acknowledged all outputs except the last this many.
    Confirmed(u16),
}

fn heard() -> impl Strategy<Value = Heard> {
    prop_oneof![
        4 => (1_u16..300, 0_u32..40_000).prop_map(|(count, later_ms)| Heard::Said(count, later_ms)),
        2 => Just(Heard::Arrived),
        2 => any::<u8>().prop_map(Heard::Claimed),
        3 => (0_u16..50).prop_map(Heard::Confirmed),
    ]
}

proptest! {
    /// Earlier versions kept every output as long as there was room. Their recordings must replay to the same state, so dropping outputs
    /// early must not change what a player missed.
    #[test]
    fn what_a_player_missed_does_not_depend_on_what_was_dropped(script in proptest::collection::vec(heard(), 1..80)) {
        let (mut all, mut few) = (part(0), part(0));
        let mut next_seat = 1;
        for heard in script {
            let last = few.last_seq();
            match heard {
                Heard::Said(count, later_ms) => {
                    for part in [&mut all, &mut few] {
                        part.now_ms += u64::from(later_ms);
                        for _ in 0..count {
                            part.outputs += 1;
                            let mut output = Output::clone(&output(part.last_seq(), 200));
                            output.at_ms = part.now_ms;
                            part.ring.push(Arc::new(output));
                        }
                    }
                    few.expire_outputs();
                }
                Heard::Arrived => {
                    for part in [&mut all, &mut few] {
                        part.seats.insert(next_seat, unclaimed(last));
                    }
                    next_seat += 1;
                }
                Heard::Claimed(which) => {
                    let arrived: Vec<Seat> = all.seats().map(|(seat, _)| seat).collect();
                    if let Some(seat) = arrived.get(usize::from(which) % arrived.len().max(1)) {
                        prop_assert_eq!(all.missed_before_claim(*seat), few.missed_before_claim(*seat));
                        all.seats.attach(*seat, attachment(1));
                        few.seats.attach(*seat, attachment(1));
                    }
                }
                Heard::Confirmed(but) => few.confirm_outputs(last.saturating_sub(but.into())),
            }
            for (seat, _) in all.seats() {
                prop_assert_eq!(all.missed_before_claim(seat), few.missed_before_claim(seat));
            }
            prop_assert_eq!(all.comparable(), few.comparable());
        }
    }
}

fn unclaimed(joined_seq: u64) -> SeatState {
    SeatState {
        player: Some(PlayerId::from_u128(1)),
        name: "Ana".into(),
        role: Role::Player,
        team: None,
        attachment: None,
        last_n: 0,
        away_since_ms: None,
        joined_seq,
        is_unclaimed: true,
        via: None,
    }
}

fn attachment(number: u64) -> Attachment {
    Attachment {
        number,
        session: rookery_protocol::SessionId::from_u128(1),
        node: "n".parse().unwrap(),
        generation: number,
    }
}

#[test]
fn a_new_incarnation_numbers_from_a_higher_place() {
    let mut part = part(0);
    part.start.incarnation = 2;
    let restored = HostPart::new(part.start);
    assert_eq!(restored.next_seq(), 2 * (1 << 40) + 1);
    assert!(
        restored.since(5).is_none(),
        "numbers of the incarnation before are gone"
    );
    assert!(restored.since(2 * (1 << 40)).is_some());
}

#[test]
fn an_encoding_of_another_version_is_told_apart_from_damage() {
    let bytes = part(0).encode();
    assert_eq!(HostPart::decode(&bytes).unwrap(), part(0));
    assert!(matches!(HostPart::decode(&[]), Err(DecodeError::Empty)));
    assert!(matches!(
        HostPart::decode(&[9, 1]),
        Err(DecodeError::Version { found: 9 })
    ));
    assert!(matches!(
        HostPart::decode(&bytes[..bytes.len() / 2]),
        Err(DecodeError::Damaged(_))
    ));
}

#[test]
fn a_field_without_a_bottom_is_damage() {
    let mut bytes = part(0).encode();
    assert_eq!(bytes[1], 0xde, "a map of 16 bits' length");
    bytes[3] += 1;
    bytes.extend(b"\xa1x");
    bytes.extend([0x91; 500]);
    bytes.push(0xc0);
    assert!(matches!(HostPart::decode(&bytes), Err(DecodeError::Damaged(_))));
}

#[test]
fn what_no_match_comes_to_is_refused() {
    let changes: [fn(&mut HostPart); 8] = [
        |part| part.last_tick_ms = u64::MAX,
        |part| part.now_ms = u64::MAX,
        |part| part.outputs = u64::MAX,
        |part| part.mailed = u64::MAX,
        |part| part.start.incarnation = u32::MAX,
        |part| part.start.tick_hz = u32::MAX,
        |part| part.next_seat = Seat::MAX,
        |part| [2, 1].into_iter().for_each(|seq| part.ring.push(output(seq, 1))),
    ];
    for (number, change) in changes.into_iter().enumerate() {
        let mut part = part(60);
        change(&mut part);
        let read = HostPart::decode(&part.encode());
        assert!(
            matches!(read, Err(DecodeError::Impossible { .. })),
            "{number}: {read:?}"
        );
    }
}

#[test]
fn the_hash_does_not_depend_on_where_players_are() {
    let seated = |number| {
        let mut part = part(0);
        let state = SeatState {
            attachment: Some(attachment(number)),
            is_unclaimed: false,
            ..unclaimed(0)
        };
        part.seats.insert(1, state);
        part
    };
    assert_eq!(seated(1).comparable(), seated(2).comparable());
    assert_ne!(seated(1).comparable(), part(0).comparable());
    let mut later = seated(1);
    later.seats.note_input(1, 5);
    assert_ne!(later.comparable(), seated(1).comparable());
}

#[test]
fn an_idle_part_is_small() {
    // Every idle match has one. A match may take 60 KiB in all, most of which is the guest's.
    assert!(
        std::mem::size_of::<HostPart>() <= 1_056,
        "{}",
        std::mem::size_of::<HostPart>()
    );
}

#[test]
fn the_oldest_of_too_many_players_who_went_is_forgotten_first() {
    let (mut part, target) = (part(0), MatchId::from_u128(2));
    for who in 0..=FORWARDS_MAX as u128 {
        // The newest transfers have the lowest player ids.
        let player = PlayerId::from_u128(10_000 - who);
        let at_ms = who as u64;
        part.now_ms = at_ms;
        let effect = EffectId {
            incarnation: 0,
            event: at_ms,
            index: 0,
        };
        part.outbox.insert(effect, transfer(player));
        assert!(part.post(effect, target));
        part.note_forward(effect);
        part.settle(effect);
    }
    assert_eq!(part.forwards.len(), FORWARDS_MAX);
    assert_eq!(part.forward_of(PlayerId::from_u128(10_000)), None);
    assert_eq!(part.forward_of(PlayerId::from_u128(9_999)), Some(target));
}

fn transfer(player: PlayerId) -> Effect {
    Effect::Transfer {
        request: 1,
        seat: 1,
        player,
        name: String::new(),
        role: Role::Player,
        team: None,
        attachment: None,
        is_away: false,
        target: String::new(),
        ctx: Bytes::new(),
    }
}

fn part_with_outputs() -> impl Strategy<Value = HostPart> {
    let audience = prop_oneof![
        Just(Audience::Everyone),
        Just(Audience::Players),
        any::<Seat>().prop_map(Audience::One),
        any::<Seat>().prop_map(Audience::Except),
    ];
    let body = prop_oneof![
        any::<Vec<u8>>().prop_map(|data| Body::Data { data: data.into() }),
        any::<String>().prop_map(|reason| Body::Kicked { reason }),
    ];
    let outputs = prop::collection::vec((1..300_u64, any::<u64>(), audience, body), 0..20);
    (0..1_u64 << 50, outputs).prop_map(|(mut seq, outputs)| {
        let mut ring = Ring::starting_after(seq);
        for (step, at_ms, audience, body) in outputs {
            seq += step;
            ring.push(Arc::new(Output {
                seq,
                at_ms,
                audience,
                body,
            }));
        }
        HostPart { ring, ..part(0) }
    })
}

proptest! {
    #[test]
    fn a_backup_reads_both_encodings(part in part_with_outputs()) {
        for bytes in [part.encode(), part.clone().pack()] {
            prop_assert_eq!(&HostPart::unpack(bytes.into()).unwrap(), &part);
        }
    }

    #[test]
    fn a_damaged_packed_part_is_refused_or_possible(part in part_with_outputs(), at: prop::sample::Index, byte: u8) {
        let mut bytes = part.pack();
        *at.get_mut(&mut bytes) = byte;
        prop_assert!(HostPart::unpack(bytes.into()).ok().is_none_or(|part| part.ring.is_ordered()));
    }
}

#[test]
fn a_packed_ring_keeps_its_bytes_and_its_bound() {
    let mut part = part(0);
    part.ring.push(output(3, 2));
    part.ring.push(output(4, 0));
    let (mut bytes, next) = (part.pack(), [1, 1, 0, 0, 0]);
    assert!(bytes.ends_with(&[&[0, 1, 3, 0, 0, 2, 0, 0][..], &next].concat()));
    bytes.extend(next.repeat(OUTPUTS_MAX - 2));
    assert_eq!(HostPart::unpack(bytes.clone().into()).unwrap().ring.len(), OUTPUTS_MAX);
    bytes.extend(next);
    assert!(HostPart::unpack(bytes.into()).is_err());
}
