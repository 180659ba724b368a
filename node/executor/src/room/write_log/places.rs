//! Tracks the places of a zone's players, and decides which to claim, take over and free. A place is the database row that says which zone
//! of a world holds a player.
//!
//! Pure. Nothing here is part of the match's state: each owner starts with the places of all players whom the match holds, and frees the
//! rest. Invariants: a newcomer is seated only once the zone has their place. A place is freed only when the match no longer holds its
//! player, and the writes up to their leaving are done.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::client::Role;
use rookery_protocol::peer::MailMessage;
use rookery_protocol::{MatchId, NodeLife, PlayerId};
use rookery_runtime::matches::effect::Effect;
use rookery_runtime::matches::part::HostPart;
use rookery_store::{PlaceChanges, Title};

use crate::room::lifecycle::is_commit;

/// How long a zone keeps its claim on a joining player before it frees the claim unused. The gateway repeats the join at once.
const CLAIM_KEPT_MS: u64 = 5_000;

/// How often a zone tries to claim a seated player whom the database assigns to another zone, before it removes them. The other zone may
/// have been restored too, and may still free the player.
const TRIES: u32 = 4;
const TRY_AGAIN_MS: u64 = 1_000;

/// The most joins and transfers that wait for the claim on one player. Further ones are retried by their senders.
const WAITERS_MAX: usize = 4;

/// A join or an incoming transfer that waits until the zone has claimed its player in the database.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::room) enum Waiter {
    Join {
        gateway: NodeLife,
        stream: u64,
        req: u64,
    },
    /// A transfer from outside the world.
    Mail {
        from: NodeLife,
        message: Box<MailMessage>,
    },
}

/// Whether the zone has claimed a player in the database, which it must do before seating them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::room) enum Claimed {
    Yes,
    No,
    NotYet,
}

#[derive(Debug, PartialEq)]
enum Stage {
    Wanted,
    Writing,
    Got { until_ms: u64 },
}

#[derive(Debug)]
struct Claim {
    title: Title,
    stage: Stage,
    waiters: Vec<Waiter>,
}

#[derive(Debug)]
struct Gone {
    /// The number of the event at which the player left.
    event: u64,
    /// Whether the player's place (the row that names their zone) should be freed at once, because somebody may be waiting for it. After a
    /// transfer, the next zone has usually taken it already.
    is_urgent: bool,
}

#[derive(Debug, Default)]
pub(in crate::room) struct Places {
    claims: BTreeMap<PlayerId, Claim>,
    /// Players seated without a prior claim, whose arrival is not yet written to the database. `arriving` has those being written.
    arrived: BTreeMap<PlayerId, Title>,
    arriving: BTreeSet<PlayerId>,
    /// Seated players whom the database assigns to another zone, each with the number of failed claims and the time of the next try.
    contested: BTreeMap<PlayerId, (u32, Option<u64>)>,
    gone: BTreeMap<PlayerId, Gone>,
    /// If set, once the writes up to this event are done, the zone frees the players that the database assigns to it but it no longer has.
    sweep_after: Option<u64>,
    /// The joins and transfers whose claim the database has answered, each with whether the claim succeeded.
    answered: Vec<(Waiter, bool)>,
}

impl Places {
    /// Schedules a rewrite of all rows that assign players to this zone. `is_certain` is false for a match that was restored from a state
    /// older than what it had sent, since it may still seat players who have moved on.
    pub(in crate::room) fn renew(&mut self, part: &HostPart, is_certain: bool) {
        let have_all_left = part.have_all_left();
        let seated = part
            .seats()
            .filter(|(_, seated)| has_place(part, seated.role) && !have_all_left);
        // A transfer that has no number has not left, and neither has one that waits for its player's `leave`.
        let numbered = BTreeSet::from_iter(part.posted().values().map(|posted| posted.effect));
        let unnumbered = part.outbox().iter().filter(|(id, _)| !numbered.contains(id));
        let unsent = unnumbered
            .filter_map(|(_, effect)| effect.traveller())
            .map(|traveller| traveller.player);
        let returning = part.pending().filter_map(|event| Some(event.joiner()?.0));
        let others = BTreeSet::from_iter(part.leavers().chain(part.travellers()));
        let title = if is_certain {
            Title::Certain
        } else {
            Title::SentBy(None)
        };
        let players = seated.filter_map(|(_, seated)| seated.player);
        let players = players.chain(part.leavers()).chain(unsent).chain(returning);
        self.arrived.extend(players.map(|player| (player, title)));
        others.into_iter().for_each(|player| self.left(player, part, true));
        self.sweep_after = Some(part.event_no());
    }

