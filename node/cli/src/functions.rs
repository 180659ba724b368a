//! The commands `rookery function list` and `rookery function call`.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use rookery_admin::ops::functions::{CallRequest, Called, FunctionsView};
use rookery_protocol::client::JsonText;
use rookery_tools::console::say;
use rookery_tools::operator::{OpsOptions, inert, pretty, segment};
use serde_json::value::RawValue;

use super::logs::printable;
use super::matches::orders::read_data;
use super::table::table;

/// List the functions of published modules, or call one.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery function list")]
pub(super) struct Function {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the functions, jobs, hooks and gates of the current version of each module.
    #[command(after_help = "Example:\n  rookery function list")]
    List {
        #[command(flatten)]
        ops: OpsOptions,
    },
    /// Call a function, a job or a hook, and print its answer. Its log goes to stderr.
    #[command(after_help = "Example:\n  rookery function call shop buy sword --player 01k7x0w3m5c2s8j4q6r9t1v0yz")]
    Call {
        /// The module's name.
        module: String,
        /// The function's name.
        function: String,
        /// Its argument, as JSON. Plain words are sent as a string.
        #[arg(value_parser = read_data, allow_negative_numbers = true)]
        data: Option<Box<RawValue>>,
        /// Call it for the player with this id.
        #[arg(long)]
        player: Option<String>,
        /// An idempotency key: a repeated call with the same key is applied once, and gets the first answer.
        #[arg(long)]
        key: Option<String>,
        #[command(flatten)]
        ops: OpsOptions,
    },
}

impl Function {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match self.action {
            Action::List { ops } => {
                let view: FunctionsView = ops.client()?.get("/v1/functions")?;
                let rows = view.functions.iter();
                let rows: Vec<_> = rows
                    .map(|one| vec![one.module.clone(), one.function.clone(), one.kind.clone()])
                    .collect();
                say(if ops.json {
                    pretty(&view)
                } else {
                    table(&["MODULE", "FUNCTION", "KIND"], &rows)
                });
            }
            Action::Call {
                module,
                function,
                data,
                player,
                key,
                ops,
            } => {
                let path = format!("/v1/functions/{}/{}", segment(&module), segment(&function));
                let data = data.as_deref().map(JsonText::from);
                let called: Called = ops.client()?.post(&path, CallRequest { data, key, player })?;
                if ops.json {
                    say(pretty(&called));
                } else {
                    called.log.iter().for_each(|line| eprintln!("{}", printable(line)));
                    say(inert(called.data.as_ref().map_or("null", JsonText::as_str)));
                }
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}
