//! Runs one claimed ACME job against the certificate authority: the account, the order, its challenges and its certificate. It does no
//! scheduling.
//!
//! Invariant: whatever another node needs to answer a challenge or to continue the job is stored before the authority is asked to act on
//! it.

use std::time::Duration;

use instant_acme::{
    Account, AuthorizationStatus, ChallengeStatus, ChallengeType, Error, Identifier, NewAccount, NewOrder, Order,
    OrderStatus, RetryPolicy,
};
use rookery_cluster::context::NodeContext;
use rookery_store::POLL_EVERY;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use crate::failure::{Failure, kind, quote};
use crate::issued::Issued;
use crate::schedule::{DAY, HOUR, Job, Outcome, note};
use crate::state::{Challenge, Method, Pending, State, StoredAccount, Subject, Usage};
use crate::transport::{Transport, Unanswered};
use crate::vault::Vault;

/// The gossip key under which a node publishes the id of the claim (the lease on an ACME job) whose challenges it is ready to answer.
pub(crate) const ANSWERS: &str = "acmeans";

/// How long the other nodes get to learn the challenges.
const SPREAD_WITHIN: Duration = Duration::from_secs(10);

const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(Duration::from_secs(120));

/// The ACME profile for certificates with IP addresses. It is the only profile of Let's Encrypt that covers them.
const PROFILE_OF_ADDRESSES: &str = "shortlived";

pub(crate) const CLAIM_LOST: &str = "another node has taken the order over";

/// One run of an ACME job, under the claim (lease) that this node holds for it.
pub(crate) struct Attempt<'a> {
    pub context: &'a NodeContext,
    pub vault: &'a Vault,
    pub subject: &'a Subject,
    pub claim: u64,
    pub job: Job,
    pub transport: Transport,
}

