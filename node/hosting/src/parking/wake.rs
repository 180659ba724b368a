//! Wakes sleeping matches: on the node that `queue` chooses for each, or on this one if that fails.
//!
//! Invariants: a match is loaded before it is claimed, so one that cannot run stays asleep with its state. Concurrent requests on one node
//! to wake a match share one attempt. An upgrade that was ordered comes before any timer or request.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use rookery_base::metrics::SleepOutcome;
use rookery_boxed::boxed;
use rookery_executor::executor::{Origin, WokenRoom};
use rookery_executor::room::SleeperContent;
use rookery_gossip::MemberState;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::players::{Access, PlayerAccess};
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_protocol::trouble::{Occurrence, TroubleKind};
use rookery_protocol::{Digest, MatchId, PlayerId};
use rookery_runtime::matches::part::HostPart;
use rookery_runtime::wasm::{Image, Manifest};
use rookery_store::{MatchKind, MatchRow, Save, SleeperRow, StoreError};
use tokio::sync::watch;

use super::packed::{unpack, unpacked_bytes};
use super::pending_upgrade::{owe_upgrade, settle_upgrade};
use super::queue::{Taker, taker_of};
use super::resume::{claim, may_resume, takeover_of, takers_among};
use super::waking::Woken;
use crate::matches::Matches;
use crate::modules::{Purpose, beside_matches, is_missing, unavailable};
use crate::upgrading::{self, Care};

/// How long another node may take to wake a match, before this one tries.
const WOKEN_THERE_WITHIN: Duration = Duration::from_secs(2);

/// How many times a request tries to wake a match. The match may fall asleep again between its waking and the next read of its row.
const TRIES: u32 = 3;

/// How long the timers and requests of a match wait for its upgrade, whose version may have to be compiled.
pub(crate) const UPGRADED_WITHIN: Duration = Duration::from_secs(10);

/// How many times the upgrade of a woken match is tried. It can fail while the match is getting its backup or the database is down. The
/// pauses grow, and add up to a minute.
const UPGRADE_TRIES: u32 = 35;

/// How many times a request looks up the owner of a match before it gives up.
const ASKS_MAX: u32 = 3;

const AGAIN_AFTER: Duration = Duration::from_millis(100);

/// Why a match is being woken, which sets the priority of the work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    Request,
    /// A timer of the match is due. No request is waiting, so running matches have priority.
    Alarm,
}

/// This node's exclusive claim to wake one match. It reports the result to all who wait, and is released when dropped.
struct Turn {
    matches: Arc<Matches>,
    id: MatchId,
    told: watch::Sender<Option<Woken>>,
}

impl Turn {
    fn tell(&self, woken: Woken) {
        self.told.send_replace(Some(woken));
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.matches.waking.by_id.lock().remove(&self.id);
    }
}

#[boxed]
impl Matches {
    /// Wakes a match if this row says that it sleeps. Returns its row as it is then.
    ///
    /// # Errors
    /// `unavailable`, `module.unsigned`, or `module.invalid` for a match that cannot be woken.
    pub async fn wake(self: &Arc<Self>, mut row: MatchRow) -> Result<MatchRow, Refusal> {
        let (id, store) = (row.id, self.context.store());
        for _ in 0..TRIES {
            if !row.is_sleeping() {
                return Ok(row);
            }
            if !self.wake_elsewhere(id, crate::start_record::home_of(&row)).await? {
                self.wake_here(id).await?;
            }
            let read = store.read_match(id).await.map_err(|error| unavailable(&error))?;
            row = read.ok_or_else(|| Refusal::new(ErrorCode::MatchNotFound, "there is no such match"))?;
        }
        (!row.is_sleeping()).then_some(row).ok_or_else(not_now)
    }

    /// Wakes a match on this node, unless it is awake.
    ///
    /// # Errors
    /// As [`Matches::wake`].
    pub async fn wake_here(self: &Arc<Self>, id: MatchId) -> Result<(), Refusal> {
        self.wake_these(&[id], Cause::Request).await.remove(0)
    }

