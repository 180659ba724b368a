//! Keeps matches running when their owners fail: this node renews its lease, takes over matches of nodes whose lease has run out, and hands
//! its own back when it stops. This module does the IO. `ownership::lease` decides when the lease is valid, and the database's statements
//! decide who may take over what.
//!
//! Invariant: a match is taken over by one compare-and-swap in the database, under the next epoch, and only after its
//! owner's lease is over by the database's clock. The store knows whether that clock can be trusted. By then the owner
//! has stopped sending.
//!
//! What happens when a node dies: gossip declares it dead, some five to eight seconds after a crash with the default profile. Meanwhile
//! gateways keep numbered inputs and hold joins. A match with a backup continues there at once (`replication`). If its backup is gone too,
//! it is dealt with like one without, once both nodes are superseded, no longer vouched for by their witnesses, or past the longer lease of
//! an owner and backup pair. Of matches without a backup there are two kinds:
//!
//! - Unnamed matches that are not `stored` are given up (`lost`) by whichever node is first, once the owner has also missed two
//!   renewals of its row. The players of a `memory` match get `match.lost`, and a `replicated` one is restored.
//! - Zones, named matches and those of durability `stored` are owned under a lease. While any node may be failing, each node looks about
//!   once a second for those whose owner's lease is over, takes its share and restores them. Named `memory` matches are lost then.
//!
//! A restored match continues from its write log as a new incarnation: its `seq` starts at incarnation × 2^40, and its clock did not run
//! meanwhile. The gateways report who is seated in it, and each client gets `match.reset` with the input to continue from. A player who
//! joined after the last save gets `match.kicked` (`restored`).
//!
//! No match is marked as lost while the whole region of its nodes is silent (`LocalMember::spared`), since it may be playing on.
//! A `stored` match with a backup waits for such a region too, for three minutes.
//!
//! The statement that takes matches over locks the rows of the nodes whose leases are over. So on PostgreSQL a renewal
//! comes before it or after it, and a returning owner reads final rows. After a doubt about the database's clock, an
//! outage, or the start of a node, every lease may look expired: then nothing is taken over for the
//! length of one lease, so that living nodes renew theirs first.

mod last_ends;
pub(crate) mod last_saves;
mod pause;
mod renewal;

use std::sync::Arc;
use std::time::Duration;

use rookery_base::beat;
use rookery_boxed::boxed;
use rookery_cluster::turns::Turns;
use rookery_gossip::MemberState;

use rookery_store::{MatchRow, StoreError};
use tokio::task::JoinSet;
use tokio::time::Instant;

use self::last_saves::LastSaves;
pub use self::renewal::{Lapse, keep_lease};
use crate::matches::Matches;

/// How often a node looks for matches without an owner while there may be some, on average.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// How often one of the nodes looks for ownerless matches even though no failure was seen. A row can name a node process that ended before
/// any current one started.
const ANYWAY_EVERY: Duration = Duration::from_secs(30);

/// A node looks for the matches of nodes that never returned once in this many rounds.
const ABANDONED_EVERY: u64 = 5;

/// The maximum number of matches taken over in one round. The rest are left for the next round, or for another node.
const TAKEN_AT_ONCE: u64 = 64;

/// How many matches are restored concurrently. Each reads its state from the database and runs its `load`.
const RESTORED_AT_ONCE: usize = 8;

/// The minimum time that a stopping node allows for the final saves of its matches. A draining node has until its deadline.
const LAST_SAVES_WITHIN: Duration = Duration::from_millis(2_500);

/// Finds and takes over matches without an owner, until the node stops. Each node takes only its share, so that they are spread over the
/// cluster.
#[boxed]
pub async fn adopt(matches: Arc<Matches>) {
    let (mut looks, mut departures, mut is_unfinished) = (0_u64, 0, true);
    let (member, mut turns) = (&matches.member, Turns::new(ANYWAY_EVERY));
    loop {
        match looks {
            0 => beat::within(LOOK_EVERY).await,
            _ => tokio::time::sleep(LOOK_EVERY.mul_f64(rand::random_range(0.5..1.5))).await,
        }
        if !member.is_ready() || !matches.fence.is_open() || matches.context.cluster().is_isolated() {
            continue;
        }
        let (is_suspected, seen) = (member.suspects_failure(), member.departures());
        let has_departed = std::mem::replace(&mut departures, seen) != seen;
        if !(is_unfinished || is_suspected || has_departed || turns.take(&matches.context)) {
            looks = 0;
            continue;
        }
        if looks.is_multiple_of(ABANDONED_EVERY) && member.trusts_view() {
            lose_abandoned(&matches).await;
        }
        looks += 1;
        let taken = take_over(&matches).await;
        is_unfinished = !matches!(taken, Ok(None));
        match taken {
            Ok(taken) => restore(&matches, taken.unwrap_or_default()).await,
            Err(error) => tracing::debug!(
                error = &error as &dyn std::error::Error,
                "the store is away: matches without an owner wait"
            ),
        }
    }
}

