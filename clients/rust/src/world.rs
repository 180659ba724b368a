//! The application's handles to a match's synced state. They connect the I/O-free `machine/synced` to the client's task and the clock.

use std::marker::PhantomData;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use rookery_state::Key;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::command::{Command, over};
use crate::error::Error;
use crate::machine::{Predictor, Reader, RowEvent, StateError, Subscription};
use crate::matches::Match;
use crate::payload::Payload;
use crate::shared_copy::SharedCopy;

/// A live copy of what the player sees of a match's synced state, read as `S`. It stays valid across reconnects, upgrades and transfers,
/// and keeps the seat as a clone of its [`Match`] does. `SyncedState` and `World` name this one type; it is unrelated to the server's
/// worlds of zones.
///
/// `S` and the types of rows need only the fields that the application uses. A field that the state lacks or hides is zero, empty or
/// `None`.
#[derive(Debug)]
pub struct World<S = Value> {
    game_match: Match,
    copy: Arc<SharedCopy>,
    reader: Mutex<Reader>,
    /// The synced state's change counter when [`World::changed`] last returned.
    seen: AtomicU64,
    state: PhantomData<fn() -> S>,
}

impl Match {
    /// Waits for the first view of the match's synced state, and returns a live copy of it.
    ///
    /// # Errors
    /// The client was made without [`Connect::synced_state`](crate::Connect::synced_state), the module has no synced state, or the match is
    /// over.
    pub async fn sync<S: DeserializeOwned>(&self) -> Result<World<S>, StateError> {
        let copy = self.copy().ok_or(StateError::NotAsked)?;
        let viewed = self.wait_for(|| match copy.is_synced() {
            true => copy.lock().has_view().then_some(Ok(())),
            false => Some(Err(StateError::NotSynced(self.module()))),
        });
        viewed.await.filter(|_| !self.is_over()).ok_or(StateError::Over)??;
        Ok(World {
            game_match: self.clone(),
            copy: Arc::clone(copy),
            reader: Mutex::default(),
            seen: copy.lock().changes().into(),
            state: PhantomData,
        })
    }
}

impl<S: DeserializeOwned> World<S> {
    /// Returns the state as of the newest frame. Each call reads all of it.
    ///
    /// # Errors
    /// A value does not fit the type.
    pub fn state(&self) -> Result<S, StateError> {
        let state = self.copy.lock().value();
        self.read(&state)
    }

    /// Returns the state to draw at `now`: two ticks and the network's jitter in the past, with smooth fields blended, and predicted rows as
    /// they are predicted.
    ///
    /// # Errors
    /// A value does not fit the type.
    pub fn at(&self, now: Instant) -> Result<S, StateError> {
        let state = self.copy.lock().at(self.copy.ms(now));
        self.read(&state)
    }

    /// Returns one row of a top-level table, as of the newest frame.
    ///
    /// # Errors
    /// There is no such table, or a value does not fit the type.
    pub fn row<R: DeserializeOwned>(&self, table: &str, key: impl Into<Key>) -> Result<Option<R>, StateError> {
        let row = self.copy.lock().row(table, key.into())?;
        row.map(|row| self.read(&row)).transpose()
    }

    fn read<T: DeserializeOwned>(&self, value: &Value) -> Result<T, StateError> {
        self.reader.lock().unwrap_or_else(PoisonError::into_inner).read(value)
    }

    /// Returns the match time of the newest frame, in milliseconds.
    pub fn time_ms(&self) -> u64 {
        self.copy.lock().time_ms()
    }

    /// Waits until a frame has changed the state since this method last returned. Returns `false` when the match is over.
    pub async fn changed(&self) -> bool {
        let is_new = |changes: &u64| self.seen.swap(*changes, Ordering::Relaxed) != *changes;
        let changed = self
            .game_match
            .wait_for(|| Some(self.copy.lock().changes()).filter(is_new));
        changed.await.is_some()
    }

    /// Subscribes to the row events of a table, such as `cars` or `cars.hand`. The stream begins with one event for each existing row. The
    /// root's name is empty.
    ///
    /// # Errors
    /// There is no such table.
    pub fn on<R: DeserializeOwned>(&self, table: &str) -> Result<Rows<R>, StateError> {
        Ok(Rows {
            subscription: self.copy.lock().subscribe(table)?,
            game_match: self.game_match.clone(),
            copy: Arc::clone(&self.copy),
            reader: Reader::default(),
            row: PhantomData,
        })
    }

