//! Restricts a mod's mail and transfers to its own matches, before anything leaves the sender. To the mod, any other match does not exist.

use std::sync::Arc;
use std::time::Duration;

use rookery_cluster::retry;
use rookery_config::Quota;
use rookery_executor::room::Absence;
use rookery_mods::Mod;
use rookery_protocol::MatchId;
use rookery_protocol::mods::is_marked;
use rookery_protocol::peer::{MailBody, MailMessage};

use super::{MailRouter, ROUTES_MAX};

/// Charges a modder's operations quota for looking up a match. Returns false if the modder is over quota. The sender then retries later.
pub(super) fn pays_for_look_up(of: &Mod) -> bool {
    let may = of.modder().rest(&[Quota::Operations]).is_none();
    of.modder().charge(Quota::Operations, u64::from(may));
    may
}

impl MailRouter {
    /// Whether a mod's message may be sent now. If its target is not known yet, it is looked up and the sender resends.
    pub(super) fn admits(self: &Arc<Self>, of: &Mod, message: &MailMessage) -> bool {
        let (from, to) = (message.from, message.to);
        let row = match message.body {
            MailBody::Tell { .. } => "mail.tell",
            MailBody::Player(_) => "mail.transfer",
        };
        if of.reaches_others(row) {
            return true;
        }
        let is_own = match self.matches.context.mods().of_match(to) {
            Some(target) => Some(target.name() == of.name()),
            None if !is_marked(to) => Some(false),
            None => self.mods_of_targets.lock().get(&to).map(|target| target == of.name()),
        };
        match is_own {
            Some(true) => return true,
            Some(false) => self.refuse(of, row, from, to),
            None if !pays_for_look_up(of) => {}
            None => {
                let of = of.clone();
                let router = Arc::clone(self);
                self.spawn(async move {
                    match router.matches.context.store().read_match(to).await {
                        Ok(Some(target)) if !target.status.is_live() && target.module == of.name() => {
                            router.matches.executor.target_gone(from, to, Absence::Gone);
                        }
                        Ok(Some(target)) => {
                            let mut known = router.mods_of_targets.lock();
                            if known.len() >= ROUTES_MAX {
                                known.clear();
                            }
                            known.insert(to, target.module);
                            router.matches.executor.resend_mail(from);
                        }
                        Ok(None) => router.refuse(&of, row, from, to),
                        // The sender tries again in a second.
                        Err(_) => {}
                    }
                });
            }
        }
        false
    }

    fn refuse(&self, of: &Mod, row: &str, from: MatchId, to: MatchId) {
        of.forbid(format_args!(
            "`{row}` reaches only matches of {}, unless the operator gives the grant `mail`",
            of.name()
        ));
        self.matches.executor.target_gone(from, to, Absence::Gone);
    }

    /// Resolves a match name for a mod: first among its own matches and then, if it has the `mail` grant, among all others.
    pub(super) fn find_for(&self, of: Mod, sender: MatchId, name: String) {
        let matches = Arc::clone(&self.matches);
        self.spawn(async move {
            let reaches_others = of.reaches_others("mail.tell") || of.reaches_others("mail.transfer");
            let mut found = Err(Absence::Gone);
            for name in [of.own_name("mail.claim", &name)]
                .iter()
                .chain(reaches_others.then_some(&name))
            {
                let turn = of.modder().finding.lock().await;
                if matches.executor.epoch_of(sender).is_none() || of.check_runs().is_err() {
                    break;
                }
                let _ = of.pace(&[Quota::Operations], Duration::MAX).await;
                of.modder().charge(Quota::Operations, 1);
                drop(turn);
                if let Ok(Some(row)) = retry::until_answered(|| matches.context.store().get_match(name), |_| {}).await {
                    found = Ok(row.id);
                    break;
                }
            }
            matches.executor.found(sender, name, found);
        });
    }
}
