//! Relays whole database operations from a node with high latency to PostgreSQL (far) to one with low latency (near), and their results
//! back. An operation then takes one long round trip, holds its locks only during short ones, and joins the near node's write batches.
//!
//! Only nodes of the same version relay for each other, so the operations' encoding need not be compatible between releases. Without such a
//! node the far one uses its own connections.
//!
//! Invariant: an operation is declined only if none of it was executed. If its answer is lost, it fails as it would on a broken connection.

mod route;

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use rookery_base::beat::{self, BEAT};
use rookery_base::share::{self, Backlog, Lane, Payer};
use rookery_boxed::boxed;
use rookery_gossip::{Member, MemberState, NodeId, RequestError, SendError};
use rookery_protocol::PlayerId;
use rookery_protocol::peer::{self, PeerAnswer, PeerRequest};
use rookery_store::relay::{Asking, Carrier};
use rookery_store::{Passage, StoreError};
use serde::{Deserialize, Serialize};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, sleep, timeout};

use self::route::Candidate;
use crate::channels::RELAY;
use crate::context::NodeContext;
use crate::facts::{RELAYS, store_distance_of};

/// The most database operations of players that a node may have in flight on another node, and the most it runs for others at once.
const UNDER_WAY_MAX: usize = 4_096;

/// The largest relayed operation sent on the shared channel. A larger one is a separate request, so that it does not block others.
const QUEUED_BYTES_MAX: usize = 64 << 10;

/// How long a relayed operation may take to arrive before it is declined. A node that was suspended must not write what its caller gave up
/// on long ago.
const BEGIN_WITHIN_MS: i64 = 3_000;

/// The overall timeout for a relayed database operation. It is only a backstop: the node that runs the operation has its own timeouts, of
/// which that for a function is the longest.
const ANSWER_WITHIN: Duration = Duration::from_secs(35);

const CHOOSE_EVERY: Duration = Duration::from_millis(250);

/// How long a node is not used as a relay after it has declined an operation or failed to answer.
const AVOID_FOR: Duration = Duration::from_secs(3);

/// A callback that runs the named database operation with these encoded arguments for another node. `None` if it cannot be decoded.
pub type Serve = Box<dyn Fn(String, Bytes) -> BoxFuture<'static, Option<Bytes>> + Send + Sync>;

#[derive(Serialize, Deserialize)]
enum Message {
    Ask(u64, Question),
    Answer(u64, Answer),
}

#[derive(Serialize, Deserialize)]
struct Question {
    /// The sender's build and database server, which must match the receiver's. See [`Relay::terms`].
    terms: String,
    operation: String,
    arguments: Bytes,
    player: Option<PlayerId>,
    #[serde(with = "LaneOnWire")]
    lane: Lane,
    /// The deadline for starting the operation, by the database's clock.
    until_ms: i64,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Lane")]
enum LaneOnWire {
    Ordinary,
    Gate,
    Node,
    Ownership,
    Lease,
}

#[derive(Serialize, Deserialize)]
enum Answer {
    /// The operation's encoded result, and the time to charge to its player.
    Done(Bytes, Duration),
    /// The node is not running relayed operations now. Nothing was executed.
    Declined,
    /// The sender must run the operation itself, because it or its result is too large, or it cannot be decoded. An oversized result holds
    /// the rows of a read or of a claim, and both are safe to repeat.
    Unfit,
}

#[derive(Default)]
struct State {
    near: Option<NodeId>,
    avoided: BTreeMap<NodeId, Instant>,
    waiting: BTreeMap<u64, (NodeId, oneshot::Sender<Answer>)>,
}

pub struct Relay {
    context: Arc<NodeContext>,
    serve: Serve,
    state: Mutex<State>,
    asking: Semaphore,
    serving: Arc<Semaphore>,
    lot: usize,
}

#[boxed]
impl Relay {
    pub fn start(context: &Arc<NodeContext>, serve: Serve) -> Arc<Self> {
        let relay = Arc::new(Self {
            context: Arc::clone(context),
            serve,
            state: Mutex::default(),
            asking: Semaphore::new(UNDER_WAY_MAX),
            serving: Arc::new(Semaphore::new(UNDER_WAY_MAX)),
            lot: rand::random::<u16>().into(),
        });
        if context.store().gate().is_some() {
            context.store().relay_by(Arc::downgrade(&relay) as Weak<dyn Carrier>);
            context.spawn(Arc::clone(&relay).keep_choosing());
        }
        relay
    }

