//! Converts a match's row into the record from which the match starts. The row is written before any node starts the
//! match, so that every node starts the same match from it.

use rookery_config::Config;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_runtime::matches::part::{Invitee, StartRecord, seed_of};
use rookery_runtime::wasm::{Durability, Limits, Manifest};
use rookery_store::{self as store, Configuration, MatchRow, NewMatch};
use serde_json::Value;

/// The JSON field that holds a match's home region, inside the limits stored in its row.
pub(crate) const HOME: &str = "region";

/// The JSON field, beside [`HOME`], that is true for a match of an open queue.
pub(crate) const OPEN: &str = "open";

/// The limits of a match with a password, as text for its row: `[limits, hash]`.
pub(crate) fn locked_limits_text(limits: &str, hash: &str) -> String {
    format!("[{limits},{}]", Value::from(hash))
}

/// Adds a field to the JSON text of a match's limits. Older releases ignore it, and preserve it.
pub(crate) fn with_field(limits: &str, name: &str, value: impl Into<Value>) -> String {
    let mut fields: Value = serde_json::from_str(limits).expect("this node has written the text");
    fields[name] = value.into();
    fields.to_string()
}

fn field_of(row: &MatchRow, name: &str) -> Option<Value> {
    if !row.limits.contains(name) {
        return None;
    }
    let limits: Value = serde_json::from_str(&row.limits).ok()?;
    limits.get(0).unwrap_or(&limits).get(name).cloned()
}

/// A match's home region. `None` for a zone, and for a match whose first node had no region.
pub(crate) fn home_of(row: &MatchRow) -> Option<String> {
    Some(field_of(row, HOME)?.as_str()?.to_owned())
}

/// Whether the match was formed by a queue that is declared open.
pub(crate) fn is_open(row: &MatchRow) -> bool {
    field_of(row, OPEN).is_some()
}

/// Parses the limits and the password hash from a match's row. `None` if the match has no password.
fn locked_limits(row: &MatchRow) -> Option<(Limits, Box<str>)> {
    serde_json::from_str(&row.limits).ok()
}

/// The hash of a match's password.
pub fn password_of(row: &MatchRow) -> Option<Box<str>> {
    locked_limits(row).map(|(_, hash)| hash)
}

/// The limits for a match that is created now, and for functions.
pub fn limits(config: &Config) -> Limits {
    let mut limits = Limits {
        memory_bytes: config.limits.match_memory.bytes(),
        traps_max: config.limits.match_failures,
        ..Limits::default()
    };
    if let Some(cpu) = config.limits.match_cpu {
        limits.set_cpu_us(cpu.as_micros() as u64);
    }
    if let Some(max_us) = config.limits.match_cpu_max.map(|max| max.as_micros() as u64) {
        limits.call_cpu_us = limits.call_cpu_us.min(max_us);
        limits.state_cpu_us = limits.state_cpu_us.map(|state_us| state_us.min(max_us));
        limits.cpu_max_us = Some(max_us);
    }
    limits
}

/// Builds the row that the database holds for a match that was just created, without reading it.
pub(crate) fn row_of(new: NewMatch, epoch: u64, created_at_ms: u64) -> MatchRow {
    MatchRow {
        status: new.status(),
        started_at_ms: new.is_running.then_some(created_at_ms),
        id: new.id,
        kind: new.kind,
        name: new.name,
        module: new.module,
        digest: new.digest,
        durability: new.durability,
        params: new.params,
        seed: new.seed,
        limits: new.limits,
        invited: new.invited,
        creator: new.creator,
        private: new.private,
        configuration: Configuration {
            epoch,
            owner: new.owner,
            backup: new.backup,
        },
        incarnation: 0,
        is_logged: new.is_logged,
        outcome: None,
        reason: None,
        commit_refused: None,
        quick_key: new.quick_key,
        created_at_ms,
        ended_at_ms: None,
    }
}

/// Converts a manifest's durability to the database layer's type.
pub(crate) fn stored_durability(durability: Durability) -> store::Durability {
    match durability {
        Durability::Memory => store::Durability::Memory,
        Durability::Replicated => store::Durability::Replicated,
        Durability::Stored => store::Durability::Stored,
    }
}

/// The start record of this row's match, which starts now. The row may be much older: a match waits until its module is compiled or signed.
///
/// # Errors
/// `internal` if this version cannot read the row.
pub fn record(row: &MatchRow, manifest: &Manifest, unix_now_ms: u64) -> Result<StartRecord, Refusal> {
    let unreadable = |what: &str, error: serde_json::Error| {
        tracing::error!(target = %row.id, what, %error, "a match's row cannot be read");
        Refusal::new(ErrorCode::Internal, "the match's row cannot be read by this version")
    };
    let (limits, is_locked) = match locked_limits(row) {
        Some((limits, _)) => (limits, true),
        None => (
            serde_json::from_str(&row.limits).map_err(|error| unreadable("limits", error))?,
            false,
        ),
    };
    let invited: Vec<Invitee> = serde_json::from_str(&row.invited).map_err(|error| unreadable("invited", error))?;
    Ok(StartRecord {
        match_id: row.id,
        module: row.module.clone(),
        digest: row.digest,
        codec: manifest.codec,
        // A mod gets no more than its row says.
        durability: match row.durability {
            store::Durability::Memory => Durability::Memory,
            store::Durability::Replicated => Durability::Replicated,
            store::Durability::Stored => Durability::Stored,
        },
        tick_hz: manifest.tick_hz,
        min_players: manifest.min_players,
        max_players: manifest.max_players,
        max_spectators: manifest.max_spectators,
        grace_ms: manifest.grace_ms,
        quick_play: manifest.quick_play,
        listed: manifest.listed,
        name: row.name.clone(),
        params: row.params.clone(),
        seed: seed_of(row.seed, row.incarnation as u32),
        limits,
        invited,
        unix_start_ms: unix_now_ms,
        incarnation: row.incarnation as u32,
        is_locked,
        is_consistent: row.kind == store::MatchKind::Zone,
    })
}
