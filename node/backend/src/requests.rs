//! Serves the requests that matches and functions make of the backend, in the format of docs/reference/backend-requests.md. `rookery_rules`
//! parses them and builds their answers, and this file fetches the rows. Commits do not pass through here.

mod gather;
mod matches;
mod reset_codes;

use std::sync::Arc;

use rookery_boxed::boxed;

use rookery_cluster::context::NodeContext;
use rookery_config::Quota;
use rookery_mods::Denied;
use rookery_rules::lists::Side;
use rookery_rules::requests::{self, COUNTERS_MAX, Read, json_of};
use rookery_store::{Rejection, Scan, Seen, Store, StoreError, ValueKey, ValueRow, op};

use self::gather::Gather;
use crate::Backend;

/// Why a read has no result.
#[derive(Debug)]
pub enum Fault {
    /// The request was rejected. The error is returned to the guest.
    Rejected(Rejection),
    /// The database failed. The guest does not see this error: a match's request is retried, and a function's call fails as `unavailable`.
    Store(StoreError),
}

/// The batchers for the kinds of reads that are frequent enough to be combined into shared statements.
pub(crate) struct Reads {
    values: Gather<ValueKey, Option<ValueRow>>,
    counters: Gather<[String; 3], i64>,
}

impl Reads {
    pub(crate) fn start(context: &Arc<NodeContext>) -> Self {
        Self {
            values: Gather::start(context, |store: Store, keys: Vec<ValueKey>| async move {
                store.read_values(&Vec::from_iter(&keys)).await
            }),
            counters: Gather::start(context, |store: Store, names: Vec<[String; 3]>| async move {
                store.counter_values(&names).await
            }),
        }
    }
}

#[boxed]
impl Backend {
    /// Performs a request that changes nothing, and returns the JSON of its result. What it reads is added to `seen`; a function's commit
    /// applies only if all of that is still unchanged.
    ///
    /// # Errors
    /// See [`Fault`].
    pub async fn read(&self, module: &str, json: &str, seen: &mut Vec<Seen>) -> Result<String, Fault> {
        self.read_for(module, json, None, seen).await
    }

    /// Reads as [`Backend::read`] does. For a job, relative leaderboard periods are counted from `due_ms`, when the job was due.
    pub(crate) async fn read_for(
        &self,
        module: &str,
        json: &str,
        due_ms: Option<u64>,
        seen: &mut Vec<Seen>,
    ) -> Result<String, Fault> {
        let namespace = &self.context.namespace(module);
        let read = Read::parse(namespace, json, &mut op::player)?;
        let Some(of) = self.context.mods().of(module) else {
            return self.perform_read(namespace, read, due_ms, seen).await;
        };
        of.modder().charge(Quota::Operations, 1);
        of.admit_read(&op::op_of(json)?, &read).await?;
        let result = self.perform_read(namespace, read, due_ms, seen).await;
        // A row of a page costs the database more than its bytes.
        result.inspect(|json| of.charge_bytes(2 * json.len()))
    }

    async fn perform_read(
        &self,
        namespace: &str,
        read: Read,
        due_ms: Option<u64>,
        seen: &mut Vec<Seen>,
    ) -> Result<String, Fault> {
        let store = self.context.store();
        Ok(match read {
            Read::Get(key) => requests::value(self.reads.values.read(key.clone()).await?, key, seen),
            Read::Scan(asked) => {
                let scan = Scan {
                    module: Some(namespace),
                    owner: asked.prefix.owner,
                    collection: &asked.prefix.collection,
                    prefix: &asked.prefix.key,
                    after: asked.cursor.as_deref(),
                    // One more shows whether more remain.
                    limit: asked.limit + 1,
                };
                asked.answer(store.scan_values(&scan).await?, seen)
            }
            Read::Content { collection, key } => {
                let item = (self.content)(&collection, &key);
                let item = item.map_err(|refusal| Rejection::new("unavailable", refusal.message))?;
                let item = item.map(|(value, version)| (value, version.to_string()));
                requests::content(item, collection, key, seen)
            }
            Read::Counter { owner, name } => {
                let value = self
                    .reads
                    .counters
                    .read([namespace.to_owned(), owner.clone(), name.clone()]);
                requests::counter(value.await?, owner, name, seen)
            }
            Read::Counters { owner } => {
                let (counters, more) = store.read_counters((namespace, &owner), "", COUNTERS_MAX).await?;
                requests::counters(&counters, more.is_some(), &owner, seen)?
            }
            Read::Leaderboard(query) => json_of(&self.leaderboards.read(namespace, &query, due_ms, seen).await?),
            Read::Scores(asked) => self.leaderboards.scores(namespace, &asked, due_ms, seen).await?,
            Read::Relations(player, kind, paging) => {
                let page = store.relations_of(player, kind, paging.clone()).await?;
                requests::relations(&page, Side::Player(player, kind), paging.cursor, seen)
            }
            Read::Members(group, shown, paging) => {
                let page = store.members_of(group, shown, paging.clone()).await?;
                let page = page.ok_or_else(requests::no_group)?;
                requests::relations(&page, shown.side(group), paging.cursor, seen)
            }
        })
    }

    /// Performs a request with an effect outside of the store, and returns the JSON of its result. `id` must be the same in every retry.
    ///
    /// # Errors
    /// A rejection, which is returned to the guest.
    pub async fn act(&self, module: &str, id: &str, json: &str) -> Result<String, Rejection> {
        #[derive(serde::Deserialize)]
        struct Addressed {
            endpoint: String,
        }
        let (op, of) = (op::op_of(json)?, self.context.mods().of(module));
        if let Some(of) = &of {
            of.modder().charge(Quota::Operations, 1);
            match &*op {
                "http" => of.admit_endpoint(&op, &op::read::<Addressed>(json)?.endpoint)?,
                _ => drop(of.allow(&op)?),
            }
        }
        match &*op {
            "create_match" => self.create_match(module, of, json).await,
            "reset_code" => self.reset_code(module, json).await,
            _ => self
                .endpoints
                .request(module, json, id)
                .await
                .map(|answer| answer.to_string()),
        }
    }
}

impl From<Rejection> for Fault {
    fn from(rejection: Rejection) -> Self {
        Self::Rejected(rejection)
    }
}

impl From<Denied> for Fault {
    fn from(denied: Denied) -> Self {
        match denied {
            Denied::Rejected(rejection) => Self::Rejected(rejection),
            Denied::Store(error) => Self::Store(error),
        }
    }
}

impl From<StoreError> for Fault {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}