    /// Handles a message from another node on the relay channel. Returns false if it cannot be decoded.
    pub fn message(self: &Arc<Self>, from: &NodeId, bytes: &[u8]) -> bool {
        match peer::decode(bytes) {
            Ok(Message::Answer(id, answer)) => {
                let waiter = self.state.lock().waiting.remove(&id);
                waiter.map(|(_, waiter)| waiter.send(answer));
            }
            Ok(Message::Ask(id, question)) => match Arc::clone(&self.serving).try_acquire_owned() {
                Ok(place) => {
                    let (this, from) = (Arc::clone(self), from.clone());
                    self.context.spawn(async move {
                        let answer = Message::Answer(id, this.run(question).await);
                        if let Err(SendError::TooLarge { .. }) = this.send(&from, &answer).await {
                            let _ = this.send(&from, &Message::Answer(id, Answer::Unfit)).await;
                        }
                        drop(place);
                    });
                }
                Err(_) => {
                    _ = self
                        .context
                        .cluster()
                        .send(from, RELAY, peer::encode(&Message::Answer(id, Answer::Declined)))
                }
            },
            Err(_) => return false,
        }
        true
    }

    /// Answers [`PeerRequest::Relayed`].
    pub async fn request(&self, question: &[u8]) -> PeerAnswer {
        match peer::decode(question) {
            Ok(question) => PeerAnswer::Piece(peer::encode(&self.run(question).await)),
            Err(_) => PeerAnswer::NotHere,
        }
    }

    /// Fails all operations that wait for `node`, because messages to or from it may have been lost.
    pub fn link_lost(&self, node: &NodeId) {
        self.state.lock().waiting.retain(|_, (asked, _)| asked != node);
    }

    /// Returns what two nodes must share to relay operations: the build and the database server. `None` without a usable database.
    fn terms(&self) -> Option<String> {
        let store = self.context.store();
        let gate = store
            .gate()
            .filter(|gate| gate.passage() == Passage::Open && *store.up().borrow())?;
        Some(format!("{}/{}", build(), gate.instance()))
    }

    async fn keep_choosing(self: Arc<Self>) {
        loop {
            self.choose();
            let is_unused = route::is_near(self.context.store().distance()) && self.state.lock().waiting.is_empty();
            beat::within(if is_unused { BEAT } else { CHOOSE_EVERY }).await;
        }
    }

    fn choose(&self) {
        let (cluster, distance) = (self.context.cluster(), self.context.store().distance());
        let members = cluster.members().borrow().clone();
        let State { near, avoided, waiting } = &mut *self.state.lock();
        let answers = |member: &Member| {
            matches!(member.state, MemberState::Ready | MemberState::Draining) && member.rtt.is_some()
        };
        waiting.retain(|_, (asked, waiter)| !waiter.is_closed() && members.get(asked).is_some_and(answers));
        avoided.retain(|_, since| since.elapsed() < AVOID_FOR);
        let all = members.ready().filter_map(|member| {
            let serves = member.facts.get(RELAYS).is_some_and(|build| *build == self::build());
            let node = (serves && !avoided.contains_key(&member.peer.node)).then(|| member.peer.node.clone())?;
            Some(Candidate {
                node,
                way: member.rtt?,
                distance: store_distance_of(member)?,
            })
        });
        let chosen = route::choose(distance, all.collect(), self.lot);
        let distance_ms = distance.as_millis();
        match (std::mem::replace(near, chosen), &near) {
            (None, Some(node)) => {
                tracing::info!(%node, distance_ms, "the database is far away: a nearer node runs this one's transactions")
            }
            (Some(_), None) => tracing::info!(
                distance_ms,
                "no node is nearer to the database: this one runs its own transactions"
            ),
            _ => {}
        }
    }

