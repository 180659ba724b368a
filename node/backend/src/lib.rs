//! Implements a game's backend: functions and gates, and the requests that matches and functions make for counters, leaderboards and the
//! like.
//!
//! It holds no durable state, so any node can serve any call. Counters, ranks, jobs and schedules are database rows, and every commit has
//! an idempotency key, so it applies once. Nodes queue calls and cache public reads only to save work.

mod endpoints;
pub mod functions;
pub mod gates;
pub mod hooks;
pub mod jobs;
pub mod leaderboards;
pub mod players;
pub mod public_reads;
pub mod requests;
pub mod schedules;
mod signing;

use std::sync::Arc;

use bytes::Bytes;
use rookery_cluster::context::NodeContext;
use rookery_hosting::matches::Matches;
use rookery_protocol::error::Refusal;

use self::endpoints::Endpoints;
use self::functions::calls::Calls;
pub use self::functions::{Call, CallError, Caller, Player};
use self::jobs::Backlog;
use self::leaderboards::Leaderboards;
use self::requests::Reads;

/// A callback that reads an item of shared content by collection and key, and returns its JSON and version. The content service is in a
/// higher layer, so it cannot be called directly.
pub type ReadContent = Box<dyn Fn(&str, &str) -> Result<Option<(Bytes, u64)>, Refusal> + Send + Sync>;

/// The parts of the node that the backend uses.
pub struct BackendParts {
    pub context: Arc<NodeContext>,
    pub matches: Arc<Matches>,
    pub content: ReadContent,
}

/// The backend on this node.
pub struct Backend {
    pub leaderboards: Leaderboards,
    context: Arc<NodeContext>,
    matches: Arc<Matches>,
    content: ReadContent,
    calls: Calls,
    reads: Reads,
    backlog: Backlog,
    endpoints: Endpoints,
}

impl Backend {
    pub fn start(parts: BackendParts) -> Arc<Self> {
        Arc::new(Self {
            leaderboards: Leaderboards::start(&parts.context, parts.matches.modules()),
            calls: Calls::new(parts.context.config()),
            reads: Reads::start(&parts.context),
            backlog: Backlog::default(),
            endpoints: Endpoints::new(parts.context.config(), parts.context.shared_metrics()),
            context: parts.context,
            matches: parts.matches,
            content: parts.content,
        })
    }

    pub fn context(&self) -> &Arc<NodeContext> {
        &self.context
    }

    pub fn matches(&self) -> &Arc<Matches> {
        &self.matches
    }
}
