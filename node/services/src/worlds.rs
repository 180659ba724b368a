//! Worlds: configured sets of zones that should always run, and how players enter them. A zone is a match of kind `zone` with the name
//! `<world>/<zone>`. A client that knows that name, or the match's id, may join it. Every request for a new seat goes through `entry`.
//!
//! Every node answers for all worlds in the game's settings, from the zones' database rows and the answers of their owners (`overview`). An
//! answer is at most [`CACHED_FOR`] old. The leader places missing zones and moves zones between nodes (`placement`, `task`). `overview`
//! and `placement` do no IO. The leader uses its own settings, so all nodes should have the same. A change of the settings never ends a
//! zone.
//!
//! Not here: the zones of a dead node, which continue elsewhere from their
//! saved state like every stored match; and transfers of players between zones.

mod entry;
pub mod overview;
pub mod placement;
mod region;
mod task;
pub mod view;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rookery_backend::Backend;
use rookery_base::share::{Lane, in_lane};
use rookery_boxed::boxed;
use rookery_cluster::channels::MODULES_GROUP;
use rookery_cluster::context::NodeContext;
use rookery_cluster::leader::Leader;
use rookery_cluster::member::node_id;
use rookery_cluster::peers::Peers;
use rookery_config::GameSettings;
use rookery_gossip::MemberState;
use rookery_hosting::matches::Matches;
use rookery_hosting::modules::unavailable;
use rookery_protocol::client::{ServerMessage, WorldMessage, WorldRequest, WorldState, ZoneState};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{PeerAnswer, PeerRequest, ZoneHere, ZonesHere};
use rookery_protocol::{MatchId, NodeLife, NodeName};
use rookery_session::Session;
use rookery_store::ZoneRow;
use tokio::sync::Notify;

use self::overview::ZoneStatus;
use self::overview::{OwnerReport, WorldOverview};
use self::view::{WorldView, WorldsView, ZoneView};

/// How long the state of the worlds is cached.
const CACHED_FOR: Duration = Duration::from_secs(1);

/// How long an owner may take to answer how many players are in its zones. After that they count as 0.
const ASK_WITHIN: Duration = Duration::from_secs(1);

/// The pause after which a client should try again to enter a world that is not online.
const RETRY_MS: u64 = 1_000;

/// How long after a change to the worlds' settings an entering player waits for missing zones to start, instead of being refused.
const PLACED_WITHIN: Duration = Duration::from_secs(5);
const LOOK_AGAIN_AFTER: Duration = Duration::from_millis(100);

/// The most zones about which another node may ask in one request.
const ASKED_MAX: usize = 4_096;

/// What only the leader knows about zones: which are moving, and which fail to start. Empty on other nodes.
#[derive(Debug, Clone, Default)]
struct LeaderReport {
    moving: BTreeSet<String>,
    /// Zones that do not start, each with the reason.
    failures: BTreeMap<String, String>,
}

/// The state of all worlds at a time.
struct Snapshot {
    at: Instant,
    settings: Arc<GameSettings>,
    worlds: Arc<Vec<WorldOverview>>,
}

/// The current game settings, and when their worlds last changed while this node was running.
#[derive(Clone)]
struct Wanted {
    settings: Arc<GameSettings>,
    changed_at: Option<Instant>,
}

/// The worlds of the game's settings.
pub struct Worlds {
    context: Arc<NodeContext>,
    peers: Peers,
    matches: Arc<Matches>,
    leader: Arc<Leader>,
    wanted: Mutex<Wanted>,
    /// The cached state of all worlds. One caller at a time refreshes it, and the others wait for the result.
    snapshot: tokio::sync::Mutex<Option<Snapshot>>,
    report: Mutex<LeaderReport>,
    /// Notified to make the leader check the zones at once, for example after a module was published.
    wake: Notify,
}

