//! Public reads: `GET /v1/reads/NAME`.

use futures_util::future::join_all;
use rookery_tests::harness::{SqlConnection, eventually};
use ureq::http::{Request, Response};

use super::*;

const SCRIPT: &str = r#"
export const manifest = { name: "bank" };
const code = (asked) => asked.then(() => "done", (error) => error.code);
export const functions = {
  async top(ctx, query) {
    if (query.fault === "refuse") throw new Refusal("no such season");
    if (query.fault === "throw") throw new Error("a secret");
    if (query.fault === "commit") ctx.commit.add(null, "gold", 1);
    if (query.fault === "hidden commit") {
      // What a module sends that has no such check in its SDK.
      ctx.commit.close = () => ',"ops":[{"op":"add","owner":null,"name":"gold","amount":1}]';
      return 1;
    }
    if (query.fault === "outside") return [await code(ctx.http("studio")), await code(ctx.createMatch())];
    for (let turn = 0; turn < 10; turn++) await ctx.counter(null, "nothing");
    return { version: 1, query, caller: ctx.caller, player: ctx.player, gold: await ctx.counter(null, "gold"), run: Math.random() };
  },
  grant: (ctx, gold) => ctx.commit.add(null, "gold", gold),
};"#;

async fn request(
    cluster: &TestCluster,
    method: &'static str,
    path: &str,
    origin: Option<&'static str>,
) -> Response<String> {
    let url = format!("http://{}/v1/reads/{path}", cluster.node(0).client_address());
    let asked = tokio::task::spawn_blocking(move || {
        let agent = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .proxy(None)
            .build();
        let request = Request::builder().method(method).uri(url);
        let request = origin
            .into_iter()
            .fold(request, |request, origin| request.header("origin", origin));
        let answer = agent.new_agent().run(request.body(()).unwrap()).unwrap();
        answer.map(|mut body| body.read_to_string().unwrap())
    });
    asked.await.unwrap()
}

async fn get(cluster: &TestCluster, path: &str) -> (u16, Value) {
    let answer = request(cluster, "GET", path, None).await;
    (answer.status().as_u16(), serde_json::from_str(answer.body()).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_answers_anybody_from_one_run_and_changes_nothing() {
    let cluster = TestCluster::builder(1)
        .set("reads.top.module", "bank")
        .set("reads.top.cache", "1h")
        .set("reads.fresh.module", "bank")
        .set("reads.fresh.function", "top")
        .set("reads.fresh.cache", "0s")
        .set("reads.missing.module", "bank")
        .set("limits.reads", "100000/s burst 100000")
        .start()
        .await;
    assert_eq!(get(&cluster, "top").await.0, 503, "the module is not published");
    publish(&cluster, "bank", SCRIPT).await;
    eventually("the module is found", async || get(&cluster, "fresh").await.0 == 200).await;
    let runs = async || {
        cluster
            .ops(0)
            .metric(r#"rookery_public_reads_total{outcome="ran"}"#)
            .await
            .unwrap()
    };

    let (before, paths) = (runs().await, ["top?b=Zo%C3%AB+1&a=1", "top?a=0&a=1&b=Zo%c3%ab%201"]);
    let answers = join_all((0..12).map(|index| get(&cluster, paths[index % 2]))).await;
    let (status, first) = &answers[0];
    let query = json!({"a": "1", "b": "Zoë 1"});
    let expected = json!({"version": 1, "query": query, "caller": "read", "gold": 0, "run": first["run"]});
    assert_eq!((*status, first), (200, &expected));
    assert!(answers.iter().all(|answer| *answer == answers[0]), "{answers:?}");
    assert_eq!(runs().await, before + 1.0);

    for (path, status, code) in [
        ("top?fault=refuse", 400, "function.refused"),
        ("top?fault=throw", 500, "function.failed"),
        ("top?fault=commit", 500, "function.failed"),
        ("top?fault=hidden+commit", 500, "function.failed"),
        ("missing", 503, "unavailable"),
        ("grant", 404, "unknown_type"),
        (&format!("top?a={}", "x".repeat(2_047)), 414, "too_large"),
    ] {
        let (got, refusal) = get(&cluster, path).await;
        assert_eq!((got, &refusal["code"]), (status, &json!(code)), "{path}");
        assert!(!refusal.to_string().contains("secret"), "{refusal}");
    }
    assert_eq!(
        get(&cluster, "top?fault=refuse").await.1["details"]["reason"],
        "no such season"
    );
    assert_eq!(
        get(&cluster, "top?fault=hidden+commit").await.1["details"]["kind"],
        "bad_output"
    );
    assert_eq!(
        get(&cluster, "top?fault=outside").await.1,
        json!(["read_only", "read_only"])
    );
    let mut database = SqlConnection::open(cluster.store_url()).await;
    for table in ["commit_keys", "counters", "matches"] {
        assert_eq!(
            database.number(&format!("select count(*) from {table}")).await,
            0,
            "{table}"
        );
    }

    grant(&cluster, json!(5)).await;
    assert_eq!(get(&cluster, paths[0]).await.1["gold"], 0);
    assert_eq!(get(&cluster, "fresh").await.1["gold"], 5);

    let page = request(&cluster, "HEAD", "top", Some("https://example.net")).await;
    assert_eq!((page.status().as_u16(), &**page.body()), (200, ""));
    assert_eq!(page.headers()["cache-control"], "public, max-age=3600");
    assert_eq!(page.headers()["access-control-allow-origin"], "https://example.net");
    for (method, path, status) in [
        ("GET", "fresh", 200),
        ("GET", "top?fault=throw", 500),
        ("DELETE", "top", 405),
    ] {
        let answer = request(&cluster, method, path, None).await;
        assert_eq!(answer.status(), status);
        assert_eq!(answer.headers()["cache-control"], "no-store");
    }
    assert_eq!(request(&cluster, "GET", "top", None).await.headers()["vary"], "origin");

    publish(&cluster, "bank", &SCRIPT.replace("version: 1", "version: 2")).await;
    eventually("the new version answers", async || {
        get(&cluster, paths[0]).await.1["version"] == 2
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_that_reads_too_often_is_told_when_to_return() {
    let cluster = TestCluster::builder(1).set("limits.reads", "1/s burst 1").start().await;
    let answers = join_all((0..20).map(|_| request(&cluster, "GET", "top", None))).await;
    let refused = answers
        .iter()
        .find(|answer| answer.status() == 429)
        .expect("a read is refused");
    assert!(refused.body().contains("limits.reads") && refused.headers().contains_key("retry-after"));
}
