//! The backend as an author uses it: matches and functions together, on the mock.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use rookery_sdk::Value;
use rookery_sdk::backend::{
    self, Backend, BoardPage, Call, Caller, ChatLine, Commit, Committed, Error, Failed, GroupRole, Http, Leaderboard,
    Missed, NewMatch, NewName, Period, RelationPage, Response, Schedule, SignIn, Ticket, Tie,
};
use rookery_sdk::elo::{self, Side};
use rookery_sdk::mock::{CallError, Cluster, Host};
use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

const DAY_MS: u64 = 86_400_000;

/// A test match that executes the command in each input, and sends each answer and signal to everyone.
#[derive(Serialize, Deserialize)]
struct Desk;

impl Match for Desk {
    rookery_sdk::serde_state!();

    fn manifest() -> Manifest {
        Manifest::binary("desk")
    }

    fn start(_ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
        Ok(Desk)
    }

    fn join(&mut self, ctx: &mut Context, player: &Player, _data: Payload) -> Result<(), Refusal> {
        player.team.inspect(|team| ctx.send_json(To::Everyone, team));
        Ok(())
    }

    fn message(&mut self, ctx: &mut Context, _from: Seat, input: Payload) {
        let input: String = input.json().unwrap();
        for word in input.split(' ') {
            match word {
                "pay" => ctx.commit(0, "pay", Commit::new().add("ana", "gold", 10)),
                "fine" => ctx.commit(0, "fine", Commit::new().add("ana", "gold", -15)),
                "first" => ctx.commit(0, "first", Commit::new().once("first/ana").add("ana", "gold", 100)),
                "gold" => ctx.counter(1, "ana", "gold"),
                "top" => ctx.leaderboard(2, "points").limit(1).top(),
                "friends" => ctx.relations(3).friends_of("ana"),
                "http" => ctx.http(4, "studio", Http::get("/news")),
                "write" => ctx.storage("notes").write_msgpack(5, "n", &[1, 2], If::Absent),
                "read" => ctx.storage("notes").scan(6, "n", 1),
                "finish" => ctx.finish(b""),
                _ => panic!("no such word"),
            }
        }
    }

    fn answer(&mut self, ctx: &mut Context, request: u32, outcome: Result<Vec<Entry>, Failure>) {
        let told = match request {
            0 => backend::decode(outcome).map(|done: Committed| json!([done.results[0].value, done.repeat])),
            1 => backend::decode(outcome).map(|gold: i64| json!(gold)),
            2 => backend::decode(outcome).map(|page: BoardPage| json!(page.entries[0].owner)),
            3 => backend::decode(outcome).map(|page: RelationPage| json!(page.relations[0].player)),
            4 => backend::decode(outcome).map(|response: Response| json!(response.body)),
            _ => outcome
                .map(|entries| json!([entries[0].key, ctx.scan_cursor()]))
                .map_err(Failed::from),
        };
        ctx.send_json(To::Everyone, &told.unwrap_or_else(|failed| json!(failed.code)));
    }

    fn signal(&mut self, ctx: &mut Context, signal: Signal) {
        if let Notice::Operator(data) = signal.read() {
            ctx.send_json(To::Everyone, &data);
        }
        if let Some(invitee) = signal.invitee() {
            ctx.send_json(To::Everyone, &invitee.player_id);
        }
    }
}

rookery_sdk::export!(Desk, backend = backend);

thread_local! {
    static RUNS: Cell<usize> = const { Cell::new(0) };
}

/// Reads a counter, a value and a score at once, and stores their sum.
async fn total(ctx: &mut Call, (): ()) -> Result<i64, Error> {
    let drawn = ctx.random().bits();
    ctx.http("studio", Http::get(&drawn.to_string())).await?;
    RUNS.set(RUNS.get() + 1);
    ctx.info("counting");
    let gold = ctx.counter(None, "gold");
    let note = ctx.storage("notes").get::<i64>("n");
    let points = ctx.leaderboard("points").scores(["ana"]).await?[0].unwrap_or(0);
    let total = points + gold.await? + note.await?.map_or(0, |note| note.value);
    ctx.commit.put(None, "notes", "total", &total);
    Ok(total)
}

