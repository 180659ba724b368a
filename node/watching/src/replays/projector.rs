//! Builds a replay's clips from replayed chapters (reels). It seeks, plays forward, and remembers where each clip ended, so that the next
//! one can continue there.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rookery_platform::clock::thread_cpu;
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::audience::Beat;
use rookery_protocol::{MatchId, Seat};
use rookery_runtime::matches::beats::place;

use super::reels::{Film, KEPT_FOR, Reels, unplayable};
use super::{Clip, Wanted};
use crate::access::AUDIENCE;
use crate::camera::{self, Camera};
use crate::link::link_of;
use crate::stage::Stage;

/// The step of match time by which a replay clip grows until it has `CLIP_BYTES` or took `CLIP_TIME` to compute. Other requests wait.
const STRIDE_MS: u64 = 100;
const CLIP_BYTES: usize = 256 << 10;
const CLIP_TIME: Duration = Duration::from_millis(50);

/// The CPU time after which a seek stops going back to earlier chapters of the recording.
const LOOK_BACK_TIME: Duration = Duration::from_millis(300);

/// The memory limit for all replay cursors together. Each cursor counts as at least `CURSOR_BYTES`.
const CURSOR_BYTES_MAX: usize = 64 << 20;
const CURSOR_BYTES: usize = 16 << 10;

#[derive(Default)]
pub(super) struct Projector {
    pub(super) reels: Reels,
    /// The positions at which earlier clips ended and from which a replay can continue, oldest first.
    cursors: Mutex<VecDeque<Cursor>>,
}

/// The state of a recording that has been played up to a certain position.
struct Playhead {
    stage: Stage,
    cameras: Vec<Camera>,
    place: u64,
}

struct Cursor {
    name: String,
    /// What a request must match to continue from this cursor: the match, its last owner's epoch, the view and the match time.
    key: (MatchId, Option<u64>, Seat, u64),
    playhead: Box<Playhead>,
    bytes: usize,
    made: Instant,
}

impl Projector {
    pub(super) fn clip(&self, film: &Film, wanted: Wanted) -> Result<Clip, Refusal> {
        let epoch = film.whole.chapters().last().map(|chapter| chapter.epoch());
        let key = |at_ms| (film.match_id, epoch, wanted.seat, at_ms);
        let is_wanted =
            |cursor: &Cursor| cursor.key == key(wanted.from) && Some(&cursor.name) == wanted.cursor.as_ref();
        let found = {
            let mut cursors = self.cursors.lock();
            cursors
                .iter()
                .position(is_wanted)
                .and_then(|index| cursors.remove(index))
        };
        let mut playhead = match found {
            Some(cursor) => cursor.playhead,
            None => Box::new(self.seek(film, wanted.seat, wanted.from)?),
        };
        let (mut until, done_at) = (wanted.from, thread_cpu() + CLIP_TIME);
        loop {
            until = wanted.until.min(until + STRIDE_MS);
            self.play(film, &mut playhead, until)?;
            if until == wanted.until || playhead.cameras[0].cues.bytes() >= CLIP_BYTES || thread_cpu() > done_at {
                break;
            }
        }
        if let Some(over) = film.over.as_ref().filter(|_| until >= film.whole.times().1) {
            playhead.play(&Beat::end(until, over.clone()))?;
        }
        let (data, cursor) = (
            playhead.cameras[0].cues.take(),
            format!("{:016x}", rand::random::<u64>()),
        );
        let state = playhead.stage.state.as_ref();
        let state_bytes = state.map_or(0, |(replica, _)| replica.bytes() + 128 * replica.rows());
        self.cursors.lock().push_back(Cursor {
            name: cursor.clone(),
            key: key(until),
            bytes: CURSOR_BYTES + state_bytes + playhead.stage.values.bytes(),
            playhead,
            made: Instant::now(),
        });
        Ok(Clip { data, until, cursor })
    }

