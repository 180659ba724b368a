//! The matches of mods: their limits, their end when a mod is stopped, and what modders and players see of them. `rookery_mods` has the rules.

mod catalog;
mod listed;
mod publishing;

use std::sync::Arc;
use std::time::Duration;

use rookery_base::beat;
use rookery_boxed::boxed;
use rookery_cluster::peers::Gathered;
use rookery_config::{Config, Quota};
use rookery_mods::{Mod, Tenancy};
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::mods::{ModMatch, ModderReport};
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_runtime::matches::event::EndReason;
use rookery_runtime::wasm::Limits;

pub(crate) use self::listed::Catalog;
pub use self::publishing::PublishedMod;
use crate::matches::Matches;
use crate::start_record;

/// The longest time for which a mod's match stays without players.
pub(crate) const EMPTY_MS_MAX: u64 = 60_000;

/// The most live mod matches that one player may have created, so that nobody uses up a modder's whole match quota.
pub(crate) const CREATED_PER_PLAYER: u32 = 8;

/// The largest outcome of a mod's match that is stored in the match's record. A larger one still reaches the players.
pub(crate) const OUTCOME_BYTES_MAX: usize = 16 << 10;

/// The estimated bytes that a match's record adds to the database, apart from its parameters and its outcome.
pub(crate) const RECORD_BYTES: u64 = 512;

/// How long a mod's new match waits for its modder's CPU and operations quotas to recover. The operations are awaited here because the
/// match's last commit is charged too, and cannot wait.
const START_WITHIN: Duration = Duration::from_secs(3);

const ASK_WITHIN: Duration = Duration::from_secs(1);

/// The limits of a mod's matches and functions.
pub fn limits(config: &Config, of: &Mod) -> Limits {
    let call_cpu_us = of.modder().limit(Quota::CallCpu);
    Limits {
        call_cpu_us,
        state_cpu_us: Some(4 * call_cpu_us),
        cpu_max_us: None,
        memory_bytes: of.modder().limit(Quota::MatchMemory),
        // One call must not cost the gateways or the database more than the quotas give in about a second.
        host_calls: 2_000,
        bytes_out: 256 << 10,
        save_bytes: 1 << 20,
        published_bytes: 256 << 10,
        outbox: 64,
        outbox_bytes: 1 << 20,
        ..start_record::limits(config)
    }
}

#[boxed]
impl Matches {
    /// Admits a mod's match to this node under its modder's quotas, and returns the handle that holds its share.
    pub(crate) async fn lodge(&self, of: &Mod, match_id: MatchId, is_new: bool) -> Result<Tenancy, Refusal> {
        if is_new {
            let paced = of.pace(&[Quota::Cpu, Quota::Operations], START_WITHIN).await;
            paced.map_err(|reached| reached.refusal(ErrorCode::RateLimited))?;
            of.check_runs()?;
        }
        let tenancy = of.lodge(match_id, is_new);
        self.capacity().set_of_mods(self.context.mods().running_len());
        tenancy.map_err(|reached| reached.refusal(ErrorCode::MatchTooMany))
    }

    /// Ends this node's matches of mods that are suspended or removed, and drops idle code, until the node stops.
    pub async fn keep_mods(self: Arc<Self>) {
        let (mods, mut ending) = (self.context.mods(), tokio::task::JoinSet::new());
        let mut changes = mods.changes();
        loop {
            for (match_id, ..) in mods.running().into_iter().filter(|(_, of, _)| of.check_runs().is_err()) {
                let executor = self.executor.clone();
                ending.spawn(async move { executor.end(match_id, EndReason::Operator).await });
            }
            if let Ok(code) = self.modules.mod_code() {
                code.evict();
            }
            tokio::select! {
                () = beat::next() => {}
                _ = changes.changed() => {}
            }
            ending.shutdown().await;
        }
    }

    /// This node's part of [`Matches::modder_reports`].
    pub fn modder_report(&self, name: &str, after_us: Option<u64>) -> ModderReport {
        let mods = self.context.mods();
        let mut report = mods
            .modder(name)
            .map(|modder| modder.report(after_us))
            .unwrap_or_default();
        for (id, of, players) in mods
            .running()
            .into_iter()
            .filter(|(_, of, _)| of.modder().name() == name && after_us.is_none())
        {
            let Some(listing) = self.executor.listing_of(id) else {
                continue;
            };
            let module = self.modules.mod_code().ok().and_then(|code| code.get(&listing.digest));
            report.matches.push(ModMatch {
                id,
                module: of.name().to_owned(),
                version: module
                    .map(|module| module.manifest().version.clone())
                    .unwrap_or_default(),
                digest: listing.digest.to_string(),
                players,
            });
        }
        report
    }

    /// Gathers each node's report on a modder: their log after `after_us`, or everything else if that is `None`. Also returns the names of
    /// the nodes that did not answer.
    pub async fn modder_reports(&self, name: &str, after_us: Option<u64>) -> (Vec<ModderReport>, Vec<String>) {
        let request = PeerRequest::Modder {
            name: name.to_owned(),
            after_us,
        };
        let Gathered { answers, unanswered } = self.peers.gather(&request, ASK_WITHIN).await;
        let others = answers.into_iter().filter_map(|(_, answer)| match answer {
            PeerAnswer::Modder(report) => Some(*report),
            _ => None,
        });
        (others.chain([self.modder_report(name, after_us)]).collect(), unanswered)
    }
}
