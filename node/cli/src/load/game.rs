//! `rookery load game`: checks the cluster, builds the bot, and hands both to the generator.

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, anyhow, bail, ensure};
use clap::{Args, value_parser};
use rookery_admin::ops::view::{ClusterView, ModulesView};
use rookery_load::game::{self, Bounds, Goal, Plan, TroubleReading, Watched};
use rookery_platform::signals::{Signal, Signals};
use rookery_protocol::error::ErrorCode;
use rookery_tools::operator::{self, OpsClient, OpsError};
use rookery_tools::script::bots::BotScript;

/// The fewest bots for which another Node.js process (about 100 MiB) is started. It is low because a few dozen CPU-heavy bots fill a core.
const BOTS_A_PROCESS_MIN: u32 = 16;

/// Play a published module with your bots, and find how many players the nodes carry and what runs out first.
///
/// The bots are new guests, and run in Node.js. With --players it is one steady run, which exits with 1 unless the nodes carry that load.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  rookery load game --bot client/bot.ts\n  rookery load game --bot client/bot.ts --players 500 --seconds 60 --json"
)]
pub(super) struct Game {
    /// The script that exports `play(game)`, as for `rookery dev`.
    #[arg(long, value_name = "FILE")]
    bot: PathBuf,
    /// The module's `name` in `rookery/game`. Without it that of the bot's project, or else the only one that is published.
    #[arg(long, value_name = "NAME")]
    module: Option<String>,
    /// Play one steady run of so many players instead of searching.
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..), conflicts_with_all = ["first", "most"])]
    players: Option<u32>,
    /// The number of players that the search begins with.
    #[arg(long, value_name = "N", default_value = "20", value_parser = value_parser!(u32).range(1..))]
    first: u32,
    /// The most players that the search tries.
    #[arg(long, value_name = "N", default_value = "1000000", value_parser = value_parser!(u32).range(1..))]
    most: u32,
    /// Seconds measured in a steady run and in each confirmation. A step of the search takes a third.
    #[arg(long, default_value = "30", value_parser = measured)]
    seconds: Duration,
    /// Seconds of warm-up before measuring, counted from when all bots are online.
    #[arg(long, value_name = "SECONDS", default_value = "5", value_parser = seconds)]
    warmup: Duration,
    /// How late ticks, and the bots' own timers, may be at the 99th percentile.
    #[arg(long, value_name = "TIME", default_value = "50ms", value_parser = humantime::parse_duration)]
    late: Duration,
    /// How long answers of each kind, and operations of the database, may take at the 99th percentile.
    #[arg(long, value_name = "TIME", default_value = "250ms", value_parser = humantime::parse_duration)]
    slow: Duration,
    /// How long a bot may wait for a seat, for example in a queue.
    #[arg(long, value_name = "TIME", default_value = "20s", value_parser = humantime::parse_duration)]
    wait: Duration,
    /// A node's operators' listener; repeat it for each node.
    #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:7702")]
    ops: Vec<String>,
    /// The operators' token, which needs the class `view`. The variable ROOKERY_OPS_TOKEN keeps it out of the process list.
    #[arg(long)]
    token: Option<String>,
    /// A file that holds the token.
    #[arg(long, value_name = "FILE", conflicts_with = "token")]
    token_file: Option<PathBuf>,
    /// An address for players, such as a load balancer's; repeat it to spread the bots. Without it, those that the nodes advertise.
    #[arg(long = "url", value_name = "URL")]
    urls: Vec<String>,
    /// The first process of a PostgreSQL on this machine, to measure the database's processor time.
    #[arg(long, value_name = "PID")]
    database_pid: Option<u32>,
    /// The processes that run bots. Without it, one for each processor.
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=1024))]
    processes: Option<u32>,
    /// Node.js 26 or newer.
    #[arg(long, value_name = "PROGRAM", default_value = "node")]
    nodejs: PathBuf,
    /// Print one line of JSON, with the figures of all trials.
    #[arg(long)]
    json: bool,
}

