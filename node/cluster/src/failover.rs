//! Keeps all nodes on one PostgreSQL primary, and repairs the writes that a failover has lost. This is the driver of `failover/choice.rs`.
//!
//! When a node reaches a different server, its statements are held at the store's gate. It asks the other nodes for their commit counters,
//! and compares all of them with the database. If nothing is missing, it continues. Otherwise it asks which primaries they reach, records
//! the loss, rewrites the rows of its matches, and waits until the others have rewritten theirs. So nobody acts on a row that is about to
//! be corrected.
//!
//! The counters are also in gossip, in case a node dies together with the primary. They are sent at once after a sign-out or an operator's
//! request, and the other nodes remember them (`heard`). A loss goes unnoticed if every node that knew of it dies.

mod choice;
mod heard;
mod hosts;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use rookery_base::beat;
use rookery_base::clock::boot_ms;
use rookery_boxed::boxed;
use rookery_gossip::Member;
use rookery_protocol::peer::failover::Position;
use rookery_protocol::peer::{PeerAnswer, PeerRequest};
use rookery_protocol::{MatchId, NodeLife};
use rookery_store::{Gate, Passage, Sight, StoreError, outranks};
use tokio::time::{Instant, sleep, timeout};

use self::choice::{Choice, Verdict};
use self::heard::Heard;
use crate::context::NodeContext;
use crate::facts::{POSITION, position_of};
use crate::member::{life_of, may_answer};
use crate::peers::Peers;
use crate::retry;

/// How often a node publishes its write position (commit counters) in gossip, and compares it with those of the others.
const STATE_EVERY: Duration = Duration::from_secs(1);

/// How often a node inspects the database when nothing has prompted it to. This is the only way that it detects an operator's `--restored`.
const INSPECT_EVERY: Duration = Duration::from_secs(8);

/// The minimum time between two inspections of the database, and between two queries to the other nodes.
const PAUSE: Duration = Duration::from_millis(100);

/// The minimum time between two broadcasts of this node's write position to the other nodes.
const TELL_GAP: Duration = Duration::from_millis(20);

/// The timeout for asking another node for its write position. `INSPECT_WITHIN` is added if that node must inspect its database first.
const ANSWER_WITHIN: Duration = Duration::from_millis(750);
const INSPECT_WITHIN: Duration = Duration::from_millis(1_250);

/// How long a node waits for the others to rewrite their lost rows after a failover. One may first have to time out a dead connection.
const MENDED_WITHIN: Duration = Duration::from_secs(6);

/// The most commit counters, one for each connection slot, that a node publishes in gossip.
const STATED_SLOTS_MAX: usize = 64;

const REPLACED: &str =
    "is a primary that another one has replaced: let store.url lead to the new one, or run `rookery store choose`";
const SPLIT: &str = "has two primaries: choose one with `rookery store choose`";

type Positions = Vec<(NodeLife, Position)>;

/// A callback that tells whether this node holds a match, in any form.
pub type Has = Box<dyn Fn(MatchId) -> bool + Send + Sync>;

/// Tells whether a node process is unverified: it started while this node could not write, and is not known to use the same database.
pub type IsUnproven = Box<dyn Fn(&NodeLife) -> bool + Send + Sync>;

pub struct Failover {
    context: Arc<NodeContext>,
    peers: Peers,
    has: Has,
    is_unproven: OnceLock<IsUnproven>,
    /// When the last loss of writes that this node has repaired was found. See [`Position::mended_ms`].
    mended_ms: AtomicU64,
    heard: Mutex<Heard>,
}

#[boxed]
impl Failover {
    pub fn new(context: Arc<NodeContext>, peers: Peers, has: Has) -> Arc<Self> {
        // Losses from before this life are none of its concern.
        let before = context.store().losses_within(Duration::from_secs(u32::MAX.into()));
        let mended_ms = before.first().map_or(0, |loss| loss.found_ms).into();
        Arc::new(Self {
            context,
            peers,
            has,
            is_unproven: OnceLock::new(),
            mended_ms,
            heard: Mutex::default(),
        })
    }