async fn spend(ctx: &mut Call, gold: i64) -> Result<(), Refusal> {
    let player = ctx.player()?;
    ctx.commit
        .notify(&player.id, "spent", &gold)
        .add(&player.id, "gold", -gold);
    Ok(())
}

async fn notes(ctx: &mut Call, (): ()) -> Result<Value, Error> {
    let bytes = ctx.storage("notes").get_bytes("n").await?.ok_or("no note")?;
    let first = ctx.storage("notes").list::<u32>("p", 2).await?;
    let cursor = first.cursor.ok_or("no cursor")?;
    let rest = ctx.storage("notes").list_after::<u32>("p", 2, &cursor).await?;
    let values: Vec<u32> = first
        .entries
        .iter()
        .chain(&rest.entries)
        .map(|entry| entry.value)
        .collect();
    let price = ctx.content::<u32>("prices", "sword").await?.map(|price| price.value);
    Ok(json!([bytes.value.msgpack::<Vec<u8>>()?, values, rest.cursor, price]))
}

async fn check(ctx: &mut Call, path: String) -> Result<u32, Error> {
    let request = Http::post(&path).header("x-shop", "1").json(&json!({ "receipt": 7 }));
    Ok(ctx.http("studio", request).await?.json()?)
}

async fn challenge(ctx: &mut Call, (): ()) -> Result<String, Error> {
    let new = NewMatch::of("desk").params(&json!({ "rounds": 3 })).private();
    Ok(ctx.create_match(new).await?.match_id)
}

async fn hang(_ctx: &mut Call, (): ()) -> Result<(), Error> {
    std::future::pending().await
}

/// A job that fails until it is run for the attempt number `attempt`. If `attempt` is 0, it refuses.
async fn tidy(ctx: &mut Call, attempt: u32) -> Result<(), Error> {
    ctx.commit.add(None, "tidied", 1);
    match attempt {
        0 => Err("never".into()),
        _ if ctx.attempt().is_some_and(|now| now < attempt) => Err(Error::Failed("not yet".into())),
        _ => Ok(()),
    }
}

async fn paid(ctx: &mut Call, gold: i64) -> Result<i64, Error> {
    assert_eq!((ctx.caller(), ctx.body()), (Caller::Hook, Some(&*gold.to_string())));
    let receipt = ctx.header("Receipt").ok_or("no receipt")?.to_owned();
    ctx.commit.once(&receipt).add("ana", "gold", gold);
    Ok(gold)
}

async fn sign_in(_ctx: &mut Call, sign_in: SignIn) -> Result<(), &'static str> {
    if sign_in.method == "guest" {
        Err("closed")
    } else {
        Ok(())
    }
}

async fn name(_ctx: &mut Call, new: NewName) -> Result<(), &'static str> {
    if new.name == "admin" { Err("reserved") } else { Ok(()) }
}

async fn chat(_ctx: &mut Call, line: ChatLine) -> Result<Option<String>, Error> {
    Ok(line.text.contains("darn").then(|| line.text.replace("darn", "****")))
}

async fn ticket(ctx: &mut Call, ticket: Ticket) -> Result<Option<Value>, Error> {
    let gold = ctx.counter(&ctx.player()?.id, "gold").await?;
    Ok(Some(json!({ ticket.queue: gold })))
}

fn backend() -> Backend {
    Backend::new()
        .leaderboard("points", Leaderboard::best())
        .leaderboard("laps", Leaderboard::best().low_first().period(Period::Month))
        .leaderboard("mood", Leaderboard::latest().period(Period::Day))
        .leaderboard("wins", Leaderboard::sum().period(Period::Week).initial(100))
        .function("total", total)
        .function("spend", spend)
        .function("notes", notes)
        .function("check", check)
        .function("challenge", challenge)
        .function("hang", hang)
        .job("tidy", tidy)
        .hook("paid", paid)
        .sign_in_gate(sign_in)
        .name_gate(name)
        .chat_gate(chat)
        .ticket_gate(ticket)
        .schedule("nightly", Schedule::cron("0 3 * * *", "tidy").data(&1))
}

