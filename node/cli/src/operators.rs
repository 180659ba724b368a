//! `rookery operator …`: makes, lists and revokes named tokens, through any node.

use std::process::ExitCode;
use std::time::{Duration, UNIX_EPOCH};

use clap::{Args, Subcommand};
use rookery_admin::ops::api::Class;
use rookery_admin::ops::operators::{NewOperator, OperatorRequest, OperatorView, OperatorsView};
use rookery_tools::console::say;
use rookery_tools::operator::{OpsOptions, pretty, segment};
use serde_json::Value;

use super::records::time;
use super::table::{or_dash, table};

/// Make, list and revoke named tokens, which have fewer rights than ops.token. It needs ops.token.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery operator add ana --class view,moderate")]
pub(super) struct Operator {
    #[command(subcommand)]
    command: OperatorCommand,
}

#[derive(Debug, Subcommand)]
enum OperatorCommand {
    /// Make a token and print it. It is never shown again.
    #[command(after_help = "Example:\n  rookery operator add ana --class view,moderate --expires 90d > ana.token")]
    Add(Add),
    /// List the tokens with their classes. `rookery mod list` has the modders.
    #[command(after_help = "Example:\n  rookery operator list")]
    List(OpsOptions),
    /// Revoke a token on all nodes. A modder keeps their mods, and gets a new token with `add`.
    #[command(after_help = "Example:\n  rookery operator remove ana")]
    Remove(Remove),
}

#[derive(Debug, Args)]
struct Add {
    /// The name of the person or program, which the audit log shows.
    name: String,
    /// The token's classes, with commas: view, moderate, deploy, erase. No class includes another. Or only release, for `rookery deploy`;
    /// or only mod, for a modder, whose mods are then called NAME.something.
    #[arg(
        long = "class",
        alias = "classes",
        value_name = "CLASSES",
        required = true,
        value_delimiter = ','
    )]
    classes: Vec<Class>,
    /// How long it is valid, such as 12h or 90d. Without it, until it is revoked.
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    expires: Option<Duration>,
    #[command(flatten)]
    ops: OpsOptions,
}

#[derive(Debug, Args)]
struct Remove {
    /// The token's name.
    name: String,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Operator {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match self.command {
            OperatorCommand::Add(add) => add.run()?,
            OperatorCommand::List(ops) => {
                let all: OperatorsView = ops.client()?.get("/v1/operators")?;
                let rows: Vec<_> = all.operators.iter().map(row).collect();
                say(match ops.json {
                    true => pretty(&all),
                    false => table(&["NAME", "CLASSES", "CREATED", "EXPIRES"], &rows),
                });
            }
            OperatorCommand::Remove(Remove { name, ops }) => {
                let answer: Value = ops.client()?.delete(&format!("/v1/operators/{}", segment(&name)))?;
                say(match ops.json {
                    true => pretty(&answer),
                    false => format!("the token of {} is revoked", name.trim()),
                });
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

impl Add {
    fn run(self) -> anyhow::Result<()> {
        let from_now = |time: Duration| u64::try_from(now().saturating_add(time).as_millis()).unwrap_or(u64::MAX);
        let request = OperatorRequest {
            name: self.name,
            classes: self.classes,
            expires_at: self.expires.map(from_now),
        };
        let made: NewOperator = self.ops.client()?.post("/v1/operators", request)?;
        if self.ops.json {
            say(pretty(&made));
            return Ok(());
        }
        say(made.token);
        let (name, classes) = (&made.operator.name, classes(&made.operator));
        eprintln!("rookery: the token of {name} has these classes: {classes}. Keep it: it is never shown again");
        Ok(())
    }
}

fn row(operator: &OperatorView) -> Vec<String> {
    let expires = operator.expires_at.map(|at| match Duration::from_millis(at) <= now() {
        true => format!("{} (expired)", time(at)),
        false => time(at),
    });
    vec![
        operator.name.clone(),
        classes(operator),
        time(operator.created_at),
        or_dash(expires),
    ]
}

fn classes(operator: &OperatorView) -> String {
    let names: Vec<&str> = operator.classes.iter().map(|class| class.as_str()).collect();
    names.join(",")
}

fn now() -> Duration {
    UNIX_EPOCH.elapsed().unwrap_or_default()
}
