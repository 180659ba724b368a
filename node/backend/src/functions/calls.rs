//! Holds the state that all function calls on a node share: concurrency limits, queues, loaded modules, and the permit to lock rows.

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

/// How many calls of gates may wait or run on a node, in addition to `CALLS_MAX` other calls.
pub(super) const GATE_CALLS_MAX: usize = 16_384;

/// The node's single permit to lock database rows, which calls get in arrival order. It holds the end of the cooldown after each use.
#[derive(Default)]
pub(super) struct Locker(pub(super) Mutex<Option<Instant>>);

/// The state that all function calls on a node share.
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
