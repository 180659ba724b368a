//! Everything that is known of a run, as plain data: what was done to the nodes, what players received, and what the database holds.

use std::collections::{BTreeMap, BTreeSet};
use std::time::SystemTime;

use serde::Deserialize;

use super::plan::Span;

/// Milliseconds. Points in time are Unix time, which the nodes and the database on this machine share.
pub(super) type Ms = u64;

pub(super) fn now_ms() -> Ms {
    SystemTime::UNIX_EPOCH.elapsed().expect("it is after 1970").as_millis() as Ms
}

/// Writes a time in UTC, as the nodes' logs do.
pub(super) fn time_of_day(at: Ms) -> String {
    let (hour, minute, second) = (at / 3_600_000 % 24, at / 60_000 % 60, at / 1_000 % 60);
    format!("{hour:02}:{minute:02}:{second:02}.{:03}", at % 1_000)
}

#[derive(Debug, Clone, Default)]
pub(super) struct Record {
    /// When the faults began. `healed` is when the last one ended, and `now` is when this record was made.
    pub(super) began: Ms,
    pub(super) healed: Ms,
    pub(super) now: Ms,
    /// The faults with the times at which they really began and ended.
    pub(super) spans: Vec<Span>,
    pub(super) lives: Vec<Life>,
    pub(super) tables: Vec<Table>,
    pub(super) stored: Stored,
    /// Each live node's current view of the cluster, by node index.
    pub(super) views: BTreeMap<usize, Result<View, String>>,
}

impl Record {
    /// Writes a time as seconds since the faults began.
    pub(super) fn time(&self, at: Ms) -> String {
        format!("{:.2} s", (at as f64 - self.began as f64) / 1_000.0)
    }
}

/// One process of a node.
#[derive(Debug, Clone, Default)]
pub(super) struct Life {
    pub(super) node: usize,
    pub(super) started: Ms,
    pub(super) ready: Option<Ms>,
    /// When the process got SIGTERM.
    pub(super) drained: Option<Ms>,
    pub(super) end: Option<(Ms, End)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum End {
    Killed,
    /// The process exited with status 0 after SIGTERM.
    Left,
    /// The process ended unexpectedly, with this status.
    Crashed(String),
}

#[derive(Debug, Clone, Default)]
pub(super) struct View {
    /// The number of members that the node considers ready.
    pub(super) ready: usize,
    /// The number of matches that the node runs.
    pub(super) owns: usize,
    /// The matches of the cluster, as their owners describe them.
    pub(super) matches: Vec<Listed>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct Listed {
    #[serde(rename = "match")]
    pub(super) id: String,
    pub(super) owner: String,
    pub(super) backup: Option<String>,
    pub(super) epoch: u64,
}

/// One match as its two players saw it. The first of them sends the inputs.
#[derive(Debug, Clone, Default)]
pub(super) struct Table {
    pub(super) id: String,
    /// The numbers of the two players' clients, which name their logs.
    pub(super) clients: [usize; 2],
    /// The inputs that were sent. Input `n` is at index `n - 1`.
    pub(super) inputs: Vec<Input>,
    pub(super) heard: [Vec<(Ms, Heard)>; 2],
    /// The synced states that each player has seen, each with the player's seat. Half of the clients do not ask for synced state.
    pub(super) states: [Vec<(u32, State)>; 2],
}

/// The synced state of tests/guests/witness.
#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct State {
    pub(super) era: Ms,
    pub(super) output: u64,
    pub(super) recent: BTreeMap<u64, u64>,
    pub(super) secrets: BTreeMap<u32, u64>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Input {
    pub(super) sent: Ms,
    /// The commands in this input, such as `write` or `finish`. tests/guests/witness defines them.
    pub(super) orders: Vec<String>,
    /// The error with which the client failed this input, if it did.
    pub(super) refused: Option<String>,
}

impl Input {
    pub(super) fn has(&self, order: &str) -> bool {
        self.orders.iter().any(|given| given == order)
    }

    pub(super) fn mail_target(&self) -> Option<&str> {
        self.orders.iter().find_map(|order| order.strip_prefix("tell="))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Heard {
    Joined,
    Output {
        seq: u64,
        output: Output,
    },
    Waiting(String),
    Reset,
    Ended(Option<Output>),
    Lost,
    Failed(String),
    /// The player was refused a seat, or lost it for a reason that no other variant covers.
    Dismissed(String),
}

/// An output of tests/guests/witness.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub(super) struct Output {
    pub(super) output: u64,
    pub(super) era: Ms,
    pub(super) input: u64,
    pub(super) unanswered: u64,
    pub(super) gaps: Vec<Gap>,
    pub(super) failures: Vec<Failure>,
    /// The mail that the match has received, each with its sender. Present only in the answer to a `report` or `finish` command.
    pub(super) mail: Option<Vec<(String, Stamp)>>,
}

/// A gap in the numbers of the inputs that the match has received.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(super) struct Gap {
    pub(super) after: u64,
    pub(super) came: u64,
    pub(super) begins_era: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(super) struct Failure {
    pub(super) input: u64,
    pub(super) order: String,
    pub(super) why: String,
}

/// Identifies an effect by its match's era (the time of the start or last restore) and the number of the input that requested it.
pub(super) type Stamp = (Ms, u64);

/// What the database holds, and has held.
#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct Stored {
    /// Every version of the row of each match, oldest first.
    pub(super) rows: BTreeMap<String, Vec<Row>>,
    /// For each node process, the times at which it committed a lease renewal.
    pub(super) renewals: Vec<(Holder, Vec<Ms>)>,
    /// For each match, every write of a value whose key is an input's number, in order.
    pub(super) writes: BTreeMap<String, Vec<Write>>,
    /// Each match's stored value `last`, which every write of that match overwrites.
    pub(super) last: BTreeMap<String, Stamp>,
    /// The chat lines of each match, in their order.
    pub(super) lines: BTreeMap<String, Vec<Stamp>>,
    pub(super) names: BTreeSet<String>,
}

#[derive(Debug, Clone, Deserialize)]
pub(super) struct Write {
    pub(super) transaction: u64,
    pub(super) stamp: Stamp,
}

#[derive(Debug, Clone, Deserialize)]
pub(super) struct Row {
    pub(super) at: Ms,
    pub(super) is_zone: bool,
    pub(super) name: Option<String>,
    pub(super) durability: String,
    pub(super) owner: Holder,
    pub(super) backup: Option<Holder>,
    pub(super) epoch: u64,
    pub(super) incarnation: u64,
    pub(super) status: Status,
    pub(super) reason: Option<String>,
    pub(super) outcome: Option<Output>,
}

impl Row {
    pub(super) fn is_live(&self) -> bool {
        matches!(self.status, Status::Starting | Status::Running)
    }

    pub(super) fn is_leased(&self) -> bool {
        self.is_zone || self.durability == "stored" || self.name.is_some()
    }

    /// Whether the match is saved, and should have a backup.
    pub(super) fn is_saved(&self) -> bool {
        self.is_zone || self.durability != "memory"
    }

    pub(super) fn holders(&self) -> impl Iterator<Item = &Holder> {
        std::iter::once(&self.owner).chain(&self.backup)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Status {
    Starting,
    Running,
    Ended,
    Failed,
    Lost,
}

/// One run of a node process, as database rows identify it. Its generation is the time at which it registered.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct Holder {
    pub(super) name: String,
    pub(super) generation: Ms,
}
