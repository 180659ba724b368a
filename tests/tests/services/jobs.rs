//! Jobs, schedules, webhooks, requests to endpoints and hooks on real nodes, with a studio's service on loopback.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use axum::body::{Body, Bytes};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use rookery_tests::harness::{Client, Encoding, TestCluster, eventually, publish_script, until};
use serde_json::{Value, json};

use rookery_tests::harness::placed::command;

const SECRET: &str = "whsec_c2VjcmV0LXNlY3JldC1zZWNyZXQtMTIzNDU=";

const SCRIPT: &str = r#"import { Refusal } from "rookery";
const ask = (ctx, { endpoint, path }) => ctx.http(endpoint, { path }).then(({ body }) => body, (error) => error.code);
export const functions = {
  enqueue(ctx, ops) { for (const [op, ...args] of ops) ctx.commit[op](...args); },
  counters: (ctx) => ctx.counters(null),
  ask,
};
export const jobs = {
  async pay(ctx, name) {
    if (name === "shaky" && ctx.attempt < 3) throw new Error("not yet");
    if (name === "picky" && (await ctx.counter(null, "allowed")) === 0) throw new Refusal("not allowed");
    ctx.commit.add(null, name, 1);
  },
  tick(ctx) { ctx.commit.add(null, String(ctx.due), 1); },
};
export const hooks = {
  paid(ctx, order) { ctx.commit.add(null, "gold", order.gold); return Object.keys(ctx.headers).sort(); },
};
export default class {
  static manifest = { name: "shop" };
  async message(ctx, seat, data) { ctx.send(seat, data.endpoint ? await ask(ctx, data) : data); }
  signal(ctx, { topic, data }) { if (topic === "operator") ctx.finish(data); }
}
"#;

/// A mock of a studio's HTTP service, which records the path, `webhook-id` and body of each request. It verifies webhooks first.
#[derive(Clone, Default)]
struct Studio(Arc<Mutex<Vec<(String, String, Value)>>>);

impl Studio {
    async fn start() -> (Self, String) {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (studio, url) = (
            Self::default(),
            format!("http://{}/game", listener.local_addr().unwrap()),
        );
        let serving = studio.clone();
        let serve = move |uri: Uri, headers: HeaderMap, body: Bytes| serving.clone().answer(uri, headers, body);
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(serve)).into_future());
        (studio, url)
    }

    async fn answer(self, uri: Uri, headers: HeaderMap, body: Bytes) -> Response {
        let id = headers.get("webhook-id").map_or("", |id| id.to_str().unwrap());
        let verifier = standardwebhooks::Webhook::new(SECRET).unwrap();
        if !id.is_empty() && verifier.verify(&body, &headers).is_err() {
            return StatusCode::UNAUTHORIZED.into_response();
        }
        let heard = (
            uri.path().into(),
            id.into(),
            serde_json::from_slice(&body).unwrap_or_default(),
        );
        self.0.lock().unwrap().push(heard);
        match uri.path() {
            "/game/flaky" if self.heard("/game/flaky").len() < 3 => StatusCode::BAD_GATEWAY.into_response(),
            "/game/gone" => StatusCode::GONE.into_response(),
            "/game/busy" => (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "3600")]).into_response(),
            "/game/length" => format!("{:?}", headers.get("content-length")).into_response(),
            "/game/redirect" => Redirect::temporary("/admin").into_response(),
            "/game/silent" => std::future::pending().await,
            "/game/endless" => {
                let chunks = futures_util::stream::repeat(Ok::<_, Infallible>(Bytes::from_static(&[b'a'; 4_096])));
                Body::from_stream(chunks).into_response()
            }
            _ => "fine".into_response(),
        }
    }

    fn heard(&self, path: &str) -> Vec<(String, Value)> {
        let all = self.0.lock().unwrap();
        let heard = all.iter().filter(|(heard, ..)| heard == path);
        heard.map(|(_, id, body)| (id.clone(), body.clone())).collect()
    }
}

async fn publish(cluster: &TestCluster, script: &str) {
    let file = cluster.dir().join("match.ts");
    std::fs::write(&file, script).unwrap();
    publish_script(cluster, file).await;
}