#[boxed]
impl Worlds {
    pub fn start(context: &Arc<NodeContext>, peers: &Peers, matches: &Arc<Matches>, leader: &Arc<Leader>) -> Arc<Self> {
        let worlds = Arc::new(Self {
            context: Arc::clone(context),
            peers: peers.clone(),
            matches: Arc::clone(matches),
            leader: Arc::clone(leader),
            wanted: Mutex::new(Wanted {
                settings: context.game_settings(),
                changed_at: None,
            }),
            snapshot: tokio::sync::Mutex::new(None),
            report: Mutex::default(),
            wake: Notify::new(),
        });
        context.spawn(task::run(Arc::clone(&worlds)));
        worlds
    }

    /// Serves a request of a session. Returns the answer, or none if it was sent already.
    ///
    /// # Errors
    /// The refusal that the client gets.
    pub(crate) async fn request(
        self: Arc<Self>,
        backend: Arc<Backend>,
        session: Arc<Session>,
        id: Option<i64>,
        request: WorldRequest,
    ) -> Result<Option<ServerMessage>, Refusal> {
        match request {
            WorldRequest::List => {
                let worlds = self.overview(CACHED_FOR).await?.iter().map(world_state).collect();
                Ok(Some(ServerMessage::World(WorldMessage::Listed { worlds })))
            }
            WorldRequest::Enter { world, zone, ctx } => {
                self.enter(&backend, (session, id), (&world, zone.as_deref()), ctx)
                    .await?;
                Ok(None)
            }
        }
    }

    /// Checks that a world may be entered, re-reading its state if the cached one says no. It waits for zones that a game release has just
    /// added. If they do not start, the rest of a world defined by a game release stays open, since people are playing there.
    async fn open(&self, world: &str) -> Result<(), Refusal> {
        let is_of_release = !self.context.config().worlds.by_name.contains_key(world);
        let mut age = CACHED_FOR;
        loop {
            let is_placing = self.wanted().changed_at.is_some_and(|at| at.elapsed() < PLACED_WITHIN);
            let why = match self.overview(age).await?.iter().find(|found| found.world == world) {
                Some(found) if found.is_online() => return Ok(()),
                Some(found) if is_of_release && !is_placing && found.started_zones_run() => return Ok(()),
                found => found.and_then(WorldOverview::why),
            };
            if is_placing {
                tokio::time::sleep(LOOK_AGAIN_AFTER).await;
                age = LOOK_AGAIN_AFTER;
            } else if age.is_zero() {
                return Err(not_online(world, why.as_deref().unwrap_or("it is not known yet")));
            } else {
                age = Duration::ZERO;
            }
        }
    }

    /// The current settings, which define the worlds that should exist, and when those worlds last changed.
    fn wanted(&self) -> Wanted {
        let (mut wanted, settings) = (self.wanted.lock(), self.context.game_settings());
        if !Arc::ptr_eq(&wanted.settings, &settings) {
            if wanted.settings.worlds != settings.worlds {
                wanted.changed_at = Some(Instant::now());
            }
            wanted.settings = settings;
        }
        wanted.clone()
    }

    /// The worlds for operators.
    ///
    /// # Errors
    /// `unavailable`.
    pub async fn view(&self) -> Result<WorldsView, Refusal> {
        let worlds = self.overview(CACHED_FOR).await?;
        let unanswered = worlds
            .iter()
            .flat_map(|world| &world.zones)
            .filter(|zone| zone.is_unanswered);
        let owners = unanswered.filter_map(|zone| Some(zone.row.as_ref()?.owner.name.to_string()));
        Ok(WorldsView {
            worlds: worlds.iter().map(world_view).collect(),
            unanswered: BTreeSet::from_iter(owners).into_iter().collect(),
        })
    }

    /// The worlds that are not online at this moment, without their zones. Nothing is cached, so that asking for the cluster's status does
    /// not make a later list of worlds older.
    ///
    /// # Errors
    /// `unavailable`.
    pub async fn offline(&self) -> Result<Vec<WorldView>, Refusal> {
        let settings = self.context.game_settings();
        let worlds = in_lane(Lane::Node, self.read_overview(&settings)).await?;
        let offline = worlds.iter().map(world_view).filter(|world| !world.online);
        Ok(offline
            .map(|world| WorldView {
                zones: Vec::new(),
                ..world
            })
            .collect())
    }

