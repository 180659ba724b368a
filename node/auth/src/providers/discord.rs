//! Asks Discord which user an access token belongs to. A Discord Activity sends a code instead, which is first exchanged for a token.
//!
//! It uses `/oauth2/@me`, which names the token's application. `/users/@me` would accept a token of any application, whose owner could then
//! sign in as its users.

use super::proof::{Failure, Proof, Verified};
use super::web::Web;

/// The length limit for a Discord token. Real ones have some dozens of characters.
const TOKEN_LEN_MAX: usize = 1_024;

pub(super) fn verify(web: Web<'_>, proof: &Proof) -> Result<Verified, Failure> {
    let client_id = web.service.config.client_id.first().map_or("", String::as_str);
    match (proof.token(), proof.code(), web.service.secret()) {
        (Some(token), None, _) => user_of(web, client_id, token),
        (None, Some(_), Some(secret)) => {
            let answer = web.exchange("/oauth2/token", (client_id, secret), proof)?;
            let token = answer.text("/access_token")?;
            Ok(Verified {
                access_token: Some(token.to_owned()),
                ..user_of(web, client_id, token)?
            })
        }
        (None, Some(_), None) => Err(Failure::BadRequest(
            "this server takes no `code`: the provider has no `secret`",
        )),
        (Some(_), Some(_), _) | (None, None, _) => Err(Failure::BadRequest("give either `token` or `code`")),
    }
}

fn user_of(web: Web<'_>, client_id: &str, token: &str) -> Result<Verified, Failure> {
    if token.len() > TOKEN_LEN_MAX || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(Failure::refused("malformed", "`token` is not an access token"));
    }
    let answer = web.get(
        &web.url("/oauth2/@me"),
        Some(("authorization", &format!("Bearer {token}"))),
    )?;
    if answer.status == 401 {
        return Err(Failure::refused(
            "rejected",
            "Discord refuses the access token: it is wrong, expired or revoked",
        ));
    }
    let answer = answer.success()?;
    if answer.text("/application/id")? != client_id {
        return Err(Failure::refused(
            "audience",
            "the access token is for another application",
        ));
    }
    let user = &answer.json["user"];
    if user.is_null() {
        return Err(Failure::refused("scope", "the access token lacks the scope `identify`"));
    }
    Ok(Verified {
        subject: answer.text("/user/id")?.to_owned(),
        name: crate::name::claimed(&[user["global_name"].as_str(), user["username"].as_str()], &[]),
        ..Verified::default()
    })
}
