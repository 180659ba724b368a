//! Moving a match to another node while both nodes are alive. Usually the next owner gets a copy while the match plays,
//! and takes over as a backup would (`replication`).
//!
//! The rest of this file is for modules that cannot be captured, and for nodes that take no copies. The owner freezes the
//! match at an event boundary and sends what the match logic has saved. The next owner loads it, and becomes the owner
//! by one compare-and-swap.
//!
//! Invariants: between the freeze and the swap nobody sends for the match. The swap decides: an owner that gets no
//! answer from the next one swaps too, to itself, and exactly one of the two swaps succeeds. The match keeps its id,
//! its incarnation, its sequence numbers and its seats. Its players notice a pause.

pub(super) mod incoming;

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use rookery_base::metrics::{MoveReason, PauseReason};
use rookery_boxed::boxed;
use rookery_cluster::facts::FULL;
use rookery_cluster::retry;
use rookery_executor::executor::{Frozen, Origin, Restored};
use rookery_executor::room::Resumption;
use rookery_gossip::MemberState;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{self, Handover, MoveCause, PeerAnswer, PeerRequest};
use rookery_protocol::{MatchId, NodeLife, NodeName};
use rookery_runtime::matches::part::HostPart;
use rookery_store::{Cas, Configuration, MatchKind, MatchRow, MatchStatus, Swap};

use self::incoming::HANDOVER_BYTES_MAX;
use crate::matches::Matches;
use crate::modules::{Purpose, unavailable};

/// The size of one piece of a match's state. The pieces share a connection with gossip, and are sent one at a time so
/// that they do not delay it.
const PIECE_BYTES: usize = 256 << 10;

/// How long the next owner may take to compile the module. The match continues meanwhile.
const PREPARE_WITHIN: Duration = Duration::from_secs(20);

/// How long the next owner may take for one piece. With the last piece it also loads the match and asks the store.
const TAKE_WITHIN: Duration = Duration::from_secs(10);

/// How long an order to move waits for a match that is still arriving.
const ARRIVES_WITHIN: Duration = Duration::from_secs(1);

/// How long a node that asks for a move waits for the owner.
const MOVE_WITHIN: Duration = Duration::from_secs(40);

#[boxed]
impl Matches {
    /// Opens a match that moved here from another node, and announces its new owner. `gateways` are the nodes whose streams came with it.
    pub(super) async fn open_arrived(&self, row: &MatchRow, gateways: Vec<NodeLife>, cause: Option<MoveCause>) {
        self.context.store().hold(row);
        self.executor.open(row.id);
        for gateway in gateways.into_iter().filter(|gateway| self.member.is_gone(gateway)) {
            self.executor.gateway_gone_for(row.id, gateway);
        }
        // Whoever hears the announcement must find the match here.
        self.executor.listed(row.id).await;
        self.announce(row.id, row.configuration.epoch, row.incarnation);
        // Counted on the node where the match arrives: a node that drains may be gone before its metrics are read.
        if let Some(cause) = cause {
            self.context.metrics().match_moved(reason_of(cause));
            if cause == MoveCause::Operator {
                self.pinned.insert(row.id);
            }
            if row.kind == MatchKind::Zone {
                self.context.metrics().zone_moves.inc();
            }
        }
    }

