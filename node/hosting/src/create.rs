//! Creating a match: writing its row, and choosing its node.
//!
//! The row is written first, with everything that the match starts from: the module's digest, parameters, seed, limits,
//! owner and epoch 1, in status `starting`. Unique indexes on names and on the keys of `match.quick` decide which of
//! several callers creates a match. Then the owner is asked to start it (`PeerRequest::Start`). That request is only a
//! hint: each node also looks for rows of its own that wait to be started (`start`). If the owner does not answer, this
//! node makes itself the owner by a compare-and-swap, and starts the match. The most common kind of match takes a
//! shorter way (`at_once`).

mod at_once;
mod quick_key;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rookery_boxed::boxed;
use rookery_cluster::distance::is_far;
use rookery_cluster::facts::{self, FULL, Headroom, LOAD, Release};
use rookery_cluster::placement::{self, Candidate};
use rookery_gossip::Member;
use rookery_mods::Mod;
use rookery_mods::reach::Grant;
use rookery_protocol::client::Payload;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::mods::match_id;
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_protocol::trouble::Occurrence;
use rookery_protocol::{MatchId, NodeLife, NodeName, PlayerId};
use rookery_runtime::matches::part::Invitee;
use rookery_runtime::wasm::Limits;
use rookery_store::{
    Cas, Configuration, CreateMatchError, Durability, MatchKind, MatchRow, MatchStatus, NewMatch as NewRow, Swap,
};

use super::matches::Matches;
use super::start_record;
use crate::modules::{Published, unavailable};
use crate::{logs, mods};

/// How long another node may take to start a match. On first use this includes compiling the module.
const START_WITHIN: Duration = Duration::from_secs(20);

/// The match that a player wants to create.
#[derive(Debug, Clone)]
pub struct CreateRequest {
    pub module: String,
    pub params: Payload,
    pub private: bool,
    pub name: Option<String>,
    pub quick_key: Option<String>,
    /// The hash of the match's password, if it has one.
    pub password: Option<String>,
}

#[boxed]
impl Matches {
    /// Creates a match for a player, on the less loaded of two random ready nodes of this region.
    ///
    /// # Errors
    /// `module.not_found`, `forbidden`, `bad_message`, `name.taken`, `match.too_many`, `match.refused`,
    /// `module.invalid`, `unavailable`. If the store did not answer, the match may exist all the same. It ends by
    /// itself if nobody joins.
    pub async fn create(self: &Arc<Self>, player: PlayerId, request: CreateRequest) -> Result<MatchId, Refusal> {
        self.create_for(player, request, None).await
    }

    /// Creates a private match whose name is a room code.
    ///
    /// # Errors
    /// As [`Matches::create`].
    pub async fn create_with_code(
        self: &Arc<Self>,
        player: PlayerId,
        request: CreateRequest,
        code: String,
    ) -> Result<MatchId, Refusal> {
        self.create_for(player, request, Some(code)).await
    }

    async fn create_for(
        self: &Arc<Self>,
        player: PlayerId,
        request: CreateRequest,
        code: Option<String>,
    ) -> Result<MatchId, Refusal> {
        let published = self.version_for_new(&request.module).await?;
        let settings = self.context.game_settings();
        let name = published.manifest.name.as_str();
        if settings.created_by_server().contains(name) {
            let message = format!(
                "only the server creates matches of this module, unless the game's settings have \
                 `modules.{name}.create = \"clients\"` (upgrade step \"modules of worlds\")"
            );
            return Err(Refusal::new(ErrorCode::Forbidden, message));
        }
        self.create_published(published, Some(player), request, code).await
    }

    /// Creates a match for an operator, also of a module that only the server may create.
    ///
    /// # Errors
    /// As [`Matches::create`]. If `start` has failed, `details.cause` has the failure's text, which is not for players.
    pub async fn create_for_operator(self: &Arc<Self>, request: CreateRequest) -> Result<MatchId, Refusal> {
        let published = self.version_for_new(&request.module).await?;
        self.create_published(published, None, request, None).await
    }

