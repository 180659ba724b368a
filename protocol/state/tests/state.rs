//! Tests of synced state through the crate's public interface.

mod state {
    pub(crate) mod faults;
    mod fit;
    pub(crate) mod golden;
    pub(crate) mod inputs;
    pub(crate) mod past;
    pub(crate) mod patches;
    pub(crate) mod schemas;
    pub(crate) mod simulation;
    mod watching;
    pub(crate) mod world;
}
