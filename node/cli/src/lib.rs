//! The commands of the `rookery` binary. Each command is a file; this one parses the command line and maps errors to exit codes.
//!
//! A command prints its result on stdout. Errors go to stderr and say what to do. The exit code is 0 for success, 64
//! for wrong usage or configuration, 74 for a stop that loses matches, and 1 for all other errors.

mod audit;
mod building;
mod call;
mod compiling;
mod config;
mod content;
mod counters;
mod demo;
mod deploy;
mod dev;
mod development;
mod doctor;
mod drain;
mod exit;
mod functions;
mod health;
mod jobs;
mod leaderboard;
mod load;
mod log_options;
mod logs;
mod matches;
mod mesh;
mod mods;
mod module;
mod new;
mod node;
mod operators;
mod partial;
mod players;
mod profile;
mod rebalance;
mod records;
mod replay;
mod secret;
mod social;
mod state_types;
mod store;
mod table;
mod test;

#[cfg(test)]
mod tests;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use rookery_base::log::LevelError;
use rookery_config::Faults;
use rookery_hosting::modules::child;
use rookery_tools::operator;

pub use self::exit::EXIT_USAGE;

/// A multiplayer game server: one process, or a cluster of equal ones.
#[derive(Debug, Parser)]
#[command(name = "rookery", version, after_help = "Example:\n  rookery demo")]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Demo(demo::Demo),
    Dev(dev::Dev),
    Node(node::Node),
    Secret(secret::Secret),
    Config(config::Config),
    Doctor(doctor::Doctor),
    Store(store::Store),
    Status(mesh::Status),
    Drain(drain::Drain),
    Rebalance(rebalance::Rebalance),
    Health(health::Health),
    Join(mesh::Join),
    Operator(operators::Operator),
    Audit(audit::Audit),
    Module(module::Module),
    Mod(mods::Mod),
    Match(matches::Match),
    Records(records::Records),
    Function(functions::Function),
    Counter(counters::Counter),
    Content(content::Content),
    Leaderboard(leaderboard::Leaderboard),
    Job(jobs::Job),
    Player(players::Player),
    Relations(social::Relations),
    Group(social::Groups),
    Notification(social::Notifications),
    New(new::New),
    Build(building::Build),
    Deploy(deploy::Deploy),
    Sdk(new::Sdk),
    Test(test::Test),
    Call(call::Call),
    Load(load::Load),
    /// An internal command that a node runs as a child process to compile a mod.
    #[command(name = child::COMMAND, hide = true)]
    CompileMod {
        order: String,
    },
}

impl Command {
    fn run(self) -> anyhow::Result<ExitCode> {
        match self {
            Self::Demo(command) => command.run(),
            Self::Dev(command) => command.run(),
            Self::Node(command) => command.run(),
            Self::Secret(command) => command.run(),
            Self::Config(command) => command.run(),
            Self::Doctor(command) => command.run(),
            Self::Store(command) => command.run(),
            Self::Status(command) => command.run(),
            Self::Drain(command) => command.run(),
            Self::Rebalance(command) => command.run(),
            Self::Health(command) => command.run(),
            Self::Join(command) => command.run(),
            Self::Operator(command) => command.run(),
            Self::Audit(command) => command.run(),
            Self::Module(command) => command.run(),
            Self::Mod(command) => command.run(),
            Self::Match(command) => command.run(),
            Self::Records(command) => command.run(),
            Self::Function(command) => command.run(),
            Self::Counter(command) => command.run(),
            Self::Content(command) => command.run(),
            Self::Leaderboard(command) => command.run(),
            Self::Job(command) => command.run(),
            Self::Player(command) => command.run(),
            Self::Relations(command) => command.run(),
            Self::Group(command) => command.run(),
            Self::Notification(command) => command.run(),
            Self::New(command) => command.run(),
            Self::Build(command) => command.run(),
            Self::Deploy(command) => command.run(),
            Self::Sdk(command) => command.run(),
            Self::Test(command) => command.run(),
            Self::Call(command) => command.run(),
            Self::Load(command) => command.run(),
            Self::CompileMod { order } => match child::serve(&order)? {},
        }
    }
}

/// Runs the command line of this process.
pub fn main() -> ExitCode {
    run(std::env::args_os())
}

fn run(arguments: impl IntoIterator<Item = OsString>) -> ExitCode {
    let parsed = Cli::command()
        .try_get_matches_from(arguments)
        .and_then(|matches| Cli::from_arg_matches(&matches));
    let cli = match parsed {
        Ok(cli) => cli,
        Err(error) => {
            // clap returns help and version as errors that go to stdout. A closed pipe is no reason to fail.
            let _ = error.print();
            return if error.use_stderr() {
                ExitCode::from(EXIT_USAGE)
            } else {
                ExitCode::SUCCESS
            };
        }
    };
    match cli.command.run() {
        Ok(code) => code,
        Err(error) => {
            report(&error);
            ExitCode::from(exit_code(&error))
        }
    }
}

fn report(error: &anyhow::Error) {
    match error.downcast_ref::<Faults>() {
        Some(faults) => {
            let warnings = faults.warnings().iter();
            warnings.for_each(|warning| eprintln!("rookery: configuration: warning: {warning}"));
            faults
                .iter()
                .for_each(|fault| eprintln!("rookery: configuration: {fault}"));
        }
        None => eprintln!("rookery: {error:#}"),
    }
}

fn exit_code(error: &anyhow::Error) -> u8 {
    if error.is::<rookery_hosting::losses::Losses>() {
        return exit::EXIT_MATCHES_LOST;
    }
    let is_usage = error.is::<Faults>()
        || error.is::<LevelError>()
        || error.is::<operator::BadUrl>()
        || error.is::<new::BadArgument>()
        || error.is::<deploy::NotForThisToken>()
        || error.is::<state_types::NoLanguage>()
        || error.is::<call::BadStep>()
        || error.is::<call::BadUrl>()
        || error.is::<store::BadUrl>()
        || error.is::<rookery_load::BadUrl>()
        || error.is::<rookery_server::NameTaken>();
    if is_usage { EXIT_USAGE } else { 1 }
}
