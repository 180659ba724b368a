//! One attempt of a job: calls its function, sends its webhook or signals its match.

use std::sync::Arc;
use std::time::Duration;

use hyper::StatusCode;
use rookery_config::Quota;
use rookery_protocol::MatchId;
use rookery_protocol::client::JsonText;
use rookery_protocol::error::ErrorCode;
use rookery_protocol::mods::is_mod;
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_store::personal::PLAYER_ERASED;
use rookery_store::{JobRow, JobTarget, MATCH_ENDED, MatchRow};

use super::Outcome;
use crate::endpoints::{EndpointError, Reply, Webhook};
use crate::{Backend, Call, CallError, Caller};

const SIGNAL_WITHIN: Duration = Duration::from_secs(10);

/// The cap on the retry delay that an endpoint can ask for with `Retry-After`.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(6 * 3_600);

/// How long a mod's job waits for its modder's quota. It is short because other modders' jobs need the slot.
const PACED_WITHIN: Duration = Duration::from_millis(100);

pub(super) async fn attempt(backend: &Arc<Backend>, job: &JobRow) -> Outcome {
    let of = match backend.context.mods().of_stored(&job.module).await {
        Ok(of) => of,
        Err(error) => return Outcome::Again(error.to_string()),
    };
    if let Some(of) = &of {
        if let Err(refusal) = of.check_runs() {
            return Outcome::Refused(refusal.message);
        }
        if let Err(reached) = of.pace(&[Quota::Operations, Quota::Cpu], PACED_WITHIN).await {
            return Outcome::Postponed(reached.message);
        }
        of.modder().charge(Quota::Operations, 2);
    }
    match &job.target {
        JobTarget::Function { name } => call(backend, job, name).await,
        JobTarget::Webhook { endpoint, event, path } => {
            let webhook = Webhook {
                id: &job.id,
                module: &job.module,
                is_of_server: is_of_server(job, event),
                endpoint,
                event,
                path: path.as_deref(),
                data: &job.data,
                at_ms: job.created_at_ms,
            };
            send(backend, webhook).await
        }
        JobTarget::Signal { target } => match of {
            // A mod's own names have its prefix, and no text of an id is a name.
            Some(of) if target.parse::<MatchId>().is_err() => {
                signal(backend, job, &of.own_name("signal", target)).await
            }
            Some(_) | None => signal(backend, job, target).await,
        },
    }
}

/// Whether the server itself raised this webhook, rather than a module's commit. The server's `match.ended` job has hyphens in its id, and
/// a commit's webhook has none.
fn is_of_server(job: &JobRow, event: &str) -> bool {
    job.module.is_empty() || event == MATCH_ENDED && job.id.contains('-')
}

async fn call(backend: &Arc<Backend>, job: &JobRow, name: &str) -> Outcome {
    let call = Call {
        module: job.module.clone(),
        function: name.to_owned(),
        caller: Caller::Job {
            attempt: job.attempts,
            due_ms: job.due_at_ms,
            player: job.player,
        },
        data: Some(JsonText::or_string(&job.data)),
        key: Some(job.id.clone()),
        // An operator's retry counts the attempts anew, and keeps the error.
        is_fresh: job.attempts == 1 && job.error.is_none(),
    };
    match backend.call(call).await {
        Ok(_) => Outcome::Done,
        Err(error @ (CallError::Refused(_) | CallError::Invalid(_))) => Outcome::Refused(error.to_string()),
        Err(error @ CallError::NotFound(_)) => Outcome::Doubted(error.to_string()),
        Err(error @ (CallError::Failed(_) | CallError::Unavailable(_))) => Outcome::Again(error.to_string()),
    }
}

/// The types of the webhooks that only the server sends.
const SERVER_EVENTS: [&str; 3] = [MATCH_ENDED, PLAYER_ERASED, rookery_store::PASSWORD_CHANGED];

async fn send(backend: &Backend, webhook: Webhook<'_>) -> Outcome {
    let (name, event) = (webhook.endpoint, webhook.event.trim());
    if !webhook.is_of_server && SERVER_EVENTS.iter().any(|own| own.eq_ignore_ascii_case(event)) {
        return Outcome::Refused(format!(
            "only the server sends the type {event}: give the webhook another one"
        ));
    }
    let error = match backend.endpoints.send(webhook).await {
        Ok(Reply { status, .. }) if status.is_success() => return Outcome::Done,
        Ok(Reply { status, retry_after }) => {
            let cause = format!("the endpoint {name} answered with status {}", status.as_u16());
            // Both as Standard Webhooks advises.
            return match (status, retry_after) {
                (StatusCode::GONE, _) => Outcome::Refused(cause),
                (_, Some(wait)) => Outcome::NotBefore(cause, wait.min(RETRY_AFTER_MAX).as_millis() as u64),
                (_, None) => Outcome::Again(cause),
            };
        }
        Err(error) => error,
    };
    let cause = format!("the endpoint {name} {error}");
    match error {
        // The node that enqueued it has the endpoint, so this one will probably be restarted with it.
        EndpointError::Unknown if SERVER_EVENTS.contains(&webhook.event) => Outcome::Again(cause),
        EndpointError::Unknown | EndpointError::Forbidden(_) | EndpointError::Private => Outcome::Refused(cause),
        EndpointError::Redirect(_)
        | EndpointError::Timeout(_)
        | EndpointError::TooLarge(_)
        | EndpointError::Unreachable(_)
        | EndpointError::Busy => Outcome::Again(cause),
    }
}

async fn signal(backend: &Backend, job: &JobRow, target: &str) -> Outcome {
    // To a mod, the matches of others do not exist.
    let settings = backend.context.game_settings();
    let is_kin = |row: &MatchRow| settings.namespace(&row.module) == settings.namespace(&job.module);
    let exists = |row: &MatchRow| !is_mod(&job.module) || is_kin(row);
    let found = backend.context.store().get_match(target).await;
    let row = match found.map(|row| row.filter(exists)) {
        Ok(Some(row)) => row,
        Ok(None) => return Outcome::Doubted("no match has this id, and no live match this name".into()),
        Err(error) => return Outcome::Again(error.to_string()),
    };
    // A match takes the signal for the operator's word, and may award something for it.
    if !is_kin(&row) {
        let cause =
            "a module signals its own matches, and those of modules that share its namespace (modules.NAME.namespace)";
        return Outcome::Refused(cause.into());
    }
    if !row.status.is_live() {
        return Outcome::Done;
    }
    let (target, data) = (row.id, job.data.clone());
    let request = PeerRequest::Signal { target, data };
    let refusal = match backend.matches.ask_awake(row, &request, SIGNAL_WITHIN).await {
        Ok(PeerAnswer::Done) => return Outcome::Done,
        Ok(PeerAnswer::Refused(refusal)) | Err(refusal) => refusal,
        Ok(_) => return Outcome::Again("the match is not with its owner now".into()),
    };
    match refusal.code {
        ErrorCode::MatchClosed => Outcome::Done,
        ErrorCode::MatchInputFailed => Outcome::Refused(format!("{}; the match's log says why", refusal.message)),
        _ => Outcome::Again(refusal.message),
    }
}
