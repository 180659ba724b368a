//! Drives rebalancing. The leader collects every node's load and sends the orders that [`Balance`] plans; each node runs its own.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rookery_base::beat;
use rookery_boxed::boxed;
use rookery_cluster::facts::zone_fact;
use rookery_cluster::leader::Leader;
use rookery_cluster::member::life_of;
use rookery_cluster::peers::Peers;
use rookery_gossip::MemberState;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{Holdings, PeerAnswer, PeerRequest, Shed};
use rookery_protocol::{NodeLife, NodeName, PlayerId};
use rookery_session::hub::Hub;
use rookery_session::listener::Listener;
use tokio::task::JoinSet;

use super::{Balance, Plan, Survey, round_now};
use crate::ops::view::Rebalanced;

/// The pause between two rounds of rebalancing. By then redirected sessions have reconnected, and new backups have their replicas.
const ROUND_EVERY: Duration = Duration::from_secs(2);

/// How long a node may take for its orders of one round.
const SHED_WITHIN: Duration = Duration::from_secs(60);

/// How long after a redirect a player is not redirected again. The client may ignore a redirect, or a load balancer may bring it back.
const SENT_ON_ONCE_IN: Duration = Duration::from_secs(600);

/// This node's part in rebalancing.
pub struct Balancer {
    hub: Arc<Hub>,
    peers: Peers,
    sent_on: Mutex<HashMap<PlayerId, Instant>>,
}

#[boxed]
impl Balancer {
    pub fn new(hub: Arc<Hub>, peers: Peers) -> Arc<Self> {
        Arc::new(Self {
            hub,
            peers,
            sent_on: Mutex::default(),
        })
    }

    /// Rebalances the cluster whenever this node is the leader. Runs until the node stops.
    pub async fn run(self: Arc<Self>, leader: Arc<Leader>) {
        let context = self.hub.context();
        let (mut balance, mut before) = (Balance::default(), Vec::new());
        while context.config().cluster.rebalance {
            beat::within(ROUND_EVERY).await;
            let members = self.settled_members().unwrap_or_default();
            let is_same = std::mem::replace(&mut before, members.clone()) == members;
            let survey = match leader.term() {
                Some(_) if is_same && members.len() > 1 => self.survey(&members).await.ok(),
                Some(_) | None => None,
            };
            let Some(survey) = survey.filter(|survey| survey.values().all(|holdings| holdings.rebalances)) else {
                balance = Balance::default();
                continue;
            };
            let plan = balance.step(context.now_ms(), &survey);
            if !plan.is_empty() {
                match self.order(plan).await.0 {
                    done if done == Rebalanced::default() => balance = Balance::default(),
                    Rebalanced {
                        matches,
                        backups,
                        sessions,
                        ..
                    } => tracing::info!(matches, backups, sessions, "the nodes are evened out"),
                }
            }
        }
    }

    /// Carries out one round at once, however little the nodes differ.
    ///
    /// # Errors
    /// `unavailable`, naming the node or the database that it waits for, or if matches that could move or return to their regions did not.
    pub(crate) async fn round(&self) -> Result<Rebalanced, Refusal> {
        let survey = self.survey(&self.settled_members()?).await?;
        let (done, failure) = self.order(round_now(&survey)).await;
        if let Some(failure) = failure.filter(|_| done == Rebalanced::default()) {
            return Err(Refusal::new(
                ErrorCode::Unavailable,
                format!("the nodes are still uneven: {failure}"),
            ));
        }
        if let Some(region) = region_without_room(&survey).filter(|_| done == Rebalanced::default()) {
            let message =
                format!("matches stay outside their region {region}, whose nodes have no room; add one there");
            return Err(Refusal::new(ErrorCode::Unavailable, message));
        }
        let abroad = survey.values().flat_map(|holdings| &holdings.abroad);
        let abroad = abroad.map(|(_, count)| count).sum();
        Ok(Rebalanced { abroad, ..done })
    }

    /// Returns the ready members. Fails if this node is impaired or another member is in transition, such as joining or draining.
    fn settled_members(&self) -> Result<Vec<NodeLife>, Refusal> {
        let members = self.hub.context().cluster().members().borrow().clone();
        if let Some(fault) = self.hub.member().impairment() {
            return Err(not_now(fault));
        }
        match members
            .iter()
            .find(|member| member.state != MemberState::Ready && !member.departed)
        {
            Some(member) => Err(not_now(format!("node {} is {}", member.peer.node, member.state))),
            None => Ok(members.ready().filter_map(|member| life_of(&member.peer)).collect()),
        }
    }

    async fn survey(&self, members: &[NodeLife]) -> Result<Survey, Refusal> {
        let mut survey = Survey::from([(self.hub.context().local().name.clone(), self.holdings())]);
        for (name, answer) in self.peers.ask_all(&PeerRequest::Holdings).await {
            if let PeerAnswer::Holdings(holdings) = answer {
                survey.insert(name, holdings);
            }
        }
        survey.retain(|name, holdings| holdings.is_ready && members.iter().any(|life| life.name == *name));
        match members.iter().find(|life| !survey.contains_key(&life.name)) {
            Some(life) => Err(not_now(format!("node {} is not ready, or does not answer", life.name))),
            None => Ok(survey),
        }
    }

