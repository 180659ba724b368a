//! Implements the operators' side of a node: their HTTP API, the web pages that a node serves, and draining. It may call every lower layer.
//! The only players' requests handled here are the export and erasure of their own data.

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
