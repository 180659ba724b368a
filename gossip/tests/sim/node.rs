//! One simulated node: a real `Cluster` with its own runtime and clock, so that it can be paused and killed like a process.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use rookery_gossip::sim::Fabric;
use rookery_gossip::{
    BoxFuture, Channel, Cluster, Config, Fault, Inbound, Limits, LinkEvent, MemberState, Members, Membership, Peer,
    RequestError, Secret,
};
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::log;
use crate::plan::{GROUPS, Plan};

pub(crate) const CHANNEL: Channel = Channel::new(0);

/// The timeout of a request to another node.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// Records the messages and events that the mesh delivers to a node.
#[derive(Default)]
pub(crate) struct Inbox {
    heard: Mutex<Vec<Heard>>,
}

#[derive(Debug, Clone)]
pub(crate) enum Heard {
    Link(Peer, LinkEvent),
    Message(Peer, u64),
    Request(Peer, Bytes),
    /// A request that this node sent, and its result.
    Answer(Bytes, Result<Bytes, RequestError>),
}

/// Returns the payload of request `number`. It is long enough to reveal an extra or missing byte.
pub(crate) fn question(number: u64) -> Bytes {
    number.to_le_bytes().repeat(4).into()
}

impl Inbox {
    pub(crate) fn take(&self) -> Vec<Heard> {
        std::mem::take(&mut self.heard.lock().unwrap())
    }
}

impl Inbound for Inbox {
    fn message(&self, from: &Peer, _: Channel, bytes: Bytes) {
        let number = u64::from_le_bytes(bytes[..].try_into().unwrap());
        self.heard.lock().unwrap().push(Heard::Message(from.clone(), number));
    }

    fn request(&self, from: Peer, bytes: Bytes) -> BoxFuture<'static, Bytes> {
        self.heard.lock().unwrap().push(Heard::Request(from, bytes.clone()));
        Box::pin(async move { bytes })
    }

    fn link(&self, peer: &Peer, event: LinkEvent) {
        self.heard.lock().unwrap().push(Heard::Link(peer.clone(), event));
    }

    fn broadcast(&self, _: &Peer, _: &str, _: Bytes) {}

    fn admit(&self, _: Peer) -> BoxFuture<'static, Result<(), String>> {
        Box::pin(std::future::ready(Ok(())))
    }
}

/// One run (generation) of a simulated node's process.
pub(crate) struct Life {
    node: usize,
    pub(crate) generation: u64,
    pub(crate) cluster: Cluster,
    pub(crate) inbox: Arc<Inbox>,
    pub(crate) members: tokio::sync::watch::Receiver<Arc<Members>>,
    /// The state that the node advertises for itself.
    pub(crate) state: MemberState,
    pub(crate) facts: BTreeMap<String, String>,
    pub(crate) groups: BTreeMap<&'static str, Vec<Membership>>,
    pub(crate) is_paused: bool,
    leaving: Option<JoinHandle<()>>,
    /// The network time up to which this node has run.
    clock: Duration,
    began_at: Instant,
    began_at_network: Duration,
    /// The node's runtime. It is dropped last, which ends all of the node's tasks.
    pub(crate) runtime: Runtime,
}

pub(crate) fn name(node: usize) -> String {
    format!("n{node:02}")
}

/// Returns the address at which a node first starts. Numbers beyond the node count give spare addresses.
pub(crate) fn addr(node: usize) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, 1], 7_001 + node as u16))
}

