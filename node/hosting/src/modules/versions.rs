//! Resolves the ways in which operators name a module's version, and rolls a module back to an earlier version.

use rookery_boxed::boxed;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::ModuleRow;

use super::{Modules, Published, boards, unavailable};

/// The shortest digest prefix that is accepted in place of a full digest.
const SHORT_DIGEST_MIN: usize = 6;

#[boxed]
impl Modules {
    /// Finds the version of a module that `wanted` names: a digest, a prefix of one, or the `version` in its manifest.
    ///
    /// # Errors
    /// `module.not_found`, `bad_message` (several fit), and those of [`Modules::resolve`].
    pub async fn resolve_version(&self, name: &str, wanted: &str) -> Result<Published, Refusal> {
        let wanted = wanted.trim();
        let start = wanted.to_ascii_lowercase();
        if start.parse::<rookery_protocol::Digest>().is_ok() {
            return self.resolve(&format!("{name}@{start}")).await;
        }
        let mut rows = self.list().await?;
        rows.retain(|row| {
            let has_digest = start.len() >= SHORT_DIGEST_MIN && row.digest.to_string().starts_with(&start);
            row.name == name && (has_digest || row.version == wanted)
        });
        match &rows[..] {
            [row] => self.resolve(&format!("{name}@{}", row.digest)).await,
            [] => Err(Refusal::new(
                ErrorCode::ModuleNotFound,
                format!("no module {name}@{wanted} is published"),
            )),
            several => Err(Refusal::new(
                ErrorCode::BadMessage,
                format!(
                    "{} versions of {name} fit {wanted}: name one by its digest",
                    several.len()
                ),
            )),
        }
    }

    /// Rolls a module back to the version `to`, or else to its previous version. Returns the version that was current so far, and the one
    /// that is current now.
    ///
    /// # Errors
    /// `module.not_found` (also if there is no earlier version), `module.unsigned`, `module.invalid` (a leaderboard of
    /// the version contradicts one with scores), `bad_message`, `unavailable`.
    pub async fn roll_back(&self, name: &str, to: Option<&str>) -> Result<(ModuleRow, ModuleRow), Refusal> {
        if name.contains('@') {
            let message = "give the module's name alone, and the version as `to`";
            return Err(Refusal::new(ErrorCode::BadMessage, message));
        }
        if rookery_protocol::mods::is_mod(name) {
            return Err(Refusal::new(
                ErrorCode::BadMessage,
                "this is a mod: its modder publishes the earlier version again",
            ));
        }
        let store = &self.inner.store;
        let not_found = |message: String| Refusal::new(ErrorCode::ModuleNotFound, message);
        let head = store.find_module(name).await.map_err(|error| unavailable(&error))?;
        let head = head.ok_or_else(|| not_found(format!("no module {name} is published")))?;
        let target = match to {
            Some(wanted) => self.resolve_version(name, wanted).await?.row,
            None => {
                let previous = store.previous_module(&head.digest).await;
                let previous = previous.map_err(|error| unavailable(&error))?;
                previous.ok_or_else(|| not_found(format!("no version of {name} before {} is stored", head.version)))?
            }
        };
        self.trust(&target)?;
        let declared = self.boards_of(&target);
        let moved = store.move_module_head_with(name, &head.digest, &target.digest, &declared);
        let moved = moved.await.map_err(|error| unavailable(&error))?;
        if !moved.map_err(|why| boards::refusal(&declared, why))? {
            let message = format!("the versions of {name} have changed meanwhile: see `rookery module list`");
            return Err(Refusal::new(ErrorCode::Unavailable, message));
        }
        self.forget(name);
        self.serve_newest(name);
        Ok((head, target))
    }
}
