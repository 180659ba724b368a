//! Players' storage: clients read and write their player's values by collection and key, and may require a certain version for a write.
//! With `module` they read the values that this module stores for the player and declares readable; only the server writes those.
//!
//! The values are in `store::values`. Requests of one session are served in their order, so that a client that writes and then reads,
//! without waiting for the answer, reads what it wrote.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use rookery_cluster::context::NodeContext;
use rookery_hosting::modules::{Modules, unavailable};
use rookery_protocol::client::{PayloadCodec, PayloadOut, ServerMessage, StorageMessage, StorageRequest, StoredValue};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::{PlayerId, SessionId};
use rookery_runtime::wasm::host::json_fault;
use rookery_session::Session;
use rookery_session::listener::Listener;
use rookery_store::{Expect, Scan, ValueKey, ValueRow, ValueWrite, WriteOutcome};
use tokio::sync::oneshot;

use crate::keys;

/// The number of values in one answer to `storage.list` if the client sets no limit.
const LIST_LEN: u32 = 100;
const LIST_LEN_MAX: u32 = 1_000;

/// The most bytes of values in a `storage.list` answer, though it always has at least one value. An outbox holds a few such answers.
const LIST_BYTES_MAX: usize = 256 << 10;

/// Players' storage.
pub struct PlayerStorage {
    context: Arc<NodeContext>,
    modules: Modules,
    /// The latest storage request of each session that has one in progress. A session's next request waits for it. The number of requests
    /// per session is limited.
    turns: Mutex<HashMap<SessionId, Turn>>,
}

/// A request in a session's queue. The next one waits until it is done.
struct Turn {
    number: u64,
    done: oneshot::Receiver<()>,
}

impl PlayerStorage {
    pub fn new(context: &Arc<NodeContext>, modules: &Modules) -> Arc<Self> {
        Arc::new(Self {
            context: Arc::clone(context),
            modules: modules.clone(),
            turns: Mutex::default(),
        })
    }

