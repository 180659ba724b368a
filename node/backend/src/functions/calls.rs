//! The state that all function calls on a node share: their places, turns, modules and the right to lock rows.

use std::sync::Arc;

use rookery_config::Config;
use rookery_runtime::wasm::Limits;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::Instant;

use super::loaded::LoadedModules;
use super::of_mods::ModShare;
use super::turns::Turns;

/// The calls that may wait or run on a node; further ones are answered `unavailable`.
pub(super) const CALLS_MAX: usize = 16_384;

/// The calls of gates that may wait or run on a node, beside those.
pub(super) const GATE_CALLS_MAX: usize = 16_384;

/// The right to lock, which calls get in their order. It holds the end of the rest.
#[derive(Default)]
pub(super) struct Locker(pub(super) Mutex<Option<Instant>>);

/// The calls of a node.
pub(crate) struct Calls {
    pub(super) places: Semaphore,
    pub(super) gate_places: Semaphore,
    pub(super) turns: Arc<Turns>,
    pub(super) modules: LoadedModules,
    pub(super) locker: Locker,
    pub(super) limits: Limits,
    pub(super) of_mods: ModShare,
}

impl Calls {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            places: Semaphore::new(CALLS_MAX),
            gate_places: Semaphore::new(GATE_CALLS_MAX),
            turns: Arc::default(),
            modules: LoadedModules::default(),
            locker: Locker::default(),
            of_mods: ModShare::default(),
            limits: rookery_hosting::start_record::limits(config),
        }
    }
}
