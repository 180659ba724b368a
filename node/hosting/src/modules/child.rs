//! Compiles a mod in a child process, which can be killed and frees its memory on exit. The node gets the code through the disk cache.

use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use rookery_runtime::wasm::{Engine, EngineConfig, ModuleError};
use serde::{Deserialize, Serialize};

use crate::capacity::machine::memory_used;

/// The hidden command of this program that calls [`serve`].
pub const COMMAND: &str = "compile-mod";

/// The nice value for compiling a mod: a lower priority than the threads of mods' matches.
const NICE: i32 = 15;

const LOOK_EVERY: Duration = Duration::from_millis(5);

/// The most characters of a compile error in the child's answer, which must fit into the pipe, as it is read only after the child ends.
const REASON_CHARS_MAX: usize = 900;

/// The settings for the child process that compiles a mod, passed as a JSON argument. The mod itself comes on its standard input.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Order {
    pub(super) cache_dir: PathBuf,
    pub(super) shared_cache_dir: PathBuf,
    pub(super) memory_bytes: u64,
    pub(super) timeout: Duration,
}

/// Why a mod was not compiled.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum NotCompiled {
    /// The mod is at fault. The text is for its author.
    Invalid(String),
    Unavailable(String),
}

impl Order {
    /// Creates the WebAssembly engine for mods, with the same settings in the node and in the child process. It ignores branch hints, with
    /// which a module can make compiling slow.
    pub(super) fn engine(&self) -> Result<Engine, NotCompiled> {
        let caches = EngineConfig {
            cache_dir: Some(self.cache_dir.clone()),
            shared_cache_dir: Some(self.shared_cache_dir.clone()),
        };
        // A mod's own quota is checked when it is published.
        let engine = Engine::with_branch_hints(caches, rookery_runtime::wasm::limits::INITIAL_MEMORY_BYTES_MAX, false);
        engine.map_err(|error| NotCompiled::Unavailable(error.to_string()))
    }

    /// Compiles a mod in a child process, and blocks until that has ended.
    pub(super) fn run(&self, envelope: &[u8]) -> Result<(), NotCompiled> {
        let failed =
            |error: io::Error| NotCompiled::Unavailable(format!("the process that compiles mods has failed: {error}"));
        let processors = std::thread::available_parallelism().map_or(1, |count| count.get());
        let mut command = rookery_platform::process::this_program().map_err(failed)?;
        command.args([
            COMMAND,
            &serde_json::to_string(self).map_err(io::Error::from).map_err(failed)?,
        ]);
        command.env("RAYON_NUM_THREADS", processors.div_ceil(4).to_string());
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        let mut child = command.spawn().map_err(failed)?;
        let answer = self.wait(&mut child, envelope);
        let _ = (child.kill(), child.wait());
        answer.map_err(failed)?
    }

    fn wait(&self, child: &mut Child, envelope: &[u8]) -> io::Result<Result<(), NotCompiled>> {
        let began = Instant::now();
        child.stdin.take().expect("it is piped").write_all(envelope)?;
        let status = loop {
            match child.try_wait()? {
                Some(status) => break status,
                None if began.elapsed() >= self.timeout => {
                    let seconds = self.timeout.as_secs_f64();
                    return Ok(Err(NotCompiled::Invalid(format!(
                        "it was not compiled within {seconds} s (mods.compile_timeout)"
                    ))));
                }
                None => std::thread::sleep(LOOK_EVERY),
            }
        };
        let answer = serde_json::from_reader(child.stdout.take().expect("it is piped"));
        answer.map_err(|_| io::Error::other(status.to_string()))
    }
}

impl From<ModuleError> for NotCompiled {
    fn from(error: ModuleError) -> Self {
        let reason = error.to_string().chars().take(REASON_CHARS_MAX).collect();
        match error {
            ModuleError::NoRoom(_) => Self::Unavailable(reason),
            _ => Self::Invalid(reason),
        }
    }
}

/// The entry point of the child process that compiles a mod. It exits the process when done.
///
/// # Errors
/// The settings in `order`, or the mod, cannot be read.
pub fn serve(order: &str) -> io::Result<std::convert::Infallible> {
    let (order, began, mut envelope) = (serde_json::from_str::<Order>(order)?, Instant::now(), Vec::new());
    io::stdin().read_to_end(&mut envelope)?;
    let (memory_bytes, timeout) = (order.memory_bytes, order.timeout);
    std::thread::Builder::new().spawn(move || {
        // The node kills it at the timeout, unless it has died itself.
        while began.elapsed() < timeout + Duration::from_secs(1) {
            if memory_used().is_some_and(|used| used > memory_bytes) {
                let reason = format!(
                    "compiling it takes more than {} MiB (mods.compile_memory)",
                    memory_bytes >> 20
                );
                answer(&Err(NotCompiled::Invalid(reason)));
            }
            std::thread::sleep(2 * LOOK_EVERY);
        }
        std::process::exit(1);
    })?;
    let _ = rookery_platform::process::lower_thread_priority(NICE);
    answer(
        &order
            .engine()
            .and_then(|engine| Ok(engine.compile(&envelope).map(std::mem::forget)?)),
    )
}

fn answer(compiled: &Result<(), NotCompiled>) -> ! {
    let mut out = io::stdout().lock();
    let is_written = serde_json::to_writer(&mut out, compiled).is_ok() && out.flush().is_ok();
    std::process::exit(i32::from(!is_written))
}
