//! Computes replays on dedicated threads, with requests taking turns. The CPU time is charged to the requesting player's quota.

mod projector;
mod reels;
mod threads;
mod turns;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rookery_base::share::Payer;
use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_hosting::matches::Matches;
use rookery_hosting::modules::Purpose;
use rookery_hosting::recordings::whole::WholeRecording;
use rookery_protocol::Seat;
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::Over;
use rookery_protocol::peer::audience::Roster;
use rookery_store::MatchRow;

use self::projector::Projector;
use self::reels::{Film, unplayable};
use self::threads::Threads;
use crate::background::busy;
use crate::stage::end_of;

const CLIP_MS_MAX: u64 = 60_000;

/// The maximum number of replay threads. Replays use half of the cores, up to this many, because low priority alone would not keep them
/// from using up a container's CPU quota.
const THREADS_MAX: usize = 8;

/// How long a request waits for its turn.
pub(crate) const TURN_WITHIN: Duration = Duration::from_secs(10);

/// A part of a recording, as `replay.read` asks for it.
#[derive(Debug, Clone)]
pub struct Wanted {
    /// The seat whose view is wanted, or 0 for the audience's view.
    pub seat: Seat,
    pub from: u64,
    pub until: u64,
    pub cursor: Option<String>,
}

/// A computed section of a replay, as it is sent in `replay.clip`.
#[derive(Debug, Clone)]
pub struct Clip {
    pub data: Bytes,
    pub until: u64,
    pub cursor: String,
}

/// The replays of this node.
pub struct Replays {
    context: Arc<NodeContext>,
    matches: Arc<Matches>,
    threads: Threads,
}

#[boxed]
impl Replays {
    pub(crate) fn new(context: &Arc<NodeContext>, matches: &Arc<Matches>) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            context: Arc::clone(context),
            matches: Arc::clone(matches),
            threads: Threads::new((cores / 2).clamp(1, THREADS_MAX)),
        }
    }

    /// Computes a clip of a recording that has a chapter. The caller has decided that the viewer may see it.
    ///
    /// # Errors
    /// `match.closed` if it cannot be replayed, `module.not_found`, `unavailable`.
    pub async fn clip(&self, row: &MatchRow, whole: &Arc<WholeRecording>, wanted: Wanted) -> Result<Clip, Refusal> {
        let (first_ms, last_ms) = whole.times();
        let from = wanted.from.clamp(first_ms, last_ms);
        let until = wanted.until.clamp(from, last_ms.min(from + CLIP_MS_MAX));
        let film = self.film(row, whole, from.saturating_sub(1), until).await?;
        let wanted = Wanted { from, until, ..wanted };
        self.in_turn(move |projector| projector.clip(&film, wanted)).await
    }

    /// The roster after the recording's last event.
    pub(crate) async fn roster(&self, row: &MatchRow, whole: &Arc<WholeRecording>) -> Result<Roster, Refusal> {
        if whole.has_end() {
            let whole = Arc::clone(whole);
            let roster = move || whole.last_part().map(|part| part.roster(true));
            return self
                .in_turn(move |_| roster().ok_or_else(|| unplayable("its last state cannot be read")))
                .await;
        }
        let film = self.film(row, whole, u64::MAX, u64::MAX).await?;
        self.in_turn(move |projector| projector.reels.roster(&film)).await
    }

    /// Returns the recording together with the module versions that are needed to replay it between these match times.
    async fn film(&self, row: &MatchRow, whole: &Arc<WholeRecording>, from: u64, until: u64) -> Result<Film, Refusal> {
        let mut modules = BTreeMap::new();
        let chapters = whole.chapters().iter().take(whole.chapter_at(until) + 1);
        for chapter in chapters.skip(whole.chapter_at(from)) {
            if let Entry::Vacant(missing) = modules.entry(chapter.digest()) {
                missing.insert(
                    self.matches
                        .modules()
                        .load(chapter.digest(), Purpose::RunningMatch)
                        .await?,
                );
            }
        }
        Ok(Film {
            match_id: row.id,
            whole: Arc::clone(whole),
            modules,
            over: end_of(row).filter(|over| whole.has_end() || !matches!(over, Over::Ended { .. })),
        })
    }

    async fn in_turn<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Projector) -> Result<T, Refusal> + Send + 'static,
    ) -> Result<T, Refusal> {
        let _timer = self.context.metrics().replay_seconds.start_timer();
        let payer = Payer::current();
        let answer = self.threads.run(payer.player_id(), TURN_WITHIN, work).await;
        let (result, took) = answer.ok_or_else(busy)?;
        payer.charge(took);
        result
    }
}
