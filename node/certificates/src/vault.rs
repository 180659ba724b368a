//! Reads and updates the encrypted ACME state that all nodes share in the database.
//!
//! Invariant: a node never overwrites a row that it cannot decrypt. It uses the next slot instead, so nodes with different secrets do not
//! overwrite each other.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rookery_cluster::context::NodeContext;
use rookery_store::{AcmeRow, POLL_EVERY, StoreError, Watched};
use tokio::sync::{Mutex, watch};
use tracing::{debug, warn};

use crate::schedule::DAY;
use crate::sealing::SealingKeys;
use crate::state::State;

/// How long an unused state row encrypted with another secret is kept. It outlasts its certificates, in case that secret is recovered.
const FOREIGN_KEPT_MS: u64 = 100 * DAY;

pub(crate) struct Vault {
    context: Arc<NodeContext>,
    keys: SealingKeys,
    /// The state as it was last read or written.
    known: watch::Sender<Arc<State>>,
    /// A lock held from reading the state until publishing it, so that an older state is never published after a newer one.
    turn: Mutex<()>,
    has_warned: AtomicBool,
}

struct Found {
    slot: u32,
    /// The revision of the database row in this slot. `None` if the slot has no row.
    revision: Option<u32>,
    state: Arc<State>,
}

impl Vault {
    pub(crate) fn new(context: Arc<NodeContext>, keys: SealingKeys) -> Self {
        Self {
            context,
            keys,
            known: watch::Sender::default(),
            turn: Mutex::default(),
            has_warned: AtomicBool::new(false),
        }
    }

    /// Returns the time by the database's clock, on which all nodes agree.
    pub(crate) fn now_ms(&self) -> u64 {
        let between = self.context.store().clock_between_ms();
        between.map_or_else(
            || self.context.unix_ms(),
            |(earliest, latest)| earliest.midpoint(latest) as u64,
        )
    }

    pub(crate) fn known(&self) -> Arc<State> {
        Arc::clone(&self.known.borrow())
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<State>> {
        self.known.subscribe()
    }

    /// Reloads the ACME state whenever the change poll reports a change. Never returns.
    pub(crate) async fn follow(&self) {
        let mut seen = None;
        loop {
            self.context
                .store()
                .until_changed(Watched::Acme, POLL_EVERY, &mut seen)
                .await;
            let _turn = self.turn.lock().await;
            if let Err(error) = self.read().await {
                debug!(%error, "the certificates cannot be read");
                seen = None;
            }
        }
    }

    /// Applies `change` to the stored state, writing nothing if it returns `None`. If another node wrote first, retries on the new state.
    pub(crate) async fn update<T>(&self, change: impl Fn(&mut State) -> Option<T>) -> Result<Option<T>, StoreError> {
        let _turn = self.turn.lock().await;
        loop {
            let Found { slot, revision, state } = self.read().await?;
            let mut state = State::clone(&state);
            let Some(result) = change(&mut state) else {
                return Ok(None);
            };
            let sealed = self
                .keys
                .seal(&serde_json::to_vec(&state).expect("the state is plain values"));
            let row = AcmeRow {
                slot,
                revision: rand::random(),
                sealed,
            };
            if self.context.store().swap_acme(row, revision).await? {
                self.known.send_replace(Arc::new(state));
                return Ok(Some(result));
            }
        }
    }

    /// Deletes state rows that are encrypted with other secrets and have long been unused.
    pub(crate) async fn sweep(&self) -> Result<(), StoreError> {
        let _turn = self.turn.lock().await;
        let slot = self.read().await?.slot;
        self.context.store().sweep_acme(slot, FOREIGN_KEPT_MS).await
    }

    async fn read(&self) -> Result<Found, StoreError> {
        let rows = self.context.store().read_acme().await?;
        let found = rows.iter().find_map(|row| {
            let state = serde_json::from_slice(&self.keys.open(&row.sealed)?).ok()?;
            Some(Found {
                slot: row.slot,
                revision: Some(row.revision),
                state,
            })
        });
        if found.is_none() && !rows.is_empty() && !self.has_warned.swap(true, Ordering::Relaxed) {
            warn!(
                "the stored certificate cannot be decrypted, so a new one is ordered: cluster.secret has changed without a rotation, or \
                 auth.key is missing from the data directory"
            );
        }
        let found = found.unwrap_or_else(|| Found {
            slot: rows.last().map_or(0, |row| row.slot + 1),
            revision: None,
            state: Arc::default(),
        });
        self.known.send_replace(Arc::clone(&found.state));
        Ok(found)
    }
}
