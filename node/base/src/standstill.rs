//! Measures time during which this process did not run, because it was stopped or its machine was paused. Such time must not count as time
//! spent waiting for a remote party.

use std::time::Duration;

use tokio::time::Instant;

const LOOK_EVERY: Duration = Duration::from_millis(250);

/// A periodic check that is later than this means that the process was suspended. A busy machine would not explain it.
const LATE: Duration = Duration::from_secs(1);

/// Awaits `work`. Also returns for how long the process was suspended meanwhile.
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
