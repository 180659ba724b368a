//! Released means released: what the released version wrote, said and took is read, said and taken by this one, and nodes of both are
//! one cluster. `scripts/test upgrade` builds that version and says where it is; without it these tests say so and ask nothing.
//!
//! What each release stored is kept in `tests/kept/format-<n>`, and the tests of those files need no other binary.

mod upgrade {
    mod at_size;
    mod both;
    mod commands;
    mod comparison;
    mod configuration;
    mod conversation;
    mod databases;
    mod directory;
    mod features;
    mod frames;
    mod guarded;
    mod kept;
    mod killed;
    mod launch;
    mod metrics;
    mod outdated;
    mod passwords;
    mod patches;
    mod recordings;
    mod released;
    mod rolling;
    mod scripts;
    mod secrets;
    mod sign_ins;
}
