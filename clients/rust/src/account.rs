//! Accounts, and the HTTP calls that issue and refresh their tokens.

use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use futures_util::future::BoxFuture;
use rookery_protocol::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use tokio::time::Instant;
use ureq::tls::{Certificate, RootCerts, TlsConfig};

use crate::account_file::AccountFile;
use crate::error::{Code, Error};
use crate::machine::json;

const ANSWER: Duration = Duration::from_secs(8);
/// The timeout of a call that carries a password. It is long because password hashing is queued on the node.
const PASSWORD: Duration = Duration::from_secs(30);
/// The timeout of a data export. An export contains everything that a player has stored, up to 32 MB under the default limits.
const EXPORT: Duration = Duration::from_secs(120);
const ANSWER_MAX: u64 = 128 << 20;
/// The connect timeout of the first attempt. ureq tries a name's addresses in turn and gives the first at least half of the timeout, so
/// with a short one an unresponsive address costs only a second. A slow network gets a second, longer attempt.
const CONNECT_QUICKLY: Duration = Duration::from_millis(1500);

/// How long to keep retrying a call that the server refuses with `retry_ms`.
const REPEAT_FOR: Duration = Duration::from_secs(60);
/// The maximum jitter added to a retry delay, so that clients that were refused together do not retry together.
const JITTER_MS: u64 = 1_000;

/// A player's credentials. Store them to sign in as the same player later, and treat them as a secret.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// The player's id. With an external token it is empty until the session is open.
    pub player: String,
    /// The short-lived token that opens a session.
    pub access_token: String,
    /// The token that obtains a new access token; `None` with an external token.
    pub refresh_token: Option<String>,
    /// The guest's name, until the player has a password or a provider. If the account no longer exists when the client connects, a
    /// new guest with this name replaces it, and an `error` push with the code `account_replaced` reports that.
    pub guest: Option<String>,
}

impl fmt::Debug for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The tokens are secrets.
        let mut account = f.debug_struct("Account");
        account.field("player", &self.player).field("guest", &self.guest);
        account.finish_non_exhaustive()
    }
}

/// Supplies a new access token whenever the server rejects the previous one.
pub type TokenSource = Arc<dyn Fn() -> BoxFuture<'static, Result<String, Error>> + Send + Sync>;

#[derive(Clone)]
pub(crate) enum Tokens {
    /// Tokens are issued by the server's own account system, and renewed with a refresh token.
    Account,
    Source(TokenSource),
}

pub(crate) async fn guest(places: Vec<String>, name: String) -> Result<Account, Error> {
    let account = post(places, "guest", json!({"name": name})).await?;
    Ok(read(&account, Some(name)))
}

pub(crate) async fn named(
    places: Vec<String>,
    call: &'static str,
    name: &str,
    password: &str,
) -> Result<Account, Error> {
    let account = post(places, call, json!({"name": name, "password": password})).await?;
    Ok(read(&account, None))
}

/// What to do when the server no longer knows a guest's account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IfGone {
    NewGuest,
    /// Fail the renewal. The session has already been open as this player, and must not continue as another.
    Refuse,
}

/// Where a client keeps its account.
#[derive(Clone)]
pub(crate) struct Kept {
    pub(crate) path: Option<PathBuf>,
    /// Outdated accounts whose replacement could not be saved. The file may still hold one, whose refresh token must not be reused.
    pub(crate) stale: Vec<Account>,
}

impl Kept {
    pub(crate) fn new(path: Option<PathBuf>) -> Self {
        let stale = Vec::new();
        Self { path, stale }
    }

    /// Opens and locks the account file, if there is one.
    pub(crate) async fn open(&self) -> Result<Option<AccountFile>, Error> {
        let Some(path) = &self.path else { return Ok(None) };
        AccountFile::open(path).await.map(Some)
    }

    /// Returns the newest tokens of the player: those that any process has put into the file, or else `own`.
    fn newest(&self, file: &Result<Option<AccountFile>, Error>, own: &Account) -> Account {
        let stored = file.iter().flatten().find_map(|file| file.account_of(&own.player));
        let stored = stored.filter(|stored| !self.stale.contains(stored));
        stored.unwrap_or(own).clone()
    }

