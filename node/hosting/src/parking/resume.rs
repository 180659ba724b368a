//! Resumes parked matches, in the order that `queue` decides. It waits for no lease to expire, since the last owner gave the matches up
//! voluntarily.
//!
//! Invariant: a match is rebuilt before it is claimed, so one that this node cannot run now stays parked.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use rookery_base::backoff::Backoff;
use rookery_base::metrics::ParkingOutcome;
use rookery_boxed::boxed;
use rookery_cluster::{facts, retry};
use rookery_config::MatchesSection;
use rookery_executor::room::PARKED_TOO_LONG;
use rookery_gossip::MemberState;
use rookery_ownership::row::Swap;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::mods::is_marked;
use rookery_protocol::peer::{self, PeerRequest, UpBody};
use rookery_protocol::{MatchId, NodeLife};
use rookery_runtime::wasm::Module;
use rookery_store::{Cas, Configuration, FinalStatus, Finish, MatchRow, ParkedEntry, ParkedImage, StoreError, Watched};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

use super::image::ParkedMatch;
use super::queue::{BATCHES_MAX, Queue, Taker};
use crate::losses::shortfall;
use crate::matches::Matches;
use crate::modules::Purpose;

/// How long a batch of parked matches waits for the modules of mods to load.
const MODS_WITHIN: Duration = Duration::from_millis(100);
use crate::under_way::Mark;

/// How often the list of parked matches is read while it is not empty.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// The backoff between attempts at parked matches that no node manages to resume. Each attempt reads their stored snapshots.
const TRY_AGAIN: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(60));

/// If claiming a rebuilt match in the database takes longer than this, it is rebuilt again, as its clock has run since the rebuild.
const CLAIMED_WITHIN: Duration = Duration::from_secs(2);

const READY_POLL: Duration = Duration::from_millis(25);

/// How long a starting node waits for more peers after it has found one. Nodes that start together have all found each other by then.
const MET_WITHIN: Duration = Duration::from_millis(500);

/// When the number of parked matches stays the same for this long, a node also resumes the matches assigned to other nodes.
const STALLED_AFTER: Duration = Duration::from_secs(3);

/// A match that was parked for this long loses its streams to gateways, which must report their seats again. By then a gateway may have
/// stopped resending that a socket has closed.
const STREAMS_KEPT_MS: u64 = 10_000;

const LISTED_AT_ONCE: u32 = 4_096;
const DISCARDED_AT_ONCE: usize = 64;

/// The most parked matches that are resumed early because a request waits for them. Further ones keep their place in the queue.
const AWAITED_MAX: usize = 1_024;

/// Resumes this node's share of the parked matches, until the node stops.
#[boxed]
pub async fn resume_parked(matches: Arc<Matches>) {
    shortfall::report(&matches.context);
    let (store, mut last_change) = (matches.context.store(), (0, Instant::now()));
    let (mut try_again, mut next_try) = (TRY_AGAIN, Instant::now());
    let mut published = matches.modules.changes();
    while !matches.member.draining().is_ordered() {
        // The store reports its own outages.
        let entries = retry::until_answered(|| list(&matches), |_| {})
            .await
            .unwrap_or_default();
        let (current, void): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| entry.is_current);
        matches.context.metrics().matches_parked.set(current.len() as i64);
        matches.unresumed.keep(current.iter().map(|entry| entry.id));
        if last_change.0 != current.len() {
            last_change = (current.len(), Instant::now());
            (try_again, next_try) = (TRY_AGAIN, Instant::now());
        }
        // It may be the module for which they wait.
        if std::mem::replace(&mut published, matches.modules.changes()) != published {
            next_try = Instant::now();
        }
        if current.is_empty() {
            discard(&matches, &void).await;
            store
                .until_watched(Watched::Parked, LOOK_EVERY, |change_poll| change_poll.mark > 0)
                .await;
        } else if Instant::now() < next_try {
            sleep(STALLED_AFTER).await;
        } else if may_resume(&matches) {
            let is_stalled = last_change.1.elapsed() >= STALLED_AFTER;
            if resume_share(&matches, Queue::new(current), is_stalled).await == 0 {
                discard(&matches, &void).await;
                if is_stalled {
                    next_try = Instant::now() + try_again.next(rand::random());
                }
                sleep(LOOK_EVERY).await;
            }
        } else {
            await_readiness(&matches).await;
            last_change.1 = Instant::now();
        }
    }
}

