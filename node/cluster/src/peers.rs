//! Sends requests to other nodes: to one, to all, or to this node itself in the same way.

use std::sync::Arc;
use std::time::Duration;

use rookery_base::traces::TARGET;
use rookery_boxed::boxed;
use rookery_gossip::{BoxFuture, Member, MemberState};
use rookery_protocol::NodeName;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{self, PeerAnswer, PeerRequest};
use tracing::Instrument;

use super::member::node_id;
use crate::context::NodeContext;

/// The usual timeout of a request to another node.
pub const ASK_WITHIN: Duration = Duration::from_secs(3);

/// The most added to a request's timeout for the round trip to the other node. A longer one is a stall rather than network latency.
const TRIP_MAX: Duration = Duration::from_millis(400);

/// Handles requests from other nodes. The implementation is in the higher layers and is built later. Until then every request is refused
/// with `not_ready`.
pub trait AnswerPeers: Send + Sync + 'static {
    fn answer(&self, request: PeerRequest) -> BoxFuture<'static, PeerAnswer>;
}

/// The outcome of sending one request to all other nodes: their answers, and the nodes that gave none.
#[derive(Debug)]
pub struct Gathered {
    pub answers: Vec<(NodeName, PeerAnswer)>,
    /// The names of the members that did not answer. Nodes that have left or count as dead are not included.
    pub unanswered: Vec<String>,
}

/// Sends requests to nodes of the cluster. Cheap to clone.
#[derive(Clone)]
pub struct Peers {
    context: Arc<NodeContext>,
    here: Arc<dyn AnswerPeers>,
}

#[boxed]
impl Peers {
    /// Creates the sender. `here` handles the requests that this node sends to itself.
    pub fn new(context: Arc<NodeContext>, here: Arc<dyn AnswerPeers>) -> Self {
        Self { context, here }
    }

    /// Sends a request to a node, which may be this one.
    ///
    /// # Errors
    /// `unavailable` if no answer comes in time.
    pub async fn ask(&self, node: &NodeName, request: &PeerRequest, within: Duration) -> Result<PeerAnswer, Refusal> {
        if *node == self.context.local().name {
            return Ok(self.ask_here(request.clone()).await);
        }
        self.ask_other(node, request, within).await
    }

    /// Answers a request as if another node had sent it.
    pub async fn ask_here(&self, request: PeerRequest) -> PeerAnswer {
        self.here.answer(request).await
    }

    /// Sends a request to another node. The round trip to it does not count against `within`.
    ///
    /// # Errors
    /// `unavailable` if no answer comes in time.
    pub async fn ask_other(
        &self,
        node: &NodeName,
        request: &PeerRequest,
        within: Duration,
    ) -> Result<PeerAnswer, Refusal> {
        let none = |problem: &str| Refusal::new(ErrorCode::Unavailable, format!("node {node} {problem}"));
        let id = node_id(node).ok_or_else(|| none("is not a member"))?;
        let span = tracing::info_span!(target: TARGET, "ask", node = node.as_str());
        let trip = self
            .context
            .cluster()
            .members()
            .borrow()
            .get(&id)
            .and_then(|member| member.rtt);
        let within = within + trip.unwrap_or_default().min(TRIP_MAX);
        let asking = self.context.cluster().request(&id, peer::encode(request), within);
        let answer = asking.instrument(span).await;
        let answer = answer.map_err(|_| none("does not answer"))?;
        peer::decode(&answer).map_err(|_| none("answers in a way that this version does not know"))
    }

    /// Sends a request to all other reachable nodes in parallel and returns the answers that came within
    /// [`ASK_WITHIN`].
    pub async fn ask_all(&self, request: &PeerRequest) -> Vec<(NodeName, PeerAnswer)> {
        self.ask_all_within(request, ASK_WITHIN).await
    }

    /// Like [`Peers::ask_all`], with a timeout of its own. Nodes that have not answered by then are missing from the
    /// result.
    pub async fn ask_all_within(&self, request: &PeerRequest, within: Duration) -> Vec<(NodeName, PeerAnswer)> {
        self.ask_those(&|_| true, request, within).await
    }

    /// Sends a request to all other nodes like [`Peers::ask_all_within`], and also lists those that did not answer or are suspected to be
    /// down. Operators' views are collected this way.
    pub async fn gather(&self, request: &PeerRequest, within: Duration) -> Gathered {
        let members = self.context.cluster().members().borrow().clone();
        let answers = self.ask_all_within(request, within).await;
        let expected = members.iter().filter(|member| match member.state {
            MemberState::Ready | MemberState::Draining | MemberState::Joining | MemberState::Suspect => true,
            MemberState::Leaving | MemberState::Dead => false,
        });
        let mut unanswered = Vec::from_iter(expected.map(|member| member.peer.node.to_string()));
        unanswered.retain(|name| {
            name != self.context.local().name.as_str() && answers.iter().all(|(node, _)| node.as_str() != name)
        });
        unanswered.sort();
        Gathered { answers, unanswered }
    }

    /// Like [`Peers::ask_all_within`], for the nodes that `is_asked` accepts.
    pub async fn ask_those(
        &self,
        is_asked: &(dyn Fn(&Member) -> bool + Sync),
        request: &PeerRequest,
        within: Duration,
    ) -> Vec<(NodeName, PeerAnswer)> {
        let members = self.context.cluster().members().borrow().clone();
        let mut asking = tokio::task::JoinSet::new();
        for member in members.iter() {
            let reachable = match member.state {
                MemberState::Ready | MemberState::Draining | MemberState::Joining => true,
                MemberState::Leaving | MemberState::Suspect | MemberState::Dead => false,
            };
            let Ok(name) = member.peer.node.as_str().parse::<NodeName>() else {
                continue;
            };
            if reachable && is_asked(member) && name != self.context.local().name {
                let (peers, request) = (self.clone(), request.clone());
                asking.spawn(async move { (name.clone(), peers.ask_other(&name, &request, within).await) });
            }
        }
        let mut answers = Vec::new();
        while let Some(asked) = asking.join_next().await {
            if let Ok((name, Ok(answer))) = asked {
                answers.push((name, answer));
            }
        }
        answers
    }
}