    /// Sets the callback that identifies node processes that may be using a copy of the database. Their commit counters are no evidence of
    /// lost writes, and their primaries count only if they outrank this node's.
    pub fn distrust(&self, is_unproven: IsUnproven) {
        self.is_unproven.get_or_init(|| is_unproven);
    }

    fn trusts(&self, life: &NodeLife) -> bool {
        self.is_unproven.get().is_none_or(|is_unproven| !is_unproven(life))
    }

    /// Runs the failover checks in a loop. Returns only when the node must restart, because the database was replaced on purpose.
    pub async fn keep(self: Arc<Self>) {
        let Some(gate) = self.context.store().gate() else {
            return std::future::pending().await;
        };
        gate.enroll(self.context.local().name.as_str(), self.context.local().generation);
        self.context.spawn(Arc::clone(&self).keep_stating());
        self.context.spawn(Arc::clone(&self).keep_telling());
        for host in self.context.store().host_watches() {
            self.context
                .spawn(hosts::keep_watching(self.context.store().clone(), host));
        }
        let (mut choice, mut forgot, mut pause) = (Choice::default(), Instant::now(), PAUSE);
        loop {
            let settled = self.settle(gate, &mut choice).await;
            match &settled {
                Ok(false) => return gate.refuse("was restored"),
                Ok(true) if gate.passage() == Passage::Open && forgot.elapsed() >= INSPECT_EVERY => {
                    forgot = Instant::now();
                    self.context.store().forget_held(&self.has);
                    self.heard.lock().forget_old(boot_ms());
                }
                Ok(true) => {}
                Err(error) if error.is_unavailable() || pause > PAUSE => {
                    tracing::debug!(
                        error = error as &dyn std::error::Error,
                        "the database was not inspected"
                    );
                }
                Err(error) => tracing::warn!(
                    error = error as &dyn std::error::Error,
                    "the database cannot be checked for lost writes"
                ),
            }
            let is_stopped = matches!(gate.passage(), Passage::Refused(_));
            self.context.metrics().store_split.set(is_stopped.into());
            pause = if is_stopped || settled.is_err() {
                PAUSE * 4
            } else {
                PAUSE
            };
            sleep(pause).await;
            if gate.passage() == Passage::Open && settled.is_ok() {
                let _ = timeout(INSPECT_EVERY, gate.rung()).await;
            }
        }
    }

    /// Records the write position that another node sent with its request.
    pub fn hear(&self, life: NodeLife, position: &Position) {
        if position.origin == self.position().origin {
            self.heard.lock().note(boot_ms(), life, position);
        }
    }

    /// Answers [`PeerRequest::Position`].
    pub async fn answer(&self, asker: &Position, with_primary: bool) -> PeerAnswer {
        let (store, own) = (self.context.store(), self.position());
        let Some(gate) = store.gate().filter(|_| own.origin == asker.origin) else {
            return PeerAnswer::NotHere;
        };
        if differ(&own, asker) {
            gate.ring();
        }
        let sight = match with_primary {
            true => timeout(INSPECT_WITHIN, store.inspect(&[]))
                .await
                .ok()
                .and_then(Result::ok)
                .flatten(),
            false => None,
        };
        let primary = sight.filter(|sight| !sight.is_foreign).map(|sight| sight.primary);
        PeerAnswer::Position(Box::new(Position {
            primary,
            ..self.position()
        }))
    }