#[boxed]
impl Matches {
    /// Moves a match to the front of the queue for resuming, if it is parked.
    pub fn hurry_parked(&self, row: &MatchRow) {
        if row.is_parked() {
            let mut awaited = self.awaited_parked.lock();
            if awaited.len() < AWAITED_MAX {
                awaited.insert(row.id);
            }
        }
    }

    /// Ends a parked match that no node can run, without making the final call to its match logic. Returns whether it was still parked.
    ///
    /// # Errors
    /// Any error of the database.
    pub async fn end_parked(
        &self,
        row: &MatchRow,
        status: FinalStatus,
        reason: Option<String>,
    ) -> Result<bool, StoreError> {
        let finish = Finish {
            id: row.id,
            epoch: row.configuration.epoch,
            status,
            outcome: None,
            reason,
        };
        let is_ended = self.context.store().finish_match(finish).await? == Cas::Done;
        self.unresumed.forget(row.id);
        Ok(is_ended)
    }
}

pub(super) fn may_resume(matches: &Matches) -> bool {
    matches.member.is_ready() && matches.fence.is_open() && !matches.member.draining().is_ordered()
}

async fn await_readiness(matches: &Matches) {
    while !may_resume(matches) {
        matches.executor.expect_matches();
        sleep(READY_POLL).await;
    }
    if takers(matches).len() > 1 {
        sleep(MET_WITHIN).await;
    }
}

async fn list(matches: &Matches) -> Result<Vec<ParkedEntry>, StoreError> {
    let mut all: Vec<ParkedEntry> = Vec::new();
    loop {
        let after = all.last().map(|last| last.id);
        let page = matches.context.store().list_parked(after, LISTED_AT_ONCE).await?;
        let is_last = page.len() < LISTED_AT_ONCE as usize;
        all.extend(page);
        if is_last {
            return Ok(all);
        }
    }
}

async fn discard(matches: &Matches, void: &[ParkedEntry]) {
    for some in void.chunks(DISCARDED_AT_ONCE) {
        let images = Vec::from_iter(some.iter().map(|entry| (entry.id, entry.epoch)));
        if let Err(error) = matches.context.store().discard_parked(&images).await {
            return tracing::debug!(%error, "the images of resumed matches are deleted later");
        }
    }
}

fn takers(matches: &Matches) -> Vec<Taker> {
    takers_among(matches, |member| {
        matches!(member.state, MemberState::Joining | MemberState::Ready)
    })
}

/// Returns the cluster members that pass `is_able` and have not announced that they are full.
pub(super) fn takers_among(matches: &Matches, is_able: impl Fn(&rookery_gossip::Member) -> bool) -> Vec<Taker> {
    let members = matches.context.cluster().members().borrow().clone();
    let able = members
        .iter()
        .filter(|member| is_able(member) && !member.facts.contains_key(facts::FULL));
    able.filter_map(|member| {
        Some(Taker {
            name: member.peer.node.as_str().parse().ok()?,
            region: facts::region_of(member).map(str::to_owned),
        })
    })
    .collect()
}

/// Resumes the parked matches assigned to this node, or all of them with `takes_all`. Returns how many it has resumed.
async fn resume_share(matches: &Arc<Matches>, mut queue: Queue, takes_all: bool) -> usize {
    let (mut batches, mut resumed, began) = (JoinSet::new(), 0, Instant::now());
    loop {
        matches.executor.expect_matches();
        while batches.len() < BATCHES_MAX && may_resume(matches) {
            let takers = if takes_all { Vec::new() } else { takers(matches) };
            let batch = queue.next(
                &matches.context.local().name,
                &takers,
                &mut matches.awaited_parked.lock(),
            );
            for (node, target) in batch.hints {
                let peers = matches.peers.clone();
                matches
                    .context
                    .spawn(async move { _ = peers.ask_other(&node, &PeerRequest::Start { target }, LOOK_EVERY).await });
            }
            if batch.own.is_empty() {
                break;
            }
            batches.spawn(resume_batch(Arc::clone(matches), batch.own, takes_all));
        }
        match batches.join_next().await {
            Some(Ok(Ok(count))) => resumed += count,
            Some(Ok(Err(error))) => tracing::warn!(
                error = &error as &dyn std::error::Error,
                "parked matches wait for the store"
            ),
            Some(Err(error)) => tracing::error!(%error, "the resuming of parked matches ended early"),
            None => break,
        }
    }
    if resumed > 0 {
        tracing::info!(
            matches = resumed,
            took_ms = began.elapsed().as_millis() as u64,
            "parked matches are resumed"
        );
    }
    resumed
}

