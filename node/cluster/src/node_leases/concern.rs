//! Decides whether the node leases need frequent polling. They do not while gossip shows exactly the nodes that the last read did, all of
//! them healthy.
//!
//! Pure. A node that dies is suspected in gossip long before its lease ends. A node that is reachable but cannot renew its lease shows only
//! in the table. The node that reads this announces it in gossip, and the others start polling too.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use rookery_gossip::MemberState;
use rookery_protocol::NodeLife;

use crate::facts::LEASES_OVERDUE;
use crate::member::may_answer;

/// How closely a node has to monitor the node leases, from the least to the most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Concern {
    /// All is well, so the nodes take turns to read the node leases.
    None,
    /// A node has just joined. The node leases are read every second.
    Unknown,
    /// Matches may lose their owner. Every second, the node leases are read and such matches are searched for.
    Failing,
}

/// A node's row in the database, as it was last read.
#[derive(Debug, Clone, Copy)]
pub(super) struct Registered {
    pub(super) is_overdue: bool,
    pub(super) has_report: bool,
    /// Whether the node has stopped and no live match refers to it. Its row in the node leases stays for days.
    pub(super) is_vacant: bool,
}

/// What gossip shows about one node process.
#[derive(Debug, Clone, Copy)]
pub(super) struct Heard<'a> {
    pub(super) state: MemberState,
    /// The value that the node publishes under the gossip key [`NODE_LEASES`](crate::facts::NODE_LEASES).
    pub(super) node_leases: Option<&'a str>,
}

pub(super) fn of(rows: &BTreeMap<&NodeLife, Registered>, members: &BTreeMap<NodeLife, Heard<'_>>) -> Concern {
    let of_row = |(life, row): (&&NodeLife, &Registered)| {
        let state = members.get(*life).map(|member| member.state);
        let is_well = !row.is_overdue && matches!(state, Some(MemberState::Ready | MemberState::Joining));
        match is_well || row.is_vacant && !state.is_some_and(may_answer) {
            true => Concern::None,
            false => Concern::Failing,
        }
    };
    let of_member = |(life, member): (&NodeLife, &Heard<'_>)| match member.node_leases {
        _ if !may_answer(member.state) => Concern::None,
        Some(LEASES_OVERDUE) => Concern::Failing,
        Some(_) if rows.get(life).is_some_and(|row| row.has_report) => Concern::None,
        Some(_) | None => Concern::Unknown,
    };
    let all = rows.iter().map(of_row).chain(members.iter().map(of_member));
    all.max().unwrap_or(Concern::None)
}

#[cfg(test)]
mod tests {
    use MemberState::{Dead, Draining, Joining, Leaving, Ready, Suspect};

    use super::*;
    use crate::facts::LEASES_FINE;

    #[test]
    fn the_roll_is_watched_unless_it_agrees_with_gossip_that_all_are_well() {
        let row = |is_overdue, has_report, is_vacant| {
            Some(Registered {
                is_overdue,
                has_report,
                is_vacant,
            })
        };
        let (well, new) = (row(false, true, false), row(false, false, false));
        let (overdue, vacant) = (row(true, true, false), row(true, true, true));
        let heard = |state| Some((state, Some(LEASES_FINE)));
        let cases = [
            (well, heard(Ready), Concern::None),
            (well, heard(Joining), Concern::None),
            (vacant, heard(Dead), Concern::None),
            (vacant, None, Concern::None),
            (None, heard(Leaving), Concern::None),
            (None, Some((Dead, Some(LEASES_OVERDUE))), Concern::None),
            (None, heard(Joining), Concern::Unknown),
            (new, heard(Ready), Concern::Unknown),
            (well, Some((Ready, None)), Concern::Unknown),
            (well, heard(Suspect), Concern::Failing),
            (well, heard(Draining), Concern::Failing),
            (well, heard(Leaving), Concern::Failing),
            (well, heard(Dead), Concern::Failing),
            (well, None, Concern::Failing),
            (overdue, heard(Ready), Concern::Failing),
            (overdue, heard(Dead), Concern::Failing),
            (vacant, heard(Ready), Concern::Failing),
            (well, Some((Ready, Some(LEASES_OVERDUE))), Concern::Failing),
        ];
        let life = NodeLife {
            name: "b".parse().unwrap(),
            generation: 1,
        };
        for (row, member, expected) in cases {
            let rows = row.map(|row| (&life, row)).into_iter().collect();
            let members = member.map(|(state, node_leases)| (life.clone(), Heard { state, node_leases }));
            assert_eq!(
                of(&rows, &members.into_iter().collect()),
                expected,
                "{row:?} {member:?}"
            );
        }
    }
}
