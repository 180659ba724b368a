//! Tests that each quota refuses or throttles its modder, is named in the error, and does not affect the game's limits.

use rookery_tests::harness::{SqlConnection, bundled, eventually, until, witness};

use super::*;

async fn set(cluster: &TestCluster, quotas: &str) {
    said(cluster, &["mod", "set", "ana", "--quota", quotas]).await;
}

async fn is_told(modder: &Modder, quota: &str) {
    eventually(quota, async || {
        modder
            .log()
            .await
            .contains(&format!("ana has reached the quota `{quota}`"))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn publishing_is_bounded_in_mods_versions_size_count_and_time() {
    let cluster = builder(2).set_on(1, "mods.compile_timeout", "1ms").start().await;
    let ana = Modder::with_mod(&cluster, "ana", bundled("echo")).await;
    let refusal = async |component: &[u8]| {
        let (_, refusal) = ana.publish(component).await;
        format!(
            "{} {}",
            refusal["code"].as_str().unwrap_or("none"),
            refusal["details"]["quota"].as_str().unwrap_or("-")
        )
    };
    set(&cluster, "mods=2,versions=2").await;
    let player = cluster.node(0).guest(Encoding::Json).await;
    for version in 0..4 {
        assert_eq!(
            refusal(&witness("memory", version)).await,
            "none -",
            "versions without matches make room"
        );
        if version >= 2 {
            player.join(&player.create("ana.witness-memory").await).await.unwrap();
        }
    }
    assert_eq!(refusal(&witness("memory", 4)).await, "module.too_many versions");
    assert_eq!(refusal(bundled("duel")).await, "module.too_many mods");
    assert_eq!(refusal(b"no component").await, "module.invalid -");
    let (_, slow) = cluster
        .ops(1)
        .with_token(&ana.token)
        .put("/v1/mod/modules", bundled("echo"))
        .await;
    assert!(
        slow["details"]["reason"]
            .as_str()
            .unwrap()
            .contains("mods.compile_timeout"),
        "{slow}"
    );
    for (quota, component, refused) in [
        ("module_size=1KiB", bundled("echo"), "too_large module_size"),
        (
            "module_size=default,compile_time=1ms",
            bundled("ticker"),
            "rate_limited compile_time",
        ),
        ("publishes=1", bundled("echo"), "rate_limited publishes"),
    ] {
        set(&cluster, quota).await;
        assert_eq!(refusal(component).await, refused);
    }
    let output = run(&cluster, &["mod", "set", "ana", "--quota", "matches=many"]).await;
    assert!(String::from_utf8_lossy(&output.stderr).contains("matches: `many` is not a whole number"));
}

#[cfg(target_os = "linux")]
#[tokio::test(flavor = "multi_thread")]
async fn a_compiler_that_takes_too_much_memory_ends_alone() {
    let cluster = builder(1).set("mods.compile_memory", "1MiB").start().await;
    let (_, refusal) = Modder::add(&cluster, "ana").await.publish(bundled("arena")).await;
    assert!(
        refusal["details"]["reason"]
            .as_str()
            .unwrap()
            .contains("mods.compile_memory"),
        "{refusal}"
    );
    cluster.publish("arena").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn matches_data_jobs_and_time_are_bounded_and_count_against_no_limit_of_the_game() {
    let cluster = builder(1)
        .set("limits.matches", 2)
        .set("limits.created_per_player", 2)
        .start()
        .await;
    let component = puppet(&cluster, "game", "").await;
    cluster.ops(0).publish(&component).await;
    let (ana, _ben) = (
        Modder::with_mod(&cluster, "ana", &component).await,
        Modder::with_mod(&cluster, "ben", &component).await,
    );
    set(&cluster, "matches=2,stored=200KiB,jobs=3,operations=20,traffic=100KiB").await;
    let (first, good) = (
        Seated::in_new(&cluster, 0, json!({"module": "ana.game"})).await,
        Seated::in_new(&cluster, 0, json!({"module": "ben.game"})).await,
    );
    first.player.create("ana.game").await;
    let refusal = good
        .player
        .create_with(json!({"module": "ana.game"}))
        .await
        .unwrap_err();
    assert_eq!(
        (&*refusal.code, &refusal.details["quota"]),
        ("match.too_many", &json!("matches"))
    );
    eventually("the game has all its room", async || {
        first.player.create_with(json!({"module": "game"})).await.is_ok()
    })
    .await;

    let job = json!(["job", "count", "later", {"afterMs": 3_600_000}]);
    assert_eq!(first.obey(json!([["commit"], job, job, job, job])).await, "quota");
    let put = async |key: u32| {
        first
            .obey(json!([
                ["commit"],
                ["put", null, "bag", key.to_string(), "x".repeat(50_000)]
            ]))
            .await
    };
    for key in 0..3 {
        assert_eq!(put(key).await["repeat"], false);
    }
    assert_eq!(put(3).await.as_str().or(put(4).await.as_str()), Some("quota"));
    first
        .obey(json!([
            ["commit"],
            ["delete", null, "bag", "0"],
            ["delete", null, "bag", "1"]
        ]))
        .await;
    eventually("deleting has made room", async || put(5).await != "quota").await;
    for _ in 0..12 {
        first.obey(json!([["storage", "bag"], ["get", "2"]])).await;
        if ana.log().await.contains("`operations`") {
            break;
        }
    }
    for (busy, quota) in [("log", "log_lines"), ("traffic", "traffic")] {
        first.tell(json!({"busy": busy})).await;
        is_told(&ana, quota).await;
    }
    first.tell(json!({"busy": "cpu"})).await;
    // On a busy machine a mod does not get as much as the default quota.
    set(&cluster, "cpu=10ms").await;
    is_told(&ana, "cpu").await;
    for quota in ["matches", "stored", "jobs", "operations"] {
        is_told(&ana, quota).await;
    }
    let ticks = good.obey(json!("ticks")).await;
    eventually("the other mod goes on", async || {
        good.obey(json!("ticks")).await != ticks
    })
    .await;
    assert_eq!(cluster.node(0).log_lines("noise"), [""; 0]);
    assert!(
        cluster
            .ops(0)
            .metric("rookery_mod_quotas_reached_total{quota=\"cpu\"}")
            .await
            > Some(0.0)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_that_cause_each_other_do_not_outlast_the_quota() {
    let cluster = builder(1).start().await;
    let ana = Modder::with_mod(&cluster, "ana", &puppet(&cluster, "game", "maxPlayers: 200").await).await;
    let to = Seated::in_new(&cluster, 0, json!({"module": "ana.game"})).await;
    let from = Seated::in_new(&cluster, 0, json!({"module": "ana.game"})).await;
    from.tell(json!([["mail"], ["tell", 7, to.id, "chain"]])).await;
    eventually("the match is ended", async || {
        ana.log()
            .await
            .contains("the calls that follow from one event took more than 500 ms")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn the_repeat_of_a_write_that_was_applied_is_refused_by_no_quota() {
    let mut cluster = builder(1).postgres().set("matches.store_every", "1s").start().await;
    Modder::with_mod(&cluster, "ana", &puppet(&cluster, "game", "durability: 'stored'").await).await;
    said(&cluster, &["mod", "set", "ana", "--grant", "durability"]).await;
    let seated = Seated::in_new(&cluster, 0, json!({"module": "ana.game"})).await;
    let commit = |key| json!([["commit", key], ["put", null, "bag", key, "x".repeat(5_000)]]);
    assert_eq!(seated.obey(commit("first")).await["repeat"], false);

    // The match is saved while a write and a commit wait. It is restored from that save after both were applied.
    let mut database = SqlConnection::open(cluster.store_url()).await;
    let mut lock = SqlConnection::open(cluster.store_url()).await;
    lock.run("begin; lock table applied_effects").await;
    seated
        .tell(json!([["storage", "bag"], ["write", 7, "k", "y".repeat(5_000)]]))
        .await;
    seated.tell(commit("second")).await;
    let waiting = "select count(*) from journals where position('second'::bytea in bytes) > 0";
    eventually("both are saved", async || database.number(waiting).await == 1).await;
    database
        .run(
            "create function keep() returns trigger language plpgsql as 'begin return null; end';
             create trigger keep before insert or update on journals for each row execute function keep()",
        )
        .await;
    lock.run("create trigger keep before delete on applied_effects for each row execute function keep(); commit")
        .await;
    assert_eq!(seated.next(|data| data["ok"].is_object()).await["ok"]["repeat"], false);
    set(&cluster, "stored=1KiB").await;
    cluster.node_mut(0).kill();
    database.run("drop trigger keep on journals").await;
    cluster.restart(0).await;

    let player = cluster.node(0).guest(Encoding::Json).await;
    until("the match plays", async || player.join(&seated.id).await.ok()).await;
    let seated = Seated { player, ..seated };
    assert_eq!(seated.obey(commit("third")).await, "quota");
    let refused = cluster
        .ops(0)
        .metric(r#"rookery_commits_total{outcome="refused"}"#)
        .await;
    assert_eq!(refused, Some(1.0), "only the third is refused");
    assert_eq!(
        seated.obey(json!("errors")).await,
        json!([null]),
        "the answers to the write"
    );
    assert_eq!(seated.obey(commit("first")).await["repeat"], true);
}
