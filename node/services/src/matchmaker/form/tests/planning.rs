//! Tests of forming matches with regions and player blocks, and of backfilling running matches.

use std::collections::BTreeSet;

use rookery_protocol::peer::backfill::{Invitee, Vacancy, VacancyMember};
use rookery_protocol::{MatchId, PlayerId};

use super::*;

fn player(no: usize) -> PlayerId {
    PlayerId::from_u128(no as u128)
}

/// Returns the regions and blocks for `len` tickets. Ticket i belongs to player i.
fn conditions(len: usize, regions: Vec<Vec<usize>>, blocks: &[(usize, usize)]) -> Conditions {
    Conditions {
        players: (0..len).map(player).collect(),
        regions,
        blocks: blocks.iter().map(|(a, b)| (player(*a), player(*b))).collect(),
    }
}

/// Returns a running match with `seats` open for backfill. Each member is given as player number, team and properties.
fn opening(seats: u32, region: Option<usize>, members: &[(usize, u32, &str)]) -> Opening {
    let member = |(no, team, properties): &(usize, u32, &str)| VacancyMember {
        player: Some(player(*no)),
        team: Some(*team),
        is_awaited: false,
        ticket: Some(((*properties).to_owned(), "{}".to_owned())),
    };
    let vacancy = Vacancy {
        target: MatchId::from_u128(1),
        seats,
        first: members.first().map(|(no, team, properties)| Invitee {
            player: player(*no),
            team: *team,
            party: None,
            properties: (*properties).to_owned(),
            ticket: None,
        }),
        label: Vec::new(),
        members: members.iter().map(member).collect(),
        spectators: Vec::new(),
    };
    Opening { vacancy, region }
}

fn plain(len: usize) -> Vec<Waiting> {
    (0..len).map(|no| waiting(no as u128, 0, "{}", "{}")).collect()
}

/// For each ticket that goes to a running match: the ticket, the opening and the team.
fn sent(plan: &Plan) -> Vec<(usize, usize, u32)> {
    let mut sent = Vec::new();
    for filled in &plan.filled {
        for (tickets, team) in &filled.groups {
            sent.extend(tickets.iter().map(|ticket| (*ticket, filled.opening, *team)));
        }
    }
    sent.sort_unstable();
    sent
}

#[test]
fn players_of_the_same_near_region_meet_before_those_who_only_accept_it() {
    let near = conditions(3, vec![vec![0, 1], vec![1, 0], vec![0]], &[]);
    assert_eq!(places(&plan(&rules(2, 2, 1), &plain(3), &near, &[]).formed), [[0, 2]]);
    let far = conditions(2, vec![vec![0, 1], vec![1]], &[]);
    assert_eq!(places(&plan(&rules(2, 2, 1), &plain(2), &far, &[]).formed), [[0, 1]]);
}

#[test]
fn running_matches_are_served_first_in_the_nearest_region_and_the_smallest_team() {
    let openings = [
        opening(1, Some(0), &[(100, 0, "{}")]),
        opening(1, Some(1), &[(101, 1, "{}")]),
    ];
    let near = conditions(4, vec![vec![1, 0]; 4], &[]);
    let plan = plan(&rules(2, 2, 2), &plain(4), &near, &openings);
    assert_eq!(sent(&plan), [(0, 1, 0), (1, 0, 1)]);
    assert_eq!(places(&plan.formed), [[2, 3]]);
}

