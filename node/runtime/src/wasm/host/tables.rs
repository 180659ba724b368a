//! Implements the imports of state.wit. `put` only collects rows; `matches::machine` applies them when it commits the event.

use wasmtime::StoreContextMut;
use wasmtime::component::Linker;

use super::HostState;

/// The interface's name, without its version.
pub(crate) const INTERFACE: &str = "rookery:state/tables@";

/// The table index for `past` that asks whether this call may `put` patches. Older nodes return nothing, as for any unknown table.
const MAY_PATCH: u32 = u32::MAX;

/// A flag in the table index of `past`, which means that the call passes several keys.
const MANY: u32 = 1 << 31;

type Host<'a> = StoreContextMut<'a, HostState>;

pub(crate) fn add_to_linker(linker: &mut Linker<HostState>) -> wasmtime::Result<()> {
    let mut tables = linker.instance(&format!("{INTERFACE}1.0.0"))?;
    // The state has a limit of its own, past which rows are left out. The budget of bytes would fail every tick instead.
    tables.func_wrap("put", |mut store: Host<'_>, (table, rows): (u32, Vec<u8>)| {
        store.data_mut().charge(0)?;
        store.data_mut().call.puts.put(table, rows);
        Ok(())
    })?;
    tables.func_wrap("seen-at", |mut store: Host<'_>, (): ()| {
        let host = store.data_mut();
        host.charge(0)?;
        Ok((host.part.now_ms.saturating_sub(host.call.lag_ms.into()) as f64,))
    })?;
    tables.func_wrap(
        "past",
        |mut store: Host<'_>, (table, key, at_ms): (u32, Vec<u8>, f64)| {
            let host = store.data_mut();
            host.charge(key.len())?;
            let takes_short_forms = host.part.takes_short_forms && host.part.tells_rows_apart;
            if takes_short_forms && table == MAY_PATCH {
                return Ok((Vec::from_iter(host.call.puts.allow_patches().then_some(1.0)),));
            }
            let (state, tick_hz) = (host.part.state(), host.part.start.tick_hz);
            let past = state.map(|state| match host.part.tells_rows_apart {
                true if takes_short_forms && table >= MANY && state.seq() > 0 => {
                    state.past_of_many((table - MANY) as usize, &key, at_ms, tick_hz)
                }
                true => state.past(table as usize, &key, at_ms, tick_hz),
                false => state.past_by_table(table as usize, &key, at_ms, tick_hz),
            });
            Ok((past.unwrap_or_default(),))
        },
    )
}
