//! The requests and responses of the operators' HTTP interface. The node writes them and the commands read them.

use std::collections::BTreeMap;

use rookery_protocol::client::PayloadCodec;
use rookery_protocol::peer::{AffectedMatches, LastUpgrade, MatchFailure, MatchUsage};
use rookery_protocol::trouble::Trouble;
use rookery_protocol::{Digest, MatchId, PlayerId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use rookery_services::worlds::view::WorldView;

/// `GET /v1/cluster`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ClusterView {
    pub cluster: String,
    /// The name of the leading node. None while there is none.
    pub leader: Option<String>,
    /// The sessions on all nodes that answered.
    pub sessions: u64,
    /// The number of online players, each counted once however many sessions they have. It may lag behind by some seconds.
    pub players: u64,
    pub nodes: Vec<NodeView>,
    /// The counts of sleeping and parked matches. Absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resting: Option<RestingView>,
    /// The parked matches that the answering node could not resume, by module and cause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unresumed: Vec<AffectedMatches>,
    /// The matches that an upgrade to their module's current version has missed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_upgraded: Vec<AffectedMatches>,
    /// The worlds that are not online, without their zones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub offline_worlds: Vec<WorldView>,
    /// The database did not answer in time, so `silent`, `not_upgraded` and `offline_worlds` may lack entries.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub without_store: bool,
    /// The nodes that did not answer. `sessions` and `players` lack theirs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<String>,
    /// The state of the answering node, which shows how far its view can be trusted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub local: Option<LocalView>,
    /// The seeds and DNS names of the answering node.
    pub sources: Vec<SourceView>,
    /// The peers that the answering node refused within the last ten minutes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refused: Vec<RefusedView>,
    /// Nodes that own or back up live matches, but neither answer nor renew their leases. They need not be among `nodes`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub silent: Vec<SilentView>,
    /// The active release, as the answering node has loaded it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<rookery_releases::wire::ReleaseView>,
    /// The periods within the last three days whose writes the database has lost, the newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost_writes: Vec<rookery_store::Loss>,
    /// The certificates that nodes get by ACME, if the answering node is one of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub certificates: Vec<rookery_certificates::CertificateView>,
    /// The configuration keys that must be the same on all nodes, and are not.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub differing: Vec<DifferingView>,
}

/// A setting that differs between nodes. Its values are not shown.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DifferingView {
    /// The configuration key that differs, or its section if the section has very many keys.
    pub key: String,
    /// The nodes, in groups with the same value. The largest group is first.
    pub nodes: Vec<Vec<String>>,
}

/// A node that has fallen silent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SilentView {
    pub name: String,
    pub generation: u64,
    /// How long ago the node last renewed its lease in the database.
    pub silent_ms: u64,
    /// How many of the node's matches have neither an owner nor a backup left.
    pub stranded: u64,
    /// How much longer the stranded matches wait, unless an operator has their nodes forgotten.
    pub left_ms: u64,
}

/// The response to `POST /v1/cluster/rebalance`: what one round has moved.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Rebalanced {
    pub matches: u64,
    pub backups: u64,
    /// Sessions that were asked to move.
    pub sessions: u64,
    /// Matches that ran outside the region in which they were created when the round began.
    pub abroad: u64,
}

impl std::ops::AddAssign for Rebalanced {
    fn add_assign(&mut self, more: Self) {
        self.matches += more.matches;
        self.backups += more.backups;
        self.sessions += more.sessions;
        self.abroad = more.abroad;
    }
}

/// A refused peer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RefusedView {
    pub address: String,
    /// Why the peer was refused. If the secrets differ, this contains the fingerprints of both.
    pub why: String,
    /// How many times the peer has tried to connect.
    pub times: u64,
    pub last_ms: u64,
}

