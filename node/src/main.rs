//! The `rookery` binary: it sets up the allocator, and runs the command line of `rookery-cli`.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Configures the allocator to return memory to the OS sooner, unless the operator has set its environment variables. By default it does so
/// only after 4 s, and only in whole huge pages, which a node does not use.
fn give_memory_back_early() {
    for (variable, option) in [
        ("MIMALLOC_ALLOW_THP", mimalloc::sys::mi_option_allow_thp),
        ("MIMALLOC_ARENA_PURGE_MULT", mimalloc::sys::mi_option_arena_purge_mult),
    ] {
        if std::env::var_os(variable).is_none() {
            mimalloc::option_set(option, 1);
        }
    }
}

fn main() -> ExitCode {
    give_memory_back_early();
    // Only this crate is compiled with `crt-static`, so no library can tell.
    if cfg!(target_feature = "crt-static") {
        rookery_platform::linux::use_built_in_name_services();
    }
    rookery_platform::process::run_main(rookery_cli::main)
}
