//! Asks Steam whose ticket of `GetAuthTicketForWebApi` this is, and whether they own the game.
//!
//! The publisher key travels in a header, so that no URL contains it.

use rookery_config::SteamRefusal;

use super::proof::{Failure, Proof, Verified};
use super::web::{Answer, Web, quote};

/// The maximum length of a Steam ticket in hexadecimal digits. A ticket has at most 2,560 bytes (`GetTicketForWebApiResponse_t`).
const TICKET_DIGITS_MAX: usize = 2 * 2_560;

pub(super) fn verify(web: Web<'_>, proof: &Proof) -> Result<Verified, Failure> {
    let ticket = proof
        .token()
        .ok_or(Failure::BadRequest("`token` is needed: the ticket in hexadecimal"))?;
    if ticket.len() > TICKET_DIGITS_MAX || !ticket.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return Err(Failure::refused(
            "malformed",
            "`token` must be the ticket's bytes in hexadecimal, without separators",
        ));
    }
    let config = &web.service.config;
    let identity = config.identity.as_deref().unwrap_or_default();
    let answer = call(
        web,
        "/ISteamUserAuth/AuthenticateUserTicket/v1/",
        &[("ticket", ticket), ("identity", identity)],
    )?;
    // Steam refuses a ticket with the status 200.
    if let Some(why) = answer.json["response"]["error"]["errordesc"].as_str() {
        return Err(Failure::refused(
            "rejected",
            format!("Steam refuses the ticket: {}", quote(why)),
        ));
    }
    if answer.text("/response/params/result")? != "OK" {
        return Err(Failure::refused("rejected", "Steam refuses the ticket"));
    }
    // `ownersteamid` is another user's if the game is borrowed.
    let steam_id = answer.text("/response/params/steamid")?;
    let is_flagged = |flag: &str| answer.json["response"]["params"][flag] == true;
    let forbid = |refusal: SteamRefusal, message| {
        let reason = refusal.as_str();
        Err(Failure::Forbidden { reason, message })
    };
    if config.refuses(SteamRefusal::PublisherBan) && is_flagged("publisherbanned") {
        return forbid(
            SteamRefusal::PublisherBan,
            "the publisher has banned this Steam account",
        );
    }
    if config.refuses(SteamRefusal::VacBan) && is_flagged("vacbanned") {
        return forbid(SteamRefusal::VacBan, "this Steam account has a VAC ban");
    }
    if config.refuses(SteamRefusal::NotOwned) && !owns_game(web, steam_id)? {
        return forbid(SteamRefusal::NotOwned, "this Steam account has no licence for the game");
    }
    Ok(Verified {
        subject: steam_id.to_owned(),
        ..Verified::default()
    })
}

/// Whether the user has an active licence, also a borrowed or temporary one.
fn owns_game(web: Web<'_>, steam_id: &str) -> Result<bool, Failure> {
    let answer = call(web, "/ISteamUser/CheckAppOwnership/v4/", &[("steamid", steam_id)])?;
    let owns = answer.json["appownership"]["ownsapp"].as_bool();
    owns.ok_or_else(|| answer.lacks("/appownership/ownsapp"))
}

fn call(web: Web<'_>, method: &str, parameters: &[(&str, &str)]) -> Result<Answer, Failure> {
    let mut url = web.url(method);
    let app_id = web.service.config.app_id.unwrap_or_default().to_string();
    url.query_pairs_mut()
        .append_pair("appid", &app_id)
        .extend_pairs(parameters);
    let key = web.service.secret().unwrap_or_default();
    web.get(&url, Some(("x-webapi-key", key)))?.success()
}
