//! The client's copy of one seat's synced state, which survives reconnects, schema changes and transfers.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rookery_state::schema::KeyKind;
use rookery_state::wire::{Frame, Kind, PACE_HOLDS_MS, read_pace};
use rookery_state::{Damaged, Key, Mirror, Schema};
use serde_json::Value;

use super::super::{Joined, Time};
use super::bodies::BodyId;
use super::clock::Clock;
use super::events::{Events, RowEvent};
use super::overlay::Overlay;
use super::past::Past;
use super::screen::Screen;
use super::shown::Shown;
use super::{StateError, paths};

/// The tick length that interpolation assumes for a match that does not tick.
const TICK_MS: f64 = 50.0;

/// Identifies a predicted input, from when it is sent until a frame includes its effects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticket(u64);

/// Identifies the events of one table, from [`SyncedCopy::subscribe`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Subscription(u64);

/// One seat's copy of its match's synced state, as JSON values. It takes the frames that [`Session::hear_state`](super::super::Session::hear_state)
/// assigns to the seat.
#[derive(Debug, Default)]
pub struct SyncedCopy {
    /// The id of the match in which the player has a seat.
    target: String,
    seat: u64,
    tick_ms: f64,
    /// The match id and the schema that the last schema frame announced.
    announced: Option<(String, Arc<Schema>)>,
    /// The id of the match that the rows in `mirror` belong to. Empty until the first view (full snapshot).
    viewed: String,
    mirror: Option<Mirror>,
    /// A counter that increases with every change that a predictor must reconcile with.
    version: u64,
    changes: u64,
    clock: Clock,
    past: Option<Past>,
    shown_ms: Option<u64>,
    /// The factor by which the node wants the input rate scaled, and the match time until which that applies.
    pace: Option<(f64, u64)>,
    events: BTreeMap<Subscription, Events>,
    overlays: BTreeMap<u64, Overlay>,
    screen: Screen,
    shown: Shown,
    open: BTreeSet<Ticket>,
    /// The last predicted input whose effect the rows include.
    last_shown: Option<Ticket>,
    last_id: u64,
}

impl SyncedCopy {
    /// Creates an empty copy for a seat that the player has just obtained.
    pub fn new(joined: &Joined) -> Self {
        let mut copy = Self::default();
        copy.sit(joined);
        copy
    }

    /// Updates the seat after a rejoin or a transfer. The old rows stay until the next view (full snapshot).
    pub fn sit(&mut self, joined: &Joined) {
        if joined.target != self.target {
            self.shown_ms = None;
        }
        (self.target, self.seat) = (joined.target.clone(), joined.seat);
        self.tick_ms = match joined.tick_hz {
            0 => TICK_MS,
            hz => 1000.0 / hz as f64,
        };
        self.version += 1;
    }

    /// Removes all rows. Call it when the player is in a match without synced state.
    pub fn clear(&mut self) {
        if self.mirror.take().is_some() {
            (self.announced, self.past) = (None, None);
            self.viewed.clear();
            self.leave_screen();
            self.events.values_mut().for_each(Events::leave_match);
            self.changes += 1;
        }
    }

    /// Returns whether the copy has the rows of the match in which the player is.
    pub fn has_view(&self) -> bool {
        self.current().is_some()
    }

    /// Applies a frame that arrived at `now`, and that includes the effects of the predicted inputs `shown`.
    ///
    /// # Errors
    /// The frame is damaged. Close the socket: the next connection starts with a full snapshot.
    pub fn apply(&mut self, now: Time, frame: &[u8], shown: &[Ticket]) -> Result<(), Damaged> {
        if let Some(factor) = read_pace(frame)? {
            self.pace = Some((factor, self.time_ms() + PACE_HOLDS_MS));
            return Ok(());
        }
        self.version += 1;
        for ticket in shown {
            self.open.remove(ticket);
            self.last_shown = Some(*ticket);
        }
        let frame = Frame::read(frame)?;
        match frame.kind {
            Some(Kind::Schema) => {
                let (target, schema) = frame.schema()?;
                let schema = Schema::parse(schema).map_err(|_| Damaged("its schema is not valid"))?;
                self.announced = Some((target.to_owned(), Arc::new(schema)));
                self.pace = None;
                Ok(())
            }
            Some(kind) => self.apply_rows(now, kind, frame.body),
            None => Ok(()),
        }
    }

