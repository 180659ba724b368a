//! Replays the recording of a match for an operator who steps through it. The running match is not touched.
//!
//! A live match renews its recording all the time. So a recording that was fetched is kept for some minutes under an id, and a request
//! with that id sees the same events. Each request replays from the recording's base, which is as quick as undoing a call.
//! A kept recording goes with its match's record when a player is erased.

mod fields;
pub mod shown;
pub mod view;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::Bytes;
use parking_lot::Mutex;
use rookery_boxed::boxed;
use rookery_hosting::matches::Matches;
use rookery_hosting::modules::{Purpose, unavailable};
use rookery_hosting::recordings;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::{MatchId, Seat};
use rookery_runtime::matches::event::{Event, Outcome};
use rookery_runtime::matches::machine::{Applied, Match};
use rookery_runtime::matches::recording::{Playback, Recording};
use rookery_store::Store;
use tokio::sync::Semaphore;

use self::shown::{effect_view, event_input, event_kind, output_view, payload};
use self::view::{EventRequest, EventSummary, EventView, LoggedView, SeatView, TimelineRequest, TimelineView};

/// The recordings that are kept, and for how long after their last use. The one that was used least recently goes first.
const KEPT_MAX: usize = 8;
const KEPT_BYTES_MAX: usize = 256 << 20;
const KEPT_FOR: Duration = Duration::from_secs(600);

/// A node makes one replay at a time, so that players keep their processors. This is how long a request waits for its turn, and how
/// long a replay may take.
const REPLAY_WITHIN: Duration = Duration::from_secs(20);

const PAGE_LEN: u32 = 100;
const PAGE_LEN_MAX: u32 = 1_000;

/// The most failed events that a timeline names.
const FAILED_MAX: usize = 1_000;

/// The characters of an input that a list of events shows.
const PREVIEW_CHARS: usize = 80;

/// The timelines of this node.
pub struct Timelines {
    matches: Arc<Matches>,
    store: Store,
    kept: Arc<Mutex<VecDeque<Kept>>>,
    turn: Arc<Semaphore>,
}

#[derive(Clone)]
struct Kept {
    match_id: MatchId,
    id: String,
    file: Bytes,
    used: Instant,
}

/// A recording that is being replayed for one request.
struct Replay {
    match_id: MatchId,
    recording: String,
    playback: Playback,
    applied: Applied,
    until: Instant,
}

#[boxed]
impl Timelines {
    pub fn new(matches: Arc<Matches>, store: Store) -> Self {
        Self {
            matches,
            store,
            kept: Arc::default(),
            turn: Arc::new(Semaphore::new(1)),
        }
    }

    /// Returns a page of the events of a match's recording.
    ///
    /// # Errors
    /// `match.not_found` if the match has no recording, `match.closed` if that cannot be replayed, `unavailable`.
    pub async fn timeline(&self, target: &str, request: TimelineRequest) -> Result<TimelineView, Refusal> {
        let (from, limit) = (request.from, request.limit.unwrap_or(PAGE_LEN).clamp(1, PAGE_LEN_MAX));
        self.replay(target, request.recording, move |replay| replay.timeline(from, limit))
            .await
    }

    /// Returns one event of a match's recording, with the state after it.
    ///
    /// # Errors
    /// As of [`Timelines::timeline`], and `match.not_found` if the recording does not have the event.
    pub async fn event(&self, target: &str, event: u64, request: EventRequest) -> Result<EventView, Refusal> {
        self.replay(target, request.recording, move |replay| {
            replay.event(event, request.seat)
        })
        .await
    }

