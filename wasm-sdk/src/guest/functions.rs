//! Runs a backend function inside a component. `export!` calls it when given a `backend`. An instance runs one function or one match.

use std::cell::RefCell;

use super::{Node, context, tell_panics};
use crate::backend::Backend;
use crate::backend::executor::Running;
use crate::context::Imports;
use crate::manifest::Manifest;
use crate::types::{Entry, Failure};

thread_local! {
    static RUNNING: RefCell<Option<Running>> = const { RefCell::new(None) };
}

/// Adds the declarations to a manifest.
pub fn declare(manifest: Manifest, backend: &Backend, has_match: bool) -> Manifest {
    // A board that is declared twice would be one field of a JSON object, so the node could not tell.
    let faults = backend.faults();
    assert!(faults.is_empty(), "{}", faults.join("; "));
    manifest.extra("backend", &backend.declaration(has_match))
}

/// Begins the call that the signal `rookery.call` describes.
pub fn call(backend: &Backend, signal: &str) {
    tell_panics();
    let running = backend.begin(signal, context(), Box::new(|level, line| Node.log(level, line)));
    RUNNING.with_borrow_mut(|slot| poll(slot.insert(running)));
}

/// Returns whether this instance runs a function.
pub fn is_called() -> bool {
    RUNNING.with_borrow(Option::is_some)
}

/// Continues the function with an answer.
pub fn answer(request: u32, outcome: Result<Vec<Entry>, Failure>) {
    RUNNING.with_borrow_mut(|slot| {
        let running = slot.as_mut().expect("the instance runs a function");
        running.answer(request, outcome);
        poll(running);
    });
}

fn poll(running: &mut Running) {
    for (request, json) in running.poll() {
        Node.ask(request, &json);
    }
}
