//! The list of mods: game modes that modders have published.

use rookery_protocol::client::ListedModule;
use serde::Deserialize;
use serde_json::Value;

use crate::error::Error;
use crate::rookery::Rookery;

/// The result of [`Rookery::mods`].
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[non_exhaustive]
pub struct ModPage {
    /// The mods, those with the most players first.
    pub modules: Vec<ListedModule>,
    /// The cursor for the next page; none on the last.
    pub cursor: Option<String>,
}

impl Rookery {
    /// Lists a page of the mods. `query` has the `limit` and `cursor` of `module.list`: `game.mods(json!({"limit": 20}))`. To play a mod,
    /// give its `module` to [`Rookery::quick`] or [`Rookery::create`].
    ///
    /// # Errors
    /// The server refuses.
    pub async fn mods(&self, query: Value) -> Result<ModPage, Error> {
        self.read("module.list", query).await
    }
}
