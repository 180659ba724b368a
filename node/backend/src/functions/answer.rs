//! Makes the answers of function calls final. Every call that has run ends in [`CallKey::answer`], which stores a receipt under the call's
//! idempotency key before the caller gets a definite answer. `rookery_rules::answers` decides which receipt. Refusals and failures get one
//! too, so that no earlier attempt can commit after the caller has been told of them.
//!
//! Invariant: an error that does not pass through here is temporary, or depends on the request alone. Clients never treat a temporary error
//! as the final answer to a call that may have an earlier attempt.

use bytes::Bytes;
use rookery_boxed::boxed;
use rookery_config::Quota;
use rookery_protocol::SessionId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::trap::TrapKind;
use rookery_rules::answers::{Asker, Ending, Failed, Origin};
use rookery_rules::commit::ReceiptLimit;
use rookery_rules::keys::Calling;
use rookery_runtime::wasm::module::digest_of;
use rookery_store::{Commit, CommitKey, Committed, Receipt, op};

use super::call::PLAYERS_KEYS_FOR_MS;
use super::{Call, CallError, Caller, busy, of_mods};
use crate::Backend;

/// The maximum length of a module's or function's name, in bytes.
const NAME_BYTES_MAX: usize = 256;

/// How many times one commit may remove an earlier attempt's receipt from its idempotency key and try again. More would be needed only
/// while other attempts of the call keep failing.
const REOPENED_MAX: usize = 3;

/// The retry delay for a player at the limit of stored call receipts. At the default limit, room frees up in about three seconds.
const RECEIPT_RETRY_MS: u64 = 4_000;

/// The bytes that a receipt takes in the database beside its answer.
const RECEIPT_BYTES: u64 = 256;

/// The answer of a function.
#[derive(serde::Serialize, serde::Deserialize)]
pub(super) enum Outcome {
    /// The answer is already stored under the call's idempotency key.
    Kept(Receipt),
    /// Nothing was committed, so the answer is not stored yet.
    Unkept(Receipt),
}

/// A function call's idempotency key, under which its final answer (the receipt) is stored.
pub(super) struct CallKey<'a> {
    backend: &'a Backend,
    call: &'a Call,
    module: &'a str,
    /// The module's namespace when the call began.
    pub(super) namespace: String,
    asker: Asker,
    key: CommitKey,
    pub(super) calling: Calling,
    /// Whether the caller chose the idempotency key. Otherwise the node generated it, and the call has no other attempt.
    is_chosen: bool,
}

impl<'a> CallKey<'a> {
    pub(super) fn new(
        backend: &'a Backend,
        call: &'a Call,
        module: &'a str,
        session: Option<SessionId>,
    ) -> Result<Self, CallError> {
        let context = &backend.context;
        let origin = |session: SessionId| {
            // The id of a session begins with the time at which it was opened.
            let age_ms = context.unix_ms() as i64 - (session.to_u128() >> 80) as i64;
            let earliest = context.store().clock_between_ms();
            let opened_at_ms = earliest.map_or(i64::MIN, |(now_ms, _)| now_ms - age_ms);
            Origin { session, opened_at_ms }
        };
        let asker = match call.caller {
            Caller::Player(_) => Asker::Player(session.map(origin)),
            Caller::Operator(_) => Asker::Operator,
            Caller::Job { .. } | Caller::Hook { .. } | Caller::Gate(_) | Caller::Read => Asker::Service,
        };
        // No attempt can commit under a name that no function can have, and the store could not hold its key.
        let is_name = |name: &str| op::check_text("a name", name, 0..=NAME_BYTES_MAX).is_ok();
        let chosen = call.key(module, context.config())?;
        let chosen = chosen.filter(|_| is_name(module) && is_name(&call.function));
        let calling = call.calling(module);
        let chosen = chosen.map(|key| asker.bind(key, calling));
        Ok(Self {
            calling,
            namespace: context.namespace(module),
            backend,
            call,
            module,
            asker,
            is_chosen: chosen.is_some(),
            key: chosen.unwrap_or_else(|| backend.draw_key()),
        })
    }

    /// Replaces the idempotency key with the one that another node has made for this call.
    pub(super) fn with_key(self, key: CommitKey) -> Self {
        Self { key, ..self }
    }

