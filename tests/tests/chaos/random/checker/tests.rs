//! Each test changes the record of a flawless run in one way, and says what the checker must find.

use std::collections::BTreeSet;

use rookery_test_proxy::Trouble;

use super::super::plan::{Fault, Return, Span, name};
use super::super::record::{End, Failure, Gap, Holder, Life, Listed, Stamp, State, Status, View, Write};
use super::*;

const NODES: usize = 3;
const ERA: Ms = 1_000;
const HEALED: Ms = 100_000;

/// The record of a flawless run, for tests to modify. It has three nodes, and the match `m` on the first two. The match has written,
/// chatted and mailed itself twice, claimed a name, and sent its report.
struct Run(Record);

fn holder(node: usize) -> Holder {
    Holder {
        name: name(node),
        generation: 10,
    }
}

fn output(input: u64) -> Output {
    Output {
        output: input,
        era: ERA,
        input,
        mail: (input == 3).then(|| vec![("m".into(), (ERA, 1)), ("m".into(), (ERA, 2))]),
        ..Output::default()
    }
}

fn write(transaction: u64, input: u64) -> Write {
    let stamp = (ERA, input);
    Write { transaction, stamp }
}

impl Run {
    fn of(durability: &str) -> Self {
        let mut record = Record {
            healed: HEALED,
            now: HEALED + 5_000,
            ..Record::default()
        };
        for node in 0..NODES {
            let ready = Some(20);
            record.lives.push(Life {
                node,
                ready,
                ..Life::default()
            });
            let renewals = (2_500..HEALED).step_by(2_500).collect();
            record.stored.renewals.push((holder(node), renewals));
        }
        let row = Row {
            at: ERA,
            is_zone: false,
            name: None,
            durability: durability.into(),
            owner: holder(0),
            backup: (durability != "memory").then(|| holder(1)),
            epoch: 1,
            incarnation: 0,
            status: Status::Running,
            reason: None,
            outcome: None,
        };
        let input = |sent, orders: &str| Input {
            sent,
            orders: orders.split(' ').map(str::to_owned).collect(),
            refused: None,
        };
        let inputs = vec![
            input(2_000, "write say tell=m claim"),
            input(3_000, "write say tell=m"),
            input(HEALED, "report"),
        ];
        let hear = |(seq, input): (u64, &Input)| {
            let output = output(seq);
            (input.sent, Heard::Output { seq, output })
        };
        let heard: Vec<_> = (1..).zip(&inputs).map(hear).collect();
        record.tables.push(Table {
            id: "m".into(),
            clients: [0, 1],
            inputs,
            heard: [heard.clone(), heard],
            states: Default::default(),
        });
        let stored = &mut record.stored;
        stored.rows.insert("m".into(), vec![row]);
        stored.writes.insert("m".into(), vec![write(1, 1), write(2, 2)]);
        stored.last.insert("m".into(), (ERA, 2));
        stored.lines.insert("m".into(), vec![(ERA, 1), (ERA, 2)]);
        stored.names.insert("m-1".into());
        Self(record).agree()
    }

    fn row(&self) -> Row {
        self.0.stored.rows["m"].last().unwrap().clone()
    }

    /// Makes the live nodes' views of the match agree with its database row.
    fn agree(mut self) -> Self {
        let row = self.row();
        let listed = row.is_live().then(|| Listed {
            id: "m".into(),
            owner: row.owner.name.clone(),
            backup: row.backup.clone().map(|backup| backup.name),
            epoch: row.epoch,
        });
        let living: Vec<&Life> = self.0.lives.iter().filter(|life| life.end.is_none()).collect();
        let view = |life: &&Life| {
            let view = View {
                ready: living.len(),
                owns: (row.is_live() && row.owner.name == name(life.node)).into(),
                matches: listed.iter().cloned().collect(),
            };
            (life.node, Ok(view))
        };
        self.0.views = living.iter().map(view).collect();
        self
    }

    fn with(mut self, change: impl FnOnce(&mut Record)) -> Self {
        change(&mut self.0);
        self
    }