/// A node, as the answering node sees it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct NodeView {
    pub name: String,
    pub generation: u64,
    /// `joining`, `ready`, `draining`, `leaving`, `suspect` or `dead`.
    pub state: String,
    /// The progress and outcome of the node's drain or stop; left out before one begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop: Option<StopView>,
    pub version: String,
    /// The address for players.
    pub client: String,
    /// The address for nodes.
    pub peer: String,
    pub sessions: u64,
    /// Players with a session on the node.
    pub players: u64,
    pub matches: u64,
    /// How many of the node's matches should have a backup and have none; left out if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub without_backup: Option<u64>,
    /// How many of the node's matches have their backup in another region; left out if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backups_overseas: Option<u64>,
    /// Matches that have been over for 5 s or more, and whose result and prizes are not written; left out if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ends_overdue: Option<u64>,
    /// The node's matches that are not being saved.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsaved: Vec<AffectedMatches>,
    /// The node's matches whose mail, transfers or entering players have waited for over 10 s, or whose `leave` keeps failing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<AffectedMatches>,
    /// Matches that the node took over and has no capacity to run; left out if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub awaiting_room: Option<u64>,
    /// The resource that the other nodes together lack to take over this node's matches: `memory`, `mappings` or `processor time`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub others_lack: Option<String>,
    /// The modules of which the node serves an older version, because it has not compiled the newest.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outdated: Vec<String>,
    /// The node's `node.zone` setting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// The node's `node.region` setting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// The round trip from the answering node. None for the answering node itself, and before the first measurement.
    pub rtt_ms: Option<f64>,
    /// The node's round trip to the database; left out until it has reported one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store_rtt_ms: Option<u64>,
    /// How far the node's wall clock is ahead of the answering node's; negative if it is behind. None as for `rtt_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_ahead_ms: Option<i64>,
    /// Why the node is not ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// Whether the node itself reported its sessions and matches. If it did not, they are 0 here and unknown.
    pub answered: bool,
    /// The latest version of the mesh's protocol that the node understands.
    pub wire: u32,
    /// How long the node has been in this state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since_ms: Option<u64>,
    /// How long ago there was a sign of life, directly or through other nodes. None for the answering node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heard_ms: Option<u64>,
    /// Whether the answering node can reach this node directly. False for a node that only others can reach, and for dead ones.
    pub reachable: bool,
    /// How many keys the node has in gossip.
    pub keys: u64,
    /// Set while the node is suspected to be down.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspicion: Option<SuspicionView>,
}

/// What has been done to find out whether a suspected node is alive.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SuspicionView {
    /// How long the node has been suspected.
    pub since_ms: u64,
    /// Probes by the answering node.
    pub probes: u32,
    /// How many other nodes were asked to probe the suspect in this round. `nacks` counts those that got no answer.
    pub helpers: u32,
    pub nacks: u32,
}

/// The state of the answering node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LocalView {
    pub name: String,
    /// The node's local health score in the Lifeguard failure detector: 0 is healthy, 8 is the worst.
    pub health: u32,
    /// The node does not trust its own view: it declares no other node dead and takes over no matches.
    pub isolated: bool,
    /// How many facts and groups the node has in gossip. The next two fields are the warning threshold and the limit.
    pub keys: u64,
    pub keys_soft: u64,
    pub keys_hard: u64,
    /// The number of gossip keys of all nodes together.
    pub cluster_keys: u64,
}

/// The state of a seed or a DNS name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SourceView {
    /// The source as configured.
    pub source: String,
    /// `seed` or `dns`.
    pub kind: String,
    pub addresses: Vec<AddressView>,
    /// Why the last look-up failed, or why no address answers. Null if there is no problem.
    pub last_error: Option<String>,
    /// Failed look-ups and connection attempts since the start.
    pub failures: u64,
}

/// The state of one address of a source.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AddressView {
    pub address: String,
    /// Whether the address is the answering node's own.
    pub is_ourselves: bool,
    /// The node that last answered at this address. The next field says how long ago, and is 0 while it is connected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answered_by: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answered_ms: Option<u64>,
    /// Why the last connection attempt failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// The number of failed connection attempts in a row.
    pub failures: u32,
}

