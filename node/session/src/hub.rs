//! The hub of a gateway: all sessions of this node, and one link (the gateway's connection to a match) for each match that any of them is
//! in.
//!
//! By file: `links` passes frames between owners and links, and runs the links' timers. `lookup` finds a match whose owner has changed.
//! `join` joins a match by id or name, and `resume` restores the seats that a session had before. `quick` serves `match.quick`, and
//! `room_code` has the codes of private rooms. `shortcuts` invites clients to connect directly to their matches' owner. `player` finds the
//! match that a player is in, and `seats` finds all seats of a player. `names` tracks renames, `settlements` tells sessions the outcome of
//! unconfirmed results, and `passwords` checks rooms' passwords.
//!
//! The rules of a match are in `session::link` on this side and in `executor::room` on the owner's. The database is not on the path of a
//! message: it is queried when a match is joined for the first time, or when its owner has changed.

mod gate;
mod join;
pub(super) mod last_view;
mod links;
mod lookup;
mod names;
mod own_matches;
mod passwords;
mod player;
pub(super) mod quick;
mod resume;
mod room_code;
mod seats;
mod settlements;
mod shortcuts;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use parking_lot::Mutex;
use rookery_cluster::context::NodeContext;
use rookery_cluster::directory::ClusterDirectory;
use rookery_cluster::member::LocalMember;
use rookery_cluster::peers::Peers;
use rookery_hosting::mail::MailRouter;
use rookery_hosting::matches::Matches;
use rookery_protocol::MatchId;
use tokio::sync::{Notify, mpsc};

use super::guesses::Guesses;
use super::registry::Sessions;
use super::services::SessionServices;
use super::settlement::Unsettled;
use super::{Session, SharedLink};

/// The most matches that may be queued for a lookup of their owner. A node has far fewer links to matches.
const LOOKUPS_MAX: usize = 65_536;

/// How many seats may fetch the final state of an ended match at once. The owner decodes the whole match for each.
const LAST_VIEWS_AT_ONCE: usize = 64;

/// The dependencies with which a hub is started.
pub struct HubParts {
    pub context: Arc<NodeContext>,
    pub member: Arc<LocalMember>,
    pub peers: Peers,
    pub directory: Arc<ClusterDirectory>,
    pub matches: Arc<Matches>,
    pub mail: Arc<MailRouter>,
    pub sessions: Arc<Sessions>,
    pub services: Arc<dyn SessionServices>,
}

/// The sessions and links of this node. Shared by all sessions.
pub struct Hub {
    parts: HubParts,
    links: Mutex<HashMap<MatchId, SharedLink>>,
    link_opened: Notify,
    next_stream: AtomicU64,
    lookups: mpsc::Sender<MatchId>,
    /// Calls of `match.quick` that wait for a match.
    quick_queues: quick::QuickQueues,
    last_view_turns: tokio::sync::Semaphore,
    renames: names::RecentRenames,
    guesses: Mutex<Guesses>,
    unsettled: Mutex<Unsettled>,
    result_awaited: Notify,
}

impl Hub {
    /// Starts the hub's tasks, which run until the node stops. `lost` receives the matches of this node that another
    /// node owns now.
    pub fn start(parts: HubParts, lost: mpsc::Receiver<MatchId>) -> Arc<Self> {
        let (lookups, criteria) = mpsc::channel(LOOKUPS_MAX);
        let generation = parts.context.local().generation;
        let hub = Arc::new(Self {
            parts,
            links: Mutex::default(),
            link_opened: Notify::new(),
            // Above the numbers of every earlier life of this node, as long as it opened fewer than a thousand links a
            // millisecond.
            next_stream: AtomicU64::new(generation << 10),
            lookups,
            quick_queues: quick::QuickQueues::default(),
            last_view_turns: tokio::sync::Semaphore::new(LAST_VIEWS_AT_ONCE),
            renames: names::RecentRenames::default(),
            guesses: Mutex::default(),
            unsettled: Mutex::default(),
            result_awaited: Notify::new(),
        });
        hub.context().spawn(Arc::clone(&hub).look_up(criteria));
        hub.context().spawn(Arc::clone(&hub).locate_lost(lost));
        hub.context().spawn(Arc::clone(&hub).wake_links());
        hub.context().spawn(Arc::clone(&hub).follow_names());
        hub.context().spawn(Arc::clone(&hub).settle_results());
        if hub.context().config().cluster.direct {
            hub.context().spawn(Arc::clone(&hub).offer_shortcuts());
        }
        hub
    }

    pub fn context(&self) -> &Arc<NodeContext> {
        &self.parts.context
    }

    pub fn member(&self) -> &LocalMember {
        &self.parts.member
    }

    pub fn matches(&self) -> &Arc<Matches> {
        &self.parts.matches
    }

    /// The sessions with a socket on this node.
    pub fn sessions(&self) -> &Sessions {
        &self.parts.sessions
    }

    pub(super) fn services(&self) -> &dyn SessionServices {
        &*self.parts.services
    }

    /// Registers a newly opened session, and notifies the services. `channels` lists the chat channels that its client was in, each with
    /// the last line that it has.
    pub(crate) fn session_opened(&self, session: &Arc<Session>, channels: Vec<(String, u64)>) {
        self.services().opening(session, channels);
        self.sessions().insert(Arc::clone(session));
        self.services().opened(session);
    }

    /// Unregisters a session whose socket has closed, and notifies the services.
    pub(crate) fn session_closed(&self, session: &Session) {
        self.sessions().remove(session);
        self.services().closed(session);
    }
}
