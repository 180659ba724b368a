//! The calls that change a password and reset it by a code. Removing one is a form of `unlink`.

use std::sync::Arc;

use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::Response;
use serde::Deserialize;
use serde_json::json;

use super::linking::{holder, listed};
use super::{Address, Body, ip, read, uncached};
use crate::accounts::Accounts;
use crate::error::AuthError;

#[derive(Deserialize)]
struct ChangeRequest {
    current: String,
    password: String,
}

#[derive(Deserialize)]
struct ResetRequest {
    code: String,
    password: String,
    name: Option<String>,
}

pub(super) async fn change(
    State(accounts): State<Arc<Accounts>>,
    address: Address,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, AuthError> {
    let holder = holder(&accounts, address, &headers).await?;
    let ChangeRequest { current, password } = read(body)?;
    accounts
        .change_password(&holder, (&current, &password), ip(address))
        .await?;
    Ok(uncached(listed(&accounts, holder.player).await?))
}

/// Sets a new password with a reset code. It returns no tokens: the player logs in as usual, so the game's gate and any ban apply.
pub(super) async fn reset(
    State(accounts): State<Arc<Accounts>>,
    address: Address,
    body: Body,
) -> Result<Response, AuthError> {
    accounts.admit(ip(address))?;
    let ResetRequest { code, password, name } = read(body)?;
    let player = accounts
        .reset_password(&code, (&password, name.as_deref()), ip(address))
        .await?;
    let mut answer = listed(&accounts, player.id).await?;
    (answer["player"], answer["name"]) = (json!(player.id), json!(player.name));
    Ok(uncached(answer))
}
