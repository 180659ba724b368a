//! The load generator: `rookery load`. It uses one thread, one epoll, and its own minimal framing, so that the server is the bottleneck and
//! not the generator. It shares no code with the node: it is an independent client that checks for lost, duplicate and reordered messages
//! while it measures, and fails (exit code 1) if it finds any. With `--baseline` it measures the bare relay of the benchmarks instead,
//! which has no protocol, and with `--colyseus` a Colyseus server for comparison. [`game`] is different: it runs a game author's bots in
//! Node.js processes.

mod accounts;
mod colyseus;
mod create;
mod echo;
mod fanout;
pub mod game;
mod http;
mod idle;
mod options;
mod order;
mod process;
mod report;
mod rooms;
mod socket;
mod swarm;
mod tls;
mod traffic;
mod websocket;
mod wire;

#[cfg(test)]
mod tests;

use std::process::ExitCode;

pub use create::Create;
pub use echo::Echo;
pub use fanout::Fanout;
pub use idle::Idle;
pub use options::{Clock, Common};
pub use report::Report;
pub use swarm::BadUrl;
pub use wire::Wire;

/// The kind of load to put on a server.
#[derive(Debug, Clone, clap::Subcommand)]
pub enum Scenario {
    /// Every message comes back to its sender: the cost of one message through a match.
    Echo(Echo),
    /// Rooms in which every message goes to every player: the cost of one delivery.
    Fanout(Fanout),
    /// Idle sessions or matches: the memory and CPU time that they cost.
    Idle(Idle),
    /// Matches created, joined and left as fast as possible.
    Create(Create),
}

/// Runs a scenario, prints the result, and returns the exit code: 0 if no message was lost, duplicated or reordered and
/// no request was refused.
pub fn run(scenario: &Scenario) -> anyhow::Result<ExitCode> {
    let (common, report) = match scenario {
        Scenario::Echo(echo) => (&echo.common, echo.run()?),
        Scenario::Fanout(fanout) => (&fanout.common, fanout.run()?),
        Scenario::Idle(idle) => (&idle.common, idle.run()?),
        Scenario::Create(create) => (&create.common, create.run()?),
    };
    if common.json {
        println!("{}", report.to_json());
    } else {
        println!("{report}");
    }
    Ok(report.exit_code())
}
