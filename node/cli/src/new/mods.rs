//! The command `rookery new --mod`. Fetches a server's mod requirements, and writes the project that `rookery_tools::mod_project` makes.

use std::path::Path;

use anyhow::Context;
use rookery_tools::console::say;
use rookery_tools::mod_project::{ModProject, Modding};
use rookery_tools::operator::OpsOptions;
use rookery_tools::script::write;

use super::sdk::Dependency;
use super::{Template, check_empty, project};

/// Writes a mod's project: a Rust crate that depends on `sdk`, or a TypeScript project if `sdk` is `None`.
pub(super) fn create(dir: &Path, name: &str, sdk: Option<&Dependency>, ops: &OpsOptions) -> anyhow::Result<()> {
    check_empty(dir)?;
    let client = ops.client()?;
    let modding: Modding = client.get("/v1/mod").context(
        "cannot learn what a mod must fit; --ops and --token are those that the game's operator has given you",
    )?;
    let (made, ops) = (ModProject::new(name, &modding)?, without_password(client.address()));
    // Of a template's crate, its manifest, lock file and SDK remain.
    sdk.map(|sdk| super::create(dir, name, Template::TurnBased, sdk))
        .transpose()?;
    let files = if sdk.is_some() {
        made.in_rust(&ops)
    } else {
        made.in_typescript(&ops)
    };
    for (path, text) in files {
        write(&dir.join(path), text)?;
    }
    if sdk.is_none() {
        project::complete(dir, name)?;
    }
    let (rules, test) = if sdk.is_some() {
        ("src/lib.rs", "cargo test  ")
    } else {
        ("match.ts", "rookery test")
    };
    let of_base = modding.base.as_ref().map(|base| format!(" of {}", base.module));
    say(format!(
        "{} is a mod{}. Its rules go into {rules}. Next:",
        dir.display(),
        of_base.unwrap_or_default()
    ));
    say(format!("  cd {}", dir.display()));
    say(format!("  {test}    plays it without a server"));
    say(format!(
        "  rookery deploy --ops {ops} --token …    publishes it as {}.{name}",
        modding.modder
    ));
    Ok(())
}

/// Removes the credentials from an HTTP address. The address of a server behind a proxy may contain the proxy's password.
fn without_password(address: &str) -> String {
    match address.split_once("://") {
        Some((scheme @ ("http" | "https"), rest)) => format!("{scheme}://{}", rest.rsplit('@').next().unwrap_or(rest)),
        Some(_) | None => address.into(),
    }
}

#[cfg(test)]
mod tests;
