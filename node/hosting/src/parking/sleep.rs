//! Puts matches to sleep when their rooms report them as idle, or when an operator asks.
//!
//! Invariants: a match is frozen from when its state is captured until it is known whether it sleeps. A saved state is stored only if a
//! trial instance has loaded it. Otherwise a memory snapshot is stored.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use rookery_base::metrics::SleepOutcome;
use rookery_boxed::boxed;
use rookery_executor::executor::FrozenSleeper;
use rookery_executor::room::{Awake, Bedtime, SleeperContent};
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::trouble::{Occurrence, TroubleKind};
use rookery_runtime::matches::event::Event;
use rookery_runtime::matches::machine::{Applied, Match};
use rookery_store::{Configuration, ImageSave, Sleep, SleepState};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::packed::pack;
use super::queue::is_full;
use super::resume::may_resume;
use crate::matches::Matches;
use crate::modules::beside_matches;
use crate::moving::settle;

/// The maximum number of matches put to sleep in one transaction. `FROZEN_FOR` bounds the time to collect them, because all stay frozen
/// until the last is encoded, and joins wait meanwhile.
const BATCH_LEN_MAX: usize = 16;
const FROZEN_FOR: Duration = Duration::from_millis(30);

/// The maximum number of concurrent transactions that put matches to sleep.
const BATCHES_MAX: usize = 2;

/// Puts to sleep the matches whose ids arrive on `drowsy`, until the node stops.
#[boxed]
pub async fn put_to_sleep(matches: Arc<Matches>, mut drowsy: mpsc::Receiver<MatchId>) {
    let mut batches = JoinSet::new();
    loop {
        let mut ids = Vec::new();
        tokio::select! {
            count = drowsy.recv_many(&mut ids, BATCH_LEN_MAX), if batches.len() < BATCHES_MAX => match count {
                0 => return,
                _ if matches.why_none_sleeps().is_some() => {}
                _ => _ = batches.spawn(sleep_batch(Arc::clone(&matches), ids)),
            },
            Some(_) = batches.join_next() => {}
        }
    }
}

#[boxed]
impl Matches {
    /// The reason why no match of this node can be put to sleep now, if there is one.
    pub fn why_none_sleeps(&self) -> Option<String> {
        if !*self.context.store().up().borrow() {
            Some("the database does not answer".into())
        } else {
            (!may_resume(self)).then(|| "its node is not ready".into())
        }
    }

    /// Puts a match of this node to sleep at once. Returns false if it is not here.
    ///
    /// # Errors
    /// `match.refused` if it never sleeps, and `unavailable` with what keeps it awake now.
    pub async fn sleep_now(self: &Arc<Self>, id: MatchId, skip_ms: u64) -> Result<bool, Refusal> {
        let awake = |code, why: &dyn std::fmt::Display| Refusal::new(code, format!("the match stays awake: {why}"));
        if let Some(why) = self.why_none_sleeps() {
            return Err(awake(ErrorCode::Unavailable, &why));
        }
        let bedtime = Bedtime {
            is_ordered: true,
            skip_ms,
            needs_image: false,
        };
        // Once begun, it must be completed even if the caller stops waiting.
        let (matches, (told, answer)) = (Arc::clone(self), tokio::sync::oneshot::channel());
        self.context.spawn(async move {
            let _ = told.send(match take(&matches, id, bedtime).await {
                None => Ok(false),
                Some(Ok(sleep)) => match write(&matches, vec![sleep]).await {
                    // Another try could skip the time twice.
                    0 if skip_ms > 0 => Err(Refusal::new(
                        ErrorCode::Internal,
                        "it is not known whether the match has fallen asleep",
                    )),
                    count => Ok(count == 1),
                },
                Some(Err(why @ (Awake::NeverSleeps | Awake::NotStored | Awake::Unstorable))) => {
                    Err(awake(ErrorCode::MatchRefused, &why))
                }
                Some(Err(why)) => Err(awake(ErrorCode::Unavailable, &why)),
            });
        });
        answer.await.unwrap_or(Ok(false))
    }
}

async fn sleep_batch(matches: Arc<Matches>, ids: Vec<MatchId>) {
    let (mut batch, mut bytes, mut began) = (Vec::new(), 0, Instant::now());
    for id in ids {
        if let Some(Ok(sleep)) = take(&matches, id, Bedtime::default()).await {
            bytes += match &sleep.state {
                SleepState::Packed(packed) => packed.len(),
                SleepState::Image(image) => image.image.len() + image.part.len(),
            };
            batch.push(sleep);
        }
        if is_full(batch.len(), bytes as u64) || began.elapsed() > FROZEN_FOR {
            write(&matches, std::mem::take(&mut batch)).await;
            (bytes, began) = (0, Instant::now());
        }
    }
    write(&matches, batch).await;
}

