//! Runs the cluster and injects a plan's faults into it. Faults overlap, so a fault does not undo itself when it ends. Instead, each step
//! sets the nodes, the relays and the database connections to the combined effect of all active faults.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use futures_util::future::join_all;
use rookery_test_proxy::{Proxy, Speed};
use rookery_tests::harness::{Network, NodeSpec, Ops, PATIENCE, Relays};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::checker::DRAIN_DEADLINE_MS;
use super::errands::Errands;
use super::node::{Node, Place};
use super::plan::{Fault, Plan, Span, name};
use super::record::{Ms, Record, View, now_ms};
use super::tables::ZONES;

const STEP: Duration = Duration::from_millis(25);

/// A CPU-starved node runs during only one in this many steps of the director.
const STARVED_STEPS: u64 = 8;

/// A step that comes this late means that the test machine has stalled, and the nodes with it.
const STALL_MS: Ms = 1_000;

const ANSWER_WITHIN: Duration = Duration::from_secs(5);

pub(super) struct Director {
    nodes: Vec<Node>,
    lines: Vec<Proxy>,
    relays: Relays,
    cuts: BTreeSet<(usize, usize)>,
    closed_ports: Vec<bool>,
    /// Faults that have begun, each with its planned end.
    active: Vec<Span>,
    over: Vec<Span>,
    steps: u64,
    forgotten: BTreeSet<usize>,
    _dir: TempDir,
}

impl Director {
    /// Starts the nodes, and waits until each sees all of them ready.
    pub(super) async fn start(plan: &Plan, store_url: &str, logs: PathBuf) -> Self {
        let dir = tempfile::tempdir().expect("there is room for temporary files");
        let relays = Relays::start(plan.nodes).await;
        let (mut nodes, mut lines) = (Vec::new(), Vec::new());
        for index in 0..plan.nodes {
            let line = Proxy::to(store_url, Speed::default()).await;
            let others = (0..plan.nodes).filter(|other| *other != index);
            let seeds: Vec<String> = others.map(|other| relays.advertised(other).to_string()).collect();
            let mut spec = NodeSpec::new(&name(index), dir.path());
            spec.set("cluster.secret", "a secret that only this test cluster knows")
                .set("cluster.profile", plan.profile)
                .set("cluster.seeds", seeds.join(","))
                .set("listen.peer", relays.listen(index))
                .set("advertise.peer", relays.advertised(index))
                .set("store.url", line.url())
                .set("store.wait", "20s")
                .set("drain.deadline", format!("{DRAIN_DEADLINE_MS}ms"))
                .set("matches.empty_after", "1h")
                .set("limits.match_cpu", "20s");
            for (zone, module) in ZONES {
                spec.set(&format!("worlds.{zone}.zones.{zone}"), module)
                    .set(&format!("modules.{module}.create"), "clients");
            }
            nodes.push(Node::new(index, spec, dir.path(), &logs));
            lines.push(line);
        }
        let mut director = Self {
            nodes,
            lines,
            relays,
            cuts: BTreeSet::new(),
            closed_ports: vec![false; plan.nodes],
            active: Vec::new(),
            over: Vec::new(),
            steps: 0,
            forgotten: BTreeSet::new(),
            _dir: dir,
        };
        let since = tokio::time::Instant::now();
        loop {
            director.idle(4 * STEP).await;
            let views = director.views().await;
            let sees_all = |view: &Result<View, String>| view.as_ref().is_ok_and(|view| view.ready == plan.nodes);
            if views.len() == plan.nodes && views.values().all(sees_all) {
                return director;
            }
            assert!(since.elapsed() < PATIENCE, "no cluster forms, see {logs:?}: {views:?}");
        }
    }

    /// Returns the addresses of all nodes, except those that were killed permanently.
    pub(super) fn places(&self) -> Vec<Place> {
        self.nodes
            .iter()
            .filter(|node| !node.is_gone())
            .map(|node| node.place.clone())
            .collect()
    }

    /// Injects the plan's faults. Returns when the plan's time is over and every fault has ended.
    pub(super) async fn perform(&mut self, plan: &Plan, began: Ms, errands: &Errands) {
        let (ask, mut asked) = mpsc::channel(1);
        let mut running = JoinSet::new();
        let mut planned = plan.spans.iter().peekable();
        let end = began + plan.lasts;
        while planned.peek().is_some() || now_ms() < end {
            while let Some(span) = planned.next_if(|span| began + span.from <= now_ms()) {
                running.spawn(errands.clone().run(span.clone(), ask.clone()));
                self.begin(span.fault.clone(), began + span.until);
            }
            self.step();
            tokio::select! {
                Some(faults) = asked.recv() => {
                    for (fault, lasts) in faults {
                        self.begin(fault, end.min(now_ms() + lasts));
                    }
                }
                stall = pause() => self.over.extend(stall),
            }
            while let Some(done) = running.try_join_next() {
                done.expect("an errand does not panic");
            }
        }
        self.step();
    }

    /// Keeps the nodes running for this long.
    pub(super) async fn idle(&mut self, time: Duration) {
        let since = tokio::time::Instant::now();
        while since.elapsed() < time {
            self.step();
            self.over.extend(pause().await);
        }
    }

