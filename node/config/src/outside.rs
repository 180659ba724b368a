//! The configuration keys and checks for jobs, for endpoints that modules may call, and for hooks that other services may call.
//!
//! A URL can be a credential, so it is treated as a secret. No error message quotes a secret.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use axum::http::{HeaderName, HeaderValue};
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use url::Url;

use super::faults::Faults;
use super::raw::Raw;
use super::rules::read_secret_file;
use super::setting::{Setting, child, section, table_of, words};
use super::units::{Secret, Size};
use super::{Config, text, urls};

/// The shortest key or token; shorter ones could be guessed.
const KEY_BYTES_MIN: usize = 16;

/// The longest `timeout` that an endpoint may have. It is bounded because a match's upgrade waits for its pending requests.
const TIMEOUT_MAX: Duration = Duration::from_secs(120);

/// The largest `answer_max` and `body_max`. Both are given to a module in one piece.
const BODY_MAX: Size = Size::mib(1);

/// Headers that describe the connection or the framing of a request, or that sign it. Only the node sets them.
pub const NODE_HEADERS: &[&str] = &[
    "accept-encoding",
    "connection",
    "content-length",
    "expect",
    "keep-alive",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
    "webhook-id",
    "webhook-signature",
    "webhook-timestamp",
];

section! {
    /// Work that is done after a commit: functions, webhooks and signals.
    JobsSection {
        /// The wait after a job's first failed attempt. It doubles with each further one, up to an hour.
        retry_after: Duration = Duration::from_secs(5),
        /// A job fails when its waits would add up to more than this. Raise it if an endpoint may be away for longer.
        retry_for: Duration = Duration::from_secs(86_400),
        /// A job that creates several jobs is postponed while this many jobs for those functions or endpoints are waiting, so that jobs
        /// cannot multiply without end. Jobs of players, matches and hooks are never postponed. Raise it if so many wait in normal play.
        waiting_max: u32 = 100_000,
        /// How long a failed job is kept for `rookery job retry`.
        keep_failed: Duration = Duration::from_secs(30 * 86_400),
    }
}

section! {
    /// Services that modules may call by name.
    EndpointsSection {
        .. by_name: Endpoint,
    }
}

section! {
    /// One service that gets requests and webhooks.
    Endpoint {
        /// The base URL, `https://…` or `http://…`. A module's path is added to it and cannot leave it. Needed.
        url: Option<Secret> = None,
        /// Signs webhooks as Standard Webhooks: `whsec_` and at least 16 bytes in base64. Without it they are not signed.
        secret: Option<Secret> = None,
        /// A file that holds `secret`.
        secret_file: Option<PathBuf> = None,
        /// Headers of every request and webhook, such as `{ Authorization = "Bearer …" }`. Modules can neither read nor replace them.
        headers: Headers = Headers::default(),
        /// A file with further headers, one `Name: value` on each line.
        headers_file: Option<PathBuf> = None,
        /// The time for a whole request, from waiting for its turn to the last byte of the answer; 2 minutes at most.
        timeout: Duration = Duration::from_secs(10),
        /// The largest body of an answer; 1 MiB at most.
        answer_max: Size = Size::kib(64),
        /// Whether the host may have an address that is not public, such as one on loopback or in your own network.
        private: bool = false,
        /// The modules that may use the endpoint, and whose matches are reported to it. If empty, all of the game's modules and no mod.
        modules: Vec<String> = Vec::new(),
        /// Webhooks that need no code: `match.ended`, for every match that has ended, failed or was lost, `player.erased`, and
        /// `player.password_changed`.
        events: Vec<EndpointEvent> = Vec::new(),
        /// How many webhooks one node sends at a time, and how many requests of modules. Raise it for a service that is far away.
        at_once: u32 = 16,
        /// In a project's file: whether the game does without the endpoint in production. Otherwise `rookery deploy` fails if the nodes
        /// have no endpoint of this name.
        dev_only: bool = false,
    }
}

words! {
    /// An event that nodes report to endpoints by themselves.
    EndpointEvent {
        MatchEnded = "match.ended",
        PlayerErased = "player.erased",
        PasswordChanged = "player.password_changed",
    }
}

section! {
    /// Paths on which other services call functions.
    HooksSection {
        .. by_name: Hook,
    }
}

