//! Upgrades a guest account to one with a name and a password. The player keeps all their data.

use std::net::IpAddr;

use rookery_boxed::boxed;
use rookery_store::{AccountClaim, Basis, CredentialKind, NewCredential, Player};

use super::super::error::{AuthError, TokenError};
use super::super::name;
use super::guessing::Target;
use super::{Accounts, EXTERNAL, IssuedTokens, OpenPolicy, check_password, checked_name};

const HAS_PASSWORD: AuthError = AuthError::Forbidden("the account has a name and a password already");

#[boxed]
impl Accounts {
    /// Gives the guest with this access token a unique name and a password. A client that lost the answer may repeat it.
    pub(crate) async fn claim(
        &self,
        access_token: &str,
        name: &str,
        password: &str,
        from: IpAddr,
    ) -> Result<IssuedTokens, AuthError> {
        if let OpenPolicy::External { .. } = &self.policy {
            return Err(EXTERNAL);
        }
        let guest = self.identify(access_token)?;
        let (id, sign_in) = (guest.player, guest.family.unwrap_or_default());
        let keys = name::keys(name);
        let name = checked_name(name)?;
        check_password(password)?;
        // Checked first, because hashing is expensive.
        for key in &keys {
            let Some(holder) = self.store.find_credential(CredentialKind::Password, key).await? else {
                continue;
            };
            if holder.player.id != id {
                return Err(AuthError::NameTaken);
            }
            let secret = holder.secret.unwrap_or_default();
            return match self.guess_password(Target::Own(&secret), password, from).await? {
                true => self.sign_in(holder.player, Basis::SignIn(&sign_in)).await,
                false => Err(HAS_PASSWORD),
            };
        }
        self.gate_name(Player { id, name: guest.name }, &name).await?;
        let credential = NewCredential {
            kind: CredentialKind::Password,
            key: name::key(&name),
            secret: Some(self.passwords.hash(password.to_owned(), from).await?),
        };
        match self.store.claim_account(id, &name, &credential).await? {
            AccountClaim::Done => self.sign_in(Player { id, name }, Basis::SignIn(&sign_in)).await,
            AccountClaim::NameTaken => Err(AuthError::NameTaken),
            AccountClaim::HasPassword => Err(HAS_PASSWORD),
            AccountClaim::UnknownPlayer => Err(TokenError::Expired.into()),
        }
    }
}
