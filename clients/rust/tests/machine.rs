//! Tests the session's state machine without a network: how it reacts to each server message, and the invariants that must always hold.

mod machine {
    mod conversation;
    mod functions;
    mod golden;
    mod lookout;
    mod model_server;
    mod overlap;
    mod places;
    mod session;
    mod simulation;
    mod synced;
    mod synced_node;
    mod transcripts;
}