impl Attempt<'_> {
    pub(crate) async fn run(&self) -> Result<Outcome, Failure> {
        let done = match self.job {
            Job::Order(method) => self.order(method).await.map(Outcome::Issued),
            Job::Rehearse(method) => self.rehearse(method).await,
            Job::Ask => self.ask().await,
        };
        if done.as_ref().is_err_and(|failure| failure.is_account_gone) {
            self.store(|state| drop(state.accounts.remove(self.directory())))
                .await?;
        }
        done.map_err(|failure| Failure {
            wait_ms: failure.wait_ms.max(self.transport.wait_ms()),
            ..failure
        })
    }

    async fn order(&self, method: Method) -> Result<Issued, Failure> {
        let (account, state) = (self.account().await?, self.vault.known());
        if let Some(pending) = state.entry(self.subject).and_then(|entry| entry.pending.clone()) {
            match account.order(pending.url).await {
                Ok(mut order) => {
                    if matches!(order.state().status, OrderStatus::Processing | OrderStatus::Valid) {
                        return self.collect(order, pending.key_pem).await;
                    }
                }
                Err(error) if self.is_passing(&error) => return Err(error.into()),
                Err(_) => {}
            }
        }
        let mut order = self.new_order(&account, state.certificate(self.subject)).await?;
        self.validate(&mut order, method).await?;
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let mut params = rcgen::CertificateParams::new(self.subject.domains.clone())?;
        params.distinguished_name = rcgen::DistinguishedName::new();
        let request = params.serialize_request(&key)?;
        let pending = Pending {
            url: order.url().into(),
            key_pem: key.serialize_pem(),
            since_ms: self.vault.now_ms(),
        };
        self.store(|state| state.entry_mut(self.subject).pending = Some(pending.clone()))
            .await?;
        order.finalize_csr(request.der()).await?;
        self.collect(order, pending.key_pem).await
    }

    /// Fetches the certificate of a finalized order. An order that will never yield one is given up.
    async fn collect(&self, mut order: Order, key_pem: String) -> Result<Issued, Failure> {
        let failure = match order.poll_certificate(&POLLING).await {
            Ok(chain_pem) => {
                let state = self.vault.known();
                let last = state.certificate(self.subject);
                let number = last.map_or(1, |last| last.number + 1);
                let issued = Issued {
                    number,
                    chain_pem,
                    key_pem,
                    ..Issued::default()
                };
                match issued.checked(&self.subject.domains, last, self.vault.now_ms()) {
                    Ok(issued) => return Ok(issued),
                    Err(error) => Failure {
                        wait_ms: HOUR,
                        ..Failure::new(quote(&format!("the authority's certificate is unusable: {error:#}")))
                    },
                }
            }
            Err(error) if self.is_passing(&error) => return Err(error.into()),
            Err(error) if order.state().status == OrderStatus::Valid => Failure {
                wait_ms: HOUR,
                ..error.into()
            },
            Err(error) => error.into(),
        };
        let was_issued = order.state().status == OrderStatus::Valid;
        self.store(|state| {
            let entry = state.entry_mut(self.subject);
            if entry.pending.take().is_some() && was_issued {
                note(&mut entry.usage.certificates, self.vault.now_ms());
            }
        })
        .await?;
        Err(failure)
    }

    async fn rehearse(&self, method: Method) -> Result<Outcome, Failure> {
        let mut order = self.new_order(&self.account().await?, None).await?;
        self.validate(&mut order, method).await?;
        // The service would reuse them, and pass the next rehearsal untried.
        let mut authorizations = order.authorizations();
        while let Some(Ok(mut authorization)) = authorizations.next().await {
            let _ = authorization.deactivate().await;
        }
        Ok(Outcome::Rehearsed(method))
    }

    async fn ask(&self) -> Result<Outcome, Failure> {
        let unadvised = Outcome::Advised {
            window_ms: None,
            again_in_ms: DAY,
        };
        let Some(identifier) = self
            .vault
            .known()
            .certificate(self.subject)
            .and_then(Issued::identifier)
        else {
            return Ok(unadvised);
        };
        match self.account().await?.renewal_info(&identifier).await {
            Ok((info, again_in)) => {
                let window = [info.suggested_window.start, info.suggested_window.end];
                let [start, end] = window.map(|time| time.unix_timestamp().max(0) as u64 * 1_000);
                if let Some(url) = &info.explanation_url {
                    let explanation = quote(url);
                    info!(
                        explanation,
                        "the authority explains the time of renewal that it suggests"
                    );
                }
                Ok(Outcome::Advised {
                    window_ms: (start <= end).then_some(start..end),
                    again_in_ms: again_in.as_millis() as u64,
                })
            }
            Err(Error::Unsupported(_)) => Ok(unadvised),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the stored account, or registers one.
    async fn account(&self) -> Result<Account, Failure> {
        let (directory, contact) = (self.directory(), &self.context.config().tls.acme.contact);
        let urls: Vec<_> = contact.iter().map(|address| format!("mailto:{address}")).collect();
        let urls: Vec<_> = urls.iter().map(String::as_str).collect();
        let builder = Account::builder_with_http(Box::new(self.transport.clone()));
        let stored = self.vault.known().accounts.get(directory).cloned();
        let is_new = stored.is_none();
        let (account, credentials) = if let Some(stored) = stored {
            let credentials = serde_json::from_value(stored.credentials.clone()).map_err(Error::Json)?;
            let account = builder.from_credentials(credentials).await?;
            if stored.contact == *contact {
                return Ok(account);
            }
            // A wrong address must not cost the certificate.
            if let Err(error) = account.update_contacts(&urls).await {
                warn!(
                    reason = Failure::from(error).reason,
                    "the authority keeps the earlier tls.acme.contact"
                );
                return Ok(account);
            }
            (account, stored.credentials)
        } else {
            let new = NewAccount {
                contact: &urls,
                terms_of_service_agreed: true,
                only_return_existing: false,
            };
            let (account, credentials) = builder.create(&new, directory.into(), None).await?;
            info!(account = account.id(), "an account is registered with the authority");
            (account, serde_json::to_value(credentials).map_err(Error::Json)?)
        };
        let stored = StoredAccount {
            credentials,
            contact: contact.clone(),
        };
        self.store(|state| {
            state.accounts.insert(directory.into(), stored.clone());
            if let Some(usage) = self.usage(state).filter(|_| is_new) {
                note(&mut usage.accounts, self.vault.now_ms());
            }
        })
        .await?;
        Ok(account)
    }

    async fn new_order(&self, account: &Account, replaced: Option<&Issued>) -> Result<Order, Failure> {
        let identifier = |domain: &String| {
            domain
                .parse()
                .map_or_else(|_| Identifier::Dns(domain.clone()), Identifier::Ip)
        };
        let identifiers: Vec<_> = self.subject.domains.iter().map(identifier).collect();
        let has_address = identifiers
            .iter()
            .any(|identifier| matches!(identifier, Identifier::Ip(_)));
        let takes_profile = has_address && account.profiles().any(|profile| profile.name == PROFILE_OF_ADDRESSES);
        let new = || match takes_profile {
            true => NewOrder::new(&identifiers).profile(PROFILE_OF_ADDRESSES),
            false => NewOrder::new(&identifiers),
        };
        if let Some(replaced) = replaced.and_then(Issued::identifier) {
            match account.new_order(&new().replaces(replaced)).await {
                // The authority lacks renewal information, or the certificate is already replaced, unknown, or another account's.
                Err(error) if !self.is_passing(&error) => {}
                answer => return Ok(answer?),
            }
        }
        (account.new_order(&new()).await).map_err(|error| Failure::of_order(account.id(), error))
    }

    /// Asks the certificate authority to validate each domain of the order that is not authorized yet.
    async fn validate(&self, order: &mut Order, preferred: Method) -> Result<(), Failure> {
        let (mut challenges, mut methods) = (Vec::new(), Vec::new());
        let mut authorizations = order.authorizations();
        while let Some(authorization) = authorizations.next().await {
            let mut authorization = authorization?;
            let is_offered = authorization
                .challenges
                .iter()
                .any(|offered| offered.r#type == type_of(preferred));
            let method = if is_offered { preferred } else { preferred.other() };
            methods.push(method);
            if authorization.status == AuthorizationStatus::Pending {
                let challenge = authorization.challenge(type_of(method));
                let challenge =
                    challenge.ok_or_else(|| Failure::new("the authority offers neither TLS-ALPN-01 nor HTTP-01"))?;
                challenges.push(Challenge {
                    domain: challenge.identifier().to_string(),
                    token: challenge.token.clone(),
                    proof: challenge.key_authorization().as_str().into(),
                });
            }
        }
        self.publish(&challenges).await?;
        let failure = match request_validation(order, &methods).await {
            Ok(OrderStatus::Ready) => {
                return self
                    .store(|state| _ = self.usage(state).and_then(|usage| usage.validations.pop()))
                    .await;
            }
            Ok(_) => Failure::new("the authority has declared the order invalid"),
            Err(error) if self.transport.wait_ms() > 0 => return Err(error.into()),
            Err(error) => error.into(),
        };
        Err(refusal(order, &methods).await.unwrap_or(failure))
    }

    /// Stores the challenges, and waits until every node answers them.
    async fn publish(&self, challenges: &[Challenge]) -> Result<(), Failure> {
        self.store(|state| {
            if let Some(claim) = &mut state.claim {
                claim.challenges = challenges.to_vec();
            }
            if let Some(usage) = self.usage(state) {
                note(&mut usage.validations, self.vault.now_ms());
            }
        })
        .await?;
        if challenges.is_empty() {
            return Ok(());
        }
        if self.context.config().cluster.secret.is_some() {
            // A node that has just started may be unknown to gossip yet.
            sleep(POLL_EVERY).await;
        }
        let (mut members, claim) = (self.context.cluster().members(), self.claim.to_string());
        let spread = members.wait_for(|members| {
            let present = members.iter().filter(|member| !member.departed);
            present
                .filter_map(|member| member.facts.get(ANSWERS))
                .all(|answered| *answered == claim)
        });
        if timeout(SPREAD_WITHIN, spread).await.is_err() {
            warn!("some node has not learnt the authority's challenge; the validation fails if it reaches that node");
        }
        Ok(())
    }

    /// Applies `change` to the shared ACME state. Fails if this node no longer holds the job's claim.
    async fn store(&self, change: impl Fn(&mut State)) -> Result<(), Failure> {
        let stored = self
            .vault
            .update(|state| state.claim_mut(self.claim).is_some().then(|| change(state)));
        stored.await?.ok_or_else(|| Failure::new(CLAIM_LOST))
    }

    fn directory(&self) -> &str {
        let staging = self.context.config().tls.acme.staging();
        staging
            .filter(|_| matches!(self.job, Job::Rehearse(_)))
            .unwrap_or(&self.subject.directory)
    }

    /// Returns the record of rate-limit usage for this certificate. `None` if the job runs against the staging server.
    fn usage<'s>(&self, state: &'s mut State) -> Option<&'s mut Usage> {
        (self.directory() == self.subject.directory).then(|| &mut state.entry_mut(self.subject).usage)
    }

    /// Whether the error is transient, so that a retry of the same request may succeed.
    fn is_passing(&self, error: &Error) -> bool {
        match error {
            Error::Api(problem) => {
                self.transport.wait_ms() > 0
                    || matches!(problem.status, Some(429 | 500..))
                    || kind(problem) == "badNonce"
            }
            Error::Other(cause) => cause.is::<Unanswered>(),
            other => matches!(other, Error::Timeout(_)),
        }
    }
}

