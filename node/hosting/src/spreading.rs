//! Has all nodes compile a new version of a module, and keeps new matches on the old one meanwhile.
//!
//! A function needs its module on one node. A match needs it on its owner and on its backup, which may be any nodes. So new matches
//! change to a version later than functions do: when no ready node lacks it.

use std::time::Duration;

use futures_util::future::join_all;
use rookery_boxed::boxed;
use rookery_cluster::facts::outdated_on;
use rookery_gossip::{Member, MemberState};
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_protocol::{Digest, NodeName};
use rookery_runtime::wasm::Module;

use crate::matches::Matches;
use crate::modules::Published;

/// How long publishing a module waits for the other nodes to compile it. A script with a large package takes some 25 s on a slow node, and
/// proxies often give up after a minute.
const SPREAD_WITHIN: Duration = Duration::from_secs(30);

/// How often the publishing node checks whether a node that it waits for has died.
const ALIVE_POLL: Duration = Duration::from_millis(250);

/// How long a new match waits for a node to say what it has compiled.
const ANSWERED_WITHIN: Duration = Duration::from_millis(500);

#[boxed]
impl Matches {
    /// Has the other nodes compile a version that this one has just published, and waits for them, unless it is the module's first.
    /// Returns a warning for each node that has not compiled it.
    pub async fn spread(&self, module: &Module) -> Vec<String> {
        let (name, digest) = (&module.manifest().name, module.digest());
        self.modules.set_spreading(name, true);
        // This node changes to the version now, and not with the next request.
        let _ = self.modules.resolve(name).await;
        let nodes = match self.context.store().previous_module(&digest).await {
            Ok(None) => Vec::new(),
            Ok(Some(_)) | Err(_) => {
                self.others(|member| matches!(member.state, MemberState::Ready | MemberState::Suspect))
            }
        };
        let warnings = join_all(nodes.iter().map(|node| self.compile_on(node, digest))).await;
        self.modules.set_spreading(name, false);
        self.modules.forget(name);
        let warnings: Vec<String> = warnings.into_iter().flatten().collect();
        for warning in &warnings {
            tracing::warn!(module = name, %digest, warning, "a published module is not compiled on every node");
        }
        warnings
    }

    /// The version with which a new match of `name` or `name@digest` begins.
    ///
    /// # Errors
    /// As [`Modules::resolve`](crate::modules::Modules::resolve).
    pub async fn version_for_new(&self, reference: &str) -> Result<Published, Refusal> {
        let served = self.modules.resolve(reference).await?;
        if let Some(replaced) = self.modules.replaced(reference)
            && (replaced.is_spreading || self.is_lacked(reference, served.row.digest).await)
            && let Ok(older) = self.modules.resolve(&format!("{reference}@{}", replaced.digest)).await
        {
            return Ok(older);
        }
        Ok(served)
    }

    /// Whether any ready node has yet to compile this version. Gossip lags, so a node that it shows as outdated is asked directly.
    async fn is_lacked(&self, name: &str, digest: Digest) -> bool {
        let is_outdated = |member: &Member| outdated_on(member).any(|outdated| outdated == name);
        for node in self.others(|member| member.state == MemberState::Ready && is_outdated(member)) {
            let answer = self
                .peers
                .ask_other(&node, &PeerRequest::Compiled, ANSWERED_WITHIN)
                .await;
            if matches!(answer, Ok(PeerAnswer::Compiled(digests)) if !digests.contains(&digest)) {
                return true;
            }
        }
        false
    }

    /// Asks a node to compile a module version, and waits for it. Returns a warning if the node is still alive but has not compiled it.
    async fn compile_on(&self, node: &NodeName, digest: Digest) -> Option<String> {
        let request = PeerRequest::Prepare { digest };
        let died = async {
            while self.member.is_alive(node) {
                tokio::time::sleep(ALIVE_POLL).await;
            }
        };
        let answer = tokio::select! {
            answer = self.peers.ask_other(node, &request, SPREAD_WITHIN) => answer,
            () = died => return None,
        };
        match answer {
            Ok(PeerAnswer::Done) => None,
            Ok(PeerAnswer::Refused(refusal)) => {
                let reason = refusal.details.get("reason").and_then(|reason| reason.as_str());
                Some(format!(
                    "{node} has not compiled it: {}",
                    reason.unwrap_or(&refusal.message)
                ))
            }
            Ok(_) | Err(_) => Some(format!(
                "{node} has not compiled it yet, `rookery module list` shows when it has"
            )),
        }
    }

    fn others(&self, fits: impl Fn(&Member) -> bool) -> Vec<NodeName> {
        let members = self.context.cluster().members().borrow().clone();
        let fitting = members.iter().filter(|member| fits(member));
        let names = fitting.filter_map(|member| member.peer.node.as_str().parse().ok());
        names.filter(|name| *name != self.context.local().name).collect()
    }
}
