//! The node's handle to its certificates. It keeps handshakes, gossip, metrics and the log in step with the shared state.

use std::cmp::Reverse;
use std::net::SocketAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use rookery_base::beat;
use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_store::StoreError;
use rustls::ServerConfig;
use tokio::sync::watch;
use tokio::time::timeout_at;
use tracing::{error, info, warn};

use crate::order::ANSWERS;
use crate::resolver::{ACME_TLS, Resolver};
use crate::schedule::{Schedule, renewal_ms};
use crate::sealing::SealingKeys;
use crate::state::{State, Subject};
use crate::vault::Vault;
use crate::view::{CertificateView, RETRY, time};
use crate::worker::{LOOK_EVERY, Worker};

/// The gossip key under which a node publishes a digest of its certificate's authority and domains.
const SUBJECT: &str = "acme";

/// The ACME certificate service of a node that has `tls.acme.domains` set.
pub struct Certificates {
    worker: Worker,
    resolver: Arc<Resolver>,
}

/// The values that this node last applied from the shared ACME state, kept to detect changes.
#[derive(Default)]
struct Applied {
    chains: Vec<String>,
    /// The value last published under the gossip key [`ANSWERS`]: the id of the claim whose challenges this node answers.
    answers: String,
    /// The last seen `Backoff::held_ms`. It changes with each failed order, so that each failure is logged once.
    held_ms: u64,
    renewal_ms: u64,
}

#[boxed]
impl Certificates {
    /// Reads the stored certificates, and follows their changes while the node runs. It does not contact the authority.
    /// `http` is where `listen.http` is bound, if it is.
    pub async fn open(
        context: Arc<NodeContext>,
        keys: SealingKeys,
        http: Option<SocketAddr>,
    ) -> Result<Arc<Self>, StoreError> {
        let config = context.config();
        let schedule = Schedule {
            node: context.local().name.to_string(),
            subject: Subject::of(&config.tls.acme),
            has_staging: config.tls.acme.staging().is_some(),
            // Another node of this machine may have the port.
            has_http: http.is_some() || (config.http_listener().is_some() && config.cluster.secret.is_some()),
        };
        let vault = Vault::new(Arc::clone(&context), keys);
        vault.sweep().await?;
        // Encrypts the state with the secrets that the node has now, before an operator goes on to the next round of a rotation.
        vault.update(|_| Some(())).await?;
        info!(
            directory = schedule.subject.directory,
            "certificates are ordered by ACME; by setting a domain you agree to this authority's terms of service"
        );
        let worker = Worker {
            context: Arc::clone(&context),
            vault,
            schedule,
            newest: Mutex::default(),
        };
        let certificates = Arc::new(Self {
            worker,
            resolver: Arc::default(),
        });
        let mut applied = Applied::default();
        certificates.apply(&mut applied);
        context.spawn(Arc::clone(&certificates).follow(applied));
        Ok(certificates)
    }

    /// Takes part in ordering and renewing, and never returns. `reload` changes when an operator asks for another try.
    pub async fn renew(&self, reload: watch::Receiver<u64>) {
        self.worker.run(reload).await;
    }

    /// Returns the TLS configuration of the client listener.
    pub fn server_config(&self) -> Result<Arc<ServerConfig>, rustls::Error> {
        let mut config = ServerConfig::builder_with_provider(rookery_config::key_pair::crypto_provider().into())
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_cert_resolver(Arc::clone(&self.resolver) as _);
        config.alpn_protocols = vec![b"http/1.1".to_vec(), ACME_TLS.to_vec()];
        Ok(Arc::new(config))
    }

    /// Returns the answer to the HTTP-01 challenge with this token.
    pub fn proof(&self, token: &str) -> Option<String> {
        let state = self.worker.vault.known();
        let challenge = state
            .claim
            .as_ref()?
            .challenges
            .iter()
            .find(|challenge| challenge.token == token)?;
        Some(challenge.proof.clone())
    }

    /// Lists the certificates that the cluster's nodes want, this node's first.
    pub fn views(&self) -> Vec<CertificateView> {
        let Worker {
            context,
            vault,
            schedule,
            ..
        } = &self.worker;
        let (state, members) = (vault.known(), context.cluster().members().borrow().clone());
        let others = state
            .entries
            .iter()
            .map(|entry| &entry.subject)
            .filter(|subject| **subject != schedule.subject);
        let views = std::iter::once(&schedule.subject).chain(others).map(|subject| {
            let digest = subject.digest();
            let wanting = members
                .iter()
                .filter(|member| !member.departed && member.facts.get(SUBJECT) == Some(&digest));
            CertificateView {
                nodes: wanting.map(|member| member.peer.node.as_str().into()).collect(),
                ..CertificateView::of(&state, subject, vault.now_ms())
            }
        });
        views.filter(|view| !view.nodes.is_empty()).collect()
    }

