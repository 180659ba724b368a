use std::time::Duration;

use rookery_store::boards::Definitions;

use super::*;
use rookery_store::internals::{Entry, insert};

suite! {
    a_due_job_is_claimed_by_one_and_again_after_its_lease,
    a_report_counts_only_under_its_claim,
    only_an_accepted_commit_enqueues_its_jobs_and_only_once,
    failed_jobs_are_listed_retried_deleted_and_swept,
    every_end_of_a_match_enqueues_one_webhook_for_each_listener,
    a_webhook_that_is_made_again_has_the_same_id_exactly_if_it_says_the_same,
    the_webhook_of_a_players_job_keeps_its_id_when_the_call_is_made_again,
    a_schedule_steps_once_and_only_by_the_current_version,
}

const HOUR_MS: u64 = 3_600_000;
const TIDY: &str = "function/shop/tidy";

fn tidy(after_ms: u64) -> NewJob {
    NewJob {
        module: "shop".into(),
        target: JobTarget::Function { name: "tidy".into() },
        data: r#"{"text":"\u0000 é"}"#.into(),
        after_ms,
    }
}

fn webhook() -> NewJob {
    NewJob {
        target: JobTarget::Webhook {
            endpoint: "studio".into(),
            event: "item.bought".into(),
            path: Some("/items".into()),
        },
        ..tidy(0)
    }
}

async fn enqueue(store: &Store, ids: &[&str], job: &NewJob) {
    let entry = |id: &&str| Entry {
        id: id.to_string(),
        job,
        due_at_ms: None,
        player: None,
    };
    let entries: Vec<_> = ids.iter().map(entry).collect();
    let written = store.write(async |transaction| insert(transaction, &entries).await);
    written.await.unwrap();
}

async fn claim(store: &Store, lane: &str, claim: u64, lease_ms: u64) -> Vec<JobRow> {
    let turn = JobTurn {
        reports: Vec::new(),
        wanted: vec![(lane.into(), 10)],
        claim,
        lease_ms,
    };
    store.turn_jobs(&turn).await.unwrap()
}

async fn report(store: &Store, id: &str, claim: u64, verdict: JobVerdict) {
    let id = id.into();
    let turn = JobTurn {
        reports: vec![JobReport { id, claim, verdict }],
        lease_ms: HOUR_MS,
        ..JobTurn::default()
    };
    store.turn_jobs(&turn).await.unwrap();
}

fn query(failed: Option<bool>) -> JobQuery {
    JobQuery {
        failed,
        limit: 100,
        ..JobQuery::default()
    }
}

async fn ids(store: &Store, query: &JobQuery) -> Vec<String> {
    let jobs = store.list_jobs(query).await.unwrap();
    jobs.into_iter().map(|job| job.id).collect()
}

async fn a_due_job_is_claimed_by_one_and_again_after_its_lease(place: &Place) {
    let store = place.open().await;
    assert_eq!(store.job_lanes().await.unwrap(), []);
    let names: Vec<String> = (0..25).map(|no| format!("j{no}")).collect();
    enqueue(&store, &names.iter().map(String::as_str).collect::<Vec<_>>(), &tidy(0)).await;
    let woken = tokio::time::timeout(Duration::from_secs(5), store.job_enqueued());
    woken.await.expect("the runner is woken");
    enqueue(&store, &["later"], &tidy(HOUR_MS)).await;
    enqueue(&store, &["hook"], &webhook()).await;
    let lanes = store.job_lanes().await.unwrap();
    let due: Vec<_> = lanes.iter().map(|lane| (&lane.name[..], lane.due_in_ms <= 0)).collect();
    assert_eq!(due, [(TIDY, true), ("webhook/studio", true)]);

    let claims = futures_util::future::join_all((0..4).map(|no| claim(&store, TIDY, no, HOUR_MS))).await;
    assert!(claims.iter().all(|jobs| jobs.len() <= 10));
    let claimed: Vec<_> = claims.into_iter().flatten().map(|job| job.id).collect();
    assert_eq!(
        (claimed.len(), BTreeSet::from_iter(claimed)),
        (25, BTreeSet::from_iter(names))
    );
    assert!(store.job_lanes().await.unwrap()[0].due_in_ms > 3_000_000);

    for attempt in 1..=2 {
        let jobs = claim(&store, "webhook/studio", attempt.into(), 0).await;
        let (job, sent) = (&jobs[0], webhook());
        assert_eq!(
            (&job.target, &job.data, job.attempts),
            (&sent.target, &sent.data, attempt)
        );
    }
}

