//! The calls that sign in with a provider, and that list and change the credentials of the access token's player.

use std::sync::Arc;

use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::Response;
use rookery_protocol::PlayerId;
use rookery_store::{HeldCredential, Unlink};
use serde::Deserialize;
use serde_json::{Value, json};

use super::super::accounts::{Accounts, Holder};
use super::super::error::{AuthError, TokenError};
use super::super::providers::Proof;
use super::{Address, Body, bearer, ip, read, tokens_json, uncached};

#[derive(Deserialize)]
struct SignInRequest {
    provider: String,
    name: Option<String>,
    #[serde(flatten)]
    proof: Proof,
}

#[derive(Deserialize)]
struct LinkRequest {
    provider: Option<String>,
    device: Option<String>,
    #[serde(flatten)]
    proof: Proof,
}

#[derive(Deserialize)]
struct UnlinkRequest {
    provider: Option<String>,
    devices: Option<bool>,
    /// The player's current password, which is needed to unlink the password itself.
    password: Option<String>,
}

pub(super) async fn sign_in(
    State(accounts): State<Arc<Accounts>>,
    address: Address,
    body: Body,
) -> Result<Response, AuthError> {
    accounts.admit(ip(address))?;
    let SignInRequest { provider, name, proof } = read(body)?;
    let signed_in = accounts.sign_in_with(&normalized(&provider), proof, name).await?;
    let mut answer = tokens_json(&signed_in.tokens);
    answer["name"] = signed_in.tokens.player.name.into();
    answer["created"] = signed_in.created.into();
    Ok(with_provider_token(answer, signed_in.provider_token))
}

pub(super) async fn link(
    State(accounts): State<Arc<Accounts>>,
    address: Address,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, AuthError> {
    let holder = holder(&accounts, address, &headers).await?;
    let request: LinkRequest = read(body)?;
    let provider_token = match (request.provider, request.device) {
        (Some(provider), None) => {
            accounts
                .link_provider(&holder, &normalized(&provider), request.proof)
                .await?
        }
        (None, Some(device)) => accounts.link_device(&holder, &device).await.map(|()| None)?,
        (Some(_), Some(_)) | (None, None) => {
            return Err(AuthError::BadRequest("give either `provider` or `device`".into()));
        }
    };
    Ok(with_provider_token(
        listed(&accounts, holder.player).await?,
        provider_token,
    ))
}

pub(super) async fn unlink(
    State(accounts): State<Arc<Accounts>>,
    address: Address,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, AuthError> {
    let holder = holder(&accounts, address, &headers).await?;
    let request: UnlinkRequest = read(body)?;
    match (request.provider, request.devices == Some(true), request.password) {
        (Some(provider), false, None) => {
            accounts
                .unlink(&holder, Unlink::Provider(&normalized(&provider)))
                .await?
        }
        (None, true, None) => accounts.unlink(&holder, Unlink::Devices).await?,
        (None, false, Some(current)) => accounts.remove_password(&holder, &current, ip(address)).await?,
        _ => {
            return Err(AuthError::BadRequest(
                "give either `provider`, `devices: true`, or the current `password`".into(),
            ));
        }
    }
    Ok(uncached(listed(&accounts, holder.player).await?))
}

pub(super) async fn credentials(
    State(accounts): State<Arc<Accounts>>,
    address: Address,
    headers: HeaderMap,
) -> Result<Response, AuthError> {
    let holder = holder(&accounts, address, &headers).await?;
    Ok(uncached(listed(&accounts, holder.player).await?))
}

pub(super) async fn holder(accounts: &Accounts, address: Address, headers: &HeaderMap) -> Result<Holder, AuthError> {
    accounts.admit(ip(address))?;
    let token = bearer(headers).ok_or(TokenError::Malformed)?;
    accounts.account_holder(token).await
}

/// Trims a provider's name and converts it to lower case, the form in which providers are named.
fn normalized(provider: &str) -> String {
    provider.trim().to_lowercase()
}

pub(super) async fn listed(accounts: &Accounts, player: PlayerId) -> Result<Value, AuthError> {
    let shown = |held: &HeldCredential| match held.provider() {
        Some((provider, subject)) => {
            json!({"kind": "provider", "provider": provider, "subject": subject, "created_at": held.created_at})
        }
        None => json!({"kind": held.kind.as_str(), "created_at": held.created_at}),
    };
    let credentials: Vec<Value> = accounts.credentials(player).await?.iter().map(shown).collect();
    Ok(json!({"credentials": credentials}))
}

fn with_provider_token(mut answer: Value, token: Option<String>) -> Response {
    if let Some(token) = token {
        answer["provider_token"] = token.into();
    }
    uncached(answer)
}
