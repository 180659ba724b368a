//! `match.quick`: finds a match that has room, or creates one.
//!
//! Calls that want the same kind of match wait in one queue on their node. One task serves the queue in rounds: it asks
//! all nodes once which matches are open, assigns the calls to matches (`assignment`), has missing matches created, and
//! starts the next round when the players have joined. So a crowd costs one listing for each round, and one new match
//! for each that it fills. Between nodes the store prevents duplicates: under one queue's key it accepts one new match
//! at a time that others can find. Other regions are asked only if this node's own lacks room, or a player may have a seat there.
//!
//! A round also asks for the seats that its players have already, so that they come back to those.

mod assignment;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use rookery_boxed::boxed;
use rookery_cluster::facts::region_of;
use rookery_executor::room::INPUT_SLOWED;
use rookery_gossip::Member;
use rookery_hosting::create::CreateRequest;
use rookery_hosting::list::LIST_MAX;
use rookery_hosting::modules::{Published, unavailable};
use rookery_protocol::client::{JoinRole, ListedMatch, Payload};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::admission::aborted;
use rookery_protocol::peer::seats::{FoundSeat, SeatSurvey, Via};
use rookery_protocol::peer::{ListQuery, WirePayload};
use rookery_protocol::{Digest, MatchId, PlayerId};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use self::assignment::{Destination, assign, is_abandoned, room};
use super::Hub;
use crate::Session;
use crate::link::{JoinOptions, SeatRequest};
use crate::listener::Listener;

/// How long a `match.quick` request keeps trying matches before it is refused. A thousand simultaneous players are seated in a fraction of
/// this time.
const SEARCH_WITHIN: Duration = Duration::from_secs(20);

/// A `match.quick` request is refused after this many newly created matches were closed or full when it joined them. A module may accept
/// nobody from the start.
const UNUSABLE_MATCHES_MAX: u32 = 10;

/// The pause after the first newly created match that turned out to be closed or full. It doubles with each further one.
const FIRST_PAUSE: Duration = Duration::from_millis(10);

/// How long the next round of `match.quick` waits for the previous round's players to join. Slower ones are missing from its list of
/// matches, so a match may turn out to be full, and requests are then reassigned.
const ARRIVE_WITHIN: Duration = Duration::from_millis(500);

/// How long other nodes may take to list their open matches. The whole queue waits for it.
const LIST_WITHIN: Duration = Duration::from_secs(1);

/// What a session wants to find or create.
#[derive(Debug)]
pub(crate) struct QuickPlayRequest {
    pub module: String,
    pub label: Vec<(String, String)>,
    pub params: Payload,
    pub ctx: WirePayload,
    /// If set, the player returns to a seat that they already have, except in the listed matches.
    pub resume_except: Option<Vec<MatchId>>,
}

/// This node's queues of `match.quick` requests, by key. A queue exists while a task serves it.
#[derive(Default)]
pub(super) struct QuickQueues(Mutex<HashMap<String, Vec<QueuedCall>>>);

impl QuickQueues {
    fn lock(&self) -> MutexGuard<'_, HashMap<String, Vec<QueuedCall>>> {
        self.0.lock()
    }
}

/// A `match.quick` request that waits in a queue. Their number is bounded by the limit on each session's background requests.
struct QueuedCall {
    id: Option<i64>,
    /// Whether this request still has to check for seats that its player already has.
    looks_back: bool,
    session: Arc<Session>,
    params: Payload,
    /// Matches that refused the player for lack of room.
    tried: HashSet<MatchId>,
    /// The matches in which the player already has a seat, but to which this request does not return them.
    seated: Vec<MatchId>,
    answer: oneshot::Sender<Assignment>,
}

impl QueuedCall {
    /// Sends the waiting request its assignment. If the request has ended, it is dropped and the seat stays free for another player.
    fn answer(self, answer: Assignment) {
        let _ = self.answer.send(answer);
    }
}

enum Assignment {
    /// The player may already have a seat. The request must check this survey of seats first.
    LookBack(Arc<SeatSurvey>),
    Join {
        to: MatchId,
        is_new: bool,
        guard: JoinGuard,
    },
    /// The match could not be created, for a reason that concerns only the player who was to create it.
    Retry,
    Refused(Refusal),
}