    /// Answers another node about zones that run here, with the leader's report if this node leads.
    pub async fn here(&self, targets: Vec<MatchId>) -> ZonesHere {
        let mut zones = Vec::new();
        for match_id in targets.into_iter().take(ASKED_MAX) {
            if let Some(players) = self.matches.executor().player_count(match_id).await {
                zones.push(ZoneHere {
                    target: match_id,
                    players,
                });
            }
        }
        let LeaderReport { moving, failures } = self.report().clone();
        ZonesHere {
            zones,
            moving: moving.into_iter().collect(),
            trouble: failures.into_iter().collect(),
        }
    }

    /// Handles a broadcast to `group`. Only an announcement of a published module matters here: it triggers a check of the zones.
    pub(crate) fn broadcast(&self, group: &str) {
        if group == MODULES_GROUP {
            self.published();
        }
    }

    /// Triggers a check of the zones after a module was published, so that those which waited for it can be placed.
    pub fn published(&self) {
        self.wake.notify_one();
    }

    fn report(&self) -> parking_lot::MutexGuard<'_, LeaderReport> {
        self.report.lock()
    }

    /// The state of all worlds, at most `age` old.
    async fn overview(&self, age: Duration) -> Result<Arc<Vec<WorldOverview>>, Refusal> {
        let asked = Instant::now();
        let mut snapshot = self.snapshot.lock().await;
        let settings = self.context.game_settings();
        // A snapshot that was taken while this waited for the lock is new enough in any case.
        if let Some(snapshot) = &*snapshot
            && Arc::ptr_eq(&snapshot.settings, &settings)
            && (snapshot.at.elapsed() < age || snapshot.at >= asked)
        {
            return Ok(Arc::clone(&snapshot.worlds));
        }
        let at = Instant::now();
        // Others wait for the lock meanwhile.
        let worlds = Arc::new(in_lane(Lane::Node, self.read_overview(&settings)).await?);
        *snapshot = Some(Snapshot {
            at,
            settings,
            worlds: Arc::clone(&worlds),
        });
        Ok(worlds)
    }

    async fn read_overview(&self, settings: &GameSettings) -> Result<Vec<WorldOverview>, Refusal> {
        let rows = self.rows(settings).await?;
        let rows_of_zones: Vec<ZoneRow> = rows.values().filter(|row| !row.is_sleeping()).cloned().collect();
        let answers = self.ask_owners(&rows_of_zones).await;
        let unpublished = self.unpublished(settings).await;
        let members = self.context.cluster().members().borrow().clone();
        let mut owners: BTreeMap<NodeLife, OwnerReport> = BTreeMap::new();
        for row in &rows_of_zones {
            owners.entry(row.owner.clone()).or_insert_with(|| {
                let member = node_id(&row.owner.name).and_then(|node| members.get(&node));
                let lives = member.is_some_and(|member| {
                    member.peer.generation == row.owner.generation && member.state != MemberState::Dead
                });
                let answer = answers.get(&row.owner.name).cloned().flatten();
                match (lives, answer) {
                    (false, _) => OwnerReport::Gone,
                    (true, None) => OwnerReport::NoAnswer,
                    (true, Some(here)) => OwnerReport::Answered(here.zones),
                }
            });
        }
        let mut report = LeaderReport::default();
        for here in answers.into_values().flatten() {
            report.moving.extend(here.moving);
            report.failures.extend(here.trouble);
        }
        let facts = overview::Facts {
            drowsy: self.drowsy(settings, &rows_of_zones).await,
            rows,
            owners,
            unpublished,
            moving: report.moving,
            failures: report.failures,
        };
        Ok(overview::assemble(&settings.worlds, &facts))
    }

    /// The names of those zones in `awake` whose module lets its matches sleep.
    async fn drowsy(&self, settings: &GameSettings, awake: &[ZoneRow]) -> BTreeSet<String> {
        let (mut sleeps, mut drowsy) = (BTreeMap::new(), BTreeSet::new());
        for row in awake {
            let zone = row
                .name
                .split_once('/')
                .and_then(|(world, zone)| settings.worlds.get(world)?.zones.get(zone));
            let Some(module) = zone.map(|zone| &zone.module) else {
                continue;
            };
            if !sleeps.contains_key(module) {
                let published = self.matches.modules().resolve(module).await;
                sleeps.insert(
                    module,
                    published.is_ok_and(|published| published.manifest.sleep_after_ms().is_some()),
                );
            }
            drowsy.extend(sleeps[module].then(|| row.name.clone()));
        }
        drowsy
    }

    /// Reads the database rows of all configured zones that have a live match, by zone name.
    async fn rows(&self, settings: &GameSettings) -> Result<BTreeMap<String, ZoneRow>, Refusal> {
        let names = overview::names(&settings.worlds);
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let rows = self
            .context
            .store()
            .zones(&names)
            .await
            .map_err(|error| unavailable(&error))?;
        Ok(rows.into_iter().map(|row| (row.name.clone(), row)).collect())
    }

    /// The modules that zones need but that are not published, each with its error message.
    async fn unpublished(&self, settings: &GameSettings) -> BTreeMap<String, String> {
        let worlds = &settings.worlds;
        let modules: BTreeSet<&String> = worlds
            .values()
            .flat_map(|world| world.standing_zones().map(|(_, zone)| &zone.module))
            .collect();
        let mut unpublished = BTreeMap::new();
        for module in modules {
            match self.matches.modules().resolve(module).await {
                Ok(_) => {}
                Err(refusal) => drop(unpublished.insert(module.clone(), refusal.message)),
            }
        }
        unpublished
    }

    /// Asks the owners of these zones, and the leader, all at the same time. `None` for a node that does not answer.
    async fn ask_owners(&self, rows: &[ZoneRow]) -> BTreeMap<NodeName, Option<ZonesHere>> {
        let mut wanted: BTreeMap<NodeName, Vec<MatchId>> = BTreeMap::new();
        for row in rows {
            wanted.entry(row.owner.name.clone()).or_default().push(row.id);
        }
        if let Some(leader) = self.leader.name() {
            wanted.entry(leader).or_default();
        }
        let mut asking = tokio::task::JoinSet::new();
        let mut answers = BTreeMap::new();
        for (node, targets) in wanted {
            if node == self.context.local().name {
                let here = self.here(targets).await;
                answers.insert(node, Some(here));
                continue;
            }
            let peers = self.peers.clone();
            asking.spawn(async move {
                let request = PeerRequest::Zones { targets };
                let answer = peers.ask_other(&node, &request, ASK_WITHIN).await;
                let here = match answer {
                    Ok(PeerAnswer::Zones(here)) => Some(*here),
                    Ok(_) | Err(_) => None,
                };
                (node, here)
            });
        }
        while let Some(asked) = asking.join_next().await {
            if let Ok((node, here)) = asked {
                answers.insert(node, here);
            }
        }
        answers
    }
}

