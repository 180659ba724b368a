//! Invites clients to reconnect directly to the node that owns their matches. This file finds the sessions and nodes that qualify;
//! `shortcut.rs` decides when.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use rookery_base::beat;
use rookery_cluster::facts::{FULL, Headroom, region_of};
use rookery_cluster::member::life_of;
use rookery_gossip::Member;
use rookery_protocol::NodeLife;
use rookery_protocol::client::ServerMessage;

use super::Hub;
use crate::Session;
use crate::link::Route;
use crate::listener::Listener;
use crate::shortcut::{Habit, Shortcut, came_directly};

const ROUND_EVERY: Duration = Duration::from_secs(1);

/// The most clients invited to reconnect to their matches' owner per round. Each costs the owner a handshake and a full state view.
const OFFERS_MAX: usize = 250;

/// The largest match whose clients are invited to connect directly to its owner. The sockets of a larger match stay spread over the
/// gateways, which share the work of writing to them.
const PLAYERS_MAX: usize = 64;

/// A node that uses this many tenths of its memory or processors is sent no more sockets.
const PRESSURE_MAX: u64 = 7;

impl Hub {
    /// Whether a client that connected through the URL `via` may be sent to other nodes. A node without a configured client URL may be
    /// behind a load balancer, which its clients must not bypass.
    pub(crate) fn allows_shortcuts(&self, via: &str) -> bool {
        let config = self.context().config();
        let is_direct = || self.member().urls().first().is_some_and(|own| came_directly(via, own));
        config.cluster.direct && (config.advertise.client.is_some() || is_direct())
    }

    /// Periodically invites clients to reconnect directly to their matches' owner. Runs until the node stops.
    pub(super) async fn offer_shortcuts(self: Arc<Self>) {
        loop {
            beat::within(ROUND_EVERY).await;
            if self.sessions().count() == 0 {
                continue;
            }
            let urls = self.shortcut_urls();
            if urls.is_empty() {
                continue;
            }
            let (now_ms, sessions) = (self.context().now_ms(), self.sessions().all());
            let offered = sessions.iter().filter(|session| session.offer_shortcut(now_ms, &urls));
            let count = offered.take(OFFERS_MAX).count();
            self.context().metrics().shortcuts_offered.inc_by(count as u64);
        }
    }

    /// The other nodes of this region that are ready, have room, and have a URL that leads to them alone.
    fn shortcut_urls(&self) -> HashMap<NodeLife, String> {
        let members = self.context().cluster().members().borrow().clone();
        let mut users: HashMap<&String, usize> = HashMap::new();
        let present = members.iter().filter(|member| !member.departed);
        for url in present.filter_map(|member| member.facts.get("ep")) {
            *users.entry(url).or_default() += 1;
        }
        let has_room =
            |member: &Member| !member.facts.contains_key(FULL) && Headroom::of(member).pressure < PRESSURE_MAX;
        let takers = members
            .ready()
            .filter(|member| region_of(member) == self.member().region() && has_room(member));
        let urls = takers.filter_map(|member| {
            let life = life_of(&member.peer).filter(|life| life != self.context().local())?;
            let url = member.facts.get("ep").filter(|url| users.get(url) == Some(&1))?;
            Some((life, url.clone()))
        });
        urls.collect()
    }
}

impl Session {
    /// Sets whether, and from when, the client may be invited to reconnect directly to its matches' owner.
    pub(crate) fn with_shortcut(mut self, shortcut: Option<Shortcut>) -> Self {
        self.shortcut = shortcut.map(|shortcut| Box::new(shortcut.into()));
        self
    }

    /// Whether this node owns all the session's matches, so that a client sent to another node would be invited back here.
    pub fn is_at_owner(&self) -> bool {
        self.shortcut.is_some() && self.sole_owner().as_ref() == Some(self.hub.context().local())
    }

    /// Invites the client to reconnect directly to its matches' owner, if an invitation is due. Returns whether it was.
    fn offer_shortcut(&self, now_ms: u64, urls: &HashMap<NodeLife, String>) -> bool {
        let Some(shortcut) = &self.shortcut else { return false };
        let target = self.sole_owner().and_then(|owner| urls.get_key_value(&owner));
        let habit = match self.departed().is_empty() {
            true => Habit::Stays,
            false => Habit::Roams,
        };
        let is_due = shortcut.lock().step(now_ms, target.map(|(owner, _)| owner), habit);
        if let Some((_, url)) = target.filter(|_| is_due) {
            let offer = ServerMessage::SessionGoingAway {
                reason: "direct".into(),
                within_ms: 0,
                nodes: vec![url.clone()],
            };
            self.send(None, &offer);
        }
        is_due
    }

    /// The node that owns all matches of the session, if it is seated in each and none is large.
    fn sole_owner(&self) -> Option<NodeLife> {
        // A link's lock is taken before the session's, so the matches are copied first.
        let matches: Vec<_> = self.matches().values().cloned().collect();
        let mut owners = matches.iter().map(|joined| {
            let link = joined.link.lock();
            match link.route() {
                Route::Known { owner, .. } if joined.seat.is_some() && link.crowd() <= PLAYERS_MAX => {
                    Some(owner.clone())
                }
                Route::Known { .. } | Route::Locating { .. } => None,
            }
        });
        let first = owners.next()??;
        owners.all(|owner| owner.as_ref() == Some(&first)).then_some(first)
    }
}
