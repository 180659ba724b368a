//! Fuzzes the decoders of what authors upload (components) and of what other nodes send (snapshots of a guest's memory).

use std::sync::OnceLock;

use crate::examples;
use crate::wasm::module::{check_imports, is_broken_by_accessor};
use crate::wasm::{Engine, EngineConfig, Image};

/// The maximum length of a fuzzed component. Longer inputs waste time: the longer examples have nothing that the shorter ones lack.
pub const MODULE_LEN_MAX: usize = 64 << 10;

/// One in this many inputs is compiled and played. The others stop after the checks that come before compiling.
const PLAYED_OF: u128 = 16;

/// Fuzzes the decoder of a guest's memory snapshot. A snapshot that is encoded again must decode to an equal one.
pub fn guest_image(input: &[u8]) {
    drop(Image::decode(input));
    let Ok(image) = Image::decode_without_hash(input) else {
        return;
    };
    let again = Image::decode(&image.encode()).expect("it was just written");
    assert_eq!((again.hash(), &again), (image.hash(), &image));
    assert!(image.bytes() <= 64 * input.len());
}

/// The seed inputs for `guest_image`: a memory snapshot with its hash at the end, and one without.
pub fn guest_image_seeds() -> Vec<Vec<u8>> {
    let sealed = Image::sample().encode();
    let unsealed = sealed[..sealed.len() - 32].to_vec();
    vec![sealed, unsealed]
}

/// Checks a component as `rookery module check` does. Compiling is slow, so only a sample is compiled. The sample is
/// chosen by a hash of the input, so that every finding can be reproduced.
pub fn module(input: &[u8]) {
    drop(check_imports(input));
    assert!(!is_broken_by_accessor(input), "a valid component is not valid any more");
    if xxhash_rust::xxh3::xxh3_128(input).is_multiple_of(PLAYED_OF) {
        drop(engine().check(input).to_string());
    }
}

/// The seed inputs for `module`: the smaller examples, a component with a forbidden import, and a core module.
pub fn module_seeds() -> Vec<Vec<u8>> {
    let components = examples::BUNDLED.iter().map(|(_, component)| component.to_vec());
    let mut seeds: Vec<_> = components
        .filter(|component| component.len() <= MODULE_LEN_MAX)
        .collect();
    seeds.push(b"\0asm\x0d\0\x01\0\x07\x05\x01\x41\x02\0\0\x0a\x0e\x01\0\x09wasi:io/x\x05\0".to_vec());
    seeds.push(b"\0asm\x01\0\0\0".to_vec());
    seeds
}

fn engine() -> &'static Engine {
    static ENGINE: OnceLock<Engine> = OnceLock::new();
    ENGINE.get_or_init(|| Engine::new(EngineConfig::default()).expect("the fuzzer's machine runs WebAssembly"))
}
