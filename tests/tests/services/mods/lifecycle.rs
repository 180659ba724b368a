//! A mod from its first deploy to its erasure, as its modder, its players and the operator see it.

use rookery_tests::harness::placed::move_to;
use rookery_tests::harness::{SqlConnection, bundled, eventually, until};

use super::*;
use crate::services::releases::project::plain;

async fn listed(player: &Client) -> Value {
    player.ask("module.list", json!({})).await.unwrap()["modules"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_modder_deploys_finds_a_mistake_upgrades_and_removes_and_the_game_stays_as_it_is() {
    live_through(builder(2)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_mod_lives_the_same_on_postgres() {
    live_through(builder(2).postgres()).await;
}

async fn live_through(builder: Builder) {
    let cluster = builder.set("limits.modules", 1).start().await;
    cluster.publish("echo").await;
    puppet(
        &cluster,
        "first",
        r#"title: "<b>Flags</b>", author: "Ána", description: "Two teams.""#,
    )
    .await;
    let ana = Modder::add(&cluster, "ana").await;
    let own = async |words: &str| {
        said(
            &cluster,
            &Vec::from_iter(words.split(' ').chain(["--token", &ana.token])),
        )
        .await
    };
    assert!(
        own("deploy first.wasm --force")
            .await
            .starts_with("ana.game 1.0.0 is live")
    );
    assert_eq!(cluster.ops(0).get("/v1/releases").await.1["releases"], json!([]));
    assert_eq!(cluster.ops(0).get("/v1/operators").await.1["operators"], json!([]));
    assert_eq!(
        cluster.ops(0).get("/v1/modules").await.1["modules"]
            .as_array()
            .unwrap()
            .len(),
        1
    );
    assert_eq!(
        cluster.ops(1).metric("rookery_mods_loaded").await,
        Some(0.0),
        "it is compiled where it is needed"
    );

    let seated = Seated::in_new(&cluster, 1, json!({"module": "ana.game"})).await;
    let lobby = cluster.node(0).guest(Encoding::MsgPack).await;
    let entry = json!({
        "module": "ana.game", "modder": "ana", "version": "1.0.0", "title": "<b>Flags</b>", "author": "Ána", "description": "Two teams.", "players": 1,
    });
    eventually("the list counts the player", async || {
        listed(&lobby).await == json!([entry])
    })
    .await;
    seated.tell(json!("throw")).await;
    let failed = seated
        .player
        .ask("function.call", json!({"module": "ana.game", "function": "fail"}))
        .await;
    assert_eq!(failed.unwrap_err().code, "function.failed");
    let log = until("both mistakes are in the log", async || {
        Some(own("mod logs").await).filter(|log| log.contains("planted in a match"))
    })
    .await;
    assert!(
        log.contains("planted in a function") && log.contains("first.js:"),
        "{log}"
    );
    let status = own("mod status").await;
    assert!(
        status.contains(&seated.id) && status.contains("1 × exception"),
        "{status}"
    );
    assert_eq!(cluster.node(1).log_lines("planted"), [""; 0]);
    let metrics = cluster.ops(1).metrics().await;
    assert!(metrics.contains("module=\"(mod)\"") && !metrics.contains("ana.game"));

    let due = async || {
        call(&seated.player, "ana.game", json!([["counter", null, "due"]]))
            .await
            .unwrap()
    };
    eventually("its schedule runs while it is played", async || due().await != 0).await;
    move_to(&cluster, &seated.id, 0).await;
    let ticks = seated.obey(json!("ticks")).await.as_u64().unwrap();
    puppet(&cluster, "second", r#"version: "2.0.0""#).await;
    assert!(
        own("deploy second.wasm --force --upgrade")
            .await
            .contains("upgraded: 1")
    );
    assert!(seated.obey(json!("ticks")).await.as_u64().unwrap() >= ticks);
    assert_eq!(ana.ops.get("/v1/mod").await.1["matches"][0]["version"], "2.0.0");

    // A new token is the same modder, and the old one is nobody.
    said(&cluster, &["operator", "remove", "ana"]).await;
    eventually("the token is revoked", async || {
        cluster.ops(1).with_token(&ana.token).get("/v1/mod").await.0 == 401
    })
    .await;
    assert!(
        !run(&cluster, &["operator", "add", "ana", "--class", "view"])
            .await
            .status
            .success()
    );
    let again = Modder::add(&cluster, "ana").await;
    let own = async |words: &str| {
        said(
            &cluster,
            &Vec::from_iter(words.split(' ').chain(["--token", &again.token])),
        )
        .await
    };

    seated
        .obey(json!([
            ["commit"],
            ["put", null, "bag", "k", "kept"],
            ["submit", "wins", seated.player.player(), 3]
        ]))
        .await;
    own("mod remove game").await;
    seated.player.push_of("match.ended").await;
    assert_eq!(listed(&lobby).await, json!([]));
    assert_eq!(
        lobby.create_with(json!({"module": "ana.game"})).await.unwrap_err().code,
        "module.not_found"
    );
    let stored = async || {
        call(&lobby, "ana.game", json!([["storage", "bag"], ["get", "k"]]))
            .await
            .unwrap()
    };
    own("module publish first.wasm").await;
    assert_eq!(stored().await["value"], "kept");

    said(&cluster, &["mod", "erase", "ana"]).await;
    assert_eq!(
        cluster.ops(0).get("/v1/records?module=ana.game").await.1["records"],
        json!([])
    );
    assert_eq!(
        cluster.ops(0).get("/v1/leaderboards").await.1["leaderboards"],
        json!([])
    );
    own("module publish first.wasm").await;
    assert_eq!(stored().await, Value::Null);
    let earlier = json!([["commit"], ["add", seated.player.player(), "gold", 1]]);
    assert!(
        call(&lobby, "ana.game", earlier).await.is_err(),
        "it has forgotten who had joined it"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_approves_and_suspends_and_a_suspension_ends_matches_and_jobs_on_every_node() {
    let cluster = builder(2).set("mods.approval", true).start().await;
    let component = puppet(&cluster, "first", "").await;
    let (ana, _ben) = (
        Modder::with_mod(&cluster, "ana", &component).await,
        Modder::with_mod(&cluster, "ben", &component).await,
    );
    let lobby = cluster.node(0).guest(Encoding::Json).await;
    assert_eq!(listed(&lobby).await, json!([]));
    for name in ["ana.game", "ben.game"] {
        said(&cluster, &["mod", "approve", name]).await;
    }
    let first = lobby.ask("module.list", json!({"limit": 1})).await.unwrap();
    let rest = lobby
        .ask("module.list", json!({"cursor": first["cursor"]}))
        .await
        .unwrap();
    assert_eq!(
        json!([
            first["modules"][0]["module"],
            rest["modules"][0]["module"],
            rest["cursor"]
        ]),
        json!(["ana.game", "ben.game", null])
    );
    ana.publish(&puppet(&cluster, "second", r#"title: "Something else""#).await)
        .await;
    assert_eq!(
        listed(&lobby).await.as_array().unwrap().len(),
        1,
        "other texts need another approval"
    );

    let (busy, spared) = (
        Seated::in_new(&cluster, 1, json!({"module": "ana.game"})).await,
        Seated::in_new(&cluster, 1, json!({"module": "ben.game"})).await,
    );
    busy.obey(json!([["commit"], ["job", "count", "later", {"afterMs": 3_600_000}]]))
        .await;
    busy.obey(json!({"busy": "cpu"})).await;
    said(&cluster, &["mod", "suspend", "ana", "--reason", "it loops"]).await;
    busy.player.push_of("match.ended").await;
    // A node that has not heard of the suspension yet can still enqueue a schedule's job, which is then refused.
    eventually("no job of the mod waits", async || {
        let (status, jobs) = cluster.ops(0).get("/v1/jobs?state=waiting").await;
        status == 200 && !jobs.to_string().contains("ana.game")
    })
    .await;
    let refusal = busy
        .player
        .create_with(json!({"module": "ana.game"}))
        .await
        .unwrap_err();
    assert_eq!(
        (&*refusal.code, &refusal.details["reason"]),
        ("module.not_found", &json!("suspended"))
    );
    assert!(
        call(&busy.player, "ana.game", json!([["counters", null]]))
            .await
            .is_err()
    );
    let (status, refusal) = ana.publish(&component).await;
    assert!(
        status == 403 && refusal["message"].as_str().unwrap().ends_with("it loops"),
        "{refusal}"
    );
    assert!(spared.obey(json!("ticks")).await.is_u64());
    said(&cluster, &["mod", "resume", "ana"]).await;
    lobby.create("ana.game").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_public_port_needs_its_key_tls_and_a_modders_token_and_signed_servers_run_no_mods_unasked() {
    let dir = tempfile::tempdir().unwrap();
    let made = Command::new(rookery_binary())
        .current_dir(&dir)
        .args(["module", "keygen"])
        .output()
        .unwrap();
    let cluster = builder(2)
        .set_on(0, "mods.public", true)
        .set_on(0, "releases.public", true)
        .set("listen.trusted_proxies", "127.0.0.1")
        .set_on(1, "modules.keys", String::from_utf8(made.stdout).unwrap().trim())
        .start()
        .await;
    let ana = Modder::with_mod(&cluster, "ana", bundled("echo")).await;
    let release = said(&cluster, &["operator", "add", "ci", "--class", "release"]).await;
    let bearer = |token: &str| format!("x-forwarded-proto: https\r\nauthorization: Bearer {}\r\n", token.trim());
    let [open, closed] = [0, 1].map(|node| cluster.node(node).client_address());
    for (address, line, headers, status) in [
        (open, "GET /v1/mod", bearer(&ana.token), 200),
        (closed, "GET /v1/mod", bearer(&ana.token), 404),
        (open, "GET /v1/mod", bearer(&ana.token).replace("https", "http"), 403),
        (open, "GET /v1/mod", bearer(&release), 401),
        (open, "GET /v1/releases", bearer(&ana.token), 401),
        (open, "GET /v1/mods", bearer(&ana.token), 404),
    ] {
        assert_eq!(plain(address, line, &headers, b"").await, status, "{line} {headers}");
    }
    let (_, refusal) = cluster
        .ops(1)
        .with_token(&ana.token)
        .put("/v1/mod/modules", bundled("echo"))
        .await;
    assert_eq!(refusal["code"], "module.unsigned");
    let player = cluster.node(1).guest(Encoding::Json).await;
    assert_eq!(
        player
            .create_with(json!({"module": "ana.echo"}))
            .await
            .unwrap_err()
            .code,
        "module.unsigned"
    );
    assert_eq!(listed(&player).await, json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mod_that_does_not_fit_the_game_is_refused_with_the_field() {
    let cluster = builder(1).set("mods.base", "base").start().await;
    let build = async |name: &str, fields: &str, more: &str| {
        let script = format!(
            "import {{ t }} from 'rookery';\nexport default class {{ static manifest = {{ name: '{name}', extra: {{ {more} }} }};\n\
             static schema = t.struct({{ {fields} }}); state = {{ score: 0, round: 0 }}; }}"
        );
        std::fs::write(cluster.dir().join("match.js"), script).unwrap();
        said(&cluster, &["build", "match.js", "--out", "built.wasm"]).await;
        std::fs::read(cluster.dir().join("built.wasm")).unwrap()
    };
    cluster
        .ops(0)
        .publish(&build("base", "score: t.int(), round: t.int()", "hidden: 'of the studio'").await)
        .await;
    let ana = Modder::with_mod(
        &cluster,
        "ana",
        &build("fits", "score: t.int(), round: t.int()", "").await,
    )
    .await;
    let (status, refusal) = ana
        .publish(&build("misfit", "round: t.int()", r#"title: "a\u202eb""#).await)
        .await;
    let reason = refusal["details"]["reason"].as_str().unwrap();
    assert!(
        status == 400 && reason.contains("score") && reason.contains("`title` is one line"),
        "{refusal}"
    );
    let base = ana.ops.get("/v1/mod").await.1["base"].to_string();
    assert!(base.contains("score") && !base.contains("of the studio"), "{base}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_series_of_a_removed_module_go_and_come_back_with_it() {
    let cluster = builder(1).start().await;
    let (ops, player) = (cluster.ops(0), cluster.node(0).guest(Encoding::Json).await);
    for _ in 0..2 {
        let (digest, id) = (cluster.publish("echo").await, player.create("echo").await);
        player.join(&id).await.unwrap();
        eventually("its events are counted", async || {
            ops.metric("rookery_match_events_total{module=\"echo\"}").await > Some(0.0)
        })
        .await;
        ops.post(&format!("/v1/matches/{id}/end"), json!({})).await;
        eventually("it is removed", async || {
            ops.delete(&format!("/v1/modules/echo@{digest}")).await.0 == 200
        })
        .await;
        eventually("its series are gone", async || {
            !ops.metrics().await.contains("module=\"echo\"")
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_mod_of_arena_fits_it() {
    let cluster = builder(1).set("mods.base", "game").start().await;
    said(&cluster, &["new", "game", "--lang", "ts", "--template", "arena"]).await;
    said(&cluster, &["deploy", "game", "--no-page"]).await;
    let token = Modder::add(&cluster, "ana").await.token;
    said(&cluster, &["new", "ctf", "--mod", "--lang", "ts", "--token", &token]).await;
    let deployed = said(&cluster, &["deploy", "ctf", "--token", &token]).await;
    assert!(deployed.contains("ana.ctf"), "{deployed}");
    let readme = std::fs::read_to_string(cluster.dir().join("ctf/README.md")).unwrap();
    assert!(readme.contains("from 0 to 2604"), "{readme}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_version_that_a_failover_loses_is_written_again_only_if_its_mod_is_still_known() {
    let cluster = builder(1).postgres().start().await;
    let (first, second) = (
        puppet(&cluster, "first", "").await,
        puppet(&cluster, "second", r#"version: "2.0.0""#).await,
    );
    let ana = Modder::with_mod(&cluster, "ana", &first).await;
    let behind = cluster.snapshot().await;
    assert_eq!(ana.publish(&second).await.0, 200);
    Modder::with_mod(&cluster, "ben", &first).await;
    let kept = Seated::in_new(&cluster, 0, json!({"module": "ana.game"})).await;
    let ended = Seated::in_new(&cluster, 0, json!({"module": "ben.game"})).await;
    cluster.fail_over_to(behind).await;

    ended.player.push_of("match.ended").await;
    let count = async |sql: &str| SqlConnection::open(cluster.store_url()).await.number(sql).await;
    let whole = format!(
        "select count(*) from matches join modules using (digest) where id = '{}'",
        kept.id
    );
    eventually("the match has its version", async || count(&whole).await == 1).await;
    assert_eq!(count("select count(*) from modules").await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_agrees_with_an_upgrade_a_fix_clears_trouble_and_a_suspension_returns_when_its_matches_are_over() {
    let cluster = builder(2).set("mods.quotas.publishes", 1_000).start().await;
    let versions = [
        puppet(&cluster, "first", "").await,
        puppet(&cluster, "fixed", r#"title: "Fixed""#).await,
    ];
    let ana = Modder::add(&cluster, "ana").await;
    let publish = async |no: usize| {
        let (status, published) = ana
            .ops
            .put("/v1/mod/modules?upgrade=true", versions[no % 2].clone())
            .await;
        assert_eq!((status, &published["not_upgraded"]), (200, &json!([])), "{published}");
        (published, ana.ops.get("/v1/mod").await.1)
    };
    publish(0).await;
    let seated = Seated::in_new(&cluster, 0, json!({"module": "ana.game"})).await;
    move_to(&cluster, &seated.id, 0).await;
    seated.tell(json!("throw")).await;
    eventually("it has trouble", async || {
        ana.ops.get("/v1/mod").await.1["trouble"] != json!([])
    })
    .await;
    for no in 1..rookery_features::scaled(3, 40) {
        let (published, read) = publish(no).await;
        assert_eq!(read["matches"][0]["digest"], published["digest"]);
        assert_eq!(read["trouble"], json!([]));
    }
    move_to(&cluster, &seated.id, 1).await;
    said(&cluster, &["mod", "suspend", "ana"]).await;
    assert_eq!(cluster.ops(0).match_view(&seated.id).await["status"], "ended");
}
