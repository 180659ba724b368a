//! Runs the calls of mods' functions. They use none of the slots, threads or locks of the game's own calls, and are charged to the modder's
//! quotas, not the player's.

use std::time::Duration;

use rookery_config::Quota;
use rookery_mods::{Denied, Mod, Reached};
use rookery_protocol::error::ErrorCode;
use rookery_runtime::matches::machine::LogLevel;
use rookery_store::Commit;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::call::{Call, CallError, Log, busy};

/// How many runs of mods' functions may hold a guest instance at once on a node.
const INSTANCES_MAX: usize = 32;

/// How long a call waits for its modder's quota.
const PACED_WITHIN: Duration = Duration::from_secs(5);

/// The instances and threads that the functions of all mods share on a node.
pub(crate) struct ModShare {
    instances: Semaphore,
    threads: Semaphore,
}

impl Default for ModShare {
    fn default() -> Self {
        let processors = std::thread::available_parallelism().map_or(1, |count| count.get());
        Self {
            instances: Semaphore::new(INSTANCES_MAX),
            threads: Semaphore::new(processors.div_ceil(4)),
        }
    }
}

impl ModShare {
    /// Waits until both the modder's and the node's concurrency limits allow another run of a mod's function, and returns the permits.
    pub(super) async fn begin<'a>(&'a self, of: &'a Mod) -> Result<[SemaphorePermit<'a>; 2], CallError> {
        let stopping = |_| busy("the node is stopping");
        let own = of.modder().runs.acquire().await.map_err(stopping)?;
        pace(of, &[Quota::Cpu, Quota::Operations]).await?;
        Ok([own, self.instances.acquire().await.map_err(stopping)?])
    }

    /// Does work of a run on a thread with a low priority, and charges its CPU time.
    pub(super) async fn work<T: Send + 'static>(
        &self,
        of: &Mod,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, CallError> {
        pace(of, &[Quota::Cpu]).await?;
        let (_thread, modder) = (self.threads.acquire().await, std::sync::Arc::clone(of.modder()));
        let done = rookery_hosting::modules::behind_the_game(move || {
            let result = work();
            // The thread is new, so all its time is this work's.
            modder.charge(Quota::Cpu, rookery_runtime::wasm::thread_cpu_time().as_micros() as u64);
            result
        });
        done.await.map_err(CallError::Unavailable)
    }
}

pub(super) async fn pace(of: &Mod, quotas: &[Quota]) -> Result<(), CallError> {
    of.pace(quotas, PACED_WITHIN).await.map_err(|reached| limited(&reached))
}

pub(super) fn limited(reached: &Reached) -> CallError {
    CallError::Unavailable(reached.refusal(ErrorCode::RateLimited).with("retry_ms", 1_000))
}

/// Checks the commit of a mod's function against what mods may access and against the modder's quotas.
pub(super) async fn admit(of: &Mod, commit: &Commit) -> Result<(), CallError> {
    pace(of, &[Quota::Operations]).await?;
    of.admit_commit(commit).await.map_err(|denied| match denied {
        Denied::Rejected(rejection) => CallError::of_commit(&rejection),
        Denied::Store(error) => error.into(),
    })
}

/// Writes a call's log lines, and its failure, to the modder's log.
pub(super) fn write_log(of: &Mod, call: &Call, log: &Log, error: Option<&CallError>) {
    // Only a declared function has lines or fails, so its name is plain.
    for (level, line) in log {
        let level = match level {
            LogLevel::Debug => "debug",
            LogLevel::Info => "info",
            LogLevel::Warn => "warn",
            LogLevel::Error => "error",
        };
        of.log(&call.function, level, line.clone());
    }
    if let Some(error @ CallError::Failed(_)) = error {
        of.trouble(&call.function, "function_failed", 1, &error.to_string());
    }
}
