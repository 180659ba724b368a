//! Runs the future of one function. It talks to nobody: its driver takes the requests out and puts the answers in, and each answer
//! polls the whole future, so it needs no wakers.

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

/// The future of a function, which ends with its last request: `return` or `refuse`.
pub(crate) type Task = Pin<Box<dyn Future<Output = String>>>;

#[derive(Default)]
struct Exchange {
    asked: u32,
    answered: u32,
    unsent: Vec<(u32, String)>,
    answers: BTreeMap<u32, Outcome>,
}

/// The [`Way`] of a function: a request returns a [`Pending`] answer.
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

/// The future answer to a request of a function. All requests that were made before an `await` are under way together.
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

/// A function that has been called.
pub(crate) struct Running {
    way: Awaited,
    task: Option<Task>,
}

impl Running {
    pub(crate) fn new(way: Awaited, task: Task) -> Self {
        Self { way, task: Some(task) }
    }

    /// Runs the function as far as it gets, and returns the requests that it made.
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
