//! Finds the matches that can start now among the tickets that wait in a queue.
//!
//! A pure function of the rules and the pool, without a clock or randomness: the same pool gives the same matches on every node. Not here:
//! claiming the tickets; any of them may be gone by then.
//!
//! The oldest ticket is matched first, so no ticket waits forever: every match that includes an old ticket is tried before matches of
//! younger ones. Players of one party stay together: all of them are in one team, or none is in the match. The skills in a match lie within
//! the window of the player who has waited longest. Windows only grow with waiting, so two players who fit once always fit. All
//! players of a match accept one region, and none blocks another. Running matches that ask for players are served first (`fill`). Teams
//! are as even in skill as their parties allow (`balance`).

#![deny(clippy::disallowed_methods)]

mod balance;
mod conditions;
mod fill;

use std::collections::BTreeMap;

use rookery_protocol::{PartyId, TicketId};

use self::balance::{Hand, balance};
pub use self::conditions::{Blocks, Conditions};
pub use self::fill::{Filled, Opening};
use super::property::{Properties, Query};

/// The budget of comparisons between groups (single tickets or parties) in one matchmaking pass. It is divided among the groups, so a pool
/// of ten thousand tickets costs as much as one of a thousand. In the test profile a pass takes about 50 ms.
const COMPARISONS_MAX: usize = 400_000;

/// The minimum number of comparisons that each group (a ticket or a party) gets in a pass, or four per player of a match if that is more.
/// Groups that it does not reach are compared in a later pass, when older ones are gone.
const COMPARISONS_MIN: usize = 48;

/// The rules of a queue's matches.
#[derive(Debug, Clone, PartialEq)]
pub struct Rules {
    pub min_players: usize,
    pub max_players: usize,
    /// The number of teams. They have the same size.
    pub teams: usize,
    /// Properties that all tickets of a match must have in common.
    pub match_on: Vec<String>,
    pub skill: Option<Skill>,
    /// How long a match of fewer than `max_players` waits for more.
    pub fill_for_ms: u64,
}

impl Rules {
    /// The largest party that the queue accepts, which is the size of a full team.
    pub(crate) fn party_max(&self) -> usize {
        self.max_players / self.teams.max(1)
    }
}

/// How far apart the skills in one match may be.
#[derive(Debug, Clone, PartialEq)]
pub struct Skill {
    /// The property that holds the skill, as a number. A ticket without it has skill 0.
    pub property: String,
    pub window: f64,
    /// By how much the window grows every `every_ms` of waiting.
    pub widen: f64,
    pub every_ms: u64,
}

impl Skill {
    /// The largest skill difference allowed in a match whose longest-waiting ticket has waited `waited_ms`.
    pub(crate) fn window_after(&self, waited_ms: u64) -> f64 {
        let times = waited_ms.checked_div(self.every_ms).unwrap_or(0);
        self.window + self.widen * times as f64
    }
}

/// A waiting ticket whose player is present.
#[derive(Debug, Clone)]
pub struct Waiting {
    pub ticket: TicketId,
    /// The ticket's party, and the number of tickets of that party. All of them are in one match, or none is.
    pub party: Option<(PartyId, usize)>,
    pub waited_ms: u64,
    pub properties: Properties,
    pub query: Query,
}

/// A match that can start: indices into the pool, each with its team, the oldest ticket first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Formed {
    pub members: Vec<(usize, u32)>,
}

/// The result of a matchmaking pass: the tickets sent to running matches, and the new matches. No ticket goes to two matches.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    pub filled: Vec<Filled>,
    pub formed: Vec<Formed>,
}

/// Returns all matches that can start now, ignoring regions, blocks between players and backfill of running matches.
#[cfg(test)]
pub(crate) fn form(rules: &Rules, pool: &[Waiting]) -> Vec<Formed> {
    plan(rules, pool, &Conditions::default(), &[]).formed
}

/// Assigns tickets to running matches that have free seats, and forms all matches that can start now from the remaining tickets.
pub fn plan(rules: &Rules, pool: &[Waiting], conditions: &Conditions, openings: &[Opening]) -> Plan {
    let mut groups = groups_of(rules, pool);
    groups.retain(|group| !conditions.separate(&group.members, &group.members));
    let (filled, groups) = fill::fill(rules, pool, conditions, openings, groups);
    let mut search = Search::new(rules, pool, conditions, groups);
    let order: Vec<usize> = (0..search.groups.len()).collect();
    let mut formed = Vec::new();
    // The groups are sorted by waiting time, the oldest first.
    for anchor in order {
        if search.taken[anchor] {
            continue;
        }
        let found = search.match_of(anchor);
        match found {
            Some(chosen) => {
                chosen.iter().for_each(|(group, _)| search.take(*group));
                formed.push(search.formed(&chosen));
            }
            // All remaining groups are younger. A match of this group with any of them would have been found now.
            None => search.take(anchor),
        }
    }
    Plan { filled, formed }
}