section! {
    /// One path, `POST /v1/hooks/NAME` on the client listener.
    Hook {
        /// The module that gets the requests. Needed.
        module: Option<String> = None,
        /// Which of the module's `hooks` is called. Without it the one that has this hook's name.
        function: Option<String> = None,
        /// How a sender proves that it has the secret: `standard` (Standard Webhooks), `stripe` (a header `t=…,v1=…`), `hmac`
        /// (HMAC-SHA256 of the body in `header`) or `token` (`Authorization: Bearer …`).
        check: HookCheck = HookCheck::Standard,
        /// The secret or token, at least 16 bytes. Needed: every hook is authenticated.
        secret: Option<Secret> = None,
        /// A file that holds `secret`.
        secret_file: Option<PathBuf> = None,
        /// The header with the signature or the token. Needed for `hmac`; `stripe` and `token` have their usual one without it.
        header: Option<String> = None,
        /// The field of the JSON body that identifies a message, such as `id` or `data.order`. Set it if the sender changes the body
        /// when it repeats a message.
        id_field: Option<String> = None,
        /// The largest body of a request; 1 MiB at most.
        body_max: Size = Size::kib(64),
        /// In a project's file: whether the game does without the hook in production. Otherwise `rookery deploy` fails if the nodes have
        /// no hook of this name.
        dev_only: bool = false,
    }
}

words! {
    /// How the sender of a hook's request is verified.
    HookCheck {
        Standard = "standard",
        Stripe = "stripe",
        Hmac = "hmac",
        Token = "token",
    }
}

/// Secret headers, by their names in lower case.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Headers(pub BTreeMap<String, Secret>);

impl Setting for Headers {
    fn read(raw: Raw, at: &str, faults: &mut Faults) -> Option<Self> {
        let mut headers = BTreeMap::new();
        for (name, raw) in table_of(raw, at, faults)? {
            if let Some(value) = String::read(raw, &child(at, &name), faults) {
                headers.insert(name.trim().to_ascii_lowercase(), value.as_str().into());
            }
        }
        Some(Self(headers))
    }

    fn show(&self) -> Option<toml::Value> {
        let masked = self
            .0
            .keys()
            .map(|name| (name.clone(), toml::Value::from(Secret::MASK)));
        (!self.0.is_empty()).then(|| toml::Value::Table(masked.collect()))
    }
}

impl Endpoint {
    /// Returns the parsed `url`, or its fault.
    pub fn base(&self) -> Result<Url, &'static str> {
        let text = self.url.as_ref().ok_or("needed, such as `https://example.com/game`")?;
        let url = Url::parse(text.expose()).ok();
        let url = url.filter(|url| matches!(url.scheme(), "http" | "https"));
        let url = url.ok_or("is not a URL that begins with `https://` or `http://`")?;
        if !url.username().is_empty() || url.password().is_some() {
            return Err("has a name or password; put an `Authorization` header into `headers` instead");
        }
        if url.fragment().is_some() {
            return Err("has a `#`; write it as `%23` if it is part of the path or query");
        }
        Ok(url)
    }

    /// Whether a module may use this endpoint.
    pub fn admits(&self, module: &str) -> bool {
        self.modules.is_empty() && !rookery_protocol::mods::is_mod(module)
            || self.modules.iter().any(|admitted| admitted == module)
    }
}

/// Decodes a secret of Standard Webhooks: base64, usually after `whsec_`.
pub fn signing_key(secret: &Secret) -> Option<Vec<u8>> {
    let text = secret.expose();
    let encoded = text.strip_prefix("whsec_").unwrap_or(text).trim_end_matches('=');
    let key = STANDARD_NO_PAD.decode(encoded).ok();
    key.filter(|key| key.len() >= KEY_BYTES_MIN)
}

