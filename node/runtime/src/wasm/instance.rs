//! An instance: one running copy of match logic, with its wasmtime store. All calls of the guest go through
//! [`Instance::call`], so that none runs without its budgets. After a failed call the instance must not be used any
//! more: its memory may be inconsistent.

use std::sync::Arc;
use std::time::Instant;

use rookery_protocol::Digest;
use rookery_protocol::trap::TrapKind;
use wasmtime::component::InstancePre;
use wasmtime::{AsContext, Store, StoreHookState, UpdateDeadline, WasmBacktrace};

use super::cpu_time::thread_cpu_time;
use super::engine::Engine;
use super::give_way::{GIVE_WAY_AFTER, give_way};
use super::host::HostState;
use super::host::bindings::{MatchLogic, MatchLogicIndices};
use super::image::Image;
use super::image::capture::{Access, Capture};
use super::limits::lack_of_memory;
use super::spares::Use;
use super::stack::{Chain, Stack};
use super::ticker::TICK;
use super::trap::Failure;
use crate::matches::part::HostPart;
use crate::prefetch::Region;

/// An allowance for the host-side overhead of lists and records beyond their payload, for one host function call or one result.
const LIFT_SLACK_BYTES: u64 = 64 << 10;

/// The epoch deadline of the host's own calls into an instance: longer than any process lives.
const HOST_DEADLINE_TICKS: u64 = 1 << 60;

/// Roughly how many bytes of wasmtime's own data precede the host state in a store's allocation.
const STORE_BYTES: usize = 640;

/// A linked component, ready to be instantiated.
pub(super) struct Template {
    pub(super) engine: Engine,
    pub(super) pre: InstancePre<HostState>,
    pub(super) indices: MatchLogicIndices,
}

pub(crate) struct Instance {
    engine: Engine,
    store: Store<HostState>,
    component: wasmtime::component::Instance,
    /// The guest's exported functions. They are looked up once; what wasmtime itself resolves on each call cannot be cached.
    guest: MatchLogic,
    /// How to take images of the guest; none if its module cannot be captured.
    capture: Option<Arc<Capture>>,
    /// The memory at the top of the guest's stack, for prefetching. It is looked up on first use. Each guest has its own page tables, and
    /// walking them is slow.
    stack: Option<Region>,
}

/// An idle instance that has been reset for reuse. It has no reference to the engine, because the engine owns it.
pub(super) struct Spare {
    store: Store<HostState>,
    component: wasmtime::component::Instance,
    guest: MatchLogic,
    capture: Arc<Capture>,
}

impl Spare {
    pub(super) fn is_of(&self, module: &Arc<Capture>) -> bool {
        Arc::ptr_eq(&self.capture, module)
    }
}

impl Instance {
    pub(super) fn new(
        template: &Template,
        capture: Option<Arc<Capture>>,
        part: HostPart,
        purpose: Use,
    ) -> Result<Instance, Failure> {
        let engine = &template.engine;
        if let Some(capture) = &capture
            && let Some(spare) = engine
                .spares(purpose)
                .take(|spare| spare.is_of(capture) && spare.store.data().part.start.limits == part.start.limits)
        {
            return Ok(Self::of_spare(engine, spare, part));
        }
        let bytes_out = part.start.limits.bytes_out;
        let mut store = Store::new(engine.wasmtime(), HostState::new(part));
        store.limiter(|state| &mut state.guard);
        store.set_hostcall_fuel(fuel(bytes_out));
        store.epoch_deadline_callback(check_time);
        // A component may run code while it is instantiated, so this has the budgets of a call.
        let made = with_budgets(engine, &mut store, |store| {
            let component = template.pre.instantiate(&mut *store)?;
            Ok((component, template.indices.load(store, &component)?))
        });
        let limit = store.data().part.start.limits.memory_bytes;
        if let Some(advice) = lack_of_memory(store.data().guard.initial_bytes, limit) {
            return Err(Failure::new(TrapKind::Memory, advice));
        }
        let (component, guest) = made?;
        // With other limits the instance would have been different, and fresh instances must be the same everywhere.
        if store.data().guard.memory_refused {
            let message = format!("was refused memory beyond {limit} bytes while it was instantiated");
            return Err(Failure::new(TrapKind::Memory, message));
        }
        Ok(Instance {
            engine: engine.clone(),
            store,
            component,
            guest,
            capture,
            stack: None,
        })
    }

