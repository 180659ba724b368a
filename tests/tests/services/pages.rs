//! Tests that every node serves the web pages of game releases, through deploys, rollbacks, kills, a damaged cache and a database outage.

mod site;

use std::cell::{Cell, RefCell};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use ring::rand::{SecureRandom, SystemRandom};
use rookery_features::scaled;
use rookery_test_proxy::Trouble;
use rookery_tests::harness::placed::{create_on, metric_becomes, output, seated};
use rookery_tests::harness::{NodeProcess, TestCluster, eventually, ledger};
use serde_json::json;

use self::site::{Answer, OPENS, Site, files_of, get, try_get};

const PAGE: &str = "--page page";
const FETCHED: &str = "rookery_page_fetched_bytes_total";
const CACHED: &str = "rookery_page_cache_bytes";

fn noise(len: usize) -> Vec<u8> {
    let mut bytes = vec![0; len];
    SystemRandom::new().fill(&mut bytes).unwrap();
    bytes
}

async fn has_its_files(node: &NodeProcess, page: &Answer) {
    let version = page.said().1;
    for file in files_of(version) {
        assert_eq!(get(node, &file, &page.cookie()).await.said(), (200, version), "{file}");
    }
}

fn peak_memory(cluster: &TestCluster) -> Vec<String> {
    let of = |node: &NodeProcess| {
        let status = std::fs::read_to_string(format!("/proc/{}/status", node.pid())).ok()?;
        Some(
            status
                .lines()
                .find_map(|line| line.strip_prefix("VmHWM:"))?
                .trim()
                .to_owned(),
        )
    };
    cluster.nodes().iter().filter_map(of).collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn open_pages_keep_their_files_through_deploys_rollbacks_and_a_killed_node() {
    const GAME: &str = "game.wasm --page page";
    let (mut cluster, site) = (TestCluster::builder(3).postgres().start().await, Site::new());
    site.write("game.wasm", ledger());
    site.write_version(0);
    site.deploy(cluster.node(0), GAME).await;
    let mut players = Vec::new();
    for index in 0..scaled(2, 20) {
        let id = create_on(&cluster, "ledger", index % 3).await;
        players.push((seated(&cluster, (index + 1) % 2, &id).await, id));
    }
    let addresses = |cluster: &TestCluster| {
        cluster
            .nodes()
            .iter()
            .map(NodeProcess::client_address)
            .collect::<Vec<_>>()
    };
    let (nodes, requests, is_over) = (RefCell::new(addresses(&cluster)), Cell::new(0), Cell::new(false));
    // A load balancer without affinity, which tries the next node where the killed one does not answer.
    let balanced = async |path: &str, header: &str| loop {
        let index = requests.replace(requests.get() + 1) % 3;
        let address = nodes.borrow()[index];
        match try_get(address, path, header).await {
            Ok(answer) => return answer,
            Err(error) => assert_eq!(index, 2, "{error}"),
        }
    };
    let visitors = join_all((0..scaled(2, 8)).map(async |_| {
        while !is_over.get() {
            let page = balanced("/", OPENS).await;
            let ((status, version), cookie) = (page.said(), page.cookie());
            assert_eq!(status, 200);
            for (file, header) in files_of(version).iter().zip(["", "", &cookie]) {
                assert_eq!(balanced(file, header).await.said(), (200, version), "{file}");
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }));
    let playing = join_all(players.iter().map(async |(player, id)| {
        for n in (1..).take_while(|_| !is_over.get()) {
            player.send(id, n, json!({"add": 1})).await;
            output(player, id, |data| data["sum"] == n).await;
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }));
    let author = async {
        let (rounds, began, mut open, mut standing) = (scaled(2, 50), Instant::now(), Vec::new(), 0);
        for version in 1..=rounds {
            site.write_version(version);
            // A custom section makes another version of the module.
            site.write("game.wasm", [ledger(), &[0, 3, 1, b'v', (version / 10) as u8]].concat());
            if version == rounds / 2 {
                site.write("page/large.bin", noise(12 << 20));
                let ops = cluster.ops(0);
                let stored = async || ops.get("/v1/releases").await.1["stored_bytes"].as_u64().unwrap();
                let before = stored().await;
                let mut command = site.command(cluster.node(2), GAME).spawn().unwrap();
                eventually("the upload has begun", async || stored().await > before).await;
                cluster.node_mut(2).kill();
                command.kill().await.unwrap();
                site.deploy(cluster.node(0), GAME).await;
                cluster.restart(2).await;
                cluster.settled().await;
                nodes.replace(addresses(&cluster));
            }
            // Every round is rolled back, and every other one is then deployed again.
            let steps = [(GAME, version), ("--rollback", standing), (GAME, version)];
            for (step, (options, active)) in steps.into_iter().enumerate().take(2 + version % 2) {
                site.deploy(cluster.node((version + step) % 3), options).await;
                for node in cluster.nodes() {
                    assert_eq!(get(node, "/", OPENS).await.said(), (200, &*active.to_string()));
                }
                open.push(balanced("/", OPENS).await);
                standing = active;
            }
            for (index, page) in open.iter().enumerate() {
                has_its_files(cluster.node((version + index) % 3), page).await;
            }
        }
        is_over.set(true);
        println!(
            "{} activations and {} requests of visitors in {:.1?}",
            open.len(),
            requests.get(),
            began.elapsed()
        );
    };
    tokio::join!(visitors, playing, author);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_large_page_is_sent_once_and_each_node_reads_it_once() {
    let (cluster, site) = (TestCluster::builder(scaled(2, 3)).postgres().start().await, Site::new());
    let (files, large) = scaled((100, 3_000_000), (5_000, 50_030_000));
    let path = |index: usize| format!("/art/{}/{index}.bin", index % 50);
    let len = |index: usize| if index == 0 { large } else { 30_000 };
    let content = |index: usize| std::fs::read(site.page().join(&path(index)[1..])).unwrap();
    for index in 0..files {
        site.write(&format!("page{}", path(index)), noise(len(index)));
    }
    site.write("page/index.html", "");
    println!("peak memory at first: {:?}", peak_memory(&cluster));
    let (total, began) = ((0..files).map(len).sum::<usize>(), Instant::now());
    let first = site.deploy(cluster.node(0), PAGE).await;
    println!("{total} bytes: {} sent in {:.1?}", first["sent_bytes"], began.elapsed());
    for node in cluster.nodes() {
        let fetch = async |index| assert!(get(node, &path(index), "").await.body == content(index), "{index}");
        stream::iter([0; 3].into_iter().chain(0..files))
            .for_each_concurrent(8, fetch)
            .await;
        assert_eq!(node.ops().metric(FETCHED).await, Some(total as f64));
    }
    println!("served by all nodes after {:.1?}", began.elapsed());

    site.write(&format!("page{}", path(7)), noise(1_000));
    let began = Instant::now();
    let second = site.deploy(cluster.node(1), PAGE).await;
    println!(
        "then {} sent in {:.1?}; peak memory: {:?}",
        second["sent_bytes"],
        began.elapsed(),
        peak_memory(&cluster)
    );
    assert!((1_000..2_000).contains(&second["sent_bytes"].as_u64().unwrap()));
    assert_eq!(get(cluster.node(0), &path(7), "").await.body, content(7));
    metric_becomes(&cluster, 0, FETCHED, (total + 1_000) as f64).await;
    let part = get(cluster.node(0), &path(0), "range: bytes=1048000-2100000").await;
    assert!(part.status == 206 && part.body == content(0)[1_048_000..=2_100_000]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_node_far_from_the_database_takes_a_release_and_serves_it() {
    let (mut cluster, site) = (TestCluster::builder(1).postgres().start().await, Site::new());
    let _proxy = cluster
        .restart_behind_proxy(0, Duration::from_millis(scaled(10, 50)))
        .await;
    site.write_version(1);
    for index in 0..scaled(50, 5_000) {
        site.write(&format!("page/art/{index}.bin"), noise(40_000));
    }
    let (node, began) = (cluster.node(0), Instant::now());
    site.deploy(node, PAGE).await;
    println!("deployed after {:.1?}", began.elapsed());
    has_its_files(node, &get(node, "/", OPENS).await).await;
    println!("served after {:.1?}", began.elapsed());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_is_served_as_a_folder_is_and_no_path_leaves_it() {
    let (mut cluster, site) = (TestCluster::start(1).await, Site::new());
    let node = cluster.node(0);
    assert!(get(node, "/", "").await.said().1.contains("nothing at this path"));
    assert!(get(node, "/", OPENS).await.said().1.contains("rookery deploy"));
    site.write_version(1);
    site.write("rookery.toml", "[node]\npage_fallback = 'index.html'");
    for file in ["rules/index.html", "Zoë 100%.txt", "mistake.txt", ".env"] {
        site.write(&format!("page/{file}"), file);
    }
    site.deploy(node, PAGE).await;
    let page = get(node, "/rooms/42", OPENS).await;
    assert_eq!((page.said(), page.header("rookery-page")), ((200, "1"), "1"));
    let again = get(node, "/", &format!("if-none-match: {}", page.header("etag"))).await;
    assert_eq!((again.status, again.cookie()), (304, page.cookie()));
    assert_eq!(get(node, "/rules?a", OPENS).await.header("location"), "./rules/?a");
    assert_eq!(get(node, "/Zo%C3%AB%20100%25.txt", "").await.status, 200);

    let data = cluster.dir().join(node.name());
    std::fs::write(data.join("secret"), "secret").unwrap();
    let exact = format!("/_release/{}", page.header("server-timing").rsplit('=').next().unwrap());
    let absolute = format!("/{}/secret", data.display());
    for path in [
        "/../secret",
        "/%2e%2e/secret",
        "/rules/..%2f..%2fsecret",
        "/..%5csecret",
        "/.env",
        "/a%00",
        "/%ff",
        &absolute,
    ] {
        for path in [path, &format!("{exact}{path}")] {
            let answer = get(node, path, "").await;
            assert_eq!(
                (answer.status, answer.header("cache-control")),
                (404, "no-store"),
                "{path}"
            );
        }
    }

    site.write_version(2);
    site.deploy(node, PAGE).await;
    assert_eq!(get(node, &format!("{exact}/level.json"), "").await.said(), (200, "1"));
    assert_eq!(get(node, "/mistake.txt", "").await.status, 200);
    assert_eq!(node.ops().delete("/v1/releases/1").await.0, 200);
    eventually("the file is gone", async || {
        get(node, "/mistake.txt", &page.cookie()).await.status == 404
    })
    .await;
    assert_eq!(get(node, "/level.json", &page.cookie()).await.said(), (200, "2"));
    eventually("it has left the disk", async || {
        data.join("pages").read_dir().unwrap().count() == 1
    })
    .await;

    site.write_version(3);
    cluster
        .node_mut(0)
        .next_life()
        .set("node.page_dir", site.page().display());
    cluster.restart(0).await;
    assert_eq!(get(cluster.node(0), "/", OPENS).await.said(), (200, "3"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cache_that_is_damaged_or_takes_no_writes_costs_no_page_a_file() {
    let (mut cluster, site, content) = (TestCluster::start(1).await, Site::new(), noise(3 << 20));
    let (cache, len) = (
        cluster.dir().join(cluster.node(0).name()).join("pages"),
        content.len() as f64,
    );
    std::fs::write(&cache, "not a folder").unwrap();
    site.write("page/index.html", "");
    site.write("page/game.pck", &content);
    site.deploy(cluster.node(0), PAGE).await;
    for _ in 0..3 {
        assert!(get(cluster.node(0), "/game.pck", "").await.body == content);
    }
    eventually("the log tells", async || {
        cluster.node(0).log().contains("cannot write the cache of pages")
    })
    .await;
    std::fs::remove_file(&cache).unwrap();
    metric_becomes(&cluster, 0, CACHED, len).await;
    assert_eq!(cluster.ops(0).metric(FETCHED).await, Some(len));

    // What a kill and a loss of power leave: a short file, and one of zeros.
    cluster.node_mut(0).kill();
    for (entry, len) in cache.read_dir().unwrap().zip([100, 1 << 20]) {
        std::fs::write(entry.unwrap().path(), vec![0; len]).unwrap();
    }
    cluster.restart(0).await;
    assert!(get(cluster.node(0), "/game.pck", "").await.body == content);
    assert_eq!(cluster.ops(0).metric(FETCHED).await, Some(f64::from(2 << 20)));
    assert_eq!(cluster.ops(0).metric("rookery_page_faults_total").await, Some(2.0));
    std::fs::remove_dir_all(&cache).unwrap();
    assert!(get(cluster.node(0), "/game.pck", "").await.body == content);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_node_without_its_database_serves_what_it_has_and_denies_nothing_newer() {
    let (mut cluster, site) = (TestCluster::builder(2).postgres().start().await, Site::new());
    let proxy = cluster.restart_behind_proxy(1, Duration::ZERO).await;
    let (healthy, cut_off) = (cluster.node(0), cluster.node(1));
    site.write_version(1);
    site.deploy(healthy, PAGE).await;
    metric_becomes(&cluster, 1, CACHED, 1.0).await;

    let (before, began) = (proxy.statements(), Instant::now());
    let ask = async |index| assert_eq!(get(cut_off, &format!("/missing-{index}"), "").await.status, 404);
    stream::iter(0..500).for_each_concurrent(100, ask).await;
    let statements = proxy.statements() - before;
    assert!(statements < 100 + 20 * began.elapsed().as_secs(), "{statements}");

    proxy.set(Some(Trouble::Closed));
    metric_becomes(&cluster, 1, "rookery_store_up", 0.0).await;
    let old = get(cut_off, "/", OPENS).await;
    site.write_version(2);
    site.deploy(healthy, PAGE).await;
    has_its_files(cut_off, &old).await;
    let new = get(healthy, "/", OPENS).await;
    for file in files_of("2") {
        assert_eq!(get(cut_off, &file, &new.cookie()).await.status, 503, "{file}");
    }
    proxy.set(None);
    eventually("it answers", async || {
        get(cut_off, "/level.json", &new.cookie()).await.status != 503
    })
    .await;
    has_its_files(cut_off, &new).await;
}
