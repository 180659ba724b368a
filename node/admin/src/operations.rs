//! Carries out operators' requests for the whole cluster, on whichever node they arrive: asks the node concerned, or the store.

mod insight;
mod left;
mod orders;
mod parked;
mod recorded;
mod silent;
mod sleeping;
mod state;
mod trouble;
mod views;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::Bytes;
use rookery_backend::Backend;
use rookery_certificates::Certificates;
use rookery_cluster::channels::MODULES_GROUP;
use rookery_cluster::clocks::Clocks;
use rookery_cluster::context::NodeContext;
use rookery_cluster::draining::DEADLINE_MAX;
use rookery_cluster::leader::Leader;
use rookery_cluster::member::{LocalMember, life_of};
use rookery_cluster::peers::{Gathered, Peers};
use rookery_cluster::settings::{self, Difference};
use rookery_config::Service;
use rookery_gossip::{JoinPeerError, MemberState};
use rookery_hosting::matches::Matches;
use rookery_hosting::modules::{Publication, unavailable};
use rookery_hosting::recordings;
use rookery_hosting::upgrading::Care;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::insight::MatchProfile;
use rookery_protocol::peer::{self, MoveCause, PeerAnswer, PeerRequest};
use rookery_protocol::{Digest, MatchId, NodeName, PlayerId};
use rookery_releases::Deployer;
use rookery_runtime::wasm::Manifest;
use rookery_services::content::Item;
use rookery_services::dispatch::Services;
use rookery_services::matchmaker::view::QueuesView;
use rookery_services::social::Social;
use rookery_services::worlds::view::WorldsView;
use rookery_session::hub::Hub;
use rookery_store::{ContentWrite, MatchRow, RecordQuery, RecordRow};

use self::views::{
    in_ms, record_view, refused_view, saved_view, source_view, suspicion_view, view_of_peer, view_of_row,
};
use crate::audit::Audit;
use crate::balance::task::Balancer;
use crate::ops::Operations;
use crate::ops::content::PutContent;
use crate::ops::insight::{LogPage, TroubleView};
use crate::ops::state::{StateRequest, StateView};
use crate::ops::view::{
    ClusterView, ContentCollection, ContentEntry, ContentPage, ContentPageRequest, ContentSummary, DrainOrdered,
    DrainRequest, KickRequest, LocalView, MatchPage, MatchView, ModuleView, ModulesView, MoveRequest, Moved, NodeView,
    PageRequest, Published, Rebalanced, RecordPage, RecordRequest, RecordView, UpgradeRequest, Upgraded,
};
use crate::ops::view::{CreateMatchRequest, CreatedMatch, DifferingView, RollbackRequest, RolledBack, SignalRequest};
use crate::ops::view::{SleepRequest, UpgradeSleepingRequest, UpgradingSleeping};
use crate::players::Players;
use crate::timeline::Timelines;
use crate::tokens::Tokens;

/// The timeout of a request to the node concerned.
const ASK_TIMEOUT: Duration = Duration::from_secs(3);

/// How long the view of the cluster waits for a node that does not answer. The view is mostly used when something is
/// wrong, and it shows what the mesh knows of such a node anyway. Suspected and dead nodes are not asked at all.
const VIEW_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a request to view a match that has just ended waits for the match's record to be written.
const END_WRITTEN_WITHIN: Duration = Duration::from_secs(1);

/// The parts of the node that operators' requests need.
pub struct OperatorParts {
    pub context: Arc<NodeContext>,
    pub member: Arc<LocalMember>,
    pub peers: Peers,
    pub leader: Arc<Leader>,
    pub clocks: Arc<Clocks>,
    pub matches: Arc<Matches>,
    pub hub: Arc<Hub>,
    pub services: Arc<Services>,
    pub balancer: Arc<Balancer>,
    pub players: Arc<Players>,
    pub deployer: Arc<Deployer>,
    /// The node's ACME certificates, if it has any.
    pub certificates: Option<Arc<Certificates>>,
}

/// Carries out operators' requests.
pub struct Operator {
    parts: OperatorParts,
    timelines: Timelines,
    tokens: Arc<Tokens>,
    audit: Arc<Audit>,
    missed: left::MissedCount,
}

impl Operator {
    pub fn new(parts: OperatorParts) -> Self {
        let replays = Arc::clone(parts.services.watching.replays());
        let timelines = Timelines::new(Arc::clone(&parts.matches), parts.context.store().clone(), replays);
        let (context, store) = (&parts.context, parts.context.store());
        let tokens = Tokens::new(store.clone(), Some(Arc::clone(context.mods())));
        let audit = Audit::new(store.clone(), context.shared_metrics(), context.local().name.as_str());
        Self {
            parts,
            timelines,
            tokens,
            audit,
            missed: Default::default(),
        }
    }