/// A parked match that this node is about to claim.
struct Claim {
    id: MatchId,
    swap: Swap<NodeLife>,
    parked: ParkedImage,
    module: Module,
    rebuilt_at: Instant,
    /// The parked inputs of the match, once it is rebuilt and on its thread. The error says why its snapshot is unusable.
    rebuilt: Result<Vec<UpBody>, Refusal>,
}

async fn resume_batch(matches: Arc<Matches>, ids: Vec<MatchId>, is_stalled: bool) -> Result<usize, StoreError> {
    let store = matches.context.store();
    let mut images = store.read_parked(&ids).await?;
    let (mut modules, mut mods) = (BTreeMap::new(), Vec::new());
    for (digest, is_mod) in BTreeSet::from_iter(
        images
            .iter()
            .map(|parked| (parked.row.digest, is_marked(parked.row.id))),
    ) {
        let loader = matches.modules.clone();
        let loading = async move { (digest, loader.load(digest, Purpose::RunningMatch).await) };
        match is_mod {
            true => mods.push(tokio::spawn(loading)),
            false => modules.extend([loading.await]),
        }
    }
    // The game's matches wait for no compiler of mods. Those go on compiling, and their matches are resumed by a later pass.
    let until = Instant::now() + MODS_WITHIN;
    for loading in mods {
        modules.extend(timeout_at(until, loading).await.into_iter().flatten());
    }
    images.retain(|parked| modules.contains_key(&parked.row.digest));
    let preparing = images
        .into_iter()
        .map(|parked| prepare(&matches, modules[&parked.row.digest].clone(), parked, is_stalled));
    let prepared = join_all(Vec::from_iter(preparing)).await;
    if let Some(refusal) = prepared.iter().find_map(|claim| claim.as_ref().err()) {
        tracing::warn!(%refusal, "matches stay parked");
    }
    let claims = Vec::from_iter(prepared.into_iter().flatten());
    let swaps = Vec::from_iter(claims.iter().map(|claim| (claim.id, &claim.swap)));
    let (mut rows, _marks) = claim(&matches, &swaps).await?;
    let openings = claims
        .into_iter()
        .filter_map(|claim| Some((rows.remove(&claim.id)?, claim)));
    let matches = &matches;
    let openings = openings.map(|(row, claim)| async move { open(matches, &row, claim).await });
    Ok(join_all(Vec::from_iter(openings)).await.len())
}

/// Builds the compare-and-swap by which this node takes over a match that has no owner, and the match's row as it will be afterwards.
pub(super) fn takeover_of(matches: &Matches, row: &MatchRow) -> (Swap<NodeLife>, MatchRow) {
    let to = Configuration {
        epoch: row.configuration.epoch + 1,
        owner: matches.context.local().clone(),
        backup: None,
    };
    let ours = MatchRow {
        configuration: to.clone(),
        ..row.clone()
    };
    let from = row.configuration.clone();
    (Swap { from, to }, ours)
}

/// Claims in the database the matches that are rebuilt on this node's threads, and drops those that it does not get. Returns the rows of
/// the claimed matches, and in-progress marks that the caller must hold until it has opened them.
pub(super) async fn claim(
    matches: &Matches,
    swaps: &[(MatchId, &Swap<NodeLife>)],
) -> Result<(BTreeMap<MatchId, MatchRow>, Vec<Mark>), StoreError> {
    let ids = Vec::from_iter(swaps.iter().map(|(id, _)| *id));
    // Before the check, so that a node that stops either leaves the matches as they are or waits for them.
    let marks = Vec::from_iter(ids.iter().map(|id| matches.under_way.mark(*id)));
    let mut rows = if !swaps.is_empty() && may_resume(matches) {
        retry::until_answered(|| matches.context.store().swap_and_read(swaps, &ids), |_| {}).await
    } else {
        Ok(BTreeMap::new())
    };
    let mut ours = BTreeMap::new();
    for (id, swap) in swaps {
        let row = rows.as_mut().ok().and_then(|rows| rows.remove(id));
        match row.filter(|row| row.status.is_live() && row.configuration == swap.to) {
            Some(row) => _ = ours.insert(*id, row),
            None => matches.executor.drop_match(*id, swap.to.epoch),
        }
    }
    rows.map(|_| (ours, marks))
}

