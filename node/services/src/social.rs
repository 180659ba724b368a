//! Serves friends, blocks, groups and notifications to the players on this node.
//!
//! The rules are in `rookery_rules::relations`, and the data is in the database. A node that has changed something announces whose inboxes
//! are affected, and each node reads those of its own players. It also reads a player's inbox when a session opens, and all inboxes every
//! few seconds, so a lost announcement only delays a push. This module tells presence, chat and parties when a block or a membership has
//! changed.
//!
//! Parts: `deliveries` tracks what each session has been sent, and does no IO. `task` reads inboxes and deletes old data, `requests` serves
//! clients, and `orders` serves operators.

mod deliveries;
mod orders;
mod requests;
mod task;

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use rookery_backend::Backend;
use rookery_cluster::context::NodeContext;
use rookery_gossip::Membership;
use rookery_protocol::peer::{self, SocialNews};
use rookery_session::Session;
use rookery_session::listener::Listener;
use rookery_session::registry::Sessions;

use self::deliveries::Deliveries;
pub use self::requests::{group_id, player_id};
use crate::changes::Changes;
use crate::chat::Chat;
use crate::party::Parties;
use crate::presence::Presence;

/// The name of the broadcast group, joined by all nodes, to which inbox changes are announced.
pub const GROUP: &str = "social";

/// The most entries of each list in one announcement to other nodes, which keeps it below 150 KB.
const ANNOUNCED_MAX: usize = 1_000;

/// The parts of the node that [`Social`] calls.
pub struct SocialParts {
    pub context: Arc<NodeContext>,
    pub sessions: Arc<Sessions>,
    pub backend: Arc<Backend>,
    pub presence: Arc<Presence>,
    pub chat: Arc<Chat>,
    pub parties: Arc<Parties>,
}

/// Relations and notifications on this node.
pub struct Social {
    parts: SocialParts,
    deliveries: Mutex<Deliveries>,
    /// Players whose inboxes are to be read.
    changes: Changes,
    /// This node's membership in the inbox change broadcast group. `None` if the mesh refused it: periodic reads then find changes.
    _group: Option<Membership>,
}

impl Social {
    pub fn start(parts: SocialParts) -> Arc<Self> {
        let group = parts.context.cluster().join(GROUP).map_err(|error| {
            tracing::warn!(%error, "notifications and changes of relations will be noticed late");
        });
        let social = Arc::new(Self {
            parts,
            deliveries: Mutex::default(),
            changes: Changes::default(),
            _group: group.ok(),
        });
        task::start(&social);
        social
    }

    /// Registers a new session, which is then sent its unread notifications. The presence service must already know the session.
    pub(crate) fn session_opened(&self, session: &Session) {
        let now_ms = self.parts.context.now_ms();
        self.deliveries.lock().opened(now_ms, session.player(), session.id());
        self.changes.add([session.player()]);
    }

    /// Unregisters a session whose socket has closed.
    pub(crate) fn session_closed(&self, session: &Session) {
        self.deliveries.lock().closed(session.player(), session.id());
    }

    /// Handles another node's announcement that it has changed some players' inboxes.
    pub(crate) fn announced(&self, bytes: &Bytes) {
        match peer::decode::<SocialNews>(bytes) {
            Ok(news) => self.take(&news),
            Err(_) => self.parts.context.metrics().peer_undecodable.inc(),
        }
    }

    /// Announces a committed change to all nodes, this one included. A node that does not get it finds the change within seconds.
    fn announce(&self, news: &SocialNews) {
        self.take(news);
        let (mut players, mut blocked, mut removed) = (news.players.iter(), news.blocked.iter(), news.removed.iter());
        loop {
            let part = SocialNews {
                players: players.by_ref().take(ANNOUNCED_MAX).copied().collect(),
                blocked: blocked.by_ref().take(ANNOUNCED_MAX).copied().collect(),
                removed: removed.by_ref().take(ANNOUNCED_MAX).copied().collect(),
            };
            if part == SocialNews::default() {
                return;
            }
            let _ = self.parts.context.cluster().broadcast(GROUP, &peer::encode(&part));
        }
    }

    /// Applies an announced change on this node, and schedules reads of the affected inboxes. Blocks and group removals take effect before
    /// any read, because the player who made one may send their next chat line at once.
    fn take(&self, news: &SocialNews) {
        self.parts.chat.remove_from_groups(&news.removed);
        let mut deliveries = self.deliveries.lock();
        for &(one, other) in &news.blocked {
            for (player, other) in [(one, other), (other, one)] {
                if deliveries.doubt_access(player) {
                    self.parts.presence.keep_apart(player, other);
                    self.changes.add([player]);
                }
            }
        }
        let here = news
            .players
            .iter()
            .copied()
            .filter(|player| deliveries.is_here(*player));
        self.changes.add(here);
    }
}
