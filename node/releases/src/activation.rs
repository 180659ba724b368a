//! Performs deploys and rollbacks of game releases. Each checks its release, has all nodes compile its modules, activates it in one
//! transaction, and has all nodes load it.
//!
//! Invariants: nothing but chunks is written before that transaction. A request's id is looked up after the state of the releases is read,
//! and the transaction succeeds only if that state is unchanged, so a request takes effect once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rookery_base::metrics::ReleaseOutcome;
use rookery_boxed::boxed;
use rookery_hosting::declared::Declared;
use rookery_hosting::modules::{Checked, Publication, refusal_of_boards, unavailable};
use rookery_protocol::Digest;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::releases::{Activation, ActivationRefusal, ReleaseRow};
use tokio_util::sync::CancellationToken;

use crate::catalog::{Catalog, signatures_of};
use crate::chunks;
use crate::deployer::{Candidate, Deployer};
use crate::retained::Release;
use crate::wire::{Activated, DeployRequest, ModuleChange, ReleaseRollback};

/// How many times an activation is attempted when concurrent changes to the game releases keep coming first.
const TRIES: usize = 8;

/// An operator's request to deploy a game release or to roll back.
enum Order<'a> {
    Deploy { candidate: Candidate, author: &'a str },
    RollBack { from: Option<u64> },
}

#[boxed]
impl Deployer {
    /// Activates a release whose chunks are uploaded. After any error but `unavailable` nothing has changed.
    pub async fn deploy(
        &self,
        request: DeployRequest,
        author: &str,
        hung_up: &CancellationToken,
    ) -> Result<Activated, Refusal> {
        let candidate = self.admit(request.manifest, request.signatures).await;
        let candidate = candidate.inspect_err(|refusal| self.count(refusal))?;
        let done = self
            .carry_out(&request.id, Order::Deploy { candidate, author }, hung_up)
            .await;
        done.inspect_err(|refusal| self.count(refusal))
    }

    /// Activates the release before the active one. After any error but `unavailable` nothing has changed.
    pub async fn roll_back(&self, request: ReleaseRollback, hung_up: &CancellationToken) -> Result<Activated, Refusal> {
        let done = self
            .carry_out(&request.id, Order::RollBack { from: request.from }, hung_up)
            .await;
        done.inspect_err(|refusal| self.count(refusal))
    }

    /// Checks and compiles a module of a release that this node or another is about to activate.
    pub async fn prepare(
        &self,
        digest: Digest,
        chunks: Vec<Digest>,
        signature: Option<String>,
    ) -> Result<Checked, Refusal> {
        let component = chunks::read_whole(self.context.store(), digest, chunks).await?;
        let publication = Publication { component, signature };
        let checked = self.modules.verify(publication).await?;
        self.modules.keep(&checked.module);
        Ok(checked)
    }