    /// Spawns the tasks that read the named tokens and write the audit log.
    pub fn spawn_upkeep(&self) {
        let context = &self.parts.context;
        context.spawn(Arc::clone(&self.tokens).run());
        context.spawn(Arc::clone(&self.audit).run(context.config().ops.audit_for));
    }

    async fn row(&self, target: &str) -> Result<MatchRow, Refusal> {
        let row = self
            .parts
            .context
            .store()
            .get_match(target)
            .await
            .map_err(|error| unavailable(&error))?;
        row.ok_or_else(|| Refusal::new(ErrorCode::MatchNotFound, format!("there is no match {target}")))
    }

    /// Builds the view of an ended match from its database row and its recorded players.
    async fn view_of_record(&self, row: MatchRow) -> Result<MatchView, Refusal> {
        let players = self.parts.context.store().players_of(&[row.id]).await;
        let players = players.map_err(|error| unavailable(&error))?.remove(&row.id);
        let mut record = record_view(RecordRow {
            row: row.clone(),
            players: players.unwrap_or_default(),
        });
        let saved = self.parts.context.store().read_save(row.id).await;
        let saved = saved.map_err(|error| unavailable(&error))?;
        let (failures, trouble) = self.logged_trouble(row.id).await?;
        record.failure = failures.last().filter(|failure| !failure.undone).cloned();
        record.recorded = self.recordings_of(&[row.id]).await?.remove(&row.id);
        Ok(MatchView {
            failures,
            trouble,
            recorded: record.recorded.clone(),
            record: Some(record),
            saved: saved.map(saved_view),
            ..self.with_version(view_of_row(row)).await
        })
    }

    /// Notifies every node that the versions of a module have changed. A node that misses the message uses the older
    /// digest for two more seconds.
    fn announce(&self, module: &str) {
        let _ = self
            .parts
            .context
            .cluster()
            .broadcast(MODULES_GROUP, &Bytes::from(module.to_owned()));
        self.parts.services.worlds.published();
    }

    /// Sends a request to the owner of a live match.
    async fn order(&self, target: &str, order: impl FnOnce(MatchId) -> PeerRequest) -> Result<(), Refusal> {
        let row = self.resumed_row(target).await?;
        let order = order(row.id);
        if row.is_parked() {
            return self.order_parked(&row, &order).await;
        }
        if !row.status.is_live() {
            return Err(Refusal::new(ErrorCode::MatchClosed, "the match is over").with("status", row.status.as_str()));
        }
        let answer = match self.parts.matches.ask_awake(row.clone(), &order, ASK_TIMEOUT).await {
            Err(refusal) if row.is_sleeping() && refusal.code != ErrorCode::Unavailable => {
                return match order {
                    PeerRequest::End { .. } => self.order_parked(&row, &order).await,
                    _ => Err(self.with_trouble(row.id, refusal).await),
                };
            }
            answer => answer?,
        };
        match answer {
            PeerAnswer::Done => Ok(()),
            PeerAnswer::Refused(refusal) => Err(refusal),
            _ => Err(Refusal::new(
                ErrorCode::Unavailable,
                "the match is not with its owner now; try again",
            )),
        }
    }
}

/// Parses the cursor of a page of records: the end time and id of the last one.
pub fn read_record_cursor(cursor: &str) -> Option<(u64, MatchId)> {
    let (ended_at, id) = cursor.split_once('.')?;
    // PostgreSQL's numbers are signed, so a larger one cannot be from a cursor of ours.
    let ended_at = ended_at.parse().ok().filter(|at| *at <= i64::MAX as u64)?;
    Some((ended_at, id.parse().ok()?))
}

impl Operations for Operator {
    fn store(&self) -> Result<&rookery_store::Store, Refusal> {
        Ok(self.parts.context.store())
    }

    fn timelines(&self) -> Result<&Timelines, Refusal> {
        Ok(&self.timelines)
    }

    fn tokens(&self) -> Option<&Arc<Tokens>> {
        Some(&self.tokens)
    }

    fn audit(&self) -> Option<&Arc<Audit>> {
        Some(&self.audit)
    }

    fn players(&self) -> Result<&Players, Refusal> {
        Ok(&self.parts.players)
    }

    fn ready(&self) -> Result<Option<String>, String> {
        match self.parts.member.why_not_ready() {
            Some(why) => Err(why),
            None => Ok(self.parts.member.impairment()),
        }
    }