    fn apply_rows(&mut self, now: Time, kind: Kind, body: &[u8]) -> Result<(), Damaged> {
        // The seat may be older than its copy. A schema follows the join that made the copy.
        let Some((target, schema)) = &self.announced else {
            return Ok(());
        };
        let is_first = self.mirror.is_none();
        let mirror = self.mirror.get_or_insert_with(|| Mirror::new(Arc::clone(schema)));
        if kind == Kind::View {
            mirror.set_schema(Arc::clone(schema));
        }
        let before_ms = mirror.at_ms();
        let changes = match mirror.apply(kind, body) {
            Ok(changes) => changes,
            Err(damaged) => {
                self.mirror.take_if(|_| is_first);
                return Err(damaged);
            }
        };
        let is_another = *target != self.viewed;
        // Another match has another clock, and so has one that went back to a save.
        if is_another || mirror.at_ms() < before_ms {
            (self.clock, self.past, self.shown_ms) = (Clock::default(), None, None);
            self.viewed.clone_from(target);
        }
        self.clock.hear(now as f64, mirror.at_ms() as f64, self.tick_ms);
        if let Some(past) = &mut self.past {
            past.add(mirror, (kind, body), &changes, self.tick_ms);
            self.shown.note_removed(past.removed.drain(..));
        }
        self.screen.hear(&changes, self.version);
        for events in self.events.values_mut() {
            if is_another {
                events.leave_match();
            }
            match kind {
                Kind::View => events.compare_all(mirror),
                _ => events.compare_changed(mirror, &changes),
            }
        }
        self.changes += u64::from(is_another || !changes.is_empty());
        if is_another {
            self.leave_screen();
        }
        Ok(())
    }

    /// Resets the rendering state on a change of match, since another match's rows are different rows even if their keys are the same.
    fn leave_screen(&mut self) {
        self.overlays.clear();
        self.screen = Screen::default();
        self.shown.leave_match();
    }

    /// Returns how many frames have changed something.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// Returns the match time of the newest frame, in milliseconds.
    pub fn time_ms(&self) -> u64 {
        self.mirror.as_ref().map_or(0, Mirror::at_ms)
    }

    /// Returns the factor by which to scale the seat's input rate, so that inputs reach a paced match just in time. 1 is the normal rate.
    pub fn pace(&self) -> f64 {
        let pace = self.pace.filter(|(_, until_ms)| self.time_ms() <= *until_ms);
        pace.map_or(1.0, |(factor, _)| factor)
    }

    /// Returns the match time that [`SyncedCopy::at`] showed last, in milliseconds.
    pub fn shown_ms(&self) -> Option<u64> {
        self.shown_ms
    }

    /// Returns the state as of the newest frame; null before the first view.
    pub fn value(&self) -> Value {
        self.mirror.as_ref().map_or(Value::Null, Mirror::value)
    }

    /// Returns one row of a top-level table, as of the newest frame.
    ///
    /// # Errors
    /// There is no such table, or it has other keys.
    pub fn row(&self, table: &str, key: Key) -> Result<Option<Value>, StateError> {
        let keys = Vec::from_iter((self.top_level(table, &key)? != KeyKind::None).then_some(key));
        let mirror = self.mirror()?;
        Ok(mirror.row(paths::table(mirror.schema(), table)?, &keys))
    }

    /// Returns the state to draw at `now` (ms): slightly delayed, with smooth fields interpolated and predicted rows as predicted.
    pub fn at(&mut self, now: f64) -> Value {
        let Some(mirror) = &self.mirror else {
            self.shown.draw_nothing();
            return Value::Null;
        };
        let past = self.past.get_or_insert_with(|| Past::new(mirror));
        let time_ms = self.clock.read(now);
        let mut state = past.show(time_ms, self.tick_ms);
        self.shown.note_removed(past.removed.drain(..));
        let renewed = &mut self.shown.renewed;
        self.screen.draw(&mut state, (past, &self.overlays), renewed, now);
        self.shown.draw(past.schema(), &state);
        self.shown_ms = (self.viewed == self.target).then_some(time_ms.round() as u64);
        state
    }