    /// Writes the outcome of a renewal or sign-in to the account file, in the place of `own`. Another player's account is left alone.
    async fn store(
        mut self,
        file: Result<Option<AccountFile>, Error>,
        own: Account,
        account: Result<Account, Error>,
    ) -> Renewal {
        let is_own = |kept: &&Account| kept.player == own.player || self.stale.contains(kept);
        let replaced = (file.iter().flatten()).find_map(|file| file.accounts().find(is_own).cloned());
        let may_put = |file: &AccountFile, account: &Account| {
            let is_free = (file.accounts()).all(|kept| kept.guest.is_some() != account.guest.is_some());
            is_free || replaced.is_some() || account.player != own.player
        };
        let stored = match (file, &account, &replaced) {
            (Ok(Some(file)), Ok(account), _) if may_put(&file, account) => file.put(account).await,
            // A guest stays until another has taken their place.
            (Ok(Some(file)), Err(error), Some(kept))
                if error.is(ErrorCode::Unauthenticated) && kept.guest.is_none() =>
            {
                file.remove(&kept.player).await
            }
            (file, ..) => file.map(drop),
        };
        let replaced = replaced.unwrap_or(own);
        match (&account, &stored) {
            (Ok(_), Ok(())) => self.stale.clear(),
            (Ok(account), Err(_)) if *account != replaced && !self.stale.contains(&replaced) => {
                self.stale.push(replaced)
            }
            _ => {}
        }
        Renewal {
            account,
            kept: self,
            file_failure: stored.err(),
        }
    }
}

/// The outcome of [`renew`].
pub(crate) struct Renewal {
    pub(crate) account: Result<Account, Error>,
    pub(crate) kept: Kept,
    /// Why the account's file could not be used.
    pub(crate) file_failure: Option<Error>,
}

/// Renews the access token, with the newest refresh token that any process has put into the account's file.
pub(crate) async fn renew(places: Vec<String>, own: Account, tokens: Tokens, if_gone: IfGone, kept: Kept) -> Renewal {
    let file = kept.open().await;
    let newest = kept.newest(&file, &own);
    let account = match (refresh(places.clone(), newest.clone(), tokens).await, newest.guest) {
        (Err(error), Some(name)) if error.is(ErrorCode::Unauthenticated) && if_gone == IfGone::NewGuest => {
            let guests = file.iter().flatten().flat_map(AccountFile::guests);
            let others = guests.filter(|other| other.player != own.player).cloned().collect();
            successor(places, others, name).await
        }
        (renewed, _) => renewed,
    };
    kept.store(file, own, account).await
}

/// Finds the successor of a guest whom the server does not know: another stored guest whom it does know, or a new one.
async fn successor(places: Vec<String>, others: Vec<Account>, name: String) -> Result<Account, Error> {
    for other in others {
        match refresh(places.clone(), other, Tokens::Account).await {
            Err(error) if error.is(ErrorCode::Unauthenticated) => {}
            outcome => return outcome,
        }
    }
    guest(places, name).await
}

/// What has made a player's sign-in another one.
#[derive(Debug)]
pub(crate) enum Adoption {
    SignIn(Account),
    /// The player has linked a provider, and so is no guest.
    Link,
}

/// Puts the player's changed sign-in into the account's file.
pub(crate) async fn adopt(own: Account, adoption: Adoption, kept: Kept) -> Renewal {
    let file = kept.open().await;
    let account = match adoption {
        Adoption::SignIn(account) => account,
        Adoption::Link => Account {
            guest: None,
            ..kept.newest(&file, &own)
        },
    };
    kept.store(file, own, Ok(account)).await
}