fn desk(cluster: &Cluster) -> Host<Desk> {
    let mut host = Host::builder().on(cluster).start().unwrap();
    host.join("ana").unwrap();
    host
}

/// Sends `words` as an input from seat 1, and returns what the match sends to that seat.
fn say(host: &mut Host<Desk>, words: &str) -> Value {
    host.take_outputs();
    host.message(Seat(1), json!(words));
    host.heard_json(Seat(1)).into()
}

fn refusal(cluster: &Cluster, commit: impl AsRef<Commit>) -> (String, Option<usize>) {
    let failed = cluster.commit(commit).unwrap_err();
    (failed.code, failed.index)
}

fn refused(reason: &str) -> Result<Value, CallError> {
    Err(CallError::Refused(reason.into()))
}

fn ranks(page: &BoardPage) -> Vec<(u64, &str, i64)> {
    let entries = page.entries.iter();
    entries.map(|entry| (entry.rank, &*entry.owner, entry.score)).collect()
}

#[test]
fn the_declaration_has_the_fixed_format() {
    let nightly = Schedule::cron("0 3 * * *", "tidy").time_zone("Europe/Berlin");
    let backend = Backend::new()
        .function("spend", spend)
        .job("tidy", tidy)
        .hook("paid", paid)
        .sign_in_gate(sign_in)
        .leaderboard("wins", Leaderboard::sum().low_first().period(Period::Week).initial(5))
        .schedule("nightly", nightly.missed(Missed::All).data(&1));
    assert_eq!(
        serde_json::from_str::<Value>(&backend.declaration(false)).unwrap(),
        json!({
            "functions": ["spend"], "jobs": ["tidy"], "hooks": ["paid"], "gates": ["signIn"], "match": false,
            "leaderboards": { "wins": { "keep": "sum", "order": "low", "period": "week", "initial": 5 } },
            "schedules": { "nightly": { "cron": "0 3 * * *", "job": "tidy", "time_zone": "Europe/Berlin", "missed": "all", "data": 1 } },
        })
    );
    assert!(backend.faults().is_empty());
    let wrong = backend.job("spend", tidy).leaderboard("a b", Leaderboard::best());
    let faults = wrong.schedule("weekly", Schedule::cron("0 0 * * 1", "paid")).faults();
    assert_eq!(faults.len(), 3, "{faults:?}");
}

#[test]
fn a_refused_commit_changes_nothing_and_leaves_its_key_free() {
    let cluster = Cluster::new(backend());
    let mut commit = Commit::new();
    commit
        .once("trade")
        .put("ana", "items", "sword", &1)
        .add("ben", "gold", 5);
    commit.submit("points", "ana", 1).relate("ana", Tie::Friend("ben"));
    commit.found_group("ana", "Crows").notify("ana", "sold", &());
    commit.job("tidy", &1).webhook("studio", "sold", &()).path("/shop");
    commit.signal("final", &()).add("ana", "gold", -5).reason("sword");
    let effects = || {
        [
            cluster.value("ana", "items", "sword").iter().count(),
            usize::from(cluster.counter("ben", "gold") > 0),
            cluster.ledger().iter().filter(|line| line.owner == "ben").count(),
            cluster.leaderboard("points").top().entries.len(),
            cluster.relations().friends_of("ben").relations.len(),
            cluster.relations().groups_of("ana").relations.len(),
            cluster.notifications("ana").len(),
            cluster.jobs().len(),
            cluster.webhooks().len(),
            cluster.signals().len(),
        ]
    };
    assert_eq!(refusal(&cluster, &commit), ("floor".into(), Some(9)));
    assert_eq!(effects(), [0; 10]);
    cluster.commit(Commit::new().add("ana", "gold", 20)).unwrap();
    let (first, second) = (cluster.commit(&commit).unwrap(), cluster.commit(&commit).unwrap());
    assert_eq!(effects(), [1; 10]);
    assert_eq!(
        (first.repeat, second.repeat, first.results[9].value),
        (false, true, Some(15))
    );
    assert_eq!(first.results, second.results);
    assert_eq!(cluster.ledger()[2].reason.as_deref(), Some("sword"));
    assert_eq!(cluster.webhooks()[0].path.as_deref(), Some("/shop"));
}

