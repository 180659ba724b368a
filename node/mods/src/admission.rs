//! Checks a mod's requests against the permission table (`reach`) and the quotas on database use.

use std::time::Duration;

use rookery_base::clock::boot_ms;
use rookery_boxed::boxed;
use rookery_config::Quota;
use rookery_protocol::PlayerId;
use rookery_protocol::mods::prefixed;
use rookery_rules::jobs::modder_lane;
use rookery_rules::requests::{Read, View};
use rookery_store::{Commit, JobTarget, Op, Receipt, Rejection, StoreError};

use crate::modder::Reached;
use crate::reach::{self, Reach};
use crate::registry::Mod;

/// Every this many bytes read or written are charged as one more operation.
const OPERATION_BYTES: u64 = 4 << 10;

/// The assumed size of a database row apart from its texts. It is at least what the measurement of stored bytes counts for a row.
const ROW_BYTES: u64 = 256;

/// The maximum number of operations in one commit of a mod. The game's commits wait while it is written.
const OPS_MAX: usize = 200;

/// How long the count of a modder's queued jobs is cached.
const JOBS_COUNTED_FOR_MS: u64 = 1_000;

/// Why a mod's request was not admitted.
#[derive(Debug)]
pub enum Denied {
    /// The request is rejected, and the mod gets the error `forbidden` or `quota`.
    Rejected(Rejection),
    /// The database failed, so the request could not be checked.
    Store(StoreError),
}

impl From<Rejection> for Denied {
    fn from(rejection: Rejection) -> Self {
        Self::Rejected(rejection)
    }
}

impl From<Reached> for Denied {
    fn from(reached: Reached) -> Self {
        Self::Rejected(reached.into())
    }
}

impl From<StoreError> for Denied {
    fn from(error: StoreError) -> Self {
        Self::Store(error)
    }
}

#[boxed]
impl Mod {
    /// Records that a player has joined this mod, by taking a seat in one of its matches or calling one of its functions.
    pub fn note_joined(&self, player: PlayerId) {
        self.mods.joined.add(&self.name, player);
    }

    /// Checks that the mod may use the import or operation named `row` in the permission table, and returns how far it may reach with it.
    ///
    /// # Errors
    /// `forbidden`.
    pub fn allow(&self, row: &str) -> Result<Reach, Rejection> {
        if let Err(refusal) = self.check_runs() {
            return Err(Rejection::new("forbidden", refusal.message));
        }
        match reach::of(row) {
            Reach::Never => Err(self.forbid(format_args!("a mod has no `{row:.64}`"))),
            Reach::Granted(grant) if !self.has(grant) => Err(self.forbid(format_args!(
                "`{row}` needs the grant `{grant}`, which the operator has not given"
            ))),
            reach => Ok(reach),
        }
    }

    /// Builds a `forbidden` rejection, and also reports it to the modder, because the mod may never look at the answer.
    pub fn forbid(&self, why: impl std::fmt::Display) -> Rejection {
        self.mods.common.metrics.mod_refusals.inc();
        let rejection = Rejection::new("forbidden", why);
        self.trouble("", "forbidden", 1, &rejection.message);
        rejection
    }

    /// Resolves a name that the mod claims, gives to a match or addresses. The name gets the mod's prefix, unless the permission table
    /// leaves the operation `row` unrestricted.
    pub fn own_name(&self, row: &str, name: &str) -> String {
        match reach::of(row) {
            Reach::Free => name.to_owned(),
            _ => prefixed(&self.name, name),
        }
    }

    /// Whether the mod may address matches of other modules.
    pub fn reaches_others(&self, row: &str) -> bool {
        match reach::of(row) {
            Reach::Free => true,
            Reach::OwnUnless(grant) => self.has(grant),
            Reach::Own | Reach::Granted(_) | Reach::Endpoint | Reach::Never => false,
        }
    }

