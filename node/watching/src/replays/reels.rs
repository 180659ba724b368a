//! Caches reels: chapters of recordings, replayed into beats (the visible changes of each event) as far as any viewer has asked. All
//! viewers of a match share them, whatever their view. Threads can work on different chapters at once.
//!
//! Invariant: a replayed event produces nothing but beats. Its effects, follow-ups and log lines are dropped.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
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

/// The maximum number of cached chapters (reels) that keep their guest instance, so that replaying can continue where it stopped.
const INSTANCES_MAX: usize = 8;

/// How much further a chapter is replayed than was requested. This saves extensions, each of which has to search for its first record.
const AHEAD_MS: u64 = 500;

/// A recording, and what is needed to play a part of it.
pub(super) struct Film {
    pub(super) match_id: MatchId,
    pub(super) whole: Arc<WholeRecording>,
    pub(super) modules: BTreeMap<Digest, Module>,
    /// How the match ended. `None` if it is still running, or if the recording stops before the result.
    pub(super) over: Option<Over>,
}

pub(super) struct Reel {
    /// The full state at the chapter's start, stamped with the time of its first event.
    pub(super) scene: Beat,
    /// The visible changes of each event replayed so far. They may pass the chapter's end, if a later match owner cut it short.
    pub(super) beats: Vec<Beat>,
    /// The match's roster after the last event that was replayed.
    pub(super) roster: Roster,
    /// The number and match time of the last event that was replayed.
    last: (u64, u64),
    playback: Option<Playback>,
    /// The error that keeps this chapter from being replayed further, if any.
    failure: Option<Refusal>,
    bytes: usize,
}

/// The cache of replayed chapters (reels), keyed by the match and by the epoch and position of the chapter's base snapshot.
#[derive(Default)]
pub(super) struct Reels(Mutex<HashMap<(MatchId, u64, u64), Slot>>);

struct Slot {
    /// The replayed chapter, locked while a thread extends or plays it. Never wait for this lock while holding that of [`Reels`].
    reel: Arc<Mutex<Option<Reel>>>,
    /// The reel's size when it was last seen unlocked.
    bytes: usize,
    used: Instant,
}

pub(super) fn unplayable(why: impl std::fmt::Display) -> Refusal {
    Refusal::new(
        ErrorCode::MatchClosed,
        format!("the recording cannot be replayed: {why}"),
    )
}

impl Reels {
    /// Replays chapter `index` at least up to the match time `until_ms`, unless that is cached, and calls `play` with the result.
    pub(super) fn with<T>(
        &self,
        film: &Film,
        index: usize,
        mut until_ms: u64,
        play: impl FnOnce(&Reel) -> Result<T, Refusal>,
    ) -> Result<T, Refusal> {
        let chapter = &film.whole.chapters()[index];
        let slot = self.slot((
            film.match_id,
            chapter.epoch(),
            place(chapter.start().incarnation, chapter.after()),
        ));
        let mut locked = slot.lock();
        let reel = match &mut *locked {
            Some(known) => known,
            new @ None => {
                self.make_room();
                new.insert(Reel::new(film, chapter)?)
            }
        };
        if reel.last.0 < chapter.last() && reel.last.1 <= until_ms {
            reel.failure.clone().map_or(Ok(()), Err)?;
            // It has lost its instance to others, and would again.
            if reel.playback.is_none() {
                (*reel, until_ms) = (Reel::new(film, chapter)?, u64::MAX);
            }
            let extended = reel.extend(film, chapter, until_ms.saturating_add(AHEAD_MS));
            extended.inspect_err(|refusal| reel.failure = Some(refusal.clone()))?;
        }
        play(reel)
    }

    pub(super) fn roster(&self, film: &Film) -> Result<Roster, Refusal> {
        self.with(film, film.whole.chapter_at(u64::MAX), u64::MAX, |reel| {
            Ok(reel.roster.clone())
        })
    }

    fn slot(&self, key: (MatchId, u64, u64)) -> Arc<Mutex<Option<Reel>>> {
        let (mut slots, used) = (self.0.lock(), Instant::now());
        let slot = slots.entry(key).or_insert_with(|| Slot {
            reel: Arc::default(),
            bytes: 0,
            used,
        });
        slot.used = used;
        Arc::clone(&slot.reel)
    }

    /// Evicts cached chapters that have been unused for too long, and the least recently used ones while over the memory limit. A chapter
    /// that is in use keeps its guest instance.
    pub(super) fn make_room(&self) {
        let mut all = self.0.lock();
        let mut slots: Vec<&mut Slot> = all.values_mut().collect();
        slots.sort_unstable_by_key(|slot| std::cmp::Reverse(slot.used));
        let (mut bytes, mut instances) = (0, 0);
        let first_dropped = slots.into_iter().find_map(|slot| {
            if let Some(Some(reel)) = slot.reel.try_lock().as_deref_mut() {
                instances += usize::from(reel.playback.is_some());
                reel.playback.take_if(|_| instances > INSTANCES_MAX);
                slot.bytes = reel.bytes;
            }
            bytes += slot.bytes;
            (bytes > BYTES_MAX || slot.used.elapsed() > KEPT_FOR).then_some(slot.used)
        });
        all.retain(|_, slot| Some(slot.used) > first_dropped);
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
        })
    }

    /// Replays events until one is later than `until_ms`. They come from `film`, because a running match's last chapter keeps growing.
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
