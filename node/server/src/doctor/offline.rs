//! Finds problems that would stop a node with a valid configuration from starting, and that can be detected without a network. `rookery
//! config check` runs these checks too, so none depends on the user who runs them.

use std::path::Path;

use rookery_config::Config;

use super::{Check, Finding};
use crate::accounts;

/// Runs the checks that need no network. Each finding's problem is the error with which the node would exit.
pub fn offline(config: &Config) -> Vec<Finding> {
    let mut findings = Vec::new();
    if let Err(error) = rookery_store::check_url(&config.store_url()) {
        findings.push(Finding::new(Check::Database, error, "correct store.url"));
    }
    if let Ok(Some(Err(error))) = accounts::issuer(config).map(|issuer| issuer.map(|issuer| issuer.check_file())) {
        let remedy = "let auth.key name the issuer's public keys, as PEM or a JWKS";
        findings.push(Finding::new(Check::Certificates, error, remedy));
    }
    for problem in rookery_auth::Providers::key_faults(&config.providers) {
        let remedy = "let the provider's `key` be the platform's public key: its URL, its file or its text";
        findings.push(Finding::new(Check::Certificates, problem, remedy));
    }
    let dir = &config.node.data_dir;
    if let Some(file) = nearest_existing(dir).filter(|nearest| !nearest.is_dir()) {
        let problem = format!(
            "{}: {} is no folder",
            crate::data_dir::cannot_create(dir),
            file.display()
        );
        findings.push(Finding::new(Check::Files, problem, "set node.data_dir to a folder"));
    }
    findings
}

/// The path itself, or the nearest above it that exists.
pub(super) fn nearest_existing(path: &Path) -> Option<&Path> {
    let mut paths = path.ancestors().chain([Path::new(".")]);
    paths.find(|path| path.exists())
}
