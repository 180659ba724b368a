//! Converts rows, and what other nodes and the mesh report, to the types of the operators' HTTP interface.

use std::time::Duration;

use rookery_gossip::{AddressStatus, SourceStatus, SuspicionReport};
use rookery_protocol::client::JsonText;
use rookery_protocol::peer;
use rookery_store::{MatchRow, RecordRow, Saved};

use crate::ops::view::{AddressView, MatchView, RecordView, RefusedView, SavedView, SourceView, SuspicionView};

/// The largest saved state that is shown with its match.
const STATE_SHOWN_MAX: usize = 256 << 10;

/// The record of an ended match.
pub(super) fn record_view(record: RecordRow) -> RecordView {
    let RecordRow { row, players } = record;
    RecordView {
        id: row.id,
        module: row.module,
        digest: row.digest,
        name: row.name,
        status: row.status.as_str().into(),
        outcome: row.outcome.map(|outcome| outcome_value(&outcome)),
        reason: row.reason,
        commit_refused: row.commit_refused,
        failure: None,
        players,
        owner: row.configuration.owner.name.to_string(),
        epoch: row.configuration.epoch,
        incarnation: row.incarnation,
        durability: row.durability.as_str().into(),
        created_at: row.created_at_ms,
        started_at: row.started_at_ms,
        ended_at: row.ended_at_ms.unwrap_or_default(),
        recorded: None,
    }
}

pub(super) fn saved_view(saved: Saved) -> SavedView {
    let shown = saved.state.len() <= STATE_SHOWN_MAX;
    SavedView {
        saved_at: saved.saved_at_ms,
        event: saved.event,
        incarnation: saved.incarnation,
        saved_by: saved.saved_by,
        bytes: saved.state.len() as u64,
        state: shown.then(|| outcome_value(&saved.state)),
    }
}

/// Builds the view of a match from its database row alone, for when its owner could not be asked.
pub(super) fn view_of_row(row: MatchRow) -> MatchView {
    let (status, owner) = match row.configuration.owner.name.to_string() {
        _ if row.is_sleeping() => ("sleeping", String::new()),
        owner if row.is_parked() => ("parked", owner),
        owner => (row.status.as_str(), owner),
    };
    MatchView {
        id: row.id,
        module: row.module,
        digest: row.digest,
        name: row.name,
        owner,
        backup: row.configuration.backup.map(|backup| backup.name.to_string()),
        epoch: row.configuration.epoch,
        status: status.into(),
        players: 0,
        durability: row.durability.as_str().into(),
        unsaved: None,
        state_hash: None,
        outcome: row.outcome.map(|outcome| outcome_value(&outcome)),
        reason: row.reason,
        failures: Vec::new(),
        trouble: Vec::new(),
        usage: None,
        waits: None,
        unresumed: None,
        awake: None,
        sleep: None,
        record: None,
        saved: None,
        version: None,
        upgrade: None,
        label: Default::default(),
        recorded: None,
    }
}

/// Formats a match's outcome for display: as JSON if it is JSON, else in base64.
fn outcome_value(outcome: &[u8]) -> serde_json::Value {
    use base64::Engine;
    JsonText::tree_of(outcome).unwrap_or_else(|| base64::engine::general_purpose::STANDARD.encode(outcome).into())
}

pub(super) fn view_of_peer(view: peer::MatchView) -> MatchView {
    MatchView {
        id: view.target,
        module: view.module,
        digest: view.digest,
        name: view.name,
        owner: view.owner.map(|owner| owner.to_string()).unwrap_or_default(),
        backup: view.backup.map(|backup| backup.to_string()),
        epoch: view.epoch,
        status: view.status,
        players: view.players,
        durability: view.durability,
        unsaved: view.unsaved,
        state_hash: view.state_hash,
        outcome: None,
        reason: None,
        failures: view.failures,
        trouble: view.trouble,
        usage: view.usage,
        waits: view.waits,
        unresumed: None,
        awake: view.awake,
        sleep: None,
        record: None,
        saved: None,
        version: view.version,
        upgrade: view.upgrade,
        label: view.label.into_iter().collect(),
        recorded: None,
    }
}

pub(super) fn in_ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

pub(super) fn suspicion_view(suspicion: &SuspicionReport) -> SuspicionView {
    SuspicionView {
        since_ms: in_ms(suspicion.since),
        probes: suspicion.probes,
        helpers: suspicion.helpers,
        nacks: suspicion.nacks,
    }
}

pub(super) fn refused_view(peer: rookery_gossip::RefusedPeer) -> RefusedView {
    RefusedView {
        address: peer.addr.to_string(),
        why: peer.why,
        times: peer.times,
        last_ms: in_ms(peer.ago),
    }
}

pub(super) fn source_view(status: SourceStatus) -> SourceView {
    let address = |address: AddressStatus| AddressView {
        address: address.addr.to_string(),
        is_ourselves: address.is_ourselves,
        answered_by: address.answered_by.map(|life| life.node.to_string()),
        answered_ms: address.answered_ago.map(in_ms),
        last_error: address.last_error,
        failures: address.failures,
    };
    SourceView {
        source: status.source,
        kind: status.kind.as_str().into(),
        addresses: status.addresses.into_iter().map(address).collect(),
        last_error: status.last_error,
        failures: status.failures,
    }
}
