//! Checks that each connecting peer is registered in this node's database, and rechecks peers that were admitted provisionally.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use rookery_cluster::ADMITTED_IN_DOUBT;
use rookery_cluster::member::life_of;
use rookery_gossip::{Cluster, Members, NodeId, Peer};
use rookery_protocol::{NodeLife, NodeName};
use rookery_store::Store;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use super::{Kind, REMEDY, Reading, Verdict, judge, judges, problem, settle};
use crate::NameTaken;

/// The timeout for reading a peer's row from the database. The mesh waits only 2 s for the verdict.
const READ_WITHIN: Duration = Duration::from_millis(1_500);

/// The pause before provisionally admitted peers are checked again.
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// The most verdicts that are kept. Beyond them all are forgotten, which costs a read for each peer that connects again.
const VERDICTS_MAX: usize = 4_096;

/// Admits the peers that use this node's database.
pub(crate) struct Admission {
    store: Store,
    local: NodeLife,
    /// `store.url` without secrets and parameters.
    place: String,
    /// The generation and verdict of the latest run of each peer name. An admitted peer stays admitted, whatever a database failover loses.
    verdicts: Mutex<BTreeMap<NodeName, (u64, Verdict)>>,
    /// The peer runs that started while this node could not write, and were admitted provisionally. Each stays here until it proves to use
    /// this node's database. A later run with the same name proves nothing about it.
    unproven: Mutex<BTreeSet<NodeLife>>,
    undecided: Mutex<BTreeSet<NodeId>>,
    has_undecided: Notify,
    members: OnceLock<watch::Receiver<Arc<Members>>>,
    /// An older process with this node's name that answered from a different SQLite file, if one was found.
    original: OnceLock<NameTaken>,
}

impl Admission {
    pub(crate) fn new(store: Store, local: NodeLife, url: &str) -> Arc<Self> {
        Arc::new(Self {
            store,
            local,
            place: rookery_config::mask(url).split('?').take(1).collect(),
            verdicts: Mutex::default(),
            unproven: Mutex::default(),
            undecided: Mutex::default(),
            has_undecided: Notify::new(),
            members: OnceLock::new(),
            original: OnceLock::new(),
        })
    }

    /// Admits a connecting peer unless it is found to use a different database. The error text is meant for the operators of both nodes.
    pub(crate) async fn admit(self: Arc<Self>, peer: Peer) -> Result<(), String> {
        let kind = self.store.gate().map_or(Kind::Sqlite, |_| Kind::Postgres);
        let Some(life) = life_of(&peer).filter(|life| judges(kind, self.local.generation, life.generation)) else {
            return Ok(());
        };
        let is_namesake = life.name == self.local.name;
        if kind == Kind::Sqlite && is_namesake && life.generation < self.local.generation {
            let (name, peer) = (life.name.clone(), peer.addr.clone());
            let _ = self.original.set(NameTaken { name, peer });
        }
        let before = self.verdicts.lock().get(&life.name).copied();
        let before = before.and_then(|(generation, verdict)| (generation == life.generation).then_some(verdict));
        if before == Some(Verdict::Admit) {
            return Ok(());
        }
        let found = judge(life.generation, self.read(&life.name).await);
        let verdict = settle(found, before, is_namesake || self.would_replace(&peer));
        if found == Verdict::Undecided && verdict == Verdict::Refuse && before.is_none() {
            return Err(format!(
                "a node named {} runs, and the database cannot say now whether it was replaced",
                life.name
            ));
        }
        let is_news = self.note(&life, verdict);
        match verdict {
            Verdict::Admit => {
                self.unproven.lock().remove(&life);
                Ok(())
            }
            Verdict::Undecided => {
                if self
                    .store
                    .position()
                    .is_some_and(|own| own.written_at_ms < life.generation)
                {
                    let mut unproven = self.unproven.lock();
                    unproven.insert(life);
                    if unproven.len() > VERDICTS_MAX {
                        unproven.pop_first();
                    }
                }
                self.undecided.lock().insert(peer.node);
                self.has_undecided.notify_one();
                Ok(())
            }
            Verdict::Refuse => {
                // The name in `store.url` may lead to a new primary by now, while this node's connections are still to the old one.
                if let Some(gate) = self.store.gate().filter(|_| is_news) {
                    gate.reconnect();
                }
                let (own, other) = (self.local.name.as_str(), life.name.as_str());
                let evidence = match self.is_unproven(&life) {
                    true => format!(
                        "{other} was {ADMITTED_IN_DOUBT}, and is not registered in {}",
                        self.place
                    ),
                    false => format!("{other} is not registered in {}", self.place),
                };
                Err(format!("{}; {REMEDY}", problem(own, other, &evidence)))
            }
        }
    }

    pub(crate) fn is_unproven(&self, life: &NodeLife) -> bool {
        self.unproven.lock().contains(life)
    }

    /// The running node from which this node's data directory, including its database, was copied, if one was found. It only matters if
    /// that node refuses this one.
    pub(crate) fn original(&self) -> Option<NameTaken> {
        self.original.get().cloned()
    }

    fn would_replace(&self, peer: &Peer) -> bool {
        let members = self.members.get().map(|members| members.borrow().clone());
        let member = members.as_ref().and_then(|members| members.get(&peer.node));
        member.is_some_and(|member| !member.departed && member.peer.generation < peer.generation)
    }

    /// Rechecks provisionally admitted peers until the node stops. It sleeps unless a peer is undecided and the database is reachable.
    pub(crate) async fn judge_again(self: Arc<Self>, cluster: Cluster) {
        let _ = self.members.set(cluster.members());
        let mut up = self.store.up();
        loop {
            self.has_undecided.notified().await;
            sleep(AGAIN_AFTER).await;
            if up.wait_for(|is_up| *is_up).await.is_err() {
                return;
            }
            let undecided = std::mem::take(&mut *self.undecided.lock());
            undecided.iter().for_each(|node| cluster.recheck(node));
        }
    }

    async fn read(&self, name: &NodeName) -> Option<Reading> {
        let row = timeout(READ_WITHIN, self.store.read_node(name)).await.ok()?.ok()?;
        let now_ms = self.store.clock_between_ms()?.1 as u64;
        let changed_ago_ms = self.store.gate().and_then(|gate| gate.doubted_ago_ms());
        Some(Reading {
            registered: row.map(|row| row.life.generation),
            takes_writes: self.store.gate().is_none() || self.store.fault().is_none(),
            now_ms,
            changed_ms: changed_ago_ms.map(|ago_ms| now_ms.saturating_sub(ago_ms)),
        })
    }

    /// Records the verdict on a peer. Returns whether it differs from the previous one.
    fn note(&self, life: &NodeLife, verdict: Verdict) -> bool {
        let mut verdicts = self.verdicts.lock();
        if verdicts.len() >= VERDICTS_MAX {
            verdicts.clear();
        }
        verdicts.insert(life.name.clone(), (life.generation, verdict)) != Some((life.generation, verdict))
    }
}
