//! Retries a database request until it is answered, for statements whose outcome must be known before anything else happens.

use rookery_base::backoff;
use rookery_store::StoreError;

/// Repeats a request while the database does not answer, with exponential backoff. `on_retry` is called for each failed attempt.
///
/// # Errors
/// Only errors that no retry would fix: the request itself or a row that it reads is at fault ([`StoreError::is_lasting`]).
pub async fn until_answered<T, F>(
    mut ask: impl FnMut() -> F,
    mut on_retry: impl FnMut(&StoreError),
) -> Result<T, StoreError>
where
    F: Future<Output = Result<T, StoreError>>,
{
    loop {
        if let Some(answer) = while_needed(|| true, &mut ask, &mut on_retry).await? {
            return Ok(answer);
        }
    }
}

/// Like [`until_answered`], but stops with `None` when the answer is no longer needed. `is_needed` is called before each attempt.
///
/// # Errors
/// As [`until_answered`].
pub async fn while_needed<T, F>(
    mut is_needed: impl FnMut() -> bool,
    mut ask: impl FnMut() -> F,
    mut on_retry: impl FnMut(&StoreError),
) -> Result<Option<T>, StoreError>
where
    F: Future<Output = Result<T, StoreError>>,
{
    let mut backoff = backoff::STORE;
    while is_needed() {
        match ask().await {
            Err(error) if !error.is_lasting() => {
                on_retry(&error);
                backoff.pause().await;
            }
            answered => return answered.map(Some),
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn away() -> StoreError {
        sqlx::Error::PoolTimedOut.into()
    }

    #[tokio::test(start_paused = true)]
    async fn an_outage_is_waited_for() {
        let (mut asked, mut waited) = (0, 0);
        let answer = until_answered(
            || {
                asked += 1;
                let answer = if asked < 4 { Err(away()) } else { Ok(asked) };
                std::future::ready(answer)
            },
            |_| waited += 1,
        );
        assert_eq!(answer.await.unwrap(), 4);
        assert_eq!(waited, 3);
    }

    #[tokio::test(start_paused = true)]
    async fn what_waiting_cannot_mend_comes_back_at_once() {
        let refused = || std::future::ready(Err::<(), _>(sqlx::Error::Decode("a row".into()).into()));
        let error = until_answered(refused, |_| panic!("nothing to wait for"))
            .await
            .unwrap_err();
        assert!(error.is_lasting());
    }

    #[tokio::test(start_paused = true)]
    async fn what_is_no_longer_needed_is_not_asked_again() {
        let (mut checked, mut asked) = (0, 0);
        let answer = while_needed(
            || {
                checked += 1;
                checked < 4
            },
            || {
                asked += 1;
                std::future::ready(Err::<(), _>(away()))
            },
            |_| {},
        );
        assert!(answer.await.unwrap().is_none());
        assert_eq!(asked, 3);
    }
}