/// Tickets that stay together: a single one, or a whole party.
struct Group {
    members: Vec<usize>,
    /// The longest wait among its tickets.
    waited_ms: u64,
    first: TicketId,
    /// The group's values of the `match_on` properties, which all tickets of a match must share.
    key: Vec<String>,
    skill: f64,
    /// The pool indices of the members whose tickets have a query.
    asking: Vec<usize>,
}

/// The state of the search for new matches among the groups (single tickets or parties) that are not matched yet.
struct Search<'a> {
    rules: &'a Rules,
    pool: &'a [Waiting],
    conditions: &'a Conditions,
    groups: Vec<Group>,
    taken: Vec<bool>,
    regions: BTreeMap<usize, Region>,
    comparisons: usize,
}

/// The groups of tickets that accept one region. Groups with equal `match_on` values are linked in two lists: by waiting time and by skill.
struct Region {
    by_age: Chain,
    by_skill: Chain,
}

impl Region {
    fn of(groups: &[Group], places: Vec<usize>) -> Self {
        let mut by_key: BTreeMap<&[String], Vec<usize>> = BTreeMap::new();
        for place in places {
            by_key.entry(&groups[place].key).or_default().push(place);
        }
        let by_age = Chain::of(groups.len(), by_key.values());
        for list in by_key.values_mut() {
            list.sort_by(|a, b| groups[*a].skill.total_cmp(&groups[*b].skill).then(a.cmp(b)));
        }
        let by_skill = Chain::of(groups.len(), by_key.values());
        Self { by_age, by_skill }
    }
}

/// Doubly linked lists of indices, so that groups that are taken are skipped without a comparison.
struct Chain {
    before: Vec<Option<usize>>,
    after: Vec<Option<usize>>,
}

impl Chain {
    /// Builds the linked lists, linking the indices of each of `lists` in the order given.
    fn of<'l>(len: usize, lists: impl Iterator<Item = &'l Vec<usize>>) -> Self {
        let mut chain = Self {
            before: vec![None; len],
            after: vec![None; len],
        };
        for list in lists {
            for pair in list.windows(2) {
                chain.after[pair[0]] = Some(pair[1]);
                chain.before[pair[1]] = Some(pair[0]);
            }
        }
        chain
    }

    fn remove(&mut self, place: usize) {
        let (before, after) = (self.before[place].take(), self.after[place].take());
        if let Some(before) = before {
            self.after[before] = after;
        }
        if let Some(after) = after {
            self.before[after] = before;
        }
    }
}

impl<'a> Search<'a> {
    fn new(rules: &'a Rules, pool: &'a [Waiting], conditions: &'a Conditions, groups: Vec<Group>) -> Self {
        let mut accepting: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        for (place, group) in groups.iter().enumerate() {
            for region in conditions.regions_of(group.members[0]) {
                accepting.entry(*region).or_default().push(place);
            }
        }
        let searches: usize = accepting.values().map(Vec::len).sum();
        let regions = accepting.into_iter();
        Self {
            rules,
            pool,
            conditions,
            taken: vec![false; groups.len()],
            regions: regions
                .map(|(region, places)| (region, Region::of(&groups, places)))
                .collect(),
            comparisons: (COMPARISONS_MAX / searches.max(1))
                .max(COMPARISONS_MIN)
                .max(rules.max_players * 4),
            groups,
        }
    }

    fn take(&mut self, place: usize) {
        self.taken[place] = true;
        for region in self.regions.values_mut() {
            region.by_age.remove(place);
            region.by_skill.remove(place);
        }
    }

    fn formed(&self, chosen: &[(usize, u32)]) -> Formed {
        let mut dealt = Vec::from_iter(chosen.iter().map(|(_, team)| *team as usize));
        if self.rules.skill.is_some() {
            let hand = |(place, _): &(usize, u32)| Hand {
                size: self.size(*place),
                skill: self.groups[*place].skill * self.size(*place) as f64,
            };
            balance(&Vec::from_iter(chosen.iter().map(hand)), self.rules.teams, &mut dealt);
        }
        let members = chosen.iter().zip(dealt).flat_map(|((group, _), team)| {
            let members = &self.groups[*group].members;
            members.iter().map(move |member| (*member, team as u32))
        });
        Formed {
            members: members.collect(),
        }
    }

    /// The match that can start now with this group, in the nearest of its regions that has one.
    fn match_of(&self, anchor: usize) -> Option<Vec<(usize, u32)>> {
        let mut regions = self.regions_of(anchor).iter();
        regions.find_map(|region| self.match_in(*region, anchor))
    }

