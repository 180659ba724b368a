//! The presets and configuration checks of sign-in providers. No error message quotes a secret.

mod jwt;
mod table;

use std::time::Duration;

use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
use rustls_pki_types::PrivatePkcs8KeyDer;
use rustls_pki_types::pem::PemObject;
use url::Url;

pub use self::jwt::PlatformKey;
pub use self::table::{Provider, ProviderKind, ProvidersSection, SteamRefusal};
use super::faults::Faults;
use super::rules::read_secret_file;
use super::units::Secret;
use super::{Config, KeySource, Registration, text, urls};

/// The default of `max_age`, which is also that of the library `@tma.js/init-data-node`.
const TELEGRAM_MAX_AGE: Duration = Duration::from_secs(24 * 60 * 60);

impl ProviderKind {
    pub const ALL: [Self; 7] = [
        Self::OpenId,
        Self::Google,
        Self::Apple,
        Self::Steam,
        Self::Discord,
        Self::Jwt,
        Self::Telegram,
    ];
}

impl Provider {
    /// Returns the URL to which the provider's paths are added, or its fault.
    pub fn base(&self) -> Result<Url, &'static str> {
        let own = match self.kind {
            Some(ProviderKind::Google) => Some("https://accounts.google.com"),
            Some(ProviderKind::Apple) => Some("https://appleid.apple.com"),
            Some(ProviderKind::Steam) => Some("https://partner.steam-api.com"),
            Some(ProviderKind::Discord) => Some("https://discord.com/api/v10"),
            Some(ProviderKind::OpenId) | None => self.issuer.as_deref(),
            Some(ProviderKind::Jwt | ProviderKind::Telegram) => return Err("this kind has no paths"),
        };
        let text = self
            .url
            .as_deref()
            .or(own)
            .ok_or("needed, such as `https://id.example.net`")?;
        // Microsoft Entra has the document of this issuer below `common`.
        let Ok(KeySource::Url(url)) = text.replace("{tenantid}", "common").parse() else {
            return Err("must be a URL that begins with `https://`, or with `http://` on this machine");
        };
        if !url.username().is_empty() || url.password().is_some() || url.query().is_some() || url.fragment().is_some() {
            return Err("must have no name, password, `?` or `#`");
        }
        if url.path().contains("/.well-known/openid-configuration") {
            return Err("must end before `/.well-known/openid-configuration`");
        }
        Ok(url)
    }

    /// Returns all spellings of `iss` that ID tokens may have.
    pub fn issuers(&self) -> Vec<String> {
        let preset: &[&str] = match self.kind {
            Some(ProviderKind::Google) => &["https://accounts.google.com", "accounts.google.com"],
            // Apple has used its second host name as the issuer, too.
            Some(ProviderKind::Apple) => &["https://appleid.apple.com", "https://account.apple.com"],
            Some(
                ProviderKind::OpenId
                | ProviderKind::Steam
                | ProviderKind::Discord
                | ProviderKind::Jwt
                | ProviderKind::Telegram,
            )
            | None => &[],
        };
        let preset = preset.iter().map(|issuer| (*issuer).to_owned());
        preset
            .chain(self.issuer.clone())
            .chain(self.issuer_aliases.clone())
            .collect()
    }

    /// Returns `secret` as PKCS #8, if it is a private key of P-256 as Apple issues them.
    pub fn apple_key(&self) -> Option<Vec<u8>> {
        // Variables often have their line ends written as `\n`.
        let pem = self.secret.as_ref()?.expose().replace("\\n", "\n");
        let key = PrivatePkcs8KeyDer::from_pem_slice(&text::pem(pem.as_bytes())).ok()?;
        let key = key.secret_pkcs8_der();
        EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, key, &SystemRandom::new()).ok()?;
        Some(key.to_vec())
    }

    /// Whether Steam's players are refused for this reason.
    pub fn refuses(&self, reason: SteamRefusal) -> bool {
        let refused = self.refuse.as_deref().unwrap_or(&[SteamRefusal::PublisherBan]);
        refused.contains(&reason)
    }
}

/// Completes each provider's settings: infers its kind from its name, reads its secret, applies the kind's defaults, and removes quotation
/// marks left by an environment file.
pub(super) fn complete(config: &mut Config, faults: &mut Faults) {
    for (name, provider) in &mut config.providers.by_name {
        let named = ProviderKind::ALL.into_iter().find(|kind| kind.as_str() == name);
        provider.kind = provider.kind.or(named);
        read_secret_file(
            &format!("providers.{name}.secret"),
            &mut provider.secret,
            &provider.secret_file,
            faults,
        );
        if let Some(secret) = &mut provider.secret {
            *secret = urls::unquoted(text::secret(secret.expose())).into();
        }
        let texts = [
            &mut provider.issuer,
            &mut provider.team_id,
            &mut provider.key_id,
            &mut provider.identity,
            &mut provider.url,
            &mut provider.key,
            &mut provider.algorithm,
            &mut provider.audience_claim,
            &mut provider.subject_claim,
            &mut provider.name_claim,
        ];
        for text in texts.into_iter().flatten() {
            *text = urls::unquoted(text).to_owned();
        }
        jwt::complete(name, provider);
        if provider.kind == Some(ProviderKind::Telegram) {
            provider.max_age.get_or_insert(TELEGRAM_MAX_AGE);
        }
    }
}