impl Life {
    pub(crate) fn start(
        plan: &Plan,
        fabric: &Fabric,
        node: usize,
        generation: u64,
        at: SocketAddr,
        now: Duration,
    ) -> Self {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .unwrap();
        let inbox = Arc::new(Inbox::default());
        let (cluster, began_at) = runtime.block_on(async {
            let config = Config {
                node: name(node).parse().unwrap(),
                generation,
                cluster_name: "sim".into(),
                secret: Secret::new([7; 32]).unwrap(),
                secret_next: None,
                certificates: None,
                listen: fabric.bind(at, now),
                advertise: at.to_string(),
                seeds: plan.seeds[node].iter().map(|seed| addr(*seed).to_string()).collect(),
                dns: Vec::new(),
                is_advertise_guessed: false,
                poll_interval: Duration::from_secs(10),
                profile: plan.profile,
                // Never asked; without it the machine's own resolver would be looked at.
                dns_server: Some(SocketAddr::from(([10, 0, 0, 2], 53))),
                limits: Limits {
                    keys_soft: plan.keys_soft,
                    ..Limits::default()
                },
            };
            let cluster = Cluster::start(config, inbox.clone(), CancellationToken::new())
                .await
                .unwrap();
            (cluster, Instant::now())
        });
        let members = cluster.members();
        let mut life = Self {
            node,
            generation,
            cluster,
            inbox,
            members,
            state: MemberState::Joining,
            facts: BTreeMap::new(),
            groups: BTreeMap::new(),
            is_paused: false,
            leaving: None,
            clock: now,
            began_at,
            began_at_network: now,
            runtime,
        };
        life.set_state(MemberState::Ready);
        life
    }

    /// Runs all of the node's work that is due up to the network time `until`. If the node was paused, its clock first jumps ahead by
    /// `slept`.
    pub(crate) fn run(&mut self, until: Duration, slept: Duration) {
        log::running(self.node, self.began_at, self.began_at_network);
        let deadline = self.began_at + (until - self.began_at_network);
        self.runtime.block_on(async {
            if !slept.is_zero() {
                tokio::time::advance(slept).await;
            }
            sleep_until(deadline).await;
        });
        self.clock = until;
    }

    /// The network time up to which this node has run.
    pub(crate) fn clock(&self) -> Duration {
        self.clock
    }

    pub(crate) fn set_state(&mut self, state: MemberState) {
        self.state = state;
        self.cluster.set_state(state);
    }

    pub(crate) fn set_fact(&mut self, value: String) {
        self.cluster.set_fact("load", &value).unwrap();
        self.facts.insert("load".into(), value);
    }

    pub(crate) fn join(&mut self, group: usize) {
        let group = GROUPS[group];
        let membership = self.cluster.join(group).unwrap();
        self.groups.entry(group).or_default().push(membership);
    }

    pub(crate) fn part(&mut self, group: usize) {
        self.groups.get_mut(GROUPS[group]).and_then(Vec::pop);
    }

    pub(crate) fn is_in(&self, group: &str) -> bool {
        self.groups.get(group).is_some_and(|held| !held.is_empty())
    }

    pub(crate) fn ask(&self, to: usize, number: u64) {
        let (cluster, inbox, to) = (self.cluster.clone(), self.inbox.clone(), name(to).parse().unwrap());
        self.runtime.spawn(async move {
            let question = question(number);
            let answer = cluster.request(&to, question.clone(), ANSWER_WITHIN).await;
            inbox.heard.lock().unwrap().push(Heard::Answer(question, answer));
        });
    }

    pub(crate) fn leave(&mut self) {
        let cluster = self.cluster.clone();
        self.leaving = Some(self.runtime.spawn(async move { cluster.leave().await }));
    }

    /// Returns the fault that shut down this node's mesh, if there was one.
    pub(crate) fn fault(&self) -> Option<Fault> {
        let mut closed = std::pin::pin!(self.cluster.closed());
        self.runtime.block_on(std::future::poll_fn(|context| {
            Poll::Ready(match closed.as_mut().poll(context) {
                Poll::Ready(fault) => Some(fault),
                Poll::Pending => None,
            })
        }))
    }

    pub(crate) fn is_leaving(&self) -> bool {
        self.leaving.is_some()
    }

    pub(crate) fn has_left(&self) -> bool {
        self.leaving.as_ref().is_some_and(JoinHandle::is_finished)
    }
}