    async fn replay<T: Send + 'static>(
        &self,
        target: &str,
        recording: Option<String>,
        work: impl FnOnce(Replay) -> Result<T, Refusal> + Send + 'static,
    ) -> Result<T, Refusal> {
        let turn = tokio::time::timeout(REPLAY_WITHIN, Arc::clone(&self.turn).acquire_owned()).await;
        let turn = turn.map_err(|_| Refusal::new(ErrorCode::Unavailable, "the node is busy with other replays"))?;
        let Kept { match_id, id, file, .. } = self.recording(target, recording).await?;
        let stopping = |_| Refusal::new(ErrorCode::Unavailable, "the node is stopping");
        let decoded = tokio::task::spawn_blocking(move || Recording::decode(&file)).await;
        let recording = decoded.map_err(stopping)?.map_err(unplayable)?;
        let digest = recording.digest().map_err(unplayable)?;
        let module = self.matches.modules().load(digest, Purpose::RunningMatch).await?;
        let replayed = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            work(Replay {
                match_id,
                recording: id,
                playback: recording.play_on(&module).map_err(unplayable)?,
                applied: Applied::default(),
                until: Instant::now() + REPLAY_WITHIN,
            })
        });
        replayed.await.map_err(stopping)?
    }

    /// Returns the kept recording with this id, or else a new one of the match.
    async fn recording(&self, target: &str, id: Option<String>) -> Result<Kept, Refusal> {
        let row = self
            .store
            .get_match(target)
            .await
            .map_err(|error| unavailable(&error))?;
        let row = row.ok_or_else(|| Refusal::new(ErrorCode::MatchNotFound, format!("there is no match {target}")))?;
        let is_wanted = |kept: &&Kept| kept.match_id == row.id && Some(&kept.id) == id.as_ref();
        let found = self.kept.lock().iter().find(is_wanted).map(|kept| kept.file.clone());
        let is_new = found.is_none();
        let file = match found {
            Some(file) => recordings::unless_erased(&self.store, &row).await.map(|()| file)?,
            None => recordings::fetch(&self.matches, &row).await?,
        };
        // A recording ends with its checksum.
        let id: String = file.iter().rev().take(8).map(|byte| format!("{byte:02x}")).collect();
        let recording = Kept {
            match_id: row.id,
            id,
            file,
            used: Instant::now(),
        };
        let mut kept = self.kept.lock();
        kept.retain(|other| other.id != recording.id);
        while kept.len() >= KEPT_MAX || kept.iter().map(|other| other.file.len()).sum::<usize>() > KEPT_BYTES_MAX {
            kept.pop_front();
        }
        kept.push_back(recording.clone());
        if is_new {
            let (kept, store) = (Arc::downgrade(&self.kept), self.store.clone());
            tokio::spawn(forget(kept, store, row.id, recording.id.clone()));
        }
        Ok(recording)
    }
}

/// Drops a recording when it is no longer used, or when its match's record is erased.
async fn forget(kept: std::sync::Weak<Mutex<VecDeque<Kept>>>, store: Store, match_id: MatchId, id: String) {
    let is_kept = |is_erased: bool| {
        let kept = kept.upgrade()?;
        let mut kept = kept.lock();
        kept.retain(|recording| recording.used.elapsed() < KEPT_FOR && !(is_erased && recording.id == id));
        kept.iter().any(|recording| recording.id == id).then_some(())
    };
    let mut is_erased = false;
    while is_kept(is_erased).is_some() {
        tokio::time::sleep(KEPT_FOR / 60).await;
        is_erased = store.is_record_erased(match_id).await.unwrap_or(false);
    }
}

fn seats(game: &Match) -> Vec<SeatView> {
    let seats = game.part().players().into_iter().map(|player| SeatView {
        seat: player.seat,
        player: player.player,
        name: player.name,
    });
    seats.collect()
}

fn unplayable(error: impl std::error::Error) -> Refusal {
    Refusal::new(
        ErrorCode::MatchClosed,
        format!("the recording cannot be replayed: {error}"),
    )
}

impl Replay {
    /// The numbers of the first and the last event. Must be called before the first step.
    fn span(&mut self) -> (u64, u64) {
        (
            self.playback.game().part().event_no() + 1,
            self.playback.recorded().event_no(),
        )
    }

    /// Replays the next event. None at the end, and the event's number if its result is not the recorded one.
    fn step(&mut self) -> Result<Option<Result<(), u64>>, Refusal> {
        if Instant::now() > self.until {
            let message = "the replay takes too long for a node; use `rookery match export` and `rookery match replay`";
            return Err(Refusal::new(ErrorCode::Unavailable, message));
        }
        let played = self.playback.next(&mut self.applied);
        Ok(played.map(|played| played.map_err(|diverged| diverged.event)))
    }