    async fn carry_out(&self, id: &str, order: Order<'_>, hung_up: &CancellationToken) -> Result<Activated, Refusal> {
        if !(8..=64).contains(&id.len()) || !id.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c)) {
            return Err(Refusal::new(
                ErrorCode::BadMessage,
                "id: 8 to 64 random ASCII letters, digits, - or _",
            ));
        }
        let _activating = self.activating.lock().await;
        for _ in 0..TRIES {
            let catalog = self.releases.read().await?;
            let done = match self.earlier_outcome(id, &order).await? {
                Some(outcome) => Some(outcome),
                None => self.activate(id, &order, &catalog, hung_up).await?,
            };
            if let Some(mut outcome) = done {
                outcome.warnings.extend(self.nodes.load().await);
                // The settings may have moved a module that is not in the release.
                (self.modules.add_missing_boards().await).map_err(|error| unavailable(&error))?;
                self.sweep_due.notify_one();
                return Ok(outcome);
            }
        }
        Err(Refusal::new(
            ErrorCode::Unavailable,
            "other deploys keep coming first; try again",
        ))
    }

    async fn earlier_outcome(&self, id: &str, order: &Order<'_>) -> Result<Option<Activated>, Refusal> {
        let stored = self.context.store().release_outcome(id).await;
        let Some(stored) = stored.map_err(|error| unavailable(&error))? else {
            return Ok(None);
        };
        let outcome = serde_json::from_str(&stored)
            .ok()
            .filter(|outcome: &Activated| match order {
                Order::Deploy { candidate, .. } => outcome.digest == candidate.digest,
                Order::RollBack { .. } => outcome.from > Some(outcome.number),
            });
        let taken = || Refusal::new(ErrorCode::StorageConflict, "another request has had this id");
        outcome.map(Some).ok_or_else(taken)
    }

    /// Makes one attempt at a deploy or rollback. Returns `None` if the stored releases have changed since `catalog` was read.
    async fn activate(
        &self,
        id: &str,
        order: &Order<'_>,
        catalog: &Catalog,
        hung_up: &CancellationToken,
    ) -> Result<Option<Activated>, Refusal> {
        let done = self.try_to_activate(id, order, catalog, hung_up).await;
        let earlier = catalog.active().and_then(|active| catalog.get(active.row.previous?));
        match (order, earlier) {
            (Order::RollBack { .. }, Some(earlier)) => {
                done.map_err(|refusal| with_way_past(earlier.row.number, refusal))
            }
            (Order::RollBack { .. } | Order::Deploy { .. }, _) => done,
        }
    }

    async fn try_to_activate(
        &self,
        id: &str,
        order: &Order<'_>,
        catalog: &Catalog,
        hung_up: &CancellationToken,
    ) -> Result<Option<Activated>, Refusal> {
        let (row, release) = order.target(catalog)?;
        let mut outcome = Activated {
            number: row.number,
            digest: row.digest,
            from: catalog.state.active,
            changes: self.compare(catalog, &release.manifest, &release.settings).await?,
            warnings: Vec::new(),
        };
        let chunks = match order {
            Order::Deploy { candidate, .. } => {
                self.check_needs(&candidate.settings)?;
                self.complete(candidate).await?
            }
            Order::RollBack { .. } => {
                outcome.warnings = self.left_behind(&release.settings).await?;
                // A retained release keeps its chunks.
                BTreeSet::new()
            }
        };
        let mut signatures = signatures_of(&row).map(|all| all.modules).unwrap_or_default();
        let (mut modules, mut seats) = (Vec::new(), BTreeMap::new());
        let in_force = (*release.settings).clone().under(self.context.config());
        for change in &outcome.changes.modules {
            let compiled = self.compile(&release, change, signatures.remove(&change.name)).await;
            let (mut checked, warnings) =
                compiled.map_err(|refusal| about(&format!("module {:?}", change.name), refusal))?;
            outcome.warnings.extend(warnings);
            for sentence in Declared::uncalled_gates(checked.module.manifest(), &in_force) {
                // Nobody can edit the release of a rollback.
                match order {
                    Order::Deploy { .. } => return Err(Refusal::new(ErrorCode::ModuleInvalid, sentence)),
                    Order::RollBack { .. } => outcome.warnings.push(sentence),
                }
            }
            checked.declared.namespace = in_force.namespace(&change.name).to_owned();
            for reference in [change.name.clone(), format!("{}@{}", change.name, change.digest)] {
                seats.insert(reference, checked.module.manifest().max_players);
            }
            modules.push((checked.new, checked.declared));
        }
        outcome
            .warnings
            .extend(self.check_queues(order, &release, &seats).await?);
        let activation = Activation {
            mark: catalog.state.mark,
            request: id.into(),
            outcome: serde_json::to_string(&outcome).expect("an outcome is plain values"),
            release: row,
            chunks,
            modules,
            guarded: catalog.guarded_under(&release),
            names_max: self.context.config().limits.modules,
        };
        if hung_up.is_cancelled() {
            return Err(Refusal::new(
                ErrorCode::Aborted,
                "the caller has hung up before the activation",
            ));
        }
        if !self.commit(&activation).await? {
            return Ok(None);
        }
        self.context.metrics().release_activation(match order {
            Order::Deploy { .. } if outcome.from == Some(outcome.number) => ReleaseOutcome::Unchanged,
            Order::Deploy { .. } => ReleaseOutcome::Deployed,
            Order::RollBack { .. } => ReleaseOutcome::RolledBack,
        });
        Ok(Some(outcome))
    }

    /// Refuses a deploy with a matchmaking queue that forms larger matches than its module accepts. `seats` has the player limits of the
    /// release's modules. A rollback and the node's own queues only get warnings, because the caller cannot edit them.
    async fn check_queues(
        &self,
        order: &Order<'_>,
        release: &Release,
        seats: &BTreeMap<String, u32>,
    ) -> Result<Vec<String>, Refusal> {
        let (config, mut warnings) = (self.context.config(), Vec::new());
        for (name, queue) in (*release.settings).clone().under(config).queues {
            let (module, formed) = (queue.module.unwrap_or_default(), queue.max_players);
            let taken = match seats.get(&module) {
                Some(taken) => *taken,
                None => match self.modules.resolve_newest(&module).await {
                    Ok(published) => published.manifest.max_players,
                    Err(refusal) if refusal.code == ErrorCode::Unavailable => return Err(refusal),
                    // A node's own queue may wait for its module.
                    Err(_) => continue,
                },
            };
            if formed > taken {
                let message =
                    format!("queues.{name}.max_players is {formed}, but the module {module:?} takes at most {taken}");
                if matches!(order, Order::Deploy { .. }) && !config.queues.by_name.contains_key(&name) {
                    return Err(Refusal::new(ErrorCode::ModuleInvalid, message));
                }
                warnings.push(message);
            }
        }
        Ok(warnings)
    }

    /// Stores a game release's manifest after checking that all chunks are uploaded. Returns the content and manifest chunks' digests.
    async fn complete(&self, candidate: &Candidate) -> Result<BTreeSet<Digest>, Refusal> {
        let wanted = BTreeMap::from_iter(candidate.manifest.chunks());
        let encoded = BTreeMap::from_iter(candidate.encoded.clone());
        let all = wanted.keys().chain(encoded.keys()).copied().collect();
        if !chunks::missing(self.context.store(), wanted).await?.is_empty() {
            return Err(chunks::not_stored());
        }
        self.write(encoded).await?;
        Ok(all)
    }

    /// Compiles a module here and, if it changes, on the other nodes at the same time. Returns it with warnings.
    async fn compile(
        &self,
        release: &Release,
        change: &ModuleChange,
        signature: Option<String>,
    ) -> Result<(Checked, Vec<String>), Refusal> {
        let (name, module) = (&change.name, &release.manifest.modules[&change.name]);
        let here = self.prepare(module.digest, module.content.chunks.to_vec(), signature.clone());
        let elsewhere = async {
            Ok(match change.from == Some(change.digest) {
                true => Vec::new(),
                false => self.nodes.prepare(module, signature).await,
            })
        };
        let (checked, lacking) = tokio::try_join!(here, elsewhere)?;
        if checked.new.name != *name {
            let message = format!("its component has the name {:?}", checked.new.name);
            return Err(Refusal::new(ErrorCode::ModuleInvalid, message));
        }
        let mut warnings = Vec::from_iter(checked.module.without_backup().map(|why| format!("{name}: {why}")));
        for (node, refusal) in lacking {
            if !matches!(refusal.code, ErrorCode::Unavailable | ErrorCode::NotReady) {
                return Err(about(&format!("node {node}"), refusal));
            }
            warnings.push(format!(
                "{node}: {name} is not compiled yet, so its first use there waits"
            ));
        }
        Ok((checked, warnings))
    }

    /// Runs the transaction that activates a game release. Returns `false` if another change to the releases came first.
    async fn commit(&self, activation: &Activation) -> Result<bool, Refusal> {
        let done = self.context.store().activate_release(activation).await;
        match done.map_err(|error| unavailable(&error))? {
            Ok(()) => Ok(true),
            Err(ActivationRefusal::Stale) => Ok(false),
            Err(ActivationRefusal::ChunksMissing) => Err(chunks::not_stored()),
            Err(ActivationRefusal::TooManyNames) => {
                let limit = activation.names_max;
                let message = format!("there would be more than {limit} modules (limits.modules)");
                Err(Refusal::new(ErrorCode::ModuleTooMany, message).with("limit", limit))
            }
            Err(ActivationRefusal::Boards(position, why)) => {
                let (module, boards) = &activation.modules[position];
                Err(about(
                    &format!("module {:?}", module.name),
                    refusal_of_boards(boards, why),
                ))
            }
        }
    }

    fn count(&self, refusal: &Refusal) {
        self.context.metrics().release_activation(match refusal.code {
            ErrorCode::Unavailable | ErrorCode::Internal => ReleaseOutcome::Failed,
            _ => ReleaseOutcome::Refused,
        });
    }
}