    async fn follow(self: Arc<Self>, mut applied: Applied) {
        let mut changes = self.worker.vault.subscribe();
        let applying = async {
            loop {
                let _ = timeout_at(beat::within(LOOK_EVERY).deadline(), changes.changed()).await;
                self.apply(&mut applied);
            }
        };
        tokio::select! {
            () = self.worker.vault.follow() => {}
            () = applying => {}
        }
    }

    fn apply(&self, applied: &mut Applied) {
        let Worker {
            context,
            vault,
            schedule,
            ..
        } = &self.worker;
        let (state, now_ms) = (vault.known(), vault.now_ms());
        if let Err(error) = self.show(&state, applied).and(self.answer(&state, applied)) {
            error!(%error, "a stored certificate or challenge cannot be used");
        }
        let entry = state.entry(&schedule.subject);
        let renewal_ms = entry.map_or(0, renewal_ms);
        context.metrics().acme_overdue.set((renewal_ms <= now_ms).into());
        if std::mem::replace(&mut applied.renewal_ms, renewal_ms) != renewal_ms && now_ms < renewal_ms {
            info!(at = time(renewal_ms), "the certificate's renewal is planned");
        }
        let held_ms = entry.map_or(0, |entry| entry.backoff.held_ms);
        if std::mem::replace(&mut applied.held_ms, held_ms) != held_ms && held_ms > 0 {
            let view = CertificateView::of(&state, &schedule.subject, now_ms);
            let (reason, next_try, valid_until) =
                (view.failures.join(" | "), view.next_order(), view.expires_at.map(time));
            warn!(
                reason,
                next_try, valid_until, "the order of a certificate has failed; {RETRY}"
            );
        }
    }

    /// Updates the certificates that handshakes serve, preferring the node's own. While the domains or the ACME directory are being
    /// changed, other valid certificates that share a domain are served too.
    fn show(&self, state: &State, applied: &mut Applied) -> anyhow::Result<()> {
        let Worker {
            context,
            vault,
            schedule,
            ..
        } = &self.worker;
        let (own, now_ms) = (&schedule.subject, vault.now_ms());
        let newest = self.worker.remember(state.certificate(own));
        let mut shown: Vec<_> = (state.entries.iter())
            .filter_map(|entry| Some((&entry.subject, entry.certificate.as_ref()?)))
            .filter(|(subject, issued)| *subject != own && subject.overlaps(own) && now_ms < issued.ends_ms)
            .chain(newest.as_ref().map(|newest| (own, newest)))
            .collect();
        shown.sort_by_key(|(subject, issued)| {
            (
                issued.ends_ms <= now_ms,
                *subject != own,
                subject.directory != own.directory,
                Reverse(issued.ends_ms),
            )
        });
        let chains: Vec<_> = shown.iter().map(|(_, issued)| issued.chain_pem.clone()).collect();
        let before = std::mem::replace(&mut applied.chains, chains);
        if before == applied.chains {
            return Ok(());
        }
        self.resolver.show(&shown)?;
        if let Some((subject, issued)) = shown.first().filter(|_| before.first() != applied.chains.first()) {
            context
                .metrics()
                .tls_certificate_expiry
                .set((issued.ends_ms / 1_000) as i64);
            context
                .metrics()
                .tls_certificate_lifetime
                .set((issued.lifetime_ms() / 1_000) as i64);
            info!(
                domains = subject.domains.join(", "),
                valid_until = time(issued.ends_ms),
                "a certificate is in use"
            );
        }
        Ok(())
    }

    /// Starts answering the current ACME job's challenges, and then announces that to the other nodes.
    fn answer(&self, state: &State, applied: &mut Applied) -> anyhow::Result<()> {
        let claim = state.claim.as_ref().filter(|claim| !claim.challenges.is_empty());
        let answers = claim.map_or("none".into(), |claim| claim.id.to_string());
        if std::mem::replace(&mut applied.answers, answers) != applied.answers {
            self.resolver.answer(claim.map_or(&[], |claim| &claim.challenges))?;
            let cluster = self.worker.context.cluster();
            cluster.set_fact(SUBJECT, &self.worker.schedule.subject.digest())?;
            cluster.set_fact(ANSWERS, &applied.answers)?;
        }
        Ok(())
    }
}
