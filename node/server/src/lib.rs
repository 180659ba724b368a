//! The composition root: starts everything that a node consists of, runs it, and stops it.
//!
//! [`run`] is the whole life of a node: it binds the listeners, opens the store, registers the node, joins the mesh,
//! builds the parts (`parts` has their order), serves operators and clients, and reports itself ready once it is in its
//! cluster. The other files translate the configuration into the options of each part.
//!
//! No rules here. If a task ends that should run as long as the node, that is a fault: it is logged by name, and the node stops.

mod accounts;
mod data_dir;
mod database;
pub mod doctor;
mod facts;
mod figures;
mod gateway;
mod hold;
mod life_file;
mod mesh;
mod namesake;
mod one_database;
mod open_files;
mod outcome;
mod parts;
mod peer_handler;
mod registration;
mod sockets;

use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use rookery_admin::cut_off::next_order;
use rookery_boxed::boxed;
use rookery_cluster::facts::{REGION, ZONE, zone_fact};
use rookery_gossip::{Cluster, MemberState};

use tokio::net::TcpListener;
use tokio::sync::{oneshot, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

pub use self::hold::PlayerHold;
use self::parts::Parts;
use self::peer_handler::PeerHandler;
pub use self::registration::NameTaken;
use rookery_admin::operations::{Operator, OperatorParts};
use rookery_admin::pages::copies::Copies;
use rookery_admin::players::{self, Players};
use rookery_auth::{Accounts, Providers};
use rookery_base::metrics::Metrics;
use rookery_cluster::channels::MODULES_GROUP;
use rookery_cluster::context::{ContextParts, NodeContext};
use rookery_cluster::member::LocalMember;
use rookery_config::Config;
use rookery_config::signature::Keys;
use rookery_gateway::outbox::Close;
use rookery_hosting::losses::{Losses, Tally};
use rookery_hosting::modules::{Modules, Rules};
use rookery_hosting::parking;
use rookery_hosting::takeover::{self, Lapse};

use rookery_releases::Releases;
use rookery_runtime::wasm::{Engine, EngineConfig};
use rookery_session::host::Host;

use rookery_store::{self as store, ModuleLimits, Store};

use self::life_file::LifeFile;
use self::registration::Registered;

/// A node that reaches no other node within this time starts as a cluster of its own.
const JOIN_WITHIN: Duration = Duration::from_secs(5);

/// How often a node that the cluster refuses checks whether it is still refused.
const REFUSED_POLL: Duration = Duration::from_millis(500);

/// The most time for leaving the cluster, and again for ending the tasks. What is not done by then is dropped.
const STOP_WITHIN: Duration = Duration::from_secs(3);

/// How long an aborted shutdown waits for the database rows of its matches, to find out which are lost.
const ABORT_WITHIN: Duration = Duration::from_secs(1);

/// The error for a database that was deliberately restored to an earlier state. Nothing that the node holds in memory can be trusted any
/// more, so it stops without writing anything and should be restarted.
#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error("the database has lost writes: it was restored from a backup")]
pub struct DatabaseWentBack;

/// The addresses at which a node listens.
#[derive(Debug, Clone)]
pub struct Addresses {
    pub name: String,
    pub client: SocketAddr,
    pub peer: SocketAddr,
    pub ops: SocketAddr,
}

/// The sockets of a node. The caller binds them, so that tests can use port 0.
#[derive(Debug)]
pub struct Listeners {
    pub client: TcpListener,
    pub peer: UdpSocket,
    pub ops: TcpListener,
}

#[boxed]
impl Listeners {
    /// Binds the addresses of the configuration.
    ///
    /// # Errors
    /// Names the address and the key that sets it.
    pub(crate) async fn bind(config: &Config) -> anyhow::Result<Self> {
        let listen = &config.listen;
        // First, since its error names the likely cause when all ports are taken.
        let client = sockets::tcp("client", listen.client).await?;
        let peer =
            sockets::udp(listen.peer).with_context(|| format!("cannot listen on {} (listen.peer)", listen.peer))?;
        Ok(Self {
            client,
            peer,
            ops: sockets::tcp("ops", listen.ops).await?,
        })
    }

    fn addresses(&self, name: String) -> anyhow::Result<Addresses> {
        Ok(Addresses {
            name,
            client: self.client.local_addr()?,
            peer: self.peer.local_addr()?,
            ops: self.ops.local_addr()?,
        })
    }
}

/// Signals from outside to a running node.
#[derive(Debug, Clone, Default)]
pub struct Orders {
    /// Leave the cluster within `drain.deadline`, then stop.
    pub drain: CancellationToken,
    /// Stops the node at once: it parks its matches (saves them to resume later), without moving any or waiting for players to leave.
    pub end: CancellationToken,
    /// Aborts a shutdown that is in progress. The node then only determines which matches are lost, which takes at most 2 s.
    pub abort: CancellationToken,
    /// Reloads the certificate files while the node runs. Each change of the number requests one reload.
    pub reload: watch::Sender<u64>,
}

/// Runs a node until it is told to stop. `ready` is called once, when the node is up and listens.
///
/// # Errors
/// What kept the node from starting, which of its tasks ended by itself, or the [`Losses`] of its stop.
pub async fn run(config: Config, ready: impl FnOnce(&Addresses), orders: Orders) -> anyhow::Result<()> {
    // Only these lines are generic, and so compiled by each caller.
    let (up, is_up) = oneshot::channel();
    let announce = async { is_up.await.map(|addresses| ready(&addresses)) };
    tokio::join!(live(config, up, orders), announce).0
}

#[boxed]
async fn live(config: Config, up: oneshot::Sender<Addresses>, orders: Orders) -> anyhow::Result<()> {
    open_files::raise();
    let listeners = Listeners::bind(&config).await?;
    let optional = sockets::Optional::bind(&config, listeners.client.local_addr()?).await?;
    let addresses = listeners.addresses(config.node_name().to_string())?;
    data_dir::prepare(&config.node.data_dir)?;
    // Locked while this node runs: its next life sees by the lock whether this one is over.
    let life_file = LifeFile::take(&config.node.data_dir, &config.node_name());
    let metrics = Metrics::new();
    let opening = database::open(&config, &metrics, &listeners.ops);
    let Some(store) = orders.end.run_until_cancelled(opening).await.transpose()? else {
        tracing::info!("stopped while opening the database");
        return Ok(());
    };
    // Before anything ends a match: registering loses those of this node's earlier life.
    store.announce_ends_to(rookery_backend::jobs::end_listeners(&config));
    let node = Node::start(
        config,
        (listeners, optional),
        &addresses,
        (store, life_file.as_ref()),
        metrics,
        &orders,
    )
    .await;
    let node = match node {
        Ok(node) => node,
        Err(error) if orders.end.is_cancelled() => {
            tracing::info!(%error, "stopped while starting");
            return Ok(());
        }
        Err(error) => return Err(error),
    };
    let mut node = node;
    let _ = up.send(addresses);
    let tally = Tally::new(Arc::clone(&node.parts.matches));
    let life = async {
        let ended = node.wait_for_end(&orders).await;
        let is_store_current = !ended.as_ref().is_err_and(|error| error.is::<DatabaseWentBack>());
        let is_by_command = node.parts.member.draining().is_ordered() && !orders.drain.is_cancelled();
        node.stop(is_store_current.then_some(&tally), is_by_command).await;
        ended
    };
    orders.abort.run_until_cancelled(life).await.transpose()?;
    match tally.losses(ABORT_WITHIN).await {
        Some(losses) => Err(Losses::clone(losses).into()),
        None => Ok(()),
    }
}

/// A running node.
struct Node {
    parts: Parts,
    tasks: TaskTracker,
    /// Ends every task of the node.
    stopping: CancellationToken,
    fault: tokio::sync::mpsc::Receiver<anyhow::Error>,
    /// The membership in the group to which new modules are announced.
    _modules: rookery_gossip::Membership,
}

impl Node {
    async fn start(
        config: Config,
        (listeners, optional): (Listeners, sockets::Optional),
        addresses: &Addresses,
        (store, life_file): (Store, Option<&LifeFile>),
        metrics: Arc<Metrics>,
        orders: &Orders,
    ) -> anyhow::Result<Self> {
        let config = Arc::new(config);
        let (tasks, stopping) = (TaskTracker::new(), CancellationToken::new());
        let registration = store::Registration {
            name: config.node_name(),
            client: config.client_url(addresses.client),
            peer: config.advertised_peer(addresses.peer),
            version: env!("CARGO_PKG_VERSION").into(),
        };
        let register = || registration::register(&store, &registration, (&config, life_file), &orders.end);
        let Registered { local, asked_ms } = database::patiently(&config, &orders.end, register).await?;
        let enroll = || async { Ok(store.enroll(&local, &registration, config.matches.records_for).await?) };
        database::patiently(&config, &orders.end, enroll).await?;
        let caches = EngineConfig {
            cache_dir: Some(config.node.data_dir.join("modules")),
            shared_cache_dir: Some(config.engines_dir()),
        };
        let engine = Engine::with_branch_hints(caches, config.limits.match_memory.bytes(), config.node.branch_hints)?;
        let modules = Modules::new(engine, store.clone(), module_rules(&config), Arc::clone(&metrics));
        modules.keep_copies_in(config.node.data_dir.join("published"));
        let Listeners { client, peer, ops } = listeners;
        let mesh = mesh::config(&config, &local, peer, addresses.peer)?;
        mesh::warn_of_loopback(&mesh.advertise, addresses.peer);
        let admission = one_database::Admission::new(store.clone(), local.clone(), &config.store_url());
        let inbound = Arc::new(PeerHandler::new(Arc::clone(&metrics), Arc::clone(&admission)));
        let starting = Cluster::start(mesh, Arc::clone(&inbound) as _, stopping.clone());
        // It may wait for a name server.
        let cluster = orders
            .end
            .run_until_cancelled(starting)
            .await
            .context("told to stop")??;
        let context = Arc::new(NodeContext::new(ContextParts {
            local,
            config: Arc::clone(&config),
            store: store.clone(),
            cluster: cluster.clone(),
            metrics: Arc::clone(&metrics),
            tasks: tasks.clone(),
            shutdown: stopping.clone(),
        }));
        context.spawn(Arc::clone(&admission).judge_again(cluster.clone()));
        modules.serve_mods(context.mods());
        modules.follow_settings(context.watch_game_settings());
        database::patiently(&config, &orders.end, || async { Ok(context.mods().catch_up().await?) }).await?;
        let load = || async {
            Releases::start(&context, &modules)
                .await
                .context("cannot load the releases")
        };
        let releases = database::patiently(&config, &orders.end, load).await?;
        database::patiently(&config, &orders.end, || async {
            Ok(modules.add_missing_boards().await?)
        })
        .await?;
        let parts = parts::build(&context, modules, &releases, &inbound, &tasks)
            .context("cannot start the threads of the matches")?;
        let membership = cluster
            .join(MODULES_GROUP)
            .context("cannot join the group of modules")?;

        let (fault, faults) = tokio::sync::mpsc::channel(8);
        let node = Self {
            parts: parts.clone(),
            tasks,
            stopping,
            fault: faults,
            _modules: membership,
        };
        let publish =
            |cluster: &Cluster, key: &str, value: &str| cluster.set_fact(key, value).context("cannot state a fact");
        publish(&cluster, "ep", &registration.client)?;
        publish(&cluster, rookery_cluster::facts::VERSION, env!("CARGO_PKG_VERSION"))?;
        publish(
            &cluster,
            rookery_cluster::facts::RELAYS,
            &rookery_cluster::relay::build(),
        )?;
        let judge = Arc::clone(&admission);
        parts.failover.distrust(Box::new(move |life| judge.is_unproven(life)));
        let (failover, restored) = (Arc::clone(&parts.failover), fault.clone());
        context.spawn(async move {
            failover.keep().await;
            let _ = restored.try_send(DatabaseWentBack.into());
        });
        rookery_cluster::settings::state(&context);
        context.spawn(rookery_cluster::settings::watch(Arc::clone(&context)));
        if let Some(zone) = zone_fact(config.node.zone.as_deref()) {
            publish(&cluster, ZONE, &zone)?;
        }
        if let Some(region) = zone_fact(config.node.region.as_deref()) {
            publish(&cluster, REGION, &region)?;
        }
        let open = || async { Ok(Accounts::open(store.clone(), accounts::auth_options(&config, &metrics)?).await?) };
        let accounts = database::patiently(&config, &orders.end, open).await?;
        accounts.set_metrics(Arc::clone(&metrics));
        accounts.set_providers(Providers::new(&config.providers, Arc::clone(&metrics)));
        accounts.set_gates(Arc::clone(&parts.services.backend) as _);
        figures::collect(&parts, &metrics);
        node.spawn_upkeep(&fault, accounts.clone(), asked_ms);
        inbound.tell_of_access(Arc::clone(&accounts));
        let modules = parts.services.backend.matches().modules().clone();
        let players = Players::new(
            Arc::clone(&context),
            parts.peers.clone(),
            modules,
            Arc::clone(&accounts),
        );
        let (hub, leader) = (Arc::clone(&parts.hub), Arc::clone(&parts.leader));
        context.spawn(players::upkeep::run(Arc::clone(&players), hub, leader));
        let http = optional.http.as_ref().map(TcpListener::local_addr).transpose()?;
        let acme = database::patiently(&config, &orders.end, || gateway::acme(&context, http)).await?;
        let operator = Arc::new(Operator::new(OperatorParts {
            context: Arc::clone(&parts.context),
            member: Arc::clone(&parts.member),
            peers: parts.peers.clone(),
            leader: Arc::clone(&parts.leader),
            clocks: Arc::clone(&parts.clocks),
            matches: Arc::clone(&parts.matches),
            hub: Arc::clone(&parts.hub),
            services: Arc::clone(&parts.services),
            balancer: Arc::clone(&parts.balancer),
            players: Arc::clone(&players),
            deployer: Arc::clone(&parts.deployer),
            certificates: acme.clone(),
        }));
        operator.spawn_upkeep();
        let (token, groups) = (ops_token(&config), &config.ops.group);
        let routes = rookery_admin::ops::router(Arc::clone(&operator), Arc::clone(&metrics), token, groups);
        let copies = Copies::in_folder(&config.node.data_dir.join("compressed"), Arc::clone(&metrics));
        let page = match &config.node.page_dir {
            Some(dir) => rookery_admin::pages::folder::routes(dir, &config, copies),
            None if config.node.demo_page => Default::default(),
            None => rookery_admin::pages::deployed::routes(&context, &releases, copies),
        };
        let routes = rookery_admin::pages::frame::around(routes, page.clone(), &config);
        node.supervise(
            &fault,
            "the operators' listener",
            rookery_admin::ops::serve(ops, routes, node.stopping.clone()),
        );
        let certificate = gateway::certificate(&config, &metrics)?;
        let mut settings = gateway::settings(&config, &metrics, certificate.as_ref())?;
        if let Some(acme) = &acme {
            settings.tls = Some(acme.server_config()?);
        }
        if let Some(listener) = optional.http {
            tracing::info!(bound = %listener.local_addr()?, "plain HTTP is redirected to HTTPS");
            let redirect = gateway::redirect(&config, &registration.client, acme.clone())?;
            context.spawn(redirect.serve(listener, settings.proxies.clone()));
        }
        if let Some(socket) = optional.datagrams {
            // A certificate by ACME is not used here: for QUIC, Chromium takes a hash but no private authority.
            settings.datagrams = Some(gateway::datagrams(socket, &config, &metrics, certificate.as_ref())?);
        }
        if let Some(certificate) = certificate {
            context.spawn(certificate.run(orders.reload.subscribe()));
        }
        let host = Arc::new(Host::new(Arc::clone(&parts.hub), accounts.clone(), settings.heartbeat));
        context.spawn(Arc::clone(&host).close_signed_out());
        context.spawn(Arc::clone(&host).close_expired());
        let mut routes = rookery_auth::routes(accounts).merge(players::http::routes(players));
        routes = routes.merge(rookery_backend::hooks::routes(&parts.services.backend));
        routes = routes.merge(rookery_backend::public_reads::routes(&parts.services.backend));
        routes = routes.merge(rookery_admin::ops::public::routes(&operator, &metrics, &config));
        if config.node.demo_page {
            routes = routes
                .merge(rookery_admin::pages::routes())
                .merge(rookery_admin::pages::live::routes(&context, &operator));
        }
        if config.node.playground {
            routes = routes.merge(rookery_admin::pages::playground::routes(&operator));
        }
        if config.node.demo_page || config.node.playground {
            routes = routes.merge(rookery_admin::pages::console::link("/dev/console", addresses.ops));
        }
        routes = routes.merge(page);
        let (own_config, stopping) = (Arc::clone(&config), node.stopping.clone());
        node.supervise(&fault, "the client listener", async move {
            stopping.run_until_cancelled(hold::released(&own_config)).await;
            host.serve(client, routes, settings, stopping).await
        });

        let join = node.become_ready(&cluster, &config);
        tokio::select! {
            joined = join => joined?,
            () = orders.end.cancelled() => anyhow::bail!("told to stop"),
        }
        if let Some(taken) = admission.original().filter(|_| parts.member.shut_out().is_some()) {
            return Err(taken.into());
        }
        // A balancer sends the authority to ready nodes only, so readiness cannot wait for a certificate.
        if let Some(acme) = acme {
            let reload = orders.reload.subscribe();
            context.spawn(async move { acme.renew(reload).await });
        }
        Ok(node)
    }

    /// Spawns a task that must not end before the node does. If it ends, it is reported as a fault and the node stops.
    fn supervise<E: std::error::Error + Send + Sync + 'static>(
        &self,
        fault: &tokio::sync::mpsc::Sender<anyhow::Error>,
        what: &'static str,
        task: impl Future<Output = Result<(), E>> + Send + 'static,
    ) {
        let (fault, stopping) = (fault.clone(), self.stopping.clone());
        self.tasks.spawn(async move {
            let ended = task.await;
            if !stopping.is_cancelled() {
                let error = match ended {
                    Ok(()) => anyhow::anyhow!("{what} ended by itself"),
                    Err(error) => anyhow::Error::new(error).context(format!("{what} failed")),
                };
                // If the queue is full, other faults already stop the node.
                let _ = fault.try_send(error);
            }
        });
    }

    /// Spawns the tasks that keep the node going: renewing its lease, taking over and starting matches, publishing its
    /// load, and watching the mesh.
    fn spawn_upkeep(
        &self,
        fault: &tokio::sync::mpsc::Sender<anyhow::Error>,
        accounts: Arc<Accounts>,
        lease_asked_ms: u64,
    ) {
        let Parts { context, matches, .. } = &self.parts;
        self.tasks
            .spawn(Arc::clone(&accounts).revoke_provider_tokens(self.stopping.clone()));
        self.tasks.spawn(accounts.run(self.stopping.clone()));
        let (lapsed, went_back, name) = (fault.clone(), fault.clone(), context.local().name.clone());
        context.spawn(takeover::keep_lease(
            Arc::clone(matches),
            lease_asked_ms,
            move |lapse| {
                let _ = lapsed.try_send(match lapse {
                    Lapse::Superseded => {
                        anyhow::anyhow!("another process runs as node {name}: each needs a name of its own (node.name)")
                    }
                    Lapse::WentBack => DatabaseWentBack.into(),
                });
            },
        ));
        context.spawn(Arc::clone(matches).audit(move || drop(went_back.try_send(DatabaseWentBack.into()))));
        context.spawn(takeover::adopt(Arc::clone(matches)));
        context.spawn(parking::resume_parked(Arc::clone(matches)));
        context.spawn(parking::ring_alarms(Arc::clone(matches)));
        context.spawn(rookery_admin::history::keep(Arc::clone(context), Arc::clone(matches)));
        context.spawn(rookery_hosting::modules::task::run(matches.modules().clone()));
        context.spawn(matches.modules().clone().confirm_heads());
        context.spawn(matches.modules().clone().rewrite_lost());
        context.spawn(rookery_hosting::overdue_ends::report(Arc::clone(matches)));
        context.spawn(Arc::clone(matches).start_what_waits());
        context.spawn(facts::keep_stating(Arc::clone(context), Arc::clone(matches)));
        let cluster = context.cluster().clone();
        let (fault, stopping) = (fault.clone(), self.stopping.clone());
        self.tasks.spawn(async move {
            tokio::select! {
                () = stopping.cancelled() => {}
                ended = cluster.closed() => drop(fault.try_send(anyhow::Error::new(ended).context("the mesh ended by itself"))),
            }
        });
    }

    /// Marks matches of this node's previous run as lost, waits until another node answers or [`JOIN_WITHIN`] has
    /// passed, compiles the modules in use, and reports the node ready.
    async fn become_ready(&self, cluster: &Cluster, config: &Config) -> anyhow::Result<()> {
        let Parts {
            context,
            member,
            matches,
            services,
            ..
        } = &self.parts;
        database::patiently(config, &self.stopping, || async {
            Ok(matches.lose_earlier_life().await?)
        })
        .await
        .context("cannot clear up after the node's earlier life")?;
        if !config.cluster.seeds.is_empty() || !config.cluster.dns.is_empty() {
            let mut members = cluster.members();
            let met = members.wait_for(|members| members.len() > 1);
            // After a timeout this node is the first of its cluster.
            let _ = tokio::time::timeout(JOIN_WITHIN, met).await;
        }
        let progress =
            |done, all| member.set_preparing(Some(format!("compiling the modules in use ({done} of {all})")));
        rookery_hosting::modules::task::compile_in_use(matches.modules(), progress).await;
        member.set_preparing(None);
        facts::state(context, matches);
        services.content.loaded().await;
        // A count reads all sleepers, and would take a core and a connection from the start.
        context.spawn(parking::count_sleepers(Arc::clone(matches)));
        context.spawn(rookery_admin::drain::task::run(
            Arc::clone(context),
            Arc::clone(member),
            Arc::clone(&self.parts.hub),
        ));
        // What is still open then keeps the node from being ready, as a refusal does.
        let _ = tokio::time::timeout(JOIN_WITHIN, member.admission_decided()).await;
        match member.shut_out() {
            None => mark_ready(context, member),
            Some(why) => {
                tracing::warn!(why, "this node takes no players until the cluster lets it in");
                let (context, member) = (Arc::clone(context), Arc::clone(member));
                self.parts.context.spawn(async move {
                    while member.shut_out().is_some() {
                        tokio::time::sleep(REFUSED_POLL).await;
                    }
                    if member.draining().is_ordered() {
                        return;
                    }
                    tracing::info!("this node takes players now");
                    mark_ready(&context, &member);
                });
            }
        }
        Ok(())
    }

    /// Waits until the node is told to stop, has drained, or has a fault.
    async fn wait_for_end(&mut self, orders: &Orders) -> anyhow::Result<()> {
        let (context, member) = (Arc::clone(&self.parts.context), Arc::clone(&self.parts.member));
        let drained = async {
            tokio::select! {
                () = orders.drain.cancelled() => {}
                () = member.draining().done() => return,
            }
            let deadline = context.config().drain.deadline;
            member.draining().order(deadline);
            if member.draining().until() > Some(tokio::time::Instant::now() + deadline) {
                // A command has allowed more time than the sender of the signal will wait. The other half is for parking.
                let _ = tokio::time::timeout(deadline / 2, member.draining().done()).await;
                return;
            }
            member.draining().done().await;
        };
        tokio::select! {
            () = orders.end.cancelled() => Ok(()),
            () = drained => Ok(()),
            Some(fault) = self.fault.recv() => Err(fault),
        }
    }

    /// Stops the node: notifies players, parks its matches or hands them back, leaves the cluster, and ends all tasks. `tally` is `None` if
    /// the database was restored to an earlier state, and then nothing is written.
    async fn stop(mut self, tally: Option<&Arc<Tally>>, is_by_command: bool) {
        let is_store_current = tally.is_some();
        let Parts {
            context,
            member,
            leader,
            matches,
            records,
            hub,
            ..
        } = self.parts;
        let reason = if member.draining().is_ordered() {
            "draining"
        } else {
            "shutdown"
        };
        let stop = match tally {
            Some(tally) => Some(parking::Stop::begin(Arc::clone(&matches), Arc::clone(tally)).await),
            None => None,
        };
        if stop.is_some() && parking::Stop::parks(&matches) {
            hub.notify_parking();
        }
        let send_players_on = || {
            let mut nodes = member.other_urls();
            for session in hub.sessions().all() {
                session.send_on(reason, 0, next_order(&mut nodes));
                session.outbox().close(Close::GOING_AWAY);
            }
        };
        send_players_on();
        if let Some(stop) = stop {
            // No timeout is needed: this stops by itself at the drain's deadline, plus the store's timeout for one statement. Resigning
            // runs beside it, so that it takes none of that time.
            if let (Err(error), ()) = tokio::join!(stop.finish(), leader.resign()) {
                let error = &error as &dyn std::error::Error;
                tracing::warn!(
                    error,
                    "the matches of this node could not be handed back: they wait for its lease to end"
                );
            }
        } else {
            matches.seal();
        }
        // Sessions that were still opening have not heard of the stop.
        send_players_on();
        if let Some(tally) = tally {
            outcome::tell(&context, &member, tally.losses(STOP_WITHIN).await, is_by_command).await;
        }
        let stopped = async {
            tokio::time::sleep(Duration::from_millis(100)).await;
            if !is_store_current {
                return context.cluster().leave().await;
            }
            if !*context.store().up().borrow() {
                tracing::warn!("the store is away: who played, and which matches end with this node, is not written");
                context.cluster().leave().await;
                return;
            }
            tokio::join!(self.parts.logs.write_all(), self.parts.recorder.write_all());
            if let Err(error) = records.write_all().await {
                tracing::warn!(
                    error = &error as &dyn std::error::Error,
                    "the records of this node's matches do not name all players"
                );
            }
            context.cluster().leave().await;
            if let Err(error) = context
                .store()
                .lose_matches_of(&context.local().name, context.local().generation)
                .await
            {
                tracing::warn!(
                    error = &error as &dyn std::error::Error,
                    "the matches of this node could not be marked as lost"
                );
            }
        };
        if tokio::time::timeout(STOP_WITHIN, stopped).await.is_err() {
            tracing::warn!("leaving the cluster took too long");
        }
        self.stopping.cancel();
        self.fault.close();
        let executor = matches.executor().clone();
        let threads = tokio::task::spawn_blocking(move || executor.stop());
        self.tasks.close();
        let ended = async {
            self.tasks.wait().await;
            let _ = threads.await;
            context.store().close().await;
        };
        if tokio::time::timeout(STOP_WITHIN, ended).await.is_err() {
            tracing::warn!("some tasks did not end in time");
        }
    }
}

/// Marks the node as ready. From here on it gets players and matches.
fn mark_ready(context: &NodeContext, member: &LocalMember) {
    context.cluster().set_state(MemberState::Ready);
    member.set_joined();
}

fn module_rules(config: &Config) -> Rules {
    Rules {
        keys: Keys::new(config.modules.keys.clone()),
        bytes_max: config.limits.module.bytes(),
        limits: ModuleLimits {
            names_max: config.limits.modules,
            versions_max: config.limits.module_versions,
        },
        ahead_bytes_max: config.limits.modules_ahead.bytes(),
    }
}

fn ops_token(config: &Config) -> Option<&str> {
    config.ops.token.as_ref().map(|token| token.expose())
}
