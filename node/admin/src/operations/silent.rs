//! Reports unresponsive nodes and their matches to operators, and lets an operator declare such a node dead.

use std::collections::BTreeSet;
use std::time::Duration;

use rookery_cluster::member::{life_of, node_id};
use rookery_cluster::node_leases::Silent;
use rookery_config::Service;
use rookery_gossip::MemberState;
use rookery_hosting::modules::unavailable;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::{MatchId, NodeLife, NodeName};
use rookery_services::worlds::view::WorldView;

use super::views::view_of_row;
use super::{Operator, OperatorParts, VIEW_TIMEOUT};
use crate::ops::view::{MatchView, SilentView};

impl Operator {
    /// Looks up the unresponsive nodes. `None` if the database times out, since the rest of the view is needed most during an outage.
    async fn silent(&self) -> Option<Silent> {
        if self.parts.member.impairment().is_some() {
            return None;
        }
        let silent = tokio::time::timeout(VIEW_TIMEOUT, self.parts.member.silent()).await;
        silent.ok()?.ok()
    }

    pub(super) async fn silent_nodes(&self) -> Option<Vec<SilentView>> {
        let nodes = self.silent().await?.nodes.into_iter();
        let views = nodes.map(|node| SilentView {
            name: node.life.name.to_string(),
            generation: node.life.generation,
            silent_ms: node.silent_ms,
            stranded: node.stranded,
            left_ms: node.left_ms,
        });
        Some(views.collect())
    }

    /// Reads from the database the matches whose owner did not answer, is dead or has left matches stranded. Returns up to `limit` per
    /// owner with ids after `after`, or `None` if the database does not answer in time.
    pub(super) async fn unanswered_matches(
        &self,
        unanswered: &[String],
        after: Option<MatchId>,
        limit: u32,
    ) -> Option<Vec<MatchView>> {
        let members = self.parts.context.cluster().members().borrow().clone();
        let mute = members.iter().filter(|member| {
            member.state == MemberState::Dead || unanswered.iter().any(|name| name == member.peer.node.as_str())
        });
        let mut owners = BTreeSet::from_iter(mute.filter_map(|member| life_of(&member.peer)));
        owners.extend(self.silent().await?.stranded.into_iter().map(|pair| pair.owner));
        let reading = async {
            let mut views = Vec::new();
            for owner in &owners {
                let rows = self.parts.context.store().live_matches_of(owner, after, limit).await;
                views.extend(rows.ok()?.into_iter().map(|row| MatchView {
                    waits: Some("owner".into()),
                    ..view_of_row(row)
                }));
            }
            Some(views)
        };
        tokio::time::timeout(VIEW_TIMEOUT, reading).await.ok()?
    }

    /// The worlds that are not online. `None` if that cannot be determined in time.
    pub(super) async fn offline_worlds(&self) -> Option<Vec<WorldView>> {
        let OperatorParts {
            context,
            member,
            services,
            ..
        } = &self.parts;
        let has_worlds = context.check_service(Service::Worlds).is_ok() && !context.game_settings().worlds.is_empty();
        if !has_worlds {
            return Some(Vec::new());
        }
        if member.impairment().is_some() {
            return None;
        }
        // The view itself waits a second for an owner that does not answer.
        let offline = tokio::time::timeout(2 * VIEW_TIMEOUT, services.worlds.offline()).await;
        offline.ok()?.ok()
    }

    /// Declares a node dead that will not return, so that nobody waits for its leases to expire.
    ///
    /// # Errors
    /// `node.not_found`, `forbidden` for a node that is alive, `unavailable`.
    pub(super) async fn forget(&self, name: &NodeName) -> Result<(), Refusal> {
        let OperatorParts {
            context, member, hub, ..
        } = &self.parts;
        if member.is_alive(name) || self.renews(name).await? {
            let message = format!("node {name} is alive: drain it, or stop it first");
            return Err(Refusal::new(ErrorCode::Forbidden, message));
        }
        let forgotten = context.store().forget_node(name).await;
        let Some(generation) = forgotten.map_err(|error| unavailable(&error))? else {
            let message = format!("no node has ever been called {name}");
            return Err(Refusal::new(ErrorCode::NodeNotFound, message));
        };
        tracing::warn!(%name, generation, "a node was counted as dead by an operator");
        hub.node_gone(NodeLife {
            name: name.clone(),
            generation,
        });
        if let Some(node) = node_id(name) {
            context.cluster().forget(&node).await;
        }
        Ok(())
    }

    /// Whether a node that this one cannot reach still renews its lease in the database. Waits until its next renewal is overdue.
    async fn renews(&self, name: &NodeName) -> Result<bool, Refusal> {
        let read = async || {
            self.parts
                .context
                .store()
                .read_node(name)
                .await
                .map_err(|error| unavailable(&error))
        };
        let Some(before) = read().await? else {
            return Ok(false);
        };
        let overdue_ms = self.parts.context.config().timing().overdue_after_ms();
        tokio::time::sleep(Duration::from_millis(overdue_ms.saturating_sub(before.silent_ms))).await;
        Ok(read()
            .await?
            .is_some_and(|now| now.renewed_at_ms > 0 && now.renewed_at_ms != before.renewed_at_ms))
    }
}
