//! Gives a caller a slot with a connection: a new one, or one that becomes free sooner. A new one takes up to eight round trips.
//!
//! Invariant: an attempt to connect outlives its caller, so a slow one still serves the next caller.

use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::time::timeout;

use super::{Open, Pool, Slot};
use crate::StoreError;
use crate::gate::{inspecting, is_inspecting};
use crate::timing::{patience, progress};

/// How much longer than its caller one connection attempt at a time may keep waiting. If all attempts could, a host that has vanished would
/// occupy every slot for that long.
const SLOW_ATTEMPT_FOR: Duration = Duration::from_secs(12);

impl Pool {
    /// Takes a slot with an open connection, and connects if necessary. Also returns whether the connection was reused.
    pub(super) async fn take_open(self: &Arc<Self>) -> Result<(Slot, bool), StoreError> {
        let slot = self.take().await?;
        if slot.open.is_some() {
            return Ok((slot, true));
        }
        let connecting = Box::pin(connect(slot));
        let attempt = match is_inspecting() {
            true => tokio::spawn(inspecting(connecting)),
            false => tokio::spawn(connecting),
        };
        tokio::select! {
            biased;
            connected = attempt => {
                let slot = connected.map_err(|_| StoreError::closed())??;
                progress();
                Ok((slot, false))
            }
            slot = self.next_warm() => Ok((slot, true)),
        }
    }

    async fn next_warm(self: &Arc<Self>) -> Slot {
        loop {
            let freed = self.warm_freed.notified();
            if let Some(slot) = self.try_take().filter(|slot| slot.open.is_some()) {
                return slot;
            }
            freed.await;
        }
    }
}

async fn connect(mut slot: Slot) -> Result<Slot, StoreError> {
    let pool = Arc::clone(&slot.pool);
    let within = patience(pool.distance());
    let late = || StoreError::late("connecting", within);
    let mut reaching = pin!(pool.hosts.reach(pool.sessions, &pool.gate, pool.distance()));
    let reached = match timeout(within, &mut reaching).await {
        Ok(reached) => reached?,
        Err(_) => {
            let _right = pool.slow_attempt.try_acquire().map_err(|_| late())?;
            timeout(SLOW_ATTEMPT_FOR, reaching).await.map_err(|_| late())??
        }
    };
    let now = Instant::now();
    slot.open = Some(Open {
        connection: reached.connection,
        round: pool.gate.reach(reached.instance),
        process: reached.process,
        opened: now,
        used: now,
    });
    Ok(slot)
}
