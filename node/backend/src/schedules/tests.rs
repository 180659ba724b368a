use rand::{RngExt, SeedableRng};
use rand_xoshiro::Xoshiro256PlusPlus as Chance;
use rookery_rules::schedule::Schedule;
use serde_json::json;

use super::*;

const HOUR_MS: u64 = 3_600_000;

/// The day before Berlin's clocks go forward in 2027. `AUTUMN` is the day before they go back.
const SPRING: &str = "2027-03-27T00:00:00Z";
const AUTUMN: &str = "2027-10-30T00:00:00Z";

fn schedule(cron: &str, zone: &str) -> Schedule {
    serde_json::from_value(json!({"cron": cron, "job": "tidy", "time_zone": zone})).unwrap()
}

fn ms(time: &str) -> u64 {
    let time = humantime::parse_rfc3339(time).unwrap();
    time.duration_since(std::time::UNIX_EPOCH).unwrap().as_millis() as u64
}

fn times(calendar: &Calendar, from_ms: u64, until_ms: u64) -> Vec<u64> {
    let times = std::iter::successors(calendar.after(from_ms), |at_ms| calendar.after(*at_ms));
    times.take_while(|at_ms| *at_ms <= until_ms).collect()
}

#[test]
fn a_time_of_day_comes_once_a_day_also_when_the_clocks_change() {
    let calendar = schedule("30 2 * * *", " europe/berlin").check(|_| true).unwrap();
    let of = |day| times(&calendar, ms(day), ms(day) + 72 * HOUR_MS);
    let spring = ["2027-03-27T01:30:00Z", "2027-03-28T01:00:00Z", "2027-03-29T00:30:00Z"];
    assert_eq!(of(SPRING), spring.map(ms));
    let autumn = ["2027-10-30T00:30:00Z", "2027-10-31T00:30:00Z", "2027-11-01T01:30:00Z"];
    assert_eq!(of(AUTUMN), autumn.map(ms));
}

/// When daylight saving time begins in Nuuk, clocks jump from Saturday 23:00 to Sunday 00:00.
#[test]
fn a_skipped_time_is_due_when_the_gap_ends_also_on_the_next_day() {
    let due = ["2027-03-28T01:00:00Z", "2027-04-04T00:30:00Z"].map(ms);
    let calendar = schedule("30 23 * * sat", "America/Nuuk").check(|_| true).unwrap();
    assert_eq!(times(&calendar, ms(SPRING), due[1]), due);
    for at_ms in [due[0], due[0] + 999, due[1] - 1] {
        assert_eq!(calendar.up_to(at_ms), Some(due[0]));
    }
    assert_eq!(calendar.up_to(due[0] - 1), Some(ms("2027-03-21T01:30:00Z")));

    let repeating = schedule("*/30 23 * * sat", "America/Nuuk").check(|_| true).unwrap();
    assert_eq!(repeating.after(ms(SPRING)), Some(ms("2027-04-04T00:00:00Z")));
}

#[test]
fn a_wrong_declaration_is_refused_with_its_cause() {
    let check = |cron, zone| schedule(cron, zone).check(|job| job == "tidy").map(drop);
    for cron in ["0 3 * * *", "*/5 * * * * *", " 0  9 * * mon-fri ", "@daily"] {
        assert_eq!(check(cron, "UTC"), Ok(()), "{cron}");
    }
    assert!(
        check("0 25 * * *", "UTC")
            .unwrap_err()
            .contains("not a cron expression")
    );
    assert!(check("0 0 30 2 *", "UTC").unwrap_err().contains("no day"));
    assert!(check("0 3 * * *", "Berlin").unwrap_err().contains("not a time zone"));
    assert!(
        schedule("0 3 * * *", "UTC")
            .check(|_| false)
            .unwrap_err()
            .contains("jobs")
    );
}

/// A cluster polls a schedule at random times, with gaps of up to 30 hours, and its clock sometimes steps back.
#[test]
fn each_due_time_gets_one_job_or_is_skipped_as_missed_says() {
    for seed in 0..150 {
        let mut chance = Chance::seed_from_u64(seed);
        let cron = [
            "30 2 * * *",
            "*/10 * * * *",
            "0 2,14 * * *",
            "15 * * * *",
            "0,30 1-3 * * *",
        ][seed as usize % 5];
        let missed = [Missed::All, Missed::Latest, Missed::None][seed as usize % 3];
        let calendar = schedule(cron, "Europe/Berlin").check(|_| true).unwrap();
        let begin_ms = ms([SPRING, AUTUMN][seed as usize % 2]) + chance.random_range(0..20 * HOUR_MS);
        let all = times(&calendar, begin_ms - 24 * HOUR_MS, begin_ms + 120 * HOUR_MS);
        let (mut now_ms, mut seen_ms, mut done_until_ms) = (begin_ms, begin_ms, begin_ms);
        while now_ms < begin_ms + 48 * HOUR_MS {
            let next_ms = *all.iter().find(|at_ms| **at_ms > seen_ms).unwrap();
            now_ms = match chance.random_range(0..20) {
                0 => now_ms + chance.random_range(0..30 * HOUR_MS),
                1 => now_ms - chance.random_range(0..HOUR_MS),
                2..=9 => now_ms + chance.random_range(0..HOUR_MS),
                _ => next_ms + chance.random_range(0..2 * ON_TIME_MS),
            };
            if let Due::Back { until_ms } = due(&calendar, missed, done_until_ms, now_ms) {
                (done_until_ms, seen_ms) = (until_ms, now_ms);
            }
            assert!(done_until_ms <= now_ms + AHEAD_MAX_MS, "seed {seed}");
            let mut jobs = Vec::new();
            while let Due::Step { due_ms, until_ms } = due(&calendar, missed, done_until_ms, now_ms) {
                assert!(
                    until_ms > done_until_ms && due_ms.len() <= JOBS_A_STEP_MAX,
                    "seed {seed}"
                );
                jobs.extend(due_ms);
                done_until_ms = until_ms;
            }
            let passed = all.iter().copied().filter(|at_ms| seen_ms < *at_ms && *at_ms <= now_ms);
            let expected: Vec<u64> = match missed {
                Missed::All => passed.collect(),
                Missed::Latest => passed.max().into_iter().collect(),
                Missed::None => passed
                    .max()
                    .into_iter()
                    .filter(|at_ms| now_ms - at_ms <= ON_TIME_MS)
                    .collect(),
            };
            assert_eq!(jobs, expected, "seed {seed}: {cron} at {now_ms}");
            seen_ms = seen_ms.max(now_ms);
        }
    }
}
