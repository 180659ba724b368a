//! `rookery load`: the command line of the load generator.

mod game;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use rookery_load::{self as load, Scenario};

use super::development;

/// Put a server under load, verify order and loss meanwhile, and report rates, latencies and cost.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery load echo --connections 100 --seconds 5")]
pub(super) struct Load {
    #[command(subcommand)]
    kind: Kind,
}

#[derive(Debug, Subcommand)]
enum Kind {
    Game(game::Game),
    #[command(flatten)]
    Scenario(Scenario),
}

impl Load {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        if let Some(notice) = development::NOTICE {
            eprintln!("{notice}");
        }
        match self.kind {
            Kind::Game(game) => game.run(),
            Kind::Scenario(scenario) => load::run(&scenario),
        }
    }
}
