//! Hides erased players in what a timeline shows.
//!
//! An erasure deletes the recordings of a player's own matches. Anybody can be refused by a match or watch it, so those recordings stay.
//! They are not rewritten either: the match logic has seen the visitor, and would not replay without them.

use std::collections::{BTreeMap, BTreeSet};

use rookery_hosting::modules::unavailable;
use rookery_hosting::recordings::whole::WholeRecording;
use rookery_protocol::error::Refusal;
use rookery_protocol::{PlayerId, Seat};
use rookery_runtime::matches::event::Event;
use rookery_store::Store;
use serde_json::{Value, json};

use super::view::{EventView, SeatView};

/// The erased players of one recording.
#[derive(Debug, Default)]
pub(super) struct Mask {
    players: BTreeSet<PlayerId>,
    seats: BTreeSet<Seat>,
    /// The erased players' ids and names, each with its replacement. Those are numbered, so that an object's keys stay distinct.
    words: BTreeMap<String, String>,
    word_lens: BTreeSet<usize>,
}

impl Mask {
    pub(super) async fn of(store: &Store, whole: &WholeRecording) -> Result<Self, Refusal> {
        let all = whole.appearances().map(|seen| seen.player).collect();
        let mut mask = Self {
            players: store.erased_among(all).await.map_err(|error| unavailable(&error))?,
            ..Self::default()
        };
        let (erased, others): (Vec<_>, Vec<_>) = whole
            .appearances()
            .partition(|seen| mask.players.contains(&seen.player));
        // Guests choose any name, and must not hide another player's by it.
        let shared: BTreeSet<_> = others.iter().map(|seen| &seen.name).collect();
        for seen in erased {
            mask.seats.extend(seen.seat);
            mask.add_word(seen.player.to_string());
            if !seen.name.is_empty() && !shared.contains(&seen.name) {
                mask.add_word(seen.name.clone());
            }
        }
        Ok(mask)
    }

    fn add_word(&mut self, word: String) {
        let replacement = format!("[erased {}]", self.words.len() + 1);
        self.word_lens.insert(word.len());
        self.words.entry(word).or_insert(replacement);
    }

    /// Returns an event's input with erased players masked.
    pub(super) fn input(&self, event: &Event, mut input: Value) -> Value {
        if self.hides(event) {
            return erased();
        }
        self.value(&mut input);
        input
    }

    /// Masks erased players in everything that an event produced, such as outputs, effects and log lines.
    pub(super) fn results(&self, event: &Event, view: &mut EventView) {
        if self.hides(event) {
            (view.outputs, view.effects, view.log, view.refused, view.failure) = Default::default();
        }
        let said = view.outputs.iter_mut().filter_map(|output| output.get_mut("said"));
        let states = view.state.iter_mut().chain(&mut view.saved);
        let states = states.chain(view.next_tick.as_mut().map(|tick| &mut tick.state));
        for value in said.chain(&mut view.effects).chain(states) {
            self.value(value);
        }
        let failure = view
            .failure
            .iter_mut()
            .flat_map(|failure| [&mut failure.input, &mut failure.message]);
        let lines = view.log.iter_mut().map(|line| &mut line.text);
        for text in lines.chain(&mut view.refused).chain(failure) {
            *text = self.text(text);
        }
        self.seats(&mut view.seats);
    }

    pub(super) fn seats(&self, seats: &mut [SeatView]) {
        for seat in seats.iter_mut().filter(|seat| self.is_erased(&seat.player)) {
            seat.player = self.text(&seat.player);
            seat.name.clone_from(&seat.player);
        }
    }

    /// Replaces erased players' ids and names in a text, unless they are part of a longer word.
    pub(super) fn text(&self, text: &str) -> String {
        let in_word = |c: char| c.is_ascii_alphanumeric();
        let (mut masked, mut rest) = (String::new(), text);
        while let Some(first) = rest.chars().next() {
            let word = |len: &usize| {
                let (word, after) = rest.split_at_checked(*len)?;
                let is_whole = !masked.ends_with(in_word) && !after.starts_with(in_word);
                Some((is_whole.then(|| self.words.get(word))??.as_str(), after))
            };
            let found = self.word_lens.iter().rev().find_map(word);
            let (shown, after) = found.unwrap_or_else(|| rest.split_at(first.len_utf8()));
            masked.push_str(shown);
            rest = after;
        }
        masked
    }

    /// Whether an event is an erased player's own: their join, or their input.
    pub(super) fn hides(&self, event: &Event) -> bool {
        event
            .joiner()
            .is_some_and(|(player, ..)| self.players.contains(&player))
            || event.input().is_some_and(|(seat, _)| self.seats.contains(&seat))
    }

    /// Whether the recording has an erased player who took part in the match, rather than only watching or being refused.
    pub(super) fn hides_a_player_of(&self, whole: &WholeRecording) -> bool {
        !self.players.is_empty() && whole.cast().iter().any(|one| self.is_erased(&one.player))
    }

    fn is_erased(&self, id: &str) -> bool {
        id.parse::<PlayerId>()
            .is_ok_and(|player| self.players.contains(&player))
    }

    fn value(&self, value: &mut Value) {
        if self.players.is_empty() {
            return;
        }
        // Such as a reservation, which has the properties of the player's ticket.
        if value["player"].as_str().is_some_and(|id| self.is_erased(id)) {
            *value = erased();
            return;
        }
        match value {
            Value::String(text) => *text = self.text(text),
            Value::Array(items) => items.iter_mut().for_each(|item| self.value(item)),
            Value::Object(fields) => {
                for (key, mut field) in std::mem::take(fields) {
                    self.value(&mut field);
                    fields.insert(self.text(&key), field);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
}

fn erased() -> Value {
    json!({"erased": true})
}