    pub(super) fn session(&self) -> Option<SessionId> {
        self.asker.session()
    }

    pub(super) fn of_commit(&self) -> &CommitKey {
        &self.key
    }

    /// Adds this idempotency key to a commit. For a player's call it also applies that player's limit of stored receipts.
    pub(super) fn add_to(&self, commit: &mut Commit) {
        let config = &self.backend.context.config().backend;
        commit.keys.insert(0, self.key.clone());
        // The receipts of a mod count against its own quota.
        let is_limited = matches!(self.asker, Asker::Player(_)) && self.backend.running_mod(self.module).is_none();
        commit.receipt_limit = is_limited.then(|| ReceiptLimit {
            bytes: config.receipts_per_player.bytes(),
            keep_ms: PLAYERS_KEYS_FOR_MS.min(config.keys_for.as_millis() as u64),
        });
    }

    /// Returns the call's final answer for the caller. If an earlier attempt has an answer, that one is returned.
    pub(super) async fn answer(&self, outcome: Result<Outcome, CallError>) -> Result<Bytes, CallError> {
        let (ending, own) = match outcome {
            Ok(Outcome::Kept(receipt)) => return self.repeat(receipt).await,
            Ok(Outcome::Unkept(receipt)) => (Ending::Answered(receipt.clone()), answer_of(receipt)),
            Err(error) => match self.ending_of(&error) {
                Some(ending) => (ending, Err(error)),
                None => return Err(error),
            },
        };
        let first = match self.asker.receipt(ending, self.call.is_fresh) {
            Some(receipt) if self.is_chosen => self.keep(receipt).await?,
            Some(_) | None => self.first_answer().await?,
        };
        match first {
            Some(first) => self.repeat(first).await,
            None => own,
        }
    }

    /// Returns the answer from `first`, the receipt that is already stored under the call's idempotency key.
    async fn repeat(&self, first: Receipt) -> Result<Bytes, CallError> {
        let store = self.backend.context.store();
        if let Some(closed) = Failed::closed(&first)
            && !store.replace_receipt(self.name(), &first, Some(&closed)).await?
        {
            return Err(overtaken());
        }
        answer_of(first)
    }

    /// The module's namespace and the idempotency key, which together identify the call's receipt.
    fn name(&self) -> (&str, &str) {
        (&self.namespace, &self.key.key)
    }

    /// Converts an error into the final result to store for the call. `None` for an error that says nothing about other attempts, or that
    /// all of them would get.
    fn ending_of(&self, error: &CallError) -> Option<Ending> {
        let (code, kind) = match error {
            CallError::Unavailable(_) | CallError::Invalid(_) => return None,
            CallError::Refused(reason) => return Some(Ending::Rejected(reason.clone())),
            CallError::NotFound(refusal) => (refusal.code, None),
            CallError::Failed(failure) => (ErrorCode::FunctionFailed, Some(failure.kind.as_str().to_owned())),
        };
        let latest = self.backend.context.store().clock_between_ms();
        Some(Ending::Failed(Failed {
            code,
            kind,
            session: self.asker.session(),
            at_ms: latest.map_or(i64::MAX, |(_, now_ms)| now_ms),
        }))
    }

    /// Stores a receipt under the call's idempotency key. If a different receipt was there first, returns that one.
    async fn keep(&self, receipt: Receipt) -> Result<Option<Receipt>, CallError> {
        let mut commit = Commit::new(
            self.name().0,
            self.module,
            String::new(),
            self.backend.context.unix_ms(),
        );
        if let Some(of) = self.backend.running_mod(self.module) {
            let (Receipt::Data(text) | Receipt::Refused(text)) = &receipt else {
                unreachable!("only the commit of a match has results");
            };
            of.modder().charge(Quota::Operations, 1);
            of.charge_bytes(text.len());
            of.admit_bytes(RECEIPT_BYTES + text.len() as u64)
                .map_err(|reached| of_mods::limited(&reached))?;
        }
        commit.player = self.call.caller.player().map(|player| player.id);
        commit.receipt = Some(receipt);
        self.add_to(&mut commit);
        Ok(match self.commit(&commit, None).await? {
            Committed::Repeat(first) => Some(first).filter(|first| commit.receipt.as_ref() != Some(first)),
            // It is refused only if no attempt of this call can commit: its player is erased, or its key stands for another call.
            Committed::Applied(_) | Committed::Stale(_) | Committed::Refused(_) => None,
        })
    }

