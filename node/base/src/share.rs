//! Fair shares of a node: what one player may use over all their sessions, and who goes first where many wait.
//!
//! A client's request runs under a [`Payer`], which is a task-local value. Whatever is scarce reads it: [`Places`] for connections,
//! instances and threads, and [`Backlog`] for queues. So the code between the request and the resource knows nothing of shares. Work
//! without a payer is the node's own. Nothing here spans nodes.
//!
//! Invariant: a request is paused or refused for its player's time only before it has used anything. So that refusal means that nothing
//! was done. No request runs outside its player's share, but inputs to a match are drawn from it 16 at a time.
//!
//! Parts: `usage`* a player's budgets, `fair_queue`* who gets the next place, `players` the shares of this node, `payer` one request,
//! `places` waiting and paying for a place. (* pure)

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