/// A guard that each `match.quick` request of a round holds until it has joined. The round is over when all guards are dropped.
type JoinGuard = mpsc::Sender<()>;

/// What all `match.quick` requests in one queue have in common.
struct Criteria {
    key: String,
    module: String,
    name: String,
    digest: Digest,
    players_max: usize,
    /// Whether a player may have a seat in a sleeping match, which no node would report.
    may_await_asleep: bool,
    label: Vec<(String, String)>,
}

#[boxed]
impl Hub {
    /// Joins the match with most connected players that has room, or creates one. No match is created while others have
    /// room, however many players call at once and on whichever nodes.
    ///
    /// # Errors
    /// As [`Matches::create`](rookery_hosting::matches::Matches::create) and [`Hub::join`].
    pub(crate) async fn quick(
        self: &Arc<Self>,
        session: &Arc<Session>,
        id: Option<i64>,
        mut request: QuickPlayRequest,
    ) -> Result<(), Refusal> {
        let published = self.matches().version_for_new(&request.module).await?;
        if !published.manifest.quick_play {
            return Err(Refusal::new(
                ErrorCode::Forbidden,
                "matches of this module are not found by match.quick",
            ));
        }
        let may_have_another = match published.manifest.has_lasting_seats() {
            true => {
                self.matches()
                    .check_sleepers(session.player(), &published.manifest)
                    .await
            }
            false => Ok(()),
        };
        let options = JoinOptions {
            place: None,
            role: JoinRole::Player,
            ctx: request.ctx,
            moved_from: None,
            returning: None,
            password: None,
            via: Some(via_of(&request.label)),
        };
        let criteria = Arc::new(Criteria {
            key: key_of(&published, &request.label),
            module: request.module,
            name: published.manifest.name.clone(),
            digest: published.row.digest,
            players_max: published.manifest.max_players as usize,
            may_await_asleep: published.manifest.may_await_asleep(),
            label: request.label,
        });
        // A player has many such games at once, so a search means another one.
        let avoids_own = published.manifest.has_lasting_seats() && !published.manifest.leads_back();
        let mut looks_back = avoids_own || request.resume_except.is_some();
        let until = Instant::now() + SEARCH_WITHIN;
        let (mut tried, mut seated, mut unusable) = (HashSet::new(), Vec::new(), 0);
        while unusable < UNUSABLE_MATCHES_MAX && Instant::now() < until {
            if avoids_own || !looks_back {
                may_have_another.clone()?;
            }
            let (answer, answered) = oneshot::channel();
            let call = QueuedCall {
                id,
                looks_back: std::mem::take(&mut looks_back),
                session: Arc::clone(session),
                params: request.params.clone(),
                tried: tried.clone(),
                seated: seated.clone(),
                answer,
            };
            self.enqueue(&criteria, call);
            // The queue drops calls when the node stops, and those that are aborted or whose session is closed.
            let Ok(answer) = answered.await else { break };
            let held = request.resume_except.take().unwrap_or_default();
            let (to, is_new, guard) = match answer {
                Assignment::Join { to, is_new, guard } => (to, is_new, guard),
                Assignment::LookBack(survey) => {
                    let seats = self.complete(&survey, session.player(), Some(&criteria.name)).await?;
                    let fits = |seat: &FoundSeat| {
                        seat.hold.via == options.via
                            || seat
                                .quick_label
                                .as_ref()
                                .is_some_and(|label| criteria.label.iter().all(|pair| label.contains(pair)))
                    };
                    let fits = |seat: &FoundSeat| !avoids_own && fits(seat);
                    let Some(back) = self.way_back(&seats, &held, &fits).await else {
                        seated = seats.iter().map(|seat| seat.target).collect();
                        tried.extend(seated.iter().filter(|_| avoids_own));
                        continue;
                    };
                    match self.try_join(session, id, back, &options).await {
                        Err(refusal)
                            if has_no_room(&refusal)
                                || matches!(refusal.code, ErrorCode::MatchRefused | ErrorCode::ModuleInvalid) =>
                        {
                            tried.insert(back)
                        }
                        joined => return joined.inspect(|()| self.context().metrics().seats_found_again.inc()),
                    };
                    continue;
                }
                Assignment::Retry => continue,
                Assignment::Refused(refusal) => return Err(refusal),
            };
            let joined = self.try_join(session, id, to, &options).await;
            drop(guard);
            match joined {
                // Its `start` has refused.
                Err(mut refusal)
                    if is_new && refusal.code == ErrorCode::MatchClosed && refusal.details.get("reason").is_some() =>
                {
                    refusal.code = ErrorCode::MatchRefused;
                    return Err(refusal);
                }
                Err(refusal) if has_no_room(&refusal) => {
                    tried.insert(to);
                    if is_new {
                        tokio::time::sleep(FIRST_PAUSE * (1 << unusable)).await;
                        unusable += 1;
                    }
                }
                joined => return joined,
            }
        }
        if session.has_aborted(id) {
            return Err(aborted());
        }
        Err(Refusal::new(ErrorCode::Unavailable, "no match could be found or made"))
    }