fn not_online(world: &str, why: &str) -> Refusal {
    Refusal::new(ErrorCode::WorldNotOnline, format!("world {world} is not online: {why}"))
        .with("why", why)
        .with("retry_ms", RETRY_MS)
}

fn world_state(overview: &WorldOverview) -> WorldState {
    WorldState {
        world: overview.world.clone(),
        online: overview.is_online(),
        why: overview.why(),
        zones: overview
            .zones
            .iter()
            .map(|zone| ZoneState {
                zone: zone.zone.clone(),
                target: zone.match_id(),
                // A player cannot tell the two apart, and released clients know no other word.
                state: match zone.state {
                    ZoneStatus::Sleeping => ZoneStatus::Running.as_str().into(),
                    state => state.as_str().into(),
                },
                players: zone.players,
                neighbours: zone.neighbours.clone(),
            })
            .collect(),
    }
}

fn world_view(overview: &WorldOverview) -> WorldView {
    WorldView {
        world: overview.world.clone(),
        online: overview.is_online(),
        why: overview.why(),
        zones: overview
            .zones
            .iter()
            .map(|zone| ZoneView {
                zone: zone.zone.clone(),
                id: zone.match_id(),
                owner: zone
                    .row
                    .as_ref()
                    .filter(|row| !row.is_sleeping())
                    .map(|row| row.owner.name.to_string()),
                state: zone.state.as_str().into(),
                players: zone.players,
                neighbours: zone.neighbours.clone(),
            })
            .collect(),
    }
}