    /// Subscribes to a table's row events, timed to match the interpolated state that [`World::at`] returns, starting with the next `at`.
    /// Read them after each `at` and before drawing: a sprite that is made for `Add` and destroyed for `Remove` then exists exactly while
    /// its row is drawn.
    ///
    /// # Errors
    /// There is no such table.
    pub fn on_shown<R: DeserializeOwned>(&self, table: &str) -> Result<ShownRows<R>, StateError> {
        Ok(ShownRows(Rows {
            subscription: self.copy.lock().subscribe_shown(table)?,
            game_match: self.game_match.clone(),
            copy: Arc::clone(&self.copy),
            reader: Reader::default(),
            row: PhantomData,
        }))
    }

    /// Queues an input to be sent in the compact binary format, stamped with the match time that [`World::at`] last showed. It is applied
    /// once, and in order with those of [`Match::send`]. If it is refused, an `error` arrives through
    /// [`Rookery::next_push`](crate::Rookery::next_push).
    ///
    /// # Errors
    /// The session is closed.
    pub async fn send(&self, data: impl Into<Payload>) -> Result<(), Error> {
        let command = Command::SendCompact {
            seat: self.game_match.seat_id(),
            data: data.into(),
            shown_ms: self.copy.lock().shown_ms(),
            ticket: None,
        };
        self.game_match.commands().send(command).await.map_err(|_| over())
    }

    /// Predicts a row of a top-level table. `step` is the function by which the match logic applies an input to the row, and `hz` is how
    /// many inputs a second are made. If `key` is the player's seat, it follows the seat number when the player is transferred to another
    /// match.
    ///
    /// # Errors
    /// There is no such table, or the rate is not from 1 to 240.
    pub fn predict<R: Serialize + DeserializeOwned, I: Serialize>(
        &self,
        table: &str,
        key: impl Into<Key>,
        step: impl FnMut(&mut R, &I) + Send + 'static,
        hz: u32,
    ) -> Result<Prediction<R, I>, StateError> {
        Ok(Prediction {
            predictor: Predictor::new(&mut self.copy.lock(), (table, key.into()), step, hz)?,
            game_match: self.game_match.clone(),
            copy: Arc::clone(&self.copy),
            encode: None,
        })
    }

    /// Predicts several rows, including rows that the player spawns. `step` is the function by which the match logic applies an input to
    /// the state, and also gets the player's seat. `R` needs only the parts of the state that it uses.
    ///
    /// `names` says which rows are drawn as predicted. `"ships"` is the player's row of a map by seat, all rows of another map, or a struct
    /// or field of the root. `"shots.by"` is the rows whose field `by` is the player's seat. A row spawned by prediction is matched to the
    /// server's row with the same key.
    ///
    /// # Errors
    /// The schema lacks a name, or the rate is not from 1 to 240.
    pub fn predict_rows<R: Serialize + DeserializeOwned, I: Serialize>(
        &self,
        names: &[&str],
        step: impl FnMut(&mut R, &I, u64) + Send + 'static,
        hz: u32,
    ) -> Result<Prediction<R, I>, StateError> {
        Ok(Prediction {
            predictor: Predictor::of_rows(&mut self.copy.lock(), names, step, hz)?,
            game_match: self.game_match.clone(),
            copy: Arc::clone(&self.copy),
            encode: None,
        })
    }
}

/// The row events of one table, timed to match the interpolated state that is drawn. Returned by [`World::on_shown`].
#[derive(Debug)]
pub struct ShownRows<R>(Rows<R>);

impl<R: DeserializeOwned> ShownRows<R> {
    /// Returns the next event, or `None` once the events have caught up with the state that [`World::at`] last returned.
    ///
    /// # Errors
    /// A value does not fit the type. The event is dropped.
    pub fn try_next(&mut self) -> Result<Option<RowEvent<R>>, StateError> {
        self.0.try_next()
    }
}

/// The row events of one table, from [`World::on`]. If the reader falls 4,096 events behind, each row's events are merged into one.
#[derive(Debug)]
pub struct Rows<R> {
    subscription: Subscription,
    game_match: Match,
    copy: Arc<SharedCopy>,
    reader: Reader,
    row: PhantomData<fn() -> R>,
}

