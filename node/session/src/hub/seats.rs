//! Finds the seats that a player has anywhere in the cluster, for a session that knows of none.
//!
//! Every node is asked, and answers from memory. That misses a match that is parked or whose owner is being replaced. So while any node
//! reports such a gap, the database and the backups list the matches that the player has been in, and the search waits for their next
//! owners. The database also lists the sleeping matches that a player may be returned to. Their seats are read from the database, and only
//! the chosen match is woken.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::StreamExt;
use rookery_boxed::boxed;
use rookery_gossip::Member;
use rookery_hosting::modules::unavailable;
use rookery_protocol::client::Role;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::seats::{FoundSeat, SeatSurvey};
use rookery_protocol::peer::{PeerAnswer, PeerRequest, Standing};
use rookery_protocol::{MatchId, PlayerId};
use rookery_store::{MatchRow, StoreError};

use super::Hub;
use crate::Session;

/// How long other nodes get to report a player's seats. `match.quick` waits equally long for their lists of matches.
const ANSWERED_WITHIN: Duration = Duration::from_secs(1);

/// How long a search for seats waits for a match to get a new owner. A takeover finishes within this time.
const OWNED_WITHIN: Duration = Duration::from_secs(10);
const LOOK_AGAIN: Duration = Duration::from_millis(400);

const PLAYERS_AT_ONCE: usize = 512;
const MATCHES_AT_ONCE: usize = 8;

#[boxed]
impl Hub {
    /// A player's seats, the newest first. With a `module`, only those in its matches.
    ///
    /// # Errors
    /// A database read failed, so the list may be incomplete.
    pub async fn seats_of(&self, player: PlayerId, module: Option<&str>) -> Result<Vec<FoundSeat>, Refusal> {
        self.complete(&self.survey_seats(&|_| true, &[player]).await, player, module)
            .await
    }

    /// Chooses the match to return a player to, as [`Session::way_back`] does, and wakes it if it is asleep. A match that cannot be woken
    /// is skipped, unless the failure is only temporary.
    pub async fn way_back(
        &self,
        seats: &[FoundSeat],
        held: &[MatchId],
        fits: &(dyn Fn(&FoundSeat) -> bool + Sync),
    ) -> Option<MatchId> {
        let mut passed = held.to_vec();
        loop {
            let back = Session::way_back(seats, &passed, fits)?;
            if seats.iter().any(|seat| seat.target == back && seat.is_asleep)
                && let Ok(Some(row)) = self.context().store().read_match(back).await
                && let Err(refusal) = self.matches().wake(row).await
                && refusal.code != ErrorCode::Unavailable
            {
                passed.push(back);
            } else {
                return Some(back);
            }
        }
    }

    /// This node's answer to a cluster-wide search for players' seats: their seats in its matches, and their local sessions' matches.
    pub fn seats_here(&self, players: &[PlayerId]) -> SeatSurvey {
        let mut survey = self.matches().executor().seats_of(players);
        for session in players.iter().flat_map(|player| self.sessions().of_player(*player)) {
            let held = session.held_matches().into_iter();
            survey.recent.extend(held.map(|id| (session.player, id)));
        }
        survey
    }

    /// Asks this node, and those that `is_asked` accepts, for the seats of these players.
    pub(super) async fn survey_seats(
        &self,
        is_asked: &(dyn Fn(&Member) -> bool + Sync),
        players: &[PlayerId],
    ) -> SeatSurvey {
        let mut survey = self.seats_here(players);
        for players in players.chunks(PLAYERS_AT_ONCE) {
            let request = PeerRequest::Seats {
                players: players.to_vec(),
            };
            let members = self.context().cluster().members().borrow().clone();
            let answers = self.parts.peers.ask_those(is_asked, &request, ANSWERED_WITHIN).await;
            let heard = answers
                .iter()
                .map(|(name, _)| name)
                .chain([&self.context().local().name]);
            let heard: BTreeSet<&str> = heard.map(|name| name.as_str()).collect();
            survey.is_partial |= self.member().suspects_failure()
                || members
                    .ready()
                    .any(|member| is_asked(member) && !heard.contains(member.peer.node.as_str()));
            answers.into_iter().for_each(|(_, answer)| add(&mut survey, answer));
        }
        survey
    }

    /// Returns one player's seats from a cluster-wide survey, plus those that the survey may have missed. A failed read is an error,
    /// because treating it as "no seat" would send the player away from their match.
    pub(super) async fn complete(
        &self,
        survey: &SeatSurvey,
        player: PlayerId,
        module: Option<&str>,
    ) -> Result<Vec<FoundSeat>, Refusal> {
        let is_wanted = |of: &str| module.is_none_or(|module| module == of);
        let own = survey
            .seats
            .iter()
            .filter(|seat| seat.player == player && is_wanted(&seat.module));
        let mut seats: Vec<FoundSeat> = own.cloned().collect();
        // Without the store no match gets another owner, or wakes.
        if *self.context().store().up().borrow() {
            let mut rows = self.rows_awaiting(player, module).await?;
            if survey.is_partial {
                rows.extend(
                    self.rows_with(survey, player)
                        .await
                        .map_err(|error| unavailable(&error))?,
                );
            }
            let mut known = BTreeSet::from_iter(seats.iter().map(|seat| seat.target));
            rows.retain(|row| is_wanted(&row.module) && known.insert(row.id));
            seats.extend(self.seats_in(rows, player, OWNED_WITHIN).await?);
        }
        seats.sort_by_key(|seat| Reverse(seat.target));
        seats.dedup_by_key(|seat| seat.target);
        Ok(seats)
    }

