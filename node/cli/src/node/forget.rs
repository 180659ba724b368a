//! `rookery node forget`: declares nodes dead that will not return.

use std::process::ExitCode;

use clap::Args;
use rookery_admin::ops::view::ClusterView;
use rookery_tools::console::say;
use rookery_tools::operator::{OpsOptions, pretty, segment};
use serde_json::{Value, json};

/// Count a node that will not return as dead, so that nobody waits for its leases to end.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  rookery node forget rook-3 --ops http://127.0.0.1:7702")]
pub(super) struct Forget {
    /// The node's name.
    #[arg(required_unless_present = "silent")]
    name: Option<String>,
    /// Forget every node that `rookery status` shows as silent. Be sure that they are dead, and not merely cut off.
    #[arg(long, conflicts_with = "name")]
    silent: bool,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Forget {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let client = self.ops.client()?;
        let names = match self.name {
            Some(name) => vec![name],
            None => {
                let cluster: ClusterView = client.get("/v1/cluster")?;
                anyhow::ensure!(
                    !cluster.without_store || !cluster.silent.is_empty(),
                    "no answer from the database, so it is not known which nodes are silent; try again"
                );
                cluster.silent.into_iter().map(|node| node.name).collect()
            }
        };
        for name in &names {
            client.post::<Value>(&format!("/v1/nodes/{}/forget", segment(name)), json!({}))?;
            if !self.ops.json {
                say(format!("{name} counts as dead; what it held goes on elsewhere"));
            }
        }
        if self.ops.json {
            say(pretty(&if self.silent {
                json!({"forgotten": names})
            } else {
                json!({})
            }));
        } else if names.is_empty() {
            say("no node is known to be silent");
        }
        Ok(ExitCode::SUCCESS)
    }
}