impl Game {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let urls = self.urls.iter().map(|url| game::client_url(url));
        let mut urls = urls.collect::<Result<Vec<_>, _>>()?;
        let token = operator::token(self.token.clone(), self.token_file.as_deref())?;
        let clients = self.ops.iter().map(|url| OpsClient::new(url, token.clone()));
        let clients = clients.collect::<Result<Vec<_>, _>>()?;
        let bot = BotScript::at(&self.bot)?;
        let (cluster, watched) = watch(&clients)?;
        let module = published(&clients[0], self.module.clone().or_else(|| bot.module()))?;
        let ready: Vec<_> = cluster.nodes.iter().filter(|node| node.state == "ready").collect();
        ensure!(!ready.is_empty(), "no node takes players; `rookery status` says why");
        if urls.is_empty() {
            urls.extend(ready.iter().map(|node| node.client.clone()));
        }
        let names: Vec<String> = ready.iter().map(|node| node.name.clone()).collect();
        let interrupted = interruption()?;
        let folder = tempfile::Builder::new().prefix("rookery-bots-").tempdir()?;
        let main = bot.write(folder.path(), &module, &urls[0]);
        let (first, most) = (self.first, self.players.unwrap_or(self.most));
        let processors = std::thread::available_parallelism().map_or(1, |count| count.get() as u32);
        game::run(&Plan {
            main: main.context("the bot does not compile")?,
            module,
            goal: self
                .players
                .map_or(Goal::Search { first, most }, |players| Goal::Steady { players }),
            measure: self.seconds,
            warmup: self.warmup,
            bounds: Bounds {
                late: self.late,
                slow: self.slow,
                wait: self.wait,
            },
            nodejs: self.nodejs,
            processes: self
                .processes
                .unwrap_or(processors.min(most.div_ceil(BOTS_A_PROCESS_MIN))),
            urls,
            watched,
            nodes: ready.len(),
            trouble: Box::new(move || match clients[0].get::<TroubleReading>("/v1/trouble") {
                Ok(reading) => reading.expecting(&names),
                Err(error) => TroubleReading::failed(&error.to_string()),
            }),
            database_pid: self.database_pid,
            is_json: self.json,
            interrupted,
        })
    }
}

/// Returns the cluster's view, and a metrics scraper for each distinct node behind these operator listeners.
fn watch(clients: &[OpsClient]) -> anyhow::Result<(ClusterView, Vec<Watched>)> {
    let (mut cluster, mut watched) = (None::<ClusterView>, Vec::<Watched>::new());
    for client in clients {
        let view: ClusterView = client.get("/v1/cluster").map_err(explain)?;
        let name = view.local.as_ref().map(|local| local.name.clone()).unwrap_or_default();
        let members = &cluster.get_or_insert(view).nodes;
        ensure!(
            members.iter().any(|node| node.name == name),
            "{name} is not in the cluster of the first --ops"
        );
        if watched.iter().all(|node| node.name != name) {
            let client = client.clone();
            let scrape = Box::new(move || Ok(String::from_utf8(client.get_bytes("/metrics")?)?));
            watched.push(Watched { name, scrape });
        }
    }
    Ok((cluster.context("--ops has a default")?, watched))
}

fn explain(error: OpsError) -> anyhow::Error {
    match &error {
        OpsError::Refused(refusal) if refusal.code == ErrorCode::Unauthenticated => anyhow!(
            "the nodes' metrics need an operators' token: give --token, --token-file or ROOKERY_OPS_TOKEN. The node said: {error}"
        ),
        OpsError::Refused(_) | OpsError::Unreachable { .. } | OpsError::NotOurs { .. } => error.into(),
    }
}

/// The name of the module to play, if it is published.
fn published(client: &OpsClient, wanted: Option<String>) -> anyhow::Result<String> {
    let modules = client.get::<ModulesView>("/v1/modules")?.modules;
    let newest = modules.iter().filter(|module| module.newest);
    let names: Vec<&str> = newest.map(|module| module.name.as_str()).collect();
    let publish = "publish it with `rookery module publish FILE`";
    match (wanted, &names[..]) {
        (Some(name), _) if names.contains(&name.as_str()) => Ok(name),
        (None, [name]) => Ok((*name).to_owned()),
        (Some(name), []) => bail!("the module {name} is not published: {publish}"),
        (Some(name), _) => {
            let names = names.join(", ");
            bail!("the module {name} is not published: {publish}, or name one of {names} with --module")
        }
        (None, []) => bail!("the game's module is not published: {publish}"),
        (None, _) => bail!("name the module with --module, one of {}", names.join(", ")),
    }
}

/// Returns a flag that SIGINT and SIGTERM set, so that the bots leave their seats and their folder is removed.
fn interruption() -> anyhow::Result<Arc<AtomicBool>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let mut signals = runtime.block_on(async { Signals::listen(&[Signal::Interrupt, Signal::Terminate]) })?;
    let flag = Arc::new(AtomicBool::new(false));
    let set = Arc::clone(&flag);
    std::thread::spawn(move || {
        runtime.block_on(signals.next());
        set.store(true, Ordering::Relaxed);
    });
    Ok(flag)
}

/// Parses a duration: a plain number of seconds, or a number with a unit.
fn seconds(text: &str) -> Result<Duration, String> {
    let plain = text
        .parse()
        .ok()
        .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    let time = plain.or_else(|| humantime::parse_duration(text).ok());
    time.ok_or_else(|| "give seconds, such as 30, or a time, such as 5m".into())
}

fn measured(text: &str) -> Result<Duration, String> {
    let time = Some(seconds(text)?).filter(|time| !time.is_zero());
    time.ok_or_else(|| "it must be above 0".into())
}
