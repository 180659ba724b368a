//! Inputs without a schema: decodes what a client has sent with serde, and logs what does not fit. No input makes it panic, and no
//! player can make it log more than a few lines.

use std::fmt;

use serde::de::{self, DeserializeOwned, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};

use crate::context::{Context, Imports};
use crate::payload::{BadPayload, Payload};
use crate::types::Seat;

/// The maximum nesting depth of an input. Decoding is recursive, and a match has a small stack.
const DEPTH_MAX: u32 = 32;

const CHARS_SHOWN_MAX: usize = 120;

/// Methods that decode and check inputs without a schema.
impl Context {
    /// Decodes a JSON input. If it does not fit `T`, this returns `None` and logs a warning: one for each kind of mismatch, and at most 32.
    /// An input also does not fit if it is nested more than 32 deep, or has a number that is not finite as an `f32`.
    ///
    /// ```
    /// # use rookery_sdk::prelude::*;
    /// #[derive(serde::Deserialize)]
    /// #[serde(tag = "type", rename_all = "lowercase")]
    /// enum Input {
    ///     Play { card: u8 },
    ///     Pass,
    /// }
    ///
    /// fn message(ctx: &mut Context, from: Seat, input: Payload) {
    ///     match ctx.input_json(from, &input) {
    ///         Some(Input::Play { card }) => ctx.publish_json("top", &card),
    ///         Some(Input::Pass) | None => {}
    ///     }
    /// }
    /// ```
    pub fn input_json<T: DeserializeOwned>(&mut self, from: Seat, input: &Payload) -> Option<T> {
        let text: &[u8] = if input.is_empty() { b"null" } else { input };
        let tame = Tame(DEPTH_MAX).deserialize(&mut serde_json::Deserializer::from_slice(text));
        self.checked(from, tame.map_err(BadPayload::of).and_then(|()| input.json()))
    }

    /// Decodes an input of MessagePack, with the checks of [`input_json`](Self::input_json).
    pub fn input_msgpack<T: DeserializeOwned>(&mut self, from: Seat, input: &Payload) -> Option<T> {
        let tame = Tame(DEPTH_MAX).deserialize(&mut rmp_serde::Deserializer::from_read_ref(&input[..]));
        self.checked(from, tame.map_err(BadPayload::of).and_then(|()| input.msgpack()))
    }

    fn checked<T>(&mut self, from: Seat, decoded: Result<T, BadPayload>) -> Option<T> {
        decoded.map_err(|error| self.tell_misfit(from, error.reason())).ok()
    }

    fn tell_misfit(&mut self, from: Seat, reason: &str) {
        // serde names no field. Its errors have what the player sent first, and end with what was expected and where.
        let is_place = |place: &str| place.replace(" column ", "").parse::<u64>().is_ok();
        let placed = reason.rsplit_once(" at line ").filter(|(_, place)| is_place(place));
        let reason = placed.map_or(reason, |(reason, _)| reason);
        let (found, expected) = reason.split_at(reason.rfind(", expected ").unwrap_or(0));
        if self.host.is_new_misfit(&shown(expected)) {
            let (found, expected) = (shown(found), shown(expected));
            self.warn(&format!(
                "an input of seat {from} is dropped: {found}{expected}. This is logged once"
            ));
        } else if cfg!(target_arch = "wasm32") {
            // A node counts this line as trouble, and does not log it.
            let line = format!("an input of seat {from} is dropped: {}", shown(reason));
            self.log(crate::context::Level::Debug, &line);
        }
    }
}

/// Makes text safe for the log: truncated, on one line, and with terminal control characters escaped.
fn shown(text: &str) -> String {
    let mut shown = String::new();
    for (count, sign) in text.chars().enumerate() {
        match sign {
            _ if count == CHARS_SHOWN_MAX => return shown + "…",
            '"' | '\'' | '\\' => shown.push(sign),
            _ => shown.extend(sign.escape_debug()),
        }
    }
    shown
}

/// A serde visitor that checks that a value is nested at most this deep, and contains only finite numbers.
#[derive(Clone, Copy)]
struct Tame(u32);

impl Tame {
    fn inner<E: de::Error>(self) -> Result<Tame, E> {
        let left = self.0.checked_sub(1);
        left.map(Tame).ok_or_else(|| E::custom("it is nested too deeply"))
    }
}

impl<'de> DeserializeSeed<'de> for Tame {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

macro_rules! accept {
    ($($visit:ident $of:ty),*) => {$(
        fn $visit<E: de::Error>(self, _: $of) -> Result<(), E> {
            Ok(())
        }
    )*};
}

impl<'de> Visitor<'de> for Tame {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("plain data")
    }

    accept!(visit_bool bool, visit_i64 i64, visit_u64 u64, visit_str &str, visit_bytes &[u8]);

    fn visit_unit<E: de::Error>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<(), E> {
        // serde casts, so a larger one would be an infinity in an `f32`.
        let is_finite = (number as f32).is_finite();
        is_finite
            .then_some(())
            .ok_or_else(|| E::custom("a number is NaN, infinite or too large"))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let inner = self.inner()?;
        while items.next_element_seed(inner)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<(), A::Error> {
        let inner = self.inner()?;
        while entries.next_entry_seed(inner, inner)?.is_some() {}
        Ok(())
    }
}
