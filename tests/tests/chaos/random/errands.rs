//! Carries out the faults that need requests to the cluster: upgrades, moves, and the preparation of a slow rebuild. They overlap with
//! other faults, so any request may fail. A failed request is not a violation, but harm to a match is.

use std::time::Duration;

use futures_util::future::join_all;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rookery_tests::harness::witness;
use serde_json::{Value, json};
use tokio::sync::mpsc;

use super::audit::Audit;
use super::director::Director;
use super::node::Place;
use super::plan::{Fault, Return, Span, name};
use super::record::Ms;
use super::tables::{DURABILITIES, Dealer, Tables};

const MOVED_AT_ONCE: usize = 5;

/// How many large matches a slow rebuild creates. `LARGE_KIB` is the memory of each.
const LARGE_MATCHES: usize = 5;
const LARGE_KIB: u64 = 1_024;

/// The CPU work of a short input, in millions of guest steps of about 5 ns each. An owner replaces a journal with a snapshot when its
/// replay would take 30 ms per MiB, and `SHORT_WORK` stays below that. An input with `LONG_WORK` is in the journal only until the next
/// snapshot has arrived.
const SHORT_WORK: u64 = 5;
const LONG_WORK: u64 = 300;

/// How long the backup is CPU-starved. It needs about this long to replay an input with `LONG_WORK`.
const STARVED_MS: Ms = 13_000;

/// Faults that the director is asked to start immediately, each with its duration.
pub(super) type Asked = Vec<(Fault, Ms)>;

#[derive(Clone)]
pub(super) struct Errands {
    seed: u64,
    places: Vec<Place>,
    audit: Audit,
    tables: Tables,
}

impl Errands {
    pub(super) fn new(seed: u64, director: &Director, audit: &Audit, tables: &Tables) -> Self {
        Self {
            seed,
            places: director.places(),
            audit: audit.clone(),
            tables: tables.clone(),
        }
    }

    /// Makes the requests to the cluster that this fault needs, in addition to what the director does.
    pub(super) async fn run(self, span: Span, director: mpsc::Sender<Asked>) {
        let mut random = StdRng::seed_from_u64(self.seed << 32 ^ span.from);
        match span.fault {
            Fault::Upgrade => self.upgrade(&mut random).await,
            Fault::Moves => {
                for (id, ..) in self.audit.running("%").await.sample(&mut random, MOVED_AT_ONCE) {
                    let to = name(random.random_range(0..self.places.len()));
                    self.post(&mut random, id, "move", json!({"to": to})).await;
                }
            }
            Fault::SlowRebuild(node) => {
                let seeds = (0..LARGE_MATCHES).map(|_| StdRng::seed_from_u64(random.random()));
                let kinds = ["stored", "replicated"].into_iter().cycle();
                let loading = kinds
                    .zip(seeds)
                    .map(|(durability, random)| self.load(node, durability, random));
                let large: Vec<Dealer> = join_all(loading).await.into_iter().flatten().collect();
                if let Some(asked) = self.overload(&large, &mut random).await {
                    // The director has stopped listening if the plan is over.
                    let _ = director.send(asked).await;
                    tokio::time::sleep(Duration::from_millis(STARVED_MS)).await;
                }
                for dealer in large {
                    dealer.send(&["write", "finish"]).await;
                }
            }
            _ => {}
        }
    }

    async fn post(&self, random: &mut StdRng, id: &str, action: &str, body: Value) -> bool {
        let ops = &self.places.choose(random).unwrap().ops;
        let answer = ops.post_text(&format!("/v1/matches/{id}/{action}"), body).await;
        matches!(answer, Ok((200, _)))
    }

    async fn upgrade(&self, random: &mut StdRng) {
        let durability = DURABILITIES.choose(random).unwrap();
        let component = witness(durability, random.random_range(1..1_000));
        let ops = &self.places.choose(random).unwrap().ops;
        if let Ok((200, _)) = ops.put_text("/v1/modules", component).await {
            for (id, ..) in self.audit.running(&format!("witness-{durability}")).await {
                self.post(random, &id, "upgrade", json!({})).await;
            }
        }
    }

    /// Puts a large match on a node, and fills its journal.
    async fn load(&self, node: usize, durability: &str, mut random: StdRng) -> Option<Dealer> {
        let dealer = self.tables.open(durability, false, &mut random).await?;
        self.post(&mut random, &dealer.id, "move", json!({"to": name(node)}))
            .await;
        // The first input makes a snapshot of the grown memory due. The second one stays in the journal.
        let work = format!("work={SHORT_WORK}");
        dealer.apply(&[&format!("grow={LARGE_KIB}"), &work]).await;
        tokio::time::sleep(Duration::from_secs(2)).await;
        dealer.apply(&[&work]).await;
        Some(dealer)
    }

    /// Sends a `LONG_WORK` input to a large match that has a backup. Returns the faults that make its takeover slow.
    async fn overload(&self, large: &[Dealer], random: &mut StdRng) -> Option<Asked> {
        let index = |wanted: &str| (0..self.places.len()).find(|node| name(*node) == wanted);
        let running = self.audit.running("%").await;
        let (slowest, owner, backup) = large.iter().find_map(|dealer| {
            let (_, owner, backup) = running.iter().find(|(id, ..)| *id == dealer.id)?;
            Some((dealer, index(owner)?, index(backup.as_ref()?)?))
        })?;
        slowest.apply(&[&format!("work={LONG_WORK}")]).await;
        Some(vec![
            (Fault::Kill(owner, Return::Warm), random.random_range(500..3_000)),
            (Fault::Starve(backup), STARVED_MS),
        ])
    }
}
