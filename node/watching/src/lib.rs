//! Shows matches to those who have no seat, live or from a recording. docs/reference/watching.md has the rules.
//!
//! ```text
//! the owner's stream ──▶ audience/feed ──┐
//!                                        ├─ beats ─▶ stage ──▶ camera ──▶ clips
//! a recording ─────────▶ replays/reels ──┘          (all)     (one view)
//! ```
//!
//! `watch` and `replay` serve the clients' requests, by the rules of `access`.
//!
//! Invariants: only a camera turns a match into bytes for a viewer. No viewer is told a match's id. All work that grows with the viewers of a
//! match runs on threads of low priority. A replay is computed from the stored recording alone.

mod access;
mod audience;
mod background;
mod camera;
mod gate;
mod link;
mod replay;
mod replays;
mod shelf;
mod stage;
mod watch;

use std::sync::Arc;

use rookery_backend::Backend;
use rookery_base::share::{Places, Sizes};
use rookery_cluster::context::NodeContext;
use rookery_cluster::peers::Peers;
use rookery_hosting::matches::Matches;
use rookery_protocol::NodeLife;
use rookery_protocol::peer::Down;
use rookery_session::Session;

use self::audience::Audiences;
use self::replay::Passes;
pub use self::replays::{Clip, Replays, Wanted};
use self::shelf::Shelf;

/// The watchers and the replays of this node.
pub struct Watching {
    peers: Peers,
    backend: Arc<Backend>,
    audiences: Audiences,
    replays: Arc<Replays>,
    shelf: Arc<Shelf>,
    passes: Passes,
    /// A request of a replay holds a recording in memory, so each player has one at a time.
    replaying: Places,
}

impl Watching {
    /// Its threads start with their first viewer.
    pub fn new(context: &Arc<NodeContext>, peers: &Peers, matches: &Arc<Matches>, backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            peers: peers.clone(),
            backend: Arc::clone(backend),
            audiences: Audiences::default(),
            replays: Arc::new(Replays::new(context, matches)),
            shelf: Arc::new(Shelf::new()),
            passes: Passes::default(),
            replaying: Places::new(Sizes::shared(256, 1)),
        })
    }

    /// Replays without gates, for operators.
    pub fn replays(&self) -> &Arc<Replays> {
        &self.replays
    }

    /// Takes a message of an owner.
    pub fn down(&self, from: &NodeLife, message: Down) {
        self.audiences.down(from, message);
    }

    pub fn session_closed(&self, session: &Session) {
        self.passes.lock().remove(&session.id());
    }
}
