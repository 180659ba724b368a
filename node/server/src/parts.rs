//! Builds the parts of a node and connects them. Read [`build`] from top to bottom: it is the order of start, and each part gets only what
//! was built before it.
//!
//! The order follows the layers, with two exceptions. The services come before the players' hub, which calls them through a trait. And
//! three parts are created early but started last, because they call parts above them: the executor's threads, the queues to this node's
//! own gateway, and the mesh's [`PeerHandler`]. Stopping is in `lib.rs`.

use std::sync::Arc;

use rookery_admin::balance::task::Balancer;
use rookery_backend::{Backend, BackendParts};
use rookery_cluster::clocks::Clocks;
use rookery_cluster::context::NodeContext;
use rookery_cluster::directory::ClusterDirectory;
use rookery_cluster::failover::Failover;
use rookery_cluster::leader::Leader;
use rookery_cluster::member::LocalMember;
use rookery_cluster::peers::{AnswerPeers, Peers};
use rookery_cluster::relay::Relay;
use rookery_config::Config;
use rookery_executor::Executor;
use rookery_executor::executor::Callbacks;
use rookery_executor::fence::Fence;
use rookery_executor::lanes::Lanes;
use rookery_executor::saver::{self, Saver};
use rookery_hosting::capacity::{self, Capacity};
use rookery_hosting::executor_host::{ExecutorHost, ExecutorHostParts};
use rookery_hosting::logs::Logs;
use rookery_hosting::mail::MailRouter;
use rookery_hosting::matches::{Matches, MatchesParts};
use rookery_hosting::modules::Modules;
use rookery_hosting::recordings::Recordings;
use rookery_hosting::recordings::recorder::Recorder;
use rookery_hosting::records::Records;
use rookery_hosting::replication::{Replicator, ReplicatorParts};
use rookery_releases::{Deployer, Releases};
use rookery_services::chat::{Chat, ChatParts};
use rookery_services::content::Content;
use rookery_services::dispatch::Services;
use rookery_services::effects::Effects;
use rookery_services::matchmaker::{Matchmaker, MatchmakerParts};
use rookery_services::names::Names;
use rookery_services::party::Parties;
use rookery_services::presence::Presence;
use rookery_services::social::{Social, SocialParts};
use rookery_services::storage::PlayerStorage;
use rookery_services::worlds::Worlds;
use rookery_session::hub::{Hub, HubParts};
use rookery_session::registry::Sessions;
use rookery_watching::Watching;
use tokio_util::task::TaskTracker;

use super::peer_handler::{PeerHandler, Receivers};

/// The parts of a node that the composition root and the operators' interface use.
#[derive(Clone)]
pub(super) struct Parts {
    pub context: Arc<NodeContext>,
    pub member: Arc<LocalMember>,
    pub peers: Peers,
    pub directory: Arc<ClusterDirectory>,
    pub leader: Arc<Leader>,
    pub failover: Arc<Failover>,
    pub clocks: Arc<Clocks>,
    pub matches: Arc<Matches>,
    pub records: Arc<Records>,
    pub logs: Arc<Logs>,
    pub recorder: Arc<Recorder>,
    pub hub: Arc<Hub>,
    pub services: Arc<Services>,
    pub balancer: Arc<Balancer>,
    pub deployer: Arc<Deployer>,
}

