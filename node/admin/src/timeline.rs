//! Replays the recording of a match for an operator who steps through it. The running match is not touched.
//!
//! Lists of events are read from the journal. An event's details need a replay, from the base of its chapter or from the event that was
//! asked for before. So a step costs one event, and a jump one chapter, however long the match is.

mod fields;
mod gaps;
mod kept;
mod mask;
pub mod shown;
pub mod view;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_boxed::boxed;
use rookery_hosting::matches::Matches;
use rookery_hosting::modules::{Purpose, unavailable};
use rookery_protocol::Seat;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_runtime::matches::event::{Event, Outcome};
use rookery_runtime::matches::machine::{Applied, Match};
use rookery_runtime::matches::recording::Playback;
use rookery_runtime::wasm::Module;
use rookery_store::Store;
use serde_json::Value;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use self::kept::{Kept, Shelf};
use self::mask::Mask;
use self::shown::{effect_view, event_input, event_kind, output_view, payload};
use self::view::{EventRequest, EventSummary, EventView, LoggedView, SeatView, TimelineRequest, TimelineView};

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
    shelf: Shelf,
    turn: Arc<Semaphore>,
}

/// The end of a recording, as found by replaying its last chapter.
#[derive(Debug, Clone, Default)]
struct Ending {
    diverged: Option<u64>,
    seats: Vec<SeatView>,
    label: BTreeMap<String, String>,
}

/// A chapter that is being replayed.
struct Replay {
    chapter: usize,
    playback: Playback,
    applied: Applied,
}

#[boxed]
impl Timelines {
    pub fn new(matches: Arc<Matches>, store: Store) -> Self {
        Self {
            matches,
            shelf: Shelf::new(store.clone()),
            store,
            turn: Arc::new(Semaphore::new(1)),
        }
    }

    /// Returns a page of the events of a match's recording.
    ///
    /// # Errors
    /// `match.not_found` if the match has no recording, `match.closed` if that cannot be replayed, `unavailable`.
    pub async fn timeline(&self, target: &str, request: TimelineRequest) -> Result<TimelineView, Refusal> {
        let (from, limit) = (request.from, request.limit.unwrap_or(PAGE_LEN).clamp(1, PAGE_LEN_MAX));
        let (turn, kept) = self.open(target, request.recording.as_deref(), None).await?;
        let last = kept.whole.chapters().len() - 1;
        let module = match kept.ending.get() {
            Some(_) => None,
            None => match self.module(&kept, last).await {
                Err(refusal) if refusal.code == ErrorCode::ModuleNotFound && kept.stored.recorded.is_some() => None,
                loaded => Some(loaded?),
            },
        };
        let mask = Mask::of(&self.store, &kept.whole).await?;
        in_turn(turn, move || {
            if let Some(module) = module {
                let ending = Replay::of(&kept, last, &module)?.ending()?;
                kept.ending.get_or_init(|| ending);
            }
            Ok(page(&kept, &mask, from.unwrap_or(0), limit))
        })
        .await
    }

    /// Returns one event of a match's recording, with the state after it.
    ///
    /// # Errors
    /// As of [`Timelines::timeline`], and `match.not_found` if the recording does not have the event.
    pub async fn event(&self, target: &str, event: u64, request: EventRequest) -> Result<EventView, Refusal> {
        let (turn, kept) = self.open(target, request.recording.as_deref(), Some(event)).await?;
        let Some(chapter) = kept.whole.chapter_of(event) else {
            let (first, last) = kept.whole.span();
            let why = match (first..=last).contains(&event) {
                true => format!("event {event} is in a gap of the recording"),
                false => format!("the recording has the events {first} to {last}, and not {event}"),
            };
            return Err(absent(&kept, why));
        };
        let module = self.module(&kept, chapter).await?;
        let mask = Mask::of(&self.store, &kept.whole).await?;
        in_turn(turn, move || {
            let is_before = |replay: &Replay| replay.chapter == chapter && replay.applied.record.no < event;
            let before = kept.replay.lock().take().filter(is_before);
            let mut replay = before.map_or_else(|| Replay::of(&kept, chapter, &module), Ok)?;
            let view = replay.event(&kept, &mask, event, request.seat)?;
            // The last moments of a match are replayed in milliseconds, which is not worth an instance.
            *kept.replay.lock() = kept.stored.recorded.map(|_| replay);
            Ok(view)
        })
        .await
    }