    fn fault(mut self, from: Ms, until: Ms, fault: Fault) -> Self {
        for (node, (_, renewals)) in self.0.stored.renewals.iter_mut().enumerate() {
            if fault == Fault::Stop(node) || fault == Fault::Store(vec![node], Trouble::Silent) {
                renewals.retain(|at| !(from..until).contains(at));
            }
        }
        self.0.spans.push(Span { from, until, fault });
        self
    }

    fn cut(self, node: usize, others: &[usize]) -> Self {
        let links = others.iter().map(|other| (node, *other)).collect();
        self.fault(20_000, 40_000, Fault::Cut(String::new(), links))
    }

    fn without_store(self, node: usize) -> Self {
        self.fault(20_000, 40_000, Fault::Store(vec![node], Trouble::Silent))
    }

    fn kill(mut self, node: usize, at: Ms) -> Self {
        self.0.lives[node].end = Some((at, End::Killed));
        self.fault(at, HEALED, Fault::Kill(node, Return::Never)).agree()
    }

    fn drain(mut self, node: usize, until: Ms) -> Self {
        self.0.lives[node].drained = Some(20_000);
        self.0.lives[node].end = Some((until, End::Left));
        self.fault(20_000, 21_000, Fault::Drain(node, Return::Warm)).agree()
    }

    fn then(mut self, at: Ms, change: impl FnOnce(&mut Row)) -> Self {
        let mut row = self.row();
        (row.at, row.epoch) = (at, row.epoch + 1);
        change(&mut row);
        self.0.stored.rows.get_mut("m").unwrap().push(row);
        self.agree()
    }

    /// Makes both players receive `heard` instead of the match's final report.
    fn told(mut self, at: Ms, heard: &Heard) -> Self {
        for of_one in &mut self.0.tables[0].heard {
            of_one[2] = (at, heard.clone());
        }
        self
    }

    fn lost(self, at: Ms) -> Self {
        self.then(at, |row| row.status = Status::Lost).told(at, &Heard::Lost)
    }

    /// Changes the run so that the match is restored on the third node, from a save that held only the first input.
    fn restored(self, at: Ms) -> Self {
        let report = Output {
            output: 2,
            era: at,
            gaps: vec![Gap {
                after: 1,
                came: 3,
                begins_era: true,
            }],
            mail: Some(Vec::new()),
            ..output(3)
        };
        let (seq, output) = (1 << 40 | 1, report);
        let mut run = self.told(at, &Heard::Reset);
        for heard in &mut run.0.tables[0].heard {
            let output = output.clone();
            heard.push((HEALED, Heard::Output { seq, output }));
        }
        run.then(at, |row| {
            (row.owner, row.backup, row.incarnation) = (holder(2), None, 1)
        })
    }

    /// Changes the run so that the second input finishes the match.
    fn finished(mut self) -> Self {
        self.0.tables[0].inputs[1].orders.push("finish".into());
        let outcome = Some(output(2));
        let run = self.told(3_000, &Heard::Ended(outcome.clone()));
        run.then(3_000, |row| (row.status, row.outcome) = (Status::Ended, outcome))
    }

    fn report(mut self, change: impl Fn(&mut Output)) -> Self {
        for heard in &mut self.0.tables[0].heard {
            if let Some((_, Heard::Output { output, .. })) = heard.last_mut() {
                change(output);
            }
        }
        self
    }

    fn writes(mut self, writes: &[(u64, u64)]) -> Self {
        let writes: Vec<Write> = writes
            .iter()
            .map(|(transaction, input)| write(*transaction, *input))
            .collect();
        let last: Stamp = writes.iter().map(|write| write.stamp).max().unwrap();
        self.0.stored.last.insert("m".into(), last);
        self.0.stored.writes.insert("m".into(), writes);
        self
    }

    #[track_caller]
    fn finds(self, expected: &[Kind]) {
        let violations = check(&self.0);
        let kinds: BTreeSet<Kind> = violations.iter().map(|violation| violation.kind).collect();
        assert_eq!(Vec::from_iter(kinds), expected, "{violations:#?}");
    }
}

