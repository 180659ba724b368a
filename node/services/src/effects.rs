//! Performs the effects that matches request of services: durable values of their module, claims of names, reads of shared content, and
//! lines of chat. Each effect has an id, and the store applies it once, under the match's epoch at the time of the request.
//!
//! Not here: mail and transfers, which `hosting::mail` sends. An effect for a service that this node runs without (`node.without`) is
//! answered `unavailable`: it has certainly not happened, and the match may try again later.

use std::sync::Arc;

use futures_util::future::join_all;
use parking_lot::Mutex;
use rookery_cluster::context::NodeContext;
use rookery_cluster::retry;
use rookery_config::Service;
use rookery_owner::Executor;
use rookery_owner::executor::EffectOf;
use rookery_protocol::PlayerId;
use rookery_runtime::matches::effect::Effect;
use rookery_runtime::matches::event::Entry;
use rookery_store::{
    ClaimError, EffectId, Expect, NewLine, Scan, StoreError, ValueKey, ValueRow, ValueWrite, WriteOutcome, is_storable,
};
use tokio::sync::mpsc;

use super::chat::{Chat, SayError};
use super::content::Content;

/// The most values that one scan returns, whatever limit the module sets.
const SCAN_MAX: u32 = 1_000;

/// Lines of matches that are written at once. The store commits them in groups.
const LINES_AT_ONCE: usize = 256;

type Answer = Result<Vec<Entry>, String>;

/// Performs the effects of matches until the node stops.
pub struct Effects {
    pub context: Arc<NodeContext>,
    pub executor: Executor,
    pub content: Arc<Content>,
    pub chat: Arc<Chat>,
}

impl Effects {
    /// Performs effects in their order, and answers them.
    pub async fn perform(self: Arc<Self>, mut wanted: mpsc::Receiver<EffectOf>) {
        while let Some(wanted) = wanted.recv().await {
            let (match_id, id, request) = (wanted.match_id, wanted.id, wanted.effect.request());
            let outcome = self.perform_one(wanted).await;
            self.executor
                .answer(match_id, id, request.map(|request| (request, outcome)));
        }
    }

    /// Writes the lines that matches say in chat, in their order, and retries each until it is written. Many lines wait for one commit.
    pub async fn say(self: Arc<Self>, mut lines: mpsc::Receiver<EffectOf>) {
        let mut received = Vec::new();
        while lines.recv_many(&mut received, LINES_AT_ONCE).await > 0 {
            let unwritten = Mutex::new(std::mem::take(&mut received));
            let written = retry::until_answered(
                || self.write_lines(&unwritten),
                |error| {
                    tracing::debug!(
                        error = error as &dyn std::error::Error,
                        "what matches say waits for the store"
                    );
                },
            );
            // The only errors are outages, which are retried.
            let _ = written.await;
        }
    }

    /// Writes lines and answers them. Those that an outage of the store kept from being written stay in the list, in their order.
    ///
    /// # Errors
    /// The first outage.
    async fn write_lines(&self, unwritten: &Mutex<Vec<EffectOf>>) -> Result<(), StoreError> {
        let lines = std::mem::take(&mut *unwritten.lock());
        let said = join_all(lines.iter().map(|wanted| self.say_one(wanted))).await;
        let mut outage = None;
        for (wanted, said) in lines.into_iter().zip(said) {
            match said {
                // A line that the store will never take does not hold up those behind it.
                Err(SayError::Store(error)) if !error.is_lasting() => {
                    outage.get_or_insert(error);
                    unwritten.lock().push(wanted);
                    continue;
                }
                Err(error) => {
                    let match_id = wanted.match_id;
                    tracing::warn!(target = %match_id, module = %wanted.module, %error, "what a match said was not written");
                }
                Ok(()) => {}
            }
            self.executor.answer(wanted.match_id, wanted.id, None);
        }
        outage.map_or(Ok(()), Err)
    }

