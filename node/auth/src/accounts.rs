//! Opens accounts, signs players in, and checks their tokens.
//!
//! Only account calls, such as a sign-in or a refresh, wait for the database. [`Accounts::authenticate`] waits at most once for each player
//! of an external issuer, and never for a token of this cluster. A new session also waits for the game's gate, if there is one.

mod admission;
mod changing;
mod claim;
mod device;
mod gates;
mod guessing;
mod linking;
mod recheck;
mod refresh;
mod rewriting;
mod sanctions;

use std::collections::{HashMap, HashSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use futures_util::future::try_join_all;
use governor::clock::{Clock, DefaultClock};
use governor::{DefaultKeyedRateLimiter, Quota, RateLimiter};
use parking_lot::{Mutex, RwLock};
use prometheus::IntCounter;
use rookery_base::metrics::Metrics;
use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::players::{Access, PasswordChange};
use rookery_store::{
    Account, AccountOutcome, Basis, Claimant, CredentialKind, CredentialRow, NewAccount, NewCredential, NewFamily,
    OnExisting, Player, Store, StoreError, Watched,
};
use tokio::sync::{broadcast, watch};
use tokio_util::sync::CancellationToken;

pub use self::admission::Admission;
use self::device::device_key;
pub use self::gates::{Admitted, Applicant, Decided, Gates, Passed};
use self::guessing::{Guessing, Target};
pub(crate) use self::linking::Holder;
pub use self::sanctions::banned;
use super::barred::Barred;
use super::changed_passwords::ChangedPasswords;
use super::error::{AuthError, KeyError, TokenError};
use super::external::{ExternalOptions, Subject};
use super::issuer::{Issuer, RefreshIntervals};
use super::key::TokenKeys;
use super::name;
use super::password::Passwords;
use super::providers::Providers;
use super::rates::rate_limit_key;
use super::recent::Recent;
use super::repeat_window::RepeatWindow;
use super::revoked::Revoked;
use super::token::{ACCESS_LIFETIME, Identity, REFRESH_LIFETIME, REVOKED_FOR, RefreshToken, Tokens};

const PASSWORD_LEN: std::ops::RangeInclusive<usize> = 8..=128;

/// The placeholder address under which all callers with an unknown address are counted.
pub(super) const UNKNOWN_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// How often the database is polled for revocations made through other nodes.
const READ_REVOCATIONS_EVERY: Duration = Duration::from_secs(2);

/// How far each poll for revocations overlaps the previous one. A revocation is stamped with the time of its statement, but becomes visible
/// only at its commit, up to three seconds later.
const REVOCATIONS_OVERLAP_MS: u64 = 10_000;

const SWEEP_EVERY: Duration = Duration::from_secs(600);

/// How many sign-outs, and how many password changes, may wait to be announced. Other nodes learn of any excess from the database.
const SIGN_OUTS_MAX: usize = 1_024;

/// How many players of an external issuer are cached in memory. Beyond that the cache is cleared, and refilled from the database.
const KNOWN_SUBJECTS_MAX: usize = 100_000;

/// The most addresses whose rate is tracked. Beyond it those without recent calls are dropped.
const KNOWN_ADDRESSES_MAX: usize = 100_000;

/// Who may have an account (`auth.registration`).
#[derive(Debug, Clone)]
pub enum Policy {
    Open,
    /// Players who have an account sign in. No new accounts are opened.
    Closed,
    /// Only tokens of an external issuer are accepted.
    External {
        issuer: ExternalOptions,
        /// Counts the failed attempts to read the issuer's keys.
        failures: IntCounter,
    },
}

/// The settings of accounts.
pub struct AuthOptions {
    pub keys: TokenKeys,
    pub policy: Policy,
    /// The rate of account calls for each address (`limits.accounts`).
    pub quota: Quota,
    /// Counts the account calls that were refused for exceeding `quota`.
    pub rate_limited: IntCounter,
}

/// The tokens of a player who has signed in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IssuedTokens {
    pub player: Player,
    pub access_token: String,
    pub refresh_token: String,
    pub expires_in: Duration,
}