    async fn cluster(&self) -> Result<ClusterView, Refusal> {
        let mut summaries: BTreeMap<NodeName, peer::NodeSummary> = BTreeMap::new();
        let mut note = |name: NodeName, answer: PeerAnswer| {
            if let PeerAnswer::Summary(summary) = answer {
                summaries.insert(name, summary);
            }
        };
        note(
            self.parts.context.local().name.clone(),
            self.parts.peers.ask_here(PeerRequest::Summary).await,
        );
        let asked = async {
            let began = std::time::Instant::now();
            let gathered = self.parts.peers.gather(&PeerRequest::Summary, VIEW_TIMEOUT).await;
            for (name, answer) in &gathered.answers {
                if let PeerAnswer::Summary(peer::NodeSummary {
                    unix_ms: Some(unix_ms), ..
                }) = answer
                {
                    self.parts.clocks.overhear(name, *unix_ms, began.elapsed());
                }
            }
            gathered
        };
        let report = tokio::time::timeout(VIEW_TIMEOUT, self.parts.context.cluster().report());
        let of_store = async {
            tokio::join!(
                self.silent_nodes(),
                self.resting(),
                self.not_upgraded(),
                self.offline_worlds()
            )
        };
        let (Gathered { answers, unanswered }, report, (silent, resting, not_upgraded, offline_worlds)) =
            tokio::join!(asked, report, of_store);
        for (name, answer) in answers {
            note(name, answer);
        }
        let report = report.ok().flatten();
        let members = self.parts.context.cluster().members().borrow().clone();
        let nodes = members
            .iter()
            .map(|member| {
                let name = member.peer.node.as_str();
                let summary = name.parse::<NodeName>().ok().and_then(|name| summaries.get(&name));
                let fact = |key: &str| member.facts.get(key).cloned().unwrap_or_default();
                let reported = report.as_ref().and_then(|report| {
                    let mut members = report.members.iter();
                    members.find(|reported| reported.peer.life() == member.peer.life())
                });
                let stop = member.facts.get(rookery_cluster::facts::STOP);
                let stop = stop.map(|fact| crate::ops::view::StopView::of_fact(fact));
                if name == self.parts.context.local().name.as_str() && stop.as_ref().is_some_and(|stop| stop.done) {
                    self.parts.member.draining().set_reader(false);
                }
                NodeView {
                    stop,
                    name: name.into(),
                    generation: member.peer.generation,
                    state: member.state.as_str().into(),
                    version: summary.map_or_else(
                        || fact(rookery_cluster::facts::VERSION),
                        |summary| summary.version.clone(),
                    ),
                    client: fact("ep"),
                    peer: member.peer.addr.clone(),
                    sessions: summary.map_or(0, |summary| summary.sessions),
                    players: summary.map_or(0, |summary| summary.players),
                    matches: summary.map_or(0, |summary| summary.matches),
                    without_backup: summary
                        .and_then(|summary| summary.without_backup)
                        .filter(|count| *count > 0),
                    unsaved: summary.map(|summary| summary.unsaved.clone()).unwrap_or_default(),
                    waiting: summary.map(|summary| summary.waiting.clone()).unwrap_or_default(),
                    awaiting_room: summary
                        .and_then(|summary| summary.awaiting_room)
                        .filter(|count| *count > 0),
                    backups_overseas: summary.and_then(|summary| summary.backups_overseas),
                    ends_overdue: summary.and_then(|summary| summary.ends_overdue),
                    store_rtt_ms: rookery_cluster::facts::store_distance_of(member).map(in_ms),
                    others_lack: summary.and_then(|summary| summary.others_lack.clone()),
                    outdated: rookery_cluster::facts::outdated_on(member).map(str::to_owned).collect(),
                    zone: member.facts.get(rookery_cluster::facts::ZONE).cloned(),
                    region: rookery_cluster::facts::region_of(member).map(str::to_owned),
                    rtt_ms: member.rtt.map(|rtt| rtt.as_secs_f64() * 1_000.0),
                    clock_ahead_ms: name
                        .parse::<NodeName>()
                        .ok()
                        .and_then(|name| self.parts.clocks.ahead_ms(&name)),
                    why: summary.and_then(|summary| summary.why.clone()),
                    answered: summary.is_some(),
                    wire: member.mesh_version,
                    since_ms: reported.map(|reported| in_ms(reported.since)),
                    heard_ms: reported.and_then(|reported| reported.last_heard).map(in_ms),
                    reachable: reported.is_some_and(|reported| reported.reachable),
                    keys: reported.map_or(0, |reported| reported.keys as u64),
                    suspicion: reported
                        .and_then(|reported| reported.suspicion.as_ref())
                        .map(suspicion_view),
                }
            })
            .collect();
        let local = report.as_ref().map(|report| LocalView {
            name: self.parts.context.local().name.to_string(),
            health: report.own.health,
            isolated: report.own.isolated,
            keys: report.own.own_keys as u64,
            keys_soft: report.own.keys_soft as u64,
            keys_hard: report.own.keys_hard as u64,
            cluster_keys: report.own.cluster_keys as u64,
        });
        Ok(ClusterView {
            cluster: self.parts.context.config().cluster.name.clone(),
            leader: self.parts.leader.name().map(|name| name.to_string()),
            sessions: summaries.values().map(|summary| summary.sessions).sum(),
            players: summaries.values().map(|summary| summary.players_counted).sum(),
            nodes,
            resting,
            unresumed: self.parts.matches.unresumed(),
            without_store: silent.is_none() || not_upgraded.is_none() || offline_worlds.is_none(),
            not_upgraded: not_upgraded.unwrap_or_default(),
            offline_worlds: offline_worlds.unwrap_or_default(),
            unanswered,
            local,
            silent: silent.unwrap_or_default(),
            release: self.parts.deployer.releases().active(),
            certificates: self
                .parts
                .certificates
                .as_deref()
                .map(Certificates::views)
                .unwrap_or_default(),
            lost_writes: self
                .parts
                .context
                .store()
                .losses_within(Duration::from_secs(3 * 86_400)),
            differing: settings::differences(&self.parts.context)
                .into_iter()
                .map(|Difference { key, nodes }| DifferingView { key, nodes })
                .collect(),
            sources: self
                .parts
                .context
                .cluster()
                .discovery_status()
                .into_iter()
                .map(source_view)
                .collect(),
            refused: self
                .parts
                .context
                .cluster()
                .refused_peers()
                .into_iter()
                .map(refused_view)
                .collect(),
        })
    }

