//! The transaction that activates a game release, with its modules and their leaderboards.

use std::collections::BTreeSet;

use rookery_boxed::boxed;
use rookery_protocol::Digest;
use serde::{Deserialize, Serialize};

use super::state::{RAISE_MARK, ReleaseRow, lock};
use crate::boards::{BoardRefusal, Definitions};
use crate::modules::{self, ModuleLimits, ModulePut, NewModule};
use crate::sql::{Arg, Sql, Transaction, args};
use crate::{Store, StoreError};

/// A request to activate a game release, for a deploy or a rollback.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Activation {
    /// The version number (`ReleaseState::mark`) of the state on which the caller based this activation.
    pub mark: u64,
    /// The id of the request. From now on [`Store::release_outcome`] returns `outcome` for this id.
    pub request: String,
    pub outcome: String,
    /// The game release to activate. If it is already stored, only its signatures are updated.
    pub release: ReleaseRow,
    /// The chunks that must already be in the database for the activation to succeed.
    pub chunks: BTreeSet<Digest>,
    pub modules: Vec<(NewModule, Definitions)>,
    /// The modules for which clients may not create matches once this game release is active.
    pub guarded: BTreeSet<String>,
    pub names_max: u32,
}

/// Why a game release was not activated. Nothing was written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ActivationRefusal {
    /// The state of the game releases has changed since the caller read it.
    Stale,
    ChunksMissing,
    TooManyNames,
    /// The boards of the module at this position cannot be defined.
    Boards(usize, BoardRefusal),
}

const COUNT_CHUNKS: Sql = Sql {
    sqlite: "select count(*) as stored from release_chunks where digest in (select value from json_each($1))",
    postgres: "select count(*) as stored from release_chunks where digest = any (array(select jsonb_array_elements_text($1::jsonb)))",
};

const NOTE_MODULE: Sql = Sql::both("insert into release_modules (digest) values ($1) on conflict do nothing");

const REPLACE: Sql =
    Sql::both("update releases set replaced_at = (select now_ms from clock) where replaced_at is null");

const INSERT: Sql = Sql::both(
    "insert into releases (number, digest, manifest, signatures, previous, author, created_at) values ($1, $2, $3, $4, $5, $6, $7)
     on conflict (number) do update set replaced_at = null, signatures = coalesce(excluded.signatures, releases.signatures)",
);

const SET_ACTIVE: Sql = Sql::both(
    "update release_state set active = $1, guarded = $2, activated = mark, last = case when last < $1 then $1 else last end",
);

const NOTE_REQUEST: Sql = Sql::both(
    "insert into release_requests (id, outcome, mark) values ($1, $2, (select max(mark) from release_state))",
);

const TRIM_REQUESTS: Sql = Sql::both(
    "delete from release_requests where mark <= (select mark from release_requests order by mark desc limit 1 offset 500)",
);

const READ_REQUEST: Sql = Sql::both("select outcome from release_requests where id = $1");

#[boxed]
impl Store {
    #[near]
    pub async fn activate_release(&self, activation: &Activation) -> Result<Result<(), ActivationRefusal>, StoreError> {
        let work = async {
            let mut transaction = self.inner.database.begin().await?;
            let done = activate(&mut transaction, activation).await;
            match done {
                Ok(Ok(())) => transaction.commit().await?,
                Ok(Err(_)) | Err(_) => transaction.rollback().await,
            }
            done
        };
        self.large("activate_release", Box::pin(work)).await
    }

    /// The outcome of one of the last 500 activations, by the id of its request.
    pub async fn release_outcome(&self, request: &str) -> Result<Option<String>, StoreError> {
        let rows = self.read("read_releases", &READ_REQUEST, args![request]).await?;
        rows.first().map(|row| row.get("outcome")).transpose()
    }
}

async fn activate(
    transaction: &mut Transaction,
    activation: &Activation,
) -> Result<Result<(), ActivationRefusal>, StoreError> {
    let Activation { release, chunks, .. } = activation;
    if !lock(transaction, activation.mark).await? {
        return Ok(Err(ActivationRefusal::Stale));
    }
    let counted = transaction.row(&COUNT_CHUNKS, args![Arg::list(chunks)]).await?;
    let counted = counted.ok_or(StoreError::Damaged { column: "stored" })?;
    if counted.unsigned("stored")? < chunks.len() as u64 {
        return Ok(Err(ActivationRefusal::ChunksMissing));
    }
    // The retention of releases bounds their versions.
    let limits = ModuleLimits {
        names_max: activation.names_max,
        versions_max: u32::MAX,
    };
    for (position, (module, boards)) in activation.modules.iter().enumerate() {
        match modules::put(transaction, module, limits, boards).await? {
            Ok(ModulePut::New) => {
                _ = transaction
                    .change(&NOTE_MODULE, args![module.digest.to_string()])
                    .await?
            }
            Ok(ModulePut::Again) => {}
            Ok(ModulePut::TooManyNames | ModulePut::TooManyVersions) => {
                return Ok(Err(ActivationRefusal::TooManyNames));
            }
            Err(why) => return Ok(Err(ActivationRefusal::Boards(position, why))),
        }
    }
    let columns = args![
        release.number,
        release.digest.to_string(),
        Arg::list(&release.manifest),
        release.signatures.as_deref(),
        release.previous,
        release.author.as_str(),
        release.created_at,
    ];
    let request = args![activation.request.as_str(), activation.outcome.as_str()];
    transaction.change(&REPLACE, args![]).await?;
    transaction.change(&INSERT, columns).await?;
    transaction.change(&RAISE_MARK, args![]).await?;
    transaction
        .change(&SET_ACTIVE, args![release.number, Arg::list(&activation.guarded)])
        .await?;
    transaction.change(&NOTE_REQUEST, request).await?;
    transaction.change(&TRIM_REQUESTS, args![]).await?;
    Ok(Ok(()))
}