    /// Sends each node its part of the plan. Returns what was moved and, if a node failed to carry out its orders, the reason.
    async fn order(&self, plan: Plan) -> (Rebalanced, Option<String>) {
        let mut asking = JoinSet::new();
        for (node, orders) in plan {
            let peers = self.peers.clone();
            asking.spawn(async move { (peers.ask(&node, &PeerRequest::Shed { orders }, SHED_WITHIN).await, node) });
        }
        let (mut done, mut failure) = (Rebalanced::default(), None);
        for (answer, node) in asking.join_all().await {
            match answer {
                Ok(PeerAnswer::Shed {
                    matches,
                    backups,
                    sessions,
                }) => {
                    done += Rebalanced {
                        matches,
                        backups,
                        sessions,
                        abroad: 0,
                    };
                }
                Ok(PeerAnswer::Refused(refusal)) | Err(refusal) => {
                    let reason = refusal.details.get("reason").and_then(|reason| reason.as_str());
                    failure = Some(format!(
                        "{node} has moved nothing: {}",
                        reason.unwrap_or(&refusal.message)
                    ));
                }
                Ok(_) => {}
            }
        }
        (done, failure)
    }

    /// This node's load, as it is reported to the leader for rebalancing.
    pub fn holdings(&self) -> Holdings {
        let (config, matches) = (self.hub.context().config(), self.hub.matches());
        let owned = matches.executor().owned();
        Holdings {
            // Matches that are over stay on their threads for a while.
            matches: matches.executor().count(|_| true) as u64,
            sessions: self.hub.sessions().count() as u64,
            backups: matches.executor().backups().into_iter().collect(),
            zone: zone_fact(config.node.zone.as_deref()),
            region: self.hub.member().region().map(str::to_owned),
            abroad: Vec::from_iter(
                matches
                    .abroad()
                    .into_iter()
                    .map(|(region, ids)| (region, ids.len() as u64)),
            ),
            has_room: matches.capacity().has_room(owned),
            is_ready: self.hub.member().why_not_ready().is_none(),
            rebalances: config.cluster.rebalance,
        }
    }

    /// Carries out this node's orders of one round.
    pub async fn shed(&self, orders: Vec<Shed>) -> PeerAnswer {
        let (mut matches, mut backups, mut sessions) = (0, 0, 0);
        let mut failure = None;
        for order in orders {
            match order {
                Shed::Matches { to, count } => match self.hub.matches().shed_matches(&to, count as usize).await {
                    Ok(moved) => matches += moved,
                    Err(refusal) => failure = Some(refusal),
                },
                Shed::Abroad { to, count } => match self.hub.matches().send_home(&to, count as usize).await {
                    Ok(moved) => matches += moved,
                    Err(refusal) => failure = Some(refusal),
                },
                Shed::Backups { from, to, count } => {
                    backups += self.hub.matches().shed_backups(&from, &to, count as usize)
                }
                Shed::Sessions { to, count } => sessions += self.shed_sessions(&to, count as usize),
            }
        }
        match failure.filter(|_| matches + backups + sessions == 0) {
            Some(refusal) => PeerAnswer::Refused(refusal),
            None => PeerAnswer::Shed {
                matches,
                backups,
                sessions,
            },
        }
    }

    /// Asks up to `count` clients to resume their sessions on the node `to`, starting with those in no match. Their sockets stay open.
    /// Clients that would come back because this node owns their matches are skipped.
    fn shed_sessions(&self, to: &NodeName, count: usize) -> u64 {
        let Some(url) = self
            .hub
            .member()
            .find(to)
            .and_then(|member| member.facts.get("ep").cloned())
        else {
            return 0;
        };
        let (mut sessions, mut sent_on) = (self.hub.sessions().all(), self.sent_on.lock());
        sent_on.retain(|_, at| at.elapsed() < SENT_ON_ONCE_IN);
        sessions.retain(|session| !sent_on.contains_key(&session.player()) && !session.is_at_owner());
        sessions.sort_by_cached_key(|session| session.is_playing());
        sessions.truncate(count);
        for session in &sessions {
            sent_on.insert(session.player(), Instant::now());
            session.send_on("rebalance", ROUND_EVERY.as_millis() as u64 / 2, vec![url.clone()]);
        }
        self.hub
            .context()
            .metrics()
            .sessions_sent_on
            .inc_by(sessions.len() as u64);
        sessions.len() as u64
    }
}

/// Finds a region to which matches should return but whose nodes are all full. One without nodes does not count, as it may be retired.
fn region_without_room(survey: &Survey) -> Option<&String> {
    let homes = survey.values().flat_map(|holdings| &holdings.abroad);
    homes.map(|(region, _)| region).find(|region| {
        let mut nodes = survey
            .values()
            .filter(|node| node.region.as_ref() == Some(*region))
            .peekable();
        nodes.peek().is_some() && nodes.all(|node| !node.has_room)
    })
}

fn not_now(why: String) -> Refusal {
    Refusal::new(ErrorCode::Unavailable, format!("nothing is rebalanced while {why}"))
}