    pub(super) fn make_room(&self) {
        self.reels.make_room();
        let mut cursors = self.cursors.lock();
        let mut bytes: usize = cursors.iter().map(|cursor| cursor.bytes).sum();
        while let Some(cursor) =
            cursors.pop_front_if(|oldest| bytes > CURSOR_BYTES_MAX || oldest.made.elapsed() > KEPT_FOR)
        {
            bytes -= cursor.bytes;
        }
    }

    /// Seeks to a match time. Returns a playhead with one camera, which has already encoded the view's full state.
    ///
    /// Whether a row on the edge of an area of interest is visible depends on the past. So two cameras run from the chapter's base
    /// snapshot, one starting with all such rows and one with none. If they do not converge, the seek starts a chapter earlier.
    fn seek(&self, film: &Film, view: Seat, at_ms: u64) -> Result<Playhead, Refusal> {
        let (chapters, done_at) = (film.whole.chapters(), thread_cpu() + LOOK_BACK_TIME);
        let mut first = film.whole.chapter_at(at_ms);
        loop {
            let (mut stage, place) = self.reels.with(film, first, at_ms, |reel| {
                let mut stage = Stage::new(link_of(film.match_id), reel.roster.head.clone());
                camera::play(&reel.scene, &mut stage, &mut []).map_err(unplayable)?;
                Ok((stage, reel.scene.place))
            })?;
            let mut cameras = Vec::new();
            // The base of a new instance has no state yet.
            let schema = film
                .modules
                .get(&chapters[first].digest())
                .and_then(|module| module.schema());
            if view != AUDIENCE && schema.is_some_and(|schema| schema.has_areas()) {
                cameras = vec![Camera::new(view, &mut stage), Camera::widest(view, &mut stage)];
            }
            let mut playhead = Playhead { stage, cameras, place };
            self.play(film, &mut playhead, at_ms)?;
            let Playhead { stage, cameras, .. } = &mut playhead;
            let is_decided = cameras
                .pop()
                .is_none_or(|widest| widest.has_rows_of(&cameras[0], stage));
            let continues = |before: &usize| {
                let (before, chapter) = (&chapters[*before], &chapters[first]);
                (before.last(), before.digest()) == (chapter.after(), chapter.digest())
            };
            if let Some(before) = first
                .checked_sub(1)
                .filter(continues)
                .filter(|_| !is_decided && thread_cpu() < done_at)
            {
                first = before;
                continue;
            }
            let mut camera = cameras.pop().unwrap_or_else(|| Camera::new(view, stage));
            stage.at_ms = at_ms;
            camera.cues = camera.opening(stage);
            cameras.push(camera);
            return Ok(playhead);
        }
    }

    /// Advances the playhead through all events up to the match time `until_ms`.
    fn play(&self, film: &Film, playhead: &mut Playhead, until_ms: u64) -> Result<(), Refusal> {
        let (chapters, last) = (film.whole.chapters(), film.whole.chapter_at(until_ms));
        let end_of = |index: usize| place(chapters[index].start().incarnation, chapters[index].last());
        let first = (0..=last)
            .rev()
            .take_while(|index| end_of(*index) > playhead.place)
            .last();
        for index in first.unwrap_or(last + 1)..=last {
            self.reels.with(film, index, until_ms, |reel| {
                // It is ahead of the playhead only after a gap.
                playhead.play(&reel.scene)?;
                let beats = reel.beats[reel.beats.partition_point(|beat| beat.place <= playhead.place)..].iter();
                let mut beats = beats.take_while(|beat| beat.place <= end_of(index) && beat.at_ms <= until_ms);
                beats.try_for_each(|beat| playhead.play(beat))
            })?;
            if index < last {
                playhead.place = end_of(index);
            }
        }
        Ok(())
    }
}

impl Playhead {
    /// Applies one event's changes (a beat), unless the playhead is already past it.
    fn play(&mut self, beat: &Beat) -> Result<(), Refusal> {
        if beat.place <= self.place {
            return Ok(());
        }
        self.place = beat.place;
        camera::play(beat, &mut self.stage, &mut self.cameras).map_err(unplayable)
    }
}
