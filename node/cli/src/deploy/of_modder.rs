//! `rookery deploy` with a modder's token: it publishes the project's modules as mods, and touches no release.

use std::process::ExitCode;

use anyhow::ensure;
use rookery_admin::ops::mods::view::ModderDetail;
use rookery_tools::console::say;
use rookery_tools::operator::pretty;

use super::Deploy;
use crate::mods;

/// The error for an option that cannot be used with this class of token.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct NotForThisToken(pub(super) String);

impl Deploy {
    pub(super) fn ship_mods(&self) -> anyhow::Result<ExitCode> {
        let wrong = |message: &str| NotForThisToken(message.into());
        ensure!(
            !self.rollback,
            wrong("a mod has no releases: deploy the earlier sources again")
        );
        ensure!(self.key.is_none(), wrong("a mod is not signed: leave out --key"));
        ensure!(
            !self.project.names_more_than_modules(),
            wrong("a mod brings no page and no settings: the game's own client plays it")
        );
        if self.list {
            return mods::list(&self.ops).map(|()| ExitCode::SUCCESS);
        }
        if let Some(name) = &self.remove {
            return mods::remove(&self.ops, name, false).map(|()| ExitCode::SUCCESS);
        }
        let (paths, client) = (self.project.modules()?, self.ops.client()?);
        // A wrong address or token shows before a long build.
        let before: ModderDetail = client.get("/v1/mod")?;
        let built = paths.iter().map(|path| self.project.build_module(path));
        let (built, mut all) = (built.collect::<anyhow::Result<Vec<_>>>()?, Vec::new());
        for (name, component) in built {
            if self.dry_run {
                self.tell([format!(
                    "a deploy would publish {}.{name}; nothing is changed",
                    before.view.modder
                )]);
                continue;
            }
            let published = mods::publish(&client, &component, self.upgrade)?;
            let (name, version) = (&published.name, &published.version);
            self.tell([format!(
                "{name} {version} is live; `rookery mod logs --follow` shows what it logs"
            )]);
            match before.matches.iter().filter(|it| it.module == *name).count() {
                0 if published.upgraded == 0 => {}
                _ if self.upgrade => self.tell([format!("running matches that were upgraded: {}", published.upgraded)]),
                _ => self.tell([
                    "running matches keep their version; `rookery deploy --upgrade` gives them this one".into(),
                ]),
            }
            all.push(published);
        }
        if self.ops.json {
            say(pretty(&serde_json::json!({ "mods": all })));
        }
        let left: usize = all.iter().map(|published| published.not_upgraded.len()).sum();
        ensure!(
            left == 0,
            "the version is live, but {left} of its matches are not upgraded"
        );
        Ok(ExitCode::SUCCESS)
    }
}
