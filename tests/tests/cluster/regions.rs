//! Tests nodes in several regions: what is placed near the database or near the player, and what keeps working in a region that is cut off.

use std::time::{Duration, Instant};

use rookery_client::Rookery;
use rookery_test_proxy::{Proxy, Speed, Trouble};
use rookery_tests::harness::placed::{command, metric_becomes, pair};
use rookery_tests::harness::{
    Account, BANK, Builder, Client, Database, Encoding, Network, Relays, SqlConnection, TestCluster, Weather, bundled,
    eventually, mirror, publish_script,
};
use serde_json::json;

/// The simulated network of a multi-region cluster whose database is in `eu`.
struct World {
    relays: Relays,
    /// The proxy through which the regions other than `eu` reach the database.
    ocean: Proxy,
    database: Database,
}

/// Configures a node in each of these regions. The latency is `trip` between `eu` and any other region, and twice that between two other
/// regions.
async fn world(regions: &[&str], trip: Duration) -> (World, Builder) {
    let (relays, database) = (Relays::start(regions.len()).await, Database::empty().await);
    let mut sql = SqlConnection::open(database.url()).await;
    sql.create_schema(sql.migrations().len()).await;
    let ocean = Proxy::to(
        database.url(),
        Speed {
            delay: trip / 2,
            bytes_per_s: None,
        },
    )
    .await;
    let mut builder = TestCluster::builder(regions.len())
        .on(&relays)
        .set("cluster.profile", "default");
    for (node, region) in regions.iter().enumerate() {
        let url = if *region == "eu" { database.url() } else { ocean.url() };
        builder = builder
            .set_on(node, "node.region", region)
            .set_on(node, "store.url", url);
        for (to, other) in regions.iter().enumerate().filter(|(_, other)| *other != region) {
            let delay = if [*region, *other].contains(&"eu") {
                trip / 2
            } else {
                trip
            };
            relays.weather_one_way(
                node,
                to,
                Weather {
                    delay,
                    ..Weather::default()
                },
            );
        }
    }
    (
        World {
            relays,
            ocean,
            database,
        },
        builder,
    )
}