/// Tells the certificate authority that the pending challenges are ready, and polls the order for the result. `methods` has one challenge
/// type for each authorization of the order.
async fn request_validation(order: &mut Order, methods: &[Method]) -> Result<OrderStatus, Error> {
    let mut authorizations = order.authorizations();
    for method in methods {
        if let Some(mut authorization) = authorizations.next().await.transpose()?
            && authorization.status == AuthorizationStatus::Pending
            && let Some(mut challenge) = authorization.challenge(type_of(*method))
            && challenge.status == ChallengeStatus::Pending
        {
            challenge.set_ready().await?;
        }
    }
    order.poll_ready(&POLLING).await
}

/// Finds the first challenge that has failed. The order itself seldom says why it is invalid.
async fn refusal(order: &mut Order, methods: &[Method]) -> Option<Failure> {
    let mut authorizations = order.authorizations();
    for method in methods {
        let mut authorization = authorizations.next().await?.ok()?;
        let state = authorization.refresh().await.ok()?;
        if let Some(problem) = state.challenges.iter().find_map(|challenge| challenge.error.as_ref()) {
            return Some(Failure::of_validation(
                &state.identifier().to_string(),
                *method,
                problem,
            ));
        }
    }
    None
}

fn type_of(method: Method) -> ChallengeType {
    match method {
        Method::TlsAlpn => ChallengeType::TlsAlpn01,
        Method::Http => ChallengeType::Http01,
    }
}
