//! Checks the connections to peers: tries each seed and DNS name, and asks a peer to dial back.

use rookery_config::Config;
use rookery_gossip::{Examination, Peer};

use super::{Check, Report};
use crate::mesh;

/// Checks the connections to the configured peers, and returns the nodes that answered.
pub(super) async fn examine(config: &Config, report: &mut Report) -> Vec<Peer> {
    let Examination {
        peers,
        passed,
        findings,
    } = match mesh::examine(config).await {
        Ok(examination) => examination,
        Err(error) => {
            let remedy = "correct advertise.peer, or the key that this names";
            report.find(Check::Peers, format!("{error:#}"), remedy);
            return Vec::new();
        }
    };
    if config.cluster.seeds.is_empty() && config.cluster.dns.is_empty() {
        report.pass(
            Check::Peers,
            "the node looks for no others: it has no seed and no DNS name",
        );
    }
    passed.into_iter().for_each(|detail| report.pass(Check::Peers, detail));
    for finding in findings {
        report.find(Check::Peers, finding.cause, finding.remedy);
    }
    peers
}
