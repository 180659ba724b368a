//! Runs seeded random commits, removals and clock steps against both the store and a naive model, which sorts a list for every answer.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::*;
use rookery_store::op::WHOLE_MAX;

suite! {
    boards_answer_as_a_naive_model_does,
}

/// The score owners used in the test. Some names are prefixes of others, and some sort differently by locale than by bytes.
const OWNERS: [&str; 9] = ["a", "a b", "ab", "B", "b", "é", "7", "\"'\\", "__proto__"];
const BUCKETS: [&str; 3] = ["", "1", "10"];

/// Returns the seed in `ROOKERY_SEED` if it is set, or else the seeds `0..count`.
pub(super) fn seeds(count: u64) -> Vec<u64> {
    let chosen = std::env::var("ROOKERY_SEED").ok();
    chosen.map_or_else(|| (0..count).collect(), |seed| vec![seed.parse().unwrap()])
}

/// A leaderboard entry: rank, owner, score, time and data.
type Line = (u64, String, i64, u64, Option<String>);

/// A score, its time and its data.
type Held = (i64, i64, Option<String>);

struct Model {
    definition: Definition,
    /// The model's scores, keyed by period number, bucket and owner.
    held: BTreeMap<(i64, &'static str, &'static str), Held>,
}

impl Model {
    /// Returns the number of the calendar period (day, week or month) that contains `at_ms`.
    fn period(&self, at_ms: i64) -> i64 {
        let date = jiff::tz::Offset::UTC.to_datetime(jiff::Timestamp::from_millisecond(at_ms).unwrap());
        match self.definition.period {
            None => 0,
            Some(Period::Day) => at_ms / DAY_MS,
            Some(Period::Week) => (at_ms / DAY_MS - i64::from(date.weekday().to_monday_zero_offset())) / 7,
            Some(Period::Month) => i64::from(date.year()) * 12 + i64::from(date.month()),
        }
    }

    fn submit(
        &mut self,
        at_ms: i64,
        bucket: &'static str,
        owner: &'static str,
        score: i64,
        data: Option<String>,
    ) -> i64 {
        let Definition {
            keep, order, initial, ..
        } = self.definition;
        let key = (self.period(at_ms), bucket, owner);
        let was = self.held.get(&key).map(|held| held.0);
        let now = match keep {
            Keep::Latest => score,
            Keep::Best if order == Order::High => score.max(was.unwrap_or(score)),
            Keep::Best => score.min(was.unwrap_or(score)),
            Keep::Sum => (was.or(initial).unwrap_or(0) + score).clamp(-WHOLE_MAX, WHOLE_MAX),
        };
        if was != Some(now) {
            self.held.insert(key, (now, at_ms, data));
        } else if keep != Keep::Best {
            self.held.get_mut(&key).unwrap().2 = data;
        }
        now
    }

    fn ranked(&self, period: i64, bucket: &str, owners: &[&str]) -> Vec<Line> {
        let mut held: Vec<_> = self.held.iter().collect();
        held.retain(|(key, _)| (key.0, key.1) == (period, bucket) && owners.contains(&key.2));
        let sign = if self.definition.order == Order::High { -1 } else { 1 };
        held.sort_by_key(|(key, held)| (sign * held.0, held.1, key.2));
        let lines = held.into_iter().zip(1..);
        lines
            .map(|((key, held), rank)| (rank, key.2.to_owned(), held.0, held.1 as u64, held.2.clone()))
            .collect()
    }
}

fn lines(page: LeaderboardPage) -> Vec<Line> {
    let entries = page.entries.into_iter();
    entries
        .map(|entry| {
            let data = entry.data.map(|data| data.as_str().to_owned());
            (entry.rank, entry.owner, entry.score, entry.at, data)
        })
        .collect()
}

async fn boards_answer_as_a_naive_model_does(place: &Place) {
    let store = stopped(place).await;
    // One for each combination of `keep` and `order`, with each period among them.
    for seed in seeds(6) {
        println!("ROOKERY_SEED={seed}");
        let (mut random, name) = (StdRng::seed_from_u64(seed), "b".repeat(1 + seed as usize % 60));
        let definition = Definition {
            keep: [Keep::Best, Keep::Latest, Keep::Sum][seed as usize % 3],
            order: [Order::High, Order::Low][seed as usize % 2],
            period: [Some(Period::Week), Some(Period::Month), Some(Period::Day), None][seed as usize % 4],
            initial: (!seed.is_multiple_of(5)).then_some(2),
        };
        let (held, mut now_ms) = (BTreeMap::new(), THEN_MS);
        let mut model = Model { definition, held };
        define(&store, &name, definition).await;
        for _ in 0..25 {
            now_ms += [0, 0, 1, 1, 1, DAY_MS / 2, DAY_MS].choose(&mut random).unwrap();
            set_clock(&store, now_ms).await;
            let board = board(&store, &name).await;
            change(&store, &board, &mut model, &mut random).await;
            compare(&store, &board, &model, &mut random).await;
        }
    }
    assert_eq!(
        number(&store, "select count(*) as n from board_scores where place is null").await,
        0
    );
}