    async fn create_published(
        self: &Arc<Self>,
        published: Published,
        creator: Option<PlayerId>,
        request: CreateRequest,
        code: Option<String>,
    ) -> Result<MatchId, Refusal> {
        if !published.manifest.has_match() {
            let message = "the module has functions alone, and no match";
            return Err(Refusal::new(ErrorCode::ModuleInvalid, message));
        }
        if let Some(name) = &request.name
            && !is_match_name(name)
        {
            let message = "a name is 1 to 64 of a-z, 0-9, '-' and '_'";
            return Err(Refusal::new(ErrorCode::BadMessage, message));
        }
        let params = request
            .params
            .into_bytes(published.manifest.codec)
            .map_err(|error| Refusal::new(ErrorCode::BadMessage, format!("params: {error}")))?;
        self.check_room()?;
        let mut name = request.name;
        if let Some(of) = self.context.mods().of(&published.manifest.name) {
            name = name.map(|name| of.own_name("create_match", &name));
        }
        if let Some(creator) = creator {
            self.check_sleepers(creator, &published.manifest).await?;
        }
        let mut row = self.with_home(self.new_row(&published, params, creator));
        if let Some(hash) = &request.password {
            row.limits = start_record::locked_limits_text(&row.limits, hash);
        }
        let row = NewRow {
            private: request.private || code.is_some(),
            name: code.or(name),
            quick_key: request.quick_key,
            creator_alive_max: creator.and(row.creator_alive_max),
            ..row
        };
        let match_id = row.id;
        match self.create_row(published, row).await {
            Err(refusal) if creator.is_none() && refusal.code == ErrorCode::ModuleInvalid => {
                Err(self.with_cause(match_id, refusal).await)
            }
            created => created,
        }
    }

    /// Adds the error of the match's failed call to a refusal, as `cause`, if the match's log has it.
    async fn with_cause(&self, match_id: MatchId, refusal: Refusal) -> Refusal {
        let log = logs::read(&self.peers, self.context.store(), match_id, 0).await;
        match log
            .unwrap_or_default()
            .0
            .into_iter()
            .rev()
            .find_map(|line| line.failure)
        {
            Some(failure) => refusal.with("cause", Occurrence::of_failure(&failure).example),
            None => refusal,
        }
    }

    fn new_row(&self, published: &Published, params: Bytes, creator: Option<PlayerId>) -> NewRow {
        let row = NewRow {
            id: match_id(&published.manifest.name, self.context.unix_ms(), rand::random()),
            kind: MatchKind::Match,
            name: None,
            module: published.manifest.name.clone(),
            digest: published.row.digest,
            durability: start_record::stored_durability(published.manifest.durability),
            params,
            seed: rand::random(),
            limits: self.limits_text(start_record::limits(self.context.config())),
            invited: "[]".into(),
            creator,
            private: false,
            owner: creator.and_then(|_| self.place_here()).unwrap_or_else(|| self.place()),
            backup: None,
            quick_key: None,
            creator_alive_max: Some(self.context.config().limits.created_per_player),
            is_running: false,
            is_logged: false,
        };
        self.with_log(match self.context.mods().of(&row.module) {
            Some(of) => self.row_of_mod(&of, row),
            None => row,
        })
    }

    /// Says in a new match's row that it has a write log, unless it is not saved or may get an owner that keeps none.
    fn with_log(&self, row: NewRow) -> NewRow {
        let is_saved = row.kind == MatchKind::Zone || row.durability != Durability::Memory;
        NewRow {
            is_logged: is_saved && self.context.older_node().is_none(),
            ..row
        }
    }

    /// Adapts a new match's row for a mod: applies its limits, and prefers this node as owner, since another may have to compile the mod.
    fn row_of_mod(&self, of: &Mod, row: NewRow) -> NewRow {
        of.note_written(mods::RECORD_BYTES + row.params.len() as u64);
        let (local, mut candidates) = (self.context.local(), self.candidates());
        candidates.retain(|candidate| candidate.has_room && (candidate.node == *local) == of.has_room());
        NewRow {
            durability: if of.has(Grant::Durability) {
                row.durability
            } else {
                Durability::Memory
            },
            limits: self.limits_text(mods::limits(self.context.config(), of)),
            owner: choose(&candidates).unwrap_or(row.owner),
            creator_alive_max: row.creator_alive_max.map(|max| max.min(mods::CREATED_PER_PLAYER)),
            ..row
        }
    }