    /// Asks a sleeping match's assigned node to wake it, unless that is this node. Returns whether another node has woken the match.
    async fn wake_elsewhere(&self, id: MatchId, home: Option<String>) -> Result<bool, Refusal> {
        let (wakers, local) = (wakers(self), &self.context.local().name);
        let region = match home.is_none() && wakers.windows(2).any(|pair| pair[0].region != pair[1].region) {
            true => self
                .context
                .store()
                .read_sleepers(&[id])
                .await
                .map_err(|error| unavailable(&error))?
                .pop(),
            false => None,
        };
        let region = home.or(region.and_then(|sleeper| sleeper.region));
        let Some(node) = taker_of(id, &region, &wakers).filter(|node| *node != local) else {
            return Ok(false);
        };
        let answer = self
            .peers
            .ask_other(node, &PeerRequest::Wake { target: id }, WOKEN_THERE_WITHIN)
            .await;
        match answer {
            Ok(PeerAnswer::Refused(refusal)) if refusal.code == ErrorCode::ModuleInvalid => Err(refusal),
            answer => Ok(matches!(answer, Ok(PeerAnswer::Done))),
        }
    }

    /// Wakes matches in one transaction, in a task of its own: once begun, that must be completed even if the caller stops waiting.
    pub(super) async fn wake_these(self: &Arc<Self>, ids: &[MatchId], cause: Cause) -> Vec<Woken> {
        let mut turns = Vec::new();
        let outcomes = Vec::from_iter(ids.iter().map(|&id| {
            let begin = || {
                let (matches, (told, outcome)) = (Arc::clone(self), watch::channel(None));
                turns.push(Turn { matches, id, told });
                outcome
            };
            self.waking.by_id.lock().entry(id).or_insert_with(begin).clone()
        }));
        if !turns.is_empty() {
            self.context.spawn(wake_batch(Arc::clone(self), turns, cause));
        }
        let outcomes = outcomes.into_iter().map(|mut outcome| async move {
            let woken = outcome
                .wait_for(Option::is_some)
                .await
                .ok()
                .and_then(|woken| woken.clone());
            woken.unwrap_or_else(|| Err(not_now()))
        });
        join_all(Vec::from_iter(outcomes)).await
    }

    /// Sends a request to the owner of a live match, which is woken first. One that falls asleep meanwhile is woken again.
    ///
    /// # Errors
    /// As [`Matches::wake`], or the owner does not answer.
    pub async fn ask_awake(
        self: &Arc<Self>,
        mut row: MatchRow,
        request: &PeerRequest,
        within: Duration,
    ) -> Result<PeerAnswer, Refusal> {
        for _ in 0..ASKS_MAX {
            row = self.wake(row).await?;
            let answer = self.peers.ask(&row.configuration.owner.name, request, within).await?;
            if !matches!(answer, PeerAnswer::NotHere) {
                return Ok(answer);
            }
            // A row names the node that wakes its match a moment before the match runs there.
            tokio::time::sleep(AGAIN_AFTER).await;
            match self.context.store().read_match(row.id).await {
                Ok(Some(now)) if now.status.is_live() && !now.is_parked() => row = now,
                Ok(_) | Err(_) => break,
            }
        }
        Ok(PeerAnswer::NotHere)
    }

    /// Reads the `HostPart` (seats, timers and the like) of a sleeping match, without waking it.
    ///
    /// # Errors
    /// `unavailable`, `internal`.
    pub async fn part_of_sleeper(&self, row: &MatchRow) -> Result<HostPart, Refusal> {
        let stored = read_state(self, row.id, row.configuration.epoch).await?;
        let decode = || {
            let part = match stored.ok_or_else(not_now)? {
                Stored::Packed(packed) => unpack(&packed).map_err(unreadable)?.1,
                Stored::Image { part, .. } => part,
            };
            HostPart::decode(&part).map_err(unreadable)
        };
        tokio::task::spawn_blocking(decode).await.map_err(|_| not_now())?
    }

    /// Checks that a player is below `limits.sleeping_per_player` before they get another match of a module that can sleep.
    ///
    /// # Errors
    /// `match.too_many`, `unavailable`.
    pub async fn check_sleepers(&self, player: PlayerId, manifest: &Manifest) -> Result<(), Refusal> {
        if manifest.sleep_after_ms().is_none() {
            return Ok(());
        }
        let count = self.context.store().count_sleepers_of(player).await;
        let count = count.map_err(|error| unavailable(&error))?;
        if count < self.context.config().limits.sleeping_per_player.into() {
            return Ok(());
        }
        let message =
            format!("the player has {count} sleeping matches (limits.sleeping_per_player): some must end first");
        Err(Refusal::new(ErrorCode::MatchTooMany, message).with("sleeping", count))
    }

