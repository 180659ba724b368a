//! Assigns waiting tickets to running matches that ask for players (backfill). The oldest ticket chooses first: it gets the oldest fitting
//! match in its nearest region.
//!
//! It does no IO. Invariants: a match gets no more players than it asks for, and each new player is compatible with everyone who is in the
//! match or is sent with them.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;

use rookery_protocol::PlayerId;
use rookery_protocol::peer::backfill::Vacancy;

use super::{COMPARISONS_MAX, COMPARISONS_MIN, Conditions, Group, Rules, Waiting, key_of};
use crate::matchmaker::property::{Properties, Query};

/// A running match that asks for players.
#[derive(Debug, Clone)]
pub struct Opening {
    pub vacancy: Vacancy,
    /// The region of the match's node, as an index like those in [`Conditions::regions`]. Every ticket accepts a match without a region.
    pub region: Option<usize>,
}

/// The tickets that are assigned to one running match.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Filled {
    /// The index of the running match in the list of openings.
    pub opening: usize,
    /// Single tickets and whole parties: indices into the pool, and their team.
    pub groups: Vec<(Vec<usize>, u32)>,
}

/// Returns the tickets for each opening that gets any, and the groups that are left.
pub(super) fn fill(
    rules: &Rules,
    pool: &[Waiting],
    conditions: &Conditions,
    openings: &[Opening],
    mut groups: Vec<Group>,
) -> (Vec<Filled>, Vec<Group>) {
    let roster = |opening| Roster::new(rules, pool, conditions, opening);
    let mut rosters: Vec<Roster> = openings.iter().map(roster).collect();
    adopt(&mut rosters, conditions, &mut groups);
    let mut open: Vec<usize> = (0..rosters.len()).filter(|place| rosters[*place].seats > 0).collect();
    let comparisons = (COMPARISONS_MAX / groups.len().max(1)).max(COMPARISONS_MIN);
    groups.retain(|group| {
        let regions = conditions.regions_of(group.members[0]);
        let near = regions.iter().flat_map(|region| {
            let is_there = |place: &&usize| rosters[**place].opening.region.unwrap_or(regions[0]) == *region;
            open.iter().filter(is_there)
        });
        let with_room = near.filter_map(|place| Some((*place, rosters[*place].team_for(group)?)));
        let found = with_room
            .take(comparisons)
            .find(|(place, _)| rosters[*place].agrees(group));
        let Some((place, team)) = found else { return true };
        rosters[place].add(group, team);
        open.retain(|place| rosters[*place].seats > 0);
        false
    });
    let filled = rosters.into_iter().enumerate().map(|(opening, roster)| Filled {
        opening,
        groups: roster.sent,
    });
    (filled.filter(|filled| !filled.groups.is_empty()).collect(), groups)
}

/// Assigns groups to seats already reserved for them, as happens when the reservation's answer was lost or the requesting node died.
fn adopt(rosters: &mut [Roster], conditions: &Conditions, groups: &mut Vec<Group>) {
    let mut awaited: BTreeMap<PlayerId, (usize, u32, Properties)> = BTreeMap::new();
    for (place, roster) in rosters.iter().enumerate() {
        for member in roster.opening.vacancy.members.iter().filter(|member| member.is_awaited) {
            if let (Some(player), Some(team), Some((properties, _))) = (member.player, member.team, &member.ticket) {
                awaited.insert(player, (place, team, Properties::read_stored(properties)));
            }
        }
    }
    groups.retain(|group| {
        let mut seats = group.members.iter().map(|ticket| {
            let (place, team, properties) = awaited.get(conditions.players.get(*ticket)?)?;
            (*properties == rosters[*place].pool[*ticket].properties).then_some((*place, *team))
        });
        let first = seats.next().flatten();
        let Some((place, team)) = first.filter(|_| seats.all(|seat| seat == first)) else {
            return true;
        };
        rosters[place].sent.push((group.members.clone(), team));
        false
    });
}

/// A running match during backfill, with the groups of tickets that this pass has assigned to it.
struct Roster<'a> {
    rules: &'a Rules,
    pool: &'a [Waiting],
    conditions: &'a Conditions,
    opening: &'a Opening,
    seats: usize,
    /// The match's values of the `match_on` properties. `None` until a queue sends it a player; until then its label is compared.
    key: Option<Vec<String>>,
    /// The lowest and highest skill among the match's players.
    skills: Option<(f64, f64)>,
    teams: Vec<usize>,
    /// The sum of the skills in each team.
    sums: Vec<f64>,
    team_max: usize,
    players: Vec<PlayerId>,
    tickets: Vec<(Properties, Query)>,
    sent: Vec<(Vec<usize>, u32)>,
}