    /// Claims a player for this zone in the database, unless that is done or in progress. `waiter` is answered once the database replies.
    pub(in crate::room) fn claim(&mut self, player: PlayerId, title: Title, waiter: Waiter) -> Claimed {
        let claim = self.claims.entry(player).or_insert(Claim {
            title,
            stage: Stage::Wanted,
            waiters: Vec::new(),
        });
        match claim.stage {
            _ if claim.title != title => Claimed::No,
            Stage::Got { .. } => Claimed::Yes,
            Stage::Wanted | Stage::Writing => {
                if claim.waiters.len() < WAITERS_MAX && !claim.waiters.contains(&waiter) {
                    claim.waiters.push(waiter);
                }
                Claimed::NotYet
            }
        }
    }

    /// Consumes the claim on a player who was offered to the match logic. If they got no seat, the claim is freed in the database.
    pub(in crate::room) fn use_claim(&mut self, player: PlayerId, part: &HostPart) {
        self.claims.remove(&player);
        if part.seat_of(player).is_none() {
            self.left(player, part, true);
        }
    }

    /// Records that a player was seated without a prior claim: they came from another zone of the world, or the claim was waived.
    pub(in crate::room) fn arrive(&mut self, player: PlayerId, from: Option<MatchId>, part: &HostPart) {
        let Some(role) = part
            .seat_of(player)
            .and_then(|seat| part.seat(seat))
            .map(|seated| seated.role)
        else {
            return;
        };
        if has_place(part, role) {
            let is_certain = part.is_consistent() && from.is_some();
            (self.arrived).insert(
                player,
                if is_certain {
                    Title::Certain
                } else {
                    Title::SentBy(from)
                },
            );
        }
    }

    pub(in crate::room) fn left(&mut self, player: PlayerId, part: &HostPart, is_urgent: bool) {
        let event = part.event_no();
        self.gone.insert(player, Gone { event, is_urgent });
        self.contested.remove(&player);
    }

    /// Whether the player has no seat here, but the database still assigns them to this zone. If so, freeing that row becomes urgent.
    pub(in crate::room) fn is_leaving(&mut self, player: PlayerId, part: &HostPart) -> bool {
        let gone = self.gone.get_mut(&player).filter(|_| part.seat_of(player).is_none());
        gone.map(|gone| gone.is_urgent = true).is_some()
    }

    /// Whether the player has a seat here, but the database assigns them to another zone.
    pub(in crate::room) fn is_contested(&self, player: PlayerId) -> bool {
        self.contested.contains_key(&player)
    }

    /// Whether the database may not have recorded this player's arrival in the zone yet.
    pub(in crate::room) fn is_arriving(&self, player: PlayerId) -> bool {
        self.arrived.contains_key(&player) || self.arriving.contains(&player)
    }

    pub(super) fn has_unwritten_arrivals(&self) -> bool {
        !self.arrived.is_empty()
    }

    pub(super) fn is_writing_arrivals(&self) -> bool {
        !self.arriving.is_empty()
    }

    fn may_sweep(&self, part: &HostPart) -> bool {
        self.sweep_after.is_some_and(|event| !has_writes(part, event))
    }

    /// The players whose claims go into the next write. Claims wait until the zone's stale rows have been swept, because a row may still
    /// name this zone for a seat that is long gone.
    fn wanted_claims(&self) -> impl Iterator<Item = PlayerId> {
        let wanted = self.claims.iter().filter(|(_, claim)| claim.stage == Stage::Wanted);
        wanted.filter(|_| self.sweep_after.is_none()).map(|(player, _)| *player)
    }

