//! The operators' side of a node: their HTTP interface, the web pages that a node serves, and draining. May call
//! everything below; players' requests never pass through here.

pub mod balance;
pub mod cut_off;
pub mod drain;
pub mod operations;
pub mod ops;
pub mod pages;
