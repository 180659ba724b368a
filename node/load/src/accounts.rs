//! Guest accounts for a run, created over HTTP before anything is measured. Several connections are used, because
//! the server groups writes that arrive together. Their threads have ended when the run begins.

use std::thread;
use std::time::Duration;

use anyhow::{Context, bail};
use serde::Deserialize;

use super::http::Http;
use super::swarm::Target;

/// The number of connections that create accounts.
const CONNECTIONS: usize = 32;

/// Creates `count` guests, distributed over the targets, and returns their access tokens.
pub(crate) fn guests(targets: &[Target], count: usize) -> anyhow::Result<Vec<String>> {
    let share = count.div_ceil(CONNECTIONS).max(1);
    thread::scope(|scope| {
        let threads: Vec<_> = (0..count)
            .step_by(share)
            .enumerate()
            .map(|(thread, first)| {
                let target = &targets[thread % targets.len()];
                scope.spawn(move || make(target, first..count.min(first + share)))
            })
            .collect();
        let mut tokens = Vec::with_capacity(count);
        for thread in threads {
            let made = thread
                .join()
                .map_err(|_| anyhow::anyhow!("a thread that makes accounts has panicked"))?;
            tokens.extend(made.context("cannot make guest accounts")?);
        }
        Ok(tokens)
    })
}

fn make(target: &Target, numbers: std::ops::Range<usize>) -> anyhow::Result<Vec<String>> {
    let http = Http::new(target);
    let mut tokens = Vec::with_capacity(numbers.len());
    for number in numbers {
        loop {
            let (status, answer) = http.post("/v1/auth/guest", &format!(r#"{{"name":"load {number}"}}"#))?;
            match status {
                200 => tokens.push(serde_json::from_slice::<Account>(&answer)?.access_token),
                // The default rate limit is meant for people. A long run waits here instead of failing.
                429 => {
                    let refusal: Refusal = serde_json::from_slice(&answer).unwrap_or_default();
                    thread::sleep(Duration::from_millis(refusal.details.retry_ms.unwrap_or(500).max(1)));
                    continue;
                }
                _ => bail!("the server answered {status}: {}", String::from_utf8_lossy(&answer)),
            }
            break;
        }
    }
    Ok(tokens)
}

#[derive(Debug, Deserialize)]
struct Account {
    access_token: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Refusal {
    details: super::wire::Details,
}
