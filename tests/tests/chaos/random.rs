//! Runs a seeded schedule of overlapping faults on three to five real nodes, while matches of every kind are played.
//!
//! `plan` makes the schedule and `director` carries it out, while the players of `tables` play. What they receive, and what `audit` sees in
//! the database, goes into a `record`. Only `checker` judges it. A seed fixes the schedule and the players' inputs, but not the timing of
//! the nodes.

mod audit;
mod checker;
mod director;
mod errands;
mod node;
mod plan;
mod record;
mod story;
mod tables;

use std::path::PathBuf;
use std::time::Duration;

use rookery_tests::harness::Database;

use self::audit::Audit;
use self::checker::Violation;
use self::director::Director;
use self::plan::Plan;
use self::record::{Ms, Record, now_ms};
use self::tables::Tables;

/// How long after the last fault everything must be in order: 45 s for a match whose nodes are both gone, and time for its players to return.
const SETTLES_WITHIN_MS: Ms = 60_000;

const LOOK_EVERY: Duration = Duration::from_secs(1);

fn setting<T: std::str::FromStr>(name: &str) -> Option<T> {
    let given = std::env::var(name).ok()?;
    Some(given.parse().unwrap_or_else(|_| panic!("{name} is not valid: {given}")))
}

/// `scripts/chaos random` runs this test with other seeds and lengths.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
#[ignore = "needs PostgreSQL"]
async fn a_seed_costs_only_what_its_faults_may_cost() {
    let seed = setting("ROOKERY_SEED").unwrap_or(11);
    run(Plan::new(seed, setting("ROOKERY_CHAOS_SECONDS").unwrap_or(20))).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
#[ignore = "needs PostgreSQL"]
async fn another_seed_costs_only_what_its_faults_may_cost() {
    run(Plan::new(2, 20)).await;
}

async fn run(plan: Plan) {
    let logs = setting("ROOKERY_CHAOS_LOGS")
        .unwrap_or_else(|| PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("chaos-seed-{}", plan.seed)));
    std::fs::create_dir_all(&logs).expect("there is room for logs");
    let (record, violations) = play(&plan, logs.clone()).await;
    println!("{}", story::result(&plan, &record, &violations));
    std::fs::write(logs.join("story.txt"), story::whole(&plan, &record, &violations)).expect("there is room for logs");
    assert!(
        violations.is_empty(),
        "{}\nThe logs of nodes and clients, and the history of every match, are in {}",
        story::failure(&plan, &record, &violations),
        logs.display()
    );
}

/// Carries out the plan, then repeats the checks until no violation may still resolve itself, or the time is up.
async fn play(plan: &Plan, logs: PathBuf) -> (Record, Vec<Violation>) {
    let database = Database::empty().await;
    let mut director = Director::start(plan, database.url(), logs.clone()).await;
    let audit = Audit::install(database.url()).await;
    let tables = Tables::seat(plan.seed, &director.places(), &logs).await;
    let began = now_ms();
    let errands = errands::Errands::new(plan.seed, &director, &audit, &tables);
    director.perform(plan, began, &errands).await;
    let healed = now_ms();
    tables.ask_for_reports();
    let forgets = !plan.keeps_a_majority() || setting("ROOKERY_CHAOS_FORGET").unwrap_or(false);
    loop {
        tables.guide(&director.places()).await;
        director.idle(LOOK_EVERY).await;
        if forgets {
            director.forget_the_dead().await;
        }
        // The players are read first: the database has at least what they have heard of.
        let record = Record {
            began,
            healed,
            now: now_ms(),
            tables: tables.record(),
            views: director.views().await,
            stored: audit.read().await,
            ..director.record()
        };
        let violations = checker::check(&record);
        if record.now > healed + SETTLES_WITHIN_MS || !violations.iter().any(|violation| violation.may_pass) {
            return (record, violations);
        }
    }
}