/// The accounts of this cluster.
pub struct Accounts {
    store: Store,
    tokens: Tokens,
    sign_outs: broadcast::Sender<String>,
    recent: Mutex<Recent>,
    repeats: Mutex<RepeatWindow>,
    revoked: Revoked,
    barred: RwLock<Barred>,
    /// The players who have opened a session, and whose last-seen time is not written to the database yet.
    seen: Mutex<HashSet<PlayerId>>,
    passwords: Arc<Passwords>,
    guessing: Guessing,
    password_changes: broadcast::Sender<PasswordChange>,
    changed_passwords: Mutex<ChangedPasswords>,
    /// The endpoints that get a webhook for each change of a password.
    password_endpoints: OnceLock<Vec<String>>,
    providers: OnceLock<Providers>,
    policy: OpenPolicy,
    limiter: DefaultKeyedRateLimiter<IpAddr>,
    rate_limited: IntCounter,
    clock: DefaultClock,
    gates: OnceLock<Arc<dyn Gates>>,
}

enum OpenPolicy {
    Open,
    Closed,
    External {
        issuer: Arc<Issuer>,
        known: Mutex<HashMap<String, Player>>,
    },
}

/// Why the node cannot start to serve accounts.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    Key(#[from] KeyError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Hashing(#[from] AuthError),
}

#[boxed]
impl Accounts {
    /// Prepares the keys and reads the revocations.
    pub async fn open(store: Store, options: AuthOptions) -> Result<Arc<Self>, OpenError> {
        let policy = match options.policy {
            Policy::Open => OpenPolicy::Open,
            Policy::Closed => OpenPolicy::Closed,
            Policy::External { issuer, failures } => OpenPolicy::External {
                issuer: Issuer::open(issuer, RefreshIntervals::default(), failures).await?,
                known: Mutex::default(),
            },
        };
        let accounts = Self {
            store,
            tokens: Tokens::new(&options.keys),
            sign_outs: broadcast::Sender::new(SIGN_OUTS_MAX),
            recent: Mutex::default(),
            repeats: Mutex::default(),
            revoked: Revoked::new(REVOKED_FOR),
            barred: RwLock::default(),
            seen: Mutex::default(),
            passwords: Passwords::new(),
            guessing: Guessing::new(),
            password_changes: broadcast::Sender::new(SIGN_OUTS_MAX),
            changed_passwords: Mutex::default(),
            password_endpoints: OnceLock::new(),
            providers: OnceLock::new(),
            policy,
            limiter: RateLimiter::keyed(options.quota),
            rate_limited: options.rate_limited,
            clock: DefaultClock::default(),
            gates: OnceLock::new(),
        };
        accounts.read_revocations(0).await?;
        Ok(Arc::new(accounts))
    }

    /// Keeps the revocations and the keys of an external issuer up to date, until `shutdown`.
    pub async fn run(self: Arc<Self>, shutdown: CancellationToken) {
        match &self.policy {
            OpenPolicy::Open | OpenPolicy::Closed => self.keep_revocations(shutdown).await,
            OpenPolicy::External { issuer, .. } => {
                tokio::join!(
                    self.keep_revocations(shutdown.clone()),
                    Arc::clone(issuer).run(shutdown)
                );
            }
        }
    }

    async fn keep_revocations(&self, shutdown: CancellationToken) {
        let mut since_ms = 0;
        let mut swept_at = Instant::now();
        let mut losses = self.store.losses();
        loop {
            let change_poll = tokio::select! {
                () = shutdown.cancelled() => return,
                change_poll = self.store.change_poll(Watched::Access, READ_REVOCATIONS_EVERY) => change_poll,
                // It is another server, whose clock may be behind.
                Ok(()) = losses.changed() => {
                    since_ms = 0;
                    None
                }
            };
            let read = match change_poll.filter(|change_poll| change_poll.mark < since_ms) {
                Some(unchanged) => Ok(unchanged.now_ms),
                None => self.read_revocations(since_ms).await,
            };
            match read {
                Ok(as_of_ms) => since_ms = as_of_ms.saturating_sub(REVOCATIONS_OVERLAP_MS),
                // The store logs its outages itself. The next read starts where the last successful one ended.
                Err(error) => tracing::debug!(error = &error as &dyn std::error::Error, "revocations not read"),
            }
            if swept_at.elapsed() > SWEEP_EVERY {
                swept_at = Instant::now();
                self.revoked.forget_old(swept_at);
                self.forget_barred(swept_at);
                self.changed_passwords.lock().forget_old(swept_at, REVOKED_FOR);
                self.recent.lock().forget_old();
                self.limiter.retain_recent();
                let keep_ms = u64::try_from(REVOKED_FOR.as_millis()).expect("a day is short");
                if let Err(error) = self.store.sweep_tokens(keep_ms).await {
                    tracing::debug!(error = &error as &dyn std::error::Error, "tokens not swept");
                }
            }
        }
    }