pub(super) fn check(config: &Config, faults: &mut Faults) {
    for (name, provider) in &config.providers.by_name {
        if config.auth.registration == Registration::External {
            let problem = "has no effect with auth.registration = external, which accepts only that issuer's tokens";
            faults.rule(&format!("providers.{name}"), problem);
        }
        let mut fault = |key: &str, problem: &str| faults.rule(&format!("providers.{name}.{key}"), problem);
        let Some(kind) = provider.kind else {
            fault(
                "kind",
                "needed: `openid`, `google`, `apple`, `steam`, `discord`, `jwt` or `telegram`",
            );
            continue;
        };
        check_keys(provider, kind, &mut fault);
        match kind {
            ProviderKind::Jwt => jwt::check(provider, &mut fault),
            ProviderKind::Telegram => check_telegram(provider, &mut fault),
            ProviderKind::OpenId
            | ProviderKind::Google
            | ProviderKind::Apple
            | ProviderKind::Steam
            | ProviderKind::Discord => check_values(provider, kind, &mut fault),
        }
    }
}

/// Checks that a provider has the configuration keys that its kind needs, and no others.
fn check_keys(provider: &Provider, kind: ProviderKind, fault: &mut impl FnMut(&str, &str)) {
    let has_secret = provider.secret.is_some() || provider.secret_file.is_some();
    let has = |text: &Option<String>| text.as_ref().is_some_and(|text| !text.is_empty());
    let (needed, optional): (&[&str], &[&str]) = match kind {
        ProviderKind::OpenId => (&["client_id", "issuer"], &["issuer_aliases", "require_nonce"]),
        ProviderKind::Apple if has_secret || has(&provider.team_id) || has(&provider.key_id) => (
            &["client_id", "secret", "team_id", "key_id"],
            &["issuer_aliases", "require_nonce"],
        ),
        ProviderKind::Google | ProviderKind::Apple => (&["client_id"], &["issuer_aliases", "require_nonce"]),
        ProviderKind::Steam => (&["app_id", "identity", "secret"], &["refuse"]),
        ProviderKind::Discord => (&["client_id"], &["secret"]),
        // `jwt::check` says which of `key` and `secret` the algorithm needs.
        ProviderKind::Jwt => (
            &["client_id"],
            &[
                "issuer",
                "secret",
                "key",
                "algorithm",
                "audience_claim",
                "subject_claim",
                "name_claim",
            ],
        ),
        ProviderKind::Telegram => (&["secret"], &["max_age"]),
    };
    let has_no_paths = matches!(kind, ProviderKind::Jwt | ProviderKind::Telegram);
    for (key, is_set) in [
        ("client_id", !provider.client_id.is_empty()),
        ("issuer", has(&provider.issuer)),
        ("issuer_aliases", !provider.issuer_aliases.is_empty()),
        ("require_nonce", provider.require_nonce),
        ("secret", has_secret),
        ("team_id", has(&provider.team_id)),
        ("key_id", has(&provider.key_id)),
        ("app_id", provider.app_id.is_some()),
        ("identity", has(&provider.identity)),
        ("refuse", provider.refuse.is_some()),
        ("key", has(&provider.key)),
        ("algorithm", has(&provider.algorithm)),
        ("audience_claim", has(&provider.audience_claim)),
        ("subject_claim", has(&provider.subject_claim)),
        ("name_claim", has(&provider.name_claim)),
        ("max_age", provider.max_age.is_some()),
        ("url", has_no_paths && has(&provider.url)),
    ] {
        match (is_set, needed.contains(&key)) {
            (false, true) => fault(
                key,
                &format!(
                    "needed for `{}`; docs/reference/accounts.md has an example",
                    kind.as_str()
                ),
            ),
            (true, false) if !optional.contains(&key) => fault(key, &format!("has no effect for `{}`", kind.as_str())),
            (true | false, _) => {}
        }
    }
}

fn check_telegram(provider: &Provider, fault: &mut impl FnMut(&str, &str)) {
    let is_bot_token = |secret: &Secret| {
        secret.expose().split_once(':').is_some_and(|(id, rest)| {
            let is_word = !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_graphic());
            is_word && !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_digit())
        })
    };
    if provider.secret.as_ref().is_some_and(|secret| !is_bot_token(secret)) {
        fault(
            "secret",
            "must be the bot's token as BotFather shows it: digits, a colon and a word, without `bot` before it",
        );
    }
    if provider.max_age.is_some_and(|age| age.as_secs() == 0) {
        fault("max_age", "must be at least `1s`");
    }
}

fn check_values(provider: &Provider, kind: ProviderKind, fault: &mut impl FnMut(&str, &str)) {
    match (provider.base(), &provider.url, &provider.issuer) {
        (Err(problem), Some(_), _) => fault("url", problem),
        (Err(problem), None, Some(_)) => fault("issuer", problem),
        (Ok(_), ..) | (Err(_), None, None) => {}
    }
    if provider.client_id.iter().any(String::is_empty) {
        fault("client_id", "must not be empty");
    }
    if kind == ProviderKind::Discord && provider.client_id.len() > 1 {
        fault(
            "client_id",
            "must be one id for `discord`; give each application a table of its own",
        );
    }
    let Some(secret) = provider.secret.as_ref().map(Secret::expose) else {
        return;
    };
    if kind == ProviderKind::Apple {
        if provider.apple_key().is_none() {
            fault(
                "secret",
                "is not the text of a `.p8` file from Apple, from `-----BEGIN PRIVATE KEY-----` on",
            );
        }
    } else if secret.is_empty() || !secret.bytes().all(|byte| byte.is_ascii_graphic()) {
        fault("secret", "must be one word of ASCII characters");
    }
}

#[cfg(test)]
mod tests;