    /// Subscribes to a table's events, starting with an `Add` for each existing row. The root's name is the empty string.
    ///
    /// # Errors
    /// There is no such table.
    pub fn subscribe(&mut self, table: &str) -> Result<Subscription, StateError> {
        let (events, subscription) = (Events::new(self.mirror()?, table)?, Subscription(self.next_id()));
        self.events.insert(subscription, events);
        Ok(subscription)
    }

    /// Subscribes to a table's events as [`SyncedCopy::at`] renders it, from that method's next call on. Applying the events yields the
    /// rows that were last rendered.
    ///
    /// # Errors
    /// There is no such table.
    pub fn subscribe_shown(&mut self, table: &str) -> Result<Subscription, StateError> {
        paths::table(self.mirror()?.schema(), table)?;
        let subscription = Subscription(self.next_id());
        self.shown.subscribe(subscription, table);
        Ok(subscription)
    }

    /// Returns the subscription's oldest unread event, if any.
    pub fn next_event(&mut self, subscription: Subscription) -> Option<RowEvent<Value>> {
        match self.events.get_mut(&subscription) {
            Some(events) => events.next(),
            None => self.shown.next(subscription),
        }
    }

    /// Stops collecting events.
    pub fn unsubscribe(&mut self, subscription: Subscription) {
        self.events.remove(&subscription);
        self.shown.unsubscribe(subscription);
    }

    /// Returns the ticket of a predicted input that is about to be sent.
    pub fn open_ticket(&mut self) -> Ticket {
        let ticket = Ticket(self.next_id());
        self.open.insert(ticket);
        ticket
    }

    /// Discards the ticket of a predicted input that no frame will include, such as a refused one.
    pub fn drop_ticket(&mut self, ticket: Ticket) {
        self.open.remove(&ticket);
        self.version += 1;
    }

    pub(super) fn is_open(&self, ticket: Ticket) -> bool {
        self.open.contains(&ticket)
    }

    pub(super) fn shows_last(&self, ticket: Ticket) -> bool {
        self.last_shown == Some(ticket)
    }

    pub(super) fn version(&self) -> u64 {
        self.version
    }

    pub(super) fn seat(&self) -> u64 {
        self.seat
    }

    pub(super) fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    pub(super) fn set_overlay(&mut self, id: u64, overlay: Option<Overlay>) {
        match overlay {
            Some(overlay) => self.overlays.insert(id, overlay),
            None => self.overlays.remove(&id),
        };
    }

    /// Returns the rendered rows of a predictor that the server has removed since this version.
    pub(super) fn removed_since(&self, predictor: u64, version: u64) -> Vec<BodyId> {
        self.screen.removed_since(predictor, version)
    }

    /// The id of the match in which the player sits.
    pub(super) fn target(&self) -> &str {
        &self.target
    }

    /// Returns the decoded rows, unless they belong to a match that the player has left.
    pub(super) fn current(&self) -> Option<&Mirror> {
        self.mirror.as_ref().filter(|_| self.viewed == self.target)
    }

    pub(super) fn mirror(&self) -> Result<&Mirror, StateError> {
        let early = || StateError::Table("there is no synced state just now".into());
        self.mirror.as_ref().ok_or_else(early)
    }

    /// Checks that a table is top-level and may have this key, and returns its kind of keys.
    pub(super) fn top_level(&self, name: &str, key: &Key) -> Result<KeyKind, StateError> {
        let schema = self.mirror()?.schema();
        let table = &schema.tables()[paths::table(schema, name)?];
        let why = match (table.key, key) {
            _ if table.parent != Some(0) => format!("{name:?} is no top-level table"),
            (KeyKind::Text, Key::Int(_)) => format!("the keys of {name:?} are texts, not {key}"),
            (KeyKind::Index | KeyKind::Int | KeyKind::Seat, Key::Text(key)) => {
                format!("the keys of {name:?} are numbers, not {key:?}")
            }
            _ => return Ok(table.key),
        };
        Err(StateError::Table(why))
    }
}
