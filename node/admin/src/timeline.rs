//! Replays the recording of a match for an operator who steps through it. The running match is not touched.
//!
//! Lists of events are read from the journal. An event's details need a replay, from the snapshot that begins its chapter (a section of the
//! recording) or from the previously requested event. So a step costs one event, and a jump one chapter, however long the match is.

mod fields;
mod gaps;
mod kept;
mod mask;
mod outline;
mod search;
pub mod shown;
pub mod view;

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use rookery_boxed::boxed;
use rookery_hosting::matches::Matches;
use rookery_hosting::modules::{Purpose, unavailable};
use rookery_protocol::Seat;
use rookery_protocol::client::PlayerInfo;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_runtime::matches::event::{Event, Outcome};
use rookery_runtime::matches::machine::{Applied, Match};
use rookery_runtime::matches::recording::Playback;
use rookery_runtime::wasm::Module;
use rookery_store::{MatchRow, Store};
use rookery_watching::{Replays, Wanted};
use serde_json::Value;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;

use self::kept::{Kept, Shelf};
use self::mask::Mask;
use self::outline::Outline;
use self::search::{Paces, Search};
use self::shown::{effect_view, event_input, output_view, payload, summary};
use self::view::{
    CastView, ClipRequest, ClipView, EventRequest, EventView, LoggedView, OutlineRequest, OutlineView, SearchRequest,
    SearchView, SeatView, TickView, TimelineRequest, TimelineView,
};

/// How long a request waits for its turn to replay, and how long a replay may take. A node runs one replay at a time, to leave its CPUs to
/// the players.
const REPLAY_WITHIN: Duration = Duration::from_secs(20);

const PAGE_LEN: u32 = 100;
const PAGE_LEN_MAX: u32 = 1_000;

/// The most failed events that a timeline names.
const FAILED_MAX: usize = 1_000;

/// How long one page of a search may take.
const SEARCH_FOR: Duration = Duration::from_millis(250);

/// How many events to look ahead from an event for the tick that syncs its changes.
const AHEAD_MAX: usize = 1_000;

/// This node's service for timelines, in which operators step through a match's recording.
pub struct Timelines {
    matches: Arc<Matches>,
    store: Store,
    shelf: Shelf,
    replays: Arc<Replays>,
    replaying: Arc<Semaphore>,
    /// Admits the requests that only read the journal. It is separate so that they do not wait for a replay.
    reading: Arc<Semaphore>,
}

/// The end of a recording, as found by replaying its last chapter.
#[derive(Debug, Clone, Default)]
struct Ending {
    diverged: Option<u64>,
    seats: Vec<SeatView>,
    label: BTreeMap<String, String>,
}

/// A replay in progress of one chapter: a section of a recording that begins with a snapshot.
struct Replay {
    chapter: usize,
    playback: Playback,
    applied: Applied,
}

#[boxed]
impl Timelines {
    pub(crate) fn new(matches: Arc<Matches>, store: Store, replays: Arc<Replays>) -> Self {
        Self {
            matches,
            shelf: Shelf::new(store.clone()),
            store,
            replays,
            replaying: Arc::new(Semaphore::new(1)),
            reading: Arc::new(Semaphore::new(1)),
        }
    }