#[test]
fn a_flawless_run_passes() {
    for durability in ["memory", "replicated", "stored"] {
        Run::of(durability).finds(&[]);
        Run::of(durability).finished().finds(&[]);
    }
}

#[test]
fn a_memory_match_may_be_lost_with_its_owner_and_not_before() {
    Run::of("memory").kill(0, 20_000).lost(25_000).finds(&[]);
    Run::of("memory").kill(0, 26_000).lost(25_000).finds(&[Kind::Lost]);
    Run::of("memory").kill(1, 20_000).lost(25_000).finds(&[Kind::Lost]);
}

#[test]
fn the_death_of_an_earlier_life_excuses_nothing() {
    let run = Run::of("memory").kill(0, 5).with(|record| {
        record.lives.push(Life {
            started: 8,
            ..Life::default()
        });
    });
    run.lost(25_000).finds(&[Kind::Lost]);
}

#[test]
fn a_living_owner_fails_only_when_it_neither_renews_nor_is_heard() {
    let run = || Run::of("memory");
    run().cut(0, &[1, 2]).lost(30_000).finds(&[Kind::Lost]);
    run().without_store(0).lost(30_000).finds(&[Kind::Lost]);
    run().without_store(0).cut(0, &[1, 2]).lost(30_000).finds(&[]);
    run().fault(20_000, 40_000, Fault::Stop(0)).lost(30_000).finds(&[]);
    // The third node still hears it, and tells the second.
    run().without_store(0).cut(0, &[1]).lost(30_000).finds(&[Kind::Lost]);
    // The node that is cut off is another one.
    run().cut(2, &[0, 1]).lost(30_000).finds(&[Kind::Lost]);
}

#[test]
fn a_named_match_without_a_backup_goes_with_its_owners_lease() {
    let named = |durability| Run::of(durability).then(2_000, |row| row.name = Some("inn".into()));
    named("memory").without_store(0).lost(28_000).finds(&[]);
    named("memory").without_store(0).lost(23_000).finds(&[Kind::Lost]);
    named("memory").cut(0, &[1, 2]).lost(28_000).finds(&[Kind::Lost]);
    named("replicated").without_store(0).lost(28_000).finds(&[Kind::Lost]);
}

#[test]
fn a_verdict_needs_a_missed_renewal_and_ends_with_the_next_one() {
    let stopped = || Run::of("memory").fault(20_100, 40_000, Fault::Stop(0));
    stopped().lost(22_000).finds(&[Kind::Lost]);
    stopped().lost(24_000).finds(&[]);
    stopped().lost(41_000).finds(&[Kind::Lost]);
}

#[test]
fn a_replicated_match_is_reset_only_with_both_of_its_nodes() {
    let run = || Run::of("replicated").kill(0, 20_000);
    let reset = |run: Run| run.restored(30_000).then(31_000, |row| row.backup = Some(holder(1)));
    reset(run()).finds(&[Kind::Reset]);
    reset(run().cut(1, &[2])).finds(&[Kind::Reset]);
    run().kill(1, 21_000).restored(30_000).finds(&[]);
    reset(run().fault(20_000, 40_000, Fault::Stop(1))).finds(&[]);
}

#[test]
fn a_new_copy_ends_the_excuse() {
    let taken = || {
        let run = Run::of("replicated").kill(0, 20_000).kill(1, 28_000);
        run.then(25_000, |row| (row.owner, row.backup) = (holder(1), None))
    };
    taken().restored(35_000).finds(&[]);
    let copied = taken().then(26_000, |row| row.backup = Some(holder(2)));
    copied.restored(35_000).finds(&[Kind::Reset]);
}

#[test]
fn a_stored_match_is_reset_only_with_both_of_its_nodes_and_never_lost() {
    let both = || Run::of("stored").kill(0, 20_000).kill(1, 21_000);
    both().restored(40_000).finds(&[]);
    both().lost(40_000).finds(&[Kind::Lost]);
    let slow = Run::of("stored").kill(0, 20_000).kill(1, 50_000);
    let slow = slow.then(22_000, |row| (row.owner, row.backup) = (holder(1), None));
    slow.restored(30_000).finds(&[Kind::Reset]);
    let replicated = Run::of("replicated").kill(0, 20_000).kill(1, 21_000);
    replicated.lost(40_000).finds(&[Kind::Lost]);
    Run::of("memory").kill(0, 20_000).restored(40_000).finds(&[Kind::Reset]);
}