/// Builds and starts all parts of the node. When it returns, other nodes can send requests, but the node is not reported as ready yet.
///
/// # Errors
/// The system cannot start the executor's threads.
pub(super) fn build(
    context: &Arc<NodeContext>,
    modules: Modules,
    releases: &Releases,
    mesh: &Arc<PeerHandler>,
    tasks: &TaskTracker,
) -> std::io::Result<Parts> {
    context.spawn(context.store().clone().run_change_poll(context.local().clone()));

    context.spawn(Arc::clone(context.mods()).run());

    // Cluster: the members, the other nodes' answers, the directory, the leader.
    let member = Arc::new(LocalMember::new(Arc::clone(context)));
    context.spawn(Arc::clone(&member).watch_node_leases());
    context.spawn(Arc::clone(&member).compare_writes());
    let here: Arc<dyn AnswerPeers> = Arc::clone(mesh) as _;
    let peers = Peers::new(Arc::clone(context), here);
    let directory = ClusterDirectory::start(context, &member, &peers);
    let leader = Leader::start(context, &member);
    let clocks = Clocks::start(context, &member, &peers);

    // Hosting: the matches, and the tasks that save and record them. The executor exists from here on, but its threads do not run yet.
    let threads = executor_threads(context.config());
    let of_mods = threads.div_ceil(4);
    let (executor, lanes, fence) = (
        Executor::new(threads, of_mods),
        Lanes::new(threads + of_mods),
        Fence::new(&context.config().timing()),
    );
    let (saver, saves) = Saver::new();
    let capacity = Capacity::new(context.config().limits.matches);
    let replicator = Replicator::new(ReplicatorParts {
        context: Arc::clone(context),
        member: Arc::clone(&member),
        executor: executor.clone(),
        modules: modules.clone(),
        fence: fence.clone(),
        capacity: capacity.clone(),
    });
    let (matches, lost) = Matches::new(MatchesParts {
        context: Arc::clone(context),
        member: Arc::clone(&member),
        peers: peers.clone(),
        directory: Arc::clone(&directory),
        executor: executor.clone(),
        modules,
        saver: saver.clone(),
        replicator: Arc::clone(&replicator),
        lanes: Arc::clone(&lanes),
        fence: fence.clone(),
        capacity,
    });
    let promoted = Arc::clone(&matches);
    replicator.start(move |promotions| promoted.promote(promotions));
    let refused = Arc::clone(&matches);
    context.spawn(saver::run(
        Arc::clone(context),
        executor.clone(),
        saves,
        move |match_id| {
            refused.check_ownership(match_id);
        },
    ));
    context.spawn(capacity::watch(
        Arc::clone(context),
        executor.clone(),
        matches.capacity().clone(),
    ));
    context.spawn(Arc::clone(&matches).keep_mods());
    let held = Arc::clone(&matches);
    let failover = Failover::new(Arc::clone(context), peers.clone(), Box::new(move |id| held.has(id)));
    let mail = MailRouter::new(&matches);
    let records = Records::start(context);
    let logs = Arc::clone(matches.logs());
    let recordings = Arc::new(Recordings::new(&context.config().node.data_dir));
    let recorder = Recorder::start(context, &executor);
    let (callbacks, requests) = ExecutorHost::start(ExecutorHostParts {
        context: Arc::clone(context),
        executor: executor.clone(),
        lanes: Arc::clone(&lanes),
        directory: Arc::clone(&directory),
        mail: Arc::clone(&mail),
        records: Arc::clone(&records),
        logs: Arc::clone(&logs),
        recordings: Arc::clone(&recordings),
        recorder: Arc::clone(&recorder),
        saver,
        replicator,
    });
    let callbacks: Arc<dyn Callbacks> = callbacks;

    // The backend. It reads shared content, which is a service.
    let content = Content::start(context, &executor);
    let items = Arc::clone(&content);
    let backend = Backend::start(BackendParts {
        context: Arc::clone(context),
        matches: Arc::clone(&matches),
        content: Box::new(move |collection, key| {
            Ok(items.get(collection, key)?.map(|item| (item.value, item.version)))
        }),
    });

    let near = Arc::clone(&backend);
    let relay = Relay::start(
        context,
        Box::new(move |operation, arguments| {
            let near = Arc::clone(&near);
            Box::pin(async move { near.serve_relayed(&operation, &arguments).await })
        }),
    );
    rookery_backend::jobs::start(&backend, &member);
    rookery_backend::schedules::start(context);
    context.spawn(rookery_backend::schedules::follow_mods(
        Arc::clone(&matches),
        Arc::clone(context),
    ));

    // Services, on the registry of this node's sessions, which is still empty.
    let sessions = Arc::new(Sessions::default());
    let matchmaker = Matchmaker::start(MatchmakerParts {
        context: Arc::clone(context),
        member: Arc::clone(&member),
        peers: peers.clone(),
        matches: Arc::clone(&matches),
        sessions: Arc::clone(&sessions),
    });
    let chat = Chat::start(ChatParts {
        context: Arc::clone(context),
        member: Arc::clone(&member),
        peers: peers.clone(),
        directory: Arc::clone(&directory),
        sessions: Arc::clone(&sessions),
        backend: Arc::clone(&backend),
    });
    let presence = Presence::start(context, &directory, &sessions);
    let parties = Parties::start(context, &sessions, &matchmaker);
    let social = Social::start(SocialParts {
        context: Arc::clone(context),
        sessions: Arc::clone(&sessions),
        backend: Arc::clone(&backend),
        presence: Arc::clone(&presence),
        chat: Arc::clone(&chat),
        parties: Arc::clone(&parties),
    });
    let services = Arc::new(Services {
        context: Arc::clone(context),
        presence,
        chat,
        worlds: Worlds::start(context, &peers, &matches, &leader),
        names: Names::new(&backend),
        parties,
        social,
        matchmaker,
        content,
        storage: PlayerStorage::new(context, matches.modules()),
        watching: Watching::new(context, &peers, &matches, &backend),
        backend: Arc::clone(&backend),
    });
    let effects = Arc::new(Effects {
        context: Arc::clone(context),
        executor: executor.clone(),
        content: Arc::clone(&services.content),
        chat: Arc::clone(&services.chat),
        backend,
        logs: Arc::clone(&logs),
    });
    context.spawn(effects.perform(requests.effects));
    context.spawn(rookery_hosting::rolling_back::run(
        Arc::clone(&matches),
        requests.rollbacks,
    ));
    context.spawn(rookery_hosting::parking::put_to_sleep(
        Arc::clone(&matches),
        requests.drowsy,
    ));

    // Players: the hub connects their sessions to matches, and calls the services.
    let hub = Hub::start(
        HubParts {
            context: Arc::clone(context),
            member: Arc::clone(&member),
            peers: peers.clone(),
            directory: Arc::clone(&directory),
            matches: Arc::clone(&matches),
            mail: Arc::clone(&mail),
            sessions,
            services: Arc::clone(&services) as _,
        },
        lost,
    );

    // Operations: deploys, evening out the nodes, and sending players on from one that is cut off.
    let deployer = Deployer::start(context, releases, matches.modules(), &peers);
    let balancer = Balancer::new(Arc::clone(&hub), peers.clone());
    context.spawn(Arc::clone(&balancer).run(Arc::clone(&leader)));
    context.spawn(rookery_admin::cut_off::send_players_on(Arc::clone(&hub)));

    // Everything exists now. Let matches run, and let other nodes in.
    let gateway = Arc::clone(&hub);
    lanes.deliver(context, &executor, move |frame| {
        gateway.down(gateway.context().local(), frame);
    });
    executor.start(&callbacks, &fence, tasks)?;
    mesh.open(Receivers {
        context: Arc::clone(context),
        member: Arc::clone(&member),
        directory: Arc::clone(&directory),
        matches: Arc::clone(&matches),
        failover: Arc::clone(&failover),
        relay,
        mail,
        recordings,
        recorder: Arc::clone(&recorder),
        logs: Arc::clone(&logs),
        hub: Arc::clone(&hub),
        services: Arc::clone(&services),
        balancer: Arc::clone(&balancer),
        deployer: Arc::clone(&deployer),
    });
    Ok(Parts {
        context: Arc::clone(context),
        member,
        peers,
        directory,
        leader,
        failover,
        clocks,
        matches,
        records,
        logs,
        recorder,
        hub,
        services,
        balancer,
        deployer,
    })
}

/// One thread for each processor, unless the configuration sets a number.
fn executor_threads(config: &Config) -> usize {
    match config.matches.threads {
        0 => std::thread::available_parallelism().map_or(1, |count| count.get()),
        threads => threads as usize,
    }
}