    async fn matches(&self, page: PageRequest) -> Result<MatchPage, Refusal> {
        let after: Option<MatchId> = match page.cursor {
            None => None,
            Some(cursor) => {
                let wrong = |_| Refusal::new(ErrorCode::BadMessage, "cursor: not one of ours");
                Some(cursor.parse().map_err(wrong)?)
            }
        };
        let limit = page.limit.unwrap_or(100);
        let (mut matches, mut unanswered) = (Vec::<MatchView>::new(), Vec::<String>::new());
        let mut of_store: Vec<Option<Vec<MatchView>>> = Vec::new();
        if page
            .sleeping
            .is_none_or(|which| which == crate::ops::view::Sleeping::None)
        {
            let request = PeerRequest::Views {
                after,
                limit,
                module: page.module.clone(),
            };
            let mut answers = vec![self.parts.peers.ask_here(request.clone()).await];
            let gathered = self.parts.peers.gather(&request, ASK_TIMEOUT).await;
            answers.extend(gathered.answers.into_iter().map(|(_, answer)| answer));
            unanswered = gathered.unanswered;
            for answer in answers {
                if let PeerAnswer::Views(views) = answer {
                    matches.extend(views.into_iter().map(view_of_peer));
                }
            }
            let (of_mute, parked) = tokio::join!(
                self.unanswered_matches(&unanswered, after, limit),
                self.parked_matches(after, limit)
            );
            unanswered.extend(of_mute.iter().flatten().map(|view| view.owner.clone()));
            unanswered.sort();
            unanswered.dedup();
            of_store.extend([of_mute, parked]);
        }
        of_store.push(self.sleeping_matches(after, limit, page.sleeping).await?);
        let without_store = of_store.iter().any(Option::is_none);
        matches.extend(of_store.into_iter().flatten().flatten());
        matches.sort_by_key(|view| view.id);
        matches.dedup_by_key(|view| view.id);
        matches.truncate(limit as usize);
        let cursor = (matches.len() == limit as usize)
            .then(|| matches.last().map(|last| last.id.to_string()))
            .flatten();
        // Those from the store come unfiltered.
        matches.retain(|view| page.module.as_ref().is_none_or(|module| *module == view.module));
        self.name_versions(&mut matches).await;
        self.name_recordings(&mut matches).await;
        Ok(MatchPage {
            matches,
            cursor,
            unanswered,
            without_store,
        })
    }

