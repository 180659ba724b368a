//! Tests a player's quota of a node's resources across all their sessions, and the separate quota of gates.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use futures_util::future::join_all;
use futures_util::stream::{self, FuturesUnordered, StreamExt};
use rookery_tests::harness::{Account, Encoding, Ops, Trouble, eventually, until};
use tokio::sync::watch;

use super::*;

const SCRIPT: &str = r#"
export const manifest = { name: "bank" };
export const functions = {
  async wait(ctx) { await ctx.http("studio", {}); },
  spin() { for (;;); },
  quick: () => true,
};
export const gates = {
  async name(ctx) {
    await ctx.counter("all", "accounts");
    ctx.commit.add("all", "names", 1);
  },
  async signIn(ctx, { created }) {
    const { id, name } = ctx.player;
    if (!created || name.startsWith("guest-")) return;
    await ctx.counter("all", "names");
    if (name.startsWith("Racer")) await ctx.http("studio", {});
    ctx.commit.add("all", "accounts", 1).add(id, "gold", name === "Debtor" ? -1 : 50);
    return name !== "Barred";
  },
  chat() {},
};"#;

/// A mock HTTP endpoint that answers only when the test tells it to.
pub(super) struct Studio {
    pub(super) url: String,
    pub(super) asked: Arc<AtomicUsize>,
    pub(super) answers: watch::Sender<bool>,
}

impl Studio {
    pub(super) async fn start() -> Self {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/game", listener.local_addr().unwrap());
        let ((answers, may_answer), asked) = (watch::channel(false), Arc::<AtomicUsize>::default());
        let counted = Arc::clone(&asked);
        let serve = move || {
            counted.fetch_add(1, Ordering::Relaxed);
            let mut may_answer = may_answer.clone();
            async move { drop(may_answer.wait_for(|may| *may).await) }
        };
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(serve)).into_future());
        Self { url, asked, answers }
    }
}

async fn gated(builder: Builder) -> (TestCluster, Studio) {
    let studio = Studio::start().await;
    let builder = builder
        .set("backend.gates", "bank")
        .set("limits.accounts", "100000/s burst 100000")
        .set("endpoints.studio.url", &studio.url)
        .set("endpoints.studio.private", true)
        .set("endpoints.studio.timeout", "1m");
    let cluster = builder.start().await;
    publish(&cluster, "bank", SCRIPT).await;
    (cluster, studio)
}

async fn metric(cluster: &TestCluster, name: &str) -> f64 {
    cluster.ops(0).metric(name).await.unwrap()
}

/// Has `count` new players call a function, and returns them once all calls are queued or running.
async fn callers(cluster: &TestCluster, count: usize, function: &str) -> Vec<Client> {
    let players = stream::iter(0..count).map(|_| cluster.node(0).guest(Encoding::Json));
    let players: Vec<Client> = players.buffer_unordered(16).collect().await;
    for player in &players {
        let call = json!({"module": "bank", "function": function});
        player.tell("function.call", call).await;
    }
    let waiting = async || metric(cluster, "rookery_function_calls_waiting").await == count as f64;
    eventually("all calls are there", waiting).await;
    players
}

/// Has a new guest sign in, open a session and send a chat line. Each step must pass one of the game's gates.
async fn passes_the_gates(cluster: &TestCluster) -> Client {
    let guest = cluster.node(0).guest(Encoding::Json).await;
    let line = json!({"channel": "room:a", "text": "hello"});
    guest.ask("channel.send", line).await.unwrap();
    guest
}