    /// Inspects the database, and opens or closes the gate that holds back this node's statements. Returns false if the node must restart.
    async fn settle(self: &Arc<Self>, gate: &Gate, choice: &mut Choice) -> Result<bool, StoreError> {
        let (store, mut doubts) = (self.context.store(), gate.doubts());
        let (mut known, was) = (self.stated(|_| true), gate.passage());
        known.extend(self.heard.lock().beyond(&known));
        if was != Passage::Open {
            known.extend(self.ask(false).await);
        }
        known.retain(|(life, _)| self.trusts(life));
        let Some(mut sight) = store.inspect(&known).await? else {
            // A pooler keeps its connections when its server becomes a standby, and no write passes the gate to find that out.
            if gate.passage() != Passage::Open {
                gate.reconnect();
                sleep(PAUSE * 3).await;
            }
            return Ok(true);
        };
        let (instance, mut others) = (sight.primary.instance, Vec::new());
        let is_behind = |sight: &Sight| sight.lacks.is_some() || self.is_news(sight);
        let mut members = self.stated(|member| may_answer(member.state)).into_iter();
        // Right after a switchover all others still name the old server, and statements must not wait until they have connected.
        let has_rivals = was != Passage::Held && members.any(|(_, other)| other.instance != instance);
        if !sight.is_foreign && (is_behind(&sight) || has_rivals || matches!(was, Passage::Refused(_))) {
            if is_behind(&sight) {
                gate.doubt();
                doubts += 1;
            }
            let answers = self.ask(true).await;
            others.extend(answers.iter().filter_map(|(life, other)| {
                let primary = other
                    .primary
                    .filter(|it| self.trusts(life) || outranks(it, &sight.primary))?;
                Some((life.name.clone(), primary))
            }));
            known.extend(answers.into_iter().filter(|(life, _)| self.trusts(life)));
            match store.inspect(&known).await? {
                Some(again) if again.primary.instance == instance => sight = again,
                Some(_) | None => return Ok(true),
            }
        }
        if sight.is_foreign {
            return Ok(false);
        }
        let why = match choice.judge(sight.primary, others) {
            // The others were not asked for their counters after the last doubt.
            Verdict::Write if gate.doubts() != doubts => return Ok(true),
            Verdict::Write if gate.passage() == Passage::Open => {
                is_behind(&sight).then(|| gate.doubt());
                return Ok(true);
            }
            Verdict::Write => {
                self.mend(&sight).await?;
                gate.open(doubts);
                return Ok(true);
            }
            Verdict::Leave => REPLACED,
            Verdict::Stop => SPLIT,
        };
        if gate.passage() != Passage::Refused(why) {
            tracing::error!(
                place = store.host(),
                others = choice.rivals(),
                "this node stops writing: its database {why}"
            );
        }
        gate.refuse(why);
        if why == REPLACED {
            gate.shun(instance);
        }
        Ok(true)
    }

    /// If the database has lost writes, records the loss and rewrites this node's rows.
    async fn mend(self: &Arc<Self>, sight: &Sight) -> Result<(), StoreError> {
        let store = self.context.store();
        let (rows, is_recorded) = (store.lost_rows(&self.has).await?, self.is_news(sight));
        // A missing row is evidence of a loss, also if the counts of commits show none.
        let created_ms = rows.iter().map(|row| row.created_at_ms).min().filter(|_| !is_recorded);
        let found_ms = match sight.lacks.or(created_ms.zip(Some(self.position().written_at_ms))) {
            Some(span) => store.record_loss(sight, span, !is_recorded).await?,
            None if is_recorded => sight.loss_found_ms,
            None => return Ok(()),
        };
        let matches = rows.len();
        store.rewrite_rows(rows).await?;
        store.rewrite_players(&self.has).await?;
        self.mended_ms.store(found_ms, Ordering::Relaxed);
        self.context.metrics().store_writes_lost.inc();
        let lags = |(_, other): &(NodeLife, Position)| other.mended_ms < found_ms && !other.is_stopped;
        let others_mended = async {
            while self.ask(false).await.iter().any(lags) {
                sleep(PAUSE).await;
            }
        };
        let _ = tokio::join!(timeout(MENDED_WITHIN, others_mended), store.inspect(&[]));
        let span = store.losses_within(Duration::from_secs(3_600)).first().copied();
        let (from_ms, to_ms) = span.map(|loss| (loss.from_ms, loss.to_ms)).unzip();
        tracing::error!(
            from_ms,
            to_ms,
            matches,
            "the database has lost writes; the rows of this node's matches are written again"
        );
        store.announce_loss();
        let this = Arc::clone(self);
        self.context.spawn(async move {
            if let Err(error) = retry::until_answered(|| this.context.store().rewrite_rest(&this.has), |_| {}).await {
                tracing::error!(
                    error = &error as &dyn std::error::Error,
                    "the players and ends of matches cannot be written again"
                );
            }
        });
        Ok(())
    }

