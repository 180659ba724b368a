//! Registers this run of the node in the database, once no other process runs under its name (`namesake` decides that).

use std::time::Duration;

use anyhow::Context;
use rookery_base::clock::boot_ms;
use rookery_config::Config;
use rookery_protocol::{NodeLife, NodeName};
use rookery_store::{Registration, Store};
use tokio_util::sync::CancellationToken;

use super::life_file::{LifeFile, Mark};
use super::namesake::{NameStatus, NameWatch, Predecessor};

/// The interval for polling the database row of a node that may still be running.
pub(super) const LOOK_EVERY: Duration = Duration::from_millis(250);

/// Another process runs under this node's name.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{}: {}", self.problem(), Self::REMEDY)]
pub struct NameTaken {
    pub name: NodeName,
    /// The peer address that the other process registered.
    pub peer: String,
}

impl NameTaken {
    pub(super) const REMEDY: &str = "each needs a name of its own (node.name, which is the host's name when it is not set); if this one \
                                     is to take its place, stop that one first";

    pub(super) fn problem(&self) -> String {
        format!("another process runs as node {}, at {}", self.name, self.peer)
    }
}

/// The result of registering this run of the node in the database.
pub(super) struct Registered {
    pub(super) local: NodeLife,
    /// When the lease was requested, by [`boot_ms`]. The lease counts from here.
    pub(super) asked_ms: u64,
}

/// Registers the node as soon as its name is free.
///
/// # Errors
/// [`NameTaken`], and errors of the store.
pub(super) async fn register(
    store: &Store,
    registration: &Registration,
    (config, life_file): (&Config, Option<&LifeFile>),
    stop: &CancellationToken,
) -> anyhow::Result<Registered> {
    let name = &registration.name;
    let predecessor = life_file.and_then(LifeFile::mark).map(|mark| match mark {
        Mark::Ended(generation) => Predecessor::Ended(generation),
        Mark::Bare(generation) => Predecessor::Named {
            generation,
            bound: (config.advertise.peer.is_none() && store.host().is_none()).then(|| registration.peer.clone()),
        },
    });
    let mut watch = NameWatch::new(predecessor);
    let mut logged = false;
    loop {
        let row = store
            .read_node(name)
            .await
            .context("cannot read who has the node's name")?;
        match watch.look(boot_ms(), row.as_ref()) {
            NameStatus::Free => break,
            NameStatus::Taken => {
                let (name, peer) = (name.clone(), row.map(|row| row.peer).unwrap_or_default());
                return Err(NameTaken { name, peer }.into());
            }
            NameStatus::Unclear => {}
        }
        if !std::mem::replace(&mut logged, true) {
            tracing::info!(%name, "a node of this name ran until a moment ago: waiting some seconds to see whether it still does");
        }
        tokio::select! {
            () = tokio::time::sleep(LOOK_EVERY) => {}
            () = stop.cancelled() => anyhow::bail!("told to stop"),
        }
    }
    let asked_ms = boot_ms();
    let generation = store
        .register_node(registration)
        .await
        .context("cannot register the node in the store")?;
    if let Some(life_file) = life_file {
        life_file.write(generation);
    }
    let name = name.clone();
    Ok(Registered {
        local: NodeLife { name, generation },
        asked_ms,
    })
}