/// A match, live or ended.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct MatchView {
    #[serde(rename = "match")]
    pub id: MatchId,
    pub module: String,
    pub digest: Digest,
    pub name: Option<String>,
    pub owner: String,
    pub backup: Option<String>,
    pub epoch: u64,
    /// `starting`, `running`, `parked`, `sleeping`, `ended`, `failed` or `lost`.
    pub status: String,
    /// The number of seated players.
    pub players: u32,
    /// `memory`, `replicated` or `stored`.
    pub durability: String,
    /// Why the match is not being saved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsaved: Option<String>,
    /// The hash of the match's state, in hexadecimal. None if the match's owner could not be asked.
    pub state_hash: Option<String>,
    /// The result of an ended match, as the module wrote it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<serde_json::Value>,
    /// Why the match failed or was lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The latest calls of the match logic that were aborted, oldest first. The owner keeps them as long as it has the match.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<MatchFailure>,
    /// The match's errors and warnings by kind and place, the oldest first. A list of matches leaves them out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trouble: Vec<Trouble>,
    /// How much of its budgets the match uses. None if the match's owner could not be asked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub usage: Option<MatchUsage>,
    /// Why the match is paused, if it is: `store` if the database has not answered the owner for the length of a lease,
    /// `backup` while its backup is replaced, `owner` if its nodes are silent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits: Option<String>,
    /// Why the answering node could not resume a parked match, and how to fix that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unresumed: Option<String>,
    /// What keeps a running match awake, if its module sleeps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub awake: Option<String>,
    /// The details of the match's sleep, if it is sleeping. Its `owner` is then empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sleep: Option<SleepView>,
    /// The record of an ended match.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub record: Option<RecordView>,
    /// The last state of an ended match, if it was saved: zones and matches of durability `stored`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub saved: Option<SavedView>,
    /// The version in the manifest of the match's module. None if the module was removed, or cannot be looked up now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The outcome of the match's last upgrade, as long as its owner has the match.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<LastUpgrade>,
    /// The label of a live match, which its logic sets and which may quote players. Absent if it is empty, or the owner could not be asked.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub label: BTreeMap<String, String>,
    /// The recording of the match from its start, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recorded: Option<RecordedView>,
}

/// The sleep of a match. Times are Unix milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SleepView {
    pub since: u64,
    /// When the match wakes by itself: for a timer, or the end of a grace period.
    pub wakes_at: Option<u64>,
    /// The version to which the match is upgraded when it wakes.
    pub upgrades_to: Option<Digest>,
    /// Why the last attempt to wake the match failed.
    pub trouble: Option<String>,
}

/// Counts of the cluster's parked and sleeping matches, which have no owner.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RestingView {
    pub parked: u64,
    pub sleeping: u64,
    /// How many sleeping matches failed to wake at the last attempt.
    pub unwakeable: u64,
    /// How many sleeping matches should have woken over 30 s ago, for a timer or a deadline.
    #[serde(default)]
    pub overslept: u64,
}

/// `POST /v1/matches/{target}/sleep`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SleepRequest {
    /// Extra time that the match will seem to have slept when it wakes, up to a year. For testing timers.
    #[serde(default)]
    pub skip_ms: u64,
}

/// A request to upgrade the currently sleeping matches of a module, each when it wakes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UpgradeSleepingRequest {
    pub module: String,
    /// The version to upgrade the matches to.
    pub to: Digest,
    /// Upgrades without a trial on a copy, and without a rollback if a match fails afterwards.
    #[serde(default)]
    pub force: bool,
}

/// The response to an [`UpgradeSleepingRequest`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UpgradingSleeping {
    /// How many sleeping matches have another version, and get the requested one when they wake.
    pub matches: u64,
    /// How many other live matches of the module have another version, by the database's rows. An upgrade is done when this is 0.
    pub behind: u64,
    /// The first 1,000 of the matches that `behind` counts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left: Vec<LeftMatch>,
}

/// A match on which a command has not had its effect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LeftMatch {
    #[serde(rename = "match")]
    pub id: MatchId,
    /// Why the match cannot be reached now, and how to fix that. None if it can.
    pub why: Option<String>,
    /// Whether waiting will not help: the match could not be woken or resumed at the last try.
    pub stuck: bool,
}

/// The recording of a match from its start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RecordedView {
    /// The recording's size in the database.
    pub bytes: u64,
    /// The limit that stopped the recording: `matches.recording_size` or `matches.recordings_total`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped: Option<String>,
}

impl From<rookery_store::RecordedMatch> for RecordedView {
    fn from(recorded: rookery_store::RecordedMatch) -> Self {
        Self {
            bytes: recorded.bytes,
            stopped: recorded.stopped.map(|bound| bound.key().into()),
        }
    }
}

/// How to remove a version of a module.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
pub(crate) struct RemovalRequest {
    /// Removes the version even if whole recordings need it. Their events under this version can then be listed, but not replayed.
    pub force: Option<bool>,
}

/// The last saved state of a match.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SavedView {
    /// When the state was saved, in Unix milliseconds.
    pub saved_at: u64,
    /// The number of the last event that the saved state includes.
    pub event: u64,
    pub incarnation: u64,
    /// The version of the module that saved it.
    pub saved_by: String,
    pub bytes: u64,
    /// The module's state: JSON, or base64 if it is not JSON. None if it is larger than 256 KiB.
    pub state: Option<serde_json::Value>,
}