/// Reads the files that endpoints and hooks name, and removes space and quotation marks around their secrets.
pub(super) fn read_files(config: &mut Config, faults: &mut Faults) {
    let bare = |secret: &mut Option<Secret>| {
        if let Some(secret) = secret {
            *secret = urls::unquoted(text::secret(secret.expose())).into();
        }
    };
    for (name, endpoint) in &mut config.endpoints.by_name {
        let key = format!("endpoints.{name}.secret");
        read_secret_file(&key, &mut endpoint.secret, &endpoint.secret_file, faults);
        bare(&mut endpoint.secret);
        bare(&mut endpoint.url);
        if let Err(problem) = read_headers(endpoint) {
            faults.rule(&format!("endpoints.{name}.headers_file"), problem);
        }
    }
    for (name, hook) in &mut config.hooks.by_name {
        let key = format!("hooks.{name}.secret");
        read_secret_file(&key, &mut hook.secret, &hook.secret_file, faults);
        bare(&mut hook.secret);
    }
}

fn read_headers(endpoint: &mut Endpoint) -> Result<(), String> {
    let Some(path) = &endpoint.headers_file else {
        return Ok(());
    };
    let text = text::read(path).map_err(|error| format!("{} {error}", path.display()))?;
    for (index, line) in text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
        let header = line.split_once(':').and_then(|(name, value)| {
            let name = name.trim().parse::<HeaderName>().ok()?;
            Some((name.to_string(), Secret::from(value.trim())))
        });
        let (name, value) =
            header.ok_or_else(|| format!("line {} of {} is not `Name: value`", index + 1, path.display()))?;
        endpoint.headers.0.insert(name, value);
    }
    Ok(())
}

pub(super) fn check(config: &Config, faults: &mut Faults) {
    if config.jobs.retry_after < Duration::from_millis(10) {
        faults.rule("jobs.retry_after", "must be at least 10ms");
    }
    if config.jobs.waiting_max == 0 {
        faults.rule("jobs.waiting_max", "must be at least 1");
    }
    if config.jobs.keep_failed > Duration::from_secs(3_650 * 86_400) {
        faults.rule("jobs.keep_failed", "must be at most 3650d");
    }
    for (name, endpoint) in &config.endpoints.by_name {
        check_endpoint(endpoint, |key, problem| {
            faults.rule(&format!("endpoints.{name}.{key}"), problem);
        });
    }
    for (name, hook) in &config.hooks.by_name {
        check_hook(hook, |key, problem| {
            faults.rule(&format!("hooks.{name}.{key}"), problem);
        });
    }
}

const NO_SIGNING_KEY: &str =
    "is not `whsec_` and at least 16 bytes in base64; `echo whsec_$(openssl rand -base64 32)` prints a good one";

fn check_endpoint(endpoint: &Endpoint, mut fault: impl FnMut(&str, &str)) {
    if let Err(problem) = endpoint.base() {
        fault("url", problem);
    }
    if endpoint
        .secret
        .as_ref()
        .is_some_and(|secret| signing_key(secret).is_none())
    {
        fault("secret", NO_SIGNING_KEY);
    }
    for (name, value) in &endpoint.headers.0 {
        let key = format!("headers.{name}");
        if name.parse::<HeaderName>().is_err() {
            fault(&key, "is not the name of a header");
        } else if NODE_HEADERS.contains(&name.as_str()) {
            fault(&key, "is set by the node");
        } else if HeaderValue::from_bytes(value.expose().as_bytes()).is_err() {
            fault(&key, "has a line end or another control character");
        }
    }
    if endpoint.timeout.is_zero() || endpoint.timeout > TIMEOUT_MAX {
        fault("timeout", "must be longer than 0, and at most 2m");
    }
    if endpoint.answer_max.bytes() > BODY_MAX.bytes() {
        fault("answer_max", "must be at most 1MiB");
    }
    if !(1..=256).contains(&endpoint.at_once) {
        fault("at_once", "must be from 1 to 256");
    }
}

