//! Options that every scenario of the load generator has.

use std::time::Duration;

use super::swarm::Target;
use super::wire::Wire;

/// The kind of server under test, which determines the protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Server {
    Rookery(Wire),
    /// A bare relay without a protocol, which sends back what it receives.
    Baseline,
    Colyseus,
}

/// Options of every scenario.
#[derive(Debug, Clone, clap::Args)]
pub struct Common {
    /// A node's client address; repeat it to spread the sessions over several nodes. With `https://`, `SSL_CERT_FILE` may name
    /// the certificates to trust.
    #[arg(long = "url", value_name = "URL", default_value = "http://127.0.0.1:7700")]
    pub urls: Vec<String>,

    /// The encoding of messages.
    #[arg(long, value_enum, default_value = "json")]
    pub encoding: Wire,

    /// Process id of a server on this machine, to read its CPU time and memory; repeat it for several.
    #[arg(long, value_name = "PID")]
    pub server_pid: Vec<u32>,

    /// The server is the benchmarks' bare relay: no accounts, no sessions, rooms by path. `--floor` is the same.
    #[arg(long = "baseline", alias = "floor")]
    pub floor: bool,

    /// The server is Colyseus 0.17 or 0.18 with the room `relay` of the benchmarks (`scripts/peers/colyseus.ts`).
    #[arg(long, conflicts_with = "floor")]
    pub colyseus: bool,

    /// Print one line of JSON.
    #[arg(long)]
    pub json: bool,
}

impl Common {
    pub(super) fn targets(&self) -> anyhow::Result<Vec<Target>> {
        self.urls.iter().map(|url| Target::parse(url)).collect()
    }

    /// The kind of server that the options select.
    pub(super) fn server(&self) -> Server {
        match self {
            Self { floor: true, .. } => Server::Baseline,
            Self { colyseus: true, .. } => Server::Colyseus,
            Self { encoding, .. } => Server::Rookery(*encoding),
        }
    }

    /// Returns the encoding of Rookery's protocol, or fails if the server is not Rookery. For scenarios that only work with Rookery.
    pub(super) fn wire_or_refuse(&self) -> anyhow::Result<Wire> {
        match self.server() {
            Server::Rookery(wire) => Ok(wire),
            Server::Baseline => anyhow::bail!("the baseline has no matches: run this one without --baseline"),
            Server::Colyseus => anyhow::bail!("only echo and fanout can be played with --colyseus"),
        }
    }
}

/// How long to run.
#[derive(Debug, Clone, clap::Args)]
pub struct Clock {
    /// Seconds to measure.
    #[arg(long, default_value = "5")]
    pub seconds: f64,

    /// Seconds of warm-up before the measurement.
    #[arg(long, default_value = "2")]
    pub warmup: f64,
}

impl Clock {
    pub(super) fn measure(&self) -> anyhow::Result<Duration> {
        anyhow::ensure!(self.seconds > 0.0, "--seconds must be above 0");
        Ok(Duration::try_from_secs_f64(self.seconds)?)
    }

    pub(super) fn warmup(&self) -> anyhow::Result<Duration> {
        Ok(Duration::try_from_secs_f64(self.warmup)?)
    }
}