    /// Joins and waits for the result, so that another match can be tried if this one has no room.
    async fn try_join(
        self: &Arc<Self>,
        session: &Arc<Session>,
        id: Option<i64>,
        match_id: MatchId,
        options: &JoinOptions,
    ) -> Result<(), Refusal> {
        let (reply, joined) = oneshot::channel();
        let session = Arc::clone(session);
        self.join(
            &match_id.to_string(),
            SeatRequest {
                session,
                id,
                options: options.clone(),
                reply: Some(reply),
            },
        )
        .await?;
        // Without an answer the session is closed, and there is nobody to tell.
        joined.await.map_or(Ok(()), |joined| joined.map(drop))
    }

    fn enqueue(self: &Arc<Self>, criteria: &Arc<Criteria>, call: QueuedCall) {
        let mut queues = self.quick_queues.lock();
        if let Some(queue) = queues.get_mut(&criteria.key) {
            return queue.push(call);
        }
        queues.insert(criteria.key.clone(), vec![call]);
        drop(queues);
        let worker = QueueWorker {
            hub: Arc::clone(self),
            criteria: Arc::clone(criteria),
        };
        self.context().spawn(worker.run());
    }

    /// Whether neither the owner nor the backup of a match is a cluster member. A match in a region that is cut off stays live for minutes,
    /// and must not block quick play for others. Nor must a parked match, for which no node may have room.
    async fn is_stranded(&self, match_id: MatchId) -> bool {
        if !self.member().suspects_failure() && self.context().metrics().matches_parked.get() == 0 {
            return false;
        }
        let Ok(Some(row)) = self.context().store().read_match(match_id).await else {
            return false;
        };
        let mut nodes = row.configuration.backup.iter().chain([&row.configuration.owner]);
        !nodes.any(|node| self.member().is_member(node))
    }

    /// Creates a match for a group of `match.quick` requests, and assigns them to it.
    async fn create_for_group(
        self: Arc<Self>,
        criteria: Arc<Criteria>,
        new_match: NewMatch,
        mut group: Vec<QueuedCall>,
    ) {
        let send_group = |group: Vec<QueuedCall>, to, is_new| {
            for call in group {
                let guard = new_match.guard.clone();
                call.answer(Assignment::Join { to, is_new, guard });
            }
        };
        for _ in 0..UNUSABLE_MATCHES_MAX {
            let Some(first) = group.first() else { return };
            let create = CreateRequest {
                module: criteria.module.clone(),
                params: first.params.clone(),
                private: false,
                name: None,
                quick_key: new_match.key.clone(),
                password: None,
            };
            let refusal = match self.matches().create(first.session.player(), create).await {
                Ok(match_id) => return send_group(group, match_id, true),
                Err(refusal) => refusal,
            };
            let Some(existing) = existing(&refusal) else {
                // A match without connected players is better than none.
                if let Some(abandoned) = new_match.abandoned.first() {
                    return send_group(group, *abandoned, false);
                }
                if is_about_the_creator(&refusal) {
                    group.remove(0).answer(Assignment::Refused(refusal));
                    return group.into_iter().for_each(|call| call.answer(Assignment::Retry));
                }
                let refuse = |call: QueuedCall| call.answer(Assignment::Refused(refusal.clone()));
                return group.into_iter().for_each(refuse);
            };
            // Only its owner knows whether it has room. It may be missing in a list because it is new.
            let is_tried = group
                .iter()
                .any(|call| call.tried.contains(&existing) || call.seated.contains(&existing));
            if !is_tried && !new_match.abandoned.contains(&existing) && !self.is_stranded(existing).await {
                return send_group(group, existing, false);
            }
            if let Err(error) = self.context().store().clear_quick_key(existing).await {
                let refuse = |call: QueuedCall| call.answer(Assignment::Refused(unavailable(&error)));
                return group.into_iter().for_each(refuse);
            }
        }
        group.into_iter().for_each(|call| call.answer(Assignment::Retry));
    }
}