    async fn match_view(&self, target: &str) -> Result<MatchView, Refusal> {
        let mut row = self.row(target).await?;
        if row.is_sleeping() {
            if let Some(view) = self.sleeper_view(&row).await? {
                return Ok(view);
            }
            row = self.row(target).await?;
        }
        if row.is_parked() {
            return Ok(MatchView {
                unresumed: self.parts.matches.why_unresumed(row.id),
                ..self.with_version(view_of_row(row)).await
            });
        }
        if row.status.is_live() {
            let request = PeerRequest::View { target: row.id };
            if let Ok(PeerAnswer::View(view)) = self
                .parts
                .peers
                .ask(&row.configuration.owner.name, &request, ASK_TIMEOUT)
                .await
            {
                // Only the row has the outcome of a match that is over, and it is about to be written.
                let until = Instant::now() + END_WRITTEN_WITHIN;
                while ["ended", "failed"].contains(&&*view.status) && row.status.is_live() && Instant::now() < until {
                    tokio::time::sleep(END_WRITTEN_WITHIN / 50).await;
                    row = self.row(&row.id.to_string()).await?;
                }
                return match row.status.is_live() {
                    true => Ok(MatchView {
                        trouble: self.with_stored_trouble(row.id, view.trouble.clone()).await,
                        ..self.with_version(view_of_peer(*view)).await
                    }),
                    false => self.view_of_record(row).await,
                };
            }
            // The match may have ended meanwhile.
            let row = self.row(target).await?;
            if row.is_sleeping()
                && let Some(view) = self.sleeper_view(&row).await?
            {
                return Ok(view);
            }
            let waits =
                row.status.is_live() && !row.is_sleeping() && !self.parts.member.is_member(&row.configuration.owner);
            return Ok(MatchView {
                waits: waits.then(|| "owner".into()),
                ..self.with_version(view_of_row(row)).await
            });
        }
        self.view_of_record(row).await
    }

    async fn recording(&self, target: &str) -> Result<Bytes, Refusal> {
        let row = self.woken_row(target).await?;
        recordings::fetch(&self.parts.matches, &row).await
    }

    async fn log(&self, target: &str, after_us: u64) -> Result<LogPage, Refusal> {
        self.log_page(target, after_us).await
    }

    async fn trouble(&self) -> TroubleView {
        self.trouble_view().await
    }

    async fn profile(&self, target: &str, time: Duration) -> Result<MatchProfile, Refusal> {
        self.sample(target, time).await
    }

    async fn state(&self, target: &str, request: StateRequest) -> Result<StateView, Refusal> {
        self.state_view(target, request).await
    }

    async fn schema(&self, reference: &str) -> Result<serde_json::Value, Refusal> {
        self.module_schema(reference).await
    }

    async fn input_schema(&self, reference: &str) -> Result<serde_json::Value, Refusal> {
        self.module_inputs(reference).await
    }

    async fn records(&self, request: RecordRequest) -> Result<RecordPage, Refusal> {
        self.parts.context.check_service(Service::Records)?;
        let wrong = |what: &str| Refusal::new(ErrorCode::BadMessage, what);
        let player = match request.player.filter(|player| !player.is_empty()) {
            None => None,
            Some(player) => Some(player.parse().map_err(|_| wrong("player: not a player id"))?),
        };
        let module = request.module.filter(|module| !module.is_empty());
        if let Some(module) = &module {
            rookery_services::keys::check_part(module)?;
        }
        let before = match request.cursor {
            None => None,
            Some(cursor) => Some(read_record_cursor(&cursor).ok_or_else(|| wrong("cursor: not one of ours"))?),
        };
        let limit = request.limit.unwrap_or(100);
        let query = RecordQuery {
            player,
            module,
            before,
            limit,
        };
        let records = match request.recorded {
            Some(true) => self.parts.context.store().list_recorded(&query).await,
            Some(false) | None => self.parts.context.store().list_records(&query).await,
        };
        let mut records: Vec<RecordView> = records
            .map_err(|error| unavailable(&error))?
            .into_iter()
            .map(record_view)
            .collect();
        let failed = records.iter().filter(|record| record.status == "failed");
        let failed: Vec<MatchId> = failed.map(|record| record.id).collect();
        let failures = self.parts.context.store().last_failures(&failed).await;
        let mut failures = failures.map_err(|error| unavailable(&error))?;
        let ids: Vec<MatchId> = records.iter().map(|record| record.id).collect();
        let mut recorded = self.recordings_of(&ids).await?;
        for record in &mut records {
            record.recorded = recorded.remove(&record.id);
            record.failure = failures.remove(&record.id).filter(|failure| !failure.undone);
        }
        let last = records.last().filter(|_| records.len() == limit as usize);
        Ok(RecordPage {
            cursor: last.map(|last| format!("{}.{}", last.ended_at, last.id)),
            records,
        })
    }