    /// The limits for a match that is created now, as text for its row. The match keeps them for its whole life, on any node.
    fn limits_text(&self, mut limits: Limits) -> String {
        limits.takes_all_writes &= self.context.older_node().is_none();
        serde_json::to_string(&limits).expect("limits are plain numbers")
    }

    /// Builds the database row for a match that the matchmaker has formed. One of an open queue also seats players who were not sent.
    pub fn formed_row(&self, published: &Published, invited: &[Invitee], is_open: bool) -> NewRow {
        let mut row = self.new_row(published, Bytes::new(), None);
        if is_open {
            row.limits = start_record::with_field(&row.limits, start_record::OPEN, true);
        }
        NewRow {
            invited: serde_json::to_string(invited).expect("names and numbers"),
            creator_alive_max: None,
            ..row
        }
    }

    /// Records the first owner's region in a new match's row as its home. Rebalancing moves the match back there if it had to leave.
    pub fn with_home(&self, mut row: NewRow) -> NewRow {
        if let Some(region) = self.member.region_of(&row.owner.name) {
            row.limits = start_record::with_field(&row.limits, start_record::HOME, region);
        }
        row
    }

    async fn create_row(self: &Arc<Self>, published: Published, row: NewRow) -> Result<MatchId, Refusal> {
        if self.may_run_at_once(&row) {
            return self.create_running(row).await;
        }
        let created = self.context.store().create_match(row.clone()).await;
        let created = created.map_err(not_created)?;
        self.begin_new(published, row, created.epoch, created.created_at_ms)
            .await
    }

    /// Creates a zone's match under its name, on the node that the leader has chosen. The match has no creator. If
    /// several callers do this at once, one succeeds.
    ///
    /// # Errors
    /// `module.not_found`, `bad_message` (parameters that the module does not take), `name.taken`, `match.refused`,
    /// `module.invalid`, `unavailable`.
    pub async fn create_zone(
        self: &Arc<Self>,
        name: String,
        module: &str,
        params: Payload,
        on: NodeLife,
    ) -> Result<MatchId, Refusal> {
        let published = self.version_for_new(module).await?;
        let params = params
            .into_bytes(published.manifest.codec)
            .map_err(|error| Refusal::new(ErrorCode::BadMessage, format!("params: {error}")))?;
        let row = self.new_row(&published, params, None);
        let row = self.with_log(NewRow {
            kind: MatchKind::Zone,
            name: Some(name.clone()),
            owner: on,
            creator_alive_max: None,
            ..row
        });
        match self.create_row(published.clone(), row.clone()).await {
            // It was claimed before the world had this zone.
            Err(refusal) if refusal.code == ErrorCode::NameTaken => match self.context.store().evict_claim(&name).await
            {
                Ok(true) => {
                    tracing::warn!(name, "a match had claimed the name of a zone, and has lost it");
                    self.create_row(published, row).await
                }
                Ok(false) => Err(refusal),
                Err(error) => Err(unavailable(&error)),
            },
            created => created,
        }
    }

    /// Starts a match whose row was just written: on its chosen owner, or on this node if that owner does not answer.
    ///
    /// # Errors
    /// `match.refused`, `module.invalid`, `unavailable`: the row says `failed`, or the match is still to be started.
    pub async fn begin_new(
        self: &Arc<Self>,
        published: Published,
        row: NewRow,
        epoch: u64,
        created_at_ms: u64,
    ) -> Result<MatchId, Refusal> {
        let (match_id, owner) = (row.id, row.owner.clone());
        if owner == *self.context.local() {
            let row = start_record::row_of(row, epoch, created_at_ms);
            self.start(row, Some(published)).await?;
            return Ok(match_id);
        }
        let answer = self
            .peers
            .ask(&owner.name, &PeerRequest::Start { target: match_id }, START_WITHIN)
            .await;
        match answer {
            Ok(PeerAnswer::Done) => Ok(match_id),
            Ok(PeerAnswer::Refused(refusal)) => Err(refusal),
            // The owner is dead, does not answer or lacks the version: this node takes the match over, unless it has started after all.
            Ok(_) | Err(_) => Box::pin(self.start_elsewhere(match_id, &owner)).await,
        }
    }