    /// Checks that the mod may send a request or a webhook to this HTTP endpoint.
    ///
    /// # Errors
    /// `forbidden`, whether or not there is such an endpoint.
    pub fn admit_endpoint(&self, row: &str, endpoint: &str) -> Result<(), Rejection> {
        let configured = self.mods.config().endpoints.by_name.get(endpoint);
        if self.allow(row)? == Reach::Free || configured.is_some_and(|endpoint| endpoint.admits(&self.name)) {
            return Ok(());
        }
        Err(self.forbid(format_args!(
            "`{row}` needs an endpoint whose `modules` name {}",
            self.name
        )))
    }

    /// Checks that the mod may use the import or operation `row` on these players. Unless the operation is unrestricted, they must all have
    /// joined the mod.
    ///
    /// # Errors
    /// See [`Denied`].
    pub async fn admit(&self, row: &str, players: Vec<PlayerId>) -> Result<(), Denied> {
        match self.allow(row)? {
            Reach::Free => Ok(()),
            _ => self.admit_players(players).await,
        }
    }

    async fn admit_players(&self, players: Vec<PlayerId>) -> Result<(), Denied> {
        match self.mods.joined.stranger(&self.mods.store, &self.name, players).await? {
            Some(player) => Err(self
                .forbid(format_args!("the player {player} has not joined {}", self.name))
                .into()),
            None => Ok(()),
        }
    }

    /// Checks that the mod may make this read-only backend request.
    ///
    /// # Errors
    /// See [`Denied`].
    pub async fn admit_read(&self, row: &str, read: &Read) -> Result<(), Denied> {
        match read {
            Read::Leaderboard(query) if let View::Friends(player) = query.view => {
                self.admit("relations", vec![player]).await
            }
            Read::Relations(player, ..) => self.admit(row, vec![*player]).await,
            _ => self.admit(row, Vec::new()).await,
        }
    }

    /// Checks that the mod may make this commit, and charges it to the modder's quotas.
    ///
    /// # Errors
    /// See [`Denied`].
    pub async fn admit_commit(&self, commit: &Commit) -> Result<(), Denied> {
        self.allow("commit")?;
        if commit.ops.len() > OPS_MAX {
            return Err(Rejection::invalid(format_args!("a commit of a mod has at most {OPS_MAX} operations")).into());
        }
        let (mut players, mut jobs, mut bytes) = (Vec::new(), 0, 0);
        for (index, op) in commit.ops.iter().enumerate() {
            let at = |rejection| Rejection {
                index: Some(index),
                ..rejection
            };
            let (row, grown) = match op {
                Op::Value(change) => match &change.value {
                    Some(value) => (
                        "put",
                        ROW_BYTES + (change.key.collection.len() + change.key.key.len() + value.len()) as u64,
                    ),
                    None => ("delete", 0),
                },
                // A counter and a line of the ledger, or a score with its data.
                Op::Add(_) => ("add", 3 * ROW_BYTES),
                Op::Submit(_) => ("submit", 5 * ROW_BYTES),
                Op::Relate(_) => ("relate", 0),
                Op::Notify(_) => ("notify", 0),
                Op::Enqueue(job) => {
                    if let JobTarget::Webhook { endpoint, .. } = &job.target {
                        self.admit_endpoint("webhook", endpoint).map_err(at)?;
                    }
                    jobs += 1;
                    self.charge_bytes(job.data.len());
                    (
                        if let JobTarget::Function { .. } = job.target {
                            "job"
                        } else {
                            job.target.kind()
                        },
                        0,
                    )
                }
            };
            if self.allow(row).map_err(at)? != Reach::Free {
                players.extend(op.players());
            }
            bytes += grown;
        }
        let answer = match &commit.receipt {
            Some(Receipt::Data(text) | Receipt::Refused(text)) => text.len() as u64,
            Some(Receipt::Results(_)) | None => 0,
        };
        self.modder.charge(
            Quota::Operations,
            1 + commit.ops.len() as u64 + (bytes + answer) / OPERATION_BYTES,
        );
        self.admit_players(players).await?;
        // A mod that is over its quota must be able to delete. Such a commit leaves its key, so it has a limit too.
        let only_deletes = !commit.ops.is_empty()
            && answer < ROW_BYTES
            && commit
                .ops
                .iter()
                .all(|op| matches!(op, Op::Value(change) if change.value.is_none()));
        if only_deletes {
            self.note_deleted();
        }
        self.admit_bytes_within(bytes + answer + ROW_BYTES, if only_deletes { 2 } else { 1 })?;
        self.admit_jobs(jobs).await
    }