    async fn end_match(&self, target: &str) -> Result<(), Refusal> {
        let row = self.row(target).await?;
        if self.parts.matches.is_stranded(&row).await? {
            return self.order_parked(&row, &PeerRequest::End { target: row.id }).await;
        }
        self.order(target, |target| PeerRequest::End { target }).await
    }

    async fn kick(&self, target: &str, request: KickRequest) -> Result<(), Refusal> {
        let player: PlayerId = request
            .player
            .parse()
            .map_err(|_| Refusal::new(ErrorCode::BadMessage, "player: not a player id"))?;
        let reason = if request.reason.is_empty() {
            "operator".to_owned()
        } else {
            request.reason
        };
        self.order(target, |target| PeerRequest::Kick { target, player, reason })
            .await
    }

    async fn queues(&self) -> Result<QueuesView, Refusal> {
        self.parts.services.matchmaker.view().await
    }

    async fn move_match(&self, target: &str, request: MoveRequest) -> Result<Moved, Refusal> {
        let to = request.to.as_deref().map(node_name).transpose()?;
        let id = self.row(target).await?.id;
        let owner = self.parts.matches.move_match(id, to, MoveCause::Operator).await?;
        Ok(Moved {
            id,
            owner: owner.to_string(),
        })
    }

    async fn upgrade_match(&self, target: &str, request: UpgradeRequest) -> Result<Upgraded, Refusal> {
        let row = self.row(target).await?;
        let is_stranded = self.parts.matches.is_stranded(&row).await?;
        let row = if is_stranded {
            row
        } else {
            self.woken_row(target).await?
        };
        let modules = self.parts.matches.modules();
        let published = match &request.to {
            None => modules.resolve_newest(&row.module).await?,
            Some(wanted) => modules.resolve_version(&row.module, wanted).await?,
        };
        let to = published.row.digest;
        let care = Care::of(request.force);
        if is_stranded {
            self.parts.matches.upgrade_stranded(&row, to, care).await?;
            self.announce(&row.module);
        } else {
            self.parts.matches.upgrade_match(&row, to, care).await?;
        }
        let (owner, view) = (&row.configuration.owner.name, PeerRequest::View { target: row.id });
        let last = match is_stranded {
            true => None,
            false => match self.parts.peers.ask(owner, &view, ASK_TIMEOUT).await {
                Ok(PeerAnswer::View(view)) => view.upgrade.filter(|last| (last.from, last.to) == (row.digest, to)),
                Ok(_) | Err(_) => None,
            },
        };
        Ok(Upgraded {
            id: row.id,
            module: row.module,
            version: published.row.version,
            digest: to,
            from: row.digest,
            warnings: last.map(|last| last.warnings).unwrap_or_default(),
        })
    }

    async fn sleep_match(&self, target: &str, request: SleepRequest) -> Result<(), Refusal> {
        self.put_to_sleep(target, request).await
    }

    async fn wake_match(&self, target: &str) -> Result<(), Refusal> {
        self.live_row(target).await?;
        self.woken_row(target).await.map(drop)
    }

    async fn upgrade_sleeping(&self, request: UpgradeSleepingRequest) -> Result<UpgradingSleeping, Refusal> {
        self.order_upgrade(request).await
    }

    async fn create_match(&self, request: CreateMatchRequest) -> Result<CreatedMatch, Refusal> {
        self.create(request).await
    }

    async fn signal(&self, target: &str, request: SignalRequest) -> Result<(), Refusal> {
        self.send_signal(target, request).await
    }

    async fn roll_back_module(&self, name: &str, request: RollbackRequest) -> Result<RolledBack, Refusal> {
        self.roll_back(name, request).await
    }

    async fn rebalance(&self) -> Result<Rebalanced, Refusal> {
        self.parts.balancer.round().await
    }

    fn deployer(&self) -> Result<&Deployer, Refusal> {
        Ok(&self.parts.deployer)
    }

    fn uncertified_domains(&self) -> Vec<String> {
        let views = self
            .parts
            .certificates
            .as_deref()
            .map(Certificates::views)
            .unwrap_or_default();
        let lacking = views
            .into_iter()
            .filter(|view| view.expired || view.expires_at.is_none());
        lacking.flat_map(|view| view.domains).collect()
    }

    fn social(&self) -> Result<&Social, Refusal> {
        Ok(&self.parts.services.social)
    }

    async fn forget_node(&self, name: &str) -> Result<(), Refusal> {
        self.forget(&node_name(name)?).await
    }

