//! The driver of a drain: announces in gossip that this node is draining, watches what is still on it, and carries out
//! what [`Drain`] decides until the node may stop.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_cluster::facts;
use rookery_cluster::member::LocalMember;
use rookery_executor::Executor;
use rookery_executor::executor::Listing;
use rookery_gateway::outbox::Close;
use rookery_gossip::MemberState;
use rookery_hosting::matches::Matches;
use rookery_hosting::parking::Stop;

use rookery_protocol::peer::MoveCause;
use rookery_protocol::{MatchId, SessionId};
use rookery_runtime::matches::event::EndReason;
use rookery_session::Session;
use rookery_session::hub::Hub;

use tokio::task::JoinSet;

use super::{Drain, Effect, Facts};
use crate::cut_off::next_order;

/// How often a draining node checks what is still on it.
const CHECK_EVERY: Duration = Duration::from_millis(200);

/// How often a draining node checks what is still on it while matches are being moved. Most moves finish sooner than this.
const CHECK_MOVES_EVERY: Duration = Duration::from_millis(20);

/// How many times a match's move is attempted. The chosen target node may have begun to drain too.
const MOVE_TRIES: usize = 3;

/// Waits for the order to drain, and carries it out.
#[boxed]
pub async fn run(context: Arc<NodeContext>, member: Arc<LocalMember>, hub: Arc<Hub>) {
    let Some(within) = member.draining().ordered().await else {
        return;
    };
    tokio::select! {
        biased;
        // The node stops without a drain, or in the middle of one.
        () = member.draining().done() => {}
        () = drain(&context, &member, &hub, within) => {}
    }
}

async fn drain(context: &NodeContext, member: &LocalMember, hub: &Hub, within: Duration) {
    tracing::info!(within_ms = within.as_millis() as u64, "draining");
    // If gossip refuses the fact, `rookery drain` learns nothing of how the stop went.
    let _ = context.cluster().set_fact(facts::STOP, facts::STOP_UNDER_WAY);
    // From here on no match is placed on this node, and cluster-wide duties pass to other nodes, as only ready nodes have them.
    context.cluster().set_state(MemberState::Draining);
    if Stop::parks(hub.matches()) {
        // The nodes to which players are sent may be stopping too, which gossip can take seconds to tell.
        hub.matches().executor().hold_seats();
    }
    let mut drain = Drain::new(context.now_ms() + within.as_millis() as u64);
    if !member.other_urls().is_empty() {
        tokio::time::sleep(Stop::TOGETHER_WITHIN.min(within / 10)).await;
    }
    let parks = Stop::parks(hub.matches());
    if parks {
        drain.park(within.as_millis() as u64);
    }
    let mut effects = Vec::new();
    let mut moving = JoinSet::new();
    loop {
        while moving.try_join_next().is_some() {}
        let sessions: HashMap<SessionId, Arc<Session>> = hub
            .sessions()
            .all()
            .into_iter()
            .map(|session| (session.id(), session))
            .collect();
        let mut nodes = member.other_urls();
        let (matches, movable) = matches_here(hub.matches().executor(), !nodes.is_empty(), parks);
        let mut facts = Facts {
            sessions: sessions.keys().copied().collect(),
            matches,
            movable,
            moving: moving.len(),
            backed_up: hub.matches().replicator().backed_up() + hub.matches().replicator().awaiting_room(),
            has_others: !nodes.is_empty(),
        };
        facts.sessions.sort_unstable();
        if let for_ms @ 1.. = hub.matches().executor().last_views_awaited_for_ms() {
            drain.serve_views_until(context.now_ms() + for_ms);
        }
        if parks && !doubts_a_member(context) {
            drain.trust_view();
        }
        drain.step(context.now_ms(), &facts, &mut effects);
        for effect in effects.drain(..) {
            match effect {
                Effect::Notify { session, within_ms } => {
                    if let Some(session) = sessions.get(&session) {
                        session.send_on("draining", within_ms, next_order(&mut nodes));
                    }
                }
                Effect::Close { session } => {
                    if let Some(session) = sessions.get(&session) {
                        session.outbox().close(Close::GOING_AWAY);
                    }
                }
                Effect::Move { match_id } => {
                    moving.spawn(move_away(Arc::clone(hub.matches()), match_id));
                }
                Effect::End { match_id } => {
                    tracing::warn!(target = %match_id, "a match is ended because its node stops");
                    hub.matches().executor().end(match_id, EndReason::Draining).await;
                }
                Effect::Stop => {
                    tracing::info!(
                        sessions = facts.sessions.len(),
                        matches = hub.matches().executor().owned(),
                        "the drain is over: the node stops, and parks what is left"
                    );
                    // A move that is cut short would leave its match frozen.
                    moving.detach_all();
                    member.draining().finish();
                    return;
                }
            }
        }
        tokio::time::sleep(if moving.is_empty() {
            CHECK_EVERY
        } else {
            CHECK_MOVES_EVERY
        })
        .await;
    }
}

async fn move_away(matches: Arc<Matches>, match_id: MatchId) {
    for tries in 1..=MOVE_TRIES {
        if matches.executor().epoch_of(match_id).is_none() {
            return;
        }
        match matches.move_match(match_id, None, MoveCause::Drain).await {
            Ok(_) => return,
            Err(refusal) if tries == MOVE_TRIES => {
                tracing::warn!(target = %match_id, %refusal, "a match stays until the node stops")
            }
            Err(_) => tokio::time::sleep(CHECK_MOVES_EVERY).await,
        }
    }
}

/// Whether any member is suspected or considered dead.
fn doubts_a_member(context: &NodeContext) -> bool {
    let members = context.cluster().members().borrow().clone();
    members
        .iter()
        .any(|member| matches!(member.state, MemberState::Suspect | MemberState::Dead))
}

/// The matches that would end with this node, and those that can be moved.
fn matches_here(executor: &Executor, has_others: bool, parks: bool) -> (Vec<MatchId>, Vec<MatchId>) {
    let survives = |listing: &Listing| {
        listing.is_saved || parks && listing.is_capturable || has_others && listing.backup.is_some()
    };
    (
        executor.ids(None, usize::MAX, |listing| !survives(listing)),
        executor.ids(None, usize::MAX, |listing| listing.is_saved || listing.is_capturable),
    )
}