    async fn read_revocations(&self, since_ms: u64) -> Result<u64, StoreError> {
        let revocations = self.store.revocations_since(since_ms).await?;
        // An erasure revokes too. It comes first, because it ends a session in another way.
        let relevant_ms = revocations.as_of_ms.saturating_sub(REVOKED_FOR.as_millis() as u64);
        let since_ms = if since_ms == 0 { relevant_ms } else { since_ms };
        self.learn(self.store.access_changed_since(since_ms).await?);
        self.revoked.add(revocations.families, Instant::now());
        self.learn_passwords(self.store.passwords_changed_since(since_ms).await?);
        Ok(revocations.as_of_ms)
    }

    /// Checks an access token, of this cluster or of the external issuer if there is one. Returns its player.
    pub(crate) async fn authenticate(&self, token: &str) -> Result<Identity, AuthError> {
        match &self.policy {
            OpenPolicy::Open | OpenPolicy::Closed => self.identify(token),
            OpenPolicy::External { issuer, known } => {
                let subject = issuer.check(token).await?;
                let player = self.player_of(subject, known).await?;
                self.unless_barred(player.id)?;
                rookery_base::share::identify(player.id)?;
                Ok(Identity {
                    player: player.id,
                    name: player.name,
                    family: None,
                })
            }
        }
    }

    /// Checks an access token of this cluster. Never waits. A banned player's token counts as revoked.
    #[cfg(test)]
    pub(crate) fn verify(&self, token: &str) -> Result<Identity, TokenError> {
        self.unless_revoked(self.tokens.check_access(token, unix_s())?)
    }

    /// Makes a resume token for a player who has just shown an access token.
    #[cfg(test)]
    pub(crate) fn resume_token(&self, token: &crate::token::ResumeToken) -> String {
        self.tokens.resume(token, unix_s())
    }

    /// Whether this sign-in was revoked. Its tokens open no sessions, and its open ones are closed.
    pub fn is_revoked(&self, identity: &Identity) -> bool {
        identity
            .family
            .as_deref()
            .is_some_and(|family| self.is_family_revoked(family))
    }

    /// As [`Accounts::is_revoked`], by the sign-in's family of tokens.
    pub fn is_family_revoked(&self, family: &str) -> bool {
        self.revoked.contains(family)
    }

    /// A watch that changes whenever this node learns of another revoked sign-in, ban or erasure.
    pub fn revocations(&self) -> watch::Receiver<u64> {
        self.revoked.count()
    }

    fn unless_revoked(&self, identity: Identity) -> Result<Identity, TokenError> {
        if self.is_revoked(&identity) || self.barred(identity.player).is_some() {
            return Err(TokenError::Revoked);
        }
        Ok(identity)
    }

    /// Counts a call from this address, or refuses it with the time after which the next one is accepted.
    pub(super) fn admit(&self, address: IpAddr) -> Result<(), AuthError> {
        let address = rate_limit_key(address);
        self.limiter.check_key(&address).map_err(|not_until| {
            self.rate_limited.inc();
            AuthError::RateLimited {
                retry: not_until.wait_time_from(self.clock.now()),
            }
        })?;
        if self.limiter.len() > KNOWN_ADDRESSES_MAX {
            self.limiter.retain_recent();
        }
        Ok(())
    }

    /// Signs a guest in. The same device id always gets the same player.
    pub(crate) async fn guest(&self, device: Option<&str>, name: Option<&str>) -> Result<IssuedTokens, AuthError> {
        let name = name.map(checked_name).transpose()?;
        let device = device.map(device_key).transpose()?.flatten();
        let tokens = self.guest_once(device.clone(), name.clone()).await?;
        // A lost change of the password may have removed the device.
        let has_changed = !self.changed_passwords.lock().of(tokens.player.id).is_empty();
        if let Some(key) = device.as_ref().filter(|_| has_changed) {
            self.rewrite_password(tokens.player.id).await?;
            if self.store.find_credential(CredentialKind::Device, key).await?.is_none() {
                return self.guest_once(device, name).await;
            }
        }
        Ok(tokens)
    }

