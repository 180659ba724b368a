//! Lists boards, removes an owner's scores and deletes boards for operators. A removal works for a bounded time, and says if more is left.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use rookery_base::metrics::ScoreRemoval;
use rookery_boxed::boxed;
use rookery_store::boards::{self, Definition, Removal};
use rookery_store::{ModuleRow, StoreError};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Leaderboards;
use crate::requests::Fault;

/// How long one request goes on removing.
const REMOVE_FOR: Duration = Duration::from_secs(2);

/// The pause between two steps of a removal. It lets running commits release their scores, and other processes access a SQLite file.
const STEP_PAUSE: Duration = Duration::from_millis(10);

/// A board in a list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BoardSummary {
    pub namespace: String,
    pub board: String,
    #[serde(flatten)]
    pub definition: Definition,
    /// The number of scores in all periods and buckets.
    pub scores: u64,
    /// The modules whose current version declares the board.
    pub modules: Vec<String>,
}

/// The outcome of a removal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Removed {
    pub removed: u64,
    /// Whether scores are left. If so, repeat the request.
    pub more: bool,
    /// The stored module versions, as `name@digest`, that still declare the deleted board. It stays, empty, while there are any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub declared_by: Vec<String>,
}

#[boxed]
impl Leaderboards {
    /// Returns all boards, by namespace and name.
    pub async fn list(&self) -> Result<Vec<BoardSummary>, Fault> {
        let store = self.context.store();
        let mut declaring = self.by_board(&store.list_module_heads().await?, |module| module.name.clone());
        let mut summaries = Vec::new();
        for board in store.list_boards().await? {
            let scores = store.count_scores(&board).await?;
            let key = (board.namespace, board.name);
            summaries.push(BoardSummary {
                modules: declaring.remove(&key).unwrap_or_default(),
                namespace: key.0,
                board: key.1,
                definition: board.definition,
                scores,
            });
        }
        Ok(summaries)
    }

    /// Removes an owner's scores: in one period and one bucket, or in all.
    pub async fn remove_owner(
        &self,
        (namespace, name): (&str, &str),
        owner: &str,
        period: Option<i64>,
        bucket: Option<&str>,
    ) -> Result<Removed, Fault> {
        boards::check_owner(owner)?;
        boards::check_bucket(bucket.unwrap_or_default())?;
        let (store, board) = (self.context.store(), self.find(namespace, name).await?);
        let period = period.map(|period| board.ranking("", period)).transpose();
        let period = period.map_err(rookery_store::Rejection::invalid)?;
        let removed = self.removing(|| store.remove_scores(&board, owner, period.as_ref(), bucket));
        let removed = removed.await?;
        tracing::info!(
            namespace,
            board = name,
            owner,
            scores = removed.removed,
            "an operator has removed scores"
        );
        Ok(removed)
    }

    /// Removes a board's scores, and then the board. The empty board stays while any stored module version declares it, since a match of
    /// that version may still submit a score and would lose its whole commit.
    pub async fn delete(&self, namespace: &str, name: &str) -> Result<Removed, Fault> {
        let (store, board) = (self.context.store(), self.find(namespace, name).await?);
        let mut removed = self.removing(|| store.clear_board(&board)).await?;
        tracing::info!(
            namespace,
            board = name,
            scores = removed.removed,
            "an operator is deleting a leaderboard"
        );
        if removed.more {
            return Ok(removed);
        }
        let version = |module: &ModuleRow| format!("{}@{}", module.name, module.digest);
        let mut declaring = self.by_board(&store.list_modules().await?, version);
        match declaring.remove(&(board.namespace, board.name)) {
            Some(versions) => removed.declared_by = versions,
            None => removed.more = !store.forget_board(namespace, name).await?,
        }
        Ok(removed)
    }

    async fn removing<F>(&self, step: impl Fn() -> F) -> Result<Removed, StoreError>
    where
        F: Future<Output = Result<Removal, StoreError>>,
    {
        let (until, mut all) = (Instant::now() + REMOVE_FOR, Removed::default());
        loop {
            let Removal { removed, more } = step().await?;
            self.context.metrics().scores_removed(ScoreRemoval::Operator, removed);
            (all.removed, all.more) = (all.removed + removed, more);
            if !more || Instant::now() >= until {
                return Ok(all);
            }
            tokio::time::sleep(STEP_PAUSE).await;
        }
    }

    /// Names the modules that declare each board, by its namespace and name.
    fn by_board(
        &self,
        modules: &[ModuleRow],
        name: impl Fn(&ModuleRow) -> String,
    ) -> BTreeMap<(String, String), Vec<String>> {
        let mut declaring = BTreeMap::<_, Vec<String>>::new();
        for module in modules {
            let definitions = self.modules.boards_of(module);
            for board in definitions.boards.into_keys() {
                let names = declaring.entry((definitions.namespace.clone(), board));
                names.or_default().push(name(module));
            }
        }
        declaring
    }
}
