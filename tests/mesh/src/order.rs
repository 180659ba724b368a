//! The protocol between a test and a mesh node process: one line of JSON per message, over the process's standard streams.
//!
//! `Setup` is the process's only argument. Every [`Order`] (a command) is answered once, under its number; orders run concurrently.
//! [`Event`]s are sent unrequested. All times are [`now_us`](crate::now_us), so the messages of different processes can be ordered.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

/// The configuration of a mesh node process.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Setup {
    pub name: String,
    /// The node's generation, which must rise at each start under the same name. With 0, the time of day is used.
    pub generation: u64,
    pub profile: Pace,
    pub cluster_name: String,
    pub secret: String,
    pub listen: SocketAddr,
    /// The address that the node advertises to others, if it differs from the one on which it listens.
    pub advertise: Option<String>,
    pub seeds: Vec<String>,
    pub dns: Vec<String>,
    /// How often seeds and names are looked up again, in milliseconds.
    pub poll_ms: u64,
}

/// The mesh's timing profile.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Pace {
    Default,
    Lan,
}

/// A command to a mesh node, with the number that its answer will carry.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Numbered {
    pub id: u64,
    #[serde(flatten)]
    pub order: Order,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "snake_case")]
pub enum Order {
    /// Joins each group, adding another membership if the node is already in it. Answered with `Done`.
    Join { groups: Vec<String> },
    /// Drops one membership of each group. Answered with `Done`.
    Leave { groups: Vec<String> },
    /// Sets a key and value in the node's gossiped state. Answered with `Done`.
    Fact { key: String, value: String },
    /// Removes a key from the node's gossiped state. Answered with `Done`.
    RemoveFact { key: String },
    /// Sets the node's member state: `ready`, `draining` or `joining`. Answered with `Done`.
    State { state: String },
    /// Asks which nodes are in each group, as this node sees it. Answered with `Groups`.
    Groups { groups: Vec<String> },
    /// Starts watching these groups: each change of their nodes is reported as an `Event::Group`. Answered with `Done`.
    Watch { groups: Vec<String> },
    /// Watches these groups no longer. Answered with `Done`.
    Unwatch { groups: Vec<String> },
    /// Joins `joins_per_s` new groups a second, named `prefix/number`, and leaves each after a second, except one in `stay_one_of`.
    /// Answered with `Churned` once `for_ms` is over and the other groups are left.
    Churn {
        prefix: String,
        joins_per_s: u64,
        stay_one_of: u64,
        for_ms: u64,
    },
    /// Sends `count` broadcasts to the group, numbered from 0, each of `bytes` bytes (at least 8). Answered with `Broadcast`.
    Broadcast { group: String, count: u64, bytes: usize },
    /// Sends numbered messages of `bytes` bytes on each of the channels, at `bytes_per_s` or else as fast as possible. Answered with `Bulk`
    /// after `for_ms`.
    Bulk {
        to: String,
        channels: Vec<u8>,
        bytes: usize,
        for_ms: u64,
        bytes_per_s: Option<u64>,
    },
    /// Sends a request to a node every `every_ms`, each with its own deadline, without waiting for earlier ones. Answered with `RoundTrips`
    /// at the end.
    Ask {
        to: String,
        every_ms: u64,
        deadline_ms: u64,
        for_ms: u64,
    },
    /// Everything that the node knows of itself and of the others. Answered with `Report`.
    Report,
    /// Leaves the cluster gracefully and exits. Answered with `Done`.
    Goodbye,
}

/// One line of a mesh node's output: an answer or an event.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "said", rename_all = "snake_case")]
pub enum Said {
    Event(Event),
    Answer { id: u64, at_us: u64, answer: Answer },
}

/// An event that a mesh node reports without being asked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// When the event happened, in microseconds of the machine's monotonic clock.
    pub at_us: u64,
    #[serde(flatten)]
    pub kind: EventKind,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum EventKind {
    /// The node's mesh has started.
    Ready { generation: u64, addr: String },
    /// A member has appeared, or changed its state or generation. `state` is `None` if it is no longer listed.
    Member {
        node: String,
        generation: u64,
        state: Option<String>,
    },
    /// The data link to a peer has connected, or, with `gone`, that generation of the peer has ended.
    Link { node: String, generation: u64, gone: bool },
    /// The nodes of a watched group have changed to this list.
    Group { group: String, nodes: Vec<String> },
    /// The mesh has shut down because of a fault.
    Fault { why: String },
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum Answer {
    Done,
    /// The command failed. Its steps before the failure have taken effect.
    Refused {
        why: String,
    },
    Groups {
        nodes: BTreeMap<String, Vec<String>>,
    },
    Churned {
        joined: u64,
        /// The longest time that a join or a departure took, in microseconds.
        slowest_us: u64,
        staying: Vec<String>,
    },
    Broadcast {
        copies: u64,
        refused: u64,
    },
    Bulk {
        messages: u64,
        bytes: u64,
        took_us: u64,
    },
    RoundTrips {
        tries: Vec<Try>,
    },
    Report(Box<Report>),
}

/// The timing and result of one request sent for `Order::Ask`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Try {
    pub asked_us: u64,
    /// When the answer arrived. `None` if there was none.
    pub answered_us: Option<u64>,
    /// The generation of the node that answered.
    pub generation: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub members: BTreeMap<String, Seen>,
    /// The mesh's statistics, by the field names of `rookery_gossip::Stats`.
    pub stats: BTreeMap<String, u64>,
    /// Memory that is resident, in bytes.
    pub rss: u64,
    /// Open file descriptors.
    pub fds: u64,
    pub threads: u64,
    /// Tasks of the async runtime that have not ended.
    pub tasks: u64,
    /// Processor time used since the start, in microseconds.
    pub used_us: u64,
    /// Tallies of received messages by sender and channel (`n0/3`), and of broadcasts by sender and group (`n0/room`).
    pub received: BTreeMap<String, Tally>,
}

/// A member as a node sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seen {
    pub generation: u64,
    pub state: String,
    pub facts: BTreeMap<String, String>,
    pub rtt_us: Option<u64>,
}

/// Counts what was received of one ordered stream of numbered messages.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    pub count: u64,
    pub bytes: u64,
    /// The number of the last message received.
    pub last: u64,
    /// How many messages had a number other than the previous one plus one.
    pub jumps: u64,
}