    /// Performs one effect, and returns its answer to the match.
    async fn perform_one(&self, wanted: EffectOf) -> Answer {
        let EffectOf {
            match_id,
            epoch,
            module,
            id,
            effect,
        } = wanted;
        if let Some(service) = service_of(&effect) {
            let served = self.context.check_service(service);
            served.map_err(|_| "unavailable".to_owned())?;
        }
        match effect {
            Effect::StorageRead {
                owner, collection, key, ..
            } => {
                let key = value_key(&module, owner, collection, key)?;
                let row = self.context.store().read_value(&key).await.map_err(unavailable)?;
                Ok(row.into_iter().map(entry).collect())
            }
            Effect::StorageWrite {
                owner,
                collection,
                key,
                value,
                version,
                ..
            } => {
                // Values that an earlier version stored under such a key on SQLite can still be read and deleted.
                if value.is_some() && !(is_storable(&collection) && is_storable(&key)) {
                    return Err("refused".into());
                }
                let id = EffectId {
                    match_id,
                    incarnation: u64::from(id.incarnation),
                    event: id.event,
                    index: id.index,
                };
                let write = ValueWrite {
                    key: value_key(&module, owner, collection, key.clone())?,
                    value,
                    expect: match version {
                        None => Expect::Anything,
                        Some(version) if version.is_empty() => Expect::Absent,
                        Some(version) => Expect::Version(version),
                    },
                    effect: Some((id, epoch)),
                    owned_max: None,
                };
                match self.context.store().write_value(write).await.map_err(unavailable)? {
                    Ok(WriteOutcome::Stored { version }) => Ok(vec![Entry {
                        key,
                        data: Default::default(),
                        version,
                    }]),
                    Ok(WriteOutcome::Deleted) => Ok(Vec::new()),
                    Ok(WriteOutcome::Conflict) => Err("conflict".into()),
                    Ok(WriteOutcome::NotFound) => Err("not_found".into()),
                    Ok(WriteOutcome::TooMany { .. }) => Err("too_large".into()),
                    // This node is not the owner any more, so the answer reaches nobody.
                    Err(_) => Err("unavailable".into()),
                }
            }
            Effect::StorageScan {
                owner,
                collection,
                prefix,
                limit,
                ..
            } => {
                let key = value_key(&module, owner, collection, String::new())?;
                let scan = Scan {
                    module: key.module.as_deref(),
                    owner: key.owner,
                    collection: &key.collection,
                    prefix: &prefix,
                    after: None,
                    limit: limit.min(SCAN_MAX),
                };
                let rows = self.context.store().scan_values(&scan).await.map_err(unavailable)?;
                Ok(rows.into_iter().map(entry).collect())
            }
            Effect::Claim { name, .. } if !is_storable(&name) => Err("refused".into()),
            Effect::Claim { name, .. } => match self.context.store().claim_name(&name, match_id, epoch).await {
                Ok(()) => Ok(Vec::new()),
                Err(ClaimError::Store(error)) => Err(unavailable(error)),
                Err(_) => Err("taken".into()),
            },
            // Such a name is never granted.
            Effect::Release { name } if !is_storable(&name) => Ok(Vec::new()),
            Effect::Release { name } => {
                self.context
                    .store()
                    .release_name(&name, match_id)
                    .await
                    .map_err(unavailable)?;
                Ok(Vec::new())
            }
            Effect::ContentRead { collection, key, .. } => {
                let item = self.content.get(&collection, &key);
                let item = item.map_err(|_| "unavailable".to_owned())?;
                Ok(item
                    .into_iter()
                    .map(|item| Entry {
                        key: key.clone(),
                        data: item.value,
                        version: item.version.to_string(),
                    })
                    .collect())
            }
            // `Effects::say` and `hosting::mail` perform these.
            Effect::Say { .. } | Effect::Tell { .. } | Effect::Transfer { .. } => Ok(Vec::new()),
        }
    }

    /// Writes a match's line into a channel, in the match's name.
    ///
    /// # Errors
    /// See [`SayError`].
    async fn say_one(&self, wanted: &EffectOf) -> Result<(), SayError> {
        let Effect::Say { channel, text } = &wanted.effect else {
            return Ok(());
        };
        // A node without chat drops the line: the match gets no answer to it in any case.
        if self.context.check_service(Service::Chat).is_err() {
            return Ok(());
        }
        let id = EffectId {
            match_id: wanted.match_id,
            incarnation: u64::from(wanted.id.incarnation),
            event: wanted.id.event,
            index: wanted.id.index,
        };
        let line = NewLine {
            channel: channel.clone(),
            sender: format!("match:{}", wanted.match_id),
            text: text.clone(),
            effect: Some((id, wanted.epoch)),
        };
        self.chat.say(wanted.match_id, channel, line).await
    }
}

/// The service that performs an effect; none if the store alone does.
fn service_of(effect: &Effect) -> Option<Service> {
    match effect {
        Effect::Tell { .. } | Effect::Transfer { .. } => Some(Service::Mail),
        Effect::Say { .. } => Some(Service::Chat),
        Effect::ContentRead { .. } => Some(Service::Content),
        Effect::StorageRead { .. }
        | Effect::StorageWrite { .. }
        | Effect::StorageScan { .. }
        | Effect::Claim { .. }
        | Effect::Release { .. } => None,
    }
}

fn value_key(module: &str, owner: Option<String>, collection: String, key: String) -> Result<ValueKey, String> {
    let owner: Option<PlayerId> = match owner {
        None => None,
        // No values are stored under a text that is no player's id.
        Some(owner) => Some(owner.parse().map_err(|_| "not_found".to_owned())?),
    };
    Ok(ValueKey {
        module: Some(module.to_owned()),
        owner,
        collection,
        key,
    })
}

fn entry(row: ValueRow) -> Entry {
    Entry {
        key: row.key,
        data: row.value,
        version: row.version,
    }
}

fn unavailable(error: StoreError) -> String {
    tracing::debug!(
        error = &error as &dyn std::error::Error,
        "an effect could not be performed"
    );
    "unavailable".into()
}