    /// Serves a request of a session, and returns the answer. Its place in the
    /// session's queue is taken when this is called, not when the future is polled.
    ///
    /// # Errors
    /// The refusal that the client gets.
    pub(crate) fn request(
        self: Arc<Self>,
        session: Arc<Session>,
        _id: Option<i64>,
        request: StorageRequest,
    ) -> impl Future<Output = Result<Option<ServerMessage>, Refusal>> + Send + 'static {
        let (finish, done) = oneshot::channel();
        let (number, before) = {
            let mut turns = self.turns();
            let before = turns.remove(&session.id());
            let number = before.as_ref().map_or(1, |before| before.number + 1);
            turns.insert(session.id(), Turn { number, done });
            (number, before)
        };
        async move {
            if let Some(before) = before {
                // The sender is dropped when that request is over, however it ended.
                let _ = before.done.await;
            }
            let answer = self.serve(session.player(), request).await;
            let mut turns = self.turns();
            if turns.get(&session.id()).is_some_and(|last| last.number == number) {
                turns.remove(&session.id());
            }
            drop(finish);
            answer.map(|message| Some(ServerMessage::Storage(message)))
        }
    }

    fn turns(&self) -> MutexGuard<'_, HashMap<SessionId, Turn>> {
        self.turns.lock()
    }

    async fn serve(&self, player: PlayerId, request: StorageRequest) -> Result<StorageMessage, Refusal> {
        match request {
            StorageRequest::Get {
                collection,
                key,
                module,
            } => {
                let (module, codec) = self.namespace(module, &collection).await?;
                let key = value_key(player, module, collection, key)?;
                let Some(row) = self.read(&key).await? else {
                    return Err(not_found());
                };
                Ok(StorageMessage::Value {
                    collection: key.collection,
                    entry: stored_value(codec, row),
                })
            }
            StorageRequest::Put {
                collection,
                key,
                value,
                version,
                module,
            } => {
                only_own(module.as_deref())?;
                let key = value_key(player, None, collection, key)?;
                let value = value
                    .into_bytes(PayloadCodec::Json)
                    .map_err(|error| Refusal::new(ErrorCode::BadMessage, format!("value: {error}")))?;
                self.check_size(&value)?;
                self.put(key, value, version).await
            }
            StorageRequest::Delete {
                collection,
                key,
                version,
                module,
            } => {
                only_own(module.as_deref())?;
                let key = value_key(player, None, collection, key)?;
                let expect = expected(version);
                self.write(ValueWrite {
                    key,
                    value: None,
                    expect,
                    effect: None,
                    owned_max: None,
                })
                .await
            }
            StorageRequest::List {
                collection,
                key,
                limit,
                cursor,
                module,
            } => {
                let (module, codec) = self.namespace(module, &collection).await?;
                keys::check_collection(&collection)?;
                for text in key.iter().chain(&cursor) {
                    keys::check_part(text)?;
                }
                let limit = limit.unwrap_or(LIST_LEN).clamp(1, LIST_LEN_MAX);
                let scan = Scan {
                    module: module.as_deref(),
                    owner: Some(player),
                    collection: &collection,
                    prefix: key.as_deref().unwrap_or_default(),
                    after: cursor.as_deref(),
                    limit,
                };
                let rows = self.context.store().scan_values(&scan).await;
                let rows = rows.map_err(|error| unavailable(&error))?;
                let (rows, cursor) = page(rows, limit as usize);
                Ok(StorageMessage::Listed {
                    collection,
                    values: rows.into_iter().map(|row| stored_value(codec, row)).collect(),
                    cursor,
                })
            }
        }
    }

    /// Resolves the namespace and codec of the values that a request refers to. A player's own values have no namespace and are JSON. A
    /// module's values use the codec in its manifest, and all versions of a module share them.
    async fn namespace(
        &self,
        module: Option<String>,
        collection: &str,
    ) -> Result<(Option<String>, PayloadCodec), Refusal> {
        let Some(module) = module else {
            return Ok((None, PayloadCodec::Json));
        };
        keys::check_part(&module)?;
        let manifest = self.modules.resolve(&module).await?.manifest;
        let namespace = self.context.namespace(&manifest.name);
        if !self.modules.readable_in(&namespace).await?.has(collection) {
            keys::check_collection(collection)?;
            let message = format!(
                "players may not read this collection: the manifest of {} would need `readable: [{collection:?}]`, in Rust \
                 `.readable(&[{collection:?}])` (upgrade step \"readable values\")",
                manifest.name
            );
            return Err(Refusal::new(ErrorCode::Forbidden, message));
        }
        Ok((Some(namespace), manifest.codec))
    }

    fn check_size(&self, value: &Bytes) -> Result<(), Refusal> {
        let limit = self.context.config().limits.storage_value.as_usize();
        if value.len() > limit {
            let message = format!("a value is at most {limit} bytes of JSON");
            return Err(Refusal::new(ErrorCode::StorageTooLarge, message).with("limit", limit));
        }
        // A value that no client could read back is refused here.
        match json_fault(value) {
            None => Ok(()),
            Some(fault) => Err(Refusal::new(ErrorCode::BadMessage, format!("value: {fault}"))),
        }
    }

    async fn put(&self, key: ValueKey, value: Bytes, version: Option<String>) -> Result<StorageMessage, Refusal> {
        let write = ValueWrite {
            key,
            value: Some(value),
            expect: expected(version),
            effect: None,
            owned_max: Some(self.context.config().limits.storage_values),
        };
        self.write(write).await
    }

    async fn write(&self, write: ValueWrite) -> Result<StorageMessage, Refusal> {
        let key = write.key.clone();
        let written = self.context.store().write_value(write).await;
        match written.map_err(|error| unavailable(&error))? {
            Ok(WriteOutcome::Stored { version }) => Ok(StorageMessage::Stored { version }),
            Ok(WriteOutcome::Deleted) => Ok(StorageMessage::Deleted),
            Ok(WriteOutcome::NotFound) => Err(not_found()),
            Ok(WriteOutcome::Conflict) => {
                let refusal = Refusal::new(ErrorCode::StorageConflict, "the value is not the expected one");
                // The present version, so that the client can decide without another read. Empty: there is no value.
                let present = self.read(&key).await?.map(|row| row.version);
                Err(refusal.with("version", present.unwrap_or_default()))
            }
            Ok(WriteOutcome::TooMany { owned }) => {
                let message = "the player keeps as many values as allowed";
                Err(Refusal::new(ErrorCode::StorageTooLarge, message).with("values", owned))
            }
            // Only matches write under an epoch, and can be refused for it.
            Err(_) => Err(Refusal::new(ErrorCode::Internal, "the write was refused")),
        }
    }

    async fn read(&self, key: &ValueKey) -> Result<Option<ValueRow>, Refusal> {
        let row = self.context.store().read_value(key).await;
        row.map_err(|error| unavailable(&error))
    }
}

