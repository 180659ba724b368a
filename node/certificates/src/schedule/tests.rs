use rand::{RngExt, SeedableRng};
use rand_xoshiro::Xoshiro256PlusPlus;

use super::*;

const START: u64 = 20_000 * DAY;

fn node(name: &str, domains: &[&str]) -> Schedule {
    let subject = Subject {
        directory: "ca".into(),
        domains: domains.iter().map(|domain| (*domain).into()).collect(),
    };
    Schedule {
        node: name.into(),
        subject,
        has_staging: false,
        has_http: true,
    }
}

fn issued(now_ms: u64, lifetime_ms: u64) -> Outcome {
    Outcome::Issued(Issued {
        number: now_ms,
        begins_ms: now_ms,
        ends_ms: now_ms + lifetime_ms,
        ..Issued::default()
    })
}

fn refused(method: Method) -> Outcome {
    Outcome::Failed(Failure {
        refused: Some(method),
        ..Failure::default()
    })
}

/// Runs the next certificate order and fails its validation. Returns the minute of the order and its challenge method.
fn refuse(node: &Schedule, state: &mut State) -> (u64, Method) {
    let now_ms = order_ms(state, &node.subject).max(START);
    let Some(job @ Job::Order(method)) = node.begin(state, 0, now_ms) else {
        panic!("no order is due")
    };
    note(&mut state.entry_mut(&node.subject).usage.validations, now_ms);
    node.finish(state, job, &refused(method), now_ms);
    ((now_ms - START) / MINUTE, method)
}

#[test]
fn challenges_alternate_and_one_validation_of_the_hour_is_left_for_the_operator() {
    use Method::{Http, TlsAlpn};
    let (node, mut state) = (node("a", &["x"]), State::default());
    let tries = [(); 4].map(|()| refuse(&node, &mut state));
    assert_eq!(tries, [(0, TlsAlpn), (0, Http), (1, TlsAlpn), (21, Http)]);
    assert_eq!(order_ms(&state, &node.subject), START + 62 * MINUTE);
    node.urge(&mut state);
    assert_eq!(refuse(&node, &mut state).0, 21);
    node.urge(&mut state);
    assert_eq!(refuse(&node, &mut state).0, 62);
}

#[test]
fn a_passed_rehearsal_brings_the_order_forward_once_an_hour() {
    let (node, mut state) = (
        Schedule {
            has_staging: true,
            ..node("a", &["x"])
        },
        State::default(),
    );
    refuse(&node, &mut state);
    refuse(&node, &mut state);
    let job = node.begin(&mut state, 0, START).unwrap();
    assert_eq!(job, Job::Rehearse(Method::TlsAlpn));
    node.finish(&mut state, job, &Outcome::Rehearsed(Method::Http), START);
    assert_eq!(refuse(&node, &mut state), (0, Method::Http));
    assert_eq!(node.begin(&mut state, 0, START + 10 * MINUTE), None);
    refuse(&node, &mut state);
    assert_eq!(node.begin(&mut state, 0, START + HOUR), Some(job));
}

#[test]
fn an_order_that_stays_unfinished_is_given_up_after_an_hour() {
    let (node, mut state) = (node("a", &["x"]), State::default());
    state.entry_mut(&node.subject).pending = Some(crate::state::Pending {
        url: String::new(),
        key_pem: String::new(),
        since_ms: START,
    });
    for (after_ms, is_kept) in [(MINUTE, true), (HOUR, false)] {
        node.finish(
            &mut state,
            Job::Order(Method::Http),
            &Outcome::Failed(Failure::default()),
            START + after_ms,
        );
        assert_eq!(state.entries[0].pending.is_some(), is_kept);
    }
}

#[test]
fn renewal_follows_the_authority_but_comes_before_the_alert() {
    for (window, day) in [(None, 60), (Some(10..20), 15), (Some(89..95), 72)] {
        let (node, mut state) = (node("a", &["x"]), State::default());
        node.finish(&mut state, Job::Ask, &issued(START + 500, 90 * DAY), START);
        let window_ms = window.map(|days| START + days.start * DAY..START + days.end * DAY);
        node.finish(
            &mut state,
            Job::Ask,
            &Outcome::Advised {
                window_ms,
                again_in_ms: 0,
            },
            START,
        );
        assert_eq!((order_ms(&state, &node.subject) - START) / DAY, day);
        assert_eq!(node.begin(&mut state, 0, START + MINUTE - 1), None);
        assert_eq!(node.begin(&mut state, 0, START + MINUTE), Some(Job::Ask));
    }
}