    fn of_spare(engine: &Engine, mut spare: Spare, part: HostPart) -> Instance {
        spare.store.data_mut().renew(part);
        Instance {
            engine: engine.clone(),
            store: spare.store,
            component: spare.component,
            guest: spare.guest,
            capture: Some(spare.capture),
            stack: None,
        }
    }

    /// Keeps this instance for another match or function of its module, if it can be made fresh again.
    pub(crate) fn retire(mut self, purpose: Use) {
        let (Some(capture), component) = (self.capture.take(), self.component) else {
            return;
        };
        // After a trap wasmtime refuses every call.
        if !self
            .as_host(|store| capture.reset(store, &component, purpose.pages_max()))
            .unwrap_or(false)
        {
            return;
        }
        let state = self.store.data_mut();
        state.renew(HostPart::new(state.part.start.clone()));
        self.engine.spares(purpose).keep(Spare {
            store: self.store,
            component,
            guest: self.guest,
            capture,
        });
    }

    /// Captures the guest's memory between two events. Pages that did not change since `previous` are shared with it.
    /// This changes nothing and does not count against the guest's budgets. Fails after a failed call, and if the
    /// module cannot be captured.
    pub(crate) fn image(&mut self, previous: Option<&Image>) -> Result<Image, Failure> {
        let capture = self.capture.clone();
        let capture = capture.ok_or_else(|| Failure::new(TrapKind::Trap, "the module cannot be captured"))?;
        let component = self.component;
        self.as_host(|store| capture.image(store, &component, previous))
            .map_err(|error| Failure::from_wasmtime(&error, None, None))
    }

    /// Restores an image on this fresh instance. After an error the instance must be dropped.
    pub(super) fn restore(&mut self, image: &Image) -> Result<(), Failure> {
        let capture = self.capture.clone();
        let capture = capture.ok_or_else(|| Failure::new(TrapKind::Trap, "the module cannot be captured"))?;
        let component = self.component;
        self.as_host(|store| capture.restore(store, &component, image))
    }

    /// Takes the state of this fresh instance, with which images of the module's matches are compared.
    pub(super) fn capture(&mut self, module: Digest, access: Access) -> Result<Capture, Failure> {
        let component = self.component;
        self.as_host(|store| Capture::of_fresh(module, access, store, &component))
            .map_err(|error| Failure::from_wasmtime(&error, None, None))
    }

    /// The memory to prefetch before a call: the top of the guest's stack, and the host's state.
    pub(crate) fn regions(&mut self) -> [Region; 2] {
        if self.stack.is_none() && self.state().part.start.tick_hz > 0 {
            let (capture, component) = (self.capture.clone(), self.component);
            let stack = capture.and_then(|capture| self.as_host(|store| capture.stack_top(store, &component)));
            self.stack = Some(stack.unwrap_or_default());
        }
        [
            self.stack.unwrap_or_default(),
            Region::of(self.state()).widened(STORE_BYTES),
        ]
    }

    /// Calls the accessor. The guest's budgets do not apply and are not used.
    fn as_host<R>(&mut self, call: impl FnOnce(&mut Store<HostState>) -> R) -> R {
        let store = &mut self.store;
        let fuel = store.hostcall_fuel();
        store.set_hostcall_fuel(usize::MAX);
        store.set_epoch_deadline(HOST_DEADLINE_TICKS);
        let result = call(store);
        store.set_hostcall_fuel(fuel);
        result
    }

    /// Calls the guest within the budgets of one call.
    pub(crate) fn call<R>(
        &mut self,
        call: impl FnOnce(&MatchLogic, &mut Store<HostState>) -> wasmtime::Result<R>,
    ) -> Result<R, Failure> {
        let state = self.state();
        let bytes = state.guard.memory_bytes();
        if state.stack.as_ref().is_some_and(|stack| stack.memory_bytes != bytes) {
            self.watch_memory(bytes);
        }
        let guest = &self.guest;
        with_budgets(&self.engine, &mut self.store, |store| call(guest, store))
    }

