use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::super::usage::{Rules, Usage};
use super::*;

const MS: u64 = 1_000_000;

fn seeds() -> std::ops::Range<u64> {
    let only = std::env::var("ROOKERY_SEED").ok().map(|seed| seed.parse().unwrap());
    only.map_or(0..40, |seed: u64| seed..seed + 1)
}

fn player(number: u64) -> Contender {
    Contender::Player(PlayerId::from_u128(number.into()))
}

/// Whether the limits in `sizes` let this contender take another slot, given the slots already `held`.
fn may_have(sizes: Sizes, held: &[Entry], contender: Contender) -> bool {
    let count = |fits: &dyn Fn(Contender) -> bool| held.iter().filter(|entry| fits(entry.contender)).count();
    let has_ordinary = count(&|other| other != Contender::Lease) < sizes.ordinary;
    held.len() < sizes.all
        && match contender {
            Contender::Lease => true,
            Contender::Node => has_ordinary,
            Contender::Player(_) => {
                has_ordinary
                    && count(&|other| matches!(other, Contender::Player(_))) < sizes.players
                    && count(&|other| other == contender) < sizes.each
            }
        }
}

#[test]
fn each_place_goes_to_the_first_in_rank_whom_the_bounds_allow_one() {
    for seed in seeds() {
        let mut random = StdRng::seed_from_u64(seed);
        let sizes = Sizes::of_connections(random.random_range(1..10));
        let mut queue = FairQueue::new(sizes);
        let (mut waiting, mut held, mut lags) = (Vec::new(), Vec::new(), BTreeMap::new());
        // After 400 steps nobody comes any more.
        for step in 0.. {
            let lag = random.random_range(0..3) * random.random_range(0..50);
            let (contender, left) = if step < 400 && random.random_bool(0.55) {
                let contender = match random.random_range(0..12) {
                    0 => Contender::Lease,
                    1 | 2 => Contender::Node,
                    number => player(number.min(7)),
                };
                waiting.push(queue.enter(contender, step + random.random_range(0..20), lag));
                (contender, None)
            } else {
                let from = if random.random_bool(0.2) {
                    &mut waiting
                } else {
                    &mut held
                };
                if from.is_empty() {
                    if step >= 400 && held.is_empty() {
                        break;
                    }
                    continue;
                }
                let entry: Entry = from.swap_remove(random.random_range(0..from.len()));
                (entry.contender, Some(entry))
            };
            left.inspect(|entry| queue.leave(*entry, lag));
            lags.insert(contender, lag);
            loop {
                let allowed = waiting.iter().filter(|entry| may_have(sizes, &held, entry.contender));
                let rank = |entry: &&Entry| {
                    let is_ordinary = entry.contender != Contender::Lease;
                    (is_ordinary, entry.at_ns + lags[&entry.contender], **entry)
                };
                let expected = allowed.min_by_key(rank).copied();
                assert_eq!(queue.grant(), expected, "seed {seed}, step {step}");
                let Some(granted) = expected else { break };
                waiting.retain(|entry| *entry != granted);
                held.push(granted);
            }
        }
        assert!(waiting.is_empty(), "seed {seed}: somebody waits for ever");
        assert!(queue.lines.is_empty() && queue.ready.is_empty(), "seed {seed}");
    }
}

/// One player has 200 slow database statements queued, while other players occasionally submit a quick one.
#[test]
fn behind_a_greedy_player_others_wait_for_two_statements_at_most() {
    for seed in seeds() {
        let mut random = StdRng::seed_from_u64(seed);
        let (all, slow_ms) = ([1, 2, 6, 8][seed as usize % 4], random.random_range(10..100));
        let (mut queue, greedy) = (FairQueue::new(Sizes::of_connections(all)), player(0));
        let (rules, mut usage) = (Rules::of(&Default::default()), Usage::default());
        for _ in 0..200 {
            queue.enter(greedy, 0, 0);
        }
        let (mut running, mut served) = (Vec::<(u64, Entry)>::new(), [0, 0]);
        for now_ms in 0..2_000 {
            let now_ns = now_ms * MS;
            for (_, entry) in running.extract_if(.., |(end_ms, _)| *end_ms <= now_ms) {
                let lag_ns = (entry.contender == greedy).then(|| {
                    usage.charge(now_ns, &rules, slow_ms * MS, true);
                    usage.lag_ns(now_ns)
                });
                queue.leave(entry, lag_ns.unwrap_or(0));
            }
            if random.random_bool(0.05) {
                queue.enter(player(now_ms + 1), now_ns, 0);
            }
            while let Some(entry) = queue.grant() {
                let is_greedy = entry.contender == greedy;
                let waited_ms = now_ms - entry.at_ns / MS;
                let most_ms = if all == 1 { 2 * slow_ms } else { 2 };
                assert!(is_greedy || waited_ms <= most_ms, "seed {seed}: {waited_ms} ms");
                running.push((now_ms + if is_greedy { slow_ms } else { 1 }, entry));
                served[usize::from(is_greedy)] += 1;
            }
        }
        assert!(served[0] > 50 && served[1] > 15, "seed {seed}: {served:?}");
    }
}

#[test]
fn connections_are_kept_for_leases_and_for_the_node_where_there_are_enough() {
    let sizes = |all| {
        let sizes = Sizes::of_connections(all);
        [sizes.ordinary, sizes.players, sizes.each]
    };
    let expected = [[1, 1, 1], [2, 2, 1], [2, 2, 1], [3, 2, 1], [7, 6, 3]];
    assert_eq!([1, 2, 3, 4, 8].map(sizes), expected);
}