async fn call(client: &Client, function: &str, data: Value) -> Value {
    let call = json!({"module": "shop", "function": function, "data": data});
    client.ask("function.call", call).await.unwrap()["data"].take()
}

async fn jobs(cluster: &TestCluster, query: &str) -> Vec<Value> {
    let (_, page) = cluster.ops(0).get(&format!("/v1/jobs?{query}")).await;
    page["jobs"].as_array().unwrap().clone()
}

fn now_s() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs()
}

/// Posts a Standard Webhook to the hook `paid`.
async fn post_hook(cluster: &TestCluster, id: &'static str, signed: &str, sent: String) -> (u16, Value) {
    let (url, at_s) = (
        format!("http://{}/v1/hooks/paid", cluster.node(0).client_address()),
        now_s(),
    );
    let signer = standardwebhooks::Webhook::new(SECRET).unwrap();
    let signature = signer.sign(id, at_s as i64, signed.as_bytes()).unwrap();
    let posted = tokio::task::spawn_blocking(move || {
        let request = ureq::post(url).config().http_status_as_error(false).proxy(None).build();
        let request = request.header("webhook-id", id).header("webhook-timestamp", at_s);
        let request = request.header("webhook-signature", signature).header("cookie", "a=b");
        let mut answer = request.send(sent).unwrap();
        (answer.status().as_u16(), answer.body_mut().read_json().unwrap())
    });
    posted.await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn jobs_webhooks_and_hooks_count_once_and_operators_mend_what_has_failed() {
    let (studio, url) = Studio::start().await;
    let cluster = TestCluster::builder(1)
        .set("jobs.retry_after", "20ms")
        .set("endpoints.studio.url", &url)
        .set("endpoints.studio.private", true)
        .set("endpoints.studio.secret", SECRET)
        .set("endpoints.studio.events", "match.ended")
        .set("hooks.paid.module", "shop")
        .set("hooks.paid.secret", SECRET)
        .set("hooks.paid.body_max", "1KiB");
    let cluster = cluster.start().await;
    publish(&cluster, SCRIPT).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let duel = ana.create("shop").await;
    ana.join(&duel).await.unwrap();
    let ops = json!([
        ["webhook", "studio", "item.bought", "sword", {"path": "/flaky"}],
        ["webhook", "typo", "item.bought"],
        ["job", "pay", "shaky"],
        ["job", "pay", "picky"],
        ["job", "pay", "tomorrow", {"afterMs": 86_400_000}],
        ["signal", duel, {"winner": "ana"}],
    ]);
    call(&ana, "enqueue", ops).await;
    eventually("only a later job and two failed ones are left", async || {
        (
            jobs(&cluster, "state=waiting").await.len(),
            jobs(&cluster, "state=failed").await.len(),
        ) == (1, 2)
            && !studio.heard("/game").is_empty()
    })
    .await;
    let tries = studio.heard("/game/flaky");
    assert!(
        tries.len() == 3 && tries.iter().all(|again| *again == tries[0]),
        "{tries:?}"
    );
    assert_eq!(
        (&tries[0].1["type"], &tries[0].1["data"]),
        (&json!("item.bought"), &json!("sword"))
    );
    let ended = &studio.heard("/game")[0].1["data"];
    let expected = json!([duel, "ended", {"winner": "ana"}, [ana.player()]]);
    assert_eq!(
        json!([ended["match"], ended["status"], ended["result"], ended["players"]]),
        expected
    );
    assert_eq!(call(&ana, "counters", Value::Null).await, json!({"shaky": 1}));

    let listed = command(&cluster, 0, "job list --failed").await;
    assert!(
        listed.contains("typo is not configured") && listed.contains("refused: not allowed"),
        "{listed}"
    );
    let (typo, ops) = (jobs(&cluster, "target=typo").await.remove(0), cluster.ops(0));
    assert_eq!(typo["attempts"], 1);
    assert_eq!(
        ops.metric("rookery_job_attempts_total{outcome=\"failed\"}").await,
        Some(2.0)
    );
    assert!(ops.metric("rookery_jobs_failed").await > Some(0.0));
    let typo = typo["id"].as_str().unwrap();
    assert!(
        command(&cluster, 0, &format!("job show {typo}"))
            .await
            .contains("item.bought")
    );
    command(&cluster, 0, &format!("job delete {typo}")).await;
    assert_eq!(ops.get(&format!("/v1/jobs/{typo}")).await.0, 404);
    call(&ana, "enqueue", json!([["add", null, "allowed", 1]])).await;
    assert_eq!(command(&cluster, 0, "job retry --all").await, "1 job retried\n");
    eventually("the refused job has run", async || {
        call(&ana, "counters", Value::Null).await["picky"] == 1
    })
    .await;

    let order = r#"{"gold":5}"#;
    let headers = json!(["user-agent", "webhook-id", "webhook-timestamp"]);
    for id in ["order-1", "order-1", "order-2"] {
        assert_eq!(
            post_hook(&cluster, id, order, order.into()).await,
            (200, headers.clone())
        );
    }
    assert_eq!(
        post_hook(&cluster, "order-3", order, r#"{"gold":50}"#.into()).await.0,
        401
    );
    let large = format!("{order:2000}");
    assert_eq!(post_hook(&cluster, "order-4", &large, large.clone()).await.0, 413);
    assert_eq!(call(&ana, "counters", Value::Null).await["gold"], 10);
    assert_eq!(
        ops.metric("rookery_hook_requests_total{outcome=\"unverified\"}").await,
        Some(1.0)
    );
    assert!(!cluster.node(0).log().contains(&url));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_endpoint_that_misbehaves_is_cut_off_and_nobody_else_waits_for_it() {
    let (studio, url) = Studio::start().await;
    let mut cluster = TestCluster::builder(1);
    for (name, timeout) in [("studio", "2m"), ("stuck", "2m"), ("hasty", "200ms")] {
        for (key, value) in [
            ("url", &*url),
            ("private", "true"),
            ("secret", SECRET),
            ("timeout", timeout),
        ] {
            cluster = cluster.set(&format!("endpoints.{name}.{key}"), value);
        }
    }
    let cluster = cluster.start().await;
    publish(&cluster, SCRIPT).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let (hanging, other) = (ana.create("shop").await, ana.create("shop").await);
    let play = async |id: &str, data: Value| {
        ana.send_unnumbered(id, data).await;
        ana.push_of("match.data").await["data"].take()
    };
    for id in [&hanging, &other] {
        ana.join(id).await.unwrap();
    }

    // These stay open for the rest of the test, so whatever waited for them would fail it.
    let stuck = json!(["webhook", "stuck", "a", null, {"path": "/silent"}]);
    call(&ana, "enqueue", Value::Array(vec![stuck; 40])).await;
    for _ in 0..20 {
        ana.send_unnumbered(&hanging, json!({"endpoint": "stuck", "path": "/silent"}))
            .await;
    }
    eventually("16 webhooks and 16 requests hang", async || {
        studio.heard("/game/silent").len() == 32
    })
    .await;

    for (endpoint, path, expected) in [
        ("studio", "/redirect", "refused"),
        ("hasty", "/silent", "timeout"),
        ("studio", "/endless", "too_large"),
        ("studio", "/%2e%2e/admin", "refused"),
        ("studio", "/items", "fine"),
    ] {
        let request = json!({"endpoint": endpoint, "path": path});
        assert_eq!(play(&other, request.clone()).await, expected, "{path}");
        assert_eq!(call(&ana, "ask", request).await, expected, "{path}");
    }
    assert_eq!(play(&hanging, json!("still here")).await, "still here");
    call(
        &ana,
        "enqueue",
        json!([["webhook", "studio", "a"], ["job", "pay", "gold"]]),
    )
    .await;
    eventually("other jobs are done", async || {
        studio.heard("/game").len() == 1 && call(&ana, "counters", Value::Null).await["gold"] == 1
    })
    .await;
    assert_eq!(studio.heard("/admin"), []);
    let ops = cluster.ops(0);
    assert_eq!(ops.metric("rookery_endpoint_requests_open").await, Some(20.0));
    assert_eq!(
        ops.metric("rookery_endpoint_requests_total{outcome=\"too_large\"}")
            .await,
        Some(2.0)
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_schedule_fires_once_for_each_due_time_across_kills_and_a_restart_of_all_nodes() {
    let mut cluster = TestCluster::builder(3).postgres().short_timing().start().await;
    let schedule = r#"export const schedules = { second: { cron: "* * * * * *", job: "tick", missed: "all" } };"#;
    publish(&cluster, &format!("{SCRIPT}{schedule}")).await;
    let published_s = now_s();
    assert!(command(&cluster, 1, "job schedules").await.contains("* * * * * *"));
    let ticks = async |client: &Client| -> BTreeMap<u64, u64> {
        serde_json::from_value(call(client, "counters", Value::Null).await).unwrap()
    };
    for node in [0, 1] {
        // The other nodes are claiming the job of this second.
        let into_second = SystemTime::UNIX_EPOCH.elapsed().unwrap().subsec_millis();
        tokio::time::sleep(Duration::from_millis(u64::from(1_005 - into_second))).await;
        cluster.restart(node).await;
    }
    (0..3).for_each(|node| cluster.node_mut(node).kill());
    tokio::time::sleep(Duration::from_millis(2_100)).await;
    for node in [2, 1, 0] {
        cluster.restart(node).await;
    }
    let (restarted_s, ana) = (now_s(), cluster.node(0).guest(Encoding::Json).await);
    let counted = until("every second has had its job", async || {
        let ticks = ticks(&ana).await;
        let mut seconds = published_s + 1..=restarted_s;
        seconds
            .all(|second| ticks.contains_key(&(second * 1_000)))
            .then_some(ticks)
    })
    .await;
    assert!(counted.values().all(|count| *count == 1), "{counted:?}");

    publish(&cluster, SCRIPT).await;
    let removed_ms = now_s() * 1_000;
    tokio::time::sleep(Duration::from_millis(1_300)).await;
    assert!(ticks(&ana).await.keys().all(|due_ms| *due_ms <= removed_ms));
    assert_eq!(cluster.ops(0).get("/v1/schedules").await.1, json!({"schedules": []}));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_is_told_by_one_webhook() {
    let (studio, url) = Studio::start().await;
    let cluster = TestCluster::builder(1)
        .set("endpoints.studio.url", &url)
        .set("endpoints.studio.private", true)
        .set("endpoints.studio.secret", SECRET)
        .set("endpoints.studio.events", "player.erased");
    let cluster = cluster.start().await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    for _ in 0..2 {
        command(&cluster, 0, &format!("player erase {}", ana.player())).await;
    }
    eventually("the webhook is delivered", async || {
        !studio.heard("/game").is_empty() && jobs(&cluster, "state=waiting").await.is_empty()
    })
    .await;
    let [(_, told)] = &studio.heard("/game")[..] else {
        panic!("{:?}", studio.heard("/game"))
    };
    assert_eq!(
        json!([told["type"], told["data"]["player"], told["data"]["cause"]]),
        json!(["player.erased", ana.player(), "operator"])
    );
}

const GREEDY: &str = r#"
export const leaderboards = { wins: { keep: "sum", period: "day" } };
export const schedules = { second: { cron: "* * * * * *", job: "tick" }, daily: { cron: "0 0 * * *", job: "close", missed: "all" } };
Object.assign(functions, {
  post: async (ctx) => (await ctx.http("studio", { method: "POST", path: "/length" })).body,
  broken() { throw new Error("broken"); },
});
Object.assign(jobs, {
  twice(ctx) { ctx.commit.job("twice").job("twice"); },
  async close(ctx) {
    const { until } = await ctx.leaderboard("wins").top({ period: -1 });
    ctx.commit.add(null, until === ctx.due ? "closed" : "another day", 1);
  },
});
"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_receiver_can_stop_or_delay_a_webhook_and_failures_are_counted_by_their_source() {
    let (studio, url) = Studio::start().await;
    let cluster = TestCluster::builder(1)
        .set("jobs.retry_after", "20ms")
        .set("endpoints.studio.url", &url)
        .set("endpoints.studio.private", true)
        .set("endpoints.studio.secret", SECRET);
    let cluster = cluster.start().await;
    publish(&cluster, &format!("{SCRIPT}{GREEDY}")).await;
    let (ana, ops) = (cluster.node(0).guest(Encoding::Json).await, cluster.ops(0));
    let webhooks = ["/gone", "/busy"].map(|path| json!(["webhook", "studio", "a", null, {"path": path}]));
    call(&ana, "enqueue", json!(webhooks)).await;
    let waiting = until("both were tried", async || {
        let mut all = jobs(&cluster, "target=studio").await;
        all.retain(|job| job["state"] != "running" && job["error"].is_string());
        let waiting = all.iter().find(|job| job["state"] == "waiting").cloned();
        waiting.filter(|_| all.len() == 2)
    })
    .await;
    let wait_ms = waiting["next_at"].as_u64().unwrap() - waiting["created_at"].as_u64().unwrap();
    assert!(wait_ms >= 3_600_000, "{waiting}");
    assert_eq!(jobs(&cluster, "state=failed").await[0]["path"], "/gone");
    assert_eq!(
        ["/game/gone", "/game/busy"].map(|path| studio.heard(path).len()),
        [1, 1]
    );
    assert_eq!(call(&ana, "post", Value::Null).await, r#"Some("0")"#);

    let broken = json!({"module": "shop", "function": "broken"});
    ana.ask("function.call", broken).await.unwrap_err();
    for sample in [
        "rookery_function_failures_total{module=\"shop\"}",
        "rookery_webhook_attempts_total{endpoint=\"studio\",outcome=\"retried\"}",
    ] {
        assert_eq!(ops.metric(sample).await, Some(1.0), "{sample}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_that_enqueues_two_of_itself_stops_growing_and_players_still_enqueue() {
    let cluster = TestCluster::builder(1)
        .set("jobs.waiting_max", 30)
        .set("jobs.retry_after", "20ms");
    let cluster = cluster.start().await;
    publish(&cluster, &format!("{SCRIPT}{GREEDY}")).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    call(&ana, "enqueue", json!([["job", "twice"]])).await;
    eventually("many attempts were put off", async || {
        cluster.ops(0).metric("rookery_jobs_held_total").await > Some(150.0)
    })
    .await;
    // Each of the eight that run at a time may have been admitted just before a count.
    let waiting = jobs(&cluster, "target=twice&limit=100").await;
    assert!(waiting.len() <= 30 + 2 + 8 * 2, "{}", waiting.len());
    call(
        &ana,
        "enqueue",
        json!([["job", "twice"], ["job", "twice"], ["job", "pay", "gold"]]),
    )
    .await;
    eventually("another job is done", async || {
        call(&ana, "counters", Value::Null).await["gold"] == 1
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_schedule_that_is_ahead_goes_on_and_late_closings_read_their_own_periods() {
    let cluster = TestCluster::builder(1).postgres().start().await;
    publish(&cluster, &format!("{SCRIPT}{GREEDY}")).await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let counters = async || call(&ana, "counters", Value::Null).await;
    eventually("the schedules run", async || counters().await != json!({})).await;

    // As after a clock that was a day ahead, and as after an outage of three days.
    let shift =
        "update schedules set done_until = done_until + 86400000::bigint * case name when 'second' then 1 else -3 end";
    let database = sqlx::PgPool::connect(cluster.store_url()).await.unwrap();
    sqlx::query(shift).execute(&database).await.unwrap();
    let shifted_ms = (now_s() + 1) * 1_000;
    let counted = until(
        "a later second has had its job, and three days are closed",
        async || {
            let counters = counters().await;
            let names = counters.as_object().unwrap().keys();
            let has_ticked = names
                .filter_map(|name| name.parse::<u64>().ok())
                .any(|due_ms| due_ms > shifted_ms);
            (has_ticked && counters["closed"].as_u64() >= Some(3)).then_some(counters)
        },
    )
    .await;
    assert_eq!(counted["another day"], Value::Null);
    assert!(cluster.node(0).log().contains("a schedule was ahead"));
}