#[test]
fn versions_floors_ceilings_and_limits_hold() {
    let cluster = Cluster::new(backend());
    let code = |commit: &Commit| {
        cluster
            .commit(commit)
            .err()
            .map(|failed| failed.code)
            .unwrap_or_default()
    };
    let put = cluster.commit(Commit::new().put(None, "c", "k", &1).only(If::Absent));
    let version = put.unwrap().results[0].version.clone().unwrap();
    assert_eq!(
        code(&Commit::new().put(None, "c", "k", &2).only(If::Absent)),
        "conflict"
    );
    assert_eq!(
        code(&Commit::new().put(None, "c", "k", &2).only(If::Version(&version))),
        ""
    );
    assert_eq!(
        code(&Commit::new().delete(None, "c", "k").only(If::Version(&version))),
        "conflict"
    );
    assert_eq!(code(&Commit::new().delete(None, "c", "k")), "");
    assert_eq!(cluster.value(None, "c", "k"), None);

    assert_eq!(code(&Commit::new().add("ana", "debt", -6).floor(-5)), "floor");
    assert_eq!(code(&Commit::new().add("ana", "debt", -5).floor(0).floor(-5)), "");
    assert_eq!(
        code(&Commit::new().add("ana", "debt", 1)),
        "",
        "an increase ignores the floor"
    );
    assert_eq!(code(&Commit::new().add("ana", "debt", 6).ceiling(1)), "ceiling");
    assert_eq!(code(&Commit::new().add("ana", "debt", 1 << 53)), "invalid");
    assert_eq!(code(&Commit::new().submit("nothing", "ana", 1)), "not_found");
    let mut long = Commit::new();
    (0..1_000).for_each(|_| _ = long.add("ana", "steps", 1));
    assert_eq!(code(&long), "");
    assert_eq!(code(&long.add("ana", "steps", 1)), "invalid");
}

#[test]
fn a_key_counts_within_its_match_and_once_in_the_namespace() {
    let cluster = Cluster::new(backend());
    let (mut one, mut other) = (desk(&cluster), desk(&cluster));
    let saved = one.save();
    assert_eq!(say(&mut one, "pay fine gold"), json!([[10, false], "floor", 10]));
    one.load("0.1.0", saved).unwrap();
    assert_eq!(say(&mut one, "pay first"), json!([[10, true], [110, false]]));
    assert_eq!(
        say(&mut other, "pay first gold"),
        json!([[120, false], [110, true], 120])
    );
}

#[test]
fn a_commit_counts_with_the_end_of_its_match_and_not_in_a_call_that_fails() {
    let cluster = Cluster::new(backend());
    let mut host = desk(&cluster);
    say(&mut host, "pay");
    host.undone(|host| host.message(Seat(1), json!("first panic")));
    assert_eq!(
        host.heard_json(Seat(1)),
        [json!([10, false])],
        "the replay has the first answer"
    );
    assert_eq!(say(&mut host, "fine first finish"), json!([]));
    assert_eq!(cluster.counter("ana", "gold"), 110);
    assert!(host.log()[1].1.contains("refused: floor"), "{:?}", host.log());

    let mut alone = Host::<Desk>::start(json!(null)).unwrap();
    let ana = alone.join("ana").unwrap();
    assert!(
        alone
            .undone(|host| host.message(ana, json!("pay")))
            .contains(".on(&cluster)")
    );
}

