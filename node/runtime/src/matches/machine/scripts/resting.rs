//! Tests that a match that puts patches of its synced tables behaves like a twin that puts whole tables, as on a node of 0.3.0. Both must
//! produce the same state updates, outputs and warnings.

use crate::matches::event::Amendment;

use super::{BUDGET, ENGINE, Event, Module, Saved, Stage, engine, module, project, started_with};

const SCRIPT: &str = include_str!("resting.js");
const TICKS: u64 = 500;

fn allow(stage: &mut Stage, takes_short_forms: bool) {
    stage.apply(Event::Amend(Box::new(Amendment {
        takes_short_forms: Some(takes_short_forms),
        ..Amendment::default()
    })));
}

/// Plays one tick with its input, and returns the result of the input.
fn play(stage: &mut Stage, module: &Module, tick: u64) -> String {
    stage.now_ms += 100;
    if tick.is_multiple_of(41) {
        stage.game.renew_base();
    }
    // The rare orders come later, since they make rows that cannot be saved.
    if tick == 100 {
        let (by, state) = ("0.1.0".into(), stage.save().unwrap());
        let upgraded = stage
            .game
            .upgrade(stage.now_ms, module, Saved { by, state }, &mut stage.last);
        assert!(upgraded.is_ok());
    }
    let order = match tick % 10 {
        _ if tick.is_multiple_of(83) => "fail",
        1 if tick > 100 => "rare",
        2 => "look",
        _ => "write",
    };
    let data = format!("{order:?}").into();
    stage.apply(Event::LaggedMessage {
        seat: 1,
        n: 0,
        lag_ms: 250,
        data,
    });
    let result = stage.result();
    assert_eq!(stage.last.failure.is_some(), order == "fail", "{result}");
    assert!(stage.apply(Event::Tick { elapsed_ms: 100 }).failure.is_none());
    result
}

fn compare(module: &Module) {
    for seed in 0..std::env::var("ROOKERY_SEEDS").map_or(2, |seeds| seeds.parse().unwrap()) {
        let [mut patched, mut whole] = [(); 2].map(|()| started_with(module, seed, 500_000));
        let mut patches = 0;
        for tick in 1..=TICKS {
            allow(&mut patched, !tick.is_multiple_of(67));
            allow(&mut whole, false);
            let place = format!("seed {seed}, tick {tick}");
            assert_eq!(
                play(&mut patched, module, tick),
                play(&mut whole, module, tick),
                "{place}"
            );
            assert!(patched.last.step == whole.last.step, "{place}");
            assert_eq!(patched.last.log, whole.last.log, "{place}");
            patches += u64::from(patched.last.put != whole.last.put);
        }
        assert!(patches > TICKS * 3 / 4, "{patches}");
        assert!(patched.replayed(module).part().state() == whole.game.part().state());
    }
}

#[test]
fn patches_of_compiled_code_make_the_steps_of_whole_tables() {
    compare(&module(SCRIPT));
}

#[test]
fn patches_of_interpreted_code_make_the_steps_of_whole_tables() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("match.js"), SCRIPT).unwrap();
    let bundle = project(dir.path()).match_logic("match.js").unwrap();
    let component = engine().preinit(ENGINE, &bundle, BUDGET, |_| ()).unwrap();
    compare(&engine().compile(&component).unwrap());
}
