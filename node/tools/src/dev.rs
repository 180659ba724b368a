//! `rookery dev` for scripts, crates and components: nodes, a web server, and a build after each change of a file.

mod board;
mod builder;
mod bundled;
mod crate_sources;
mod figures;
mod headers;
mod nodes;
pub mod outside;
mod release;
mod settings;
mod view;
mod watch;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use rookery_base::log::LogFormat;
use tokio::net::TcpListener;

use self::board::SharedBoard;
use self::builder::{Builder, Page, Source};
use self::bundled::BundledPage;
use self::headers::HeadersWatcher;
use self::nodes::Nodes;
use self::outside::OutsidePage;
use self::settings::Settings;
use crate::console::say;
use crate::godot;
use crate::local::{Ports, check_free, listen_for_stop};
use crate::script::Mode;
use crate::script::site::Site;

/// How often the files are checked, and how long an editor then has to finish writing them.
const CHECK_EVERY: Duration = Duration::from_millis(40);

/// The configuration that a project may have.
const WORLD: &str = "world.toml";

/// The files in which `rookery deploy` looks for a game's settings.
const SHIPPED: [&str; 2] = [WORLD, "rookery.toml"];

const OFFLINE: &str = "a world is not online yet; `rookery status` says why";

#[derive(Debug)]
pub struct Options {
    /// Scripts, projects, crates and components.
    pub modules: Vec<PathBuf>,
    /// Whether components are watched, as scripts and crates always are.
    pub watch: bool,
    pub mode: Mode,
    /// The page to show instead of a project's own.
    pub page: Option<OutsidePage>,
    pub nodes: u16,
    /// The first node's client port; 0 for any free ones.
    pub port: u16,
    pub config: Option<PathBuf>,
    pub log_level: String,
    /// With JSON, the nodes' own lines also go to stderr.
    pub log_format: LogFormat,
    pub opens_browser: bool,
}

