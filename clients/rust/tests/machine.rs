//! The session's machine without any network: what it does about everything that a server says, and what holds whatever happens.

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
