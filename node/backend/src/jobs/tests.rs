//! Simulates job runners on a model of the database's job queue, with outages, lost answers, killed nodes and an endpoint that never
//! answers.

use std::collections::BTreeSet;

use rand::{RngExt, SeedableRng};
use rand_xoshiro::Xoshiro256PlusPlus as Chance;
use rookery_store::JobTarget;

use super::*;

const STEP_MS: u64 = 100;
const LEASE_MS: u64 = 3_000;
const DEAD: &str = "webhook/dead";

fn rules(retry_after_ms: u64, retry_for_ms: u64) -> Rules {
    Rules {
        lease_ms: LEASE_MS,
        retry_after_ms,
        retry_for_ms,
        at_once: [(DEAD.to_owned(), 2)].into(),
    }
}

fn job(id: String, endpoint: &str, at_ms: u64) -> JobRow {
    JobRow {
        id,
        module: "shop".into(),
        target: JobTarget::Webhook {
            endpoint: endpoint.into(),
            event: "a".into(),
            path: None,
        },
        data: "null".into(),
        created_at_ms: at_ms,
        due_at_ms: at_ms,
        run_at_ms: at_ms,
        attempts: 0,
        is_claimed: false,
        error: None,
        failed_at_ms: None,
        player: None,
    }
}

fn lane(job: &JobRow) -> String {
    job.target.lane(&job.module)
}

/// A model of the database's job queue: each job's row and its current claim, if any.
#[derive(Default)]
struct Queue(BTreeMap<String, (JobRow, Option<u64>)>);

impl Queue {
    fn lanes(&self, now_ms: u64) -> Vec<JobLane> {
        let mut first: BTreeMap<String, i64> = BTreeMap::new();
        for (job, _) in self.0.values().filter(|(job, _)| job.failed_at_ms.is_none()) {
            let due_in_ms = first.entry(lane(job)).or_insert(i64::MAX);
            *due_in_ms = (*due_in_ms).min(job.run_at_ms as i64 - now_ms as i64);
        }
        let lanes = first.into_iter().map(|(name, due_in_ms)| JobLane { name, due_in_ms });
        lanes.collect()
    }

    fn turn(&mut self, now_ms: u64, turn: &JobTurn) -> Vec<JobRow> {
        for report in &turn.reports {
            match (&report.verdict, self.0.get_mut(&report.id)) {
                (JobVerdict::Done, _) => drop(self.0.remove(&report.id)),
                (_, None) => {}
                (_, Some((_, claim))) if *claim != Some(report.claim) => {}
                (JobVerdict::Running, Some((job, _))) => job.run_at_ms = now_ms + turn.lease_ms,
                (JobVerdict::Retry { after_ms, .. }, Some((job, claim))) => {
                    (job.run_at_ms, *claim) = (now_ms + after_ms, None)
                }
                (JobVerdict::Failed { .. }, Some((job, claim))) => (job.failed_at_ms, *claim) = (Some(now_ms), None),
            }
        }
        let mut claimed = Vec::new();
        for (name, count) in &turn.wanted {
            let is_due = |job: &JobRow| job.failed_at_ms.is_none() && job.run_at_ms <= now_ms && lane(job) == *name;
            for (job, claim) in self.0.values_mut().filter(|(job, _)| is_due(job)).take(*count as usize) {
                (job.run_at_ms, job.attempts, *claim) = (now_ms + turn.lease_ms, job.attempts + 1, Some(turn.claim));
                claimed.push(job.clone());
            }
        }
        claimed
    }
}

struct Node {
    runner: Runner,
    /// The job attempts running on this node, each with the time at which it ends.
    attempts: Vec<(JobRow, u64)>,
    wake_at_ms: u64,
}