/// The record of an ended match, which is kept for `matches.records_for`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RecordView {
    #[serde(rename = "match")]
    pub id: MatchId,
    pub module: String,
    pub digest: Digest,
    pub name: Option<String>,
    /// `ended`, `failed` or `lost`.
    pub status: String,
    /// The result of the match, as the module wrote it: JSON, or base64 if it is not JSON.
    pub outcome: Option<serde_json::Value>,
    /// Why the match failed or was lost.
    pub reason: Option<String>,
    /// The error with which one of the match's last commits was refused, such as `floor`. The match's log has the details.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit_refused: Option<String>,
    /// The failed call that ended the match.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<MatchFailure>,
    /// The players, at most 256.
    pub players: Vec<PlayerId>,
    /// The node that owned the match at the end.
    pub owner: String,
    pub epoch: u64,
    pub incarnation: u64,
    pub durability: String,
    /// When the match was created, in Unix milliseconds.
    pub created_at: u64,
    /// When the match started. None if it never did.
    pub started_at: Option<u64>,
    pub ended_at: u64,
    /// The recording of the match from its start, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recorded: Option<RecordedView>,
}

/// `GET /v1/records`, the newest first.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RecordPage {
    pub records: Vec<RecordView>,
    /// The cursor of the next page. None on the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

/// Which records to return.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct RecordRequest {
    pub player: Option<String>,
    pub module: Option<String>,
    /// Only matches that have a whole recording, the last created first.
    pub recorded: Option<bool>,
    pub cursor: Option<String>,
    pub limit: Option<u32>,
}

/// `GET /v1/matches`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct MatchPage {
    pub matches: Vec<MatchView>,
    /// The cursor of the next page. None on the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
    /// The nodes that did not answer. Their matches are listed from the database, without players and labels.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<String>,
    /// The database did not answer, so matches that are parked, sleep or are on those nodes may be missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub without_store: bool,
}

/// Which part of a list to return.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct PageRequest {
    pub cursor: Option<String>,
    pub limit: Option<u32>,
    pub module: Option<String>,
    /// Which sleeping matches are listed. By default all of them, together with the other matches.
    pub sleeping: Option<Sleeping>,
}

/// Which sleeping matches a list has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Sleeping {
    None,
    /// Only sleeping matches.
    Only,
    /// Only sleeping matches that failed to wake at the last attempt.
    Unwakeable,
}

/// `GET /v1/modules`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ModulesView {
    pub modules: Vec<ModuleView>,
    /// The nodes that did not say which modules they have compiled.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<String>,
}

/// One version of a module.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ModuleView {
    pub name: String,
    pub version: String,
    pub digest: Digest,
    /// Whether this is the newest version of the name, which is used if no digest is given.
    pub newest: bool,
    pub codec: PayloadCodec,
    pub durability: String,
    pub tick_hz: u32,
    pub max_players: u32,
    /// When the version was published, in Unix milliseconds.
    pub published_at: u64,
    /// The length of the component.
    pub bytes: u64,
    /// The key that signed the module: one that this node trusts or, if no keys are configured, the one that was named
    /// when the module was stored.
    pub signed_by: Option<String>,
    /// How many signatures are stored with the module, whether or not they were checked.
    pub signatures: u64,
    /// Why this node starts no new matches of the module, if it does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<String>,
    /// The number of live matches in the cluster.
    pub matches: u64,
    /// The nodes that have the module compiled in memory, among those that answered.
    pub compiled: Vec<String>,
}

/// The response to `PUT /v1/modules`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Published {
    pub name: String,
    pub version: String,
    pub digest: Digest,
    /// A warning if the module's matches get another durability than it asks for, or if some nodes have not compiled it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// `POST /v1/matches/{id}/kick`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct KickRequest {
    pub player: String,
    #[serde(default)]
    pub reason: String,
}

/// `POST /v1/matches/{id}/move`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MoveRequest {
    /// The node that should own the match. By default any node but the current owner is chosen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
}

/// The response to a [`MoveRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Moved {
    #[serde(rename = "match")]
    pub id: MatchId,
    /// The node that owns the match now.
    pub owner: String,
}

/// `POST /v1/matches/{id}/upgrade`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UpgradeRequest {
    /// The version to run: its digest, the beginning of that, or the `version` of its manifest. By default it is the newest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Upgrades without a trial on a copy, and without a rollback if the match fails afterwards.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
}