/// Freezes a match and encodes it for sleep. `None` if it is not on this node, or another task is changing it.
async fn take(matches: &Matches, id: MatchId, mut bedtime: Bedtime) -> Option<Result<Sleep, Awake>> {
    if matches.waking.contains(id) {
        return Some(Err(Awake::Changing));
    }
    loop {
        let frozen = match matches.executor.fall_asleep(id, bedtime).await? {
            Ok(frozen) => frozen,
            Err(why) => return Some(Err(why)),
        };
        let (module, owner) = (frozen.module.clone(), matches.context.local().clone());
        let from = Configuration {
            epoch: frozen.epoch,
            owner,
            backup: frozen.backup.clone(),
        };
        let epoch = frozen.epoch;
        let encoded = beside_matches("sleeping", move || encode(*frozen, from)).await;
        match encoded {
            Ok(Ok(sleep)) => return Some(Ok(sleep)),
            Ok(Err(why)) => {
                let example = format!("the match sleeps as an image, since `load` does not take what it saves: {why}");
                (matches.logs).trouble(
                    id,
                    &module.manifest().name,
                    &Occurrence::new(TroubleKind::SaveFailed, example),
                );
                matches.executor.thaw(id, epoch);
                bedtime.needs_image = true;
            }
            Err(_) => {
                matches.executor.thaw(id, epoch);
                return None;
            }
        }
    }
}

/// Encodes a frozen match for the database, and checks that a trial instance can load its saved state. This takes milliseconds.
///
/// # Errors
/// Why the trial instance does not load the state.
fn encode(FrozenSleeper { module, sleeper, .. }: FrozenSleeper, from: Configuration) -> Result<Sleep, String> {
    let (players, part) = (sleeper.players(), sleeper.part);
    let (id, epoch, event, label) = (
        part.start().match_id,
        from.epoch + 1,
        part.event_no(),
        part.label().to_vec(),
    );
    let encoded = Bytes::from(part.encode());
    let state = match sleeper.content {
        SleeperContent::Image(image) => SleepState::Image(ImageSave {
            id,
            epoch,
            event,
            image: image.encode().into(),
            part: encoded,
        }),
        SleeperContent::State(state) => {
            let packed = pack(&state, &encoded).map_err(|error| error.to_string())?;
            let (now_ms, mut applied) = (part.now_ms(), Applied::default());
            let mut copy = Match::restore(&module, part).map_err(|failure| failure.to_string())?;
            let saved_by = module.manifest().version.clone();
            copy.apply(now_ms, Event::Load { saved_by, state }, &mut applied);
            if let Some(why) = applied.refused.or(applied.failure.map(|failure| failure.to_string())) {
                return Err(why);
            }
            SleepState::Packed(packed)
        }
    };
    Ok(Sleep {
        id,
        from,
        state,
        players,
        awaited: sleeper.awaited,
        label,
        wakes_in_ms: sleeper.wakes_in_ms,
    })
}

/// Writes a batch of frozen matches to the database. Each is dropped if it now sleeps, or runs on. Returns how many are known to sleep.
async fn write(matches: &Arc<Matches>, batch: Vec<Sleep>) -> usize {
    if batch.is_empty() {
        return 0;
    }
    let (store, region) = (matches.context.store(), matches.member.region().map(str::to_owned));
    // Players find their sleepers by these rows, which are written in batches.
    let seated = batch.iter().flat_map(|sleep| {
        sleep
            .players
            .iter()
            .chain(&sleep.awaited)
            .map(|player| (sleep.id, *player))
    });
    let seated = Vec::from_iter(std::collections::BTreeSet::from_iter(seated));
    let written = async {
        if !seated.is_empty() {
            store.note_players(&seated).await?;
        }
        store.sleep_matches(&batch, region).await
    };
    let written = written.await;
    if let Err(error) = &written {
        tracing::warn!(
            matches = batch.len(),
            error = error as &dyn std::error::Error,
            "the store did not take matches that fall asleep"
        );
    }
    let asleep = written.unwrap_or_default();
    for Sleep { id, from, state, .. } in batch {
        if asleep.contains(&id) {
            matches.executor.asleep(id, from.epoch);
            matches.context.metrics().count_sleep(match state {
                SleepState::Packed(_) => SleepOutcome::Saved,
                SleepState::Image(_) => SleepOutcome::Imaged,
            });
            tracing::debug!(target = %id, "a match has fallen asleep");
        } else {
            // The write may still land, unless another swap comes first.
            let settling = Arc::clone(matches);
            matches.context.spawn(async move { settle(&settling, id, from).await });
        }
    }
    matches.waking.note_change();
    let players = Vec::from_iter(seated.iter().map(|(_, player)| *player));
    if !players.is_empty() {
        let matches = Arc::clone(matches);
        Arc::clone(&matches.context).spawn(async move {
            let _ = rookery_cluster::retry::until_answered(|| matches.rouse_for_barred(&players), |_| {}).await;
        });
    }
    asleep.len()
}