fn check_hook(hook: &Hook, mut fault: impl FnMut(&str, &str)) {
    if hook.module.as_deref().is_none_or(str::is_empty) {
        fault("module", "needed: the module that gets the requests");
    }
    match &hook.secret {
        None if hook.secret_file.is_some() => {}
        None => fault("secret", "needed, or `secret_file`: no hook is open"),
        Some(secret) if hook.check == HookCheck::Standard && signing_key(secret).is_none() => {
            fault("secret", NO_SIGNING_KEY);
        }
        Some(secret) if secret.expose().len() < KEY_BYTES_MIN => {
            fault("secret", "needs at least 16 bytes; `rookery secret` prints a good one");
        }
        Some(_) => {}
    }
    match (&hook.header, hook.check) {
        (None, HookCheck::Hmac) => fault("header", "needed for `hmac`: the header that has the signature"),
        (Some(_), HookCheck::Standard) => fault("header", "has no effect with `standard`; set `check` too"),
        (Some(header), _) if header.parse::<HeaderName>().is_err() => fault("header", "is not the name of a header"),
        (None | Some(_), _) => {}
    }
    if hook.body_max.bytes() > BODY_MAX.bytes() {
        fault("body_max", "must be at most 1MiB");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Sources;

    const KEY: &str = "whsec_c2VjcmV0LXNlY3JldC1zZWNyZXQtMTIzNDU=";

    fn load(text: &str, files: &[(&str, &str)]) -> Result<Config, Faults> {
        let folder = tempfile::tempdir().unwrap();
        for (name, content) in files {
            std::fs::write(folder.path().join(name), content).unwrap();
        }
        let file = folder.path().join("rookery.toml");
        std::fs::write(&file, text.replace("DIR", folder.path().to_str().unwrap())).unwrap();
        Config::load(Sources {
            file: Some(file),
            ..Sources::default()
        })
    }

    #[test]
    fn secrets_of_endpoints_and_hooks_come_from_files_and_are_never_printed() {
        let text = "[endpoints.studio]\nurl = ' HTTPS://hidden.example/hidden?key=hidden '\nsecret_file = 'DIR/key'\n\
                    headers = { X-Api-Key = 'hidden' }\nheaders_file = 'DIR/headers'\n\
                    [hooks.paid]\nmodule = 'shop'\ncheck = 'Token'\nsecret = 'hidden-hidden-hidden'";
        let key = format!("\u{feff}{KEY}\r\n");
        let config = load(
            text,
            &[("key", &key), ("headers", "Authorization: Bearer hidden:1\r\n\r\n")],
        )
        .unwrap();
        let studio = &config.endpoints.by_name["studio"];
        assert_eq!(studio.base().unwrap().path(), "/hidden");
        let key = signing_key(studio.secret.as_ref().unwrap());
        assert_eq!(key.unwrap(), b"secret-secret-secret-12345");
        assert_eq!(studio.headers.0["authorization"].expose(), "Bearer hidden:1");
        assert_eq!(studio.headers.0["x-api-key"].expose(), "hidden");
        for shown in [config.to_toml(), format!("{config:?}")] {
            assert!(shown.contains("x-api-key") && !shown.contains("hidden") && !shown.contains("whsec_"));
        }
    }

    #[test]
    fn a_wrong_endpoint_or_hook_is_named_by_its_key_and_not_by_its_value() {
        let check = |text: &str, key: &str| {
            let faults = load(text, &[("headers", "Bearer hidden")]).unwrap_err();
            assert_eq!(faults.iter().map(|fault| &fault.key).collect::<Vec<_>>(), [key]);
            assert!(!faults.to_string().contains("hidden"), "{faults}");
        };
        for url in ["hidden.example", "ftp://hidden.example", "https://a:hidden@b.example"] {
            check(&format!("endpoints.a.url = '{url}'"), "endpoints.a.url");
        }
        for (line, key) in [
            ("secret = 'whsec_hidden'", "secret"),
            ("headers.Content-Length = '1'", "headers.content-length"),
            ("headers.a = \"hidden\\nb: c\"", "headers.a"),
            ("headers_file = 'DIR/headers'", "headers_file"),
            ("timeout = '1h'", "timeout"),
            ("at_once = 0", "at_once"),
        ] {
            let text = format!("[endpoints.a]\nurl = 'https://a.example'\n{line}");
            check(&text, &format!("endpoints.a.{key}"));
        }
        check("hooks.a.module = 'shop'", "hooks.a.secret");
        check(
            "[hooks.a]\nmodule = 'm'\ncheck = 'token'\nsecret = 'hidden'",
            "hooks.a.secret",
        );
        check(&format!("hooks.a.secret = '{KEY}'"), "hooks.a.module");
        let hmac = format!("[hooks.a]\nmodule = 'm'\ncheck = 'hmac'\nsecret = '{KEY}'");
        check(&hmac, "hooks.a.header");
    }
}