    /// Whether another node has recorded a loss of writes that this node has not repaired yet.
    fn is_news(&self, sight: &Sight) -> bool {
        sight.loss_found_ms > self.mended_ms.load(Ordering::Relaxed)
    }

    async fn keep_stating(self: Arc<Self>) {
        let (store, mut stated) = (self.context.store(), Position::default());
        let (mut members, mut others) = (self.context.cluster().members(), Positions::default());
        members.mark_changed();
        loop {
            let mut own = self.position();
            own.commits.truncate(STATED_SLOTS_MAX);
            // Renewals alone are no news.
            stated.written_at_ms = own.written_at_ms;
            if own != stated {
                let fact = serde_json::to_string(&own).expect("plain values");
                if let Err(error) = self.context.cluster().set_fact(POSITION, &fact) {
                    tracing::warn!(%error, fact = POSITION, "a fact cannot be stated");
                }
            }
            if own != stated || members.has_changed().unwrap_or(false) {
                members.mark_unchanged();
                others = self.stated(|member| may_answer(member.state));
                let (mut heard, now_ms) = (self.heard.lock(), boot_ms());
                for (life, position) in &others {
                    heard.note(now_ms, life.clone(), position);
                }
            }
            if others.iter().any(|(_, other)| differ(&own, other)) {
                store.gate().inspect(|gate| gate.ring());
            }
            stated = own;
            beat::within(STATE_EVERY).await;
        }
    }

    /// Sends this node's write position to the other nodes after each notable write, by asking for theirs. The request carries the
    /// position, and takes milliseconds where gossip takes seconds.
    async fn keep_telling(self: Arc<Self>) {
        loop {
            self.context.store().notable_write().await;
            // A node that does not answer must not keep the next write from the others.
            let this = Arc::clone(&self);
            self.context.spawn(async move { drop(this.ask(false).await) });
            sleep(TELL_GAP).await;
        }
    }

    fn position(&self) -> Position {
        let store = self.context.store();
        Position {
            mended_ms: self.mended_ms.load(Ordering::Relaxed),
            is_stopped: matches!(store.gate().map(Gate::passage), Some(Passage::Refused(_))),
            ..store.position().unwrap_or_default()
        }
    }

    /// Returns the write positions that other members have published in gossip. Only members that pass `counts` and use the same database,
    /// or a copy of it, are included.
    fn stated(&self, counts: fn(&Member) -> bool) -> Positions {
        let (members, origin) = (
            self.context.cluster().members().borrow().clone(),
            self.position().origin,
        );
        let all = members.iter().filter(|member| counts(member));
        all.filter_map(|member| life_of(&member.peer).zip(position_of(member)))
            .filter(|(life, other)| life != self.context.local() && other.origin == origin)
            .collect()
    }

    /// Asks the reachable members that use the same database, or a copy of it, for their current write positions.
    async fn ask(&self, with_primary: bool) -> Positions {
        let within = ANSWER_WITHIN + INSPECT_WITHIN * u32::from(with_primary);
        let asking = self
            .stated(|member| may_answer(member.state))
            .into_iter()
            .map(|(life, _)| async move {
                let request = PeerRequest::Position {
                    of: life.clone(),
                    asker: Box::new(self.position()),
                    with_primary,
                };
                match self.peers.ask_other(&life.name, &request, within).await {
                    Ok(PeerAnswer::Position(position)) => Some((life, *position)),
                    Ok(_) | Err(_) => None,
                }
            });
        futures_util::future::join_all(asking)
            .await
            .into_iter()
            .flatten()
            .collect()
    }
}

fn differ(own: &Position, other: &Position) -> bool {
    other.instance != own.instance || other.mended_ms > own.mended_ms
}
