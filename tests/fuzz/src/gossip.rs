//! Fuzz targets for what other nodes send to the mesh. Their code is in `gossip/src/fuzzing.rs`, since it needs that crate's private items.

use rookery_gossip::fuzzing;

/// Fuzzes the decoders of mesh messages. The input's first byte selects the format: 0 for a broadcast, anything else for frames.
pub(super) fn frames(input: &[u8]) {
    match input.split_first() {
        Some((0, rest)) => fuzzing::broadcast(rest),
        Some((_, rest)) => fuzzing::frames(rest),
        None => {}
    }
}

pub(super) fn frames_seeds() -> Vec<Vec<u8>> {
    tagged(fuzzing::broadcast_seeds(), fuzzing::frames_seeds())
}

pub(super) fn certificate(input: &[u8]) {
    match input.split_first() {
        Some((0, rest)) => fuzzing::probe_for(rest),
        Some((2, rest)) => fuzzing::hello(rest),
        Some((_, rest)) => fuzzing::certificate(rest),
        None => {}
    }
}

pub(super) fn certificate_seeds() -> Vec<Vec<u8>> {
    let hellos = fuzzing::hello_seeds()
        .into_iter()
        .map(|seed| [&[2][..], &seed].concat());
    let mut seeds = tagged(fuzzing::probe_for_seeds(), fuzzing::certificate_seeds());
    seeds.extend(hellos);
    seeds
}

fn tagged(zero: Vec<Vec<u8>>, one: Vec<Vec<u8>>) -> Vec<Vec<u8>> {
    let tag = |tag: u8| move |seed: Vec<u8>| [&[tag][..], &seed].concat();
    zero.into_iter()
        .map(tag(0))
        .chain(one.into_iter().map(tag(1)))
        .collect()
}