/// Rebuilds a parked match on this node, so that it is ready to be claimed.
///
/// # Errors
/// This node cannot run the match now.
async fn prepare(
    matches: &Matches,
    module: Result<Module, Refusal>,
    parked: ParkedImage,
    is_stalled: bool,
) -> Result<Claim, Refusal> {
    let (row, (swap, ours)) = (&parked.row, takeover_of(matches, &parked.row));
    let refusal = match module {
        Ok(module) => match put_on_thread(matches, &ours, module.clone(), &parked).await {
            Err(no_room) if no_room.code == ErrorCode::Unavailable => no_room,
            rebuilt => {
                return Ok(Claim {
                    id: row.id,
                    swap,
                    parked,
                    module,
                    rebuilt_at: Instant::now(),
                    rebuilt,
                });
            }
        },
        Err(no_store) if no_store.code == ErrorCode::Unavailable => return Err(no_store),
        // Another node may load it, or this one once an operator has signed it or corrected a setting.
        Err(refusal) => refusal,
    };
    matches.unresumed.note(row, &refusal);
    if is_stalled
        && is_expired(matches, &parked)
        && let Ok(true) = matches
            .end_parked(row, FinalStatus::Failed, Some(PARKED_TOO_LONG.into()))
            .await
    {
        tracing::warn!(target = %row.id, %refusal, "a match was parked for too long, and ends without its last call");
        matches.context.metrics().count_parkings(ParkingOutcome::Expired, 1);
    }
    Err(refusal)
}

/// Whether a match without saves has been parked for longer than `matches.parked_for`. If this node has parking turned off, the default
/// limit applies, since it still resumes what others have parked.
fn is_expired(matches: &Matches, parked: &ParkedImage) -> bool {
    let bound = Some(matches.context.config().matches.parked_for).filter(|bound| !bound.is_zero());
    let bound = bound.unwrap_or_else(|| MatchesSection::default().parked_for);
    !parked.row.is_saved() && Duration::from_millis(parked.age_ms) >= bound
}

/// Rebuilds a parked match and hands it to its executor thread. Returns the inputs that were parked with it.
async fn put_on_thread(
    matches: &Matches,
    ours: &MatchRow,
    module: Module,
    parked: &ParkedImage,
) -> Result<Vec<UpBody>, Refusal> {
    let no_room = || {
        Refusal::new(
            ErrorCode::Unavailable,
            "this node has no memory or mappings left for them",
        )
    };
    let turn = matches.turns.replay.acquire().await;
    let ParkedMatch { mut room, inputs } = peer::decode(&parked.image).map_err(unusable)?;
    room.keep_gateways(|gateway| parked.age_ms < STREAMS_KEPT_MS && matches.member.is_member(gateway));
    let reservation = matches
        .capacity()
        .reserve_start(matches.executor.owned(), room.rebuild_bytes());
    let mut reservation = reservation.ok_or_else(no_room)?;
    let (version, unix_ms) = (module.clone(), matches.context.unix_ms());
    let origin = match tokio::task::spawn_blocking(move || room.rebuild(&version, unix_ms))
        .await
        .map_err(unusable)?
    {
        Err(error) if error.is_lack_of_room() => {
            matches.capacity().exhausted();
            return Err(no_room());
        }
        origin => origin.map_err(unusable)?,
    };
    reservation.settle();
    drop(turn);
    matches.put_on_thread(ours, module, origin).await?;
    Ok(inputs)
}

async fn open(matches: &Arc<Matches>, row: &MatchRow, mut claim: Claim) {
    if claim.rebuilt.is_ok() && claim.rebuilt_at.elapsed() > CLAIMED_WITHIN {
        matches.executor.drop_match(row.id, row.configuration.epoch);
        loop {
            claim.rebuilt = put_on_thread(matches, row, claim.module.clone(), &claim.parked).await;
            match &claim.rebuilt {
                Err(no_room) if no_room.code == ErrorCode::Unavailable => sleep(LOOK_EVERY).await,
                Ok(_) | Err(_) => break,
            }
        }
    }
    let is_expired = is_expired(matches, &claim.parked);
    let metrics = matches.context.metrics();
    metrics.matches_parked.dec();
    matches.unresumed.forget(row.id);
    match claim.rebuilt {
        Ok(inputs) => {
            if is_expired {
                tracing::warn!(target = %row.id, "a match is ended: it was parked for longer than matches.parked_for");
                metrics.count_parkings(ParkingOutcome::Expired, 1);
            } else {
                metrics.count_parkings(ParkingOutcome::Resumed, 1);
            }
            matches.executor.open_parked(row.id, inputs, is_expired);
            matches.open_arrived(row, Vec::new(), None).await;
        }
        Err(refusal) => {
            tracing::error!(target = %row.id, %refusal, "a match does not continue from its parked image");
            matches.give_up_copy(row).await;
        }
    }
}

fn unusable(why: impl std::fmt::Display) -> Refusal {
    Refusal::new(ErrorCode::Internal, format!("the image cannot be used: {why}"))
}
