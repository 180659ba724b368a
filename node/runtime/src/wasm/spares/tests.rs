use rookery_protocol::MatchId;
use rookery_test_guest::Guest;

use super::*;
use crate::matches::part::{HostPart, StartRecord};
use crate::wasm::instance::Instance;
use crate::wasm::{Engine, EngineConfig, Module};

/// A guest function body that overwrites the module's string constants and a page of zeros, and changes a global.
const SCRIBBLE: &str =
    "(memory.fill (i32.const 1000) (i32.const 7) (i32.const 9000)) (global.set $secret (i64.const 7))";

fn engine() -> Engine {
    Engine::new(EngineConfig::default()).unwrap()
}

fn guest(tick: &str) -> Guest {
    Guest::new("spare")
        .with("(global $secret (mut i64) (i64.const 1))")
        .on("tick", tick)
}

fn part(module: &Module, id: u128) -> HostPart {
    HostPart::new(StartRecord::of_manifest(
        MatchId::from_u128(id),
        module.manifest(),
        module.digest(),
        id as u64,
        0,
    ))
}

fn tick_and_retire(mut instance: Instance) {
    let _ = instance.call(|guest, store| guest.call_tick(store, 1));
    instance.retire(Use::Match);
}

/// Compiles `guest`, runs one tick in an instance, and retires that instance. Returns the module.
fn played(engine: &Engine, guest: &Guest) -> Module {
    let module = engine.compile(&guest.component()).unwrap();
    tick_and_retire(module.instantiate(part(&module, 1)).unwrap());
    module
}

fn count(engine: &Engine) -> usize {
    engine.spares(Use::Match).lock().len()
}

#[test]
fn the_next_match_finds_nothing_of_the_last_one() {
    let engine = engine();
    let module = played(&engine, &guest(SCRIBBLE));
    for id in 2..5 {
        assert_eq!(count(&engine), 1);
        let mut reused = module.instantiate(part(&module, id)).unwrap();
        assert_eq!(count(&engine), 0);
        let mut new = module.instantiate(part(&module, id)).unwrap();
        assert_eq!(reused.image(None).unwrap().hash(), new.image(None).unwrap().hash());
        assert_eq!(reused.state().part, new.state().part);
        assert_eq!(reused.state().guard.memory_bytes(), new.state().guard.memory_bytes());
        tick_and_retire(reused);
    }
}

#[test]
fn what_cannot_be_made_fresh_or_holds_much_memory_is_not_kept() {
    let engine = engine();
    for (why, guest) in [
        ("grown", guest("(drop (memory.grow (i32.const 1)))")),
        ("trapped", guest("unreachable")),
        (
            "large",
            guest("(memory.fill (i32.const 0) (i32.const 0) (i32.const 200000))"),
        ),
        ("without images", guest(SCRIBBLE).declining_images()),
    ] {
        let _module = played(&engine, &guest);
        assert_eq!(count(&engine), 0, "{why}");
    }
}

#[test]
fn a_spare_is_for_its_own_module_and_limits_and_goes_with_the_module() {
    let engine = engine();
    let (module, other) = (played(&engine, &guest(SCRIBBLE)), played(&engine, &guest("")));
    let mut small = part(&module, 2);
    small.start.limits.memory_bytes = 64 << 10;
    assert!(module.instantiate(small).is_err());
    assert_eq!(count(&engine), 2);
    drop(other);
    assert_eq!(count(&engine), 1);
}

#[test]
fn the_oldest_make_room() {
    let spares = Spares::new(Use::Match);
    (0..SPARES_MAX + 2).for_each(|number| spares.keep(number));
    assert!(std::iter::from_fn(|| spares.take(|_| true)).eq((2..SPARES_MAX + 2).rev()));
}