#[test]
fn a_request_has_a_minute_unless_the_certificate_is_short_and_no_order_has_failed() {
    let node = node("a", &["x"]);
    assert_eq!(node.answer_within_ms(&State::default()), MINUTE);
    for (lifetime_ms, within_ms) in [(6 * DAY, MINUTE), (10 * MINUTE, 20 * SECOND), (MINUTE, 10 * SECOND)] {
        let mut state = State::default();
        node.finish(&mut state, Job::Order(Method::Http), &issued(START, lifetime_ms), START);
        assert_eq!(node.answer_within_ms(&state), within_ms);
        node.finish(
            &mut state,
            Job::Order(Method::Http),
            &Outcome::Failed(Failure::default()),
            START,
        );
        assert_eq!(node.answer_within_ms(&state), MINUTE);
    }
}

#[test]
fn a_clock_that_was_a_year_ahead_delays_nothing() {
    let (node, mut state) = (node("a", &["x"]), State::default());
    let job = node.begin(&mut state, 0, START + 365 * DAY).unwrap();
    node.finish(&mut state, job, &Outcome::Failed(Failure::default()), START + 365 * DAY);
    assert_eq!(node.begin(&mut state, 0, START), Some(job));
}

/// Three nodes, one of them with an extra DNS name, crash and restart while the certificate authority misbehaves for two days.
#[test]
fn no_rate_limit_is_exceeded_and_all_get_a_certificate_when_the_trouble_ends() {
    for seed in 0..rookery_features::scaled(12, 400) {
        let mut rng = Xoshiro256PlusPlus::seed_from_u64(seed);
        let nodes = [node("a", &["x"]), node("b", &["x"]), node("c", &["x", "y"])];
        let (mut state, mut now_ms, mut crashed) = (State::default(), START, (0, 0));
        let (mut failed, mut certificates, mut held_ms) = (Vec::new(), [Vec::new(), Vec::new()], [0; 2]);
        while now_ms < START + 100 * DAY {
            let is_troubled = now_ms < START + 2 * DAY;
            now_ms += rng.random_range(1..if is_troubled { MINUTE } else { 2 * HOUR });
            let at = rng.random_range(0..3);
            let (node, subject) = (&nodes[at], at / 2);
            let is_valid = state
                .certificate(&node.subject)
                .is_some_and(|issued| now_ms + 15 * DAY < issued.ends_ms);
            assert!(is_valid || now_ms < START + 4 * DAY, "seed {seed}: no certificate");
            if rng.random_bool(0.1) {
                node.urge(&mut state);
            }
            let Some(job) = node.begin(&mut state, 0, now_ms) else {
                continue;
            };
            assert!(at == crashed.0 || now_ms >= crashed.1, "seed {seed}: two nodes at work");
            crashed = (0, 0);
            assert!(
                job == Job::Ask || now_ms >= held_ms[subject],
                "seed {seed}: Retry-After"
            );
            let outcome = match (job, if is_troubled { rng.random_range(0..30) } else { 0 }) {
                (Job::Ask | Job::Rehearse(_), _) => Outcome::Advised {
                    window_ms: is_troubled.then_some(0..1),
                    again_in_ms: DAY,
                },
                (Job::Order(_), 0) => {
                    certificates[subject].push(now_ms);
                    issued(now_ms, 90 * DAY)
                }
                (Job::Order(_), 1..4) => {
                    let wait_ms = rng.random_range(0..HOUR);
                    held_ms[subject] = now_ms + wait_ms;
                    Outcome::Failed(Failure {
                        wait_ms,
                        ..Failure::default()
                    })
                }
                (Job::Order(method), fate) => {
                    note(&mut state.entry_mut(&node.subject).usage.validations, now_ms);
                    failed.push(now_ms);
                    if fate < 12 {
                        crashed = (at, now_ms + CLAIM_MS);
                        continue;
                    }
                    refused(method)
                }
            };
            node.finish(&mut state, job, &outcome, now_ms);
        }
        let at_most_five = |times: &[u64], window_ms| times.windows(6).all(|six| six[5] - six[0] >= window_ms);
        assert!(at_most_five(&failed, HOUR), "seed {seed}: failed validations");
        assert!(
            certificates.iter().all(|times| at_most_five(times, 7 * DAY)),
            "seed {seed}: certificates"
        );
    }
}