/// Runs until a signal ends it, a node does not start, or a module is refused while nothing is watched.
pub async fn run(options: Options) -> anyhow::Result<ExitCode> {
    let port = options.port;
    let sources = options
        .modules
        .iter()
        .map(|path| Source::at(path, options.watch, options.mode));
    let sources = sources.collect::<anyhow::Result<Vec<_>>>()?;
    let watching: Vec<String> = sources.iter().filter_map(Source::watching).collect();
    let godot = sources.iter().find_map(|source| godot::how_to_open(&source.root()));
    let scripts = sources
        .iter()
        .filter_map(Source::script)
        .filter(|_| options.page.is_none());
    let with_page = scripts.clone().find(|script| Site::exists(script));
    let bundled = with_page.map_or_else(|| scripts.clone().find_map(BundledPage::of), BundledPage::of);
    bundled.iter().for_each(|page| say(&page.notice));
    let page = match options.page {
        Some(_) => Page::Outside,
        None if bundled.is_some() => Page::Outside,
        None => sources
            .iter()
            .position(|source| source.script().is_some_and(Site::exists))
            .map_or(Page::None, Page::Own),
    };
    let mut stop = listen_for_stop()?;
    let web_port = if port == 0 { 0 } else { port + 3 };
    anyhow::ensure!(
        !options.page.as_ref().is_some_and(|page| page.is_at(web_port)),
        "port {web_port} is the view's own; --page names the server of your page"
    );
    let web = TcpListener::bind((Ipv4Addr::LOCALHOST, web_port)).await;
    let web = web.with_context(|| format!("port {web_port} is taken; choose another first port with --port"))?;
    // Only a tunnel needs to know this port, so another will do. A page's own server may start later.
    let is_any = port == 0 || options.page.as_ref().is_some_and(|page| page.is_at(port + 4));
    let framed = match TcpListener::bind((Ipv4Addr::LOCALHOST, if is_any { 0 } else { port + 4 })).await {
        Ok(listener) => listener,
        Err(_) => TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?,
    };
    let start = options.page.as_ref().map_or("/", OutsidePage::start);
    let framed_url = (!matches!(page, Page::None)).then_some(format!("http://{}{start}", framed.local_addr()?));
    let ports = match port {
        0 => Ports::any(options.nodes)?,
        first => (0..options.nodes).map(|index| Ports::of(first, index)).collect(),
    };
    ports.iter().try_for_each(|ports| check_free(*ports))?;
    let view_at = match page {
        Page::Own(_) | Page::Outside => web.local_addr()?,
        Page::None => SocketAddr::from((Ipv4Addr::LOCALHOST, ports[0].client)),
    };
    let worlds = sources.iter().filter_map(Source::project).map(|root| root.join(WORLD));
    let settings = Settings::new(
        options
            .config
            .clone()
            .map_or_else(|| worlds.collect(), |file| vec![file]),
    );
    let roots = sources.iter().filter_map(Source::project);
    let shipped = match &options.config {
        Some(file) => vec![file.clone()],
        None => roots.flat_map(|root| SHIPPED.map(|file| root.join(file))).collect(),
    };
    let config = options.config.or_else(|| settings.file());
    let board = SharedBoard::default();
    let headers = HeadersWatcher::new(shipped, Arc::clone(&board), config.clone());
    let (nodes, reports) = Nodes::start(
        ports,
        config,
        framed_url,
        options.log_level,
        options.log_format,
        Arc::clone(&board),
    )?;
    let nodes = Arc::new(nodes);
    let frame_routes = view::frame_routes(
        Arc::clone(&board),
        Arc::clone(&nodes),
        options.page.clone(),
        bundled.clone(),
    );
    let routes = view::routes(Arc::clone(&board), Arc::clone(&nodes), options.page, bundled)?;
    let builder = Builder::new(sources, page, Arc::clone(&nodes), Arc::clone(&board))?;
    let announce = async || {
        let is_published = board.lock().modules.iter().all(Option::is_some);
        anyhow::ensure!(
            is_published || !watching.is_empty(),
            "a component was refused: see the errors above"
        );
        if is_published && !nodes.wait_for_worlds().await? {
            say(OFFLINE);
        }
        nodes.admit_players();
        let Ports { client, peer, ops } = nodes.ports[0];
        say(format!(
            "rookery ready node=node-1 client=127.0.0.1:{client} peer=127.0.0.1:{peer} ops=127.0.0.1:{ops}"
        ));
        let url = format!("http://{view_at}/dev");
        // Programs expect this line right after the one before.
        say(format!("open {url}"));
        say(format!("console http://127.0.0.1:{ops}/console/"));
        watching.iter().chain(&godot).for_each(say);
        if options.opens_browser {
            rookery_platform::process::open_in_browser(&url);
        }
        Ok(())
    };
    let routes = routes.into_make_service_with_connect_info::<rookery_admin::ops::LocalPeer>();
    let ended = tokio::select! {
        _ = stop.next() => Ok(()),
        ended = nodes.supervise(reports) => ended,
        ended = axum::serve(web, routes) => ended.context("the web server ended"),
        ended = axum::serve(framed, frame_routes) => ended.context("the web server of timelines ended"),
        ended = watch(builder, settings, headers, &nodes, &board, announce) => ended,
    };
    nodes.end().await;
    ended.map(|()| ExitCode::SUCCESS)
}

/// Builds when the nodes are ready, announces that, and builds again after each change.
async fn watch(
    mut builder: Builder,
    mut settings: Settings,
    mut headers: HeadersWatcher,
    nodes: &Nodes,
    board: &SharedBoard,
    announce: impl AsyncFnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let mut announce = Some(announce);
    loop {
        if announce.is_none() && settings.has_changed() {
            reconfigure(settings.file(), nodes, board).await;
        }
        headers.check(settings.file());
        let needed = if announce.is_some() { nodes.ports.len() } else { 1 };
        let has_work = nodes.ready().len() >= needed && builder.has_work();
        tokio::time::sleep(CHECK_EVERY).await;
        if has_work {
            let building = tokio::task::spawn_blocking(move || {
                builder.update();
                builder
            });
            builder = building.await?;
            if let Some(announce) = announce.take() {
                announce().await?;
            }
        }
    }
}

/// Has the nodes take a changed configuration, and then the pages load again.
async fn reconfigure(file: Option<PathBuf>, nodes: &Nodes, board: &SharedBoard) {
    let fault = nodes.reconfigure(file).await.err();
    let fault = fault.map(|error| format!("{error:#}\nthe nodes keep the configuration that they have"));
    if fault.is_none() {
        while nodes.ready().len() < nodes.ports.len() {
            tokio::time::sleep(CHECK_EVERY).await;
        }
        if !nodes.wait_for_worlds().await.unwrap_or(false) {
            say(OFFLINE);
        }
        let mut board = board.lock();
        board.tell(
            "the configuration has changed, and the nodes have started again with it".into(),
            false,
        );
        board.page = rand::random();
    }
    board.lock().show_settings(fault);
}