    /// Moves a live match to another node, whichever node owns it: to the named one, or else to its backup, or to
    /// the less loaded of two random ones. Returns the node.
    ///
    /// # Errors
    /// Why the match stays where it is: `match.not_found`, `match.closed`, `node.not_found`, `match.refused` (the
    /// module does not load what it has saved), `unavailable`.
    pub async fn move_match(
        self: &Arc<Self>,
        match_id: MatchId,
        to: Option<NodeName>,
        cause: MoveCause,
    ) -> Result<NodeName, Refusal> {
        let row = self
            .context
            .store()
            .read_match(match_id)
            .await
            .map_err(|error| unavailable(&error))?;
        let Some(row) = row else {
            return Err(Refusal::new(
                ErrorCode::MatchNotFound,
                format!("there is no match {match_id}"),
            ));
        };
        if !row.status.is_live() {
            return Err(Refusal::new(ErrorCode::MatchClosed, "the match is over").with("status", row.status.as_str()));
        }
        let row = self.wake(row).await?;
        let owner = row.configuration.owner.name.clone();
        let backup = row.configuration.backup.as_ref().map(|backup| backup.name.clone());
        let has_room = |name: &NodeName| {
            self.member
                .find(name)
                .is_some_and(|member| !member.facts.contains_key(FULL))
        };
        let backup = backup.filter(|backup| ready_life(self, backup).is_ok() && has_room(backup));
        let to = match to {
            Some(to) => to,
            None => self
                .place_moving(&row, backup)
                .ok_or_else(|| Refusal::new(ErrorCode::Unavailable, "there is no other node that takes matches"))?,
        };
        if to == owner {
            return Ok(to);
        }
        let order = PeerRequest::Move {
            target: match_id,
            to: to.clone(),
            cause,
        };
        match self.peers.ask(&owner, &order, MOVE_WITHIN).await? {
            PeerAnswer::Done => Ok(to),
            PeerAnswer::Refused(refusal) => Err(refusal),
            _ => Err(Refusal::new(
                ErrorCode::Unavailable,
                "the match is not with its owner now; try again",
            )),
        }
    }
}

/// Moves a match of this node to another one.
#[boxed]
pub async fn hand_over(matches: Arc<Matches>, match_id: MatchId, to: NodeName, cause: MoveCause) -> PeerAnswer {
    // The row names this node a moment before the match runs here.
    let asked = Instant::now();
    while matches.executor.epoch_of(match_id).is_none() {
        if asked.elapsed() > ARRIVES_WITHIN {
            return PeerAnswer::NotHere;
        }
        tokio::time::sleep(ARRIVES_WITHIN / 100).await;
    }
    match try_hand_over(&matches, match_id, &to, cause).await {
        Ok(()) => PeerAnswer::Done,
        Err(refusal) => {
            tracing::warn!(target = %match_id, %to, %refusal, "a match was not moved");
            PeerAnswer::Refused(refusal)
        }
    }
}

async fn try_hand_over(
    matches: &Arc<Matches>,
    match_id: MatchId,
    to: &NodeName,
    cause: MoveCause,
) -> Result<(), Refusal> {
    let next = ready_life(matches, to)?;
    let row = matches
        .context
        .store()
        .read_match(match_id)
        .await
        .map_err(|error| unavailable(&error))?;
    let row = row.ok_or_else(|| Refusal::new(ErrorCode::MatchNotFound, "there is no such match"))?;
    if !matches.may_own(to, &row) {
        let message = format!("node {to} runs the previous release, which cannot restore the match");
        return Err(Refusal::new(ErrorCode::Unavailable, message));
    }
    prepare_on(matches, to, row.digest).await?;
    let is_capturable = matches
        .executor
        .listing_of(match_id)
        .is_some_and(|listing| listing.is_capturable);
    if is_capturable && matches.replicator.can_copy_to(to) {
        return move_by_copy(matches, match_id, next, cause).await;
    }
    if cause == MoveCause::Drain && (!row.is_saved() || is_capturable && !row.is_stored()) {
        // Nothing says that its module has a `save` that keeps the game, while parking keeps all of it.
        return Err(Refusal::new(
            ErrorCode::Unavailable,
            format!("the match cannot be copied to {to}, and is parked instead"),
        ));
    }

    let paused = Instant::now();
    let Some(frozen) = matches.executor.freeze(match_id).await else {
        return Err(Refusal::new(
            ErrorCode::Unavailable,
            "the match is over, or being moved, or its lease has lapsed",
        ));
    };
    let (epoch, backup) = (frozen.epoch, frozen.backup.clone());
    match send(matches, match_id, &next, frozen, cause).await {
        Outcome::Taken => {
            matches.executor.drop_match(match_id, epoch);
            note_moved(matches, match_id, to, paused.elapsed());
            Ok(())
        }
        Outcome::Refused(refusal) => {
            matches.executor.thaw(match_id, epoch);
            // A third node may have taken over meanwhile.
            matches.check_ownership(match_id);
            Err(refusal)
        }
        Outcome::Unknown(refusal) => {
            let from = Configuration {
                epoch,
                owner: matches.context.local().clone(),
                backup,
            };
            // The caller has waited long enough. The match must still be settled.
            let settling = Arc::clone(matches);
            matches
                .context
                .spawn(async move { settle(&settling, match_id, from).await });
            Err(refusal)
        }
    }
}