/// The response to an [`UpgradeRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Upgraded {
    #[serde(rename = "match")]
    pub id: MatchId,
    pub module: String,
    /// The version that the match runs now. `digest` equals `from` if nothing had to be done.
    pub version: String,
    pub digest: Digest,
    pub from: Digest,
    /// The first warnings that the new version logged while it loaded the match, such as that fields keep old data.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// `POST /v1/matches`.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct CreateMatchRequest {
    /// The module to run: a name, or `name@digest`.
    pub module: String,
    /// The match's parameters: any JSON, or one string in base64 for a `binary` module.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub params: Option<Box<RawValue>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default)]
    pub private: bool,
}

/// The response to a [`CreateMatchRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CreatedMatch {
    #[serde(rename = "match")]
    pub id: MatchId,
}

/// `POST /v1/matches/{id}/signal`.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SignalRequest {
    /// The signal's data: any JSON, whatever the module's codec.
    pub data: Box<RawValue>,
}

/// `POST /v1/modules/{name}/rollback`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RollbackRequest {
    /// The version to roll back to, named as in an [`UpgradeRequest`]. By default it is the one that was current before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
}

/// The response to a [`RollbackRequest`]: the module's current version after the rollback, and before it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RolledBack {
    pub name: String,
    pub version: String,
    pub digest: Digest,
    pub from_version: String,
    pub from: Digest,
    /// How many live matches still run the version that was current before the rollback.
    pub matches: u64,
}

/// `POST /v1/cluster/join`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct JoinPeerRequest {
    /// `host:port` of the peer listener to join through.
    pub peer: String,
}

/// `POST /v1/nodes/{name}/drain`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DrainRequest {
    /// How long the drain may take. By default this is `drain.deadline` of the node that gets the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
    /// Whether the caller will read the outcome from `GET /v1/cluster`. A node that drains itself stays up for that, 5 s at most.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waits: bool,
}

/// The progress and outcome of a node's stop.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StopView {
    /// Whether the stopping node has finished checking its matches against the database, so that `lost` is final.
    pub done: bool,
    /// The matches that the stop loses although their settings should preserve them, and why; left out if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost: Option<String>,
}

impl StopView {
    /// Parses the stop status that a node publishes in gossip.
    pub(crate) fn of_fact(fact: &str) -> Self {
        use rookery_cluster::facts::{STOP_CLEAN, STOP_UNDER_WAY};
        Self {
            done: fact != STOP_UNDER_WAY,
            lost: (![STOP_UNDER_WAY, STOP_CLEAN].contains(&fact)).then(|| fact.to_owned()),
        }
    }
}

/// The response to `POST /v1/nodes/{name}/drain`: which node and generation is leaving, and how much time it has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DrainOrdered {
    pub node: String,
    pub generation: u64,
    pub deadline_ms: u64,
    /// The answering node. If it is the one that leaves, the caller knows that it is gone when it no longer answers.
    pub told_by: String,
}

/// `GET /v1/content`: a summary of the answering node's copy of the shared content.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ContentSummary {
    /// Two nodes with the same version have the same content.
    pub version: u64,
    pub values: u64,
    /// The size that counts against `content.total`.
    pub bytes: u64,
    pub collections: Vec<ContentCollection>,
}

/// One collection.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ContentCollection {
    pub collection: String,
    pub values: u64,
    pub bytes: u64,
}

/// `GET /v1/content/{collection}`: its values without their bytes, ordered by key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ContentPage {
    pub collection: String,
    pub values: Vec<ContentEntry>,
    /// The cursor of the next page. None on the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

/// One value without its bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ContentEntry {
    pub key: String,
    pub version: u64,
    pub content_type: String,
    pub bytes: u64,
    /// When the value was last written, in Unix milliseconds.
    pub updated_at: u64,
}

/// Which part of a collection to return.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct ContentPageRequest {
    /// Only keys that begin with this text.
    pub prefix: Option<String>,
    pub cursor: Option<String>,
    pub limit: Option<u32>,
}

/// `GET /v1/content/{collection}/{key}`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ContentItem {
    pub collection: String,
    pub key: String,
    pub version: u64,
    pub content_type: String,
    /// How `value` is encoded: `json`, `text`, or `base64` for bytes that are neither.
    pub encoding: String,
    pub value: serde_json::Value,
    /// When the value was last written, in Unix milliseconds.
    pub updated_at: u64,
}

/// The response to a write or deletion.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ContentWritten {
    pub collection: String,
    pub key: String,
    pub version: u64,
}
