//! Hands a function call that has had a conflict to a node with low latency to the database (a near node). On a far node its reads would
//! keep going stale, and its locks would be held for whole long round trips.
//!
//! The call keeps its idempotency key, its random seed and the answers to its external requests, so this is just another run of it.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use rookery_boxed::boxed;
use rookery_protocol::error::Refusal;
use rookery_protocol::{SessionId, peer};
use rookery_store::{CommitKey, relay};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::answer::{CallKey, Outcome};
use super::run::Runs;
use super::{CALL_WITHIN, Call, CallError, Log};
use crate::Backend;

const OPERATION: &str = "function";

#[derive(Serialize, Deserialize)]
struct Unfinished {
    call: Call,
    session: Option<SessionId>,
    key: CommitKey,
    left: Duration,
    seed: u64,
    outside: BTreeMap<String, String>,
}

#[derive(Serialize, Deserialize)]
enum Finished {
    Answered(Outcome, Log),
    Refused(String, Log),
    Unavailable(Refusal),
    /// The function failed on the node that took the call over. The original node reruns it with these answers to its external requests, to
    /// get the failure with its stack trace.
    Failed(BTreeMap<String, String>),
}

#[boxed]
impl Backend {
    /// Runs a function call or a store operation for a node that is far from the database. `None` if the request cannot be decoded.
    pub async fn serve_relayed(&self, operation: &str, arguments: &[u8]) -> Option<Bytes> {
        if operation != OPERATION {
            return self.context.store().serve_relayed(operation, arguments).await;
        }
        let Unfinished {
            call,
            session,
            key,
            left,
            seed,
            outside,
        } = peer::decode(arguments).ok()?;
        let of = self.running_mod(&call.module);
        let _place = match &of {
            Some(of) => Ok(of.modder().calls.try_acquire().ok()?),
            None => Err(self.admit(&call).ok()?),
        };
        let loaded = self.calls.modules.current(self.matches.modules(), &call).await.ok()?;
        let key = CallKey::new(self, &call, &loaded.name, session).ok()?.with_key(key);
        let (mut runs, mut log) = (Runs::new(self, &call, &loaded, &key).ok()?, Log::new());
        (runs.seed, runs.outside) = (seed, outside);
        let deadline = Instant::now() + left.min(CALL_WITHIN);
        Some(peer::encode(&match self
            .run_until_committed(&call, &mut runs, &key, deadline, &mut log)
            .await
        {
            Ok(outcome) => Finished::Answered(outcome, log),
            Err(CallError::Refused(reason)) => Finished::Refused(reason, log),
            Err(CallError::Unavailable(refusal)) => Finished::Unavailable(refusal),
            Err(CallError::Failed(_) | CallError::NotFound(_) | CallError::Invalid(_)) => {
                Finished::Failed(runs.outside)
            }
        }))
    }

    /// Hands a call to a node near the database, and returns its outcome. `None` if this node must continue the call itself.
    pub(super) async fn hand_over(
        &self,
        call: &Call,
        runs: &mut Runs<'_>,
        key: &CallKey<'_>,
        deadline: Instant,
        log: &mut Log,
    ) -> Result<Option<Outcome>, CallError> {
        let unfinished = || Unfinished {
            call: call.clone(),
            session: key.session(),
            key: key.of_commit().clone(),
            left: deadline.saturating_duration_since(Instant::now()),
            seed: runs.seed,
            outside: runs.outside.clone(),
        };
        let store = self.context.store();
        let Some(asking) = store
            .is_relayed()
            .then(unfinished)
            .and_then(|it| store.hand_over(OPERATION, &it))
        else {
            return Ok(None);
        };
        let Some(answer) = asking.await? else { return Ok(None) };
        let outcome;
        (outcome, *log) = match relay::decode(&answer)? {
            Finished::Answered(outcome, log) => (Ok(Some(outcome)), log),
            Finished::Refused(reason, log) => (Err(CallError::Refused(reason)), log),
            Finished::Unavailable(refusal) => return Err(CallError::Unavailable(refusal)),
            Finished::Failed(outside) => {
                runs.outside = outside;
                return Ok(None);
            }
        };
        outcome
    }
}