    /// The departed players whose places (the rows that name their zone) may be freed. One write never both takes and frees a place, since
    /// a retry of it would take the place from the next zone.
    fn free<'a>(&'a self, part: &'a HostPart) -> impl Iterator<Item = (&'a PlayerId, &'a Gone)> {
        self.gone.iter().filter(move |(player, gone)| {
            let is_wanted = self.claims.contains_key(player) || self.arrived.contains_key(player);
            !is_wanted && !held_by(part, **player) && !has_writes(part, gone.event)
        })
    }

    /// Whether a change to the rows that assign players to this zone should be written at once, because somebody is waiting for it.
    pub(super) fn is_urgent(&self, part: &HostPart) -> bool {
        self.has_unwritten_arrivals()
            || self.wanted_claims().next().is_some()
            || self.may_sweep(part)
            || self.gone.values().any(|gone| gone.is_urgent) && self.free(part).any(|(_, gone)| gone.is_urgent)
    }

    pub(in crate::room) fn is_settled(&self, part: &HostPart) -> bool {
        self.claims.is_empty() && self.contested.is_empty() && self.answered.is_empty() && !self.has_changes(part)
    }

    pub(super) fn has_changes(&self, part: &HostPart) -> bool {
        self.is_urgent(part) || self.free(part).next().is_some()
    }

    /// Takes the pending changes to the rows that assign players to this zone, for the next write.
    pub(super) fn cut(&mut self, part: &HostPart) -> PlaceChanges {
        let freed = Vec::from_iter(self.free(part).map(|(player, _)| *player));
        self.gone
            .retain(|player, _| freed.binary_search(player).is_err() && !is_seated(part, *player));
        let mut wanted = std::mem::take(&mut self.arrived);
        self.arriving = wanted.keys().copied().collect();
        for player in Vec::from_iter(self.wanted_claims().filter(|player| !wanted.contains_key(player))) {
            if let Some(claim) = self.claims.get_mut(&player) {
                claim.stage = Stage::Writing;
                wanted.insert(player, claim.title);
            }
        }
        let kept = self.may_sweep(part).then(|| {
            self.sweep_after = None;
            let seated = part.seats().filter_map(|(_, seated)| seated.player);
            let seated = seated.filter(|player| is_seated(part, *player));
            let got = self.claims.iter().filter(|(_, claim)| claim.stage != Stage::Wanted);
            let others = self.gone.keys().chain(got.map(|(player, _)| player));
            seated.chain(others.copied()).collect()
        });
        PlaceChanges {
            wanted: wanted.into_iter().collect(),
            freed,
            kept,
        }
    }

    /// Records that the database has written `changes`. `lost` lists the players that the zone failed to claim.
    pub(super) fn written(&mut self, now_ms: u64, changes: &PlaceChanges, lost: &[PlayerId]) {
        for (player, _) in &changes.wanted {
            let is_got = !lost.contains(player);
            if !self.arriving.remove(player) {
                let Some(claim) = self.claims.get_mut(player) else {
                    continue;
                };
                self.answered
                    .extend(claim.waiters.drain(..).map(|waiter| (waiter, is_got)));
                let until_ms = now_ms + CLAIM_KEPT_MS;
                claim.stage = Stage::Got { until_ms };
                if !is_got {
                    self.claims.remove(player);
                }
            } else if is_got || self.gone.contains_key(player) {
                self.contested.remove(player);
            } else {
                let tries = self.contested.get(player).map_or(1, |(tries, _)| tries + 1);
                let pause_ms = if tries < TRIES { TRY_AGAIN_MS } else { 0 };
                self.contested.insert(*player, (tries, Some(now_ms + pause_ms)));
            }
        }
    }

    pub(in crate::room) fn take_answered(&mut self) -> Vec<(Waiter, bool)> {
        std::mem::take(&mut self.answered)
    }

    pub(in crate::room) fn due_ms(&self) -> Option<u64> {
        let expiries = self.claims.values().filter_map(|claim| match claim.stage {
            Stage::Got { until_ms } => Some(until_ms),
            Stage::Wanted | Stage::Writing => None,
        });
        let tries = self.contested.values().filter_map(|(_, due_ms)| *due_ms);
        expiries
            .chain(tries)
            .chain((!self.answered.is_empty()).then_some(0))
            .min()
    }

    /// Frees claims that expired unused, and retries those for seated players whom another zone holds. Returns the players to unseat.
    pub(in crate::room) fn wake(&mut self, now_ms: u64, part: &HostPart) -> Vec<PlayerId> {
        let is_over = |claim: &Claim| matches!(claim.stage, Stage::Got { until_ms } if now_ms >= until_ms);
        for player in Vec::from_iter(
            self.claims
                .iter()
                .filter(|(_, claim)| is_over(claim))
                .map(|(player, _)| *player),
        ) {
            self.use_claim(player, part);
        }
        let mut removed = Vec::new();
        for (player, (tries, due_ms)) in &mut self.contested {
            match due_ms.take_if(|due_ms| now_ms >= *due_ms) {
                Some(_) if *tries < TRIES => drop(self.arrived.insert(*player, Title::SentBy(None))),
                Some(_) => removed.push(*player),
                None => {}
            }
        }
        removed
    }
}

/// Whether a seat with this role needs the row that assigns its player to this zone. Spectators whom an earlier release has seated may have none.
fn has_place(part: &HostPart, role: Role) -> bool {
    role == Role::Player || part.is_consistent()
}

fn is_seated(part: &HostPart, player: PlayerId) -> bool {
    part.seat_of(player).is_some() && !part.have_all_left()
}

fn held_by(part: &HostPart, player: PlayerId) -> bool {
    is_seated(part, player) || part.leavers().chain(part.travellers()).any(|held| held == player)
}

/// Whether any storage write or commit caused by the events up to `event` is still unanswered.
fn has_writes(part: &HostPart, event: u64) -> bool {
    let mut earlier = part.outbox().iter().take_while(|(id, _)| id.event <= event);
    earlier.any(|(_, effect)| matches!(effect, Effect::StorageWrite { .. }) || is_commit(effect))
}

/// Whether `effect`, caused by `event`, is a transfer that must wait for its player's `leave`, or for the zone's earlier writes.
pub(in crate::room) fn waits_for_writes(part: &HostPart, event: u64, effect: &Effect) -> bool {
    let Effect::Transfer { seat, player, .. } = effect else {
        return false;
    };
    part.seat(*seat).is_some() || part.leavers().any(|leaver| leaver == *player) || has_writes(part, event)
}