    async fn open(
        &self,
        target: &str,
        id: Option<&str>,
        event: Option<u64>,
    ) -> Result<(OwnedSemaphorePermit, Arc<Kept>), Refusal> {
        let turn = tokio::time::timeout(REPLAY_WITHIN, Arc::clone(&self.turn).acquire_owned()).await;
        let turn = turn.ok().and_then(Result::ok);
        let turn = turn.ok_or_else(|| Refusal::new(ErrorCode::Unavailable, "the node is busy with other replays"))?;
        let row = self.store.get_match(target).await;
        let row = row.map_err(|error| unavailable(&error))?;
        let row = row.ok_or_else(|| Refusal::new(ErrorCode::MatchNotFound, format!("there is no match {target}")))?;
        Ok((turn, self.shelf.get(&self.matches, &row, id, event).await?))
    }

    async fn module(&self, kept: &Kept, chapter: usize) -> Result<Module, Refusal> {
        let digest = kept.whole.chapters()[chapter].digest();
        self.matches.modules().load(digest, Purpose::RunningMatch).await
    }
}

/// Does the work off the threads that serve sockets. The turn lasts until it is done, also if nobody waits any more.
async fn in_turn<T: Send + 'static>(
    turn: OwnedSemaphorePermit,
    work: impl FnOnce() -> Result<T, Refusal> + Send + 'static,
) -> Result<T, Refusal> {
    let done = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        work()
    });
    done.await
        .map_err(|_| Refusal::new(ErrorCode::Unavailable, "the node is stopping"))?
}

fn page(kept: &Kept, mask: &Mask, from: u64, limit: u32) -> TimelineView {
    let Ending {
        diverged,
        mut seats,
        mut label,
    } = kept.ending.get().cloned().unwrap_or_default();
    mask.seats(&mut seats);
    label.values_mut().for_each(|value| *value = mask.text(value));
    let ((first, last), recorded) = (kept.whole.span(), kept.stored.recorded);
    let is_replayed = |event: u64| diverged.is_none_or(|diverged| event < diverged);
    let failed = kept.whole.failed().rev().filter(|event| is_replayed(*event));
    let mut failed: Vec<u64> = failed.take(FAILED_MAX).collect();
    failed.reverse();
    let records = kept
        .whole
        .records(from)
        .take_while(|(_, record)| is_replayed(record.no));
    let events = records.take(limit as usize).map(|(chapter, record)| {
        let input = mask.input(&record.event, event_input(&record.event, chapter.start()));
        summary((record.no, record.at_ms), &record.event, record.outcome, &input)
    });
    TimelineView {
        id: kept.match_id,
        recording: kept.id.clone(),
        first,
        last,
        failed,
        diverged,
        events: events.collect(),
        seats,
        label,
        recorded: recorded.map(Into::into),
        gaps: recorded.map_or(Vec::new(), |recorded| gaps::views(&kept.whole, recorded.stopped)),
    }
}