    /// The chosen owner did not answer: starts the match here, if the row still allows it.
    async fn start_elsewhere(self: &Arc<Self>, match_id: MatchId, chosen: &NodeLife) -> Result<MatchId, Refusal> {
        let read = self
            .context
            .store()
            .read_match(match_id)
            .await
            .map_err(|error| unavailable(&error))?;
        let Some(row) = read else {
            return Err(Refusal::new(ErrorCode::Unavailable, "the match was not started"));
        };
        let is_alone = row.configuration.owner == *chosen && row.configuration.backup.is_none();
        match row.status {
            // It would be lost with that node.
            MatchStatus::Running if is_alone && row.is_replicated() && !row.is_saved() => {
                let message = "the match's node does not answer, and the match has no backup yet";
                return Err(Refusal::new(ErrorCode::Unavailable, message));
            }
            MatchStatus::Running => return Ok(match_id),
            MatchStatus::Ended | MatchStatus::Failed | MatchStatus::Lost => {
                return Err(Refusal::new(ErrorCode::MatchClosed, "the match is over"));
            }
            MatchStatus::Starting => {}
        }
        if row.configuration.owner != *chosen {
            return Ok(match_id);
        }
        let from = row.configuration.clone();
        let to = Configuration {
            epoch: from.epoch + 1,
            owner: self.context.local().clone(),
            backup: None,
        };
        let swap = Swap {
            id: match_id,
            from,
            to: to.clone(),
            new_incarnation: false,
        };
        match self
            .context
            .store()
            .swap_owner(&swap)
            .await
            .map_err(|error| unavailable(&error))?
        {
            Cas::Done => {
                self.start(
                    MatchRow {
                        configuration: to,
                        ..row
                    },
                    None,
                )
                .await?;
                Ok(match_id)
            }
            Cas::Superseded(_) => Ok(match_id),
        }
    }

    /// Checks that at least one node has capacity for a new match.
    ///
    /// # Errors
    /// `unavailable`, with what to do about it.
    pub fn check_room(&self) -> Result<(), Refusal> {
        let candidates = self.candidates();
        if candidates.is_empty() || candidates.iter().any(|candidate| candidate.has_room) {
            return Ok(());
        }
        let message = "every node has as many matches as it takes: add nodes or memory, or raise vm.max_map_count or limits.matches";
        Err(Refusal::new(ErrorCode::Unavailable, message))
    }

    /// Chooses this node for a new match if it has a high latency to the database and is less than half loaded. On another node, the
    /// creator would wait three round trips longer.
    fn place_here(&self) -> Option<NodeLife> {
        let local = is_far(self.context.store().distance()).then(|| self.context.local())?;
        let own = self
            .candidates_where(|member| member.peer.node.as_str() == local.name.as_str())
            .pop()?;
        (own.has_room && own.pressure == 0).then_some(own.node)
    }

    /// Chooses a node for a new match: the less loaded of two random ready nodes, from this node's region if one there has capacity.
    pub(crate) fn place(&self) -> NodeLife {
        self.place_in(self.member.region().as_slice())
    }

    /// Chooses a node for a new match: the less loaded of two random ready nodes. They come from the first of `regions` that has capacity,
    /// or else from the whole cluster. Returns this node if it knows no other.
    pub fn place_in(&self, regions: &[&str]) -> NodeLife {
        let near = regions.iter().find_map(|region| self.place_within(region, |_| true));
        near.or_else(|| choose(&self.candidates()))
            .unwrap_or_else(|| self.context.local().clone())
    }

