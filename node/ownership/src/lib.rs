//! Decides who owns a match, who has a copy of it, and who continues it when its owner dies or hands it over.
//!
//! These are state machines without a clock, a network or a database. Each takes an input and the time, and returns
//! effects for its driver to perform in order. They know nothing of what a match is: records and images are type
//! parameters.
//!
//! # The protocol
//!
//! A match has an owner, which executes it, and usually a backup, which keeps an image and the records of the events
//! since. The owner sends each batch of records to the backup, and what came of the events leaves when the backup has
//! them. The row of the match in the database names both nodes under an epoch. Each change is one compare-and-swap to
//! the next epoch, by the owner, by its backup, or by a third node when neither can be alive. The database is not part
//! of anything else, so a pair plays on while it is away.
//!
//! A match moves by an exchange: the owner makes the next one its backup, stops, and keeps the match as it is then as a
//! copy. One swap gives each the other's role, so two nodes have the match all the time.
//!
//! This is primary-backup replication with a separate arbiter of the configuration, as in PacificA (Lin, Yang, Zhang and
//! Zhou, MSR-TR-2008-25) and Vertical Paxos (Lamport, Malkhi and Zhou, MSR-TR-2009-63). That nodes keep what they own
//! only for a term that they renew is from Gray and Cheriton, "Leases" (SOSP 1989). In PacificA the lease is between the
//! primary and its secondaries. Here a node has one lease for all its matches, in the database, and a backup needs no
//! lease to run out before it requests the match: the owner releases nothing without it.
//!
//! # The machines
//!
//! | Module | One for each | Decides |
//! |---|---|---|
//! | [`owner`] | match that a node owns | what is cleared for sending, and who becomes the backup |
//! | [`backup`] | match of which a node has a copy | what is acknowledged, and when to take over |
//! | [`lease`] | node | until when its matches may speak |
//! | [`watch`] | node | whose lease is over, so that others may claim their matches |
//! | [`quorum`] | node | when a majority may end the lease of a pair early |
//! | [`audit`] | node | where its matches and their rows disagree |
//!
//! [`row`] is what the statements of the database do, and [`message`] what owners and backups send each other.
//!
//! About once a second a driver reads the rows of all nodes for [`watch`], and the rows of the matches that name this
//! node or of which it has a copy for their machines. It gives a row to the machines of its match whenever it has read
//! one, and checks [`Owner::may_speak`](owner::Owner::may_speak) right before it sends anything for a match.
//!
//! The server drives all but [`watch`]. There the database's statements decide whose lease is over, and [`watch`] and [`row`]
//! are their model. `tests/store/src/ownership.rs` gives the model and both databases the same seeded histories.
//!
//! # Invariants
//!
//! They hold with any loss, delay, repetition and reordering of messages, while nodes crash or are suspended, and while
//! the database is away or its clock steps:
//!
//! - `one_owner_is_heard`: of each event, clients hear one outcome, whichever nodes believe to own the match. Nothing
//!   new is heard of an incarnation after a later one has begun.
//! - `cleared_is_kept`: a backup that takes over has every event of which anything was cleared for sending.
//! - `outputs_follow_each_other`: a client's inputs are acknowledged in their order, each once.
//! - `no_healthy_match_is_written_off`: no match is lost or reset while its owner renews its lease, whatever other nodes
//!   think of it, and however long it takes to rebuild a copy.
//! - `given_up_holds_no_lease`: while the votes in its row say that a node is given up, its pairs stand still.
//! - `every_match_goes_on_or_is_lost`: when the faults end, each match runs with the backup that it should have and takes
//!   inputs, or its row says that it is over.
//!
//! A simulation of whole clusters checks them with 2,000 seeds (10,000 at full size), and a search goes through every state of three
//! nodes and one match with two faults. Both run with `cargo test`. `ROOKERY_SEEDS` and `ROOKERY_SEARCH=deep` make them longer.

pub mod audit;
pub mod backup;
mod breaks;
pub mod lease;
pub mod message;
pub mod owner;
pub mod quorum;
pub mod row;
pub mod watch;

#[cfg(test)]
mod search;
#[cfg(test)]
mod simulation;
#[cfg(test)]
mod testing;