    async fn guest_once(&self, device: Option<String>, name: Option<String>) -> Result<IssuedTokens, AuthError> {
        match &self.policy {
            OpenPolicy::Open => {}
            OpenPolicy::External { .. } => return Err(EXTERNAL),
            OpenPolicy::Closed => {
                let device = device.ok_or(CLOSED)?;
                let known = self.store.find_credential(CredentialKind::Device, &device).await?;
                let known = known.ok_or(CLOSED)?;
                self.gate_sign_in(&known.player, "guest").await?;
                return self
                    .sign_in(known.player, Basis::Credential(CredentialKind::Device, &device))
                    .await;
            }
        }
        let player = new_player()?;
        let credential = device.map(|key| NewCredential {
            kind: CredentialKind::Device,
            key,
            secret: None,
        });
        let rename = name.is_some();
        let name = name.unwrap_or_else(|| guest_name(player));
        let request = Opening {
            player,
            name,
            rename,
            credential,
            on_existing: OnExisting::Adopt,
        };
        self.open_account(request).await
    }

    /// Opens an account with a unique name and a password.
    pub(super) async fn register(&self, name: &str, password: &str, from: IpAddr) -> Result<IssuedTokens, AuthError> {
        match &self.policy {
            OpenPolicy::Open => {}
            OpenPolicy::Closed => return Err(CLOSED),
            OpenPolicy::External { .. } => return Err(EXTERNAL),
        }
        let (given, name) = (name, checked_name(name)?);
        check_password(password)?;
        // Checked first, because hashing is expensive.
        if !self.accounts_named(given).await?.is_empty() {
            return Err(AuthError::NameTaken);
        }
        let secret = self.passwords.hash(password.to_owned(), from).await?;
        let credential = NewCredential {
            kind: CredentialKind::Password,
            key: name::key(&name),
            secret: Some(secret),
        };
        let request = Opening {
            player: new_player()?,
            name,
            rename: false,
            credential: Some(credential),
            on_existing: OnExisting::Refuse,
        };
        self.open_account(request).await
    }

    /// Signs a player in by name and password.
    pub(super) async fn login(&self, name: &str, password: &str, from: IpAddr) -> Result<IssuedTokens, AuthError> {
        if let OpenPolicy::External { .. } = &self.policy {
            return Err(EXTERNAL);
        }
        // Earlier versions accepted names that this one refuses. Their players can still sign in.
        if name.trim().is_empty() || name.trim().contains(char::is_control) {
            checked_name(name)?;
        }
        check_password(password)?;
        let mut accounts = self.accounts_named(name).await?;
        if accounts.is_empty() && self.store.await_lost_sign_ins().await {
            accounts = self.accounts_named(name).await?;
        }
        let is_doubted = |account: &&CredentialRow| self.doubts_password(account.player.id, account.secret.as_deref());
        if let Some(doubted) = accounts.iter().find(is_doubted) {
            self.rewrite_password(doubted.player.id).await?;
            accounts = self.accounts_named(name).await?;
        }
        accounts.dedup_by_key(|account| account.player.id);
        if accounts.is_empty() {
            // Takes as long as for an existing account, so that the time does not reveal which names exist.
            self.guess_password(Target::Unknown(&name::key(name)), password, from)
                .await?;
        }
        for account in accounts {
            let secret = account.secret.unwrap_or_default();
            if self.guess_password(Target::Login(&secret), password, from).await? {
                self.gate_sign_in(&account.player, "login").await?;
                return self.sign_in(account.player, Basis::Password(&secret)).await;
            }
        }
        Err(AuthError::WrongCredentials)
    }

    /// The accounts with a password under any spelling of this name.
    async fn accounts_named(&self, name: &str) -> Result<Vec<CredentialRow>, StoreError> {
        let (keys, mut finding) = (name::keys(name), Vec::new());
        for key in &keys {
            finding.push(self.store.find_credential(CredentialKind::Password, key));
        }
        Ok(try_join_all(finding).await?.into_iter().flatten().collect())
    }