    /// Charges `bytes` to the modder's quota of database storage, if they fit.
    ///
    /// # Errors
    /// The quota `stored` would be exceeded.
    pub fn admit_bytes(&self, bytes: u64) -> Result<(), Reached> {
        self.admit_bytes_within(bytes, 1)
    }

    fn admit_bytes_within(&self, bytes: u64, times_the_quota: u64) -> Result<(), Reached> {
        let mut state = self.modder.state();
        let limit = self.modder.limit_in(&state, Quota::Stored);
        if state.stored() + bytes > limit.saturating_mul(times_the_quota) {
            state.wants_measure = true;
            return Err(self.modder.reach_in(&mut state, Quota::Stored));
        }
        *state.written.entry(self.name.to_string()).or_default() += bytes;
        Ok(())
    }

    /// Requests a new measurement of the mod's database usage, which after a deletion may be lower than counted.
    pub fn note_deleted(&self) {
        self.note_written(0);
        self.modder.state().wants_measure = true;
    }

    /// Charges `bytes` to the modder's quota of database storage without checking it, for writes that cannot be refused.
    pub fn note_written(&self, bytes: u64) {
        *self.modder.state().written.entry(self.name.to_string()).or_default() += bytes;
    }

    /// Charges `count` more jobs to the modder's quota of jobs, if they fit.
    ///
    /// # Errors
    /// See [`Denied`].
    pub async fn admit_jobs(&self, count: u64) -> Result<(), Denied> {
        if count == 0 {
            return Ok(());
        }
        let (limit, now_ms) = (self.modder.limit(Quota::Jobs), boot_ms());
        let is_old = |counted_ms: Option<u64>| counted_ms.is_none_or(|at_ms| now_ms >= at_ms + JOBS_COUNTED_FOR_MS);
        if is_old(self.modder.state().jobs_counted_ms) {
            let most = limit.try_into().unwrap_or(u32::MAX);
            let waiting = self
                .mods
                .store
                .count_lane(&modder_lane(&self.modder.name), most)
                .await?;
            let mut state = self.modder.state();
            if is_old(state.jobs_counted_ms) {
                (state.jobs, state.jobs_counted_ms) = (waiting, Some(boot_ms()));
            }
        }
        let mut state = self.modder.state();
        if state.jobs + count > limit {
            return Err(self.modder.reach_in(&mut state, Quota::Jobs).into());
        }
        state.jobs += count;
        Ok(())
    }

    /// Charges the bytes that an operation has read or written to the modder's quota of operations.
    pub fn charge_bytes(&self, bytes: usize) {
        self.modder.charge(Quota::Operations, bytes as u64 / OPERATION_BYTES);
    }

    /// Waits, for at most `within`, until the modder is no longer over these quotas. Returns early if the mod is being stopped.
    ///
    /// # Errors
    /// The wait would take longer than `within`.
    pub async fn pace(&self, quotas: &[Quota], within: Duration) -> Result<(), Reached> {
        let began = tokio::time::Instant::now();
        while let Some((rest, reached)) = self.modder.rest(quotas)
            && self.check_runs().is_ok()
        {
            if began.elapsed().saturating_add(rest) > within {
                return Err(reached);
            }
            // Their share may grow meanwhile.
            tokio::time::sleep(rest.min(Duration::from_secs(1))).await;
        }
        Ok(())
    }
}