#[test]
fn a_match_reads_boards_relations_and_endpoints_and_hears_signals() {
    let cluster = Cluster::new(backend());
    let (mut host, mut other) = (desk(&cluster), desk(&cluster));
    let mut commit = Commit::new();
    commit.submit("points", "ben", 3).relate("cy", Tie::Friend("ana"));
    cluster.commit(commit.signal(host.id(), "hello")).unwrap();
    other.advance(0);
    host.advance(0);
    host.advance(0);
    host.invite("dee", 1);
    host.join("dee").unwrap();
    assert_eq!(host.heard_json(Seat(1)), [json!("hello"), json!("dee"), json!(1)]);
    assert_eq!(say(&mut host, "top friends http"), json!(["ben", "cy", "refused"]));
    cluster.endpoint("studio", |request| Ok(Response::new(200, &request.path)));
    assert_eq!(say(&mut host, "http"), json!(["/news"]));
}

#[test]
fn matches_and_functions_share_values() {
    let cluster = Cluster::new(backend());
    let mut commit = Commit::new();
    for (key, value) in [("n2", 0), ("p1", 1), ("p2", 2), ("p3", 3), ("q", 4)] {
        commit.put(None, "notes", key, &value).put("ana", "notes", key, &9);
    }
    cluster.commit(commit).unwrap();
    cluster.set_content("prices", "sword", json!(10));
    assert_eq!(
        say(&mut desk(&cluster), "write write read"),
        json!([["n", null], "conflict", ["n", "n"]])
    );
    assert_eq!(
        cluster.call("ana", "notes", json!(null)),
        Ok(json!([[1, 2], [1, 2, 3], null, 10]))
    );
}

#[test]
fn a_function_runs_again_when_what_it_read_has_changed() {
    let mut changes = [(); 4].map(|()| Commit::new());
    changes[0].add(None, "gold", 1);
    changes[1].put(None, "notes", "n", &2);
    changes[2].submit("points", "ana", 3);
    changes[3].add(None, "silver", 4).submit("points", "ben", 4);
    for (change, (total, runs)) in changes.into_iter().zip([(1, 2), (2, 2), (3, 2), (0, 1)]) {
        let cluster = Cluster::new(backend());
        let mut answers = vec![Response::new(200, "")];
        cluster.endpoint("studio", move |_| answers.pop().ok_or("it was asked twice"));
        cluster.before_commit(|cluster| drop(cluster.commit(change)));
        assert_eq!(cluster.call("ana", "total", json!(null)), Ok(json!(total)));
        assert_eq!(cluster.value(None, "notes", "total"), Some(json!(total)));
        assert_eq!((RUNS.take(), cluster.log().len()), (runs, 1));
    }
}

#[test]
fn a_call_counts_once_for_its_player_and_key() {
    let cluster = Cluster::new(backend());
    let spend = |player, key| cluster.call_with_key(player, "spend", json!(10), key);
    assert_eq!(spend("ana", "k0"), refused("gold would fall below 0"));
    cluster
        .commit(Commit::new().add("ana", "gold", 30).add("ben", "gold", 30))
        .unwrap();
    assert_eq!(spend("ana", "k0"), refused("gold would fall below 0"));
    for (player, key) in [("ana", "k1"), ("ana", "k1"), ("ben", "k1"), ("ben", "k2")] {
        assert_eq!(spend(player, key), Ok(Value::Null));
    }
    assert_eq!(
        (cluster.counter("ana", "gold"), cluster.counter("ben", "gold")),
        (20, 10)
    );
    assert_eq!(cluster.notifications("ana").len(), 1);
    // A key counts for one function, and keeps that function's own refusal.
    let notes = || cluster.call_with_key("ana", "notes", json!(null), "k1");
    assert_eq!(notes(), refused("no note"));
    cluster.commit(Commit::new().put(None, "notes", "n", &1)).unwrap();
    assert_eq!(notes(), refused("no note"));
}