    fn regions_of(&self, place: usize) -> &[usize] {
        self.conditions.regions_of(self.groups[place].members[0])
    }

    /// The largest match that can start now with this group in this region, with the groups that fit it best.
    fn match_in(&self, region: usize, anchor: usize) -> Option<Vec<(usize, u32)>> {
        let group = &self.groups[anchor];
        let teams = self.rules.teams.max(1);
        let window = self
            .rules
            .skill
            .as_ref()
            .map(|skill| skill.window_after(group.waited_ms));
        let mut candidates = self.candidates(&self.regions[&region], anchor, window);
        // Groups for which another region is nearer come last.
        candidates.sort_by_key(|place| self.regions_of(*place)[0] != region);
        let available: usize = group.members.len() + candidates.iter().map(|place| self.size(*place)).sum::<usize>();
        let team_min = self.rules.min_players.div_ceil(teams).max(1);
        let team_max = self.rules.max_players / teams;
        let smallest = if group.waited_ms >= self.rules.fill_for_ms {
            team_min
        } else {
            team_max
        };
        let mut steps = self.comparisons * 4;
        for team_size in (smallest..=team_max.min(available / teams)).rev() {
            let mut packing = Packing::new(self, teams, team_size, window, &mut steps);
            if !packing.place_first(anchor) {
                continue;
            }
            if packing.fill(&candidates, 0) {
                return Some(packing.chosen);
            }
            // The nearest groups above and below may be too far apart from each other: try each range of skill by itself.
            let Some(window) = window else { continue };
            for range in self.skill_ranges(anchor, &candidates, window) {
                if packing.fill(&range, 0) {
                    return Some(packing.chosen);
                }
            }
        }
        None
    }

    fn size(&self, place: usize) -> usize {
        self.groups[place].members.len()
    }

    /// Lists the groups that could share a match with `anchor`: nearest in skill first, or oldest first if the queue has no skills.
    fn candidates(&self, region: &Region, anchor: usize, window: Option<f64>) -> Vec<usize> {
        let mut candidates = Vec::new();
        let mut comparisons = self.comparisons;
        let mut consider = |place: usize| {
            if self.agree(anchor, place) {
                candidates.push(place);
            }
            comparisons -= 1;
            comparisons > 0
        };
        let Some(window) = window else {
            let mut next = region.by_age.after[anchor];
            while let Some(place) = next {
                if !consider(place) {
                    break;
                }
                next = region.by_age.after[place];
            }
            return candidates;
        };
        let skill = self.groups[anchor].skill;
        let within = |place: &usize| (self.groups[*place].skill - skill).abs() <= window;
        let mut below = region.by_skill.before[anchor].filter(within);
        let mut above = region.by_skill.after[anchor].filter(within);
        loop {
            let nearer_below = match (below, above) {
                (None, None) => break,
                (Some(_), None) => true,
                (None, Some(_)) => false,
                (Some(below), Some(above)) => {
                    let distance = |place: usize| (self.groups[place].skill - skill).abs();
                    (distance(below), below) < (distance(above), above)
                }
            };
            let next = if nearer_below { &mut below } else { &mut above };
            let Some(place) = *next else { break };
            let chain = if nearer_below {
                &region.by_skill.before
            } else {
                &region.by_skill.after
            };
            *next = chain[place].filter(within);
            if !consider(place) {
                break;
            }
        }
        candidates
    }

    /// The candidates in each range of skill that is as wide as the window and includes the anchor.
    fn skill_ranges(&self, anchor: usize, candidates: &[usize], window: f64) -> Vec<Vec<usize>> {
        let skill = |place: usize| self.groups[place].skill;
        let own = skill(anchor);
        let mut starts: Vec<f64> = candidates
            .iter()
            .map(|place| skill(*place))
            .filter(|from| *from <= own)
            .collect();
        starts.push(own);
        starts.sort_by(|a, b| b.total_cmp(a));
        starts.dedup();
        let range = |from: &f64| {
            let fits = candidates
                .iter()
                .filter(|place| (*from..=*from + window).contains(&skill(**place)));
            fits.copied().collect()
        };
        starts.iter().map(range).collect()
    }

    /// Whether two groups' queries accept each other, and none of their players blocks one of the other group.
    fn agree(&self, a: usize, b: usize) -> bool {
        self.accepts(a, b)
            && self.accepts(b, a)
            && !self
                .conditions
                .separate(&self.groups[a].members, &self.groups[b].members)
    }

    fn accepts(&self, asking: usize, other: usize) -> bool {
        self.groups[asking].asking.iter().all(|asking| {
            let mut others = self.groups[other].members.iter();
            others.all(|other| self.pool[*asking].query.accepts(&self.pool[*other].properties))
        })
    }
}