#[test]
fn a_match_may_start_again_until_somebody_has_heard_it() {
    let again = |at| Run::of("replicated").then(at, |row| row.incarnation = 1);
    again(1_500).finds(&[]);
    again(2_500).finds(&[Kind::Reset]);
}

#[test]
fn a_pair_that_was_dissolved_with_reason_may_be_reset_after_its_owner_has_returned() {
    let dissolved = |at| {
        let run = Run::of("stored").kill(1, 20_000).fault(20_000, 40_000, Fault::Stop(0));
        run.then(at, |row| row.backup = None).restored(45_000).kill(0, 50_000)
    };
    dissolved(38_000).finds(&[]);
    dissolved(43_000).finds(&[Kind::Reset]);
}

#[test]
fn a_drain_costs_a_match_only_when_faults_keep_it_from_moving() {
    let failed = |run: Run, at| {
        let fail = |row: &mut Row| (row.status, row.reason) = (Status::Failed, Some("draining".into()));
        run.drain(0, at + 500)
            .then(at, fail)
            .told(at, &Heard::Failed("draining".into()))
    };
    let run = || Run::of("memory");
    failed(run(), 34_000).finds(&[Kind::Lost]);
    failed(run().cut(0, &[1, 2]), 21_000).finds(&[]);
    failed(run().without_store(1), 34_000).finds(&[]);
    failed(run().without_store(1), 21_000).finds(&[Kind::Lost]);
}

#[test]
fn inputs_are_applied_once_and_without_gaps() {
    for (after, came, begins_era) in [(1, 3, false), (1, 3, true), (2, 2, false)] {
        let gap = Gap {
            after,
            came,
            begins_era,
        };
        let run = Run::of("replicated").report(|output| output.gaps = vec![gap.clone()]);
        run.finds(&[Kind::Input]);
    }
    let refuse = |record: &mut Record| record.tables[0].inputs[1].refused = Some("connection_lost".into());
    Run::of("replicated").with(refuse).finds(&[Kind::Input]);
}

#[test]
fn outputs_are_heard_once_and_alike_unless_a_reset_with_a_cause_says_so() {
    let run = || Run::of("replicated");
    let misses = |record: &mut Record| drop(record.tables[0].heard[1].remove(1));
    run().with(misses).finds(&[Kind::Output]);
    run().report(|output| output.output = 2).finds(&[Kind::Output]);
    let is_reset = |record: &mut Record| record.tables[0].heard[1][1] = (41_000, Heard::Reset);
    run().with(is_reset).finds(&[Kind::Output]);
    run().with(is_reset).cut(2, &[0, 1]).finds(&[]);
    let differs = |record: &mut Record| {
        let output = Output {
            unanswered: 1,
            ..output(2)
        };
        record.tables[0].heard[1][1].1 = Heard::Output { seq: 2, output };
    };
    run().with(differs).finds(&[Kind::Output]);
}

#[test]
fn writes_happen_once_and_in_order() {
    let run = || Run::of("replicated");
    run().writes(&[(1, 2), (1, 1)]).finds(&[]);
    for writes in [&[(1, 2), (2, 1)][..], &[(1, 1), (2, 2), (3, 2)], &[(1, 1)], &[(1, 2)]] {
        run().writes(writes).finds(&[Kind::Effect]);
    }
    let is_stale = |record: &mut Record| record.stored.last.extend([("m".into(), (ERA, 1))]);
    run().with(is_stale).finds(&[Kind::Effect]);
}

#[test]
fn the_last_write_may_be_lost_only_with_its_match() {
    Run::of("memory").finished().writes(&[(1, 1)]).finds(&[Kind::Effect]);
    let lost = || Run::of("memory").kill(0, 20_000).lost(25_000);
    lost().writes(&[(1, 1)]).finds(&[]);
    lost().writes(&[(1, 2)]).finds(&[Kind::Effect]);
}

