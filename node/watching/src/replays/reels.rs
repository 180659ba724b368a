//! Chapters of recordings, replayed into beats as far as somebody has asked. All viewers of a match share them, whatever their view.
//!
//! Invariant: nothing but beats comes of a replayed event. Its effects, follow-ups and log lines are dropped.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_hosting::recordings::whole::{Chapter, WholeRecording};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::Over;
use rookery_protocol::peer::audience::{Beat, Roster};
use rookery_protocol::{Digest, MatchId};
use rookery_runtime::matches::beats::place;
use rookery_runtime::matches::machine::Applied;
use rookery_runtime::matches::recording::Playback;
use rookery_runtime::wasm::Module;

pub(super) const KEPT_FOR: Duration = Duration::from_secs(120);

const BYTES_MAX: usize = 256 << 20;

/// The most reels that keep their instance to go on from.
const INSTANCES_MAX: usize = 8;

/// A reel is made so much longer than was asked. Each extension has to find its first record.
const AHEAD_MS: u64 = 500;

/// A recording, and what is needed to play a part of it.
pub(super) struct Film {
    pub(super) match_id: MatchId,
    pub(super) whole: Arc<WholeRecording>,
    pub(super) modules: BTreeMap<Digest, Module>,
    /// None also if the recording stops short of a result.
    pub(super) over: Option<Over>,
}

pub(super) struct Reel {
    /// The chapter's base, at the time of its first event.
    pub(super) scene: Beat,
    /// They may go beyond the chapter, if a later owner has cut it off.
    pub(super) beats: Vec<Beat>,
    /// After the last event that was replayed.
    pub(super) roster: Roster,
    /// The number and the time of that event.
    last: (u64, u64),
    playback: Option<Playback>,
    /// Why it cannot be extended.
    failure: Option<Refusal>,
    bytes: usize,
    used: Instant,
}

/// By the match, and by the epoch and the place of the chapter's base.
#[derive(Default)]
pub(super) struct Reels(HashMap<(MatchId, u64, u64), Reel>);

pub(super) fn unplayable(why: impl std::fmt::Display) -> Refusal {
    Refusal::new(
        ErrorCode::MatchClosed,
        format!("the recording cannot be replayed: {why}"),
    )
}

impl Reels {
    /// Returns a reel with all beats of the chapter up to this match time.
    pub(super) fn get(&mut self, film: &Film, index: usize, mut until_ms: u64) -> Result<&Reel, Refusal> {
        let chapter = &film.whole.chapters()[index];
        let key = (
            film.match_id,
            chapter.epoch(),
            place(chapter.start().incarnation, chapter.after()),
        );
        if !self.0.contains_key(&key) {
            self.make_room();
        }
        let reel = match self.0.entry(key) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(Reel::new(film, chapter)?),
        };
        reel.used = Instant::now();
        if reel.last.0 < chapter.last() && reel.last.1 <= until_ms {
            reel.failure.clone().map_or(Ok(()), Err)?;
            // It has lost its instance to others, and would again.
            if reel.playback.is_none() {
                (*reel, until_ms) = (Reel::new(film, chapter)?, u64::MAX);
            }
            let extended = reel.extend(film, chapter, until_ms.saturating_add(AHEAD_MS));
            extended.inspect_err(|refusal| reel.failure = Some(refusal.clone()))?;
        }
        Ok(reel)
    }

    pub(super) fn roster(&mut self, film: &Film) -> Result<Roster, Refusal> {
        Ok(self
            .get(film, film.whole.chapter_at(u64::MAX), u64::MAX)?
            .roster
            .clone())
    }

    /// Drops what was used least recently, or not for long.
    pub(super) fn make_room(&mut self) {
        let mut reels: Vec<&mut Reel> = self.0.values_mut().collect();
        reels.sort_unstable_by_key(|reel| std::cmp::Reverse(reel.used));
        let open = reels.iter_mut().filter(|reel| reel.playback.is_some());
        open.skip(INSTANCES_MAX).for_each(|reel| reel.playback = None);
        let mut bytes = 0;
        let first_dropped = reels.into_iter().find_map(|reel| {
            bytes += reel.bytes;
            (bytes > BYTES_MAX || reel.used.elapsed() > KEPT_FOR).then_some(reel.used)
        });
        self.0.retain(|_, reel| Some(reel.used) > first_dropped);
    }
}

impl Reel {
    fn new(film: &Film, chapter: &Chapter) -> Result<Self, Refusal> {
        let module = film.modules.get(&chapter.digest());
        let module = module.ok_or_else(|| unplayable("its chapters are not in the order of time"))?;
        let mut playback = chapter.recording().play_on(module).map_err(unplayable)?;
        let part = playback.game().part();
        let scene = Beat {
            at_ms: chapter.first_ms(),
            ..part.scene()
        };
        Ok(Self {
            bytes: size_of::<Self>() + scene.bytes(),
            scene,
            beats: Vec::new(),
            roster: part.roster(true),
            last: (chapter.after(), 0),
            playback: Some(playback),
            failure: None,
            used: Instant::now(),
        })
    }

    /// Replays events until one is later than this time. They come from the film, since a running match's last chapter grows.
    fn extend(&mut self, film: &Film, chapter: &Chapter, until_ms: u64) -> Result<(), Refusal> {
        let Some(mut playback) = self.playback.take() else {
            return Ok(());
        };
        let (game, mut applied) = (playback.game(), Applied::default());
        let records = film.whole.records(self.last.0 + 1).map(|(_, recorded)| recorded);
        for recorded in records.take_while(|recorded| recorded.no <= chapter.last()) {
            let last = (recorded.no, recorded.at_ms);
            game.replay(recorded, &mut applied).map_err(|diverged| {
                // The cause may quote hidden values.
                tracing::warn!(target = %film.match_id, %diverged, "a recording cannot be replayed");
                unplayable(format_args!("it diverges at event {}", diverged.event))
            })?;
            if let Some(beat) = game.part().beat(&applied) {
                self.bytes += beat.bytes();
                self.beats.push(beat);
            }
            self.last = last;
            if self.bytes > BYTES_MAX / 2 {
                return Err(unplayable("a chapter sends more than 128 MiB"));
            }
            if last.1 > until_ms {
                break;
            }
        }
        self.roster = game.part().roster(true);
        let may_grow = film.over.is_none() && chapter.last() == film.whole.span().1;
        self.playback = (self.last.0 < chapter.last() || may_grow).then_some(playback);
        Ok(())
    }
}
