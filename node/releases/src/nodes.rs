//! Asks the cluster's nodes to compile and load a game release during its activation. A node that does not answer holds nothing up: it
//! picks the release up from the database by itself.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use rookery_cluster::context::NodeContext;
use rookery_cluster::peers::Peers;
use rookery_gossip::{Member, MemberState};
use rookery_protocol::NodeName;
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::{PeerAnswer, PeerRequest};

use crate::manifest::Component;

/// How long an activation waits for another node to compile a module. A script with a large package takes some 25 s on a slow node.
const COMPILED_WITHIN: Duration = Duration::from_secs(60);
const LOADED_WITHIN: Duration = Duration::from_secs(5);

pub(crate) struct Nodes {
    context: Arc<NodeContext>,
    peers: Peers,
}

impl Nodes {
    pub(crate) fn new(context: Arc<NodeContext>, peers: Peers) -> Self {
        Self { context, peers }
    }

    pub(crate) fn own_url(&self) -> Option<String> {
        let members = self.context.cluster().members().borrow().clone();
        let own = members
            .iter()
            .find(|member| member.peer.node.as_str() == self.context.local().name.as_str());
        own?.facts.get("ep").cloned()
    }

    /// Has the other nodes compile a module. Returns those that did not, each with the reason.
    pub(crate) async fn prepare(&self, module: &Component, signature: Option<String>) -> Vec<(NodeName, Refusal)> {
        let request = PeerRequest::PrepareRelease {
            digest: module.digest,
            chunks: module.content.chunks.to_vec(),
            signature,
        };
        let mut others = self.live();
        others.retain(|node| *node != self.context.local().name);
        let answers = self.ask(others, &request, COMPILED_WITHIN).await.into_iter();
        answers
            .filter_map(|(node, answer)| Some((node, answer.err()?)))
            .collect()
    }

    /// Has all nodes load the game releases, and returns their warnings for the operator.
    pub(crate) async fn load(&self) -> Vec<String> {
        let mut said = BTreeMap::<String, Vec<NodeName>>::new();
        for (node, answer) in self.ask(self.live(), &PeerRequest::LoadReleases, LOADED_WITHIN).await {
            let remarks = match answer {
                Ok(PeerAnswer::ReleasesLoaded(remarks)) => remarks,
                Ok(_) | Err(_) => {
                    vec!["the release is not confirmed; it is loaded once the node reaches the database".into()]
                }
            };
            for remark in remarks {
                said.entry(remark).or_default().push(node.clone());
            }
        }
        said.iter()
            .map(|(remark, nodes)| format!("{}: {remark}", listed(nodes)))
            .collect()
    }

    /// Has all nodes load the releases, and returns those that have not confirmed it.
    pub(crate) async fn unconfirmed(&self) -> Vec<String> {
        // A node that is given up meanwhile may only be cut off.
        let mut left = self.live();
        for (node, answer) in self.ask(left.clone(), &PeerRequest::LoadReleases, LOADED_WITHIN).await {
            if matches!(answer, Ok(PeerAnswer::ReleasesLoaded(_))) {
                left.retain(|other| *other != node);
            }
        }
        left.iter().map(NodeName::to_string).collect()
    }

    /// Sends a request to these nodes concurrently, and returns their answers. Nodes that die meanwhile are left out.
    async fn ask(
        &self,
        nodes: Vec<NodeName>,
        request: &PeerRequest,
        within: Duration,
    ) -> Vec<(NodeName, Result<PeerAnswer, Refusal>)> {
        let ask = |node: NodeName| async move {
            let mut members = self.context.cluster().members();
            let lives = |member: &Member| member.peer.node.as_str() == node.as_str() && is_live(member);
            let died = async { drop(members.wait_for(|members| !members.iter().any(lives)).await) };
            let answer = tokio::select! {
                answer = self.peers.ask(&node, request, within) => answer,
                () = died => return None,
            };
            Some(match answer {
                Ok(PeerAnswer::Refused(refusal)) => (node, Err(refusal)),
                answer => (node, answer),
            })
        };
        let answers = join_all(nodes.into_iter().map(ask)).await;
        answers.into_iter().flatten().collect()
    }

    fn live(&self) -> Vec<NodeName> {
        let members = self.context.cluster().members().borrow().clone();
        let live = members.iter().filter(|member| is_live(member));
        live.filter_map(|member| member.peer.node.as_str().parse().ok())
            .collect()
    }
}

fn is_live(member: &Member) -> bool {
    !matches!(member.state, MemberState::Leaving | MemberState::Dead)
}

fn listed(nodes: &[NodeName]) -> String {
    Vec::from_iter(nodes.iter().map(NodeName::as_str)).join(", ")
}
