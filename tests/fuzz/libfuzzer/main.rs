//! Runs the target that `FUZZ_TARGET` names under libFuzzer, and adds two things that libFuzzer has only with a sanitizer.
//!
//! It bounds the memory of each input. And it writes each input to the file `FUZZ_INPUT` first, since a stack overflow ends the process
//! before libFuzzer can. With `FUZZ_SEEDS` it only writes the seeds of all targets into that folder, and prints their names and lengths.
#![no_main]

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::LazyLock;
use std::{env, io, process};

use peak_alloc::PeakAlloc;
use rookery_fuzz::{Target, targets};

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

static TARGET: LazyLock<Target> = LazyLock::new(|| {
    let name = env::var("FUZZ_TARGET").expect("scripts/fuzz names a target");
    let found = targets().into_iter().find(|target| target.name == name);
    found.expect("scripts/fuzz checks the name")
});

static INPUT: LazyLock<Option<File>> =
    LazyLock::new(|| env::var_os("FUZZ_INPUT").map(|path| File::create(path).expect("scripts/fuzz made the folder")));

libfuzzer_sys::fuzz_target!(
    init: if let Some(folder) = env::var_os("FUZZ_SEEDS") {
        write_seeds(folder.as_ref()).expect("scripts/fuzz made the folder");
        process::exit(0);
    },
    |input: &[u8]| run(&TARGET, input)
);

fn run(target: &Target, input: &[u8]) {
    if let Some(file) = &*INPUT {
        let written = file.write_all_at(input, 0).and(file.set_len(input.len() as u64));
        written.expect("the disk has room for one input");
    }
    let before = ALLOCATOR.current_usage();
    ALLOCATOR.reset_peak_usage();
    (target.run)(input);
    let took = ALLOCATOR.peak_usage().saturating_sub(before);
    let allowed = target.bounds.memory_per_byte * input.len() + target.bounds.memory_fixed;
    assert!(took <= allowed, "took {took} bytes of memory, {allowed} are allowed");
}

fn write_seeds(folder: &Path) -> io::Result<()> {
    for target in targets() {
        let folder = folder.join(target.name);
        fs::create_dir_all(&folder)?;
        for (number, seed) in (target.seeds)().iter().enumerate() {
            fs::write(folder.join(format!("seed-{number}")), seed)?;
        }
        println!("{} {}", target.name, target.bounds.len_max);
    }
    Ok(())
}
