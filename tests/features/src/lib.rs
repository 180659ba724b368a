//! Has no code. It depends on everything that any crate of the workspace depends on, and is a dev-dependency of them all.
//!
//! Cargo chooses the features of a dependency by the packages that a command names. Without this crate, testing one crate chooses other
//! features than testing all, and compiles Cranelift and some eighty other crates again. A release has no dev-dependencies, so
//! features for tests, such as tokio's `test-util`, are not shipped.
