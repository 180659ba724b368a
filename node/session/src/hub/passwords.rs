//! Hashes and checks rooms' passwords, using the same work queue as account passwords. A password never leaves the node that its client is
//! connected to. Its hash is stored only in the match's database row.

use std::net::IpAddr;
use std::sync::Arc;

use rookery_auth::{Accounts, rate_limit_key};
use rookery_boxed::boxed;
use rookery_hosting::start_record::password_of;
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_store::MatchRow;

use super::Hub;
use crate::Session;
use crate::guesses::Guesser;
use crate::listener::{PasswordQuestion, no_passwords, password_refusal};

impl Session {
    pub(crate) async fn hash_password(&self, password: Option<String>) -> Result<Option<String>, Refusal> {
        let Some(password) = password else { return Ok(None) };
        let (accounts, address) = self.origin()?;
        accounts.hash_password(password, *address).await.map(Some)
    }

    fn origin(&self) -> Result<&(Arc<Accounts>, IpAddr), Refusal> {
        self.origin.as_ref().ok_or_else(no_passwords)
    }
}

#[boxed]
impl Hub {
    /// Checks the password of a client that wants to see a match without a seat, if the match has one.
    ///
    /// # Errors
    /// The same as for a join: `match.refused`, `rate_limited`, `unavailable`.
    pub async fn unlock(&self, session: &Session, row: &MatchRow, given: Option<String>) -> Result<(), Refusal> {
        let Some(hash) = password_of(row) else { return Ok(()) };
        let given = given.ok_or_else(|| password_refusal("needed", "the room needs a password"))?;
        self.check_password(session, row.id, given, hash.into()).await
    }

    /// Starts checking a room's password for a join. The result is delivered to the match's link.
    ///
    /// # Errors
    /// The player has too many requests in progress.
    pub(crate) fn ask_password(
        self: &Arc<Self>,
        session: &Arc<Session>,
        question: PasswordQuestion,
    ) -> Result<(), Refusal> {
        let payer = session.share().request()?;
        let (hub, session, PasswordQuestion { join, given, hash }) = (Arc::clone(self), Arc::clone(session), question);
        self.context().spawn(payer.run(async move {
            let result = hub.check_password(&session, join.match_id, given, hash).await;
            if let Some(link) = hub.link(join.match_id) {
                link.lock()
                    .password_checked(hub.context().now_ms(), join, result, &*hub);
            }
        }));
        Ok(())
    }

    async fn check_password(
        &self,
        session: &Session,
        room: MatchId,
        given: String,
        hash: String,
    ) -> Result<(), Refusal> {
        let ((accounts, address), context) = (session.origin()?, self.context());
        let limits = Guesser {
            player: session.player,
            address: rate_limit_key(*address),
            room,
        }
        .limits();
        let too_many = |wait_ms: u64| {
            context.metrics().room_guesses_limited.inc();
            Refusal::new(ErrorCode::RateLimited, "too many wrong passwords").with("retry_ms", wait_ms)
        };
        self.guesses.lock().allow(context.now_ms(), &limits).map_err(too_many)?;
        let is_right = accounts.verify_password(given, hash, *address).await?;
        self.guesses
            .lock()
            .count(context.now_ms(), &limits, is_right)
            .map_err(too_many)?;
        if !is_right {
            context.metrics().room_passwords_wrong.inc();
            return Err(password_refusal("wrong", "the password is wrong"));
        }
        Ok(())
    }
}
