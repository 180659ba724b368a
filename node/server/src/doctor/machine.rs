//! Checks what a node needs of its own machine: a folder, open files, its ports and its certificates.

use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rookery_config::{Config, LimitsSection};
use rookery_gateway::renewal::{EXPIRED, Files};
use rookery_platform::paths::may_write;

use super::offline::nearest_existing;
use super::{Check, OwnNode, Report};
use crate::{Listeners, open_files, sockets};

/// How many clients the open file limit must allow if `limits.connections` has its default. That default is more than many machines allow,
/// and few nodes need it.
const CLIENTS_ENOUGH: u32 = 4_096;

pub(super) async fn examine(config: &Config, own: OwnNode, report: &mut Report) {
    writable(&config.node.data_dir, "node.data_dir", report);
    if let Some(dir) = &config.node.engines_dir {
        writable(dir, "node.engines_dir", report);
    }
    open_files(config.limits.connections, report);
    certificates(config, report);
    if own == OwnNode::Running {
        return report.pass(Check::Ports, "the node runs, and has its ports");
    }
    match bind(config).await {
        Ok(()) => report.pass(Check::Ports, "the node can listen on its addresses"),
        Err(error) => {
            let remedy = "set that key to a free port on an address of this machine. If this node has the port itself, run the doctor \
                          with its node.name and node.data_dir";
            report.find(Check::Ports, format!("{error:#}"), remedy);
        }
    }
}

/// Checks that this user can write the file or folder, or create it.
pub(super) fn writable(path: &Path, key: &str, report: &mut Report) {
    let Some(nearest) = nearest_existing(path) else { return };
    match may_write(nearest) {
        Ok(()) if nearest == path || nearest.is_dir() => {
            report.pass(Check::Files, format!("{} can be written ({key})", path.display()));
        }
        // `offline` reports a file in the place of a folder.
        Ok(()) => {}
        Err(error) => report.find(
            Check::Files,
            format!("cannot write to {} ({key}): {error}", nearest.display()),
            format!("give it to the user who runs the node, or set {key} to another place"),
        ),
    }
}

fn open_files(configured: u32, report: &mut Report) {
    open_files::raise();
    let room = open_files::room_now();
    let wanted = match configured == LimitsSection::default().connections {
        true => CLIENTS_ENOUGH,
        false => configured,
    };
    if room < u64::from(wanted) {
        let problem = format!("{} ({room} of {configured})", open_files::TOO_FEW);
        return report.find(Check::OpenFiles, problem, open_files::REMEDY);
    }
    let clients = room.min(configured.into());
    report.pass(Check::OpenFiles, format!("{clients} clients can connect"));
}

/// Binds every listener, and closes it again.
async fn bind(config: &Config) -> anyhow::Result<()> {
    let listeners = Listeners::bind(config).await?;
    let optional = sockets::Optional::bind(config, listeners.client.local_addr()?).await?;
    // A node only warns if it lacks the port that domains imply.
    if let Some(address) = config.http_listener().filter(|_| optional.http.is_none()) {
        sockets::tcp("http", address).await?;
    }
    Ok(())
}

/// Reports on the node's certificates. Loading the configuration has already validated the files; the only fault with which a node still
/// starts is an expired certificate for clients.
fn certificates(config: &Config, report: &mut Report) {
    if config.certificate_files().is_some() {
        let detail = "cluster.cert names this node, and is valid under cluster.ca";
        report.pass(Check::Certificates, detail);
    }
    let Some((cert, key)) = config.tls.cert.clone().zip(config.tls.key.clone()) else {
        return;
    };
    let Some(ends_s) = Files { cert, key }.pair().ok().and_then(|pair| pair.not_after_s) else {
        return;
    };
    match (UNIX_EPOCH + Duration::from_secs(ends_s)).duration_since(SystemTime::now()) {
        Ok(left) => {
            let days = left.as_secs() / 86_400;
            report.pass(Check::Certificates, format!("tls.cert is valid for {days} more days"));
        }
        Err(_) => report.find(
            Check::Certificates,
            EXPIRED,
            "renew tls.cert, and compare this machine's clock",
        ),
    }
}
