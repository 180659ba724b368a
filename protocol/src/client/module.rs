//! Mods in the client protocol.

use serde::{Deserialize, Serialize};

/// `module.*`: the game modes that modders have published.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ModuleRequest {
    /// Lists the mods, those with the most players first. Start one like any match: its `module` goes into `match.quick` or `match.create`.
    ///
    /// Answered by `module.listed`. Refused with `bad_message` for a cursor that is not from an answer.
    List {
        /// How many mods to list, at most 200. Default: 100.
        limit: Option<u32>,
        /// The `cursor` of the previous page. Default: the first mod.
        cursor: Option<String>,
    },
}

/// Answers about mods.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ModuleMessage {
    /// A page of mods.
    Listed {
        /// The mods.
        modules: Vec<ListedModule>,
        /// Present if more mods remain.
        cursor: Option<String>,
    },
}

/// A mod. Its texts are untrusted: show them as plain text, never as markup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedModule {
    /// The mod's name, `MODDER.NAME`.
    pub module: String,
    /// The modder, as the operator has named them.
    pub modder: String,
    /// The version in the mod's manifest.
    pub version: String,
    /// The mod's title, up to 64 characters; its name if the manifest has no title.
    pub title: String,
    /// The mod's author, up to 64 characters; the modder if the manifest has no author.
    pub author: String,
    /// The mod's description, up to 500 characters.
    pub description: String,
    /// How many players are connected to the mod's matches, as of a few seconds ago.
    pub players: u32,
}
