use super::*;
use crate::game::crowd::Counted;

const PLAYERS: u32 = 1_000;
const BOUNDS: Bounds = Bounds {
    late: Duration::from_millis(50),
    slow: Duration::from_millis(250),
    wait: Duration::from_secs(20),
};

type Change = fn(&mut Figures);

/// Returns the verdict on the figures of two healthy nodes after applying `changes`. Changes to a node's figures affect the second node.
fn judged(changes: &[Change]) -> Option<Shortage> {
    let node = |name: &str| NodeFigures {
        name: name.into(),
        cpu: 3.5,
        processors: 4,
        memory_bytes: 700 << 20,
        memory_limit_bytes: 1 << 30,
        matches: 20,
        matches_max: 14_000,
        connections_max: 100_000,
        connections_configured: 100_000,
        ticks: 4_000,
        ticks_skipped: 40,
        tick_late_p99_ms: Some(40.0),
        ..NodeFigures::default()
    };
    let mut figures = Figures {
        online: 995.0,
        failures: errors("unavailable", 5),
        nodes: vec![node("a"), node("b")],
        ..Figures::default()
    };
    changes.iter().for_each(|change| change(&mut figures));
    judge(PLAYERS, &figures, BOUNDS)
}

fn errors(code: &str, count: u64) -> Errors {
    let message = "no\u{1b}[2J".into();
    Errors::from([(code.into(), Counted { count, message })])
}

/// Adds a million successful inputs and 100 successful function calls to the figures. Returns the calls' outcomes for the test to modify.
fn calls(figures: &mut Figures) -> &mut Outcomes {
    let served = |count| Outcomes {
        count,
        ..Outcomes::default()
    };
    figures.requests.0.insert("match.send".into(), served(1_000_000));
    figures.requests.0.entry("buy".into()).or_insert(served(100))
}

fn trouble(figures: &mut Figures, kind: &str, measured: u64) {
    figures.trouble.push(Trouble {
        kind: kind.into(),
        count: 50,
        measured,
        ..Trouble::default()
    });
}

const MISSING: Change = |figures| figures.online = 900.0;
const REFUSED: Change = |figures| figures.nodes[1].connections_refused = 3;
const FEW_FILES: Change = |figures| figures.nodes[1].connections_max = 768;
const FULL_OF_MATCHES: Change = |figures| figures.nodes[1].matches_max = 20;
const BUSY_NODE: Change = |figures| figures.nodes[1].cpu = 3.7;
const LATE: Change = |figures| figures.nodes[1].tick_late_p99_ms = Some(60.0);
const SLOW_ANSWERS: Change = |figures| calls(figures).slow = 3;
const SLOW_DATABASE: Change = |figures| figures.database.p99_ms = Some(300.0);
const LAGGING: Change = |figures| figures.generator.lag_p99_ms = 60.0;
const FULL_MACHINE: Change = |figures| figures.generator.machine_busy = 0.95;

#[track_caller]
fn check(changes: &[Change], ran_out: Resource, words: &str) {
    let shortage = judged(changes).expect("it does not hold");
    assert_eq!(shortage.ran_out, ran_out, "{shortage:?}");
    let why = shortage.why;
    assert!(why.contains(words) && !why.contains(char::is_control), "{why}");
}

#[test]
fn players_who_are_served_hold_also_at_a_limit_or_on_a_busy_machine() {
    for changes in [&[][..], &[FULL_MACHINE], &[REFUSED], &[FULL_OF_MATCHES]] {
        assert_eq!(judged(changes), None);
    }
}

#[test]
fn each_shortage_is_named_with_its_node_and_its_setting() {
    use Resource::*;
    check(&[BUSY_NODE, LATE, SLOW_DATABASE], Processors, "b used 92 % of its 4");
    check(&[LATE, SLOW_ANSWERS], Ticks, "b began ticks 60 ms late");
    check(&[|all| all.nodes[1].ticks_skipped = 1_000], Ticks, "b left out 20 %");
    check(&[|all| all.nodes[1].memory_bytes = 800 << 20], Memory, "800 of 1024");
    check(&[SLOW_DATABASE, SLOW_ANSWERS], Database, "300 ms");
    check(&[|all| all.database.refused = 2], Database, "refused 2");
    check(&[|all| all.database.is_down = true], Database, "not answer");
    check(&[MISSING, REFUSED], Limit, "limits.connections");
    check(&[MISSING, REFUSED, FEW_FILES], OpenFiles, "768");
    check(&[MISSING, FULL_OF_MATCHES], Limit, "limits.matches");
    check(&[|all| all.failures = errors("match.full", 11)], Limit, "maxPlayers");
    let too_fast: Change = |all| all.nodes[1].rate_limited = [("inputs".into(), 50.0)].into();
    check(&[too_fast], Limit, "limits.inputs");
    check(&[SLOW_ANSWERS], Answers, "3 of 100 × buy took longer than 250ms");
    check(&[MISSING], Failures, "900.0 of 1000");
    check(&[|all| all.failures = errors("timeout", 11)], Failures, "11 × timeout");
    check(&[|all| all.nodes[1].matches_failed = 1], Failures, "1 matches");
}

#[test]
fn what_the_generator_may_have_caused_is_not_blamed_on_the_nodes() {
    use Resource::*;
    check(&[LAGGING], Generator, "60 ms late");
    check(&[|all| all.generator.machine_memory = 0.97], Generator, "97 %");
    for symptom in [LATE, SLOW_ANSWERS, SLOW_DATABASE] {
        check(&[symptom, LAGGING], Generator, "60 ms late");
        check(&[symptom, FULL_MACHINE], Generator, "95 %");
    }
    let no_files: Change = |all| all.generator.shortages = errors("EMFILE", 1);
    check(&[MISSING, no_files], Generator, "ulimit");
    // Bots that lag send less, so a node that they fill all the same is full.
    check(&[BUSY_NODE, LAGGING, FULL_MACHINE], Processors, "b used");
}

#[test]
fn only_players_who_were_turned_away_show_a_hard_limit() {
    let is_hard = |changes: &[Change]| judged(changes).unwrap().is_hard;
    assert!(is_hard(&[MISSING, REFUSED]));
    assert!(!is_hard(&[MISSING]) && !is_hard(&[MISSING, BUSY_NODE]));
}

#[test]
fn bots_need_seats_played_inputs_and_answers_of_each_kind() {
    use Resource::*;
    check(&[|all| calls(all).unanswered = 1], Answers, "1 of 100 × buy got no");
    check(&[|all| calls(all).failed = 2], Failures, "2 of 100 × buy failed");
    check(
        &[|all| trouble(all, "input_misfit", 0), LAGGING],
        Inputs,
        "input_misfit",
    );
    check(&[|all| trouble(all, "input_dropped", 11)], Inputs, "input_dropped");
    check(&[|all| trouble(all, "exception", 11), LATE], Failures, "exception");
    check(&[|all| trouble(all, "budget", 11)], Failures, "budget");
    check(&[|all| all.seats.overdue = 11.0, FULL_MACHINE], Seats, "--wait");
    let asking: Change = |all| all.seats.wanted = 995.0;
    check(&[asking, |all| all.seats.taken = 600.0], Seats, "600 of 995");
    let tolerated: [Change; 5] = [
        asking,
        |all| all.seats.taken = 700.0,
        |all| calls(all).slow = 2,
        |all| trouble(all, "input_dropped", 50),
        |all| trouble(all, "log_dropped", 50),
    ];
    assert_eq!(judged(&tolerated), None);
}
