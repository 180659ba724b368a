//! Reads requests to a game's backend: functions, counters, leaderboards, relations, notifications, regions.

use bytes::Bytes;

use super::{Field, Fields};
use crate::client::fault::Fault;
use crate::client::function::{CounterRequest, FunctionRequest};
use crate::client::leaderboard::{LeaderboardQuery, LeaderboardRequest};
use crate::client::module::ModuleRequest;
use crate::client::notification::NotificationRequest;
use crate::client::player::PlayerRequest;
use crate::client::region::RegionRequest;
use crate::client::relation::{GroupRole, RelationKind, RelationRequest};
use crate::client::request::Request;

impl Fields<'_> {
    /// Parses the fields as a backend request of type `kind`. Returns `None` for any other type.
    pub(super) fn backend_request(&self, kind: &str, frame: &Bytes) -> Result<Option<Request>, Fault> {
        Ok(Some(match kind {
            "function.call" => Request::Function(FunctionRequest::Call {
                module: self.text(Field::Module)?,
                function: self.text(Field::Function)?,
                data: self.maybe_payload(Field::Data, frame)?,
                key: self.maybe_text(Field::Key)?,
                fresh: self.flag(Field::Fresh)?,
            }),
            "counter.list" => Request::Counter(CounterRequest::List {
                module: self.text(Field::Module)?,
            }),
            "leaderboard.top" => Request::Leaderboard(LeaderboardRequest::Top {
                query: self.board()?,
                cursor: self.maybe_text(Field::Cursor)?,
            }),
            "leaderboard.around" => Request::Leaderboard(LeaderboardRequest::Around { query: self.board()? }),
            "leaderboard.friends" => Request::Leaderboard(LeaderboardRequest::Friends { query: self.board()? }),
            "notification.list" => Request::Notification(NotificationRequest::List {
                after: self.maybe_unsigned(Field::After)?,
                limit: self.limit()?,
            }),
            "notification.read" => Request::Notification(NotificationRequest::Read {
                number: self.need(Field::Number)?.unsigned("number")?,
            }),
            "player.rename" => Request::Player(PlayerRequest::Rename {
                name: self.text(Field::Name)?,
            }),
            "player.current" => Request::Player(PlayerRequest::Current),
            "player.find" => Request::Player(PlayerRequest::Find {
                name: self.text(Field::Name)?,
            }),
            "module.list" => Request::Module(ModuleRequest::List {
                limit: self.limit()?,
                cursor: self.maybe_text(Field::Cursor)?,
            }),
            "region.list" => Request::Region(RegionRequest::List),
            _ => match self.relation_request(kind)? {
                Some(request) => Request::Relation(request),
                None => return self.watch_request(kind, frame),
            },
        }))
    }

    fn relation_request(&self, kind: &str) -> Result<Option<RelationRequest>, Fault> {
        let (player, group) = (|| self.text(Field::Player), || self.text(Field::Group));
        Ok(Some(match kind {
            "relation.list" => RelationRequest::List {
                kind: RelationKind::parse(&self.text(Field::Kind)?)
                    .ok_or(Fault::fixed("`kind` must be `friend`, `block` or `member`"))?,
                group: self.maybe_text(Field::Group)?,
                limit: self.limit()?,
                cursor: self.maybe_text(Field::Cursor)?,
            },
            "friend.add" => RelationRequest::FriendAdd { player: player()? },
            "friend.remove" => RelationRequest::FriendRemove { player: player()? },
            "block.add" => RelationRequest::BlockAdd { player: player()? },
            "block.remove" => RelationRequest::BlockRemove { player: player()? },
            "group.create" => RelationRequest::GroupCreate {
                name: self.text(Field::Name)?,
                open: self.flag(Field::Open)?,
                max_members: self
                    .maybe_unsigned(Field::MaxMembers)?
                    .map(|members| u32::try_from(members).unwrap_or(u32::MAX)),
            },
            "group.list" => RelationRequest::GroupList {
                query: self.maybe_text(Field::Query)?,
                limit: self.limit()?,
                cursor: self.maybe_text(Field::Cursor)?,
            },
            "group.join" => RelationRequest::GroupJoin { group: group()? },
            "group.leave" => RelationRequest::GroupLeave { group: group()? },
            "group.add" => RelationRequest::GroupAdd {
                group: group()?,
                player: player()?,
            },
            "group.remove" => RelationRequest::GroupRemove {
                group: group()?,
                player: player()?,
            },
            "group.set_role" => RelationRequest::GroupSetRole {
                group: group()?,
                player: player()?,
                role: GroupRole::parse(&self.text(Field::Role)?)
                    .ok_or(Fault::fixed("`role` must be `owner`, `admin` or `member`"))?,
            },
            _ => return Ok(None),
        }))
    }

    fn board(&self) -> Result<LeaderboardQuery, Fault> {
        Ok(LeaderboardQuery {
            module: self.text(Field::Module)?,
            board: self.text(Field::Board)?,
            bucket: self.maybe_text(Field::Bucket)?,
            period: self.get(Field::Period).map_or(Ok(0), |value| value.signed("period"))?,
            limit: self.limit()?,
        })
    }
}
