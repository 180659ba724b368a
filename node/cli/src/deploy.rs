//! `rookery deploy`: ships a project as one release, returns to the release before, or lists them.

mod of_modder;
mod project;
mod report;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, ensure};
use bytesize::ByteSize;
use rookery_releases::wire::{Activated, PlanRequest, Signatures};
use rookery_tools::console::say;
use rookery_tools::deploy::{Interrupt, Server, printable};
use rookery_tools::operator::{OpsOptions, pretty};
use serde_json::{Value, json};

pub(super) use self::of_modder::NotForThisToken;
use self::project::Project;
use super::matches::upgrade_to_release;
use super::module::signing_key;
use crate::partial;

/// The options of `rookery deploy` that apply only when a new game release is built.
const OF_A_BUILD: [&str; 6] = ["modules", "page", "no_page", "config", "sources", "dry_run"];

/// Build a project, and ship its modules, its page and its queues to a server as one release. With a modder's token, publish its
/// modules as mods.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Example:\n  rookery deploy --ops ana@play.example.net\n  rookery deploy --ops ana@play.example.net --rollback"
)]
pub(super) struct Deploy {
    #[command(flatten)]
    project: Project,
    /// Sign the release with this private key, as `rookery module keygen` writes it. Needed where the cluster sets `modules.keys`.
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// Also upgrade the running matches, in stages. Without it they keep their version.
    #[arg(long)]
    upgrade: bool,
    /// Build, and only show what would change.
    #[arg(long)]
    dry_run: bool,
    /// Return to the release before the active one. Stored data stays as it is. Needs no project.
    #[arg(long, conflicts_with_all = OF_A_BUILD)]
    rollback: bool,
    /// List the releases that the server keeps.
    #[arg(long, conflicts_with_all = OF_A_BUILD, conflicts_with_all = ["rollback", "upgrade"])]
    list: bool,
    /// Remove an inactive release, so that its files are no longer served. With a modder's token, remove the mod of this name.
    #[arg(long, value_name = "N", conflicts_with_all = OF_A_BUILD, conflicts_with_all = ["rollback", "upgrade", "list"])]
    remove: Option<String>,
    #[command(flatten)]
    ops: OpsOptions,
}

