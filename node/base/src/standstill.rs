//! Time in which this process did not run: it was stopped, or its machine was paused. That was no time spent waiting for somebody else.

use std::time::Duration;

use tokio::time::Instant;

const LOOK_EVERY: Duration = Duration::from_millis(250);

/// A look that comes so much too late is not explained by a busy machine.
const LATE: Duration = Duration::from_secs(1);

/// Does the work. Also returns for how long the process stood still meanwhile.
pub async fn during<T>(work: impl Future<Output = T>) -> (T, Duration) {
    let (mut work, mut stood_still) = (std::pin::pin!(work), Duration::ZERO);
    loop {
        let looked = Instant::now();
        let done = tokio::time::timeout(LOOK_EVERY, &mut work).await;
        if looked.elapsed() > LOOK_EVERY + LATE {
            stood_still += looked.elapsed();
        }
        if let Ok(result) = done {
            return (result, stood_still);
        }
    }
}