    /// Returns a page of the events of a match's recording.
    ///
    /// # Errors
    /// `match.not_found` if the match has no recording, `match.closed` if that cannot be replayed, `unavailable`.
    pub(crate) async fn timeline(&self, target: &str, request: TimelineRequest) -> Result<TimelineView, Refusal> {
        let (from, limit) = (request.from, page_len(request.limit));
        let turn = wait_for(&self.replaying).await?;
        let (_, kept) = self.open(target, request.recording.as_deref(), None).await?;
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
    /// The same as [`Timelines::timeline`], and `match.not_found` if the recording does not have the event.
    pub(crate) async fn event(&self, target: &str, event: u64, request: EventRequest) -> Result<EventView, Refusal> {
        let turn = wait_for(&self.replaying).await?;
        let (_, kept) = self.open(target, request.recording.as_deref(), Some(event)).await?;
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
        let hung_up = CancellationToken::new();
        let _waiting = hung_up.clone().drop_guard();
        in_turn(turn, move || {
            // A failure is found before its event is replayed.
            let until = event - u64::from(kept.whole.failed().any(|failed| failed == event));
            let is_before = |replay: &Replay| replay.chapter == chapter && replay.applied.record.no <= until;
            let before = kept.replay.lock().take().filter(is_before);
            let mut replay = before.map_or_else(|| Replay::of(&kept, chapter, &module), Ok)?;
            let view = match replay.event(&kept, &mask, event, request.seat, &hung_up)? {
                Some(mut view) => {
                    if request.next_tick && view.state.is_some() {
                        view.next_tick = replay.next_tick(&kept, &module, request.seat);
                    }
                    mask.results(&replay.applied.record.event, &mut view);
                    Ok(view)
                }
                None => Err(Refusal::new(ErrorCode::Unavailable, "the caller has hung up")),
            };
            // The last moments of a match are replayed in milliseconds, which is not worth an instance.
            *kept.replay.lock() = kept.stored.recorded.map(|_| replay);
            view
        })
        .await
    }

    /// Returns a page of the events that pass some filters.
    ///
    /// # Errors
    /// The same as [`Timelines::timeline`].
    pub(crate) async fn search(&self, target: &str, request: SearchRequest) -> Result<SearchView, Refusal> {
        let turn = wait_for(&self.reading).await?;
        let (_, kept) = self.open(target, request.recording.as_deref(), None).await?;
        if request.skip_steps && kept.paces.get().is_none() {
            let paces = self.paces(&kept).await?;
            kept.paces.get_or_init(|| paces);
        }
        let mask = Mask::of(&self.store, &kept.whole).await?;
        in_turn(turn, move || {
            let (began, unpaced) = (Instant::now(), Paces::new());
            let search = Search {
                whole: &kept.whole,
                mask: &mask,
                paces: kept.paces.get().unwrap_or(&unpaced),
                request: &request,
            };
            let (events, next) = search.run(page_len(request.limit), || began.elapsed() > SEARCH_FOR);
            Ok(SearchView {
                recording: kept.id.clone(),
                events,
                next,
            })
        })
        .await
    }

    /// Returns a summary of a match's recording: its time span, players and notable events.
    ///
    /// # Errors
    /// The same as [`Timelines::timeline`].
    pub(crate) async fn outline(&self, target: &str, request: OutlineRequest) -> Result<OutlineView, Refusal> {
        let turn = wait_for(&self.reading).await?;
        let (row, kept) = self.open(target, request.recording.as_deref(), None).await?;
        let marks = self.store.recording_marks(row.id).await;
        let marks = marks.map_err(|error| unavailable(&error))?;
        let mask = Mask::of(&self.store, &kept.whole).await?;
        in_turn(turn, move || {
            let mut outline = Outline::of(&kept.whole, &kept.stored, marks);
            for landmark in &mut outline.landmarks {
                landmark.text = mask.text(&landmark.text);
            }
            let players = kept.whole.cast().into_iter().map(|player| {
                let (role, mut seat) = (player.role, seat_view(player));
                mask.seats(std::slice::from_mut(&mut seat));
                CastView { seat, role }
            });
            let owned =
                |counts: BTreeMap<&str, u64>| counts.into_iter().map(|(kind, n)| (kind.to_owned(), n)).collect();
            let (start, end) = kept.whole.times();
            Ok(OutlineView {
                recording: kept.id.clone(),
                start,
                end,
                players: players.collect(),
                kinds: owned(outline.kinds),
                landmarks: outline.landmarks,
                landmark_counts: owned(outline.landmark_counts),
            })
        })
        .await
    }

    /// Returns a part of a match's recording as a seat or the audience saw it. The game's access gate is not called, and no spectator delay
    /// applies.
    ///
    /// # Errors
    /// The same as [`Timelines::timeline`], and `module.not_found` if a version was removed.
    pub(crate) async fn clip(&self, target: &str, request: ClipRequest) -> Result<ClipView, Refusal> {
        let turn = wait_for(&self.reading).await?;
        let (row, kept) = self.open(target, request.recording.as_deref(), None).await?;
        drop(turn);
        // Cues cannot be masked. The last moments of a running match may still have a player who was erased.
        if Mask::of(&self.store, &kept.whole).await?.hides_a_player_of(&kept.whole) {
            let why = "a player of this recording was erased, so it has no picture";
            return Err(Refusal::new(ErrorCode::MatchNotFound, why));
        }
        let (start, end) = kept.whole.times();
        let from = request.from.unwrap_or(start).max(start).min(end);
        let wanted = Wanted {
            seat: request.seat.unwrap_or(0),
            from,
            until: request.until.unwrap_or(from).clamp(from, end),
            cursor: request.cursor,
        };
        let clip = self.replays.clip(&row, &kept.whole, wanted).await?;
        Ok(ClipView {
            data: BASE64_STANDARD.encode(clip.data),
            until: clip.until,
            cursor: clip.cursor,
            end,
            running: row.status.is_live(),
        })
    }

    /// Looks up the input pacing rule of each module version in the recording. A version that was removed counts as having none.
    async fn paces(&self, kept: &Kept) -> Result<Paces, Refusal> {
        let digests: HashSet<_> = kept.whole.chapters().iter().map(|chapter| chapter.digest()).collect();
        let mut paces = Paces::new();
        for digest in digests {
            match self.matches.modules().load(digest, Purpose::RunningMatch).await {
                Err(refusal) if refusal.code == ErrorCode::ModuleNotFound => {}
                loaded => paces.extend(loaded?.manifest().pace().map(|pace| (digest, pace))),
            }
        }
        Ok(paces)
    }

    async fn open(&self, target: &str, id: Option<&str>, event: Option<u64>) -> Result<(MatchRow, Arc<Kept>), Refusal> {
        let row = self.store.get_match(target).await;
        let row = row.map_err(|error| unavailable(&error))?;
        let row = row.ok_or_else(|| Refusal::new(ErrorCode::MatchNotFound, format!("there is no match {target}")))?;
        let kept = self.shelf.get(&self.matches, &row, id, event).await?;
        Ok((row, kept))
    }

    async fn module(&self, kept: &Kept, chapter: usize) -> Result<Module, Refusal> {
        let digest = kept.whole.chapters()[chapter].digest();
        self.matches.modules().load(digest, Purpose::RunningMatch).await
    }
}

async fn wait_for(turns: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit, Refusal> {
    let turn = tokio::time::timeout(REPLAY_WITHIN, Arc::clone(turns).acquire_owned()).await;
    let turn = turn.ok().and_then(Result::ok);
    turn.ok_or_else(|| Refusal::new(ErrorCode::Unavailable, "the node is busy with other replays"))
}

/// Runs `work` on the blocking pool, off the threads that serve sockets. The permit is held until it ends, even if the caller has gone.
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

fn page_len(limit: Option<u32>) -> usize {
    limit.unwrap_or(PAGE_LEN).clamp(1, PAGE_LEN_MAX) as usize
}

fn page(kept: &Kept, mask: &Mask, from: u64, limit: usize) -> TimelineView {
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
    let events = records.take(limit).map(|(chapter, record)| {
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

fn seats(game: &Match) -> Vec<SeatView> {
    game.part().players().into_iter().map(seat_view).collect()
}

fn seat_view(PlayerInfo { seat, player, name, .. }: PlayerInfo) -> SeatView {
    SeatView { seat, player, name }
}

fn synced_state(game: &Match, seat: Option<Seat>) -> Option<Value> {
    let state = game.part().state()?;
    match seat {
        Some(seat) => state.input_of(seat).map(|_| state.view(seat)),
        None => Some(state.value()),
    }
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

    /// Replays the next event. Returns `None` at the end, and `Some(Err(number))` if the event's result differs from the recording.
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

    /// Returns the synced state at the next tick. It replays on a copy of the match, so that a later step forward still costs one event.
    /// `None` if the current event is a tick, or if no tick follows.
    fn next_tick(&mut self, kept: &Kept, module: &Module, seat: Option<Seat>) -> Option<TickView> {
        let (from, began) = (self.applied.record.no, Instant::now());
        let ahead = || kept.whole.records(from).map(|(_, record)| record).take(AHEAD_MAX);
        let tick = ahead().position(|record| matches!(record.event, Event::Tick { .. }));
        let len = tick.filter(|len| *len > 0)?;
        let (game, mut applied) = (self.playback.game(), Applied::default());
        let image = game.image(None).ok()?;
        let mut copy = Match::from_image(module, game.part().clone(), &image).ok()?;
        for (record, number) in ahead().skip(1).take(len).zip(from + 1..) {
            let is_new_instance = matches!(record.event, Event::Load { .. } | Event::Upgrade { .. });
            if is_new_instance || record.no != number || began.elapsed() > REPLAY_WITHIN {
                return None;
            }
            copy.replay(record, &mut applied).ok()?;
        }
        Some(TickView {
            event: applied.record.no,
            state: synced_state(&copy, seat)?,
        })
    }

    /// Replays up to `event` and returns its details. Erased players are masked only in its input. `None` if the caller has disconnected,
    /// as the console does when it moves on.
    fn event(
        &mut self,
        kept: &Kept,
        mask: &Mask,
        event: u64,
        seat: Option<Seat>,
        hung_up: &CancellationToken,
    ) -> Result<Option<EventView>, Refusal> {
        let (began, mut failure) = (Instant::now(), None);
        for number in self.playback.game().part().event_no() + 1..=event {
            if hung_up.is_cancelled() {
                return Ok(None);
            }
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
        let log = applied.log.iter().map(|(level, text)| LoggedView {
            level: format!("{level:?}").to_lowercase(),
            text: text.clone(),
        });
        let trap = match record.outcome {
            Outcome::Trapped(kind) => Some(kind.as_str().into()),
            Outcome::Applied | Outcome::Refused | Outcome::Stale => None,
        };
        let input = mask.input(&record.event, event_input(&record.event, part.start()));
        Ok(Some(EventView {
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
            state: synced_state(game, seat),
            next_tick: None,
            saved: saved.map(|saved| fields::readable(payload(&saved))),
        }))
    }
}
