//! The options of the players' accounts, from the configuration: who may register, whose tokens are accepted, how many
//! calls an address may make.

use anyhow::Context;
use rookery_auth::{AuthOptions, ExternalOptions, Policy, Providers, TokenKeys};
use rookery_base::metrics::{Metrics, RateClass};
use rookery_config::{Config, Registration};

pub(super) fn auth_options(config: &Config, metrics: &Metrics) -> anyhow::Result<AuthOptions> {
    let faults = Providers::key_faults(&config.providers);
    anyhow::ensure!(faults.is_empty(), "{}", faults.join("; "));
    let next = config.cluster.secret_next.as_ref().map(|next| next.expose().as_bytes());
    let keys = match &config.cluster.secret {
        Some(secret) => TokenKeys::of_cluster(secret.expose().as_bytes(), next),
        None => TokenKeys::of_node(&config.node.data_dir)?,
    };
    let policy = match issuer(config)? {
        Some(issuer) => Policy::External {
            issuer,
            failures: metrics.issuer_failures.clone(),
        },
        None if config.auth.registration == Registration::Open => Policy::Open,
        None => Policy::Closed,
    };
    Ok(AuthOptions {
        keys,
        policy,
        quota: quota(config.limits.accounts),
        rate_limited: metrics.rate_limited(RateClass::Accounts),
    })
}

/// The settings of the external token issuer. `None` unless `auth.registration` is `external`.
pub(super) fn issuer(config: &Config) -> anyhow::Result<Option<ExternalOptions>> {
    let auth = &config.auth;
    if auth.registration != Registration::External {
        return Ok(None);
    }
    let key = config
        .issuer_keys()
        .context("auth.registration = external needs auth.key")?;
    Ok(Some(ExternalOptions {
        key: key.map_err(anyhow::Error::msg)?,
        issuer: (auth.issuer.clone()).context("auth.registration = external needs auth.issuer")?,
        audience: (auth.audience.clone()).context("auth.registration = external needs auth.audience")?,
    }))
}

fn quota(rate: rookery_config::Rate) -> governor::Quota {
    let positive = |count: u32| std::num::NonZeroU32::new(count).unwrap_or(std::num::NonZeroU32::MIN);
    governor::Quota::per_second(positive(rate.per_second)).allow_burst(positive(rate.burst))
}