/// Writes the current account to the file if the file still holds an outdated one, after an earlier write failed.
pub(crate) async fn catch_up(own: Account, kept: Kept) -> Renewal {
    let is_stale = |file: &AccountFile| file.accounts().any(|stored| kept.stale.contains(stored));
    let file = kept.open().await.map(|file| file.filter(is_stale));
    kept.store(file, own.clone(), Ok(own)).await
}

/// Returns the account with a fresh access token.
async fn refresh(places: Vec<String>, account: Account, tokens: Tokens) -> Result<Account, Error> {
    if let Tokens::Source(source) = tokens {
        let access_token = source().await?;
        return Ok(Account {
            access_token,
            ..account
        });
    }
    let spent = || Error::new(ErrorCode::Unauthenticated, "the access token is not valid any more");
    let token = account.refresh_token.ok_or_else(spent)?;
    let renewed = post(places, "refresh", json!({"refresh_token": token})).await?;
    Ok(read(&renewed, account.guest))
}

pub(crate) async fn revoke(places: Vec<String>, account: Account) -> Result<(), Error> {
    if let Some(token) = account.refresh_token {
        post(places, "logout", json!({"refresh_token": token})).await?;
    }
    Ok(())
}

pub(crate) fn read(account: &Value, guest: Option<String>) -> Account {
    let text = |field: &str| account[field].as_str().map(str::to_owned);
    Account {
        player: text("player").unwrap_or_default(),
        access_token: text("access_token").unwrap_or_default(),
        refresh_token: text("refresh_token"),
        guest,
    }
}

pub(crate) async fn post(places: Vec<String>, call: &'static str, body: Value) -> Result<Value, Error> {
    post_as(places, call, body, None).await
}

/// Posts an account call, and retries it while the node refuses it with `retry_ms`.
pub(crate) async fn post_as(
    places: Vec<String>,
    call: &'static str,
    body: Value,
    access_token: Option<String>,
) -> Result<Value, Error> {
    let began = Instant::now();
    loop {
        let answer = post_once(places.clone(), call, body.clone(), access_token.clone()).await;
        // A repetition would use up the next guess at a password.
        let refusal = answer.as_ref().err().filter(|error| error.reason() != Some("guesses"));
        let Some(retry_ms) = refusal.and_then(Error::retry_ms) else {
            return answer;
        };
        let pause = Duration::from_millis(retry_ms.saturating_add(rand::random_range(0..JITTER_MS)));
        if began.elapsed() + pause > REPEAT_FOR {
            return answer;
        }
        tokio::time::sleep(pause).await;
    }
}

/// Asks the nodes one after the other until one answers.
async fn post_once(
    places: Vec<String>,
    call: &'static str,
    body: Value,
    access_token: Option<String>,
) -> Result<Value, Error> {
    let asking = tokio::task::spawn_blocking(move || {
        let mut failure = Error::new(Code::Network, "no node answers");
        for place in places {
            let silence = match post_to(&format!("{place}/v1/auth/{call}"), &body, access_token.as_deref()) {
                Ok((200..300, answer)) if is_answer_to(call, &answer) => return Ok(answer),
                Ok((status @ 400..500, answer)) if is_refusal(&answer) => return Err(refusal(status, &answer)),
                Ok((status @ 500.., answer)) if is_refusal(&answer) => {
                    failure = refusal(status, &answer);
                    if call == "reset" && !is_put_off(&failure) {
                        break;
                    }
                    continue;
                }
                // A portal or a balancer has answered in the node's place, or the answer was cut.
                Ok((status, _)) => format!("HTTP {status}"),
                Err(ureq::Error::BodyExceedsLimit(_)) => {
                    return Err(Error::new(ErrorCode::TooLarge, "the answer is too large"));
                }
                Err(error) => error.to_string(),
            };
            failure = Error::new(Code::Network, format!("no node answers: {silence}"));
            // The answer may be lost after the call has taken the name, or has used the code.
            if matches!(call, "register" | "reset") {
                break;
            }
        }
        Err(failure)
    });
    let ended = Error::new(Code::Offline, "the runtime is ending");
    asking.await.unwrap_or(Err(ended))
}

