//! The leaderboards of published modules. The store defines them when a version becomes current: by publishing or by a rollback.

use std::collections::BTreeSet;

use rookery_boxed::boxed;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_runtime::wasm::Manifest;
use rookery_store::boards::{BOARDS_MAX, BoardRefusal, Definitions};
use rookery_store::{ModuleRow, StoreError};

use super::{Modules, UNUSABLE};
use crate::declared::Declared;

#[boxed]
impl Modules {
    /// Returns the boards that a stored version declares.
    pub fn boards_of(&self, row: &ModuleRow) -> Definitions {
        let manifest = serde_json::from_str(&row.manifest);
        manifest.map(|manifest| self.boards_in(&manifest)).unwrap_or_default()
    }

    pub(crate) fn boards_in(&self, manifest: &Manifest) -> Definitions {
        Definitions {
            namespace: self.settings().namespace(&manifest.name).to_owned(),
            boards: Declared::of(manifest).boards(),
        }
    }

    /// Defines the boards that are missing because the settings have moved a module to another namespace. A node does this before it
    /// runs any match, whose commit would be refused, and after a deploy. The current version's definition is preferred, then the newest.
    ///
    /// # Errors
    /// The database's error.
    pub async fn add_missing_boards(&self) -> Result<(), StoreError> {
        let mut modules = self.inner.store.list_modules().await?;
        modules.sort_by_key(|module| (module.is_head, module.published_at_ms));
        let stored = self.inner.store.list_boards().await?.into_iter();
        let mut known: BTreeSet<_> = stored.map(|board| (board.namespace, board.name)).collect();
        for mut missing in modules.iter().rev().map(|module| self.boards_of(module)) {
            (missing.boards).retain(|name, _| known.insert((missing.namespace.clone(), name.clone())));
            if !missing.boards.is_empty() {
                self.inner.store.add_boards(&missing).await?;
            }
        }
        Ok(())
    }
}

/// Returns the refusal of a version whose boards cannot be defined.
pub fn refusal(declared: &Definitions, why: BoardRefusal) -> Refusal {
    let namespace = &declared.namespace;
    let reason = match why {
        BoardRefusal::Contradicts { board, stored } => format!(
            "it declares the leaderboard {board} with {}, but that has scores under {stored}. Give the board another name, or delete \
             its scores: `rookery leaderboard delete {namespace} {board}`",
            declared.boards[&board]
        ),
        BoardRefusal::TooMany => format!(
            "{namespace} would have more than {BOARDS_MAX} leaderboards. Delete some that no version declares: \
             `rookery leaderboard delete {namespace} BOARD`"
        ),
    };
    Refusal::new(ErrorCode::ModuleInvalid, UNUSABLE).with("reason", reason)
}