async fn move_by_copy(
    matches: &Arc<Matches>,
    match_id: MatchId,
    next: NodeLife,
    cause: MoveCause,
) -> Result<(), Refusal> {
    let moved = matches.executor.move_by_copy(match_id, next.clone(), cause).await;
    let Some(pause) = moved else {
        // The other node may have taken over, and its announcement been lost.
        matches.check_ownership(match_id);
        let message = format!(
            "the match is over or being moved already, or {} did not take it in time",
            next.name
        );
        return Err(Refusal::new(ErrorCode::Unavailable, message));
    };
    note_moved(matches, match_id, &next.name, pause);
    Ok(())
}

fn note_moved(matches: &Matches, match_id: MatchId, to: &NodeName, pause: Duration) {
    matches.context.metrics().match_paused(PauseReason::Move, pause);
    tracing::info!(target = %match_id, %to, pause_ms = pause.as_millis() as u64, "a match was moved");
}

/// Has another node compile a module.
pub(super) async fn prepare_on(
    matches: &Matches,
    node: &NodeName,
    digest: rookery_protocol::Digest,
) -> Result<(), Refusal> {
    expect_done(
        matches
            .peers
            .ask_other(node, &PeerRequest::Prepare { digest }, PREPARE_WITHIN)
            .await?,
    )
}

/// The result of sending a frozen match to its next owner.
enum Outcome {
    /// The next owner has taken the match.
    Taken,
    /// The next owner does not have the match, and will not take it.
    Refused(Refusal),
    /// It is unknown whether the next owner has taken the match.
    Unknown(Refusal),
}

async fn send(matches: &Arc<Matches>, match_id: MatchId, next: &NodeLife, frozen: Frozen, cause: MoveCause) -> Outcome {
    let Frozen {
        epoch, version, room, ..
    } = frozen;
    let whole = peer::encode(&Handover {
        target: match_id,
        epoch,
        saved_by: version.to_string(),
        state: room.state,
        part: room.part,
        streams: room.streams,
        cause,
    });
    if whole.len() > HANDOVER_BYTES_MAX {
        return Outcome::Refused(Refusal::new(ErrorCode::TooLarge, "the match is too large to be moved"));
    }
    let pieces = whole.len().div_ceil(PIECE_BYTES) as u32;
    for piece in 0..pieces {
        let from = piece as usize * PIECE_BYTES;
        let request = PeerRequest::Take {
            target: match_id,
            epoch,
            piece,
            pieces,
            bytes: whole.slice(from..whole.len().min(from + PIECE_BYTES)),
        };
        let is_last = piece + 1 == pieces;
        match matches.peers.ask_other(&next.name, &request, TAKE_WITHIN).await {
            Ok(PeerAnswer::Done) if is_last => return Outcome::Taken,
            Ok(PeerAnswer::Done) => {}
            Ok(PeerAnswer::Refused(refusal)) => return Outcome::Refused(refusal),
            Ok(_) if is_last => {
                return Outcome::Unknown(Refusal::new(ErrorCode::Unavailable, "the node is stopping"));
            }
            Ok(_) => return Outcome::Refused(Refusal::new(ErrorCode::Unavailable, "the node answers something else")),
            // The next owner has nothing without the last piece.
            Err(refusal) if !is_last => return Outcome::Refused(refusal),
            Err(refusal) => return Outcome::Unknown(refusal),
        }
    }
    Outcome::Refused(Refusal::new(ErrorCode::Internal, "the match has no pieces"))
}

