//! Divides a node's resources fairly between players. It sets each player's quota (share) over all their sessions, and the order in which
//! waiting requests are served.
//!
//! A client's request runs under a [`Payer`], which is a task-local value. Each scarce resource reads it: [`Places`] for connections,
//! instances and threads, and [`Backlog`] for queues. So the code between the request and the resource knows nothing of shares. Work
//! without a payer is the node's own. Nothing here spans nodes.
//!
//! Invariant: a request is delayed or refused for its player's time budget only before it has used anything. So such a refusal means that
//! nothing was done. No request runs outside its player's share, but inputs to a match are drawn from it 16 at a time.
//!
//! Parts: `usage`* has a player's budgets, `fair_queue`* decides who gets the next permit, `players` holds this node's shares, `payer`
//! tracks one request, and `places` waits for a permit and charges for it. (* pure)

mod fair_queue;
mod payer;
mod places;
mod players;
#[cfg(test)]
mod tests;
mod usage;

pub use self::fair_queue::Sizes;
pub use self::payer::{Lane, Payer, Queued, begin, explain, identify, in_lane, lane, pace, proceed, refusal};
pub use self::places::{Place, Places, SharedCost};
pub use self::players::{PlayerShare, SessionPlace, Shares};
pub use self::usage::{Backlog, RequestClass};