async fn change(store: &Store, board: &Board, model: &mut Model, random: &mut StdRng) {
    let (before, at_ms) = (model.held.clone(), board.now_ms - random.random_range(0..2));
    let (mut ops, mut results) = (Vec::new(), Vec::new());
    for _ in 0..random.random_range(1..16) {
        let (owner, bucket) = (*OWNERS.choose(random).unwrap(), *BUCKETS.choose(random).unwrap());
        let score = *[-WHOLE_MAX, -256, -1, 0, 0, 1, 1, 2, 255, WHOLE_MAX]
            .choose(random)
            .unwrap();
        let data = random
            .random_bool(0.5)
            .then(|| json!({"n": random.random::<u8>(), "\0": "\0"}));
        let mut op = submit(&board.name, owner, score);
        (op["bucket"], op["data"]) = (json!(bucket), json!(data));
        ops.push(op);
        let data = data.map(|data| data.to_string());
        results.push(json!({"score": model.submit(at_ms, bucket, owner, score, data)}));
    }
    if random.random_bool(0.15) {
        ops.push(submit("unknown", "a", 1));
        let refused = store.commit(commit_of(at_ms, &ops)).await.unwrap();
        assert!(
            matches!(refused, Committed::Refused(why) if why.error == "not_found" && why.index == Some(results.len()))
        );
        model.held = before;
    } else {
        assert_eq!(
            store.commit(commit_of(at_ms, &ops)).await.unwrap(),
            Committed::Applied(results)
        );
    }
    if random.random_bool(0.25) {
        let (owner, now) = (*OWNERS.choose(random).unwrap(), model.period(board.now_ms));
        let bucket = BUCKETS.choose(random).copied().filter(|_| random.random());
        let period = board.ranking("", 0).ok().filter(|_| random.random());
        let before = model.held.len();
        model.held.retain(|key, _| {
            key.2 != owner || bucket.is_some_and(|bucket| bucket != key.1) || period.is_some() && key.0 != now
        });
        let removal = store
            .remove_scores(board, owner, period.as_ref(), bucket)
            .await
            .unwrap();
        assert_eq!(
            (removal.removed as usize, removal.more),
            (before - model.held.len(), false)
        );
    }
}

async fn compare(store: &Store, board: &Board, model: &Model, random: &mut StdRng) {
    let back = model.definition.period.map_or(0, |_| -random.random_range(0..5) / 3);
    let (period, bucket) = (model.period(board.now_ms) + back, *BUCKETS.choose(random).unwrap());
    let (ranking, limit) = (board.ranking(bucket, back).unwrap(), random.random_range(2..7));
    let all = model.ranked(period, bucket, &OWNERS);

    let mut page = first_page(store, &ranking, limit).await;
    let mut pages = Vec::new();
    while let Some(cursor) = page.cursor.take() {
        pages.push(lines(page));
        page = next_page(store, board, bucket, &cursor, limit).await.unwrap();
    }
    pages.extend((!all.is_empty()).then(|| lines(page)));
    assert_eq!(pages, all.chunks(limit as usize).collect::<Vec<_>>());

    let owner = *OWNERS.choose(random).unwrap();
    // The window that has the owner nearest to its middle, and of two the later one.
    let windows = all.windows((limit as usize).min(all.len()).max(1)).rev();
    let off_centre = |window: &&[Line]| {
        let own = window.iter().position(|line| line.1 == owner);
        own.map(|own| (2 * own + 1).abs_diff(window.len()))
    };
    let around = windows
        .filter(|window| off_centre(window).is_some())
        .min_by_key(off_centre);
    let page = store.scores_around(&ranking, owner, limit).await.unwrap();
    assert_eq!(lines(page), around.unwrap_or_default(), "around {owner}");

    let some: Vec<&str> = (0..6).map(|_| *OWNERS.choose(random).unwrap()).collect();
    let owners: Vec<String> = some.iter().map(|owner| owner.to_string()).collect();
    let mut among = model.ranked(period, bucket, &some);
    among.truncate(limit as usize);
    assert_eq!(
        lines(store.scores_among(&ranking, &owners, limit).await.unwrap()),
        among
    );

    let held = |owner: &&str| all.iter().find(|line| line.1 == *owner).map(|line| line.2);
    let scores: Vec<_> = some
        .iter()
        .map(|owner| held(owner).or(model.definition.initial))
        .collect();
    assert_eq!(store.scores_of(&ranking, &owners).await.unwrap(), scores);
    assert_eq!(store.count_scores(board).await.unwrap() as usize, model.held.len());
}
