//! Outputs: the messages of a match to its players. The types are those of the wire protocol, because outputs travel to
//! gateways unchanged.

pub use rookery_protocol::output::{Audience, Body, Joined, Output, PublishedValue};
