//! A minimal executor for the future of one backend function. It does no IO: the caller takes the requests out and feeds the answers in.
//! Each answer polls the whole future, so no wakers are needed.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::Future;
use std::marker::PhantomData;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{self, Poll, Waker};

use serde::de::DeserializeOwned;

use super::answers::{Failed, decode};
use super::requests::Way;
use crate::types::{Entry, Failure};

type Outcome = Result<Vec<Entry>, Failure>;

/// The future of a running backend function. It resolves to the JSON of the final request, `return` or `refuse`.
pub(crate) type Task = Pin<Box<dyn Future<Output = String>>>;

#[derive(Default)]
struct Exchange {
    asked: u32,
    answered: u32,
    unsent: Vec<(u32, String)>,
    answers: BTreeMap<u32, Outcome>,
}

/// The [`Way`] in which a function gets answers: each request returns a [`Pending`] future.
#[derive(Clone, Default)]
pub struct Awaited(Rc<RefCell<Exchange>>);

impl Awaited {
    fn send(&self, json: String) -> u32 {
        let mut exchange = self.0.borrow_mut();
        let request = exchange.asked;
        exchange.asked += 1;
        exchange.unsent.push((request, json));
        request
    }
}

impl Way for Awaited {
    type Answer<T> = Pending<T>;

    fn ask<T: DeserializeOwned>(self, json: String) -> Pending<T> {
        Pending {
            request: self.send(json),
            way: self,
            answer: PhantomData,
        }
    }
}

/// A future for the answer to a function's request. All requests made before an `await` run concurrently.
#[must_use = "the request's answer is lost unless it is awaited"]
pub struct Pending<T> {
    way: Awaited,
    request: u32,
    answer: PhantomData<fn() -> T>,
}

impl<T: DeserializeOwned> Future for Pending<T> {
    type Output = Result<T, Failed>;

    fn poll(self: Pin<&mut Self>, _: &mut task::Context<'_>) -> Poll<Self::Output> {
        let outcome = self.way.0.borrow_mut().answers.remove(&self.request);
        outcome.map_or(Poll::Pending, |outcome| Poll::Ready(decode(outcome)))
    }
}

/// A call of a backend function that is in progress.
pub(crate) struct Running {
    way: Awaited,
    task: Option<Task>,
}

impl Running {
    pub(crate) fn new(way: Awaited, task: Task) -> Self {
        Self { way, task: Some(task) }
    }

    /// Runs the function until it waits or ends, and returns the new requests that it made.
    pub(crate) fn poll(&mut self) -> Vec<(u32, String)> {
        if let Some(task) = &mut self.task {
            match task.as_mut().poll(&mut task::Context::from_waker(Waker::noop())) {
                Poll::Ready(last) => {
                    self.task = None;
                    self.way.send(last);
                }
                Poll::Pending => {
                    let exchange = self.way.0.borrow();
                    assert!(
                        exchange.asked > exchange.answered,
                        "the function awaits something that is no request to the node"
                    );
                }
            }
        }
        std::mem::take(&mut self.way.0.borrow_mut().unsent)
    }

    pub(crate) fn answer(&mut self, request: u32, outcome: Outcome) {
        let mut exchange = self.way.0.borrow_mut();
        exchange.answered += 1;
        exchange.answers.insert(request, outcome);
    }
}
