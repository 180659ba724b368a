//! Performs the effects of mods' matches. Each modder has a separate queue, rate-limited by their quota. A match that requests more fills
//! its outbox, and is answered `busy`.

use std::sync::Arc;
use std::time::Duration;

use rookery_config::Quota;
use rookery_executor::executor::EffectOf;
use rookery_hosting::commits::{is_repeat, until_decided};
use rookery_hosting::executor_host::stored_id;
use rookery_mods::{Denied, Mod};
use rookery_rules::requests::Way;
use rookery_runtime::matches::effect::Effect;
use rookery_store::{Change, Committed, op};
use tokio::sync::{Mutex, Semaphore, mpsc};

use super::queue::{self, Attempt};
use super::work::{Job, Work};
use super::{Answers, Effects, effects_of, is_http};

/// The estimated database overhead of a stored value, in addition to the bytes of its key and data.
const ROW_BYTES: usize = 256;

/// How many database connections the matches of all mods share.
pub(super) const CONNECTIONS: usize = 1;

/// Rate-limits one modder's batches of effects. They run one at a time, each once the modder's quota has covered the previous one.
pub(super) struct Pace {
    of: Mod,
    pub(super) turn: Mutex<()>,
}

impl Pace {
    pub(super) async fn wait(&self, attempt: &Attempt<Work>, effects: &Effects) {
        // A mod that is being stopped does not wait, whichever of the modder's mods it is.
        let of = attempt
            .runs
            .first()
            .and_then(|run| effects.context.mods().of_match(run.match_id));
        if let Some(of) = of {
            let _ = of.pace(&[Quota::Operations], Duration::MAX).await;
        }
    }

    /// Charges the modder's quota for the bytes of the values that a batch has read.
    pub(super) fn charge(&self, attempt: &Attempt<Work>, answers: &Answers) {
        for ((_, item), answer) in effects_of(attempt).zip(answers) {
            if let (Job::Read(_) | Job::Scan { .. }, Ok(Ok(entries))) = (&item.work.job, answer) {
                self.of
                    .charge_bytes(entries.iter().map(|entry| ROW_BYTES + entry.data.len()).sum());
            }
        }
    }
}

impl Effects {
    /// Starts the queue of this mod's modder.
    pub(super) fn start_queue_of(
        self: &Arc<Self>,
        of: Mod,
        connections: Arc<Semaphore>,
    ) -> mpsc::UnboundedSender<EffectOf> {
        let ((sender, mut wanted), (admitted, items)) =
            (mpsc::unbounded_channel::<EffectOf>(), mpsc::unbounded_channel());
        let this = Arc::clone(self);
        self.context.spawn(async move {
            let admitting = async {
                while let Some(wanted) = wanted.recv().await {
                    let of = this
                        .context
                        .mods()
                        .of(&wanted.module)
                        .expect("only mods have such a queue");
                    let _ = of.pace(&[Quota::Operations], Duration::MAX).await;
                    if is_http(&wanted.effect) {
                        this.context.spawn(Arc::clone(&this).ask_endpoint(wanted));
                    } else {
                        let _ = admitted.send((wanted.match_id, wanted.epoch, this.admit(&of, wanted).await));
                    }
                }
            };
            let pace = Pace {
                of,
                turn: Mutex::new(()),
            };
            tokio::join!(admitting, this.run(items, Some, &connections, Some(&pace)));
        });
        sender
    }

    /// Validates a mod's effect as [`Effects::item`] does, and also checks it against the mods' permissions and the modder's quotas.
    async fn admit(&self, of: &Mod, mut wanted: EffectOf) -> queue::Item<Work> {
        let match_id = wanted.match_id;
        let row = match &mut wanted.effect {
            Effect::Tell { .. } => "mail.tell".into(),
            Effect::Transfer { .. } => "mail.transfer".into(),
            Effect::Say { .. } => "mail.say".into(),
            Effect::Claim { name, .. } => {
                *name = of.own_name("mail.claim", name);
                "mail.claim".into()
            }
            Effect::Release { name } => {
                *name = of.own_name("mail.release", name);
                "mail.release".into()
            }
            Effect::StorageRead { .. } => "storage.read".into(),
            Effect::StorageWrite { .. } => "storage.write".into(),
            Effect::StorageScan { .. } => "storage.scan".into(),
            Effect::ContentRead { .. } => "content.read".into(),
            Effect::Backend { json, .. } if Way::of(json) == Way::Commit => "commit".into(),
            Effect::Backend { json, .. } => op::op_of(json).unwrap_or_default().into_owned(),
        };
        let mut item = self.item(wanted);
        let admitting = || async {
            match &item.work.job {
                // The backend admits and charges reads, since functions make them too.
                Job::Ask { .. } | Job::Reject(_) => Ok(()),
                Job::Write(Change::Commit(commit)) => of.admit_commit(commit).await,
                Job::Write(Change::Value(change)) => {
                    let Some(value) = &change.value else {
                        of.note_deleted();
                        return of.admit(&row, Vec::new()).await;
                    };
                    let bytes = ROW_BYTES + change.key.collection.len() + change.key.key.len() + value.len();
                    of.admit(&row, Vec::from_iter(change.key.owner)).await?;
                    of.charge_bytes(bytes);
                    of.admit_bytes(bytes as u64).map_err(Denied::from)
                }
                Job::Claim(name) => {
                    of.admit(&row, Vec::new()).await?;
                    of.admit_bytes((ROW_BYTES + name.len()) as u64).map_err(Denied::from)
                }
                _ => of.admit(&row, Vec::new()).await,
            }
        };
        let store = self.context.store();
        let was_applied = || async {
            match &item.work.job {
                Job::Write(Change::Commit(commit)) => {
                    // It may have been refused before it was counted.
                    of.modder().charge(Quota::Operations, 1);
                    is_repeat(store, commit).await
                }
                Job::Write(Change::Value(_) | Change::Line(_)) => {
                    store.knows_effect(stored_id(match_id, item.id)).await
                }
                Job::Claim(name) => store.has_name(name, match_id).await,
                _ => Ok(false),
            }
        };
        let decided = until_decided(admitting, was_applied).await;
        if !matches!(item.work.job, Job::Ask { .. } | Job::Write(Change::Commit(_))) {
            of.modder().charge(Quota::Operations, 1);
        }
        if let (Ok(true), Job::Write(Change::Commit(repeat))) = (&decided, &mut item.work.job) {
            repeat.ops.clear();
        }
        if let Err(rejection) = decided {
            item.way = queue::Way::Local;
            item.work.job = match &item.work.job {
                Job::Write(Change::Commit(_)) => {
                    self.note(match_id, &Committed::Refused(rejection.clone()));
                    Job::Reject(rejection)
                }
                _ if rejection.error == "quota" => Job::Refuse("too_large"),
                _ => Job::Refuse("refused"),
            };
        }
        item
    }
}
