use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;

const MS: u64 = MILLISECOND_NS;

fn rules() -> Rules {
    Rules::of(&LimitsSection::default())
}

#[test]
fn any_number_of_sessions_get_four_times_the_rate_of_one_and_four_get_all_of_theirs() {
    for seed in 0..20 {
        let mut random = StdRng::seed_from_u64(seed);
        let sessions = if seed % 2 == 0 { 4 } else { random.random_range(8..=64) };
        let (rules, mut usage) = (rules(), Usage::default());
        let (mut drawn, mut taken, mut refused) = (vec![0; sessions], 0, 0);
        // Each sends 300 inputs a second, for 10 s.
        for step in 0..3_000 * sessions as u64 {
            let now_ns = step * SECOND_NS / 300 / sessions as u64;
            let own = &mut drawn[random.random_range(0..sessions)];
            if *own == 0 {
                *own = usage.draw(now_ns, &rules, RequestClass::Inputs).unwrap_or(0);
            }
            match own.checked_sub(1) {
                Some(left) => (*own, taken) = (left, taken + 1),
                None => refused += 1,
            }
        }
        match sessions {
            4 => assert_eq!(refused, 0, "seed {seed}"),
            _ => assert!((14_300..=14_400).contains(&taken), "seed {seed}: {taken}"),
        }
    }
}

#[test]
fn who_waits_as_long_as_they_are_told_is_served() {
    let (rules, mut usage) = (rules(), Usage::default());
    let mut draw = |now_ns| usage.draw(now_ns, &rules, RequestClass::Chat);
    assert_eq!((0..100).filter(|_| draw(0).is_ok()).count(), 80);
    assert_eq!(
        [draw(0), draw(25 * MS - 1), draw(25 * MS)],
        [Err(25 * MS), Err(1), Ok(1)]
    );
}

#[test]
fn sessions_that_resume_have_room_beyond_the_limit() {
    let (rules, mut usage) = (rules(), Usage::default());
    let mut opened = |is_resumed| (0..100).filter(|_| usage.open_session(&rules, is_resumed)).count();
    assert_eq!([opened(false), opened(true), opened(false)], [32, 32, 0]);
}

#[test]
fn a_queue_refuses_its_heaviest_user_first_and_keeps_room_for_the_node() {
    for seed in 0..20 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut players: Vec<Usage> = (0..random.random_range(2..2_000)).map(|_| Usage::default()).collect();
        let (mut len, mut lightest_refused) = (0, u32::MAX);
        for _ in 0..20_000 {
            let index = random.random_range(0..players.len()) * random.random_range(0..2);
            let own = players[index].queued[Backlog::Writes as usize];
            if players[index].enqueue(Backlog::Writes, len, 4_096) {
                assert!(own < lightest_refused, "seed {seed}");
                len += 1;
            } else {
                assert!(own > 0 || len == 3_584, "seed {seed}: refused at {len}");
                lightest_refused = lightest_refused.min(own);
            }
        }
        assert!(len <= 3_584 && players[0].queued[0] <= 400, "seed {seed}: {len}");
    }
}

#[test]
fn in_company_a_player_gets_two_seconds_at_once_and_then_a_tenth_of_the_time() {
    for seed in 0..20 {
        let mut random = StdRng::seed_from_u64(seed);
        let (rules, mut usage) = (rules(), Usage::default());
        let (mut now_ns, mut used_ns) = (0, 0);
        while now_ns < 100 * SECOND_NS {
            assert!(usage.pause_ns(now_ns) == 0 || used_ns > 2 * SECOND_NS, "seed {seed}");
            let took_ns = random.random_range(1..200) * MS;
            (now_ns, used_ns) = (now_ns + usage.pause_ns(now_ns) + took_ns, used_ns + took_ns);
            usage.charge(now_ns, &rules, took_ns, true);
        }
        assert!((11_900..12_500).contains(&(used_ns / MS)), "seed {seed}: {used_ns}");
        assert!(!usage.is_rested(now_ns) && usage.is_rested(now_ns + LAG_MAX_NS));
    }
}

#[test]
fn time_that_is_used_alone_leaves_no_debt() {
    let (rules, mut usage) = (rules(), Usage::default());
    (0..100).for_each(|_| usage.charge(0, &rules, SECOND_NS, false));
    assert_eq!((usage.is_heavy(0), usage.pause_ns(0)), (true, 0));
}

#[test]
fn a_player_is_no_company_for_themselves() {
    let ([ana, ben], mut company) = ([1, 2].map(PlayerId::from_u128), Company::default());
    company.note(0, Some(ana));
    assert_eq!([company.is_with(0, ana), company.is_with(0, ben)], [false, true]);
    company.note(SECOND_NS, None);
    company.note(2 * SECOND_NS, Some(ana));
    company.note(2 * SECOND_NS, Some(ana));
    let at = |seconds| company.is_with(seconds * SECOND_NS, ana);
    assert_eq!([at(2), at(3)], [true, false]);
}

#[test]
fn the_way_to_a_distant_database_costs_nothing() {
    let mut floor = Floor::default();
    let mut excess_ms = |at_s: u64, took_ms: u64| floor.excess_ns(at_s * SECOND_NS, took_ms * MS) / MS;
    assert_eq!([excess_ms(0, 80), excess_ms(1, 81), excess_ms(2, 200)], [0, 1, 120]);
    // The database has moved farther away.
    assert_eq!([excess_ms(11, 150), excess_ms(22, 150)], [70, 0]);
}