fn run(seed: u64, has_faults: bool) {
    let mut chance = Chance::seed_from_u64(seed);
    let fresh = || Node {
        runner: Runner::new(rules(200, 3_600_000)),
        attempts: Vec::new(),
        wake_at_ms: 0,
    };
    let (mut nodes, mut queue) = ([fresh(), fresh(), fresh()], Queue::default());
    let (mut enqueued, mut delivered, mut outage_until_ms) = (BTreeSet::new(), BTreeSet::new(), 0);
    for now_ms in (0..600_000).step_by(STEP_MS as usize) {
        let is_stormy = has_faults && now_ms < 20_000;
        if now_ms < 15_000 && chance.random_bool(0.3) {
            let endpoint = ["dead", "slow", "flaky", "refusing"][chance.random_range(0..4)];
            let id = format!("{endpoint}{now_ms}");
            enqueued.insert(id.clone());
            queue.0.insert(id.clone(), (job(id, endpoint, now_ms), None));
            nodes[chance.random_range(0..3)].wake_at_ms = now_ms;
        }
        if is_stormy && chance.random_bool(0.01) {
            nodes[chance.random_range(0..3)] = fresh();
        }
        if is_stormy && chance.random_bool(0.01) {
            outage_until_ms = now_ms + chance.random_range(0..2 * LEASE_MS);
        }
        for node in &mut nodes {
            for (job, _) in node.attempts.extract_if(.., |(_, end_ms)| *end_ms <= now_ms) {
                let outcome = match job.target.name() {
                    "refusing" => Outcome::Refused("no".into()),
                    "flaky" if job.attempts < 3 => Outcome::Again("later".into()),
                    _ => Outcome::Done,
                };
                if outcome == Outcome::Done {
                    assert!(
                        delivered.insert(job.id.clone()) || has_faults,
                        "seed {seed}: {} came twice",
                        job.id
                    );
                }
                node.runner.ended(&job.id, outcome, chance.random());
                node.wake_at_ms = now_ms;
            }
            let mut turns = 0;
            while node.wake_at_ms <= now_ms && outage_until_ms <= now_ms {
                turns += 1;
                assert!(turns < 10, "seed {seed}: a node never rests");
                let turn = match node.runner.next(now_ms, &queue.lanes(now_ms), chance.random()) {
                    Next::Turn(turn) => turn,
                    Next::Wait { ms } => {
                        node.wake_at_ms = now_ms + ms;
                        continue;
                    }
                };
                let claimed = queue.turn(now_ms, &turn);
                if is_stormy && chance.random_bool(0.1) {
                    break;
                }
                for job in node.runner.turned(now_ms, &turn, claimed) {
                    assert!(node.attempts.iter().all(|(other, _)| other.id != job.id), "seed {seed}");
                    let is_late = job.attempts == 1 && job.due_at_ms < now_ms;
                    let may_wait = has_faults || matches!(job.target.name(), "dead" | "slow");
                    assert!(may_wait || !is_late, "seed {seed}: {} was held up", job.id);
                    let end_ms = match job.target.name() {
                        "dead" => u64::MAX,
                        "slow" => now_ms + 2 * LEASE_MS,
                        _ => now_ms + STEP_MS,
                    };
                    node.attempts.push((job, end_ms));
                }
            }
            assert!(
                node.attempts.iter().filter(|(job, _)| lane(job) == DEAD).count() <= 2,
                "seed {seed}"
            );
        }
        if now_ms > 20_000 && queue.lanes(now_ms).iter().all(|lane| lane.name == DEAD) {
            break;
        }
    }
    for id in enqueued.iter().filter(|id| !id.starts_with("dead")) {
        let has_failed = queue.0.get(id).map(|(job, _)| job.failed_at_ms.is_some());
        let expected = if id.starts_with("refusing") {
            (false, Some(true))
        } else {
            (true, None)
        };
        assert_eq!((delivered.contains(id), has_failed), expected, "seed {seed}: {id}");
    }
}

fn seeds() -> std::ops::Range<u64> {
    let one = std::env::var("ROOKERY_SEED").ok().and_then(|seed| seed.parse().ok());
    one.map_or(0..40, |seed| seed..seed + 1)
}

#[test]
fn without_faults_each_job_runs_once_and_a_dead_endpoint_holds_up_no_other() {
    seeds().for_each(|seed| run(seed, false));
}

#[test]
fn every_job_is_done_or_kept_as_failed_through_kills_outages_and_lost_answers() {
    seeds().for_each(|seed| run(seed, true));
}

#[test]
fn waits_double_up_to_an_hour_and_end_after_a_day() {
    let rules = rules(5_000, 86_400_000);
    let waits: Vec<u64> = (1..).map_while(|attempts| rules.wait_ms(attempts)).collect();
    assert_eq!(waits[..3], [5_000, 10_000, 20_000]);
    assert_eq!((waits.len(), waits.last()), (32, Some(&3_600_000)));
}

#[test]
fn a_doubted_job_fails_after_a_few_attempts_and_an_idle_node_polls_rarely() {
    let (mut runner, mut queue) = (Runner::new(rules(1, 86_400_000)), Queue::default());
    queue.0.insert("a".into(), (job("a".into(), "unknown", 0), None));
    let (mut now_ms, mut outcomes) = (0, Vec::new());
    while let Next::Turn(turn) = runner.next(now_ms, &queue.lanes(now_ms), now_ms) {
        for job in runner.turned(now_ms, &turn, queue.turn(now_ms, &turn)) {
            outcomes.push(runner.ended(&job.id, Outcome::Doubted("unknown".into()), 0.5));
        }
        now_ms += STEP_MS;
    }
    assert_eq!((outcomes.len(), outcomes.last()), (4, Some(&JobOutcome::Failed)));
    assert_eq!(runner.next(now_ms, &queue.lanes(now_ms), 0), Next::Wait { ms: POLL_MS });
}

#[test]
fn jobs_of_mods_take_few_places_and_are_not_given_up_for_a_quota() {
    let (mut runner, mut queue) = (Runner::new(rules(1, 10)), Queue::default());
    for number in 0..201 {
        let mut job = job(number.to_string(), "studio", 0);
        if number < 200 {
            job.module = format!("modder{}.ctf", number / 10);
        }
        queue.0.insert(job.id.clone(), (job, None));
    }
    let mut running = Vec::new();
    for now_ms in (0..10).map(|step| step * STEP_MS) {
        if let Next::Turn(turn) = runner.next(now_ms, &queue.lanes(now_ms), now_ms) {
            running.extend(runner.turned(now_ms, &turn, queue.turn(now_ms, &turn)));
        }
    }
    let of = |module: &str| running.iter().filter(|job| job.module == module).count();
    assert_eq!((running.len(), of("shop")), (OF_MODS_AT_ONCE as usize + 1, 1));
    assert!(running.iter().all(|job| of(&job.module) <= OF_MODDER_AT_ONCE as usize));

    let id = &running.iter().find(|job| job.module != "shop").unwrap().id;
    runner.held.get_mut(id).unwrap().attempts = 1_000;
    assert_eq!(
        runner.ended(id, Outcome::Postponed("cpu".into()), 0.5),
        JobOutcome::Retried
    );
    assert_eq!(runner.ended(id, Outcome::Again("503".into()), 0.5), JobOutcome::Failed);
}