impl<'a> Roster<'a> {
    fn new(rules: &'a Rules, pool: &'a [Waiting], conditions: &'a Conditions, opening: &'a Opening) -> Self {
        let vacancy = &opening.vacancy;
        let tickets = vacancy.members.iter().filter_map(|member| member.ticket.as_ref());
        let tickets: Vec<_> = tickets
            .map(|(properties, query)| {
                (
                    Properties::read_stored(properties),
                    Query::read(query).unwrap_or_default(),
                )
            })
            .collect();
        let skills = rules.skill.iter().flat_map(|skill| {
            let own = tickets.iter().map(|(properties, _)| properties.number(&skill.property));
            own.map(Option::unwrap_or_default)
        });
        let mut teams = vec![0; rules.teams.max(1)];
        let mut sums = vec![0.0; teams.len()];
        for member in &vacancy.members {
            if let Some(team) = member.team.map(|team| team as usize).filter(|team| *team < sums.len()) {
                let rated = rules.skill.as_ref().zip(member.ticket.as_ref());
                let skill = rated.and_then(|(skill, (own, _))| Properties::read_stored(own).number(&skill.property));
                teams[team] += 1;
                sums[team] += skill.unwrap_or_default();
            }
        }
        let (seats, first) = (vacancy.seats as usize, vacancy.first.as_ref());
        Self {
            rules,
            pool,
            conditions,
            opening,
            seats,
            key: first.map(|first| key_of(rules, &Properties::read_stored(&first.properties))),
            skills: skills.fold(None, |range, skill| Some(widened(range, skill))),
            // A match may ask for more players than its queue forms matches of.
            team_max: rules
                .party_max()
                .max((teams.iter().sum::<usize>() + seats).div_ceil(teams.len())),
            teams,
            sums,
            players: vacancy.players().collect(),
            tickets,
            sent: Vec::new(),
        }
    }

    /// Returns the smallest team if the group passes the cheap checks: free seats, skill and `match_on` values. It does not compare the
    /// group with each player. Of equally small teams a strong group gets the weakest, and a weak one the strongest.
    fn team_for(&self, group: &Group) -> Option<u32> {
        let size = group.members.len();
        if size > self.seats || !self.has_skill_of(group) || !self.has_key_of(group) {
            return None;
        }
        let lead = group.skill - self.sums.iter().sum::<f64>() / self.teams.iter().sum::<usize>().max(1) as f64;
        let teams = self.teams.iter().enumerate();
        let (team, has) = teams.min_by(|(a, of_a), (b, of_b)| {
            (of_a.cmp(of_b)).then((self.sums[*a] * lead).total_cmp(&(self.sums[*b] * lead)))
        })?;
        (has + size <= self.team_max).then_some(team as u32)
    }

    /// Whether the group's skill fits this match. The match may have been formed with a wider skill window than the group's, and then it is
    /// enough that the group does not widen the range.
    fn has_skill_of(&self, group: &Group) -> bool {
        let (Some(skill), Some((low, high))) = (&self.rules.skill, self.skills) else {
            return true;
        };
        let (lowest, highest) = widened(self.skills, group.skill);
        highest - lowest <= skill.window_after(group.waited_ms).max(high - low)
    }

    fn has_key_of(&self, group: &Group) -> bool {
        if let Some(key) = &self.key {
            return *key == group.key;
        }
        self.rules.match_on.iter().zip(&group.key).all(|(name, own)| {
            let mut labelled = self.opening.vacancy.label.iter().filter(|(key, _)| key == name);
            labelled.all(|(_, value)| own == value || serde_json::from_str(own).is_ok_and(|own: String| own == *value))
        })
    }

    /// Whether the group and the players of the match accept each other.
    fn agrees(&self, group: &Group) -> bool {
        let newcomers = self.conditions.players_of(&group.members);
        let accepts = |waiting: &Waiting| {
            let mut tickets = self.tickets.iter();
            tickets.all(|(properties, query)| query.accepts(&waiting.properties) && waiting.query.accepts(properties))
        };
        !newcomers.clone().any(|player| self.players.contains(&player))
            && !self.conditions.blocks.separate(newcomers, self.players.iter().copied())
            && group.members.iter().all(|member| accepts(&self.pool[*member]))
    }

    fn add(&mut self, group: &Group, team: u32) {
        self.seats -= group.members.len();
        self.teams[team as usize] += group.members.len();
        self.sums[team as usize] += group.skill * group.members.len() as f64;
        self.key.get_or_insert_with(|| group.key.clone());
        self.skills = Some(widened(self.skills, group.skill));
        self.players.extend(self.conditions.players_of(&group.members));
        let tickets = group.members.iter().map(|member| &self.pool[*member]);
        self.tickets
            .extend(tickets.map(|waiting| (waiting.properties.clone(), waiting.query.clone())));
        self.sent.push((group.members.clone(), team));
    }
}

fn widened(range: Option<(f64, f64)>, skill: f64) -> (f64, f64) {
    range.map_or((skill, skill), |(low, high)| (low.min(skill), high.max(skill)))
}