    async fn modules(&self) -> Result<ModulesView, Refusal> {
        let asked = self.parts.peers.gather(&PeerRequest::Compiled, VIEW_TIMEOUT);
        let (Gathered { answers, unanswered }, listed) = tokio::join!(asked, self.parts.matches.modules().list());
        let modules = listed?;
        let live = self.parts.context.store().module_matches().await;
        let live = live.map_err(|error| unavailable(&error))?;
        let mut compiled: BTreeMap<Digest, Vec<String>> = BTreeMap::new();
        let here = PeerAnswer::Compiled(self.parts.matches.modules().compiled_digests());
        for (node, answer) in answers
            .into_iter()
            .chain([(self.parts.context.local().name.clone(), here)])
        {
            if let PeerAnswer::Compiled(digests) = answer {
                for digest in digests {
                    compiled.entry(digest).or_default().push(node.to_string());
                }
            }
        }
        compiled.values_mut().for_each(|nodes| nodes.sort());
        let modules = modules
            .into_iter()
            .filter_map(|row| {
                let manifest: Manifest = serde_json::from_str(&row.manifest).ok()?;
                let trusted = self.parts.matches.modules().trust(&row);
                let key_named = || row.signatures.iter().find_map(|signature| signature.key_id.clone());
                Some(ModuleView {
                    signed_by: match trusted {
                        Ok(Some(key)) => Some(key.to_string()),
                        Ok(None) => key_named(),
                        Err(_) => None,
                    },
                    signatures: row.signatures.len() as u64,
                    refused: trusted.err().map(|why| why.to_string()),
                    name: row.name,
                    version: row.version,
                    digest: row.digest,
                    newest: row.is_head,
                    codec: manifest.codec,
                    durability: manifest.durability.as_str().into(),
                    tick_hz: manifest.tick_hz,
                    max_players: manifest.max_players,
                    published_at: row.published_at_ms,
                    bytes: row.bytes,
                    matches: live.get(&row.digest).copied().unwrap_or_default(),
                    compiled: compiled.remove(&row.digest).unwrap_or_default(),
                })
            })
            .collect();
        Ok(ModulesView { modules, unanswered })
    }

    fn backend(&self) -> Result<&Arc<Backend>, Refusal> {
        Ok(&self.parts.services.backend)
    }

    async fn publish(&self, publication: Publication) -> Result<Published, Refusal> {
        let module = self.parts.matches.modules().publish(publication).await?;
        let manifest = module.manifest();
        self.announce(&manifest.name);
        tracing::info!(module = manifest.name, digest = %module.digest(), "module published");
        let lacking = self.parts.matches.spread(&module).await;
        Ok(Published {
            name: manifest.name.clone(),
            version: manifest.version.clone(),
            digest: module.digest(),
            warning: module
                .without_backup()
                .into_iter()
                .map(str::to_owned)
                .chain(lacking)
                .reduce(|all, next| format!("{all}; {next}")),
        })
    }

    async fn remove_module(&self, reference: &str) -> Result<(), Refusal> {
        self.unless_recorded(reference).await?;
        self.force_module_removal(reference).await
    }

    async fn force_module_removal(&self, reference: &str) -> Result<(), Refusal> {
        let name = self.parts.matches.modules().remove(reference).await?;
        self.announce(&name);
        tracing::info!(module = reference, "module removed");
        Ok(())
    }

    async fn worlds(&self) -> Result<WorldsView, Refusal> {
        self.parts.context.check_service(Service::Worlds)?;
        self.parts.services.worlds.view().await
    }

    fn cut_data_links(&self) -> Result<(), Refusal> {
        if !self.parts.context.config().ops.faults {
            return Err(Refusal::new(ErrorCode::Forbidden, "ops.faults is not set on this node"));
        }
        self.parts.context.cluster().cut_data_links();
        Ok(())
    }

    fn content(&self) -> Result<ContentSummary, Refusal> {
        self.parts.services.content.read(|copy| {
            let collections = copy.collections().map(|(name, size)| ContentCollection {
                collection: name.into(),
                values: size.items,
                bytes: size.bytes,
            });
            ContentSummary {
                version: copy.version(),
                values: copy.size().items,
                bytes: copy.size().bytes,
                collections: collections.collect(),
            }
        })
    }

    fn content_list(&self, collection: &str, page: ContentPageRequest) -> Result<ContentPage, Refusal> {
        self.parts.context.check_service(Service::Content)?;
        rookery_services::keys::check_collection(collection)?;
        let limit = page.limit.unwrap_or(100) as usize;
        let prefix = page.prefix.unwrap_or_default();
        let values: Vec<ContentEntry> = self.parts.services.content.read(|copy| {
            let found = copy.scan(collection, &prefix, page.cursor.as_deref()).take(limit);
            let entry = |(key, item): (&str, &Item)| ContentEntry {
                key: key.into(),
                version: item.version,
                content_type: item.content_type.to_string(),
                bytes: item.value.len() as u64,
                updated_at: item.updated_at_ms,
            };
            found.map(entry).collect()
        })?;
        let cursor = (values.len() == limit)
            .then(|| values.last().map(|last| last.key.clone()))
            .flatten();
        Ok(ContentPage {
            collection: collection.into(),
            values,
            cursor,
        })
    }