#[test]
fn a_match_that_no_queue_made_takes_tickets_that_agree_with_its_label_and_each_other() {
    let rules = Rules {
        match_on: vec!["mode".into(), "level".into()],
        ..rules(4, 4, 1)
    };
    let stated = [("koth", 1), ("ctf", 2), ("ctf", 3), ("ctf", 2)].into_iter().zip(0..);
    let pool: Vec<Waiting> = stated
        .map(|((mode, level), no)| waiting(no, 0, &format!(r#"{{"mode":"{mode}","level":{level}}}"#), "{}"))
        .collect();
    let mut labelled = opening(4, None, &[]);
    labelled.vacancy.label = vec![("mode".into(), "ctf".into())];
    let plan = plan(&rules, &pool, &conditions(4, Vec::new(), &[]), &[labelled]);
    assert_eq!(sent(&plan), [(1, 0, 0), (3, 0, 0)]);
}

#[test]
fn a_ticket_goes_to_the_seat_that_is_reserved_for_it_and_not_to_one_that_its_player_has() {
    let mut reserved = opening(1, None, &[(0, 0, "{}"), (2, 1, "{}")]);
    reserved.vacancy.members[1].is_awaited = true;
    let plan = plan(&rules(4, 4, 2), &plain(3), &conditions(3, Vec::new(), &[]), &[reserved]);
    assert_eq!(sent(&plan), [(1, 0, 0), (2, 0, 1)]);
}

#[test]
fn ten_thousand_of_many_regions_and_with_blocks_are_matched_in_one_pass() {
    let blocks: Vec<_> = (0..10_000).map(|no| (no, no + 20)).collect();
    let apart = conditions(10_000, (0..10_000).map(|no| vec![no % 20]).collect(), &blocks);
    let openings: Vec<_> = (0..200).map(|no| opening(5, Some(no % 20), &[])).collect();
    let plan = plan(&rules(10, 10, 2), &plain(10_000), &apart, &openings);
    assert_eq!(sent(&plan).len(), 1_000);
    assert!(plan.formed.len() >= 880, "{}", plan.formed.len());
}

#[derive(Debug, Clone)]
struct Cluster {
    world: World,
    regions: Vec<Vec<usize>>,
    blocks: Vec<(usize, usize)>,
    openings: Vec<Opening>,
}

/// Generates small matchmaking scenarios with three regions, some player blocks, and running matches whose players are numbered from 24.
fn clusters() -> impl Strategy<Value = Cluster> {
    use proptest::collection::vec;
    let accepted = (Just(vec![0, 1, 2]).prop_shuffle(), 1usize..4).prop_map(|(all, len)| all[..len].to_vec());
    let running = (
        0u32..4,
        proptest::option::of(0usize..3),
        0u8..2,
        vec((0u32..2, 0i32..400), 1..3),
    );
    let parts = (
        worlds(),
        vec(accepted, 8),
        vec((0usize..12, 0usize..30), 0..12),
        vec(running, 0..3),
    );
    parts.prop_map(|(world, accepted, mut blocks, running)| {
        blocks.retain(|(a, b)| a != b);
        let of_group = |waiting: &Waiting| accepted[(waiting.ticket.to_u128() / 10) as usize].clone();
        let openings = running
            .into_iter()
            .enumerate()
            .map(|(no, (seats, region, mode, members))| {
                let texts: Vec<_> = members
                    .iter()
                    .map(|(_, skill)| format!(r#"{{"skill":{skill},"mode":{mode}}}"#))
                    .collect();
                let members = members.iter().zip(&texts).enumerate();
                let members = members.map(|(seat, ((team, _), text))| {
                    (24 + no * 2 + seat, team % world.rules.teams as u32, text.as_str())
                });
                opening(seats, region, &members.collect::<Vec<_>>())
            });
        Cluster {
            regions: world.pool.iter().map(of_group).collect(),
            openings: openings.collect(),
            world,
            blocks,
        }
    })
}

impl Cluster {
    fn plan(&self) -> Plan {
        let conditions = conditions(self.world.pool.len(), self.regions.clone(), &self.blocks);
        plan(&self.world.rules, &self.world.pool, &conditions, &self.openings)
    }

    fn has_block(&self, players: &[usize]) -> bool {
        self.blocks
            .iter()
            .any(|(a, b)| players.contains(a) && players.contains(b))
    }

    fn may_meet(&self, tickets: &[usize]) -> bool {
        let members: Vec<&Waiting> = tickets.iter().map(|ticket| &self.world.pool[*ticket]).collect();
        let shares = |region| tickets.iter().all(|ticket| self.regions[*ticket].contains(&region));
        is_match(&self.world.rules, &members) && (0..3).any(shares) && !self.has_block(tickets)
    }

    /// Whether these tickets may be sent to a running match together. It is a deliberately simple reimplementation of the rules, used as
    /// the test's oracle.
    fn may_enter(&self, opening: &Opening, groups: &[(Vec<usize>, u32)]) -> bool {
        let (World { rules, pool }, vacancy) = (&self.world, &opening.vacancy);
        let tickets: Vec<usize> = groups.iter().flat_map(|(tickets, _)| tickets.clone()).collect();
        let present = vacancy
            .members
            .iter()
            .map(|member| Properties::read(&member.ticket.as_ref().unwrap().0).unwrap());
        let mut present: Vec<Properties> = present.collect();
        let mut queries: Vec<&Query> = Vec::new();
        let mut teams: Vec<u32> = vacancy.members.iter().filter_map(|member| member.team).collect();
        let team_max = rules
            .party_max()
            .max((teams.len() + vacancy.seats as usize).div_ceil(rules.teams));
        let spread = |all: &[Properties]| {
            let skills = || all.iter().map(|properties| properties.number("skill").unwrap());
            skills().fold(f64::MIN, f64::max) - skills().fold(f64::MAX, f64::min)
        };
        let each_fits = groups.iter().all(|(members, team)| {
            let (own, before) = (&pool[members[0]], spread(&present));
            let agrees = present.iter().all(|other| own.query.accepts(other))
                && queries.iter().all(|query| query.accepts(&own.properties))
                && (rules.match_on.is_empty() || present[0].text("mode") == own.properties.text("mode"));
            present.push(own.properties.clone());
            queries.push(&own.query);
            teams.extend(members.iter().map(|_| *team));
            agrees
                && members.len() == own.party.map_or(1, |(_, size)| size)
                && teams.iter().filter(|other| *other == team).count() <= team_max
                && opening
                    .region
                    .is_none_or(|region| self.regions[members[0]].contains(&region))
                && rules
                    .skill
                    .iter()
                    .all(|skill| spread(&present) <= skill.window_after(own.waited_ms).max(before))
        });
        let players = vacancy.players().map(|player| player.to_u128() as usize);
        let players: Vec<usize> = players.chain(tickets.iter().copied()).collect();
        each_fits && tickets.len() <= vacancy.seats as usize && !self.has_block(&players)
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn every_new_and_every_running_match_keeps_every_rule(cluster in clusters()) {
        let plan = cluster.plan();
        for formed in places(&plan.formed) {
            prop_assert!(cluster.may_meet(&formed), "{formed:?}");
        }
        for filled in &plan.filled {
            prop_assert!(cluster.may_enter(&cluster.openings[filled.opening], &filled.groups), "{filled:?}");
        }
        let mut all = places(&plan.formed).concat();
        all.extend(sent(&plan).iter().map(|(ticket, ..)| *ticket));
        prop_assert_eq!(all.iter().collect::<BTreeSet<_>>().len(), all.len());
    }

    #[test]
    fn no_single_player_waits_who_could_play_and_no_empty_seat_waits_for_them(cluster in clusters()) {
        let (plan, pool) = (cluster.plan(), &cluster.world.pool);
        let is_left = |ticket: &usize| pool[*ticket].party.is_none() && sent(&plan).iter().all(|(other, ..)| other != ticket);
        let mut left: Vec<usize> = (0..pool.len()).filter(is_left).collect();
        for (no, opening) in cluster.openings.iter().enumerate() {
            if plan.filled.iter().all(|filled| filled.opening != no) {
                for (ticket, team) in left.iter().flat_map(|ticket| (0..cluster.world.rules.teams as u32).map(|team| (*ticket, team))) {
                    prop_assert!(!cluster.may_enter(opening, &[(vec![ticket], team)]), "{ticket} fits {no}");
                }
            }
        }
        left.retain(|ticket| !places(&plan.formed).concat().contains(ticket));
        for chosen in 1..1usize << left.len() {
            let tickets: Vec<usize> = (0..left.len()).filter(|bit| chosen >> bit & 1 == 1).map(|bit| left[bit]).collect();
            prop_assert!(!cluster.may_meet(&tickets), "{tickets:?} could play");
        }
    }
}
