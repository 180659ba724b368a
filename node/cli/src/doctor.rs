//! `rookery doctor`: prints what `rookery_server::doctor` finds, after the faults and warnings of the configuration.

use std::process::ExitCode;

use clap::Args;
use rookery_config::{Config, Fault};
use rookery_server::doctor::{self, Check, Finding, Passed, Report};
use rookery_tools::console::say;
use rookery_tools::operator::pretty;
use serde_json::json;

use super::exit::EXIT_USAGE;
use super::log_options::LogOptions;
use super::node::Settings;

/// Check a node's settings against its surroundings: other nodes, the database, the clock, certificates, ports and open files.
///
/// Run it with the file, variables and flags of `rookery node`, before the first start or beside the running node. It changes nothing, and
/// takes at most 10 s. It exits with 0 if it finds nothing, with 64 if the configuration has faults, and else with 1.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery doctor --config rookery.toml --name rook-2")]
pub(super) struct Doctor {
    #[command(flatten)]
    settings: Settings,
    // Accepted, so that a node's command line works as it is.
    #[command(flatten)]
    _log: LogOptions,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

impl Doctor {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let (mut report, code) = match Config::load_with_warnings(self.settings.sources()) {
            Ok((config, warnings)) => {
                let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
                let mut report = runtime.block_on(doctor::examine(&config));
                // A look-up of a name may still hang.
                runtime.shutdown_background();
                report.findings.extend(warnings.iter().map(finding));
                (report, ExitCode::FAILURE)
            }
            Err(faults) => {
                let findings = faults.iter().chain(faults.warnings()).map(finding).collect();
                let passed = Vec::new();
                (Report { passed, findings }, ExitCode::from(EXIT_USAGE))
            }
        };
        report.passed.sort_by_key(|passed| passed.check);
        report.findings.sort_by_key(|finding| finding.check);
        let is_well = report.findings.is_empty();
        say(match self.json {
            true => pretty(&json!({"ok": is_well, "findings": report.findings, "passed": report.passed})),
            false => text(&report),
        });
        Ok(if is_well { ExitCode::SUCCESS } else { code })
    }
}

fn finding(fault: &Fault) -> Finding {
    let remedy = match fault.key.as_str() {
        "" => "correct it as this says".to_owned(),
        key => format!("correct {key}"),
    };
    Finding::new(Check::Configuration, fault, remedy)
}

/// Formats the doctor's report as text. The findings come last, so that they stay visible in a terminal.
fn text(report: &Report) -> String {
    let line = |mark: &str, check: &str, text: &str| format!("{mark:<7} {check:<13} {text}\n");
    let mut text = String::new();
    for Passed { check, detail } in &report.passed {
        text += &line("ok", (*check).into(), detail);
    }
    for Finding { check, problem, remedy } in &report.findings {
        text += &line("PROBLEM", (*check).into(), problem);
        text += &line("", "", &format!("remedy: {remedy}"));
    }
    text + &match report.findings.len() {
        0 => "\nno problem found".to_owned(),
        1 => "\n1 problem found".to_owned(),
        count => format!("\n{count} problems found"),
    }
}
