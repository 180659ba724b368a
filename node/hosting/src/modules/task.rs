//! Compiles published modules ahead of their first use, one at a time, until the node stops. `modules::precompile`
//! decides which one is next. The node is ready without waiting for this task, but not before it has
//! compiled the modules that live matches use.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use futures_util::{FutureExt, StreamExt, stream};
use rookery_base::clock::boot_ms;
use rookery_base::metrics::{ModuleFault, ModuleWork};
use rookery_boxed::boxed;
use rookery_cluster::retry;
use rookery_protocol::Digest;
use rookery_protocol::error::ErrorCode;
use rookery_store::Watched;

use super::precompile::{Head, Outcome, PrecompileQueue};
use super::{Modules, Purpose, unavailable};

/// How often the task checks the change poll for new publications. It might miss an announcement, because the other nodes may not know yet
/// that this node is a member of the group.
const ASK_EVERY: Duration = Duration::from_secs(5);

/// How often the list of publications is read even if nothing is new, to drop modules that no match uses any more.
const LOOK_EVERY: Duration = Duration::from_secs(60);

/// How many modules a starting node compiles at once. No match runs yet, and script modules wait for the one compiling their shared engine.
const IN_USE_AT_ONCE: usize = 4;

/// Compiles the modules of the cluster's matches that are awake, the most used first, so that this node can be given any of them at once. `progress`
/// gets how many are done, and of how many. A module that cannot be used here is passed over.
pub async fn compile_in_use(modules: &Modules, mut progress: impl FnMut(usize, usize)) {
    let live = retry::until_answered(|| modules.inner.store.awake_module_matches(), |_| {}).await;
    let mut live: Vec<(Digest, u64)> = live.unwrap_or_default().into_iter().collect();
    live.sort_by_key(|(_, matches)| std::cmp::Reverse(*matches));
    live.truncate(super::COMPILED_MAX / 2);
    let compile = |(digest, _): (Digest, u64)| async move {
        if let Err((_, refusal)) = modules.load_for(digest, Purpose::RunningMatch, ModuleWork::Ahead).await {
            tracing::warn!(%digest, %refusal, "a module that live matches use was not compiled");
        }
    };
    let all = live.len();
    let mut compiling = stream::iter(live).map(compile).buffer_unordered(IN_USE_AT_ONCE);
    for done in 0..all {
        progress(done, all);
        compiling.next().await;
    }
}

/// Keeps the newest version of each module compiled.
#[boxed]
pub async fn run(modules: Modules) {
    let mut ahead = PrecompileQueue::new(modules.inner.rules.ahead_bytes_max);
    let (mut seen, mut looked, mut announced) = (None, Instant::now(), false);
    let mut mark = None;
    loop {
        // Asked before the list is read: a publication in between is handled twice, and not missed.
        let newest = modules.inner.store.newest_publication().await.ok();
        let is_news = newest.is_some() && newest != seen;
        let mut is_known = newest.is_some();
        if is_news || announced || looked.elapsed() >= LOOK_EVERY {
            match look(&modules, &mut ahead).await {
                Ok(()) => (seen, looked) = (newest, Instant::now()),
                Err(code) => {
                    is_known = false;
                    tracing::debug!(%code, "what is published is not known now");
                }
            }
        }
        announced = compile(&modules, &mut ahead).await == Then::LookAgain;
        modules.inner.metrics.modules_waiting.set(ahead.waiting_len() as i64);
        if announced {
            continue;
        }
        let mut pause = if is_known { LOOK_EVERY } else { ASK_EVERY };
        if let Some(wake_ms) = ahead.next_wake_ms() {
            pause = pause.min(Duration::from_millis(wake_ms.saturating_sub(boot_ms())));
        }
        announced = tokio::select! {
            () = modules.inner.announced.notified() => true,
            () = modules.inner.store.until_changed(Watched::Publications, ASK_EVERY, &mut mark) => false,
            () = tokio::time::sleep(pause) => false,
        };
    }
}

async fn look(modules: &Modules, ahead: &mut PrecompileQueue) -> Result<(), ErrorCode> {
    let rows = modules.inner.store.list_module_heads().await;
    let rows = rows.map_err(|error| unavailable(&error).code)?;
    let names: BTreeSet<&str> = rows.iter().map(|row| row.name.as_str()).collect();
    modules.inner.serving.lock().retain(|name| names.contains(name));
    // A module that was published after the list was read may have matches already, and then it is compiled.
    let compiled: BTreeSet<String> = modules
        .compiled()
        .values()
        .filter_map(|cell| cell.get())
        .filter(|module| module.is_shared())
        .map(|module| module.manifest().name.clone())
        .collect();
    modules
        .inner
        .metrics
        .retain_modules(&|name| names.contains(name) || compiled.contains(name));
    let heads = rows.iter().filter(|row| modules.trust(row).is_ok());
    let heads = heads.map(|row| Head {
        digest: row.digest,
        // One for which an older version stands in always has room, or that would serve for good.
        bytes: if modules.choose(row) == row.digest {
            row.bytes
        } else {
            0
        },
        published_at_ms: row.published_at_ms,
    });
    ahead.published(heads.collect(), |digest| modules.is_compiled(digest));
    let needed = modules.inner.serving.lock().needed();
    modules.evict(|digest| ahead.wants(digest) || needed.contains(digest));
    Ok(())
}

/// What the task does after compiling.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Then {
    Wait,
    /// Reread the list of publications before compiling more, because something was announced, or a version is ready to replace another.
    LookAgain,
}

async fn compile(modules: &Modules, ahead: &mut PrecompileQueue) -> Then {
    while let Some(digest) = ahead.next(boot_ms()) {
        modules.inner.metrics.modules_waiting.set(ahead.waiting_len() as i64);
        let is_awaited = modules.inner.serving.lock().needed().contains(&digest);
        let outcome = compile_one(modules, digest).await;
        ahead.tried(boot_ms(), digest, outcome);
        if modules.inner.announced.notified().now_or_never().is_some() || is_awaited && outcome == Outcome::Ready {
            return Then::LookAgain;
        }
    }
    Then::Wait
}

async fn compile_one(modules: &Modules, digest: Digest) -> Outcome {
    match modules.load_for(digest, Purpose::NewMatch, ModuleWork::Ahead).await {
        Ok(module) => {
            tracing::debug!(module = module.manifest().name, %digest, "a module is compiled ahead of its use");
            Outcome::Ready
        }
        Err((ModuleFault::Invalid, refusal)) => {
            tracing::warn!(%digest, %refusal, "a published module does not compile here");
            Outcome::Hopeless
        }
        Err((ModuleFault::Unsigned | ModuleFault::Damaged | ModuleFault::Unavailable, _)) => Outcome::Failed,
    }
}
