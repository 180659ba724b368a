//! The keys of a sign-in provider's table. Their presets and rules are not here.

use std::path::PathBuf;
use std::time::Duration;

use crate::setting::{section, words};
use crate::units::Secret;

section! {
    /// Services with which players sign in.
    ProvidersSection {
        .. by_name: Provider,
    }
}

section! {
    /// One service with which players sign in. Accounts are stored under its name, so the name must not change.
    Provider {
        /// `openid`, `google`, `apple`, `steam`, `discord`, `jwt` or `telegram`. Without it the table's name, if that is one of these.
        /// A table named `crazygames` is a `jwt` with that platform's key and claims as its defaults.
        kind: Option<ProviderKind> = None,
        /// The id that the provider has given your game, or a list of them where it has one for each platform. Tokens for others are
        /// refused. Needed, except for Steam and Telegram; Discord takes one.
        client_id: Vec<String> = Vec::new(),
        /// OpenID: the issuer's URL, below which `/.well-known/openid-configuration` is. Needed. JWT: what `iss` must be, if it is
        /// to be checked.
        issuer: Option<String> = None,
        /// OpenID, Google and Apple: further spellings of `iss` that the issuer uses in its tokens.
        issuer_aliases: Vec<String> = Vec::new(),
        /// OpenID, Google and Apple: whether a token's `nonce` must be the SHA-256 of the one that the client sends. Set it so that an ID
        /// token that has leaked signs nobody in.
        require_nonce: bool = false,
        /// Steam's publisher key (needed), Discord's client secret (for codes), the text of Apple's `.p8` key (for codes and for
        /// revocation), the token of your Telegram bot (needed), or the shared secret of a JWT with `HS256`, `HS384` or `HS512`.
        secret: Option<Secret> = None,
        /// A file that holds `secret`.
        secret_file: Option<PathBuf> = None,
        /// Apple: your team's id. Needed with `secret`.
        team_id: Option<String> = None,
        /// Apple: the id of the key in `secret`. Needed with it.
        key_id: Option<String> = None,
        /// Steam: your game's App ID. Needed.
        app_id: Option<u32> = None,
        /// Steam: the text that the game passes to `GetAuthTicketForWebApi`. Tickets for other services are refused. Needed.
        identity: Option<String> = None,
        /// Steam: whom to refuse, of `publisher_ban`, `vac_ban` and `not_owned` (no licence for the game). `["publisher_ban"]` when it is
        /// not set.
        refuse: Option<Vec<SteamRefusal>> = None,
        /// JWT: the platform's public key, as its `https://` URL, as a file's path, or as its text: PEM, a certificate, a JWK or a JWKS.
        /// Needed, unless the algorithm takes `secret`.
        key: Option<String> = None,
        /// JWT: the only algorithm that is accepted: `RS256` when it is not set, or `RS384`, `RS512`, `PS256`, `PS384`, `PS512`, `ES256`,
        /// `ES384`, `EdDSA`, `HS256`, `HS384` or `HS512`.
        algorithm: Option<String> = None,
        /// JWT: the claim that names the game, and must be `client_id`. `aud` when it is not set.
        audience_claim: Option<String> = None,
        /// JWT: the claim that holds the player's id. `sub` when it is not set. Accounts are stored under its value.
        subject_claim: Option<String> = None,
        /// JWT: the claim that holds a new player's name. `preferred_username` when it is not set. Other players see the name.
        name_claim: Option<String> = None,
        /// Telegram: for how long after the launch of the Mini App its `initData` signs in. `1d` when it is not set. Shorten it so that
        /// leaked data is useless sooner.
        max_age: Option<Duration> = None,
        /// Where requests go in the place of the provider's own address. Set it for a mock or a relay; `http://` only on this machine.
        url: Option<String> = None,
    }
}

words! {
    /// The type of a sign-in provider, which determines how its credentials are verified.
    ProviderKind {
        OpenId = "openid",
        Google = "google",
        Apple = "apple",
        Steam = "steam",
        Discord = "discord",
        Jwt = "jwt",
        Telegram = "telegram",
    }
}

words! {
    /// A reason to refuse a player whose Steam ticket is valid.
    SteamRefusal {
        PublisherBan = "publisher_ban",
        VacBan = "vac_ban",
        NotOwned = "not_owned",
    }
}