#[test]
fn lines_letters_and_claims_happen_once() {
    let run = || Run::of("stored");
    for inputs in [&[1][..], &[1, 2, 2], &[2, 1], &[1, 2, 3]] {
        let stamps = || inputs.iter().map(|input| (ERA, *input));
        let says = |record: &mut Record| drop(record.stored.lines.insert("m".into(), stamps().collect()));
        run().with(says).finds(&[Kind::Effect]);
        let receives = |output: &mut Output| output.mail = Some(stamps().map(|stamp| ("m".into(), stamp)).collect());
        run().report(receives).finds(&[Kind::Effect]);
    }
    run().with(|record| record.stored.names.clear()).finds(&[Kind::Effect]);
}

#[test]
fn no_request_fails_or_stays_unanswered() {
    for (order, why) in [("write", "unavailable"), ("tell", "no_target"), ("claim", "taken")] {
        let (input, order, why) = (1, order.into(), why.into());
        let failure = Failure { input, order, why };
        let run = Run::of("stored").report(|output| output.failures = vec![failure.clone()]);
        run.finds(&[Kind::Effect]);
    }
    Run::of("stored")
        .report(|output| output.unanswered = 1)
        .finds(&[Kind::Waits]);
}

#[test]
fn rows_agree_with_nodes_and_players() {
    let run = || Run::of("replicated");
    let view =
        |change: fn(&mut View)| move |record: &mut Record| change(record.views.get_mut(&2).unwrap().as_mut().unwrap());
    run().with(view(|view| view.matches.clear())).finds(&[Kind::Row]);
    run().with(view(|view| view.matches[0].epoch += 1)).finds(&[Kind::Row]);
    run().with(view(|view| view.owns += 1)).finds(&[Kind::Row]);
    run().told(30_000, &Heard::Lost).finds(&[Kind::Row]);
    let failed = Heard::Failed("draining".into());
    run().told(30_000, &failed).finds(&[Kind::Row]);
    let unrecorded = Run::of("memory").kill(0, 31_000).lost(35_000);
    unrecorded.told(30_000, &failed).finds(&[]);
    run().with(view(|view| view.ready -= 1)).finds(&[Kind::Waits]);
}

#[test]
fn nothing_waits_after_the_faults() {
    let run = || Run::of("replicated");
    run()
        .told(30_000, &Heard::Waiting("owner".into()))
        .finds(&[Kind::Waits]);
    run().then(30_000, |row| row.backup = None).finds(&[Kind::Waits]);
    run().kill(1, 30_000).finds(&[Kind::Waits]);
    let gone = || {
        run()
            .kill(0, 95_000)
            .kill(1, 95_000)
            .with(|record| record.now = HEALED + 50_000)
    };
    gone().restored(HEALED + 44_000).finds(&[]);
    gone().restored(HEALED + 46_000).finds(&[Kind::Waits]);
}

#[test]
fn no_process_ends_by_itself() {
    let crashes = |record: &mut Record| record.lives[2].end = Some((30_000, End::Crashed("signal 11".into())));
    Run::of("memory").with(crashes).agree().finds(&[Kind::Crash]);
}

#[test]
fn a_copy_of_the_state_is_whole_current_and_without_the_secrets_of_others() {
    let state = |output: u64| State {
        era: ERA,
        output,
        recent: (0..output).map(|output| (output, output * 7)).collect(),
        secrets: [(1, output + 1)].into(),
    };
    let had = |states: &[State]| {
        let states = states.iter().map(|state| (1, state.clone())).collect();
        Run::of("memory").with(|record| record.tables[0].states[0] = states)
    };
    had(&[state(1), state(3)]).finds(&[]);
    let (mut torn, mut leaky) = (state(3), state(3));
    torn.recent.remove(&1);
    leaky.secrets.insert(2, 5);
    for states in [&[torn][..], &[leaky], &[state(3), state(2)], &[state(1)]] {
        had(states).finds(&[Kind::Output]);
    }
}
