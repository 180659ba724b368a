//! The operators' side of a node: their HTTP interface, the web pages that a node serves, and draining. May call
//! everything below; of players' requests only their own export and erasure pass through here.

pub mod audit;
pub mod balance;
pub mod cut_off;
pub mod drain;
pub mod history;
pub mod operations;
pub mod ops;
pub mod pages;
pub mod players;
pub mod timeline;
pub mod tokens;
