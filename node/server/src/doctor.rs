//! Checks a node's settings against its surroundings, for `rookery doctor`: the machine, the database and the other nodes.
//!
//! Invariants: it migrates, registers and creates nothing, and it finishes by its deadline even if nothing responds. A fault that a
//! starting node would also report gets the same message.

mod database;
mod machine;
mod offline;
mod peers;
mod report;

use std::time::Duration;

use rookery_boxed::boxed;
use rookery_cluster::member::life_of;
use rookery_config::Config;
use tokio::time::Instant;

pub use self::offline::offline;
pub use self::report::{Check, Finding, Passed, Report};
use crate::{NameTaken, life_file};

/// The deadline for all checks. Anything that has not answered by then is reported as unresponsive. The mesh check takes up to 9 s, and
/// then the peers' rows are read from the database.
const WITHIN: Duration = Duration::from_millis(9_400);

/// Whether the node that this configuration describes is running. If so, its name and ports are expected to be in use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum OwnNode {
    Running,
    Stopped,
}

/// Runs all checks.
#[boxed]
pub async fn examine(config: &Config) -> Report {
    let until = Instant::now() + WITHIN;
    let own = match life_file::is_held(&config.node.data_dir, &config.node_name()) {
        true => OwnNode::Running,
        false => OwnNode::Stopped,
    };
    let mut report = Report::default();
    report.findings.extend(offline(config));
    machine::examine(config, own, &mut report).await;
    let mut of_peers = Report::default();
    let (visited, peers) = tokio::join!(
        database::Visited::examine(config, own, until, &mut report),
        peers::examine(config, &mut of_peers)
    );
    report.passed.extend(of_peers.passed);
    for Finding { check, problem, remedy } in of_peers.findings {
        report.find(check, problem, remedy);
    }
    let name = config.node_name();
    // A namesake with another database shows only in the mesh.
    if let Some(namesake) = peers.iter().find(|peer| peer.node.as_str() == name.as_str())
        && own == OwnNode::Stopped
        && report.findings.iter().all(|finding| finding.check != Check::Name)
    {
        report.passed.retain(|passed| passed.check != Check::Name);
        let peer = namesake.addr.clone();
        report.find(Check::Name, NameTaken { name, peer }.problem(), NameTaken::REMEDY);
    }
    if let Some(visited) = visited {
        let lives = Vec::from_iter(peers.iter().filter_map(life_of));
        visited.compare(&lives, &mut report).await;
    }
    report
}