#[test]
fn a_call_that_cannot_be_answered_says_why() {
    let cluster = Cluster::new(backend());
    let text = |name, data| cluster.call("ana", name, data).unwrap_err().to_string();
    assert!(text("spend", json!("much")).contains("refused: bad input: invalid type"));
    assert!(text("hang", json!(null)).contains("failed: the function awaits something"));
    for name in ["nothing", "tidy", "paid", "chat"] {
        assert_eq!(cluster.call("ana", name, json!(1)), Err(CallError::NotFound));
    }
    assert_eq!(
        cluster.call_as_operator("spend", json!(1)),
        refused("this function needs a player")
    );
    assert_eq!(cluster.call_as_operator("tidy", json!(1)), Ok(Value::Null));
}

#[test]
fn a_function_calls_endpoints_and_creates_matches() {
    let cluster = Cluster::new(backend());
    let seen = Arc::new(Mutex::new(Vec::new()));
    let requests = seen.clone();
    cluster.endpoint("studio", move |request| {
        requests.lock().unwrap().push(request.clone());
        match &*request.path {
            "/slow" => Err("timeout"),
            "/text" => Ok(Response::new(200, "seven")),
            _ => Ok(Response::new(200, &request.json["receipt"])),
        }
    });
    assert_eq!(cluster.call("ana", "check", json!("/receipts")), Ok(json!(7)));
    for (path, code) in [("/slow", "timeout"), ("/text", "undecodable"), ("/../admin", "refused")] {
        let error = cluster.call("ana", "check", json!(path)).unwrap_err();
        assert!(
            matches!(&error, CallError::Failed(why) if why.starts_with(code) && why.contains(file!())),
            "{error}"
        );
    }
    let seen = seen.lock().unwrap();
    assert_eq!((seen.len(), &*seen[0].method), (3, "POST"));
    assert_eq!(seen[0].headers, BTreeMap::from([("x-shop".into(), "1".into())]));

    assert!(cluster.call("ana", "challenge", json!(null)).unwrap().is_string());
    let created = &cluster.created_matches()[0];
    assert_eq!(
        (&*created.module, &created.params["rounds"], created.private),
        ("desk", &json!(3), true)
    );
}

#[test]
fn jobs_run_at_their_time_and_are_tried_again() {
    let cluster = Cluster::new(backend());
    let mut commit = Commit::new();
    commit
        .job("tidy", &3)
        .after_ms(1_000)
        .job("tidy", &0)
        .job("tidy", &u32::MAX)
        .job("nothing", &());
    cluster.commit(commit).unwrap();
    cluster.advance(15_999);
    assert_eq!((cluster.counter(None, "tidied"), cluster.jobs().len()), (0, 3));
    cluster.advance(1);
    assert_eq!(cluster.counter(None, "tidied"), 1);
    cluster.fire("nightly");
    cluster.advance(2 * DAY_MS);
    assert_eq!((cluster.counter(None, "tidied"), cluster.jobs().len()), (2, 0));
    let attempts: Vec<u32> = cluster.failed_jobs().iter().map(|job| job.attempts).collect();
    assert_eq!(attempts, [1, 4, 33]);
}

#[test]
fn a_schedule_fires_in_its_time_zone_until_the_test_fires_or_holds_it() {
    let berlin = || Schedule::cron("0 3 * * *", "tidy").time_zone("Europe/Berlin").data(&1);
    let takeovers: [fn(&Cluster); 3] = [
        |cluster| cluster.fire("nightly"),
        |cluster| drop(cluster.call_as_operator("tidy", json!(1))),
        Cluster::hold_schedules,
    ];
    for (take_over, total) in takeovers.into_iter().zip([4, 4, 3]) {
        let cluster = Cluster::new(Backend::new().job("tidy", tidy).schedule("nightly", berlin()));
        for (ms, tidied) in [(2 * 3_600_000 - 1, 0), (1, 1), (2 * DAY_MS, 3)] {
            cluster.advance(ms);
            assert_eq!(cluster.counter(None, "tidied"), tidied);
        }
        take_over(&cluster);
        cluster.advance(DAY_MS);
        assert_eq!(cluster.counter(None, "tidied"), total);
    }
    let wrong = || {
        Backend::new()
            .job("tidy", tidy)
            .schedule("nightly", berlin().time_zone("Berlin"))
    };
    assert!(std::panic::catch_unwind(|| Cluster::new(wrong())).is_err());
}

