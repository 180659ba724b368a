//! Tests of nodes whose advertised address is guessed or wrong, of applications that refuse a peer, and of the checks of `rookery doctor`.

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::Arc;

use rookery_gossip::{Examination, MemberState, Reach, examine};
use rookery_mesh_tests::Zone;

use crate::harness::{Node, NodeOptions, ONE, eventually, log, number, secret};

fn socket() -> (Option<Arc<UdpSocket>>, SocketAddr) {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let addr = socket.local_addr().unwrap();
    (Some(Arc::new(socket)), addr)
}

fn through(seed: SocketAddr) -> NodeOptions {
    NodeOptions {
        seeds: vec![seed.to_string()],
        ..NodeOptions::default()
    }
}

async fn all_talk(nodes: &[Node]) {
    for node in nodes {
        eventually(|| node.count(MemberState::Ready) == nodes.len()).await;
    }
    for node in nodes {
        for other in nodes.iter().filter(|other| other.name() != node.name()) {
            node.cluster.send(&other.name(), ONE, number(1)).unwrap();
        }
    }
    for node in nodes {
        eventually(|| node.inbox.count(ONE) == nodes.len() - 1).await;
        assert_eq!(node.cluster.stats().deaths_total, 0);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_that_all_guess_one_wrong_address_reach_each_other_on_both_connections() {
    let ((_hole, guess), (first, seed)) = (socket(), socket());
    let guessing = NodeOptions {
        advertise: Some(guess.to_string()),
        is_guess: true,
        ..through(seed)
    };
    let mut nodes = vec![
        Node::start(
            "n0",
            NodeOptions {
                socket: first,
                ..guessing.clone()
            },
        )
        .await,
    ];
    for name in ["n1", "n2", "n3"] {
        nodes.push(Node::start(name, guessing.clone()).await);
    }
    all_talk(&nodes).await;
    eventually(|| nodes[3].cluster.open_address(nodes[0].cluster.local()) == Some(seed)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_name_that_its_own_machine_resolves_wrongly_counts_as_the_peers_resolve_it() {
    let zone = Zone::default();
    // For the system, which a node asks about its own name, this is 127.0.0.1.
    zone.address("2130706433", Ipv4Addr::new(127, 0, 0, 2));
    let asking = NodeOptions {
        dns_server: Some(zone.serve().await),
        ..NodeOptions::default()
    };
    let n0 = Node::start("n0", asking.clone()).await;
    let own = UdpSocket::bind("127.0.0.2:0").unwrap();
    let joining = NodeOptions {
        seeds: vec![n0.addr()],
        ..asking
    };
    let named = NodeOptions {
        advertise: Some(format!("2130706433:{}", own.local_addr().unwrap().port())),
        socket: Some(Arc::new(own)),
        ..joining.clone()
    };
    all_talk(&[n0, Node::start("n1", named).await, Node::start("n2", joining).await]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_newcomer_hears_that_its_address_is_the_seeds_or_leads_nowhere() {
    let (n0, (_hole, nowhere)) = (Node::start("n0", NodeOptions::default()).await, socket());
    let seed: SocketAddr = n0.addr().parse().unwrap();
    for (name, advertise, cause) in [
        ("n1", Some(seed), "leads to node n0"),
        ("n2", Some(nowhere), "no answer"),
        ("n3", None, ""),
    ] {
        let options = NodeOptions {
            advertise: advertise.map(|addr| addr.to_string()),
            stays_joining: true,
            ..through(seed)
        };
        let newcomer = Node::start(name, options).await;
        eventually(|| newcomer.members().len() > 1).await;
        let reach = newcomer.cluster.reach();
        eventually(|| *reach.borrow() != Reach::Unknown).await;
        match reach.borrow().clone() {
            Reach::Unreached(why) => assert!(
                advertise.is_some() && why.contains(cause) && why.contains("advertise.peer"),
                "{why}"
            ),
            reach => assert_eq!((reach, advertise), (Reach::Reached, None)),
        }
        newcomer.cluster.leave().await;
    }
    assert_eq!(n0.cluster.stats().deaths_total, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_address_of_a_connected_node_does_not_replace_its_connection() {
    let everywhere = UdpSocket::bind("0.0.0.0:0").unwrap();
    let port = everywhere.local_addr().unwrap().port();
    let options = NodeOptions {
        socket: Some(Arc::new(everywhere)),
        advertise: Some(format!("127.0.0.1:{port}")),
        ..NodeOptions::default()
    };
    let n0 = Node::start("n0", options).await;
    let n1 = Node::start("n1", through(([127, 0, 0, 1], port).into())).await;
    eventually(|| n1.count(MemberState::Ready) == 2).await;
    let (name, other_address) = (n0.name(), format!("127.0.0.2:{port}"));
    let waiting = n1
        .cluster
        .request(&name, "never".into(), std::time::Duration::from_secs(3));
    let (waited, joined) = tokio::join!(waiting, n1.cluster.join_peer(&other_address));
    assert_eq!(
        (waited, joined.unwrap().node),
        (Err(rookery_gossip::RequestError::Deadline), name)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_peer_that_either_owner_turns_away_is_no_member_until_it_is_admitted() {
    for (acceptor, dialler, refuser) in [("a0", "d0", 0), ("a1", "d1", 1)] {
        let (own, seed) = socket();
        let options = [
            NodeOptions {
                socket: own,
                ..NodeOptions::default()
            },
            through(seed),
        ];
        let unwanted = options[refuser].unwanted.clone();
        let (by, whom) = [(acceptor, dialler), (dialler, acceptor)][refuser];
        unwanted.lock().unwrap().push(whom);
        let nodes = [
            Node::start(acceptor, options[0].clone()).await,
            Node::start(dialler, options[1].clone()).await,
        ];
        let why = format!("{by} does not want {whom}");
        let is_refused = || {
            let status = nodes[1].cluster.discovery_status();
            let address = status[0].addresses.first();
            address.is_some_and(|address| address.refused && address.last_error.as_ref().unwrap().contains(&why))
        };
        eventually(|| is_refused() && log().count(&why) >= 2).await;
        assert!(
            nodes
                .iter()
                .all(|node| node.members().len() == 1 && node.cluster.stats().refused_total.not_admitted > 0)
        );
        unwanted.lock().unwrap().clear();
        all_talk(&nodes).await;
        assert!(!is_refused());
        unwanted.lock().unwrap().push(whom);
        nodes[refuser].cluster.recheck(&whom.parse().unwrap());
        eventually(|| nodes.iter().all(|node| node.count(MemberState::Dead) == 1)).await;
    }
}

async fn examined(options: NodeOptions, own: (SocketAddr, Option<UdpSocket>)) -> Examination {
    examine(options.config("new", UdpSocket::bind("127.0.0.1:0").unwrap()), own)
        .await
        .unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_examination_names_each_cause_and_joins_nothing() {
    let (n0, (_hole, nowhere)) = (Node::start("n0", NodeOptions::default()).await, socket());
    let good = NodeOptions {
        is_guess: true,
        ..through(n0.addr().parse().unwrap())
    };
    let advertising = |addr: String| NodeOptions {
        advertise: Some(addr),
        is_guess: false,
        ..good.clone()
    };
    let seeded = |seed: &str| NodeOptions {
        seeds: vec![seed.to_owned()],
        ..good.clone()
    };
    let cases = [
        (good.clone(), None),
        (
            NodeOptions {
                secret: secret(2),
                ..good.clone()
            },
            Some("cluster.secret"),
        ),
        (
            NodeOptions {
                cluster_name: "other",
                ..good.clone()
            },
            Some("cluster.name"),
        ),
        (advertising(n0.addr()), Some("advertise.peer")),
        (advertising(nowhere.to_string()), Some("advertise.peer")),
        (seeded(&nowhere.to_string()), Some("UDP")),
        (seeded("[::1]:9"), Some("set listen.peer")),
        (
            NodeOptions {
                dns_server: Some(Zone::default().serve().await),
                ..seeded("misspelt.test:1")
            },
            Some("cluster.seeds"),
        ),
    ];
    for (options, key) in cases {
        let own = UdpSocket::bind("127.0.0.1:0").unwrap();
        let found = examined(options, (own.local_addr().unwrap(), Some(own))).await;
        assert_eq!(found.findings.len(), usize::from(key.is_some()), "{found:?}");
        assert!(
            found
                .findings
                .iter()
                .all(|finding| finding.remedy.contains(key.unwrap())),
            "{found:?}"
        );
    }
    // Nothing gets through to its port.
    let found = examined(good.clone(), (nowhere, None)).await;
    assert!(
        found.findings[0].remedy.contains("UDP") && found.peers[0].node == n0.name(),
        "{found:?}"
    );
    assert_eq!(n0.members(), ["n0"]);
    // The node runs, and goes on doing so.
    let running = Node::start("new", good.clone()).await;
    let found = examined(good, (running.addr().parse().unwrap(), None)).await;
    assert_eq!((found.findings, found.passed.len()), (vec![], 2));
    all_talk(&[n0, running]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn names_with_underscores_are_looked_up() {
    let (zone, n0) = (Zone::default(), Node::start("n0", NodeOptions::default()).await);
    let port = n0.addr().parse::<SocketAddr>().unwrap().port();
    zone.address("tasks.game_rookery", Ipv4Addr::LOCALHOST);
    zone.service("_peer._udp.game_rookery", "tasks.game_rookery", port);
    for (name, source) in [
        ("n1", format!("tasks.game_rookery:{port}")),
        ("n2", "_peer._udp.game_rookery".into()),
    ] {
        let options = NodeOptions {
            dns: vec![source],
            dns_server: Some(zone.serve().await),
            ..NodeOptions::default()
        };
        let node = Node::start(name, options).await;
        eventually(|| node.member("n0").is_some()).await;
    }
}
