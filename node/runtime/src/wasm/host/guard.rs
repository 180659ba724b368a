//! The limits of a match's memories, tables and core instances.

use wasmtime::ResourceLimiter;

use crate::wasm::give_way::give_way;
use crate::wasm::limits::Limits;

/// How much a guest's memory may grow in one call before other matches are handed to another thread. Faulting in more new memory takes
/// longer than they should wait. One `memory.fill` can touch all of it and cannot be interrupted, so the handover happens beforehand.
const QUICK_GROWTH_BYTES_MAX: u64 = 8 << 20;

/// Limits the growth of memories and tables, over all core instances of the match.
pub(crate) struct ResourceGuard {
    memory_bytes: u64,
    memory_bytes_max: u64,
    table_elements: u64,
    table_elements_max: u64,
    instances_max: usize,
    /// The size of the memories when this call began.
    memory_bytes_before: u64,
    /// Whether a memory or table was refused growth in this call. That is often the cause of a trap that follows.
    pub(crate) memory_refused: bool,
    /// The total size of all memories at the time the last one was created, including that one even if it was refused.
    pub(crate) initial_bytes: u64,
}

impl ResourceGuard {
    pub(super) fn new(limits: &Limits) -> ResourceGuard {
        ResourceGuard {
            memory_bytes: 0,
            memory_bytes_max: limits.memory_bytes,
            table_elements: 0,
            table_elements_max: limits.table_elements,
            // The accessor is one more instance, which does not count as the author's.
            instances_max: limits.instances as usize + 1,
            memory_bytes_before: 0,
            memory_refused: false,
            initial_bytes: 0,
        }
    }

    pub(crate) fn begin_call(&mut self) {
        (self.memory_bytes_before, self.memory_refused) = (self.memory_bytes, false);
    }

    pub(crate) fn memory_bytes(&self) -> u64 {
        self.memory_bytes
    }
}

impl ResourceLimiter for ResourceGuard {
    fn memory_growing(&mut self, current: usize, desired: usize, maximum: Option<usize>) -> wasmtime::Result<bool> {
        let after = self.memory_bytes + (desired - current) as u64;
        if current == 0 {
            self.initial_bytes = after;
        }
        if after > self.memory_bytes_max || maximum.is_some_and(|maximum| desired > maximum) {
            self.memory_refused = true;
            return Ok(false);
        }
        self.memory_bytes = after;
        // A memory that is being made is not touched yet.
        if current > 0 && after - self.memory_bytes_before > QUICK_GROWTH_BYTES_MAX {
            give_way();
        }
        Ok(true)
    }

    fn memory_grow_failed(&mut self, error: wasmtime::Error) -> wasmtime::Result<()> {
        // The limits allow it, but this machine has no memory left. A replay on another machine would not repeat that,
        // so the guest must not see it: the call fails.
        Err(error)
    }

    fn table_growing(&mut self, current: usize, desired: usize, maximum: Option<usize>) -> wasmtime::Result<bool> {
        let after = self.table_elements + (desired - current) as u64;
        if after > self.table_elements_max || maximum.is_some_and(|maximum| desired > maximum) {
            self.memory_refused = true;
            return Ok(false);
        }
        self.table_elements = after;
        Ok(true)
    }

    fn table_grow_failed(&mut self, error: wasmtime::Error) -> wasmtime::Result<()> {
        Err(error)
    }

    fn instances(&self) -> usize {
        self.instances_max
    }

    fn tables(&self) -> usize {
        self.instances_max
    }

    fn memories(&self) -> usize {
        self.instances_max
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;
    use crate::wasm::give_way::on_long_call;

    thread_local! {
        static GAVE_WAY: Cell<bool> = const { Cell::new(false) };
    }

    #[test]
    fn a_call_gives_way_before_it_can_touch_much_new_memory() {
        on_long_call(|| GAVE_WAY.set(true));
        let mut guard = ResourceGuard::new(&Limits::default());
        let mut call_gives_way = |steps_mib: &[usize]| {
            guard.begin_call();
            for step_mib in steps_mib {
                let current = guard.memory_bytes() as usize;
                assert!(guard.memory_growing(current, current + (step_mib << 20), None).unwrap());
            }
            GAVE_WAY.take()
        };
        assert!(!call_gives_way(&[9]), "the memory is made");
        assert!(!call_gives_way(&[8]) && !call_gives_way(&[4, 4]));
        assert!(call_gives_way(&[9]) && call_gives_way(&[3, 3, 3]));
    }
}
