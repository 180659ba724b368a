//! A test library for wasm-bindgen: a struct that takes strings, and keeps a JavaScript callback and JavaScript values between calls.

use js_sys::{Function, JSON};
use wasm_bindgen::prelude::*;

#[wasm_bindgen]
pub struct Tally {
    weigh: Function,
    kept: Vec<JsValue>,
    pub total: u32,
}

#[wasm_bindgen]
impl Tally {
    #[wasm_bindgen(constructor)]
    pub fn new(weigh: Function) -> Self {
        let (kept, total) = (Vec::new(), 0);
        Self { weigh, kept, total }
    }

    /// Adds the callback's weight of `text` to the running total, and returns the text with that total. Ignores an exception of the
    /// callback, as Rapier does.
    pub fn add(&mut self, text: &str) -> String {
        assert!(JSON::parse(text).is_err(), "the glue catches this exception");
        let weight = self.weigh.call1(&JsValue::NULL, &text.into()).ok();
        let weight = weight.and_then(|weight| weight.as_f64()).unwrap_or_default();
        self.total = self.total.wrapping_mul(31).wrapping_add(weight as u32);
        format!("{text} → {}", self.total)
    }

    /// Keeps a value, and returns an earlier one.
    pub fn keep(&mut self, value: JsValue) -> JsValue {
        self.kept.push(value);
        self.kept[self.kept.len() / 2].clone()
    }
}

/// Calls `callback`, and propagates its exception.
#[wasm_bindgen]
pub fn attempt(callback: &Function) -> Result<JsValue, JsValue> {
    callback.call0(&JsValue::NULL)
}

/// Calls `callback`, and panics if it throws.
#[wasm_bindgen]
pub fn insist(callback: &Function) -> JsValue {
    attempt(callback).unwrap()
}

#[wasm_bindgen]
pub fn adder(amount: u32) -> JsValue {
    Closure::<dyn Fn(u32) -> u32>::new(move |number| number + amount).into_js_value()
}