    /// Kicks a banned or erased player from this node's matches that keep seats across sessions. Other seats end with their sessions.
    /// The journals of an erased player's matches are replaced.
    pub async fn unseat_barred(&self, change: &PlayerAccess) {
        if matches!(change.access, Access::Erased) {
            self.executor.erase(change.player);
        }
        for seat in self.executor.seats_of(&[change.player]).seats {
            if self
                .executor
                .listing_of(seat.target)
                .is_some_and(|listing| listing.keeps_seats)
            {
                self.kick_if_barred(seat.target, change).await;
            }
        }
    }

    async fn kick_if_barred(&self, id: MatchId, change: &PlayerAccess) {
        if let Some(reason) = self.why_barred(change) {
            self.executor.kick(id, change.player, reason.into()).await;
        }
    }

    fn why_barred(&self, change: &PlayerAccess) -> Option<&'static str> {
        match change.access {
            Access::Erased => Some("erased"),
            Access::Banned { until_ms, .. } => until_ms
                .is_none_or(|until_ms| until_ms > self.context.unix_ms())
                .then_some("banned"),
        }
    }

    /// Schedules a wake-up for the sleeping matches of banned or erased `players`. A match that was just falling asleep missed their kick.
    pub(super) async fn rouse_for_barred(&self, players: &[PlayerId]) -> Result<(), StoreError> {
        for change in self.context.store().barred_among(players).await? {
            if self.why_barred(&change).is_some() {
                self.context.store().rouse_sleepers_of(change.player).await?;
            }
        }
        Ok(())
    }
}

/// The nodes that can wake matches: those that are ready, not full, and run this release or a later one.
pub(super) fn wakers(matches: &Matches) -> Vec<Taker> {
    takers_among(matches, |member| member.state == MemberState::Ready)
}

async fn wake_batch(matches: Arc<Matches>, turns: Vec<Turn>, cause: Cause) {
    let ids = Vec::from_iter(turns.iter().map(|turn| turn.id));
    let read = match may_resume(&matches) {
        true => matches
            .context
            .store()
            .read_sleepers(&ids)
            .await
            .map_err(|error| unavailable(&error)),
        false => Err(not_now()),
    };
    let mut sleepers = match read {
        Ok(sleepers) => BTreeMap::from_iter(sleepers.into_iter().map(|sleeper| (sleeper.row.id, sleeper))),
        Err(refusal) => return turns.iter().for_each(|turn| turn.tell(Err(refusal.clone()))),
    };
    let mut loaded = Vec::new();
    for turn in turns {
        let Some(sleeper) = sleepers.remove(&turn.id) else {
            turn.tell(Ok(()));
            continue;
        };
        let (swap, ours) = takeover_of(&matches, &sleeper.row);
        let loading = async {
            if sleeper.upgrade.is_some() {
                owe_upgrade(&matches, &ours).await?;
            }
            load(&matches, &ours, sleeper.is_in_doubt, cause).await
        };
        match loading.await {
            Ok(Some(players)) => loaded.push((turn, sleeper, swap, players)),
            Ok(None) => turn.tell(Ok(())),
            Err(refusal) => turn.tell(Err(note_failure(&matches, &sleeper, cause, refusal).await)),
        }
    }
    let swaps = Vec::from_iter(loaded.iter().map(|(turn, _, swap, _)| (turn.id, swap)));
    let (mut rows, _marks) = match claim(&matches, &swaps).await {
        Ok(claimed) => claimed,
        Err(error) => return loaded.iter().for_each(|(turn, ..)| turn.tell(Err(unavailable(&error)))),
    };
    for (turn, sleeper, _, players) in loaded {
        let Some(row) = rows.remove(&turn.id) else {
            turn.tell(Ok(()));
            continue;
        };
        let upgrade_within = sleeper.upgrade.map_or(Duration::ZERO, |_| UPGRADED_WITHIN);
        let zone = row.name.as_deref().filter(|_| row.kind == MatchKind::Zone);
        let rules = zone.and_then(|name| matches.world_rules().of(name));
        matches.executor.open_woken(row.id, upgrade_within, rules);
        matches.open_arrived(&row, Vec::new(), None).await;
        matches.context.metrics().count_sleep(SleepOutcome::Woken);
        tracing::debug!(target = %row.id, ?cause, "a match has woken");
        turn.tell(Ok(()));
        matches.context.spawn(catch_up(turn, sleeper.upgrade, players));
    }
    matches.waking.note_change();
}

