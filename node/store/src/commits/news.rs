//! Tells the parts of this node what its commits have changed, so that they need not wait for their next look at the database.
//!
//! It is only a hint: there is none if the answer to COMMIT was lost, or for a listener that lags.

use std::sync::Arc;

use rookery_protocol::peer::SocialNews;
use tokio::sync::broadcast;

/// The news of one transaction.
#[derive(Debug, Default, PartialEq)]
pub struct News {
    /// Scores have changed their places, so there are moves to be folded.
    pub scores_moved: bool,
    pub social: SocialNews,
    /// How many notifications were written.
    pub notifications: u64,
}

impl News {
    /// Sends the news of a transaction that has committed, if there is any.
    pub(crate) fn send(self, listeners: &broadcast::Sender<Arc<Self>>) {
        if self != Self::default() {
            // Nobody may listen.
            let _ = listeners.send(Arc::new(self));
        }
    }
}