impl Order<'_> {
    /// The game release to activate. Deploying an unchanged project selects the active release again.
    fn target(&self, catalog: &Catalog) -> Result<(ReleaseRow, Release), Refusal> {
        let (candidate, author) = match self {
            Self::Deploy { candidate, author } => (candidate, *author),
            Self::RollBack { from } => return before(catalog, *from),
        };
        let same = catalog.active().filter(|active| active.row.digest == candidate.digest);
        let signatures = candidate.signatures.as_ref();
        let row = ReleaseRow {
            number: same.map_or(catalog.state.last + 1, |active| active.row.number),
            digest: candidate.digest,
            manifest: candidate.encoded.iter().map(|(digest, _)| *digest).collect(),
            signatures: signatures.map(|all| serde_json::to_string(all).expect("signatures are texts")),
            previous: catalog.state.active,
            author: author.into(),
            created_at: catalog.state.now_ms,
            replaced_at: None,
        };
        let release = Release::new(
            row.number,
            row.digest,
            Arc::clone(&candidate.manifest),
            Arc::clone(&candidate.settings),
        );
        Ok((row, release))
    }
}

/// The release before the active one.
fn before(catalog: &Catalog, from: Option<u64>) -> Result<(ReleaseRow, Release), Refusal> {
    let not_found = |message: String| Refusal::new(ErrorCode::StorageNotFound, message);
    let active = catalog
        .active()
        .ok_or_else(|| not_found("no release is deployed".into()))?;
    let number = active.row.number;
    if let Some(from) = from.filter(|from| *from != number) {
        return Err(Refusal::new(
            ErrorCode::StorageConflict,
            format!("release {number} is active, and not {from}"),
        ));
    }
    let earlier = active.row.previous.and_then(|previous| catalog.get(previous));
    let earlier = earlier.ok_or_else(|| not_found(format!("no release before {number} is retained")))?;
    match earlier.verdict.clone() {
        Ok(release) => Ok((earlier.row.clone(), release)),
        Err(refusal) => Err(about(&format!("release {}", earlier.row.number), refusal)),
    }
}

/// Adds advice to the error of a failed rollback to release `number`, unless that release is not the cause. A release cannot be edited, so
/// the advice is to deploy again or remove it.
fn with_way_past(number: u64, mut refusal: Refusal) -> Refusal {
    if !matches!(
        refusal.code,
        ErrorCode::Unavailable | ErrorCode::Aborted | ErrorCode::StorageConflict
    ) {
        refusal.message += &format!(
            ". Otherwise deploy corrected sources, or drop release {number} with `rookery deploy --remove {number}`: a rollback then \
             goes to the one before it, if that is retained"
        );
    }
    refusal
}

fn about(subject: &str, mut refusal: Refusal) -> Refusal {
    refusal.message = format!("{subject}: {}", refusal.message);
    refusal
}