/// Returns whether the node deferred the call without running it. After any other failure, a password reset may have consumed its code.
fn is_put_off(failure: &Error) -> bool {
    failure.retry_ms().is_some() || failure.is(ErrorCode::NotReady) || failure.is(ErrorCode::Draining)
}

/// Returns whether the JSON looks like a node's answer to this call, and not, say, a captive portal's.
fn is_answer_to(call: &str, answer: &Value) -> bool {
    let has = |field: &str| answer[field].as_str().is_some_and(|text| !text.is_empty());
    match call {
        "logout" => answer.is_object(),
        "export" | "erase" => has("player"),
        "credentials" | "link" | "unlink" | "password" | "reset" => answer["credentials"].is_array(),
        _ => has("player") && has("access_token"),
    }
}

/// Returns whether the JSON looks like a node's error. Captive portals and firewalls also refuse with JSON, but not with a node's codes.
fn is_refusal(answer: &Value) -> bool {
    let is_code = |code: &str| code.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'_' | b'.'));
    answer["code"]
        .as_str()
        .is_some_and(|code| !code.is_empty() && is_code(code))
}

fn refusal(status: u16, answer: &Value) -> Error {
    let text = |field: &str| answer[field].as_str();
    let details = answer["details"].as_object().cloned().unwrap_or_else(Map::new);
    let code = text("code").unwrap_or(ErrorCode::Internal.as_str());
    let retry = answer["retry"] == true;
    Error::of_parts(
        code,
        text("message").unwrap_or(&format!("HTTP {status}")),
        details,
        retry,
    )
}

fn time_limit(url: &str, body: &Value) -> Duration {
    if url.ends_with("/export") {
        EXPORT
    } else if body.get("password").is_some() {
        PASSWORD
    } else {
        ANSWER
    }
}

fn post_to(url: &str, body: &Value, access_token: Option<&str>) -> Result<(u16, Value), ureq::Error> {
    let agent = if url.starts_with("https:") { &HTTPS } else { &HTTP };
    let send = |connect_within| {
        let config = agent.post(url).config().timeout_global(Some(time_limit(url, body)));
        let mut request = config.timeout_connect(Some(connect_within)).build();
        if let Some(token) = access_token {
            request = request.header("authorization", format!("Bearer {token}"));
        }
        request.send_json(body)
    };
    let mut response = match send(CONNECT_QUICKLY) {
        // Nothing has been sent.
        Err(ureq::Error::Timeout(ureq::Timeout::Connect)) => send(ANSWER - CONNECT_QUICKLY)?,
        sent => sent?,
    };
    let status = response.status().as_u16();
    let answer = response.body_mut().with_config().limit(ANSWER_MAX).read_to_vec()?;
    Ok((status, json::read(&answer).unwrap_or_default()))
}

static HTTP: LazyLock<ureq::Agent> = LazyLock::new(|| agent(TlsConfig::default()));

/// The HTTPS client, which trusts the system's root certificates. Loading them is slow, so connections without TLS use a separate client.
static HTTPS: LazyLock<ureq::Agent> = LazyLock::new(|| {
    let system = rustls_native_certs::load_native_certs().certs;
    let roots: Vec<Certificate<'static>> = system
        .iter()
        .map(|root| Certificate::from_der(root).to_owned())
        .collect();
    let tls = TlsConfig::builder()
        .root_certs(RootCerts::new_with_certs(&roots))
        .unversioned_rustls_crypto_provider(Arc::new(rookery_datagrams::crypto_provider()));
    agent(tls.build())
});

fn agent(tls: TlsConfig) -> ureq::Agent {
    let config = ureq::Agent::config_builder()
        .tls_config(tls)
        .user_agent(crate::USER_AGENT)
        .http_status_as_error(false);
    config.build().new_agent()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_with_a_password_has_30_seconds() {
        assert_eq!(time_limit("/v1/auth/login", &json!({"password": "x"})).as_secs(), 30);
        assert_eq!(time_limit("/v1/auth/guest", &json!({"name": "Ana"})).as_secs(), 8);
    }
}