    /// Enables the host to walk the script's stack frames in a guest that is an interpreter.
    pub(super) fn follow(&mut self, chain: Chain) {
        self.state_mut().stack = Some(Box::new(Stack::new(chain)));
    }

    /// Gets a view of the guest's memory ahead of a call, for walking the interpreter's stack. The accessor cannot be called during a call
    /// or after a trap, but an earlier view can still be read then.
    fn watch_memory(&mut self, bytes: u64) {
        let (capture, component) = (self.capture.clone(), self.component);
        let memory = capture.and_then(|capture| self.as_host(|store| capture.view(store, &component, bytes)));
        if let Some(stack) = &mut self.state_mut().stack {
            (stack.memory, stack.memory_bytes) = (memory, bytes);
        }
    }

    /// Calls the guest's `save` and returns its serialized state, which may be larger than other results.
    pub(crate) fn save(&mut self) -> Result<Vec<u8>, Failure> {
        let limits = &self.state().part.start.limits;
        let (bytes_out, save_bytes) = (limits.bytes_out, limits.save_bytes);
        self.store.set_hostcall_fuel(fuel(save_bytes));
        let saved = self.call(|guest, store| guest.call_save(store));
        self.store.set_hostcall_fuel(fuel(bytes_out));
        saved
    }

    pub(crate) fn state(&self) -> &HostState {
        self.store.data()
    }

    pub(crate) fn state_mut(&mut self) -> &mut HostState {
        self.store.data_mut()
    }
}

fn fuel(bytes: u64) -> usize {
    usize::try_from(bytes.saturating_add(LIFT_SLACK_BYTES)).unwrap_or(usize::MAX)
}

fn with_budgets<R>(
    engine: &Engine,
    store: &mut Store<HostState>,
    call: impl FnOnce(&mut Store<HostState>) -> wasmtime::Result<R>,
) -> Result<R, Failure> {
    let state = store.data_mut();
    let _running = engine.running(state.call.cpu_budget);
    let began = Instant::now();
    state.call.begin(began);
    state.guard.begin_call();
    if let Some(samples) = &mut state.samples {
        samples.skip();
    }
    store.set_epoch_deadline(1);
    let answer = call(store);
    let (state, took) = (store.data_mut(), began.elapsed());
    // To ask for the CPU time costs more than a short call.
    let used = if took < TICK {
        took
    } else {
        state.call.cpu_until(thread_cpu_time())
    };
    state.call.cpu_used += used;
    if let Some(samples) = &mut state.samples {
        samples.count_call(used);
    }
    state.note_peak();
    answer.map_err(|error| {
        let places = places(store);
        let state = store.data_mut();
        state.call.places = places.unwrap_or_default();
        let memory_refused = state
            .guard
            .memory_refused
            .then_some(state.part.start.limits.memory_bytes);
        let abort_reason = state.call.abort_reason.take();
        let words = state.call.last_words().filter(|_| abort_reason.is_none());
        Failure::from_wasmtime(&error, abort_reason, memory_refused).with_last_words(&error, words)
    })
}

/// The script's current stack frames, if the guest is an interpreter.
fn places(store: &impl AsContext<Data = HostState>) -> Option<Vec<u32>> {
    let store = store.as_context();
    let stack = store.data().stack.as_ref()?;
    Some(stack.chain.walk(stack.memory.as_ref()?.as_le_slice(store)))
}

/// The epoch callback: takes a profiler sample if one is due, and interrupts a call that is over its CPU budget. Runs on the guest's
/// thread, at its first epoch check after wasmtime's epoch has advanced.
fn check_time(mut store: StoreHookState<'_, HostState>) -> wasmtime::Result<UpdateDeadline> {
    if let Some(mut samples) = store.data_mut().samples.take() {
        if samples.skip() {
            match places(&store) {
                Some(places) => samples.add(places),
                None => samples.add_compiled(&WasmBacktrace::force_capture(&store)),
            }
        }
        store.data_mut().samples = Some(samples);
    }
    let call = &mut store.data_mut().call;
    let used = call.cpu_until(thread_cpu_time());
    if call.is_over_time(used) {
        return Ok(UpdateDeadline::Interrupt);
    }
    if used > GIVE_WAY_AFTER {
        give_way();
    }
    Ok(UpdateDeadline::Continue(1))
}
