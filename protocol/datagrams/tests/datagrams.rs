//! Tests of the sequencer through the crate's public interface.

mod datagrams {
    mod faults;
    mod order;
    mod timing;
    mod transcript;
}