/// Releases the matches whose owner and backup must both be dead, so that they are taken over or marked as lost.
async fn dissolve_dead_pairs(matches: &Matches) -> Result<(), StoreError> {
    let lease_ms = matches.context.config().timing().pair_lease_ms;
    let (store, spared) = (matches.context.store(), matches.member.spared());
    let lost = store.dissolve_dead_pairs_except(lease_ms, &spared).await?;
    if !lost.is_empty() {
        matches.context.metrics().matches_lost.inc_by(lost.len() as u64);
        tracing::warn!(
            matches = lost.len(),
            "matches were lost with their owner and their backup"
        );
    }
    Ok(())
}

/// Takes over this node's share of the matches without an owner, and returns their rows. `None` if there are no such matches.
async fn take_over(matches: &Arc<Matches>) -> Result<Option<Vec<MatchRow>>, StoreError> {
    dissolve_dead_pairs(matches).await?;
    let lease_ms = matches.context.config().timing().node.lasts_ms;
    let unleased = matches.context.store().count_unleased(lease_ms).await?;
    if unleased == 0 {
        return Ok(None);
    }
    let spared = matches.member.spared();
    let lost = matches.context.store().lose_unleased_except(lease_ms, &spared).await?;
    if !lost.is_empty() {
        matches.context.metrics().matches_lost.inc_by(lost.len() as u64);
        tracing::warn!(matches = lost.len(), "named matches were lost with their node");
    }
    if matches.capacity().reserve_start(matches.executor.owned(), 0).is_none() {
        // They are left to nodes that can run them.
        return Ok(Some(Vec::new()));
    }
    let nodes = matches.context.cluster().members().borrow().ready().count().max(1) as u64;
    let share = unleased.div_ceil(nodes).min(TAKEN_AT_ONCE);
    matches
        .context
        .store()
        .take_over_unleased(matches.context.local(), lease_ms, share as u32)
        .await
        .map(Some)
}

/// Marks matches without a lease as lost if their nodes never returned, and no node was left that saw them die.
async fn lose_abandoned(matches: &Arc<Matches>) {
    let members = matches.context.cluster().members().borrow().clone();
    let spared = matches.member.spared();
    let present: Vec<&str> = members
        .iter()
        .filter(|member| match member.state {
            MemberState::Joining | MemberState::Ready | MemberState::Draining | MemberState::Suspect => true,
            MemberState::Leaving | MemberState::Dead => false,
        })
        .map(|member| member.peer.node.as_str())
        .chain(spared.iter().map(|life| life.name.as_str()))
        .collect();
    match matches
        .context
        .store()
        .lose_abandoned(&present, matches.context.config().timing().abandoned_after_ms())
        .await
    {
        Ok(lost) if lost.is_empty() => {}
        Ok(lost) => {
            matches.context.metrics().matches_lost.inc_by(lost.len() as u64);
            tracing::warn!(matches = lost.len(), "matches are lost whose nodes did not return");
        }
        Err(error) => {
            let error = &error as &dyn std::error::Error;
            tracing::debug!(error, "the store is away: matches of nodes that are gone wait");
        }
    }
}

async fn restore(matches: &Arc<Matches>, taken: Vec<MatchRow>) {
    if !taken.is_empty() {
        matches.executor.expect_matches();
        tracing::warn!(matches = taken.len(), "matches are taken over from nodes that are gone");
    }
    let mut restoring = JoinSet::new();
    for row in taken {
        if restoring.len() >= RESTORED_AT_ONCE {
            restoring.join_next().await;
        }
        restoring.spawn(Arc::clone(matches).start_and_log(row));
    }
    while restoring.join_next().await.is_some() {}
}

/// Hands back the matches of a node that stops: they stop sending and are saved a last time, and other nodes may take them over at once.
/// Matches that are still moving to this node are waited for until `arrivals_until`. Then `last` is awaited.
pub(crate) async fn hand_back(
    matches: &Arc<Matches>,
    arrivals_until: Instant,
    last: impl Future<Output = ()>,
) -> Result<(), StoreError> {
    last_saves::await_arrivals(matches, arrivals_until).await;
    last_ends::wait(matches, LAST_SAVES_WITHIN).await;
    matches.fence.seal();
    let soon = Instant::now() + LAST_SAVES_WITHIN;
    let until = matches.member.draining().until().map_or(soon, |until| until.max(soon));
    let LastSaves { changed, missing } = last_saves::write(matches, until).await;
    if missing == 0 {
        tracing::info!(matches = changed, "matches were saved a last time");
    } else {
        tracing::error!(
            matches = changed,
            missing,
            "the store did not take the last states of all matches in time: those that are missing go on from the save before"
        );
    }
    if !*matches.context.store().up().borrow() {
        // Without the store this life cannot be ended in its row, and there is no time to wait. The lease runs out by
        // itself.
        return Ok(());
    }
    last.await;
    if missing == 0 {
        last_saves::add_images(matches, until).await;
    }
    matches.context.store().release_node(matches.context.local()).await?;
    // The last node of a cluster leaves no row that names a backup, so the next to start need not dissolve those pairs first.
    dissolve_dead_pairs(matches).await
}