#[test]
fn a_hook_counts_once_for_its_receipt_and_gates_refuse_or_replace() {
    let cluster = Cluster::new(backend());
    let paid = |gold| cluster.hook("paid", json!(gold), &[("receipt", "r1")]);
    assert_eq!([paid(5), paid(5)], [Ok(json!(5)), Ok(json!(5))]);
    assert!(matches!(paid(6), Err(CallError::Refused(why)) if why.contains("other operations")));
    assert_eq!(cluster.counter("ana", "gold"), 5);
    let gate = |name, data| cluster.gate("ana", name, data);
    assert_eq!(gate("signIn", json!({ "method": "guest" })), refused("closed"));
    assert_eq!(
        gate("name", json!({ "name": "admin", "of": "player" })),
        refused("reserved")
    );
    assert_eq!(
        gate("chat", json!({ "channel": "room:a", "text": "hi" })),
        Ok(Value::Null)
    );
    assert_eq!(
        gate("chat", json!({ "channel": "room:a", "text": "darn" })),
        Ok(json!({ "text": "****" }))
    );
    assert_eq!(
        gate("ticket", json!({ "queue": "duel" })),
        Ok(json!({ "properties": { "duel": 5 } }))
    );
}

#[test]
fn a_board_ranks_by_score_then_time_then_owner() {
    let cluster = Cluster::new(backend());
    for (owner, score) in [("dee", 5), ("ben", 9), ("cy", 5), ("ben", 2), ("eve", 1), ("dee", 5)] {
        cluster
            .commit(Commit::new().submit("points", owner, score).data(&score))
            .unwrap();
        cluster.advance(1);
    }
    let mut commit = Commit::new();
    commit.submit("points", "gus", 0).submit("points", "fay", 0);
    commit
        .submit("points", "ana", 99)
        .bucket("eu")
        .relate("eve", Tie::Friend("cy"));
    cluster.commit(commit).unwrap();
    let board = || cluster.leaderboard("points");
    let top = board().limit(3).top();
    assert_eq!(ranks(&top), [(1, "ben", 9), (2, "dee", 5), (3, "cy", 5)]);
    assert_eq!(top.entries[0].data, 9);
    let rest = board().limit(3).top_after(&top.cursor.unwrap());
    assert_eq!(ranks(&rest), [(4, "eve", 1), (5, "fay", 0), (6, "gus", 0)]);
    assert_eq!(rest.cursor, None);
    assert_eq!(
        ranks(&board().limit(3).around("eve")),
        [(3, "cy", 5), (4, "eve", 1), (5, "fay", 0)]
    );
    assert_eq!(ranks(&board().around("ana")), []);
    assert_eq!(ranks(&board().among(["gus", "dee"])), [(1, "dee", 5), (2, "gus", 0)]);
    assert_eq!(ranks(&board().friends_of("eve")), [(1, "cy", 5), (2, "eve", 1)]);
    assert_eq!(ranks(&board().bucket("eu").top()), [(1, "ana", 99)]);
}

#[test]
fn a_board_keeps_by_its_rule_and_begins_again_in_each_period() {
    let cluster = Cluster::new(backend());
    let began_ms = cluster.unix_ms();
    // The last moment of Thursday, 29 February 2024.
    cluster.advance(60 * DAY_MS - 1);
    let days = |ms: Option<u64>| (ms.unwrap() - began_ms) / DAY_MS;
    for (board, kept, from, until) in [("laps", 3, 31, 60), ("mood", 4, 59, 60), ("wins", 112, 56, 63)] {
        for score in [5, 3, 4] {
            cluster.commit(Commit::new().submit(board, "ana", score)).unwrap();
        }
        let page = cluster.leaderboard(board).top();
        assert_eq!(
            (page.entries[0].score, days(page.from), days(page.until)),
            (kept, from, until)
        );
    }
    cluster.advance(1);
    assert_eq!(cluster.leaderboard("laps").scores(["ana"]), [None]);
    assert_eq!(cluster.leaderboard("laps").period(-1).scores(["ana"]), [Some(3)]);
    assert_eq!(
        cluster.leaderboard("wins").scores(["ana", "ben"]),
        [Some(112), Some(100)]
    );
}