/// The stored form of a sleeping match: a packed saved state or a memory snapshot.
pub(super) enum Stored {
    Packed(Bytes),
    Image { image: Bytes, part: Bytes },
}

impl Stored {
    /// Decodes the stored match into the guest's saved state or memory snapshot, and the still encoded `HostPart`.
    fn open(self) -> Result<(SleeperContent, Bytes), Refusal> {
        Ok(match self {
            Self::Packed(packed) => {
                let (state, part) = unpack(&packed).map_err(unreadable)?;
                (SleeperContent::State(state), part)
            }
            Self::Image { image, part } => (
                SleeperContent::Image(Box::new(Image::decode(&image).map_err(unreadable)?)),
                part,
            ),
        })
    }
}

/// Reads the state with which a match has fallen asleep under this epoch. None if it has woken since.
pub(super) async fn read_state(matches: &Matches, id: MatchId, epoch: u64) -> Result<Option<Stored>, Refusal> {
    let store = matches.context.store();
    let read = async || {
        store
            .read_sleeper_state(id, epoch)
            .await
            .map_err(|error| unavailable(&error))
    };
    match read().await? {
        None => return Ok(None),
        Some(packed) if !packed.is_empty() => return Ok(Some(Stored::Packed(packed))),
        Some(_) => {}
    }
    match store.read_image(id).await.map_err(|error| unavailable(&error))? {
        Some(stored) if stored.epoch == epoch => Ok(Some(Stored::Image {
            image: stored.image,
            part: stored.part,
        })),
        _ if read().await?.is_some() => Err(unreadable("the database does not have it")),
        _ => Ok(None),
    }
}

/// Loads a sleeping match onto its executor thread, and returns its seated players. `None` if it has woken meanwhile.
async fn load(
    matches: &Arc<Matches>,
    ours: &MatchRow,
    is_in_doubt: bool,
    cause: Cause,
) -> Result<Option<Vec<PlayerId>>, Refusal> {
    let (id, epoch, store) = (ours.id, ours.configuration.epoch - 1, matches.context.store());
    let module = matches.modules.load(ours.digest, Purpose::RunningMatch).await?;
    let Some(stored) = read_state(matches, id, epoch).await? else {
        return Ok(None);
    };
    let bytes = match &stored {
        Stored::Packed(packed) => unpacked_bytes(packed).map_err(unreadable)?,
        Stored::Image { image, .. } => Image::instance_bytes(image),
    };
    let reservation = matches.capacity().reserve_start(matches.executor.owned(), 2 * bytes);
    let mut reservation =
        reservation.ok_or_else(|| Refusal::new(ErrorCode::Unavailable, "no node has room to wake the match"))?;
    let (version, config, context) = (
        module.clone(),
        matches.room_config(ours, &module),
        Arc::clone(&matches.context),
    );
    let work = move || {
        let (content, encoded) = stored.open()?;
        let part = HostPart::decode(&encoded).map_err(unreadable)?;
        let players = Vec::from_iter(part.seats().filter_map(|(_, seated)| seated.player));
        let save = match &content {
            SleeperContent::Image(_) => None,
            SleeperContent::State(state) => Some(Save {
                id,
                epoch,
                incarnation: part.start().incarnation.into(),
                event: part.event_no(),
                saved_by: version.manifest().version.clone(),
                state: state.clone(),
                part: encoded,
            }),
        };
        // Writes that were lost may have used the next numbers of its outputs, commits and mail.
        let incarnation = part.start().incarnation + u32::from(is_in_doubt);
        let room = WokenRoom::new(&version, content, part.resumed(incarnation, context.unix_ms()), config)?;
        Ok::<_, Refusal>((room, players, save, incarnation))
    };
    let (room, players, save, incarnation) = match cause {
        Cause::Alarm => beside_matches("waking", work).await??,
        Cause::Request => {
            let _turn = matches.turns.replay.acquire().await;
            tokio::task::spawn_blocking(work).await.map_err(|_| not_now())??
        }
    };
    reservation.settle();
    // The claim deletes the packed state, and any node must be able to restore the match from then on.
    if let Some(save) = save {
        store.save_matches(&[save]).await.map_err(|error| unavailable(&error))?;
    }
    if is_in_doubt {
        let written = store.reincarnate_sleeper(id, epoch, incarnation.into()).await;
        written.map_err(|error| unavailable(&error))?;
    }
    matches
        .put_on_thread(ours, module, Origin::Woken(Box::new(room)))
        .await?;
    Ok(Some(players))
}

