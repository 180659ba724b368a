//! Unifies the Cargo features of dependencies for the tests of all crates, and tells tests whether to run at full size.
//!
//! This crate depends on everything that any crate of the workspace depends on, and is a dev-dependency of them all. Cargo chooses the
//! features of a dependency by the packages that a command names. Without this crate, testing one crate chooses other features than
//! testing all, and compiles Cranelift and some eighty other crates again. `cargo install` and the packages build `rookery` alone, so
//! features for tests, such as tokio's `test-util`, are not shipped.

/// Whether tests run at their full size: `ROOKERY_SCALE=full`, which `scripts/test all` sets.
pub fn full_scale() -> bool {
    std::env::var("ROOKERY_SCALE").is_ok_and(|scale| scale == "full")
}

/// Returns `full` when tests run at their full size, and otherwise `short`. Tests use it for their numbers of seeds, rounds or players.
pub fn scaled<T>(short: T, full: T) -> T {
    if full_scale() { full } else { short }
}