impl<R: DeserializeOwned> Rows<R> {
    /// Waits for the next event; returns `None` when the match is over.
    ///
    /// # Errors
    /// A value does not fit the type. The event is dropped.
    pub async fn next(&mut self) -> Result<Option<RowEvent<R>>, StateError> {
        let (copy, subscription) = (&self.copy, self.subscription);
        let event = self.game_match.wait_for(|| copy.lock().next_event(subscription)).await;
        event.map(|event| event.read(&self.reader)).transpose()
    }

    /// Returns the next queued event without waiting, for use in a render loop.
    ///
    /// # Errors
    /// As for [`Rows::next`].
    pub fn try_next(&mut self) -> Result<Option<RowEvent<R>>, StateError> {
        let event = self.copy.lock().next_event(self.subscription);
        event.map(|event| event.read(&self.reader)).transpose()
    }
}

impl<R> Drop for Rows<R> {
    fn drop(&mut self) {
        self.copy.lock().unsubscribe(self.subscription);
    }
}

/// A running client-side prediction of one row ([`World::predict`]) or of several ([`World::predict_rows`]). It ends when dropped.
pub struct Prediction<R, I> {
    predictor: Predictor<R, I>,
    game_match: Match,
    copy: Arc<SharedCopy>,
    encode: Option<fn(&I) -> Payload>,
}

impl<R: Serialize + DeserializeOwned, I: Serialize> Prediction<R, I> {
    /// Sets how inputs become payloads, for a module of codec `binary`. By default they are JSON.
    #[must_use]
    pub fn encode_with(mut self, encode: fn(&I) -> Payload) -> Self {
        self.encode = Some(encode);
        self
    }

    /// Sets what each tick of the match does to the predicted rows. It runs after each input, so `hz` must be the match's tick rate.
    #[must_use]
    pub fn with_tick(mut self, tick: impl FnMut(&mut R) + Send + 'static) -> Self {
        self.predictor.set_tick(tick);
        self
    }

    /// Reconciles with the server's newest row, then runs the prediction steps that are due. Each step reads an input from `controls`,
    /// sends it and applies it. If `controls` returns `None`, there is no step. Call it once for each drawn frame, before [`World::at`].
    ///
    /// # Errors
    /// The row does not fit its type, or an input cannot be JSON.
    pub fn advance(&mut self, now: Instant, mut controls: impl FnMut(&R) -> Option<I>) -> Result<(), StateError> {
        self.predictor.look(&self.copy.lock());
        let advanced = self.predictor.advance(self.copy.ms(now), |row| {
            let room = self.game_match.commands().try_reserve().ok();
            let Some(room) = room.filter(|_| !self.game_match.is_over()) else {
                return Ok(None);
            };
            let Some(input) = controls(row) else { return Ok(None) };
            let data = match self.encode {
                Some(encode) => encode(&input),
                // NaN becomes null here, which the match's schema drops and reports, and the prediction goes on.
                None => (serde_json::to_value(&input).map(Payload::Json))
                    .map_err(|error| StateError::Type(format!("the input: {error}")))?,
            };
            let (seat, mut copy) = (self.game_match.seat_id(), self.copy.lock());
            let ticket = copy.open_ticket();
            room.send(Command::SendCompact {
                seat,
                data,
                shown_ms: copy.shown_ms(),
                ticket: Some(ticket),
            });
            Ok(Some((input, ticket)))
        });
        self.predictor.show(&mut self.copy.lock());
        advanced
    }

    /// Returns the row after all inputs, as of the last [`Prediction::advance`]; `None` while the state has no such row.
    pub fn row(&self) -> Option<&R> {
        self.predictor.row()
    }

    /// Returns how many times a prediction was checked against a server frame that includes a predicted input.
    pub fn predictions(&self) -> u64 {
        self.predictor.predictions()
    }

    /// Returns how many times the server's row differed from the prediction, in a field that the step function writes.
    pub fn mispredictions(&self) -> u64 {
        self.predictor.mispredictions()
    }
}

impl<R, I> Drop for Prediction<R, I> {
    fn drop(&mut self) {
        self.predictor.hide(&mut self.copy.lock());
    }
}
