//! Enqueues the `match.ended` webhook, in every transaction that ends a match or marks it as lost.
//!
//! The webhook's id is derived from the match, the endpoint and the whole payload except the time. So a match that ends again after a
//! database restore gets the same id if and only if it ends in the same way. No statement runs if there are no listeners.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rookery_protocol::MatchId;
use rookery_protocol::mods::is_mod;
use serde::Serialize;
use serde_json::value::RawValue;

use super::{Entry, JobTarget, NewJob, digest, insert};
use crate::job_bell::EndListener;
use crate::sql::{Arg, Row, Sql, Transaction};
use crate::{Store, StoreError};

/// The type of the webhook.
pub const MATCH_ENDED: &str = "match.ended";

macro_rules! ended {
    ($ids:literal) => {
        concat!(
            "select m.id, m.module, m.name, m.status, m.outcome, m.reason, m.commit_refused, m.created_at, m.ended_at,
                 (select string_agg(p.player, ' ') from (
                     select player from match_players where match_id = m.id order by player limit 1000) as p) as players
             from ",
            $ids,
            " join matches m on m.id = r.value"
        )
    };
}

/// Reads matches and their players for the `match.ended` webhook. For a zone, it returns at most the first 1,000 players.
const ENDED: Sql = Sql {
    sqlite: ended!("json_each($1) as r"),
    postgres: ended!("jsonb_array_elements_text($1::jsonb) as r (value)"),
};

/// The webhook's `data`.
#[derive(Serialize)]
struct Ended {
    #[serde(rename = "match")]
    id: String,
    module: String,
    name: Option<String>,
    status: String,
    result: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    result_base64: Option<String>,
    reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    commit_refused: Option<String>,
    players: Vec<String>,
    created_at: u64,
    ended_at: u64,
}

impl Store {
    /// Sets the webhook listeners that are notified of the matches that this process ends. Only the first call has an effect.
    pub fn announce_ends_to(&self, listeners: Vec<EndListener>) {
        self.inner.database.jobs().end_listeners.get_or_init(|| listeners);
    }
}

/// Enqueues the webhooks for matches that this transaction has ended.
pub(crate) async fn enqueue_ended(transaction: &mut Transaction, over: &[MatchId]) -> Result<(), StoreError> {
    let listeners = match transaction.bell().hub.end_listeners.get() {
        Some(listeners) if !listeners.is_empty() && !over.is_empty() => listeners.clone(),
        Some(_) | None => return Ok(()),
    };
    let mut jobs = Vec::new();
    for row in transaction.rows(&ENDED, vec![Arg::list(over)]).await? {
        let ended = ended(&row)?;
        let data = serde_json::to_string(&ended).expect("plain values");
        let ended = Ended { ended_at: 0, ..ended };
        let way = digest(&ended) >> 80;
        let hears = |listener: &&EndListener| {
            listener.modules.is_empty() && !is_mod(&ended.module) || listener.modules.contains(&ended.module)
        };
        for EndListener { endpoint, .. } in listeners.iter().filter(hears) {
            let job = NewJob {
                module: ended.module.clone(),
                target: JobTarget::Webhook {
                    endpoint: endpoint.clone(),
                    event: MATCH_ENDED.into(),
                    path: None,
                },
                data: data.clone(),
                after_ms: 0,
            };
            jobs.push((format!("{}-{endpoint}-{way:012x}", ended.id), job));
        }
    }
    let entries = jobs.iter().map(|(id, job)| Entry {
        id: id.clone(),
        job,
        due_at_ms: None,
        player: None,
    });
    let entries: Vec<_> = entries.collect();
    insert(transaction, &entries).await?;
    crate::personal::webhooks::empty_marked(transaction, Arg::list(over)).await
}

fn ended(row: &Row) -> Result<Ended, StoreError> {
    let players = row.get::<Option<String>>("players")?.unwrap_or_default();
    let outcome = row.get::<Option<Vec<u8>>>("outcome")?.filter(|bytes| !bytes.is_empty());
    let result: Option<Box<RawValue>> = outcome.as_ref().and_then(|bytes| serde_json::from_slice(bytes).ok());
    Ok(Ended {
        id: row.get("id")?,
        module: row.get("module")?,
        name: row.get("name")?,
        status: row.get("status")?,
        result_base64: outcome.filter(|_| result.is_none()).map(|bytes| STANDARD.encode(bytes)),
        result,
        reason: row.get("reason")?,
        commit_refused: row.get("commit_refused")?,
        players: players.split_whitespace().map(str::to_owned).collect(),
        created_at: row.unsigned("created_at")?,
        ended_at: row.unsigned("ended_at")?,
    })
}
