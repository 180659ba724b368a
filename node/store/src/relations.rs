//! Stores friends, blocks, groups and group members. These relations are cluster-wide, and a player needs no row in `players` to have them.
//!
//! A transaction locks the names of new groups, then groups, then players (their rows in `inboxes`), each in order, so two never
//! deadlock. It changes a relation only while it has locked the relation's player, and so limits hold under any race.
//!
//! The rules (`rookery_rules::relations`) work on the locked relations in memory. `draft.rs` locks and writes them.

pub(crate) mod draft;
mod lists;
mod lookups;
pub mod rows;
mod sizes;
mod tries;

use rookery_boxed::boxed;
use rookery_protocol::client::Relation;
use rookery_protocol::peer::SocialNews;
use rookery_protocol::{PlayerId, SessionId};
use rookery_rules::relations::rules;
pub use rookery_rules::relations::{BadGroup, GroupRow, Limit, Relate, RelateRefusal, SocialLimits, Target};
pub use rookery_rules::requests::{Paging, Shown};
use serde::{Deserialize, Serialize};

use self::draft::SocialDraft;
pub use self::lists::RelationChange;
pub(crate) use self::lists::listed;
use super::sql::{Sql, Transaction, args};
use super::{Store, StoreError};

/// A change of relations that is committed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Related {
    /// The relation that the change named, as it is now. None for a change of a whole group.
    pub relation: Option<Relation>,
    pub news: SocialNews,
}

/// Finds a player who has an account or an inbox. Returns the name if they have an account, and null otherwise.
const PLAYER: Sql = Sql::both(
    "select name from players where id = $1
     union all select null from inboxes where player = $1 and not exists (select 1 from players where id = $1)",
);

const EXPIRED: Sql = Sql::both(
    "select player, kind, target from relations
     where state <> 'active' and state in ('invited', 'asked') and at <= (select now_ms from clock) - $1
     order by state, at limit $2",
);

const FORGET_ENDED: Sql = Sql {
    sqlite: "delete from relations where rowid in (
                 select rowid from relations
                 where state <> 'active' and state = 'none' and at < (select now_ms from clock) - $1 limit $2)",
    postgres: "delete from relations where ctid = any (array(
                   select ctid from relations where state = 'none' and at < (select now_ms from clock) - $1
                   order by at limit $2 for update skip locked))",
};

/// The maximum number of invitations that one sweep expires. It is small because each may lock a group and all its admins.
const EXPIRED_AT_ONCE: u32 = 100;

/// The maximum number of rows of ended invitations that one sweep deletes.
const FORGOTTEN_AT_ONCE: u32 = 2_000;

#[boxed]
impl Store {
    /// Applies a change to friends, blocks or groups. A refused change has no effect. The session `answered` gets the returned relation as
    /// its response, so it is not also sent that relation as a push.
    #[near]
    pub async fn relate(
        &self,
        change: &Relate,
        limits: SocialLimits,
        answered: Option<SessionId>,
    ) -> Result<Result<Related, RelateRefusal>, StoreError> {
        self.write("relate", async |transaction| {
            let mut name = None;
            if let Some(shown) = change.subject().map(|(player, target)| target.shown(player)) {
                match transaction.row(&PLAYER, args![shown.to_string()]).await? {
                    Some(row) => name = row.get("name")?,
                    None if change.actor().is_some_and(|actor| actor != shown) => {
                        return Ok(Err(RelateRefusal::NoPlayer));
                    }
                    None => {}
                }
            }
            let mut draft = SocialDraft::lock(transaction, &[change], &[]).await?;
            let group_name = draft.social.group_name(change);
            if let Err(refusal) = draft.social.relate(change, limits) {
                return Ok(Err(refusal));
            }
            let relation = change.subject().map(|(player, target)| Relation {
                name,
                group_name,
                ..draft.social.relation(player, target)
            });
            if let Some(session) = answered {
                draft.set_answered(change, session);
            }
            let news = draft.write(transaction).await?;
            Ok(Ok(Related { relation, news }))
        })
        .await
    }

    /// Whether a player has an account, or has had a relation or a notification.
    pub async fn knows_player(&self, player: PlayerId) -> Result<bool, StoreError> {
        Ok(!self
            .read("read_player", &PLAYER, args![player.to_string()])
            .await?
            .is_empty())
    }

    /// Ends some invitations that have had no answer for too long.
    #[near]
    pub async fn expire_invitations(&self) -> Result<SocialNews, StoreError> {
        let args = args![rules::INVITATION_MS, EXPIRED_AT_ONCE];
        let mut changes = Vec::new();
        for row in self.read("sweep", &EXPIRED, args).await? {
            let (player, target) = (row.parse("player")?, rows::target(&row)?);
            changes.push(Relate::Expire { player, target });
        }
        if changes.is_empty() {
            return Ok(SocialNews::default());
        }
        let expire = async |transaction: &mut Transaction| {
            let named: Vec<&Relate> = changes.iter().collect();
            let mut draft = SocialDraft::lock(transaction, &named, &[]).await?;
            for change in &changes {
                if let Err(refusal) = draft.social.relate(change, SocialLimits::default()) {
                    tracing::error!(?refusal, "an invitation could not expire");
                }
            }
            draft.write(transaction).await
        };
        self.write_by_age("sweep", expire).await
    }

    /// Deletes a batch of ended invitations that no longer count towards the limit on attempts. Returns whether more may be left.
    #[near]
    pub async fn sweep_relations(&self) -> Result<bool, StoreError> {
        let args = args![rules::TRIES_COUNT_MS, FORGOTTEN_AT_ONCE];
        let sweep = async |transaction: &mut Transaction| transaction.change(&FORGET_ENDED, args).await;
        Ok(self.write_by_age("sweep", sweep).await? >= u64::from(FORGOTTEN_AT_ONCE))
    }
}
