//! The component's bindings for `state.wit`. Only `export!` with a `state` and the lag compensation calls refer to them, so other modules
//! neither contain this code nor import the interface.

use std::cell::RefCell;

use crate::synced::syncer::{Packed, Syncer};
use crate::synced::{Packer, RowKey, Seen, Shape};

use bindings::rookery::state::tables;

#[allow(unsafe_code, unreachable_pub, missing_docs, clippy::all)]
mod bindings {
    wit_bindgen::generate!({ path: "wit/state.wit", world: "synced" });
}

thread_local! {
    static SYNCER: RefCell<Option<Syncer>> = const { RefCell::new(None) };
}

pub(super) fn begin(shape: &'static Shape, tick_hz: u32) {
    SYNCER.set(Some(Syncer::new(shape, tick_hz)));
}

pub(super) fn end_call(is_due: bool, pack: &dyn Fn(&mut Packer), warn: fn(&str)) {
    let mut out = |packed: Packed<'_>| match packed {
        Packed::Rows(table, rows) => tables::put(table, rows),
        Packed::Warning(line) => warn(line),
    };
    with(|syncer| syncer.end_call(is_due, pack, &mut out));
}

pub(super) fn touch(table: &str) {
    with(|syncer| syncer.touch(table));
}

pub(super) fn renew(table: &str, key: RowKey<'_>) {
    with(|syncer| syncer.renew(table, key));
}

pub(super) fn seen_at() -> f64 {
    tables::seen_at()
}

pub(super) fn as_seen(table: &str, key: RowKey<'_>) -> Option<Seen> {
    with(|syncer| syncer.past(table, key, |table, key| tables::past(table, key, seen_at())))
}

fn with<R>(f: impl FnOnce(&mut Syncer) -> R) -> R {
    SYNCER.with_borrow_mut(|syncer| f(syncer.as_mut().expect(crate::synced::syncer::NOT_SYNCED)))
}
