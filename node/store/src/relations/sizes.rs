//! Keeps each group's member count, so that listing groups does not have to count members.
//!
//! Triggers on `relations` maintain the count, whichever Rookery release writes. A group that an earlier release created has no count, and
//! is counted when it is first read. Invariant: members change only while their group is locked, so a count taken under that lock misses no
//! change.

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::GroupId;
use rookery_protocol::client::Group;

use super::draft::LOCK_GROUPS;
use super::rows;
use crate::sql::{Arg, Row, Sql};
use crate::{Store, StoreError};

/// Builds a statement that selects groups (aliased as `g`) with their member counts, for [`Store::sized_groups`].
macro_rules! sized {
    ($rest:literal) => {
        concat!(
            "select g.id, g.name, g.name_key, g.open, g.max_members, (select members from group_sizes s where s.id = g.id) as members
             from player_groups g ",
            $rest
        )
    };
}
pub(super) use sized;

macro_rules! count {
    ($listed:literal) => {
        concat!(
            "insert into group_sizes (id, members)
             select g.id, (select count(*) from relations r
                           where r.target = g.id and r.kind <> 'friend' and r.kind = 'member' and r.state = 'active')
             from player_groups g where g.id ",
            $listed,
            " on conflict (id) do update set members = excluded.members returning id, members"
        )
    };
}

const COUNT: Sql = Sql {
    sqlite: count!("in (select value from json_each($1))"),
    postgres: count!("= any (array(select jsonb_array_elements_text($1::jsonb)))"),
};

impl Store {
    /// Converts the rows selected by [`sized`] into groups, and counts the members of those that have no stored count. A group that is
    /// deleted before it is counted is omitted.
    pub(super) async fn sized_groups(&self, found: &[Row]) -> Result<Vec<Group>, StoreError> {
        let (mut sizes, mut uncounted) = (BTreeMap::<GroupId, u64>::new(), BTreeSet::<GroupId>::new());
        for row in found {
            if let Some(members) = row.unsigned_opt("members")? {
                sizes.insert(row.parse("id")?, members);
            } else {
                uncounted.insert(row.parse("id")?);
            }
        }
        if !uncounted.is_empty() {
            let counted = self.write("relate", async |transaction| {
                transaction.rows(&LOCK_GROUPS, vec![Arg::list(&uncounted)]).await?;
                transaction.rows(&COUNT, vec![Arg::list(&uncounted)]).await
            });
            for row in counted.await? {
                sizes.insert(row.parse("id")?, row.unsigned("members")?);
            }
        }
        let mut groups = Vec::new();
        for row in found {
            let group = rows::group(row)?;
            groups.extend(sizes.get(&group.id).map(|members| group.with_members(*members as u32)));
        }
        Ok(groups)
    }
}
