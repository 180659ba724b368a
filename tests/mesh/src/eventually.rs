//! Helpers that poll until a condition holds, so that tests need no fixed sleeps.

use std::time::Duration;

use tokio::time::Instant;

/// The default timeout of tests' waits. It is generous even for what takes milliseconds, because test machines are busy.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// The interval at which a waiting test polls its condition.
pub const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Waits until the condition holds.
///
/// # Panics
/// When it does not within [`PATIENCE`].
pub async fn eventually(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    until(what, async || condition().await.then_some(())).await;
}

/// Waits until there is a value, and returns it.
///
/// # Panics
/// When there is none within [`PATIENCE`].
pub async fn until<T>(what: &str, look: impl AsyncFnMut() -> Option<T>) -> T {
    until_within(PATIENCE, what, look).await
}

/// Waits until `look` returns a value, like [`until`], but with a deadline that is itself under test.
///
/// # Panics
/// When there is no value in time.
pub async fn until_within<T>(within: Duration, what: &str, mut look: impl AsyncFnMut() -> Option<T>) -> T {
    let since = Instant::now();
    loop {
        if let Some(value) = look().await {
            return value;
        }
        assert!(
            since.elapsed() < within,
            "within {within:?} it did not come true that {what}"
        );
        tokio::time::sleep(LOOK_EVERY).await;
    }
}