/// Logs and stores why a match did not wake, unless the failure is transient. Returns the error for the caller.
async fn note_failure(matches: &Matches, sleeper: &SleeperRow, cause: Cause, refusal: Refusal) -> Refusal {
    if refusal.code == ErrorCode::Unavailable {
        return refusal;
    }
    let (row, is_lasting) = (&sleeper.row, refusal.code != ErrorCode::ModuleUnsigned);
    let reason = refusal.details.get("reason").and_then(|reason| reason.as_str());
    let why = reason.map_or_else(
        || refusal.message.clone(),
        |reason| format!("{}: {reason}", refusal.message),
    );
    matches.context.metrics().count_sleep(SleepOutcome::NotWoken);
    if sleeper.trouble.is_none() {
        tracing::error!(target = %row.id, name = row.name, why, "a sleeping match cannot be woken");
        let occurrence = Occurrence::new(TroubleKind::SaveFailed, format!("the match cannot be woken: {why}"));
        matches.logs.trouble(row.id, &row.module, &occurrence);
    }
    let counts = is_lasting && cause == Cause::Alarm && !is_missing(&refusal);
    if let Err(error) = matches.context.store().note_wake_failure(row.id, why, counts).await {
        tracing::debug!(target = %row.id, %error, "why a match does not wake is not noted");
    }
    matches.waking.note_change();
    match is_lasting {
        true => Refusal::new(
            ErrorCode::ModuleInvalid,
            "the match sleeps and cannot be woken; its operator sees why",
        ),
        false => refusal,
    }
}

/// Applies what was deferred while a match slept: its upgrade, and its players' bans and erasures. It cannot fall asleep meanwhile.
async fn catch_up(turn: Turn, upgrade: Option<(Digest, bool)>, players: Vec<PlayerId>) {
    let (matches, id) = (&turn.matches, turn.id);
    if let Some(upgrade) = upgrade {
        upgrade_first(matches, id, upgrade).await;
    }
    if !players.is_empty() {
        let barred =
            rookery_cluster::retry::until_answered(|| matches.context.store().barred_among(&players), |_| {}).await;
        for change in barred.unwrap_or_default() {
            matches.kick_if_barred(id, &change).await;
        }
    }
}

/// Upgrades a match that waits for that, and then lets it play.
#[boxed]
pub(crate) async fn upgrade_first(matches: &Arc<Matches>, id: MatchId, upgrade: (Digest, bool)) {
    let (digest, is_forced) = upgrade;
    let mut has_outcome = true;
    for tries in 1..=UPGRADE_TRIES {
        match upgrading::upgrade(Arc::clone(matches), id, digest, Care::of(is_forced)).await {
            PeerAnswer::Refused(refusal) if refusal.code == ErrorCode::Unavailable && tries < UPGRADE_TRIES => {
                tokio::time::sleep(AGAIN_AFTER * tries).await;
                continue;
            }
            PeerAnswer::Refused(refusal) => {
                has_outcome = refusal.code != ErrorCode::Unavailable;
                tracing::warn!(target = %id, %refusal, "a match that has woken keeps its version")
            }
            PeerAnswer::NotHere => {
                has_outcome = false;
                tracing::warn!(target = %id, "a match that has woken has left before its upgrade")
            }
            _ => {}
        }
        break;
    }
    matches.executor.proceed(id);
    if has_outcome {
        settle_upgrade(matches, id).await;
    }
}

fn not_now() -> Refusal {
    Refusal::new(
        ErrorCode::Unavailable,
        "the match sleeps, and no node wakes it now; try again",
    )
}

fn unreadable(why: impl std::fmt::Display) -> Refusal {
    Refusal::new(ErrorCode::Internal, format!("its state cannot be read: {why}"))
}