    fn begin(&mut self, fault: Fault, until: Ms) {
        let from = now_ms();
        match fault {
            Fault::Kill(node, back) => self.nodes[node].kill(back),
            Fault::Drain(node, back) => self.nodes[node].drain(back),
            _ => {}
        }
        self.active.push(Span { from, until, fault });
    }

    fn step(&mut self) {
        let now = now_ms();
        self.steps += 1;
        let ended = self.active.extract_if(.., |span| span.until <= now);
        self.over.extend(ended.map(|span| Span { until: now, ..span }));
        let faults = || self.active.iter().map(|span| &span.fault);

        let mut cuts = BTreeSet::new();
        for fault in faults() {
            if let Fault::Cut(_, links) = fault {
                cuts.extend(links);
            }
        }
        for &(from, to) in cuts.difference(&self.cuts) {
            self.relays.cut_one_way(from, to);
        }
        for &(from, to) in self.cuts.difference(&cuts) {
            self.relays.heal_one_way(from, to);
        }
        self.cuts = cuts;

        for (index, (node, line)) in self.nodes.iter_mut().zip(&self.lines).enumerate() {
            let troubles = faults().filter_map(|fault| match fault {
                Fault::Store(nodes, trouble) if nodes.contains(&index) => Some(*trouble),
                _ => None,
            });
            line.set(troubles.max());
            let is_down =
                faults().any(|fault| matches!(fault, Fault::Kill(of, _) | Fault::Drain(of, _) if *of == index));
            let is_stopped = faults().any(|fault| {
                *fault == Fault::Stop(index)
                    || *fault == Fault::Starve(index) && !self.steps.is_multiple_of(STARVED_STEPS)
            });
            node.tend(is_down, is_stopped);
            // The host of a dead process reports the closed port, unless it is cut off.
            let is_closed = !node.is_running() && !self.cuts.iter().any(|(from, to)| [from, to].contains(&&index));
            if std::mem::replace(&mut self.closed_ports[index], is_closed) != is_closed {
                self.relays.set_port_closed(index, is_closed);
            }
        }
    }

    /// Runs `rookery node forget` for the permanently killed nodes. The cluster refuses that while it still considers them alive.
    pub(super) async fn forget_the_dead(&mut self) {
        let Some(living) = self.nodes.iter().find(|node| node.is_ready()) else {
            return;
        };
        for (index, node) in self.nodes.iter().enumerate() {
            if node.is_gone() && !self.forgotten.contains(&index) {
                let path = format!("/v1/nodes/{}/forget", name(index));
                if let Ok((200, _)) = living.place.ops.post_text(&path, json!({})).await {
                    self.forgotten.insert(index);
                }
            }
        }
    }

    /// Fetches the view of the cluster from every node that should be alive.
    pub(super) async fn views(&self) -> BTreeMap<usize, Result<View, String>> {
        let living = self.nodes.iter().enumerate().filter(|(_, node)| !node.is_gone());
        let asking = living.map(async |(index, node)| {
            let view = tokio::time::timeout(ANSWER_WITHIN, view(&node.place.ops)).await;
            (index, view.unwrap_or_else(|_| Err("it does not answer".into())))
        });
        join_all(asking).await.into_iter().collect()
    }

    /// Returns a record of the faults and the node processes so far.
    pub(super) fn record(&self) -> Record {
        let mut spans = self.over.clone();
        spans.sort_by_key(|span| span.from);
        Record {
            spans,
            lives: self.nodes.iter().flat_map(|node| node.lives.clone()).collect(),
            ..Record::default()
        }
    }
}

/// Sleeps until the next step. Returns a `Fault::Stall` span if the sleep took far too long.
async fn pause() -> Option<Span> {
    let from = now_ms();
    tokio::time::sleep(STEP).await;
    let (until, fault) = (now_ms(), Fault::Stall);
    (until > from + STALL_MS).then_some(Span { from, until, fault })
}

async fn view(ops: &Ops) -> Result<View, String> {
    let get = async |path: &str| match ops.get_text(path).await {
        Ok((200, body)) => Ok(body),
        Ok((status, body)) => Err(format!("{path} answers {status} {}", body.trim())),
        Err(error) => Err(format!("{path}: {error}")),
    };
    let parse = |body: String| serde_json::from_str::<Value>(&body).expect("the answer is JSON");
    get("/readyz").await?;
    let cluster = parse(get("/v1/cluster").await?);
    let members = cluster["nodes"].as_array().expect("a cluster has nodes");
    let matches = parse(get("/v1/matches?limit=1000").await?)["matches"].take();
    // The list names each match once, even if two nodes run it. The counts show that.
    let metrics = get("/metrics").await?;
    let owned = metrics
        .lines()
        .filter(|line| line.starts_with("rookery_matches{") && line.contains(r#"role="owner""#));
    Ok(View {
        ready: members.iter().filter(|member| member["state"] == "ready").count(),
        owns: owned
            .filter_map(|line| line.rsplit(' ').next()?.parse::<usize>().ok())
            .sum(),
        matches: serde_json::from_value(matches).expect("the list has this shape"),
    })
}