impl Deploy {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        if self.ops.client()?.is_modder() {
            return self.ship_mods();
        }
        if self.list {
            let releases = self.connect()?.releases;
            say(if self.ops.json {
                pretty(&releases)
            } else {
                report::releases(&releases)
            });
            return Ok(ExitCode::SUCCESS);
        }
        if let Some(number) = &self.remove {
            let number: u64 = number
                .parse()
                .map_err(|_| NotForThisToken(format!("--remove takes the number of a release, not `{number}`")))?;
            let answer: Value = self.connect()?.client.delete(&format!("/v1/releases/{number}"))?;
            say(if self.ops.json {
                pretty(&answer)
            } else {
                format!("release {number} is removed")
            });
            return partial::applied(&answer, "its files may be served").map(|()| ExitCode::SUCCESS);
        }
        let interrupt = Interrupt::listen()?;
        if !self.rollback {
            return self.ship(&interrupt);
        }
        let server = self.connect()?;
        let activated = server.roll_back(&interrupt)?;
        self.tell(report::changes(&activated.changes));
        self.tell(["stored data stays as it is: nothing that players have done is rolled back".into()]);
        self.finish(&server, &activated, 0)
    }

    fn connect(&self) -> anyhow::Result<Server> {
        Server::connect(self.ops.client()?)
    }

    fn ship(&self, interrupt: &Interrupt) -> anyhow::Result<ExitCode> {
        let modules = self.project.modules()?;
        let key = self.key.as_deref().map(signing_key).transpose()?;
        // A wrong address or token shows before a long build.
        let server = self.connect()?;
        let bundle = self.project.build(&modules, self.key.as_deref(), interrupt.scratch())?;
        let release = PlanRequest {
            manifest: bundle.manifest.clone(),
            signatures: key.map(|key| Signatures::of(&bundle.manifest, &key)),
        };
        let plan = server.plan(&release)?;
        ensure!(
            self.project.no_page || !release.manifest.files.is_empty() || plan.changes.files.removed.count == 0,
            "the active release has a page, and this one has none; name its folder with --page, or remove it with --no-page"
        );
        ensure!(
            plan.changes.settings.removed.count == 0 || self.project.config()?.is_some(),
            "the active release has settings, and no world.toml was found; name their file with --config, or remove them with an empty one"
        );
        ensure!(
            plan.left_behind.is_empty() || self.project.force,
            "{}; keep the namespace as it is, or deploy with --force (upgrade step \"deploys\")",
            printable(&plan.left_behind.join("; "))
        );
        self.tell(report::changes(&plan.changes));
        if self.dry_run {
            let bytes = Server::bytes_to_send(&bundle, &plan);
            say(match self.ops.json {
                true => pretty(&json!({"active": plan.active, "changes": plan.changes, "missing_bytes": bytes})),
                false => format!("a deploy would send {}; the game is unchanged", ByteSize(bytes)),
            });
            return Ok(ExitCode::SUCCESS);
        }
        let (activated, sent_bytes) = server.deploy(&bundle, &release, plan, interrupt)?;
        self.finish(&server, &activated, sent_bytes)
    }

    /// Upgrades the running matches if `--upgrade` was given, and prints the result of the deploy.
    fn finish(&self, server: &Server, activated: &Activated, sent_bytes: u64) -> anyhow::Result<ExitCode> {
        for warning in &activated.warnings {
            eprintln!("warning: {}", printable(warning));
        }
        let (number, modules) = (activated.number, &activated.changes.modules);
        let upgrade = self
            .upgrade
            .then(|| upgrade_to_release(&server.client, modules))
            .transpose();
        self.tell(upgrade.iter().flatten().map(ToString::to_string));
        if !self.upgrade
            && modules
                .iter()
                .any(|module| module.from.is_some_and(|from| from != module.digest))
        {
            let remedy = if self.rollback {
                "rookery match upgrade --all"
            } else {
                "rookery deploy --upgrade"
            };
            self.tell([format!(
                "running matches keep their version; `{remedy}` gives them this one"
            )]);
        }
        let (advertised, ops) = (
            server.releases.url.as_deref().unwrap_or_default(),
            server.client.address(),
        );
        if ops.starts_with("ssh:") && advertised.contains("//127.") {
            eprintln!("warning: the node gives players a loopback address; see its listen.client and advertise.client");
        }
        let url = report::game_url(advertised, ops);
        self.tell([report::outcome(activated, url.as_deref())]);
        if self.ops.json {
            let mut answer = json!(activated);
            answer["url"] = json!(url);
            answer["sent_bytes"] = json!(sent_bytes);
            answer["upgrade"] = json!(upgrade.as_ref().ok());
            say(pretty(&answer));
        }
        let remedy = match (self.rollback, &upgrade) {
            (true, Ok(Some(upgrade))) if upgrade.is_stuck() => {
                "the lines above say what they need, and then `rookery match upgrade --all` at an operators' listener does the rest"
            }
            (true, _) => "`rookery match upgrade --all` at an operators' listener does the rest",
            (false, Ok(Some(upgrade))) if upgrade.has_failures() => {
                "deploy a corrected version with --upgrade, or go back with --rollback --upgrade"
            }
            (false, Ok(Some(upgrade))) if upgrade.is_stuck() => {
                "the lines above say what they need, and then deploy again with --upgrade"
            }
            (false, _) => "deploy again with --upgrade, or go back with --rollback --upgrade",
        };
        let unfinished = || format!("release {number} is active, but not all matches are upgraded; {remedy}");
        ensure!(
            upgrade.with_context(unfinished)?.is_none_or(|upgrade| upgrade.is_ok()),
            "{}",
            unfinished()
        );
        Ok(ExitCode::SUCCESS)
    }

    /// Prints human-readable lines, unless `--json` was given.
    fn tell(&self, lines: impl IntoIterator<Item = String>) {
        for line in lines.into_iter().filter(|_| !self.ops.json) {
            say(printable(&line));
        }
    }
}
