//! Serves the request `module.list`. The list is cached for two seconds, so many requests cost the other nodes only one query.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_boxed::boxed;
use rookery_protocol::client::{ListedModule, ModuleMessage, ModuleRequest, ServerMessage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{PeerAnswer, PeerRequest};

use super::ASK_WITHIN;
use super::listed::Listed;
use crate::matches::Matches;

const FRESH_FOR: Duration = Duration::from_secs(2);

/// The default number of mods in a page. `PAGE_LEN_MAX` is the largest. With the longest texts, one mod takes 2.7 KB.
const PAGE_LEN: u32 = 100;
const PAGE_LEN_MAX: u32 = 200;

/// The size limit of a page of mods, so that it fits into a session's outbox.
const PAGE_BYTES_MAX: usize = 128 << 10;

#[boxed]
impl Matches {
    /// Serves `module.list`.
    ///
    /// # Errors
    /// `bad_message` for an invalid cursor.
    pub async fn list_mods(&self, request: ModuleRequest) -> Result<ServerMessage, Refusal> {
        let ModuleRequest::List { limit, cursor } = request;
        let wrong = || Refusal::new(ErrorCode::BadMessage, "cursor: not one of ours");
        let after = cursor
            .as_deref()
            .map(|cursor| place_in(cursor).ok_or_else(wrong))
            .transpose()?;
        let all = self.listed_mods().await;
        let rest = &all[all.partition_point(|listed| Some(place_of(listed)) <= after)..];
        let (limit, mut bytes) = (limit.unwrap_or(PAGE_LEN).clamp(1, PAGE_LEN_MAX), 0);
        let page = rest.iter().take(limit as usize).take_while(|listed| {
            bytes += 256 + listed.title.len() + listed.author.len() + listed.description.len();
            bytes <= PAGE_BYTES_MAX
        });
        let modules: Vec<ListedModule> = page.cloned().collect();
        let last = modules.last().filter(|_| modules.len() < rest.len());
        let cursor = last.map(|last| format!("{}:{}", last.players, last.module));
        Ok(ServerMessage::Module(ModuleMessage::Listed { modules, cursor }))
    }

    async fn listed_mods(&self) -> Arc<[ListedModule]> {
        let mut known = self.catalog.0.lock().await;
        if let Some(known) = &*known
            && known.at.elapsed() < FRESH_FOR
            && !known.changes.has_changed().unwrap_or_default()
        {
            return Arc::clone(&known.modules);
        }
        let (changes, rows) = (self.context.mods().changes(), self.context.mods().listed());
        let mut players = BTreeMap::from_iter(self.mod_players());
        if !rows.is_empty() {
            for (_, answer) in self.peers.ask_all_within(&PeerRequest::ModPlayers, ASK_WITHIN).await {
                let PeerAnswer::ModPlayers(there) = answer else {
                    continue;
                };
                there
                    .into_iter()
                    .for_each(|(name, count)| *players.entry(name).or_default() += count);
            }
        }
        let listed = rows.into_iter().map(|row| ListedModule {
            players: players.get(&row.name).copied().unwrap_or_default(),
            module: row.name,
            modder: row.modder,
            version: row.version,
            title: row.texts.title,
            author: row.texts.author,
            description: row.texts.description,
        });
        let mut modules = Vec::from_iter(listed);
        modules.sort_by(|a, b| place_of(a).cmp(&place_of(b)));
        let (at, modules) = (Instant::now(), Arc::<[_]>::from(modules));
        Arc::clone(&known.insert(Listed { at, changes, modules }).modules)
    }

    /// For each mod, the number of players connected to its matches on this node.
    pub fn mod_players(&self) -> Vec<(String, u32)> {
        let mut players = BTreeMap::<String, u32>::new();
        for (_, of, count) in self.context.mods().running() {
            *players.entry(of.name().to_owned()).or_default() += count;
        }
        players.into_iter().collect()
    }
}

fn place_of(listed: &ListedModule) -> (Reverse<u32>, &str) {
    (Reverse(listed.players), &listed.module)
}

fn place_in(cursor: &str) -> Option<(Reverse<u32>, &str)> {
    let (players, module) = cursor.split_once(':')?;
    Some((Reverse(players.parse().ok()?), module))
}