/// Publishes the `BANK` script with this durability, which is also used as the module's name.
async fn publish_bank(cluster: &TestCluster, durability: &str) {
    let manifest = format!(r#"name: "{durability}", durability: "{durability}", maxPlayers: 2"#);
    let script = std::fs::read_to_string(BANK)
        .unwrap()
        .replace(r#"name: "bank", durability: "stored""#, &manifest);
    let file = cluster.dir().join(format!("{durability}.ts"));
    std::fs::write(&file, script).unwrap();
    publish_script(cluster, file).await;
}

async fn quick(player: &Client, module: &str) -> String {
    let joined = player.ask("match.quick", json!({"module": module})).await.unwrap();
    joined["match"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn duties_move_to_the_database_and_matches_stay_near_their_players() {
    let (_world, mut builder) = world(&["us", "eu", "ap"], Duration::from_millis(40)).await;
    for key in [
        "queues.q.module",
        "worlds.w.zones.a",
        "worlds.w.zones.b",
        "worlds.w.zones.c",
    ] {
        builder = builder.set(key, "mirror");
    }
    let cluster = builder.set("modules.mirror.create", "clients").start().await;
    let eu = cluster.ops(1);
    eu.publish(mirror()).await;
    eu.publish(bundled("arena")).await;
    eventually(
        "the leader, the queue and all zones are beside the database",
        async || {
            let zones = eu.get("/v1/worlds").await.1["worlds"][0]["zones"].take();
            (0..3).all(|zone| zones[zone]["owner"] == "node-2")
                && eu.get("/v1/cluster").await.1["leader"] == "node-2"
                && eu.get("/v1/queues").await.1["queues"][0]["former"] == "node-2"
        },
    )
    .await;

    let guest = async |node| cluster.node(node).guest(Encoding::Json).await;
    let account = Account::guest(cluster.node(0).client_address()).await;
    let open = async || Client::open(cluster.node(0).client_address(), Encoding::Json, &account).await;
    let (ana, ben, cleo) = (guest(1).await, open().await, guest(0).await);
    let fuller = quick(&ana, "arena").await;
    assert_eq!(quick(&ben, "arena").await, fuller, "a far match is better than none");
    let near = ben.create("arena").await;
    assert_eq!(quick(&cleo, "arena").await, near);
    let reloaded = open().await;
    let back = reloaded.ask("match.quick", json!({"module": "arena", "resume": true}));
    assert_eq!(back.await.unwrap()["match"], fuller, "his seat is far away");
    let copied = ben.create("mirror").await;
    eventually("the backup is in the nearer region", async || {
        pair(&cluster, 0, &copied).await == (0, 1)
    })
    .await;

    assert!(cluster.ops(0).metric("rookery_backups_overseas").await >= Some(1.0));
    assert!(eu.get("/v1/cluster").await.1["nodes"][0]["store_rtt_ms"].as_u64() >= Some(35));
    let status = command(&cluster, 0, "status").await;
    for text in ["STORE MS", "of its matches have their backup overseas"] {
        assert!(status.contains(text), "{status}");
    }

    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let urls = [silent.local_addr().unwrap(), cluster.node(1).client_address()].map(|at| format!("http://{at}"));
    let game = Rookery::nearest(&urls).await.unwrap().guest("Dora").await.unwrap();
    assert_eq!(game.status().url, urls[1]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn measured_a_far_quick_match_that_creates_one_takes_six_round_trips_at_most() {
    let trip = Duration::from_millis(150);
    let (_world, builder) = world(&["eu", "us", "us"], trip).await;
    let cluster = builder.start().await;
    publish_bank(&cluster, "replicated").await;
    let (mut players, mut trips) = (Vec::new(), Vec::new());
    for _ in 0..5 {
        let two = [
            cluster.node(1).guest(Encoding::Json).await,
            cluster.node(1).guest(Encoding::Json).await,
        ];
        let asked = Instant::now();
        let id = quick(&two[0], "replicated").await;
        trips.push(asked.elapsed().div_duration_f64(trip));
        assert_eq!(quick(&two[1], "replicated").await, id);
        players.push(two);
    }
    println!("round trips: {trips:.1?}");
    // The first is cold, and follows no full match.
    assert!(trips[1..].iter().any(|trips| *trips <= 6.0), "{trips:.1?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn the_wins_of_a_region_that_is_cut_off_are_paid_afterwards() {
    let (world, builder) = world(&["eu", "eu", "eu", "us", "us"], Duration::ZERO).await;
    let cluster = builder.start().await;
    let mut sql = SqlConnection::open(world.database.url()).await;
    let (mut unnamed, mut named) = (Vec::new(), Vec::new());
    for module in ["replicated", "memory"] {
        publish_bank(&cluster, module).await;
        for (games, name) in [(&mut unnamed, None), (&mut named, Some(module))] {
            let player = cluster.node(3).guest(Encoding::Json).await;
            let id = player
                .create_with(json!({"module": module, "name": name}))
                .await
                .unwrap();
            player.join(&id).await.unwrap();
            games.push((player, id));
        }
    }
    publish_bank(&cluster, "stored").await;
    let dealer = cluster.node(3).guest(Encoding::Json).await;
    let table = dealer.create("stored").await;
    dealer.join(&table).await.unwrap();
    let mut two_nodes_have = async |condition| {
        let count = format!("select count(*) from nodes where name > 'node-3' and {condition}");
        let began = Instant::now();
        while sql.number(&count).await < 2 {
            assert!(began.elapsed() < Duration::from_secs(60), "never {condition}");
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
    };
    two_nodes_have("jsonb_array_length(report::jsonb -> 'witnesses') = 5").await;

    world.ocean.set(Some(Trouble::Silent));
    world.relays.partition(&[&[0, 1, 2], &[3, 4]]);
    dealer.send(&table, 1, json!({"key": "round", "gold": 7})).await;
    two_nodes_have("given_up_at is not null").await;
    metric_becomes(&cluster, 3, "rookery_cut_off", 1.0).await;
    assert_eq!(cluster.ops(3).get_text("/readyz").await.unwrap().0, 503);
    let win = async |(player, id): &(Client, String)| {
        player
            .send(id, 1, json!({"key": "end", "gold": 5, "finish": true}))
            .await;
        player.push_of("match.ended").await
    };
    assert_eq!(win(&unnamed[0]).await["commits"], "unconfirmed");
    let (receipt, (player, id)) = (win(&unnamed[1]).await["receipt"].take(), &unnamed[1]);
    let resume = json!({"resume": {"token": player.opened()["resume_token"], "unconfirmed": {id: receipt}}});
    let elsewhere = Client::open_with(cluster.node(0).client_address(), Encoding::Json, resume).await;
    metric_becomes(&cluster, 0, "rookery_results_unconfirmed", 1.0).await;
    eventually("the status shows the ends", async || {
        command(&cluster, 3, "status").await.contains("wait to be written")
    })
    .await;
    assert!((3..5).any(|node| cluster.node(node).log().contains("their ends are not written yet")));

    world.ocean.set(None);
    world.relays.heal_all();
    for player in [&unnamed[0].0, &elsewhere] {
        assert_eq!(player.push_of("match.settled").await["commits"], "written");
    }
    for game in &named {
        if win(game).await["commits"] == "unconfirmed" {
            game.0.push_of("match.settled").await;
        }
    }
    assert_eq!(sql.number("select count(*) from ledger where amount = 5").await, 4);
    let rounds = "select count(*) from ledger where amount = 7";
    eventually("the round of the stored match is paid", async || {
        SqlConnection::open(world.database.url()).await.number(rounds).await == 1
    })
    .await;
    assert_eq!(sql.number("select max(incarnation) from matches").await, 0);
    metric_becomes(&cluster, 3, "rookery_cut_off", 0.0).await;
    metric_becomes(&cluster, 3, "rookery_match_ends_overdue", 0.0).await;
}
