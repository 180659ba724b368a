//! Schema-checked inputs: the match declares what clients may send, and gets only the inputs that match. Clients pack such inputs into a
//! few bytes.
//!
//! ```
//! use rookery_sdk::prelude::*;
//!
//! #[derive(Input)]
//! enum Controls {
//!     #[input(rename = "drive")]
//!     Drive {
//!         #[input(fixed = 100, min = -1, max = 1, rounded)]
//!         turn: f64,
//!         gas: bool,
//!     },
//!     #[input(rename = "honk")]
//!     Honk,
//! }
//!
//! struct Road {
//!     heading: f64,
//! }
//!
//! impl Match for Road {
//!     fn manifest() -> Manifest {
//!         Manifest::json("road").inputs::<Controls>()
//!     }
//!
//!     fn start(_ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
//!         Ok(Road { heading: 0.0 })
//!     }
//!
//!     fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
//!         match ctx.input(from, &input) {
//!             Some(Controls::Drive { turn, .. }) => self.heading += turn,
//!             Some(Controls::Honk) | None => {}
//!         }
//!     }
//! }
//!
//! let mut host = mock::Host::<Road>::start(json!(null)).unwrap();
//! let ana = host.join("ana").unwrap();
//! host.message(ana, json!({ "type": "drive", "turn": 0.504, "gas": true }));
//! host.message(ana, json!({ "type": "drive", "turn": 7, "gas": true }));
//! assert_eq!(host.game().heading, 0.5);
//! assert_eq!(host.misfits(), ["input(drive).turn is 7, not a number from -1 to 1"]);
//! ```
//!
//! An input is a JSON object with the name of its variant in `type`. With [`Manifest::inputs`] a node hands over most inputs already
//! checked and not as JSON, so read them with [`Context::input`] only.
//!
//! # Types
//!
//! | Rust | the client sends |
//! | --- | --- |
//! | `bool`, `f32`, `f64` | the same |
//! | an integer, a [`Seat`] | a whole number that fits both the type and 32 signed bits |
//! | `String` | a text of up to 4,096 UTF-16 units |
//! | an enum without data | a variant's name |
//! | a struct | an object; a struct around one unnamed field is that field |
//! | an enum with data | an object with a `type`. A variant has named fields, one struct, or nothing |
//! | `Option` | the value, `null` or nothing |
//! | `Vec`, `BTreeSet` | an array of up to 1,024 items |
//! | `BTreeMap` by a `String`, an integer or a [`Seat`] | an object of up to 1,024 keys |
//!
//! # Attributes
//!
//! | `#[input(..)]` | |
//! | --- | --- |
//! | `rename = "hp"` | the name for clients; serde's `rename`, `rename_all` and `rename_all_fields` count too |
//! | `min = 0`, `max = 5` | the bounds of a number, or of the length of a text or a collection |
//! | `fixed = 100` | a float in steps of 1/100, which take fewer bytes |
//! | `angle = 8` | radians in 8 bits (2 to 16) |
//! | `rounded` | rounds an `f32`, or a field with `fixed` or `angle`, as clients do before they predict |
//! | `bytes` | a `Vec<u8>` of up to 4,096 bytes |
//! | `default`, `default = 7` | the value of a field that is missing |
//!
//! Numbers may be constants. To bound the items of a collection, make them structs around one field. An attribute that does not fit its
//! field is a compile error:
//!
//! ```compile_fail,E0080
//! # use rookery_sdk::prelude::*;
//! #[derive(Input)]
//! struct Aim {
//!     #[input(rounded)] // `rounded` is for `f32`, and for fields with `fixed` or `angle`
//!     x: f64,
//! }
//! ```

mod check;
mod decoded;
pub(crate) mod misfits;
mod packed;
#[allow(missing_docs, reason = "public only for generated code")]
mod shape;
#[allow(missing_docs, reason = "public only for generated code")]
mod values;
mod words;

pub use rookery_sdk_derive::Input;
pub use values::Input;
// For the code that the derive writes.
#[doc(hidden)]
pub use {
    shape::{Field, Kind, Shape, Variant},
    values::{Checked, Fields},
};

use self::check::{Checker, Finding};
use crate::context::{Context, Imports, Level};
use crate::manifest::{Codec, Manifest};
use crate::payload::Payload;
use crate::types::Seat;

/// The key in a manifest's `extra` that holds the input schema.
pub(crate) const MANIFEST_KEY: &str = "packed-inputs";

impl Manifest {
    /// Declares the [inputs](crate::inputs) that clients may send, so that they pack them and the node checks them. `message` must then read
    /// its input with [`Context::input`], since it is not always JSON.
    ///
    /// # Panics
    /// When the codec is binary.
    pub fn inputs<T: Input>(self) -> Self {
        assert!(
            self.codec == Codec::Json,
            "a schema of inputs checks JSON, and cannot be used with `Manifest::binary`"
        );
        match packed::schema_of(const { T::SHAPE.variants() }) {
            Some(schema) => self.extra(MANIFEST_KEY, &schema),
            None => self,
        }
    }
}

impl Context {
    /// Decodes an input if it matches the [schema](crate::inputs) of `T`. Otherwise it returns `None` and logs the offending field, once
    /// for each field and at most 32 times.
    pub fn input<T: Input>(&mut self, from: Seat, input: &Payload) -> Option<T> {
        let variants = const { T::SHAPE.variants() };
        if let Some(checked) = packed::read::<T>(variants, input) {
            return Some(T::of_checked(checked));
        }
        let mut checker = Checker::default();
        let checked = checker.input(variants, input);
        for Finding { place, text } in checker.unknown {
            if self.host.is_new_misfit(&format!("unknown {place}")) {
                self.report("value_lost", &place, Level::Debug, &text);
            }
        }
        checked
            .map_err(|misfit| self.drop_input(from, &misfit))
            .ok()
            .map(T::of_checked)
    }

    fn drop_input(&mut self, from: Seat, Finding { place, text }: &Finding) {
        #[cfg(not(target_arch = "wasm32"))]
        self.host.dropped.push(text.clone());
        let line = format!("an input of seat {from} is dropped: {text}");
        if self.host.is_new_misfit(place) {
            let line = line + ". This is logged once for each field";
            self.report("input_misfit", place, Level::Warn, &line);
        } else if cfg!(target_arch = "wasm32") {
            self.report("input_misfit", place, Level::Debug, &line);
        }
    }

    /// Logs a problem of the match. A node counts it among the match's errors and warnings, and logs it unless its level is debug. The
    /// mock host only logs it.
    pub(crate) fn report(&mut self, kind: &str, place: &str, level: Level, line: &str) {
        match cfg!(target_arch = "wasm32") {
            true => self.log(level, &format!("trouble:{kind}\t{}\t{line}", place.replace('\t', " "))),
            false => self.log(level, line),
        }
    }
}
