//! Relations and notifications in commits. They are one subject, because both lock players' inboxes.
//!
//! A module needs no invitation and no role, but limits and blocks hold for it too. The rules are in `store::relations`.

use std::time::{SystemTime, UNIX_EPOCH};

use rookery_protocol::GroupId;
use rookery_protocol::client::{GroupRole, JsonText, RelationKind};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::op;
use super::{Commit, News, Op, Rejection};
use crate::StoreError;
use crate::inboxes::{NewNotification, Notify};
use crate::relations::draft::SocialDraft;
use crate::relations::{GroupRow, Relate, RelateRefusal};
use crate::sql::Transaction;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RelateOp {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    kind: RelationKind,
    player: String,
    other: Option<String>,
    group: Option<String>,
    role: Option<GroupRole>,
    remove: Option<bool>,
    name: Option<String>,
    open: Option<bool>,
    max_members: Option<u32>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NotifyOp {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    player: String,
    kind: String,
    data: Option<JsonText>,
}

pub(super) fn read_notify(json: &str) -> Result<Notify, Rejection> {
    let NotifyOp { player, kind, data, .. } = op::read(json)?;
    Notify::new(op::player("player", &player)?, kind, data)
}

pub(super) fn read_relate(json: &str) -> Result<Relate, Rejection> {
    let asked: RelateOp = op::read(json)?;
    let (player, removes) = (op::player("player", &asked.player)?, asked.remove == Some(true));
    let describes_group = asked.open.is_some() || asked.max_members.is_some();
    match (asked.kind, &asked.other, &asked.group, &asked.name) {
        (kind @ (RelationKind::Friend | RelationKind::Block), Some(other), None, None)
            if asked.role.is_none() && !describes_group =>
        {
            let other = op::player("other", other)?;
            Ok(match (kind == RelationKind::Friend, removes) {
                (true, false) => Relate::Befriend { player, other },
                (true, true) => Relate::Unfriend { player, other },
                (false, false) => Relate::Block { player, other },
                (false, true) => Relate::Unblock { player, other },
            })
        }
        (RelationKind::Member, None, Some(group), None) if !describes_group => {
            // The text may be a player's, so it is refused like any other group that does not exist.
            let group = group.trim().parse().map_err(|_| rejection(RelateRefusal::NoGroup))?;
            Ok(match removes {
                true => Relate::Remove {
                    by: None,
                    player,
                    group,
                },
                false => Relate::Place {
                    player,
                    group,
                    role: asked.role,
                },
            })
        }
        (RelationKind::Member, None, None, Some(name))
            if !removes && asked.role.is_none_or(|role| role == GroupRole::Owner) =>
        {
            let unix_ms = SystemTime::now()
                .duration_since(UNIX_EPOCH)
                .map_or(0, |since| since.as_millis() as u64);
            let id = GroupId::from_parts(unix_ms, rand::random());
            let group = GroupRow::new(id, name, asked.max_members).map_err(Rejection::invalid)?;
            let group = GroupRow {
                open: asked.open == Some(true),
                ..group
            };
            Ok(Relate::Found { player, group })
        }
        _ => Err(Rejection::invalid(
            "a friend or a block takes `other`; a member takes `group` and `role`, or `name`, `open` and `max_members` for a new group",
        )),
    }
}

fn rejection(refusal: RelateRefusal) -> Rejection {
    let code = match refusal {
        RelateRefusal::Full(_) | RelateRefusal::TooOften { .. } => "full",
        RelateRefusal::Blocked | RelateRefusal::Unwelcome => "blocked",
        RelateRefusal::NoPlayer | RelateRefusal::NoGroup | RelateRefusal::NoMember => "not_found",
        RelateRefusal::NameTaken => "taken",
        RelateRefusal::NotAllowed | RelateRefusal::Oneself => "invalid",
    };
    Rejection::new(code, refusal)
}

pub(super) struct Relations(SocialDraft);

impl Relations {
    pub(super) async fn lock(transaction: &mut Transaction, commits: &[&Commit]) -> Result<Self, StoreError> {
        let (mut changes, mut notified) = (Vec::new(), Vec::new());
        for op in commits.iter().flat_map(|commit| &commit.ops) {
            if let Op::Relate(change) = op {
                changes.push(change);
            } else if let Op::Notify(notify) = op {
                notified.push(notify.player);
            }
        }
        Ok(Self(SocialDraft::lock(transaction, &changes, &notified).await?))
    }

    pub(super) fn apply(&mut self, commit: &Commit, change: &Relate) -> Result<Value, Rejection> {
        self.0.relate(change, commit.social).map_err(rejection)?;
        if let Relate::Found { group, .. } = change {
            return Ok(json!({"group": group.id}));
        }
        Ok(json!({}))
    }

    pub(super) fn notify(&mut self, commit: &Commit, notify: &Notify) -> Value {
        self.0.notify(NewNotification {
            notify: notify.clone(),
            module: Some(commit.module.clone()).filter(|module| !module.is_empty()),
            keep: commit.social.notifications,
            author: commit.player.filter(|author| *author != notify.player),
        });
        json!({})
    }

    pub(super) fn keep(&mut self) {
        self.0.keep();
    }

    pub(super) fn undo(&mut self) {
        self.0.undo();
    }

    pub(super) async fn write(self, transaction: &mut Transaction, news: &mut News) -> Result<(), StoreError> {
        news.social = self.0.write(transaction).await?;
        news.notifications = self.0.notification_count() as u64;
        Ok(())
    }
}