    /// Applies a commit that has this idempotency key, unless `tried` already is its outcome. If the key holds an earlier receipt that this
    /// attempt may overrule, that is removed and the commit is retried.
    pub(super) async fn commit(&self, commit: &Commit, mut tried: Option<Committed>) -> Result<Committed, CallError> {
        let context = &self.backend.context;
        for _ in 0..=REOPENED_MAX {
            let committed = match tried.take() {
                Some(committed) => committed,
                None => self.backend.commit(commit).await?,
            };
            match committed {
                Committed::Repeat(first) if self.asker.tries_again(&first) => {
                    context.store().replace_receipt(self.name(), &first, None).await?;
                }
                Committed::Refused(why) if why.error == ReceiptLimit::REACHED => {
                    context.metrics().receipts_refused.inc();
                    let message = "this player has made too many calls in the last days (backend.receipts_per_player)";
                    let refusal = Refusal::new(ErrorCode::RateLimited, message).with("retry_ms", RECEIPT_RETRY_MS);
                    return Err(CallError::Unavailable(refusal));
                }
                committed => return Ok(committed),
            }
        }
        Err(overtaken())
    }

    /// Looks up the stored answer of an earlier attempt of this call, if that answer also applies to this attempt.
    pub(super) async fn first_answer(&self) -> Result<Option<Receipt>, CallError> {
        if !self.is_chosen || self.call.is_fresh {
            return Ok(None);
        }
        let (namespace, key) = self.name();
        let first = self.backend.context.store().read_receipt(namespace, key).await?;
        let first = first.map(|first| (self.key.repeat(&first)).unwrap_or_else(|why| Receipt::Refused(why.message)));
        Ok(first.filter(|first| !self.asker.tries_again(first)))
    }
}

#[boxed]
impl Backend {
    /// Applies an operator's commit, which has an idempotency key like a module's `once`. A refusal is final for this `request`, and leaves
    /// that key free for modules and for a corrected request.
    ///
    /// # Errors
    /// As [`Backend::commit`].
    pub async fn commit_finally(&self, mut commit: Commit, request: &str) -> Result<Committed, CallError> {
        let keep_ms = self.context.config().backend.keys_for.as_millis() as u64;
        let key = CommitKey::new(format!("request/{}", digest_of(request.as_bytes())), keep_ms);
        commit.keys.insert(0, key);
        let mut committed = self.commit(&commit).await?;
        if let Committed::Refused(why) = &committed {
            commit.keys.truncate(1);
            commit.ops.clear();
            commit.receipt = Some(Receipt::Refused(serde_json::to_string(why).expect("plain values")));
            match self.commit(&commit).await? {
                first @ Committed::Repeat(_) => committed = first,
                Committed::Applied(_) | Committed::Stale(_) | Committed::Refused(_) => return Ok(committed),
            }
        }
        if let Committed::Repeat(Receipt::Refused(first)) = &committed
            && let Ok(mut why) = serde_json::from_str::<op::Rejection>(first)
        {
            why.message += " (the first answer under this key, which is final)";
            return Ok(Committed::Refused(why));
        }
        Ok(committed)
    }
}

fn overtaken() -> CallError {
    busy("another attempt of this call is under way: repeat it with its key")
}

pub(super) fn answer_of(receipt: Receipt) -> Result<Bytes, CallError> {
    if let Some(Failed { code, kind, .. }) = Failed::of(&receipt) {
        let kind = TrapKind::ALL
            .into_iter()
            .find(|known| Some(known.as_str()) == kind.as_deref());
        return Err(match kind {
            Some(kind) => CallError::failed(kind, Failed::REPEATED),
            None => CallError::NotFound(Refusal::new(code, Failed::REPEATED)),
        });
    }
    match receipt {
        Receipt::Data(json) => Ok(json.into()),
        Receipt::Refused(reason) => Err(CallError::Refused(reason)),
        // A match has used the key of `once` first.
        Receipt::Results(_) => Ok(Bytes::from_static(b"null")),
    }
}