/// The options for creating a match for a group of `match.quick` requests.
struct NewMatch {
    /// The queue's key, if other players are to find the match.
    key: Option<String>,
    /// Open matches whose players have all lost their connection.
    abandoned: Arc<[MatchId]>,
    guard: JoinGuard,
}

/// The task that serves a queue.
struct QueueWorker {
    hub: Arc<Hub>,
    criteria: Arc<Criteria>,
}

impl QueueWorker {
    async fn run(self) {
        while let Some(calls) = self.next() {
            let (guard, mut arrived) = mpsc::channel(1);
            self.serve(calls, guard).await;
            // Nothing is ever sent. The channel closes when the last call of the round has joined.
            let _ = tokio::time::timeout(ARRIVE_WITHIN, arrived.recv()).await;
        }
    }

    /// Takes all waiting requests from the queue. If there are none, removes the queue and returns `None`.
    fn next(&self) -> Option<Vec<QueuedCall>> {
        let mut queues = self.hub.quick_queues.lock();
        let calls = std::mem::take(queues.get_mut(&self.criteria.key)?);
        if calls.is_empty() {
            queues.remove(&self.criteria.key);
            return None;
        }
        Some(calls)
    }

    /// Lists the open matches that none of these calls has tried, and the seats that their players have.
    async fn look(&self, calls: &[QueuedCall]) -> (Vec<ListedMatch>, SeatSurvey) {
        let looking = calls.iter().filter(|call| call.looks_back);
        let looking: Vec<PlayerId> = looking.map(|call| call.session.player()).collect();
        let query = ListQuery {
            module: Some(self.criteria.name.clone()),
            label: self.criteria.label.clone(),
            after: None,
            limit: LIST_MAX,
            quick: Some(self.criteria.digest),
            joinable: None,
        };
        let is_untried = |listed: &ListedMatch| !calls.iter().any(|call| call.tried.contains(&listed.target));
        let (matches, member) = (self.hub.matches(), self.hub.member());
        if let own @ Some(_) = member.region()
            && member.regions().len() > 1
        {
            let is_near = |other: &Member| region_of(other) == own;
            let (mut near, survey) = tokio::join!(
                matches.gather_from(&is_near, &query, LIST_WITHIN),
                self.hub.survey_seats(&is_near, &looking)
            );
            near.retain(is_untried);
            if near.iter().map(room).sum::<usize>() >= calls.len() && !points_elsewhere(&survey) {
                return (near, survey);
            }
        }
        let (mut open, survey) = tokio::join!(
            matches.gather(&query, LIST_WITHIN),
            self.hub.survey_seats(&|_| true, &looking)
        );
        open.retain(is_untried);
        (open, survey)
    }