    /// Hashes a password that is not an account's, such as a room's. It is queued together with the sign-ins from the address `from`.
    ///
    /// # Errors
    /// `rate_limited` with `retry_ms`: the hashing queue is full.
    pub async fn hash_password(&self, password: String, from: IpAddr) -> Result<String, Refusal> {
        let hashed = self.passwords.hash(password, from).await;
        hashed.map_err(|error| error.refusal())
    }

    /// Whether a password matches a hash of [`Accounts::hash_password`]. It is queued together with the sign-ins from the address `from`.
    ///
    /// # Errors
    /// `rate_limited` with `retry_ms`: the hashing queue is full. `internal`: the hash is damaged.
    pub async fn verify_password(&self, password: String, hash: String, from: IpAddr) -> Result<bool, Refusal> {
        let verified = self.passwords.verify(password, Some(hash), from).await;
        verified.map_err(|error| error.refusal())
    }

    /// Enables metrics for the password hashing queue. Only the first call has an effect.
    pub fn set_metrics(&self, metrics: Arc<Metrics>) {
        self.passwords.set_metrics(metrics);
    }

    /// Revokes a sign-in: its refresh token at once, its access tokens on all nodes within seconds.
    pub(crate) async fn logout(&self, refresh_token: &str) -> Result<(), AuthError> {
        let presented = RefreshToken::parse(refresh_token)?;
        self.end_family(&presented.family).await
    }

    /// Revokes the sign-in to which an access token belongs.
    pub(crate) async fn logout_access(&self, access_token: &str) -> Result<(), AuthError> {
        match self.identify(access_token)?.family {
            Some(family) => self.end_family(&family).await,
            None => Ok(()),
        }
    }

    async fn end_family(&self, family: &str) -> Result<(), AuthError> {
        self.store.revoke_family(family).await?;
        self.signed_out(&[family.to_owned()]);
        Ok(())
    }

    fn signed_out(&self, families: &[String]) {
        self.learn_sign_outs(families.to_vec());
        for family in families {
            // It fails only if nobody listens.
            let _ = self.sign_outs.send(family.clone());
        }
    }

    /// Subscribes to the sign-ins that are revoked through this node from now on.
    pub fn sign_outs(&self) -> broadcast::Receiver<String> {
        self.sign_outs.subscribe()
    }

    /// Adds revoked sign-ins, given as token families, to this node's revocation list.
    pub fn learn_sign_outs(&self, families: Vec<String>) {
        self.revoked.add(families, Instant::now());
    }

    async fn open_account(&self, opening: Opening) -> Result<IssuedTokens, AuthError> {
        self.open_account_named(opening, Vec::new()).await
    }

    /// Opens an account under the first of the `offered` names that the game allows, or else under that of `opening`.
    async fn open_account_named(&self, opening: Opening, offered: Vec<String>) -> Result<IssuedTokens, AuthError> {
        let credential = opening.credential.clone();
        let token = RefreshToken::first().map_err(|_| AuthError::Hashing)?;
        let account = opening.into_account(Some(new_family(&token)));
        match self.open_gated(account, offered).await? {
            AccountOutcome::Opened(Account { player, is_new }) => {
                self.unless_ban_is_lost(player.id)?;
                self.recent
                    .lock()
                    .signed_in(&player, credential.filter(|_| is_new), Some(&token));
                Ok(self.issue_tokens(player, &token))
            }
            AccountOutcome::Taken => Err(AuthError::NameTaken),
        }
    }

    /// Signs a player in and issues tokens. Fails if the player is banned, or if `basis` (the password, credential or sign-in that was
    /// checked) is no longer valid.
    async fn sign_in(&self, player: Player, basis: Basis<'_>) -> Result<IssuedTokens, AuthError> {
        self.unless_banned(Claimant::Player(player.id)).await?;
        self.unless_ban_is_lost(player.id)?;
        let token = RefreshToken::first().map_err(|_| AuthError::Hashing)?;
        if !self
            .store
            .start_family_on(player.id, &new_family(&token), Some(basis))
            .await?
        {
            return Err(match basis {
                Basis::Password(_) => AuthError::WrongCredentials,
                Basis::Credential(..) | Basis::SignIn(_) => TokenError::Revoked.into(),
            });
        }
        self.recent.lock().signed_in(&player, None, Some(&token));
        Ok(self.issue_tokens(player, &token))
    }