    fn content_get(&self, collection: &str, key: &str) -> Result<Item, Refusal> {
        self.parts.context.check_service(Service::Content)?;
        rookery_services::keys::check(collection, key)?;
        let item = self.parts.services.content.get(collection, key)?;
        item.ok_or_else(|| Refusal::new(ErrorCode::StorageNotFound, "there is no such value"))
    }

    async fn content_put(&self, collection: &str, key: &str, put: PutContent) -> Result<u64, Refusal> {
        self.parts.context.check_service(Service::Content)?;
        rookery_services::keys::check(collection, key)?;
        let value_max = self.parts.context.config().content.value.as_usize();
        if put.value.len() > value_max {
            let message = format!("a value of content is at most {value_max} bytes (content.value)");
            return Err(Refusal::new(ErrorCode::TooLarge, message).with("limit", value_max));
        }
        let write = ContentWrite {
            collection: collection.into(),
            key: key.into(),
            value: Some((put.content_type, put.value)),
            expect: put.expect,
            bytes_max: self.parts.context.config().content.total.bytes(),
        };
        self.parts.services.content.write(&write).await
    }

    async fn content_delete(&self, collection: &str, key: &str, expect: Option<u64>) -> Result<u64, Refusal> {
        self.parts.context.check_service(Service::Content)?;
        rookery_services::keys::check(collection, key)?;
        let write = ContentWrite {
            collection: collection.into(),
            key: key.into(),
            value: None,
            expect,
            bytes_max: u64::MAX,
        };
        self.parts.services.content.write(&write).await
    }

    async fn drain(&self, name: &str, request: DrainRequest) -> Result<DrainOrdered, Refusal> {
        let OperatorParts {
            context, member, peers, ..
        } = &self.parts;
        let local = context.local();
        let unknown = || {
            Refusal::new(
                ErrorCode::NodeNotFound,
                format!("no node of the cluster is called {name}"),
            )
        };
        let life = if name == "*" || name == local.name.as_str() {
            local.clone()
        } else {
            let node: NodeName = name.parse().map_err(|_| unknown())?;
            let member = member.find(&node);
            let is_there = |member: &rookery_gossip::Member| match member.state {
                MemberState::Joining | MemberState::Ready | MemberState::Draining | MemberState::Suspect => true,
                MemberState::Leaving | MemberState::Dead => false,
            };
            let member = member.filter(is_there).ok_or_else(unknown)?;
            life_of(&member.peer).ok_or_else(unknown)?
        };
        if request.waits && life == *local {
            member.draining().set_reader(true);
        }
        let default_ms = context.config().drain.deadline.as_millis() as u64;
        let longest_ms = DEADLINE_MAX.as_millis() as u64;
        let deadline_ms = request.deadline_ms.unwrap_or(default_ms).min(longest_ms);
        match peers
            .ask(&life.name, &PeerRequest::Drain { deadline_ms }, ASK_TIMEOUT)
            .await?
        {
            PeerAnswer::Done => Ok(DrainOrdered {
                node: life.name.to_string(),
                generation: life.generation,
                deadline_ms,
                told_by: local.name.to_string(),
            }),
            PeerAnswer::Refused(refusal) => Err(refusal),
            _ => Err(Refusal::new(
                ErrorCode::Unavailable,
                format!("node {name} does not know the order"),
            )),
        }
    }

    async fn join_peer(&self, peer: &str) -> Result<(), Refusal> {
        let peer = rookery_config::host_port::normalize(peer);
        let joined = self.parts.context.cluster().join_peer(&peer).await;
        joined.map(|_| ()).map_err(|error| {
            let code = match error {
                JoinPeerError::Malformed { .. } => ErrorCode::BadMessage,
                JoinPeerError::Unresolved { .. } | JoinPeerError::NoAnswer { .. } | JoinPeerError::Closed => {
                    ErrorCode::Unavailable
                }
            };
            Refusal::new(code, error.to_string())
        })
    }
}

fn node_name(name: &str) -> Result<NodeName, Refusal> {
    name.parse()
        .map_err(|_| Refusal::new(ErrorCode::NodeNotFound, format!("no node is called {name}")))
}