/// The properties that a ticket's match must have in common, as text. Equal values have equal text.
fn key_of(rules: &Rules, properties: &Properties) -> Vec<String> {
    rules.match_on.iter().map(|name| properties.text(name)).collect()
}

/// The groups that may play now, the oldest first. A party is left out while one of its members is absent.
fn groups_of(rules: &Rules, pool: &[Waiting]) -> Vec<Group> {
    let mut parties: BTreeMap<PartyId, Vec<usize>> = BTreeMap::new();
    let mut lists: Vec<Vec<usize>> = Vec::new();
    for (index, waiting) in pool.iter().enumerate() {
        match waiting.party {
            Some((party, _)) => parties.entry(party).or_default().push(index),
            None => lists.push(vec![index]),
        }
    }
    lists.extend(parties.into_values().filter(|members| {
        let size = members
            .first()
            .and_then(|first| pool[*first].party)
            .map(|(_, size)| size);
        size == Some(members.len())
    }));
    let mut groups: Vec<Group> = lists
        .into_iter()
        .filter_map(|mut members| {
            members.sort_by_key(|member| pool[*member].ticket);
            let first = *members.first()?;
            let skill = rules.skill.as_ref().map_or(0.0, |skill| {
                let own = members
                    .iter()
                    .map(|member| pool[*member].properties.number(&skill.property));
                own.map(Option::unwrap_or_default).sum::<f64>() / members.len() as f64
            });
            Some(Group {
                waited_ms: members.iter().map(|member| pool[*member].waited_ms).max()?,
                first: pool[first].ticket,
                key: key_of(rules, &pool[first].properties),
                skill,
                asking: members
                    .iter()
                    .copied()
                    .filter(|member| !pool[*member].query.is_empty())
                    .collect(),
                members,
            })
        })
        .collect();
    groups.sort_by_key(|group| (std::cmp::Reverse(group.waited_ms), group.first));
    groups
}

/// A search for groups that fill all teams exactly. It tries candidates in their order and backtracks, until it has no steps left.
struct Packing<'a, 'b> {
    search: &'b Search<'a>,
    team_size: usize,
    teams: Vec<usize>,
    missing: usize,
    chosen: Vec<(usize, u32)>,
    window: Option<f64>,
    steps: &'b mut usize,
}

impl<'a, 'b> Packing<'a, 'b> {
    fn new(search: &'b Search<'a>, teams: usize, team_size: usize, window: Option<f64>, steps: &'b mut usize) -> Self {
        Self {
            search,
            team_size,
            teams: vec![0; teams],
            missing: teams * team_size,
            chosen: Vec::new(),
            window,
            steps,
        }
    }

    /// Puts the first group into the first team; false if it is larger than a team.
    fn place_first(&mut self, anchor: usize) -> bool {
        let fits = self.search.size(anchor) <= self.team_size;
        if fits {
            self.put(anchor, 0);
        }
        fits
    }

    fn put(&mut self, place: usize, team: usize) {
        let size = self.search.size(place);
        self.teams[team] += size;
        self.missing -= size;
        self.chosen.push((place, team as u32));
    }

    fn take_back(&mut self) {
        if let Some((place, team)) = self.chosen.pop() {
            let size = self.search.size(place);
            self.teams[team as usize] -= size;
            self.missing += size;
        }
    }

    /// Tries to fill the teams from `candidates[from..]`, with backtracking. On failure the teams are left unchanged.
    fn fill(&mut self, candidates: &[usize], from: usize) -> bool {
        if self.missing == 0 {
            return true;
        }
        for next in from..candidates.len() {
            if *self.steps == 0 {
                return false;
            }
            *self.steps -= 1;
            let place = candidates[next];
            if !self.fits(place) {
                continue;
            }
            let size = self.search.size(place);
            let mut tried = Vec::new();
            let mut teams: Vec<usize> = (0..self.teams.len()).collect();
            teams.sort_by_key(|team| self.teams[*team]);
            for team in teams {
                let has = self.teams[team];
                // Teams of equal size are equivalent for packing: one of them is enough.
                if has + size > self.team_size || tried.contains(&has) {
                    continue;
                }
                tried.push(has);
                self.put(place, team);
                if self.fill(candidates, next + 1) {
                    return true;
                }
                self.take_back();
            }
        }
        false
    }

    fn fits(&self, place: usize) -> bool {
        let search = self.search;
        if let Some(window) = self.window {
            let skills = self.chosen.iter().map(|(chosen, _)| search.groups[*chosen].skill);
            let own = search.groups[place].skill;
            let (low, high) = skills.fold((own, own), |(low, high), skill| (low.min(skill), high.max(skill)));
            if high - low > window {
                return false;
            }
        }
        self.chosen.iter().all(|(chosen, _)| search.agree(*chosen, place))
    }
}

#[cfg(test)]
mod tests;