fn summary((no, at_ms): (u64, u64), event: &Event, outcome: Outcome, input: &Value) -> EventSummary {
    let (kind, seat) = event_kind(event);
    let preview = if input.is_null() {
        String::new()
    } else {
        input.to_string()
    };
    let outcome = match outcome {
        Outcome::Applied => "applied",
        Outcome::Refused => "refused",
        Outcome::Trapped(_) => "failed",
        Outcome::Stale => "stale",
    };
    EventSummary {
        event: no,
        at_ms,
        kind: kind.into(),
        seat,
        preview: preview.chars().take(PREVIEW_CHARS).collect(),
        outcome: outcome.into(),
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

fn absent(kept: &Kept, why: String) -> Refusal {
    let (first, last) = kept.whole.span();
    Refusal::new(ErrorCode::MatchNotFound, why)
        .with("first", first)
        .with("last", last)
}

fn unplayable(error: impl std::error::Error) -> Refusal {
    Refusal::new(
        ErrorCode::MatchClosed,
        format!("the recording cannot be replayed: {error}"),
    )
}

impl Replay {
    fn of(kept: &Kept, chapter: usize, module: &Module) -> Result<Self, Refusal> {
        let recording = kept.whole.chapters()[chapter].recording();
        Ok(Self {
            chapter,
            playback: recording.play_on(module).map_err(unplayable)?,
            applied: Applied::default(),
        })
    }

    /// Replays the next event. None at the end, and the event's number if its result is not the recorded one.
    fn step(&mut self, began: Instant) -> Result<Option<Result<(), u64>>, Refusal> {
        if began.elapsed() > REPLAY_WITHIN {
            let message = "the replay takes too long for a node; use `rookery match export` and `rookery match replay`";
            return Err(Refusal::new(ErrorCode::Unavailable, message));
        }
        let played = self.playback.next(&mut self.applied);
        Ok(played.map(|played| played.map_err(|diverged| diverged.event)))
    }

    fn ending(mut self) -> Result<Ending, Refusal> {
        let began = Instant::now();
        let diverged = loop {
            match self.step(began)? {
                Some(Ok(())) => {}
                Some(Err(event)) => break Some(event),
                None => break None,
            }
        };
        let game = self.playback.game();
        Ok(Ending {
            diverged,
            seats: seats(game),
            label: game.part().label().iter().cloned().collect(),
        })
    }

    fn event(&mut self, kept: &Kept, mask: &Mask, event: u64, seat: Option<Seat>) -> Result<EventView, Refusal> {
        let (began, mut failure) = (Instant::now(), None);
        for number in self.playback.game().part().event_no() + 1..=event {
            if number == event {
                failure = self.playback.failure_ahead();
            }
            if self.step(began)? != Some(Ok(())) {
                let why = format!("the replay differs from the recording at event {number}");
                return Err(absent(kept, why));
            }
        }
        let (applied, game) = (&self.applied, self.playback.game());
        // For a script, these are its fields.
        let saved = game.saved_on_copy().filter(|state| !state.is_empty());
        let (record, part) = (&applied.record, game.part());
        let state = part.state().and_then(|state| match seat {
            Some(seat) => state.input_of(seat).map(|_| state.view(seat)),
            None => Some(state.value()),
        });
        let log = applied.log.iter().map(|(level, text)| LoggedView {
            level: format!("{level:?}").to_lowercase(),
            text: text.clone(),
        });
        let trap = match record.outcome {
            Outcome::Trapped(kind) => Some(kind.as_str().into()),
            Outcome::Applied | Outcome::Refused | Outcome::Stale => None,
        };
        let input = mask.input(&record.event, event_input(&record.event, part.start()));
        let mut view = EventView {
            recording: kept.id.clone(),
            summary: summary((record.no, record.at_ms), &record.event, record.outcome, &input),
            input,
            outputs: applied.outputs.iter().map(|output| output_view(output)).collect(),
            effects: applied.effects.iter().map(|(_, effect)| effect_view(effect)).collect(),
            log: log.collect(),
            refused: applied.refused.clone(),
            trap,
            failure,
            seats: seats(game),
            state,
            saved: saved.map(|saved| fields::readable(payload(&saved))),
        };
        mask.results(&record.event, &mut view);
        Ok(view)
    }
}
