//! Parses, checks and counts matches' commits on their way from an effect to the database, both while a match runs and at its end.

use rookery_base::metrics::{CommitOutcome, Metrics};
use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_cluster::retry;
use rookery_config::Config;
use rookery_mods::Denied;
use rookery_protocol::MatchId;
use rookery_protocol::mods::is_marked;
use rookery_rules::keys::REUSED;
use rookery_runtime::matches::effect::EffectId;
use rookery_runtime::matches::machine::LogLevel;
use rookery_store::{Commit, Committed, Rejection, SocialLimits, Store, StoreError};

use crate::logs::Logs;

/// Parses a match's `commit` request, which it made at the Unix time `at_ms`. If the request has no idempotency key, the effect's id is
/// used.
///
/// # Errors
/// `invalid`.
pub fn read(
    context: &NodeContext,
    (match_id, module): (MatchId, &str),
    effect: EffectId,
    json: &str,
    at_ms: u64,
) -> Result<Commit, Rejection> {
    let (config, namespace) = (context.config(), context.namespace(module));
    let mut commit = Commit::new(&namespace, module, format!("match:{match_id}"), at_ms);
    commit.social = social_limits(config);
    let serial = format!("{}.{}.{}", effect.incarnation, effect.event, effect.index);
    commit.of_match((match_id, &serial), json, config.backend.keys_for.as_millis() as u64)
}

/// Whether a commit was applied before under one of its keys, so that the store would only return the first answer.
///
/// # Errors
/// The database's error.
#[boxed]
pub async fn is_repeat(store: &Store, commit: &Commit) -> Result<bool, StoreError> {
    for (namespace, key) in Vec::from_iter(commit.key_names()) {
        if store.read_receipt(&namespace, &key).await?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Checks with `ask` whether a mod may make a write, retrying until the database has answered. A write that `was_applied` before is let
/// through despite a refusal, because its match repeats it after a take-over or a restore, and must get the first answer.
///
/// Returns whether such a commit must go to the database without its operations, since its idempotency key may be swept meanwhile. A commit
/// that only a quota refused keeps them: it is permitted, and a database failover may lose the first attempt.
///
/// # Errors
/// The rejection that the mod gets.
pub async fn until_decided<F, G>(
    ask: impl Fn() -> F + Send + Sync,
    was_applied: impl Fn() -> G + Send + Sync,
) -> Result<bool, Rejection>
where
    F: Future<Output = Result<(), Denied>> + Send,
    G: Future<Output = Result<bool, StoreError>> + Send,
{
    let asking = || async {
        match ask().await {
            Ok(()) => Ok(Ok(false)),
            Err(Denied::Rejected(rejection)) => {
                let is_forbidden = rejection.error != "quota";
                Ok(was_applied().await?.ok_or(rejection).map(|()| is_forbidden))
            }
            Err(Denied::Store(error)) => Err(error),
        }
    };
    let decided = retry::until_answered(asking, |_| {}).await;
    decided.unwrap_or_else(|_| Err(Rejection::new("unavailable", "the store refuses this")))
}

/// The configured limits of relations and notifications, as the store takes them.
pub fn social_limits(config: &Config) -> SocialLimits {
    let social = &config.social;
    SocialLimits {
        friends: social.friends,
        blocks: social.blocks,
        groups: social.groups,
        notifications: social.notifications,
    }
}

/// Counts the outcome of a commit.
pub fn count(metrics: &Metrics, committed: &Committed) {
    metrics.committed(match committed {
        Committed::Applied(_) => CommitOutcome::Applied,
        Committed::Repeat(_) => CommitOutcome::Repeat,
        Committed::Refused(why) if why.error == REUSED => CommitOutcome::Reused,
        Committed::Stale(_) => CommitOutcome::Stale,
        Committed::Refused(_) => CommitOutcome::Refused,
    });
}

/// Counts the outcome of a match's commit, and logs a refusal, since the match may not wait for the answer or may be over.
pub fn note(metrics: &Metrics, logs: &Logs, match_id: MatchId, committed: &Committed) {
    count(metrics, committed);
    if let Committed::Refused(rejection) = committed {
        let why = rejection.to_string();
        if !is_marked(match_id) {
            tracing::warn!(target = %match_id, why, "a commit of a match was refused");
        }
        logs.line(match_id, LogLevel::Warn, format!("a commit was refused, {why}"));
    }
}
