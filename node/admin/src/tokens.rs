//! Caches the operators' named tokens on this node.
//!
//! One task reloads the whole list when it has changed, and requests only read the cache. An unknown token also triggers a reload, but at
//! most four times a second, so guessing does not load the database. While the database is unavailable the cache is kept and marked as
//! stale. A token that has left the list is never accepted again, even if a database that has lost writes brings it back.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use ring::digest;
use rookery_boxed::boxed;
use rookery_mods::Mods;
use rookery_mods::TOKEN_PREFIX;
use rookery_store::{OPERATORS_MAX, OperatorRow, Store, StoreError, Watched};
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::ops::api::Class;

/// The prefix of every named token. It distinguishes them from `ops.token`, and lets secret scanners find them.
pub(crate) const PREFIX: &str = "rookery_op_";

/// How often the token cache is compared with the database. A revocation takes effect on all nodes within this time.
const READ_EVERY: Duration = Duration::from_secs(2);

/// The minimum time between two reloads of the tokens.
const READ_GAP: Duration = Duration::from_millis(250);

/// The age at which the token cache counts as stale. By then two reloads have failed.
const STALE_AFTER: Duration = Duration::from_secs(5);

/// How long a request waits for the next reload of the tokens.
const WAIT_MAX: Duration = Duration::from_secs(3);

/// The holder of a named token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Holder {
    pub(crate) name: Arc<str>,
    pub(crate) classes: BTreeSet<Class>,
    expires_at: Option<u64>,
}

/// Why a token has no holder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NoHolder {
    /// The token was never issued, or has been revoked.
    Unknown,
    Expired,
    /// The token is not in this node's cache, and the database does not answer.
    Unchecked,
}

#[derive(Default)]
struct Known {
    /// Each token's holder, by the token's hash. The lookup need not take constant time, as part of a hash reveals nothing of the token.
    by_hash: HashMap<String, Holder>,
    /// When the last reload of the tokens began, whether or not it succeeded.
    tried_at: Option<Instant>,
    read_at: Option<Instant>,
}

/// The named tokens that this node knows. [`Tokens::run`] keeps them current.
pub struct Tokens {
    store: Store,
    /// The registry of mods. It holds the modders' tokens, which are stored separately.
    mods: Option<Arc<Mods>>,
    known: watch::Sender<Known>,
    wanted: Notify,
}

#[boxed]
impl Tokens {
    pub(crate) fn new(store: Store, mods: Option<Arc<Mods>>) -> Arc<Self> {
        Arc::new(Self {
            store,
            mods,
            known: watch::Sender::default(),
            wanted: Notify::new(),
        })
    }

    /// Keeps the token cache in sync with the database until it is cancelled.
    pub(crate) async fn run(self: Arc<Self>) {
        let mut revoked = VecDeque::new();
        loop {
            let began = Some(Instant::now());
            let read = self.read(&mut revoked).await;
            let mark = read.as_ref().ok().map(|rows| rows.iter().map(OperatorRow::mark).sum());
            self.known.send_modify(|known| {
                known.tried_at = began;
                // The store logs its outages itself.
                if let Ok(rows) = read {
                    known.by_hash = rows.into_iter().map(holder_by_hash).collect();
                    known.read_at = began;
                }
            });
            tokio::select! {
                () = self.while_current(mark) => {}
                () = async { sleep(READ_GAP).await; self.wanted.notified().await } => {}
            }
        }
    }

    /// Reads the tokens from the database, and revokes again any that have reappeared after lost writes. `revoked` has the hashes of the
    /// most recently removed tokens.
    async fn read(&self, revoked: &mut VecDeque<String>) -> Result<Vec<OperatorRow>, StoreError> {
        let rows = self.store.list_operators().await?;
        let mut gone: Vec<String> = self.known.borrow().by_hash.keys().cloned().collect();
        gone.retain(|hash| rows.iter().all(|row| row.hash != *hash));
        // The table is empty for a moment while a dump is restored.
        let is_whole = async {
            self.store.gate().is_none()
                || matches!(self.store.inspect(&[]).await, Ok(Some(sight)) if sight.lacks.is_none())
        };
        if !rows.is_empty() || (!gone.is_empty() && is_whole.await) {
            revoked.extend(gone);
            revoked.drain(..revoked.len().saturating_sub(OPERATORS_MAX as usize));
        }
        let (back, valid): (Vec<_>, Vec<_>) = rows.into_iter().partition(|row| revoked.contains(&row.hash));
        for OperatorRow { name, .. } in back {
            if self.store.remove_operator(&name).await? {
                tracing::warn!(name, "a revoked operator's token had come back, and is revoked again");
            }
        }
        Ok(valid)
    }