#[test]
fn a_block_ends_a_friendship_and_a_group_has_a_size() {
    let cluster = Cluster::new(backend());
    let players = |page: RelationPage| -> Vec<String> { page.relations.into_iter().map(|one| one.player).collect() };
    let mut commit = Commit::new();
    for other in ["ben", "cy", "dee"] {
        commit.relate("ana", Tie::Friend(other));
    }
    commit
        .relate("ben", Tie::Block("ana"))
        .found_group("ana", "Crows")
        .open(true)
        .max_members(2);
    let group = cluster.commit(commit).unwrap().results[4].group.clone().unwrap();
    let first = cluster.relations().limit(1).friends_of("ana");
    let rest = cluster
        .relations()
        .after(first.cursor.as_ref().unwrap())
        .friends_of("ana");
    assert_eq!([players(first), players(rest)], [["cy"], ["dee"]]);
    assert_eq!(players(cluster.relations().blocks_of("ben")), ["ana"]);
    assert_eq!(
        refusal(&cluster, Commit::new().relate("ana", Tie::Friend("ben"))).0,
        "blocked"
    );

    let member = Tie::Member(&group, GroupRole::Member);
    cluster.commit(Commit::new().relate("ben", member)).unwrap();
    assert_eq!(refusal(&cluster, Commit::new().relate("cy", member)).0, "full");
    assert_eq!(refusal(&cluster, Commit::new().found_group("cy", "Crows")).0, "taken");
    cluster
        .commit(Commit::new().unrelate("ben", member).relate("cy", member))
        .unwrap();
    assert_eq!(players(cluster.relations().members_of(&group)), ["ana", "cy"]);
    cluster.commit(Commit::new().unrelate("ana", member)).unwrap();
    assert_eq!(
        cluster.relations().groups_of("cy").relations[0].role,
        Some(GroupRole::Owner)
    );
}

/// The SDK for scripts is tested with the same cases.
#[test]
fn elo_gives_the_agreed_changes() {
    let check = |k: f64, sides: &[(&[i64], u32)], expected: &[i64]| {
        let side = |(ratings, rank): &(&[i64], u32)| Side::team(ratings.iter().copied(), *rank);
        assert_eq!(elo::changes(&sides.iter().map(side).collect::<Vec<_>>(), k), expected);
    };
    let even: &[i64] = &[1000];
    check(32.0, &[(even, 1), (even, 2)], &[16, -16]);
    check(32.0, &[(even, 1), (even, 1)], &[0, 0]);
    check(32.0, &[(&[1200], 1), (even, 2)], &[8, -8]);
    check(32.0, &[(&[1200], 2), (even, 1)], &[-24, 24]);
    check(32.0, &[(&[1200], 1), (even, 1)], &[-8, 8]);
    check(25.0, &[(even, 1), (even, 2)], &[13, -13]);
    check(32.0, &[(&[2400], 1), (even, 2)], &[0, 0]);
    check(32.0, &[(&[1100, 1300], 2), (&[1000, 1050], 1)], &[-23, 23]);
    check(32.0, &[(even, 1), (even, 2), (even, 3), (even, 4)], &[16, 5, -5, -16]);
    check(32.0, &[(&[1500], 3), (&[1200], 1), (&[900], 1)], &[-29, 8, 21]);
    check(32.0, &[(even, 1), (&[], 1), (even, 2)], &[16, 0, -16]);
    check(32.0, &[(even, 1)], &[0]);
}

#[test]
fn the_host_of_a_match_can_be_sent_to_another_thread() {
    let mut host = desk(&Cluster::new(backend()));
    assert_eq!(
        std::thread::spawn(move || say(&mut host, "gold")).join().unwrap(),
        json!([0])
    );
}
