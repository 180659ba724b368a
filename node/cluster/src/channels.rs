//! The numbered channels between nodes, and the group of the nodes that store modules. Both are part of the protocol
//! between releases: a number is never reused.

use rookery_gossip::Channel;

/// Joins, leaves and inputs, from gateways to owners.
pub const UP: Channel = Channel::new(0);

/// Outputs and responses, from owners to gateways.
pub const DOWN: Channel = Channel::new(1);

/// The directory: where players, matches and names are, and who is online.
pub const DIRECTORY: Channel = Channel::new(2);

/// Chat: lines, and which node subscribes to which channel.
pub const CHAT: Channel = Channel::new(3);

/// Mail between matches, and players who are transferred.
pub const MAIL: Channel = Channel::new(4);

/// Records of events from owners to backups, and their answers.
pub const REPLICATION: Channel = Channel::new(5);

/// Snapshots of matches and other large messages for backups, in pieces.
pub const SNAPSHOTS: Channel = Channel::new(6);

/// Database operations that a node with high latency to the database sends to one with lower latency, and their results.
pub const RELAY: Channel = Channel::new(7);

/// The group of all nodes that store modules. New publications are announced to it.
pub const MODULES_GROUP: &str = "modules";