    fn timeline(mut self, from: Option<u64>, limit: u32) -> Result<TimelineView, Refusal> {
        let (first, last) = self.span();
        let mut view = TimelineView {
            id: self.match_id,
            recording: self.recording.clone(),
            first,
            last,
            failed: Vec::new(),
            diverged: None,
            events: Vec::new(),
            seats: Vec::new(),
            label: BTreeMap::new(),
        };
        while let Some(played) = self.step()? {
            if let Err(event) = played {
                view.diverged = Some(event);
                break;
            }
            let record = &self.applied.record;
            if matches!(record.outcome, Outcome::Trapped(_)) && view.failed.len() < FAILED_MAX {
                view.failed.push(record.no);
            }
            if record.no >= from.unwrap_or(first) && view.events.len() < limit as usize {
                view.events.push(self.summary());
            }
        }
        let game = self.playback.game();
        view.seats = seats(game);
        view.label = game.part().label().iter().cloned().collect();
        Ok(view)
    }

    fn summary(&mut self) -> EventSummary {
        let record = &self.applied.record;
        let (kind, seat) = event_kind(&record.event);
        let input = event_input(&record.event, self.playback.game().part().start());
        let preview = if input.is_null() {
            String::new()
        } else {
            input.to_string()
        };
        let outcome = match record.outcome {
            Outcome::Applied => "applied",
            Outcome::Refused => "refused",
            Outcome::Trapped(_) => "failed",
            Outcome::Stale => "stale",
        };
        EventSummary {
            event: record.no,
            at_ms: record.at_ms,
            kind: kind.into(),
            seat,
            preview: preview.chars().take(PREVIEW_CHARS).collect(),
            outcome: outcome.into(),
        }
    }

    fn event(mut self, event: u64, seat: Option<Seat>) -> Result<EventView, Refusal> {
        let (first, last) = self.span();
        let absent = |why: String| {
            Refusal::new(ErrorCode::MatchNotFound, why)
                .with("first", first)
                .with("last", last)
        };
        if !(first..=last).contains(&event) {
            return Err(absent(format!(
                "the recording has the events {first} to {last}, and not {event}"
            )));
        }
        let mut failure = None;
        for number in first..=event {
            if number == event {
                failure = self.playback.failure_ahead();
            }
            if self.step()? != Some(Ok(())) {
                return Err(absent(format!(
                    "the replay differs from the recording at event {number}"
                )));
            }
        }
        let summary = self.summary();
        let (applied, game) = (&self.applied, self.playback.game());
        let part = game.part();
        let state = part.state().and_then(|state| match seat {
            Some(seat) => state.input_of(seat).map(|_| state.view(seat)),
            None => Some(state.value()),
        });
        let log = applied.log.iter().map(|(level, text)| LoggedView {
            level: format!("{level:?}").to_lowercase(),
            text: text.clone(),
        });
        let trap = match applied.record.outcome {
            Outcome::Trapped(kind) => Some(kind.as_str().into()),
            Outcome::Applied | Outcome::Refused | Outcome::Stale => None,
        };
        let mut view = EventView {
            recording: self.recording,
            summary,
            input: event_input(&applied.record.event, part.start()),
            outputs: applied.outputs.iter().map(|output| output_view(output)).collect(),
            effects: applied.effects.iter().map(|(_, effect)| effect_view(effect)).collect(),
            log: log.collect(),
            refused: applied.refused.clone(),
            trap,
            failure,
            seats: seats(game),
            state,
            saved: None,
        };
        // This changes the replayed match, so it comes last.
        view.saved = saved(game);
        Ok(view)
    }
}

/// Returns what the match logic saves now, which for a script is its fields.
fn saved(game: &mut Match) -> Option<serde_json::Value> {
    let mut applied = Applied::default();
    game.apply(game.part().now_ms(), Event::Save, &mut applied);
    let saved = applied.saved.filter(|state| !state.is_empty())?;
    Some(fields::readable(payload(&saved)))
}