    /// Chooses the destination for a match that leaves its owner. It prefers the same region if that has capacity, and within it the
    /// match's backup, then a node that has compiled the module.
    pub(super) fn place_moving(&self, row: &MatchRow, backup: Option<NodeName>) -> Option<NodeName> {
        let from = &row.configuration.owner.name;
        let is_able = |name: &NodeName| name != from && self.may_own(name, row);
        let is_warm = |name: &NodeName| {
            let has_module =
                |member: Member| facts::has_module(&member, &row.digest) && !member.facts.contains_key(FULL);
            is_able(name) && self.member.find(name).is_some_and(has_module)
        };
        let near = self.member.region_of(from).and_then(|region| {
            self.place_within(&region, |name| Some(name) == backup.as_ref())
                .or_else(|| self.place_within(&region, is_warm))
                .or_else(|| self.place_within(&region, is_able))
        });
        near.map(|node| node.name)
            .or(backup)
            .or_else(|| self.place_among(is_warm))
            .or_else(|| self.place_among(is_able))
    }

    /// Whether a node can continue this match. One of the previous release restores only zones from their write logs.
    pub(super) fn may_own(&self, node: &NodeName, row: &MatchRow) -> bool {
        let is_older = |name| {
            self.member
                .find(name)
                .is_some_and(|member| Release::of(&member) < Release::CURRENT)
        };
        row.kind == MatchKind::Zone
            || !row.is_replicated()
            || !is_older(node)
            || !row.is_logged && is_older(&row.configuration.owner.name)
    }

    fn place_among(&self, fits: impl Fn(&NodeName) -> bool) -> Option<NodeName> {
        let mut candidates = self.candidates();
        candidates.retain(|candidate| fits(&candidate.node.name));
        choose(&candidates).map(|node| node.name)
    }

    /// Chooses among the nodes of a region that have room.
    fn place_within(&self, region: &str, fits: impl Fn(&NodeName) -> bool) -> Option<NodeLife> {
        let mut candidates = self.candidates_where(|member| facts::region_of(member) == Some(region));
        candidates.retain(|candidate| candidate.has_room && fits(&candidate.node.name));
        choose(&candidates)
    }

    fn candidates(&self) -> Vec<Candidate> {
        self.candidates_where(|_| true)
    }

    fn candidates_where(&self, fits: impl Fn(&Member) -> bool) -> Vec<Candidate> {
        let members = self.context.cluster().members().borrow().clone();
        let candidates = members.ready().filter(|member| fits(member)).filter_map(|member| {
            let name: NodeName = member.peer.node.as_str().parse().ok()?;
            let (load, has_room) = if name == self.context.local().name {
                let owned = self.executor().owned();
                (owned, self.capacity().has_room(owned))
            } else {
                let load = member.facts.get(LOAD).and_then(|load| load.parse().ok());
                (load.unwrap_or(0), !member.facts.contains_key(FULL))
            };
            Some(Candidate {
                node: NodeLife {
                    name,
                    generation: member.peer.generation,
                },
                load,
                pressure: Headroom::of(member).pressure,
                has_room,
            })
        });
        candidates.collect()
    }
}

fn choose(candidates: &[Candidate]) -> Option<NodeLife> {
    let chosen = placement::choose(candidates, (rand::random(), rand::random()));
    chosen.map(|candidate| candidate.node.clone())
}

fn not_created(error: CreateMatchError) -> Refusal {
    match error {
        CreateMatchError::NameTaken { existing } => {
            Refusal::new(ErrorCode::NameTaken, "a live match has this name").with("match", existing.to_string())
        }
        CreateMatchError::QuickTaken { existing } => {
            Refusal::new(ErrorCode::NameTaken, "the match exists").with("quick", existing.to_string())
        }
        CreateMatchError::TooMany { alive } => Refusal::new(
            ErrorCode::MatchTooMany,
            "the player has created as many live matches as allowed",
        )
        .with("alive", alive),
        CreateMatchError::Store(error) => unavailable(&error),
    }
}

/// Whether a client may give a match this name. Names with `/` belong to worlds.
fn is_match_name(name: &str) -> bool {
    let allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '-' | '_');
    (1..=64).contains(&name.len()) && name.chars().all(allowed)
}