/// Settles who owns a match after its next owner did not answer. It does a compare-and-swap of the row to this node, under a new epoch that
/// makes the other node's swap fail.
pub(super) async fn settle(matches: &Arc<Matches>, match_id: MatchId, from: Configuration) {
    let to = Configuration {
        epoch: from.epoch + 1,
        owner: matches.context.local().clone(),
        backup: None,
    };
    let swap = Swap {
        id: match_id,
        from,
        to: to.clone(),
        new_incarnation: false,
    };
    match swap_until_known(matches, &swap).await {
        Cas::Done => matches.executor.thaw(match_id, to.epoch),
        Cas::Superseded(_) => matches.executor.drop_match(match_id, swap.from.epoch),
    }
}

/// Compiles a module for a match that will be moved here, or a version that was just published.
#[boxed]
pub async fn prepare(matches: &Arc<Matches>, digest: rookery_protocol::Digest) -> PeerAnswer {
    // A task of its own, so that the work is not lost if the node that asks gives up.
    let (modules, (done, prepared)) = (matches.modules.clone(), tokio::sync::oneshot::channel());
    matches
        .context
        .spawn(async move { drop(done.send(modules.prepare(digest).await)) });
    match prepared.await {
        Ok(Ok(())) => PeerAnswer::Done,
        Ok(Err(refusal)) => PeerAnswer::Refused(refusal),
        Err(_) => PeerAnswer::Refused(Refusal::new(ErrorCode::Unavailable, "the node is stopping")),
    }
}

/// Takes one piece of a match's state. With the last piece, this node becomes the owner.
#[boxed]
pub async fn take(
    matches: &Arc<Matches>,
    match_id: MatchId,
    epoch: u64,
    piece: (u32, u32),
    bytes: &Bytes,
) -> PeerAnswer {
    let whole = match matches.incoming.take((match_id, epoch), piece.0, piece.1, bytes) {
        Ok(None) => return PeerAnswer::Done,
        Ok(Some(whole)) => whole,
        Err(refusal) => return PeerAnswer::Refused(refusal),
    };
    let Ok(handover) = peer::decode::<Handover>(&whole) else {
        let message = "the match cannot be read by this version";
        return PeerAnswer::Refused(Refusal::new(ErrorCode::BadMessage, message));
    };
    // Runs in a task of its own: once begun, it must be completed even if the previous owner stops waiting.
    let taking = Arc::clone(matches);
    let (told, answer) = tokio::sync::oneshot::channel();
    matches.context.spawn(async move {
        let _ = told.send(become_owner(&taking, handover).await);
    });
    match answer.await {
        Ok(Ok(())) => PeerAnswer::Done,
        Ok(Err(refusal)) => PeerAnswer::Refused(refusal),
        // The node is stopping. It may have become the owner before.
        Err(_) => PeerAnswer::NotHere,
    }
}