async fn only_an_accepted_commit_enqueues_its_jobs_and_only_once(place: &Place) {
    let store = place.open().await;
    let read = |ops: &str| {
        let request = format!(r#"{{"op":"commit","key":"k","ops":[{ops}]}}"#);
        Commit::new("game", "shop", "operator".into(), 1).of_match((MatchId::from_u128(1), "1"), &request, HOUR_MS)
    };
    let ops = r#"{"op":"job","function":"tidy","after_ms":60000}, {"op":"signal","match":"lobby","data":[1]},
        {"op":"webhook","endpoint":"studio","type":"item.bought","path":"/items","data":{"text":"\u0000 é"}}"#;
    let overdrawn = read(&format!(r#"{ops}, {{"op":"add","name":"gold","amount":-1}}"#));
    assert!(matches!(
        store.commit(overdrawn.unwrap()).await,
        Ok(Committed::Refused(_))
    ));
    assert!(matches!(
        store.commit(read(ops).unwrap()).await,
        Ok(Committed::Applied(_))
    ));
    assert!(matches!(
        store.commit(read(ops).unwrap()).await,
        Ok(Committed::Repeat(_))
    ));
    let jobs = store.list_jobs(&query(None)).await.unwrap();
    let delays: Vec<_> = jobs
        .iter()
        .map(|job| (job.target.kind(), job.run_at_ms - job.created_at_ms))
        .collect();
    assert_eq!(delays, [("function", 60_000), ("signal", 0), ("webhook", 0)]);
    let job = store.read_job(&jobs[2].id).await.unwrap().unwrap();
    assert_eq!((job.target, job.data), (webhook().target, webhook().data));

    let large = format!(
        r#"{{"op":"job","function":"a","data":"{}"}}"#,
        "a".repeat(JOB_DATA_BYTES_MAX)
    );
    for wrong in [
        r#"{"op":"job","function":"a\u0000"}"#,
        r#"{"op":"job","function":"a","after_ms":1800000000000}"#,
        r#"{"op":"webhook","endpoint":"a","type":"b","url":"c"}"#,
        &large,
    ] {
        assert_eq!(read(wrong).unwrap_err().error, "invalid");
    }
}

async fn a_report_counts_only_under_its_claim(place: &Place) {
    let store = place.open().await;
    enqueue(&store, &["a"], &tidy(0)).await;
    claim(&store, TIDY, 1, 0).await;
    claim(&store, TIDY, u64::MAX, 0).await;
    report(&store, "a", 1, JobVerdict::Failed { error: "old".into() }).await;
    report(&store, "a", u64::MAX, JobVerdict::Running).await;
    assert_eq!(claim(&store, TIDY, 3, 0).await, [], "the lease was renewed");
    assert!(!store.retry_job("a").await.unwrap(), "it is running");
    let job = store.read_job("a").await.unwrap().unwrap();
    assert_eq!((job.is_claimed, job.error, job.failed_at_ms), (true, None, None));

    let error = "no \0 way".to_owned();
    report(&store, "a", u64::MAX, JobVerdict::Retry { after_ms: 0, error }).await;
    let job = claim(&store, TIDY, 4, HOUR_MS).await.remove(0);
    assert_eq!((job.attempts, job.error.as_deref()), (3, Some("no ␀ way")));
    report(&store, "a", 4, JobVerdict::Done).await;
    assert_eq!(store.read_job("a").await.unwrap(), None);
}

async fn failed_jobs_are_listed_retried_deleted_and_swept(place: &Place) {
    let store = place.open().await;
    enqueue(&store, &["a", "B", "c", "d"], &webhook()).await;
    enqueue(&store, &["e"], &tidy(HOUR_MS)).await;
    for job in claim(&store, "webhook/studio", 1, HOUR_MS).await {
        report(&store, &job.id, 1, JobVerdict::Failed { error: "no".into() }).await;
    }
    assert_eq!(store.job_lanes().await.unwrap().len(), 1);
    assert_eq!(store.count_failed_jobs().await.unwrap(), 4);
    assert_eq!(ids(&store, &query(Some(true))).await, ["B", "a", "c", "d"]);
    assert_eq!(ids(&store, &query(Some(false))).await, ["e"]);
    let of = |target: &str| JobQuery {
        target: Some(target.into()),
        ..query(None)
    };
    assert_eq!(ids(&store, &of("tidy")).await, ["e"]);
    assert!(store.delete_jobs(&of("\0")).await.unwrap().is_empty());

    let page = JobQuery {
        after: Some("B".into()),
        limit: 1,
        ..query(Some(true))
    };
    assert_eq!(store.retry_jobs(&page).await.unwrap(), ["a"]);
    let jobs = claim(&store, "webhook/studio", 2, HOUR_MS).await;
    assert_eq!((jobs.len(), jobs[0].attempts), (1, 1));
    assert_eq!(store.delete_jobs(&page).await.unwrap(), ["c"]);
    assert!(store.delete_job("d").await.unwrap() && !store.delete_job("d").await.unwrap());
    assert_eq!(store.sweep_jobs(HOUR_MS, 10).await.unwrap(), 0);
    tokio::time::sleep(Duration::from_millis(5)).await;
    assert_eq!(store.sweep_jobs(0, 10).await.unwrap(), 1);
    assert_eq!(ids(&store, &query(None)).await, ["a", "e"]);
}

async fn every_end_of_a_match_enqueues_one_webhook_for_each_listener(place: &Place) {
    let store = place.open().await;
    let running = || NewMatch {
        is_running: true,
        ..new_match()
    };
    let unheard = store.create_match(running()).await.unwrap().id;
    store.finish_match(end_of(unheard, 1)).await.unwrap();
    let listener = |endpoint: &str, modules: &[&str]| EndListener {
        endpoint: endpoint.into(),
        modules: modules.iter().map(|module| module.to_string()).collect(),
    };
    store.announce_ends_to(vec![listener("all", &[]), listener("shop", &["shop"])]);

    let mut matches = Vec::new();
    for _ in 0..3 {
        matches.push(store.create_match(running()).await.unwrap().id);
    }
    let (won, binary, lost, player) = (matches[0], matches[1], matches[2], player_id());
    store.note_players(&[(won, player)]).await.unwrap();
    let end = Finish {
        outcome: Some(Bytes::from_static(br#"{"winner":1}"#)),
        ..end_of(won, 1)
    };
    for end in [end.clone(), end, end_of(binary, 1), end_of(lost, 2)] {
        store.finish_match(end).await.unwrap();
    }
    assert_eq!(ids(&store, &query(None)).await.len(), 2, "a refused end has none");
    assert_eq!(store.lose_matches_of(&name("a"), 1).await.unwrap(), [lost]);
    assert_eq!(ids(&store, &query(None)).await.len(), 3);

    let data = async |id: MatchId| {
        let all = ids(&store, &query(None)).await;
        let own = all.iter().find(|job| job.starts_with(&format!("{id}-all")));
        let job = store.read_job(own.unwrap()).await.unwrap().unwrap();
        serde_json::from_str::<serde_json::Value>(&job.data).unwrap()
    };
    let won = data(won).await;
    assert_eq!((&won["status"], &won["result"]["winner"]), (&"ended".into(), &1.into()));
    assert_eq!(won["players"], serde_json::json!([player]));
    assert_eq!(data(binary).await["result_base64"], "d29uAA==");
    let lost = data(lost).await;
    assert_eq!(
        (&lost["status"], &lost["reason"]),
        (&"lost".into(), &"node_died".into())
    );
}

async fn a_webhook_that_is_made_again_has_the_same_id_exactly_if_it_says_the_same(place: &Place) {
    let store = place.open().await;
    let (endpoint, modules) = ("all".into(), Default::default());
    store.announce_ends_to(vec![EndListener { endpoint, modules }]);
    let running = NewMatch {
        is_running: true,
        ..new_match()
    };
    let id = store.create_match(running).await.unwrap().id;
    let run = async |sql| {
        let written = store.write(async |transaction| transaction.script(&Sql::both(sql)).await);
        written.await.unwrap();
    };
    let restore = "delete from jobs; delete from commit_keys;
                   update matches set status = 'running', ended_at = null, outcome = null, reason = null, commit_refused = null";
    // Returns the ids of the prize and of `match.ended`.
    let play = async |at_ms, winner: &'static str| {
        let ops = serde_json::json!([{"op": "webhook", "endpoint": "studio", "type": "prize", "data": winner}]);
        let request = format!(r#"{{"op":"commit","key":"reward","ops":{ops}}}"#);
        let commit = Commit::new("game", "shop", String::new(), at_ms).of_match((id, "1"), &request, HOUR_MS);
        let end = Finish {
            outcome: Some(winner.into()),
            ..end_of(id, 1)
        };
        assert_eq!(
            store
                .finish_match_marking(end, vec![commit.unwrap()], None)
                .await
                .unwrap()
                .0,
            Cas::Done
        );
        BTreeSet::from_iter(ids(&store, &query(None)).await)
    };
    let first = play(1, "ana").await;
    assert_eq!(first.len(), 2);
    run("delete from jobs").await;
    assert_eq!(play(1, "ana").await, BTreeSet::new(), "an end whose answer was lost");
    run(restore).await;
    assert_eq!(play(2, "ana").await, first);
    run(restore).await;
    assert_eq!(play(3, "ben").await.difference(&first).count(), 2);
    run(restore).await;
    store.lose_matches_of(&name("a"), 1).await.unwrap();
    let lost = ids(&store, &query(None)).await;
    assert!(lost.len() == 1 && !first.contains(&lost[0]));

    run(restore).await;
    let unread = Some("invalid".to_owned());
    store
        .finish_match_marking(end_of(id, 1), Vec::new(), unread)
        .await
        .unwrap();
    let job = store.read_job(&ids(&store, &query(None)).await[0]).await;
    assert!(job.unwrap().unwrap().data.contains(r#""commit_refused":"invalid""#));
}

async fn the_webhook_of_a_players_job_keeps_its_id_when_the_call_is_made_again(place: &Place) {
    let store = place.open().await;
    // Returns the id of the commit's job, and loses the commit.
    let commit = async |scope: &str, key: &str, op: &str| {
        let request = format!(r#"{{"op":"commit","key":"k","ops":[{op}]}}"#);
        let commit =
            Commit::new("game", "shop", String::new(), 1).of_match((MatchId::from_u128(1), "1"), &request, HOUR_MS);
        let commit = Commit {
            player: Some(PlayerId::from_u128(1)),
            keys: vec![CommitKey::chosen(scope, key, HOUR_MS).unwrap()],
            ..commit.unwrap()
        };
        store.commit(commit).await.unwrap();
        let id = ids(&store, &query(None)).await.remove(0);
        let lose = Sql::both("delete from jobs; delete from commit_keys");
        store
            .write(async |transaction| transaction.script(&lose).await)
            .await
            .unwrap();
        id
    };
    let buy = async |order| {
        let job = commit("player/1/shop/buy", order, r#"{"op":"job","function":"ship"}"#).await;
        let webhook = r#"{"op":"webhook","endpoint":"studio","type":"bought"}"#;
        (commit("job/shop/ship", &job, webhook).await, job)
    };
    let (first, again, other) = (buy("a").await, buy("a").await, buy("b").await);
    assert_eq!(first.0, again.0);
    assert_ne!(first.0, other.0);
    assert_ne!(first.1, again.1, "a key that is used again gets a job that runs");
}

async fn a_schedule_steps_once_and_only_by_the_current_version(place: &Place) {
    let store = place.open().await;
    let publish = async |no: u8| {
        let module = NewModule {
            digest: Digest([no; 32]),
            name: "shop".into(),
            version: no.to_string(),
            manifest: "{}".into(),
            component: vec![no].into(),
            signature: None,
        };
        let room = ModuleLimits {
            names_max: 9,
            versions_max: 9,
        };
        store
            .put_module_with(&module, room, &Definitions::default())
            .await
            .unwrap()
            .unwrap();
        module.digest
    };
    let rule = |rule: &str| [("nightly".to_owned(), rule.to_owned())];
    let row = async || store.list_schedules().await.unwrap().remove(0);
    let first = publish(1).await;
    assert!(store.declare_schedules("shop", &first, &rule("a")).await.unwrap());
    let begun = row().await;
    assert!(begun.now_ms - begun.done_until_ms < 60_000);

    let step = |digest, from_ms| ScheduleStep {
        name: "nightly".into(),
        digest,
        from_ms,
        until_ms: from_ms + 2,
        due_ms: vec![from_ms + 1, from_ms + 2],
        job: tidy(0),
    };
    let (from_ms, same) = (begun.done_until_ms, step(first, begun.done_until_ms));
    let stepped = futures_util::future::join_all((0..3).map(|_| store.step_schedule(&same))).await;
    assert_eq!(stepped.into_iter().filter(|done| *done.as_ref().unwrap()).count(), 1);
    let jobs = claim(&store, TIDY, 1, HOUR_MS).await;
    assert_eq!(jobs.iter().map(|job| job.due_at_ms).collect::<Vec<_>>(), same.due_ms);

    tokio::time::sleep(Duration::from_millis(10)).await;
    let second = publish(2).await;
    assert!(!store.step_schedule(&step(first, from_ms + 2)).await.unwrap());
    assert!(!store.declare_schedules("shop", &first, &[]).await.unwrap());
    store.declare_schedules("shop", &second, &rule("a")).await.unwrap();
    assert_eq!(row().await.done_until_ms, from_ms + 2, "the same rule goes on");
    store.declare_schedules("shop", &second, &rule("b")).await.unwrap();
    assert!(row().await.done_until_ms >= from_ms + 10, "another one begins anew");
    store.declare_schedules("shop", &second, &[]).await.unwrap();
    assert_eq!(store.list_schedules().await.unwrap(), []);
}
