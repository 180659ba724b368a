//! Notifies other components of this node of what its commits have changed, so that they need not wait for their next database poll.
//!
//! A notification is only a hint. It is missed if the reply to COMMIT was lost, or if the listener lags.

use std::sync::Arc;

use rookery_protocol::peer::SocialNews;
use tokio::sync::broadcast;

/// What one transaction has changed, as announced to listeners on this node.
#[derive(Debug, Default, PartialEq)]
pub struct News {
    /// Whether scores have changed position in a ranking, so that there are recorded moves to fold into the rank counts.
    pub scores_moved: bool,
    pub social: SocialNews,
    /// How many notifications were written.
    pub notifications: u64,
}

impl News {
    /// Broadcasts the changes of a committed transaction to the listeners, if there are any changes.
    pub(crate) fn send(self, listeners: &broadcast::Sender<Arc<Self>>) {
        if self != Self::default() {
            // Nobody may listen.
            let _ = listeners.send(Arc::new(self));
        }
    }
}