async fn become_owner(matches: &Arc<Matches>, handover: Handover) -> Result<(), Refusal> {
    let Handover {
        target: match_id,
        epoch,
        cause,
        ..
    } = handover;
    let row = matches
        .context
        .store()
        .read_match(match_id)
        .await
        .map_err(|error| unavailable(&error))?;
    let Some(row) = row.filter(|row| row.status == MatchStatus::Running && row.configuration.epoch == epoch) else {
        return Err(Refusal::new(
            ErrorCode::Unavailable,
            "the match is not its sender's any more",
        ));
    };
    // Before the check, so that a node that stops either refuses the match or waits for it.
    let _mark = matches.under_way.mark(match_id);
    if !matches.fence.is_open() {
        return Err(Refusal::new(ErrorCode::Unavailable, "the node's lease has lapsed"));
    }
    let to = Configuration {
        epoch: epoch + 1,
        owner: matches.context.local().clone(),
        backup: None,
    };
    let from = row.configuration.clone();
    let ours = MatchRow {
        configuration: to.clone(),
        ..row
    };
    let gateways: Vec<NodeLife> = handover.streams.iter().map(|stream| stream.gateway.clone()).collect();
    load(matches, &ours, handover).await?;
    let swap = Swap {
        id: match_id,
        from,
        to: to.clone(),
        new_incarnation: false,
    };
    match swap_until_known(matches, &swap).await {
        Cas::Done => {
            matches.open_arrived(&ours, gateways, Some(cause)).await;
            Ok(())
        }
        Cas::Superseded(_) => {
            matches.executor.drop_match(match_id, to.epoch);
            Err(Refusal::new(ErrorCode::Unavailable, "the match has another owner"))
        }
    }
}

async fn load(matches: &Arc<Matches>, ours: &MatchRow, handover: Handover) -> Result<(), Refusal> {
    let module = matches.modules.load(ours.digest, Purpose::RunningMatch).await?;
    let part = HostPart::decode(&handover.part).map_err(|_| {
        Refusal::new(
            ErrorCode::BadMessage,
            "the match's state cannot be read by this version",
        )
    })?;
    let restored = Restored {
        why: Resumption::Moved,
        saved_by: handover.saved_by,
        state: handover.state,
        part: part.resumed(ours.incarnation as u32, matches.context.unix_ms()),
        streams: handover.streams,
    };
    matches
        .put_on_thread(ours, module, Origin::Saved(Box::new(restored)))
        .await
}

/// Repeats the swap until the store answers. If the answer to a successful swap was lost, the repeated one succeeds
/// too.
async fn swap_until_known(matches: &Matches, swap: &Swap) -> Cas {
    let swapped = retry::until_answered(
        || matches.context.store().swap_owner(swap),
        |error| {
            let error = error as &dyn std::error::Error;
            tracing::warn!(target = %swap.id, error, "the store is away: whose the match is will show");
        },
    );
    swapped.await.unwrap_or_else(|error| {
        let error = &error as &dyn std::error::Error;
        tracing::error!(target = %swap.id, error, "the row of a match cannot be changed: this node gives it up");
        Cas::Superseded(None)
    })
}

fn expect_done(answer: PeerAnswer) -> Result<(), Refusal> {
    match answer {
        PeerAnswer::Done => Ok(()),
        PeerAnswer::Refused(refusal) => Err(refusal),
        _ => Err(Refusal::new(ErrorCode::Unavailable, "the node answers something else")),
    }
}

/// The name and current generation of a node, if it is ready to take matches.
pub(super) fn ready_life(matches: &Matches, name: &NodeName) -> Result<NodeLife, Refusal> {
    match matches.member.find(name) {
        None => Err(Refusal::new(
            ErrorCode::NodeNotFound,
            format!("no node is called {name}"),
        )),
        Some(member) if member.state == MemberState::Ready => Ok(NodeLife {
            name: name.clone(),
            generation: member.peer.generation,
        }),
        Some(member) => Err(Refusal::new(
            ErrorCode::Unavailable,
            format!("node {name} takes no matches: it is {}", member.state.as_str()),
        )),
    }
}

fn reason_of(cause: MoveCause) -> MoveReason {
    match cause {
        MoveCause::Drain => MoveReason::Drain,
        MoveCause::Rebalance => MoveReason::Rebalance,
        MoveCause::Operator => MoveReason::Operator,
    }
}