fn value_key(player: PlayerId, module: Option<String>, collection: String, key: String) -> Result<ValueKey, Refusal> {
    keys::check(&collection, &key)?;
    Ok(ValueKey {
        module,
        owner: Some(player),
        collection,
        key,
    })
}

fn only_own(module: Option<&str>) -> Result<(), Refusal> {
    match module {
        None => Ok(()),
        Some(_) => Err(Refusal::new(
            ErrorCode::Forbidden,
            "what a module keeps for a player is written by its matches only",
        )),
    }
}

/// Converts a client's `version` into a write's precondition. `None` accepts any version, and an empty string only a missing value.
fn expected(version: Option<String>) -> Expect {
    match version {
        None => Expect::Anything,
        Some(version) if version.is_empty() => Expect::Absent,
        Some(version) => Expect::Version(version),
    }
}

fn not_found() -> Refusal {
    Refusal::new(ErrorCode::StorageNotFound, "there is no such value")
}

/// The rows that fit into one answer, and the cursor to the next ones.
fn page(mut rows: Vec<ValueRow>, limit: usize) -> (Vec<ValueRow>, Option<String>) {
    let mut bytes = 0;
    let fits = rows.iter().take_while(|row| {
        bytes += row.value.len() + row.key.len();
        bytes <= LIST_BYTES_MAX
    });
    let fitting = fits.count().max(1);
    let is_last = rows.len() < limit && rows.len() <= fitting;
    rows.truncate(fitting);
    let cursor = rows.last().filter(|_| !is_last).map(|row| row.key.clone());
    (rows, cursor)
}

/// Converts a stored row into a value for the client. A module with the codec `json` may have stored bytes that are not JSON. Those are
/// sent as binary, because they would make the frame invalid JSON.
fn stored_value(codec: PayloadCodec, row: ValueRow) -> StoredValue {
    let codec = match codec {
        PayloadCodec::Json if json_fault(&row.value).is_none() => PayloadCodec::Json,
        PayloadCodec::Json | PayloadCodec::Binary => PayloadCodec::Binary,
    };
    StoredValue {
        key: row.key,
        value: PayloadOut {
            codec,
            bytes: row.value,
        },
        version: row.version,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(count: usize, bytes: usize) -> Vec<ValueRow> {
        let row = |no| ValueRow {
            key: format!("k{no:03}"),
            value: vec![b' '; bytes].into(),
            version: "1".into(),
        };
        (0..count).map(row).collect()
    }

    #[test]
    fn a_page_ends_at_its_limit_or_at_its_bytes_and_always_moves_on() {
        for (count, bytes, limit, given, cursor) in [
            (0, 0, 10, 0, None),
            (3, 10, 10, 3, None),
            (10, 10, 10, 10, Some("k009")),
            (5, 100 << 10, 10, 2, Some("k001")),
            (2, 1 << 20, 10, 1, Some("k000")),
            (1, 1 << 20, 10, 1, None),
        ] {
            let (page, next) = page(rows(count, bytes), limit);
            assert_eq!((page.len(), next.as_deref()), (given, cursor), "{count} of {bytes}");
        }
    }
}
