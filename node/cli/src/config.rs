//! `rookery config check`, `print` and `reference`: the configuration with which a node would start.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use rookery_config::{self as config, Sources};
use rookery_tools::console::say;

/// Check or print what a node would start with.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery config check --config rookery.toml")]
pub(super) struct Config {
    #[command(subcommand)]
    command: ConfigCommand,
}

#[derive(Debug, Subcommand)]
enum ConfigCommand {
    /// Report all faults of the file and the environment at once, or `ok`. It uses no network; `rookery doctor` does.
    #[command(after_help = "Example:\n  rookery config check --config rookery.toml")]
    Check(FileOption),
    /// Print the effective configuration as TOML, secrets masked.
    #[command(after_help = "Example:\n  ROOKERY_LIMITS__FRAME=128KiB rookery config print")]
    Print(FileOption),
    /// List every key with its default and what it does, as Markdown.
    #[command(after_help = "Example:\n  rookery config reference > docs/reference/configuration.md")]
    Reference,
}

#[derive(Debug, Clone, Args)]
pub(super) struct FileOption {
    /// The configuration file. The environment (ROOKERY_SECTION__KEY) wins over it.
    #[arg(long, value_name = "FILE")]
    pub(super) config: Option<PathBuf>,
}

impl Config {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match self.command {
            ConfigCommand::Check(file) => return Ok(check(&load(file)?)),
            ConfigCommand::Print(file) => say(load(file)?.to_toml().trim_end()),
            ConfigCommand::Reference => say(config::Config::reference_page().trim_end()),
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn check(config: &config::Config) -> ExitCode {
    let findings = rookery_server::doctor::offline(config);
    for finding in &findings {
        eprintln!("rookery: configuration: {}", finding.problem);
    }
    if !findings.is_empty() {
        return ExitCode::from(super::exit::EXIT_USAGE);
    }
    say("ok");
    ExitCode::SUCCESS
}

/// Loads the configuration. Warnings go to stderr, so that stdout contains only the configuration.
fn load(file: FileOption) -> anyhow::Result<config::Config> {
    let (config, warnings) = config::Config::load_with_warnings(Sources::of_process(file.config))?;
    for warning in warnings {
        eprintln!("rookery: configuration: warning: {warning}");
    }
    Ok(config)
}