    async fn serve(&self, mut calls: Vec<QueuedCall>, guard: JoinGuard) {
        let (open, survey) = self.look(&calls).await;
        let survey = Arc::new(survey);
        let seated = survey.seats.iter().filter(|seat| seat.module == self.criteria.name);
        let seated: HashSet<PlayerId> = seated.map(|seat| seat.player).collect();
        calls.retain(|call| !call.session.has_aborted(call.id));
        calls.retain(|call| !call.session.is_closed() && !call.session.outbox().is_closed_by_client());
        let may_sit = |call: &mut QueuedCall| {
            call.looks_back
                && (survey.is_partial || self.criteria.may_await_asleep || seated.contains(&call.session.player()))
        };
        for call in calls.extract_if(.., may_sit) {
            call.answer(Assignment::LookBack(Arc::clone(&survey)));
        }

        let abandoned = open.iter().filter(|listed| is_abandoned(listed));
        let abandoned: Arc<[MatchId]> = abandoned.map(|listed| listed.target).collect();
        let players: Vec<PlayerId> = calls.iter().map(|call| call.session.player()).collect();
        let mut calls: Vec<Option<QueuedCall>> = calls.into_iter().map(Some).collect();
        let distance = |listed: &ListedMatch| self.hub.member().distance_to_region_of(&listed.node);
        for group in assign(&players, &open, self.criteria.players_max, distance) {
            let group_calls = group.calls.iter().filter_map(|index| calls[*index].take());
            let (group_calls, guard): (Vec<QueuedCall>, _) = (group_calls.collect(), guard.clone());
            let key = match group.destination {
                Destination::Existing(to) => {
                    for call in group_calls {
                        let guard = guard.clone();
                        let is_new = false;
                        call.answer(Assignment::Join { to, is_new, guard });
                    }
                    continue;
                }
                Destination::NewFull => None,
                Destination::NewWithRoom => Some(self.criteria.key.clone()),
            };
            let new_match = NewMatch {
                key,
                abandoned: Arc::clone(&abandoned),
                guard,
            };
            let (hub, criteria) = (Arc::clone(&self.hub), Arc::clone(&self.criteria));
            self.hub
                .context()
                .spawn(hub.create_for_group(criteria, new_match, group_calls));
        }
    }
}

impl Drop for QueueWorker {
    /// Removes the queue after a panic, because requests added to it would wait forever. A worker that ended normally has already removed
    /// its queue, and a new one may exist.
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.hub.quick_queues.lock().remove(&self.criteria.key);
        }
    }
}

/// Whether a player was recently in a match that none of the queried nodes reported, so that it may be on another node.
fn points_elsewhere(survey: &SeatSurvey) -> bool {
    let found: HashSet<_> = survey.seats.iter().map(|seat| (seat.player, seat.target)).collect();
    survey.recent.iter().any(|recent| !found.contains(recent))
}

/// If a new match was refused because another match already has its quick-play key, returns that match.
fn existing(refusal: &Refusal) -> Option<MatchId> {
    refusal.details.get("quick")?.as_str()?.parse().ok()
}

/// Whether the match had no room for the player or has shut them out, so that another one may be tried.
fn has_no_room(refusal: &Refusal) -> bool {
    matches!(
        refusal.code,
        ErrorCode::MatchFull | ErrorCode::MatchClosed | ErrorCode::MatchNotFound
    ) || refusal.code == ErrorCode::RateLimited
        && refusal
            .details
            .get("reason")
            .is_some_and(|reason| reason == INPUT_SLOWED)
}

/// Whether a refusal to create a match concerns only its creator, so that another player may succeed: it is about their parameters, or
/// about how many matches they have created.
fn is_about_the_creator(refusal: &Refusal) -> bool {
    matches!(
        refusal.code,
        ErrorCode::MatchTooMany | ErrorCode::MatchRefused | ErrorCode::BadMessage
    )
}

/// The key of a `match.quick` queue, equal for requests that may share a match. It leaves out the creation parameters, which are also
/// ignored when joining an existing match. All versions of Rookery must compute the same key.
fn key_of(published: &Published, label: &[(String, String)]) -> String {
    hash_of(&published.row.digest.0, label).to_string()
}

/// The marker that records that a seat was found by `match.quick` with this label. It is the same for all versions of the module.
fn via_of(label: &[(String, String)]) -> Via {
    Via::Quick(u64::from_be_bytes(
        *hash_of(&[], label).0.first_chunk().expect("SHA-256 is 32 bytes"),
    ))
}

fn hash_of(version: &[u8], label: &[(String, String)]) -> Digest {
    let mut label = label.to_vec();
    label.sort();
    let mut hash = ring::digest::Context::new(&ring::digest::SHA256);
    let label = serde_json::to_vec(&label).expect("pairs of strings");
    for part in [version, &label] {
        hash.update(&(part.len() as u64).to_be_bytes());
        hash.update(part);
    }
    let digest: [u8; 32] = hash.finish().as_ref().try_into().expect("SHA-256 is 32 bytes");
    Digest(digest)
}
