//! Implements the import of backend.wit. It only queues the request; the node parses the request when it performs the effect.

use wasmtime::StoreContextMut;
use wasmtime::component::Linker;

use super::HostState;
use crate::matches::effect::Effect;

/// The interface's name, without its version.
pub(crate) const INTERFACE: &str = "rookery:backend/requests@";

pub(crate) fn add_to_linker(linker: &mut Linker<HostState>) -> wasmtime::Result<()> {
    let ask = |mut store: StoreContextMut<'_, HostState>, (request, json): (u32, String)| {
        let host = store.data_mut();
        host.charge(json.len())?;
        let at_ms = host.part.start.unix_start_ms + host.part.now_ms;
        host.request(Effect::Backend { request, json, at_ms })
    };
    linker.instance(&format!("{INTERFACE}1.0.0"))?.func_wrap("ask", ask)
}