    /// The sleeping matches of a module that wait for a player to come back, and those that may have woken since the survey.
    async fn rows_awaiting(&self, player: PlayerId, module: Option<&str>) -> Result<Vec<MatchRow>, Refusal> {
        let Some(module) = module else { return Ok(Vec::new()) };
        let manifest = match self.matches().modules().resolve(module).await {
            Ok(published) if published.manifest.may_await_asleep() => published.manifest,
            Err(refusal) if refusal.code == ErrorCode::Unavailable => return Err(refusal),
            Ok(_) | Err(_) => return Ok(Vec::new()),
        };
        let rows = self
            .context()
            .store()
            .matches_awaiting(player, manifest.name, MATCHES_AT_ONCE as u32)
            .await;
        rows.map_err(|error| unavailable(&error))
    }

    /// The matches in which a player has been, and may still be.
    async fn rows_with(&self, survey: &SeatSurvey, player: PlayerId) -> Result<Vec<MatchRow>, StoreError> {
        let store = self.context().store();
        let mut rows = store.awake_matches_with(player).await?;
        let recent = survey
            .recent
            .iter()
            .filter(|(who, id)| *who == player && rows.iter().all(|row| row.id != *id));
        let recent: Vec<MatchId> = recent.map(|(_, id)| *id).collect();
        if !recent.is_empty() {
            let recent = store.read_matches(&recent).await?.into_values();
            rows.extend(recent.filter(|row| !row.is_sleeping()));
        }
        Ok(rows)
    }

    /// The player's seats in those of these matches that answer in time. A sleeping match whose stored state is damaged is skipped.
    pub(super) async fn seats_in(
        &self,
        rows: Vec<MatchRow>,
        player: PlayerId,
        within: Duration,
    ) -> Result<Vec<FoundSeat>, Refusal> {
        let asking: Vec<_> = rows.into_iter().map(|row| self.seat_in(row, player)).collect();
        let found = futures_util::stream::iter(asking).buffer_unordered(MATCHES_AT_ONCE);
        let found: Vec<_> = found.take_until(tokio::time::sleep(within)).collect().await;
        let known = found.into_iter().filter_map(|seat| match seat {
            Err(refusal) if refusal.code != ErrorCode::Unavailable => None,
            seat => seat.transpose(),
        });
        known.collect()
    }

    /// Finds the player's seat in a match. It asks the owner, waits for the next owner if there will be one, or reads a sleeping match's
    /// stored state. The caller must apply a timeout.
    ///
    /// # Errors
    /// The match's row, or a sleeping match's stored state, cannot be read.
    pub async fn seat_in(&self, mut row: MatchRow, player: PlayerId) -> Result<Option<FoundSeat>, Refusal> {
        let (store, is_member) = (self.context().store(), |node| self.member().is_member(&node));
        while row.status.is_live() {
            let owner = &row.configuration.owner;
            let mut has_none = false;
            if row.is_sleeping() {
                match self.matches().seat_in_sleeper(&row, player).await {
                    Err(refusal) if refusal.code == ErrorCode::Unavailable => {}
                    read => return read,
                }
            } else if row.is_parked() {
                // A parked match that is asked for resumes before the others.
                self.matches()
                    .look_up(row.id, None)
                    .await
                    .map_err(|error| unavailable(&error))?;
            } else if is_member(owner.clone()) {
                // This answer shows that the match runs there, so the next one has it, unless the match leaves in between.
                if let Some(standing) = self.standing_at(&owner.name, row.id, player).await {
                    let request = PeerRequest::Seats { players: vec![player] };
                    let answer = self.parts.peers.ask(&owner.name, &request, ANSWERED_WITHIN).await;
                    if let Ok(PeerAnswer::Seats(survey)) = answer {
                        if let Some(seat) = survey.seats.into_iter().find(|seat| seat.target == row.id) {
                            return Ok(Some(seat));
                        }
                        has_none = standing != Standing::Seated;
                    }
                }
            } else if !row.is_saved() && !row.configuration.backup.clone().is_some_and(is_member) {
                break;
            }
            if !has_none {
                tokio::time::sleep(LOOK_AGAIN).await;
            }
            match store.read_match(row.id).await.map_err(|error| unavailable(&error))? {
                Some(now) if !has_none || now.configuration.epoch != row.configuration.epoch => row = now,
                Some(_) | None => break,
            }
        }
        Ok(None)
    }
}

impl Session {
    /// Chooses the match to which quick play or matchmaking returns a player: the newest that `fits`, preferring a seat that is still held
    /// to one that has lapsed. It skips `held`, the result of [`Session::held_matches`] at the time of the request.
    pub(crate) fn way_back(
        seats: &[FoundSeat],
        held: &[MatchId],
        fits: impl Fn(&FoundSeat) -> bool,
    ) -> Option<MatchId> {
        let open = seats
            .iter()
            .filter(|seat| seat.hold.is_resumable && seat.hold.role == Role::Player && !held.contains(&seat.target));
        Some(
            open.filter(|seat| fits(seat))
                .min_by_key(|seat| seat.hold.is_lapsed)?
                .target,
        )
    }

    /// The matches in which this session has a seat. The client already knows these, so its searches look for another match.
    pub fn held_matches(&self) -> Vec<MatchId> {
        let matches = self.matches();
        matches
            .iter()
            .filter(|(_, joined)| joined.seat.is_some())
            .map(|(id, _)| *id)
            .collect()
    }
}

fn add(survey: &mut SeatSurvey, answer: PeerAnswer) {
    match answer {
        PeerAnswer::Seats(part) => {
            survey.seats.extend(part.seats);
            survey.recent.extend(part.recent);
            survey.is_partial |= part.is_partial;
        }
        _ => survey.is_partial = true,
    }
}
