//! Repeats a request after temporary failures.

use std::time::Duration;

use crate::operator::OpsError;

/// The pauses between retries, in seconds. Together they outlast a node's restart or a database failover.
const PAUSES_S: [u64; 7] = [1, 1, 2, 4, 8, 15, 30];

pub fn retried<T>(mut request: impl FnMut() -> Result<T, OpsError>) -> Result<T, OpsError> {
    for pause_s in PAUSES_S {
        match request() {
            Err(ref error @ OpsError::Unreachable { ref url, .. }) if error.is_temporary() => {
                eprintln!("no answer from {url}; trying again in {pause_s} s");
            }
            Err(error) if error.is_temporary() => eprintln!("{error}; trying again in {pause_s} s"),
            answer => return answer,
        }
        std::thread::sleep(Duration::from_secs(pause_s));
    }
    request()
}
