//! The component's bindings for `backend.wit`. Only backend requests and `export!` with a `backend` refer to them, so other modules neither
//! contain this code nor import the interface.

#[allow(unsafe_code, unreachable_pub, missing_docs, clippy::all)]
mod bindings {
    wit_bindgen::generate!({ path: "wit/backend.wit", world: "backed" });
}

pub(super) fn ask(request: u32, json: &str) {
    bindings::rookery::backend::requests::ask(request, json);
}