#[tokio::test(flavor = "multi_thread")]
async fn a_players_sessions_rates_and_calls_are_bounded_together_and_only_that_player_is_refused() {
    let builder = TestCluster::builder(1).set("limits.chat", "1/s burst 2");
    let (cluster, studio) = gated(builder.set("limits.inputs", "1/s burst 2")).await;
    let address = cluster.node(0).client_address();
    let account = Account::guest(address).await;
    let open = |fields: Value| Client::try_open_with(address, Encoding::Json, fields);
    let token = json!({"token": account.access_token});
    let mut sessions = Vec::new();
    for opened in join_all((0..40).map(|_| open(token.clone()))).await {
        match opened {
            Ok(session) => sessions.push(session),
            Err(Trouble::Refused(refused)) => {
                let details = json!({"setting": "limits.sessions_per_player", "retry_ms": 5_000});
                assert_eq!((&*refused.code, refused.details), ("rate_limited", details));
            }
            Err(Trouble::Gone) => panic!("no answer"),
        }
    }
    assert_eq!(sessions.len(), 32);
    // The earlier socket is still open.
    let resume = json!({"resume": {"token": sessions[0].opened()["resume_token"]}});
    sessions[0] = open(resume).await.unwrap();

    let calls = sessions.iter().cycle().take(32 * 16);
    let mut calls: FuturesUnordered<_> = calls.map(|session| call(session, "wait", json!({}))).collect();
    for _ in 0..32 * 16 - 256 {
        let refused = calls.next().await.unwrap().unwrap_err();
        assert_eq!(refused.details["setting"], "limits.requests_per_player", "{refused:?}");
    }
    let other = passes_the_gates(&cluster).await;
    assert_eq!(call(&other, "quick", json!({})).await.unwrap(), true);
    let over_http = ureq::post(format!("http://{address}/v1/auth/credentials"));
    let over_http = over_http.header("authorization", format!("Bearer {}", account.access_token));
    let answer = tokio::task::spawn_blocking(|| over_http.send_empty().err())
        .await
        .unwrap();
    assert!(matches!(answer, Some(ureq::Error::StatusCode(429))), "{answer:?}");
    for (limit, count) in [("sessions", 8.0), ("requests", 257.0)] {
        let name = format!("rookery_player_limited_total{{limit=\"{limit}\"}}");
        assert_eq!(metric(&cluster, &name).await, count, "{limit}");
    }
    let named = async || Some(cluster.node(0).log_lines("exceeds their share")).filter(|lines| !lines.is_empty());
    let lines = until("the log names the player", named).await;
    assert!(lines.len() <= 2 && lines[0].contains(&account.player), "{lines:?}");

    studio.answers.send_replace(true);
    calls.count().await;

    let line = json!({"channel": "room:a", "text": "spam"});
    for (kind, fields) in [("channel.send", line), ("match.send", json!({"match": "m", "data": 1}))] {
        let began = Instant::now();
        let answers = join_all(sessions.iter().map(|session| session.ask(kind, fields.clone()))).await;
        let refused = answers.iter().filter_map(|answer| answer.as_ref().err());
        let refused = refused.filter(|refused| refused.details["setting"] == "limits.rates_per_player");
        let taken = (32 - refused.count()) as f64;
        assert!(
            (8.0..=8.0 + 4.0 * began.elapsed().as_secs_f64()).contains(&taken),
            "{kind}: {taken}"
        );
    }

    // A player who ignores refusals is read more slowly, and still answered.
    eventually("the socket is paused", async || {
        for _ in 0..300 {
            sessions[1].tell("match.send", json!({"match": "m", "data": 1})).await;
        }
        let _ = sessions[1].ask("session.ping", json!({"t": 1})).await;
        metric(&cluster, "rookery_player_paused_total{what=\"socket\"}").await > 0.0
    })
    .await;

    drop(sessions);
    eventually("there is room again", async || open(token.clone()).await.is_ok()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_player_whose_functions_have_used_up_their_time_is_told_so_by_every_service() {
    let builder = TestCluster::builder(1).set("limits.time_per_player", "1ms");
    let (cluster, _studio) = gated(builder.set("limits.match_cpu", "50ms")).await;
    let greedy = cluster.node(0).guest(Encoding::Json).await;
    for (kind, fields) in [
        ("function.call", json!({"module": "bank", "function": "spin"})),
        ("storage.put", json!({"collection": "c", "key": "k", "value": 1})),
        ("channel.history", json!({"channel": "room:a"})),
        ("group.list", json!({})),
        ("group.create", json!({"name": "Crows"})),
        ("party.create", json!({})),
    ] {
        let refused = until(kind, async || {
            // Nobody is held back on a node that they have to themselves.
            Account::guest(cluster.node(0).client_address()).await;
            let refused = greedy.ask(kind, fields.clone()).await.err();
            refused.filter(|refused| refused.code == "rate_limited")
        });
        assert_eq!(refused.await.details["setting"], "limits.time_per_player", "{kind}");
    }
    assert!(cluster.node(0).log_lines("the store refused").is_empty());
    assert!(cluster.node(0).log_lines("a gate has no answer").is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn gates_answer_while_functions_have_all_instances() {
    let (cluster, _studio) = gated(TestCluster::builder(1)).await;
    let _players = callers(&cluster, 256, "wait").await;
    passes_the_gates(&cluster).await;
    assert_eq!(metric(&cluster, "rookery_function_calls_waiting").await, 256.0);
}

#[tokio::test(flavor = "multi_thread")]
async fn gates_answer_while_functions_have_all_threads() {
    let (cluster, _studio) = gated(TestCluster::builder(1).set("limits.match_cpu", "10s")).await;
    let _players = callers(&cluster, 40, "spin").await;
    passes_the_gates(&cluster).await;
    assert_eq!(metric(&cluster, "rookery_function_calls_waiting").await, 40.0);
}

async fn gates_commit_with_the_account(builder: Builder) {
    let (cluster, studio) = gated(builder).await;
    let address = cluster.node(0).client_address();
    let auth = async |how: &str, body: Value| Ops::new(address).post(&format!("/v1/auth/{how}"), body).await;
    let with_password = |name: &str| json!({"name": name, "password": "long enough"});
    let guests = join_all((0..4).map(|_| auth("guest", json!({"device": "a7f3-91c2-55e0", "name": "Racer"}))));
    let registered = join_all((0..3).map(|_| auth("register", with_password("Racer 2"))));
    let all_are_in_the_gate = async {
        eventually("all have found no account", async || {
            studio.asked.load(Ordering::Relaxed) == 7
        })
        .await;
        studio.answers.send_replace(true);
    };
    let (guests, mut registered, ()) = tokio::join!(guests, registered, all_are_in_the_gate);
    registered.sort_by_key(|(status, _)| *status);
    assert_eq!(
        Vec::from_iter(registered.iter().map(|(status, _)| *status)),
        [200, 409, 409]
    );
    for (status, guest) in &guests {
        assert_eq!((*status, &guest["player"]), (200, &guests[0].1["player"]));
    }
    assert_eq!(counters(&cluster, "all").await, json!({"accounts": 2, "names": 2}));
    for (_, opened) in [&guests[0], &registered[0]] {
        assert_eq!(ledger(&cluster, opened["player"].as_str().unwrap()).await, [50]);
    }
    // The second account's gates have run again, because the first has changed what they had read. They have not asked again.
    assert_eq!(studio.asked.load(Ordering::Relaxed), 7);

    // The first is refused by the gate's answer, the second by a condition of its commit.
    for name in ["Barred", "Debtor"] {
        assert_eq!(auth("register", with_password(name)).await.0, 403, "{name}");
        assert_eq!(auth("login", with_password(name)).await.0, 401, "{name}");
    }
    assert_eq!(counters(&cluster, "all").await, json!({"accounts": 2, "names": 2}));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gates_commit_for_a_new_account_counts_once_and_only_if_it_opens() {
    gates_commit_with_the_account(TestCluster::builder(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn gates_commit_with_the_account_on_postgres() {
    gates_commit_with_the_account(TestCluster::builder(1).postgres()).await;
}
