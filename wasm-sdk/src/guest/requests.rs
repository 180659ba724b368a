//! The component's side of `backend.wit`. Only requests to the backend and `export!` with a `backend` refer to it, so other modules
//! neither contain it nor import the interface.

#[allow(unsafe_code, unreachable_pub, missing_docs, clippy::all)]
mod bindings {
    wit_bindgen::generate!({ path: "wit/backend.wit", world: "backed" });
}

pub(super) fn ask(request: u32, json: &str) {
    bindings::rookery::backend::requests::ask(request, json);
}
