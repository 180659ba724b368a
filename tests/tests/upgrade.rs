//! Released means released: what the released version wrote, said and took is read, said and taken by this one, and nodes of both are
//! one cluster. `scripts/test upgrade` builds that version and says where it is; without it these tests say so and ask nothing.

mod upgrade {
    mod both;
    mod commands;
    mod comparison;
    mod configuration;
    mod conversation;
    mod databases;
    mod frames;
    mod metrics;
    mod recordings;
    mod released;
    mod scripts;
    mod secrets;
}