    /// Waits until the tokens in the database may have changed, that is, until their checksum may no longer be `mark`.
    async fn while_current(&self, mark: Option<u64>) {
        while let Some(change_poll) = self.store.change_poll(Watched::Operators, READ_EVERY).await
            && Some(change_poll.mark) == mark
        {
            self.known.send_modify(|known| known.read_at = Some(Instant::now()));
        }
    }

    /// Finds the holder of a token. One that was just made through another node is found too.
    pub(crate) async fn holder(&self, token: &str) -> Result<Holder, NoHolder> {
        match token.starts_with(TOKEN_PREFIX) {
            true => self.modder_of(token).await,
            false => self.holder_of(&[hash(token), release_hash(token)]).await,
        }
    }

    pub(crate) fn mods(&self) -> Option<&Arc<Mods>> {
        self.mods.as_ref()
    }

    /// Whether this modder's token is in this node's cache.
    pub(crate) fn has_mod_token(&self, token: &str) -> bool {
        self.mods
            .as_ref()
            .is_some_and(|mods| mods.holder(&hash(token)).is_some())
    }

    /// Finds the holder of a token of the class `mod`. Any other token is unknown here.
    pub(crate) async fn modder_of(&self, token: &str) -> Result<Holder, NoHolder> {
        let (mods, hash) = (self.mods.as_ref().ok_or(NoHolder::Unknown)?, hash(token));
        if mods.holder(&hash).is_none() || mods.is_stale() {
            let _ = timeout(WAIT_MAX, mods.catch_up()).await;
        }
        // A stranger's token does not even read while it may have been revoked.
        if mods.is_stale() {
            return Err(NoHolder::Unchecked);
        }
        let row = mods.holder(&hash).ok_or(NoHolder::Unknown)?.row();
        if row.expires_at.is_some_and(|at| at <= unix_ms()) {
            return Err(NoHolder::Expired);
        }
        Ok(Holder {
            name: row.name.into(),
            classes: BTreeSet::from([Class::Mod]),
            expires_at: row.expires_at,
        })
    }

    /// Finds the holder of a token of the class `release`. Any other token is unknown here.
    pub(crate) async fn release_holder(&self, token: &str) -> Result<Holder, NoHolder> {
        self.holder_of(&[release_hash(token)]).await
    }

    /// Whether this token of the class `release` is in this node's cache.
    pub(crate) fn has_release_token(&self, token: &str) -> bool {
        self.known.borrow().by_hash.contains_key(&release_hash(token))
    }

    async fn holder_of(&self, hashes: &[String]) -> Result<Holder, NoHolder> {
        let find = || {
            hashes
                .iter()
                .find_map(|hash| self.known.borrow().by_hash.get(hash).cloned())
        };
        if find().is_none() {
            self.catch_up().await;
        }
        match find() {
            Some(holder) if holder.expires_at.is_some_and(|at| at <= unix_ms()) => Err(NoHolder::Expired),
            Some(holder) => Ok(holder),
            None if self.is_stale() => Err(NoHolder::Unchecked),
            None => Err(NoHolder::Unknown),
        }
    }

    /// Whether the token cache may have missed a revocation from more than a few seconds ago.
    pub(crate) fn is_stale(&self) -> bool {
        self.known.borrow().read_at.is_none_or(|at| at.elapsed() > STALE_AFTER)
    }

    /// Triggers a reload of the tokens and waits for one begun after this call. Returns at once if the database is known to be down.
    pub(crate) async fn catch_up(&self) {
        if !*self.store.up().borrow() {
            return;
        }
        let (asked, mut known) = (Some(Instant::now()), self.known.subscribe());
        self.wanted.notify_one();
        let _ = timeout(WAIT_MAX, known.wait_for(|known| known.tried_at >= asked)).await;
    }
}

/// Generates a new random token with this prefix.
pub(crate) fn draw(prefix: &str) -> String {
    format!("{prefix}{}", hex::encode(rand::random::<[u8; 32]>()))
}

/// The form in which a token is stored. With 256 random bits it needs neither a salt nor a slow hash.
pub(crate) fn hash(token: &str) -> String {
    hex::encode(digest::digest(&digest::SHA256, token.as_bytes()))
}

/// The form in which a token of the class `release` is stored. No other kind of token has this form.
pub(crate) fn release_hash(token: &str) -> String {
    format!("release:{}", hash(token))
}

/// Parses a token's classes of rights from its database row. Unknown classes, from a later version, give no rights here.
pub(crate) fn classes_of(row: &OperatorRow) -> BTreeSet<Class> {
    row.classes.split(',').filter_map(|name| name.parse().ok()).collect()
}

pub(crate) fn unix_ms() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64
}

fn holder_by_hash(row: OperatorRow) -> (String, Holder) {
    let holder = Holder {
        classes: classes_of(&row),
        name: row.name.into(),
        expires_at: row.expires_at,
    };
    (row.hash, holder)
}
