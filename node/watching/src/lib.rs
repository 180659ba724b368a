//! Shows matches to viewers who have no seat, live or from a recording. docs/reference/watching.md has the rules.
//!
//! ```text
//! the owner's stream ──▶ audience/feed ──┐
//!                                        ├─ beats ─▶ stage ──▶ camera ──▶ clips
//! a recording ─────────▶ replays/reels ──┘          (all)     (one view)
//! ```
//!
//! `watch` and `replay` serve the clients' requests, by the rules of `access`.
//!
//! Invariants: only a camera turns a match into bytes for a viewer. No viewer is told a match's id. All work that grows with the viewers of
//! a match runs on threads of low priority. A replay is computed from the stored recording alone.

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
    /// Limits concurrent replay requests to one per player, because each holds a recording in memory.
    replaying: Places,
}

impl Watching {
    /// Creates the service for watching and replays. Its threads start only when their first viewer arrives.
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

    /// Returns the replay service for direct use by operators, which bypasses the game's gate functions.
    pub fn replays(&self) -> &Arc<Replays> {
        &self.replays
    }

    /// Handles a message of the audience stream from a match's owner.
    pub fn down(&self, from: &NodeLife, message: Down) {
        self.audiences.down(from, message);
    }

    pub fn session_closed(&self, session: &Session) {
        self.passes.lock().remove(&session.id());
    }
}