    fn issue_tokens(&self, player: Player, refresh: &RefreshToken) -> IssuedTokens {
        let identity = Identity {
            player: player.id,
            name: player.name.clone(),
            family: Some(refresh.family.clone()),
        };
        IssuedTokens {
            access_token: self.tokens.access(&identity, unix_s()),
            refresh_token: refresh.to_text(),
            expires_in: ACCESS_LIFETIME,
            player,
        }
    }

    /// The player of an external issuer's subject. The account is opened when the subject is seen for the first time.
    async fn player_of(&self, subject: Subject, known: &Mutex<HashMap<String, Player>>) -> Result<Player, AuthError> {
        let key = format!("{} {}", subject.issuer, subject.subject);
        // The subject of an erased player begins anew.
        let cached = known.lock().get(&key).cloned();
        if let Some(player) = cached.filter(|player| self.barred(player.id) != Some(Access::Erased)) {
            return Ok(player);
        }
        self.unless_banned(Claimant::Credential(CredentialKind::External, &key))
            .await?;
        let player = new_player()?;
        // The external issuer has rules of its own for names. A name that does not fit ours is left out, and the player
        // is not refused.
        let name = subject.name.as_deref().and_then(|name| checked_name(name).ok());
        let opening = Opening {
            player,
            rename: name.is_some(),
            name: name.unwrap_or_else(|| guest_name(player)),
            credential: Some(NewCredential {
                kind: CredentialKind::External,
                key: key.clone(),
                secret: None,
            }),
            on_existing: OnExisting::Adopt,
        };
        let credential = opening.credential.clone();
        match self.store.open_account(opening.into_account(None)).await? {
            AccountOutcome::Opened(Account { player, is_new }) => {
                self.recent
                    .lock()
                    .signed_in(&player, credential.filter(|_| is_new), None);
                let mut known = known.lock();
                if known.len() >= KNOWN_SUBJECTS_MAX {
                    known.clear();
                }
                known.insert(key, player.clone());
                Ok(player)
            }
            AccountOutcome::Taken => Err(AuthError::NameTaken),
        }
    }
}

const CLOSED: AuthError = AuthError::Forbidden("this server takes no new players");
const EXTERNAL: AuthError = AuthError::Forbidden("this server's players sign in elsewhere");

/// An account to open, without its tokens.
struct Opening {
    player: PlayerId,
    name: String,
    rename: bool,
    credential: Option<NewCredential>,
    on_existing: OnExisting,
}

impl Opening {
    fn into_account(self, family: Option<NewFamily>) -> NewAccount {
        NewAccount {
            player: self.player,
            name: self.name,
            rename: self.rename,
            credential: self.credential,
            on_existing: self.on_existing,
            family,
        }
    }
}

fn new_family(token: &RefreshToken) -> NewFamily {
    NewFamily {
        family: token.family.clone(),
        hash: token.hash(),
        expires_in_ms: u64::try_from(REFRESH_LIFETIME.as_millis()).expect("a month is short"),
    }
}

fn new_player() -> Result<PlayerId, AuthError> {
    let random = super::key::random::<16>().map_err(|_| AuthError::Hashing)?;
    Ok(PlayerId::from_parts(unix_s() * 1000, u128::from_le_bytes(random)))
}

/// Makes a guest's default name from the last characters of their id, which are random. The first ones are a timestamp.
fn guest_name(player: PlayerId) -> String {
    let id = player.to_string();
    format!("guest-{}", &id[id.len() - 6..])
}

fn unix_s() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_secs())
}

fn checked_name(name: &str) -> Result<String, AuthError> {
    name::display(name).map_err(AuthError::BadRequest)
}

pub(super) fn check_password(password: &str) -> Result<(), AuthError> {
    let (min, max) = (PASSWORD_LEN.start(), PASSWORD_LEN.end());
    if PASSWORD_LEN.contains(&password.chars().count()) {
        Ok(())
    } else {
        Err(AuthError::BadRequest(format!(
            "password must have {min} to {max} characters"
        )))
    }
}

#[cfg(test)]
mod tests;