    async fn ask(&self, operation: &'static str, arguments: Bytes) -> Result<Option<Bytes>, StoreError> {
        share::begin().await.map_err(|_| StoreError::Busy)?;
        let len = UNDER_WAY_MAX - self.asking.available_permits();
        let queued = Backlog::Writes
            .enter(len, UNDER_WAY_MAX)
            .map_err(|_| StoreError::Busy)?;
        // The node's own work, such as a change of ownership, is bounded by its matches and is never refused for the players' sake.
        let place = queued.payer().player_id().map(|_| self.asking.try_acquire());
        let _place = place.transpose().map_err(|_| StoreError::Busy)?;
        loop {
            let (near, now) = (self.state.lock().near.clone(), self.context.store().clock_between_ms());
            let (Some(near), Some(terms), Some((_, now_ms))) = (near, self.terms(), now) else {
                return Ok(None);
            };
            let question = Question {
                terms,
                operation: operation.into(),
                arguments: arguments.clone(),
                player: queued.payer().player_id(),
                lane: share::lane(),
                until_ms: now_ms + BEGIN_WITHIN_MS,
            };
            let answer = timeout(ANSWER_WITHIN, self.exchange(&near, question))
                .await
                .ok()
                .flatten();
            match answer {
                Some(Answer::Done(result, used)) => {
                    queued.payer().charge(used);
                    self.context.metrics().store_relayed.inc();
                    return Ok(Some(result));
                }
                Some(Answer::Unfit) => return Ok(None),
                Some(Answer::Declined) | None => {
                    self.state.lock().avoided.insert(near.clone(), Instant::now());
                    self.choose();
                    answer.ok_or_else(|| {
                        StoreError::away(&format!("was asked through node {near}, which does not answer"))
                    })?;
                }
            }
        }
    }

    /// Sends a database operation to the node `near` and waits for its answer. `None` if the outcome is unknown.
    async fn exchange(&self, near: &NodeId, question: Question) -> Option<Answer> {
        if question.arguments.len() > QUEUED_BYTES_MAX {
            let request = peer::encode(&PeerRequest::Relayed(peer::encode(&question)));
            return match self.context.cluster().request(near, request, ANSWER_WITHIN).await {
                Err(RequestError::TooLarge { .. }) => Some(Answer::Unfit),
                answer => match peer::decode(&answer.ok()?).ok()? {
                    PeerAnswer::Piece(answer) => peer::decode(&answer).ok(),
                    _ => Some(Answer::Declined),
                },
            };
        }
        let (id, (waiter, answer)) = (rand::random(), oneshot::channel());
        self.state.lock().waiting.insert(id, (near.clone(), waiter));
        match self.send(near, &Message::Ask(id, question)).await {
            Ok(()) => answer.await.ok(),
            Err(_) => Some(Answer::Declined),
        }
    }

    async fn send(&self, to: &NodeId, message: &Message) -> Result<(), SendError> {
        let (bytes, began) = (peer::encode(message), Instant::now());
        loop {
            match self.context.cluster().send(to, RELAY, bytes.clone()) {
                Err(SendError::Full) if began.elapsed() < ANSWER_WITHIN => sleep(CHOOSE_EVERY).await,
                sent => return sent,
            }
        }
    }

    async fn run(&self, question: Question) -> Answer {
        let now = self.context.store().clock_between_ms();
        if self.terms() != Some(question.terms) || now.is_none_or(|(now_ms, _)| now_ms > question.until_ms) {
            return Answer::Declined;
        }
        let payer = question
            .player
            .map_or_else(Payer::default, |player| self.context.shares().of(player).relayed());
        let serving = rookery_store::relay::here((self.serve)(question.operation, question.arguments));
        let result = payer.clone().run(share::in_lane(question.lane, serving)).await;
        result.map_or(Answer::Unfit, |result| Answer::Done(result, payer.charged()))
    }
}

impl Carrier for Relay {
    fn has_route(&self) -> bool {
        self.state.lock().near.is_some()
    }

    fn carry(self: Arc<Self>, operation: &'static str, arguments: Bytes) -> Asking {
        Box::pin(async move { self.ask(operation, arguments).await })
    }
}

/// Identifies this build, for deciding which nodes may relay for each other. It is published under the gossip key [`RELAYS`].
pub fn build() -> String {
    format!("{}/{}", env!("CARGO_PKG_VERSION"), rookery_store::BUILD)
}
