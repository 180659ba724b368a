//! Tests the client's public API against a scripted server on loopback.

mod client {
    mod accounts;
    mod backend;
    mod keeping;
    mod linking;
    mod lobby;
    mod loopback;
    mod overlap;
    mod playing;
    mod seats;
    mod tls;
}
