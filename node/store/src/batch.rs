//! Group commit: frequent writes wait in one bounded queue, and one task writes all that are waiting in one transaction.
//!
//! If a write is refused (a name is taken, a version has changed), only its caller gets an error: the statements skip such rows and report
//! them. If a statement fails as a whole, the writes of the group are retried one by one. Writes are sorted by key, so that the groups
//! of two nodes never deadlock, and no two writes of a group have the same key. A write whose caller has given up is dropped.
//!
//! The effects of matches do not come through here: their owner groups them, and one that is stuck must not hold this queue up.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use rookery_protocol::{MatchId, PlayerId, TicketId};
use tokio::sync::{broadcast, mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::chat::{Line, WrittenLine};
use super::commits::{self, CommitAnswer, CommitWrite, News};
use super::effects::Fenced;
use super::matches::{Cas, CreateMatchError, Created, Finish, NewMatch, SetRunning};
use super::players::{AccountOutcome, CredentialKind, NewAccount};
use super::sql::{Database, Transaction};
use super::tickets::{NewTickets, QueueOutcome};
use super::values::{ValueKey, ValueWrite, WriteOutcome};
use super::{Observe, Store, StoreError, chat, deadline, matches, players, tickets, timed, transact, values};

/// The most queued writes. At 4,000 writes a second this is one second's worth; more would only be answered too late.
const QUEUE_LEN_MAX: usize = 4_096;

/// The most writes in one transaction.
const GROUP_LEN_MAX: usize = 256;

/// If a group takes longer than this, the next one is half as large, because other processes wait for the SQLite file meanwhile.
const GROUP_BUSY_MAX: Duration = Duration::from_millis(20);

/// But no smaller than this. A group may also be slow because it waited for the file or for a processor, or because the database is far
/// away. Smaller groups would then wait more often for the same writes, and the queue would never empty.
const GROUP_LEN_MIN: usize = 64;

/// How often a group is retried after a conflict with another node's transaction.
const COLLISIONS_MAX: u32 = 2;

/// The channel to the caller that waits for the result.
pub(super) type Reply<R> = oneshot::Sender<Result<R, StoreError>>;

/// One write and its caller.
pub(super) enum Write {
    Create(Box<NewMatch>, Reply<Result<Created, CreateMatchError>>),
    SetRunning(SetRunning, Reply<Cas>),
    Finish(Box<Finish>, Reply<Cas>),
    Account(Box<NewAccount>, Reply<AccountOutcome>),
    Value(Box<ValueWrite>, Reply<WriteOutcome>),
    Line(Box<Line>, Reply<Result<WrittenLine, Fenced>>),
    Tickets(Box<NewTickets>, Reply<QueueOutcome>),
    /// These have a queue of their own, so a group has no other writes beside them.
    Commits(Box<CommitWrite>, Reply<CommitAnswer>),
}

/// What a write is about. Two writes with the same key are never in one group.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Match(MatchId),
    Credential(CredentialKind, String),
    Player(PlayerId),
    Value(ValueKey),
    /// Lines of one channel may share a group, and so may commits. They keep their order of arrival.
    Unkeyed {
        arrival: u64,
    },
    Ticket(Option<TicketId>),
}

impl Write {
    fn key(&self, arrival: u64) -> Key {
        match self {
            Self::Create(new, _) => Key::Match(new.id),
            Self::SetRunning(start, _) => Key::Match(start.id),
            Self::Finish(finish, _) => Key::Match(finish.id),
            Self::Account(new, _) => match &new.credential {
                Some(credential) => Key::Credential(credential.kind, credential.key.clone()),
                None => Key::Player(new.player),
            },
            Self::Value(write, _) => Key::Value(write.key.clone()),
            Self::Line(..) => Key::Unkeyed { arrival },
            Self::Commits(write, _) => write
                .end
                .as_ref()
                .map_or(Key::Unkeyed { arrival }, |end| Key::Match(end.id)),
            Self::Tickets(new, _) => Key::Ticket(new.players.first().map(|first| first.id)),
        }
    }

    fn is_given_up(&self) -> bool {
        match self {
            Self::Create(_, reply) => reply.is_closed(),
            Self::SetRunning(_, reply) | Self::Finish(_, reply) => reply.is_closed(),
            Self::Account(_, reply) => reply.is_closed(),
            Self::Value(_, reply) => reply.is_closed(),
            Self::Line(_, reply) => reply.is_closed(),
            Self::Tickets(_, reply) => reply.is_closed(),
            Self::Commits(_, reply) => reply.is_closed(),
        }
    }
}

/// The sending side of the queue.
pub(super) struct Queue {
    writes: mpsc::Sender<Write>,
}

impl Store {
    /// Queues a write and waits for its result.
    pub(super) async fn submit<R>(
        &self,
        operation: &'static str,
        write: impl FnOnce(Reply<R>) -> Write,
    ) -> Result<R, StoreError> {
        let (reply, answer) = oneshot::channel();
        let (write, refused_total) = (write(reply), &self.inner.refused_total);
        let is_commit = matches!(write, Write::Commits(..));
        let queue = if is_commit {
            &self.inner.commits
        } else {
            &self.inner.batch
        };
        self.timed(operation, self.deadline(), async move {
            queue.writes.try_send(write).map_err(|error| match error {
                mpsc::error::TrySendError::Full(_) => {
                    refused_total.fetch_add(1, Ordering::Relaxed);
                    StoreError::Busy
                }
                mpsc::error::TrySendError::Closed(_) => StoreError::closed(),
            })?;
            answer.await.map_err(|_| StoreError::closed())?
        })
        .await
    }
}

/// Starts the task. When the store closes, it writes what is queued and ends.
pub(super) fn start(
    database: Arc<Database>,
    observe: Option<Observe>,
    listeners: broadcast::Sender<Arc<News>>,
    closing: CancellationToken,
    tasks: &TaskTracker,
) -> Queue {
    let (writes, waiting) = mpsc::channel(QUEUE_LEN_MAX);
    tasks.spawn(run(database, observe, listeners, closing, waiting));
    Queue { writes }
}

async fn run(
    database: Arc<Database>,
    observe: Option<Observe>,
    listeners: broadcast::Sender<Arc<News>>,
    closing: CancellationToken,
    mut waiting: mpsc::Receiver<Write>,
) {
    let mut held_back = VecDeque::new();
    let mut len_max = GROUP_LEN_MAX;
    loop {
        if held_back.is_empty() {
            let first = tokio::select! {
                biased;
                first = waiting.recv() => first,
                () = closing.cancelled(), if !waiting.is_closed() => {
                    waiting.close();
                    continue;
                }
            };
            match first {
                Some(first) => held_back.push_back(first),
                None => return,
            }
        }
        let group = gather(&mut held_back, &mut waiting, len_max);
        if group.is_empty() {
            continue;
        }
        let began = Instant::now();
        commit(&database, observe.as_ref(), &listeners, Group::of(group)).await;
        len_max = if began.elapsed() > GROUP_BUSY_MAX {
            (len_max / 2).max(GROUP_LEN_MIN)
        } else {
            (len_max * 2).min(GROUP_LEN_MAX)
        };
    }
}

/// Takes up to `len_max` waiting writes. Those with a key that is already in the group stay in `held_back` for a later
/// group, in their order of arrival.
fn gather(held_back: &mut VecDeque<Write>, waiting: &mut mpsc::Receiver<Write>, len_max: usize) -> Vec<Write> {
    let mut taken = BTreeSet::new();
    let mut group = Vec::new();
    let mut later = VecDeque::new();
    let mut arrival = 0;
    while group.len() < len_max && later.len() < len_max {
        let Some(write) = held_back.pop_front().or_else(|| waiting.try_recv().ok()) else {
            break;
        };
        if write.is_given_up() {
            continue;
        }
        let key = write.key(arrival);
        arrival += 1;
        if taken.contains(&key) {
            later.push_back(write);
        } else {
            taken.insert(key.clone());
            group.push((key, write));
        }
    }
    // Writes that were held back and not reached come after those that were held back just now.
    later.append(held_back);
    *held_back = later;
    group.sort_by(|(a, _), (b, _)| a.cmp(b));
    group.into_iter().map(|(_, write)| write).collect()
}

/// Writes of one kind and their callers, in the same order.
struct Pending<T, R> {
    writes: Vec<T>,
    replies: Vec<Reply<R>>,
}

impl<T, R> Pending<T, R> {
    fn new() -> Self {
        Self {
            writes: Vec::new(),
            replies: Vec::new(),
        }
    }

    fn push(&mut self, write: T, reply: Reply<R>) {
        self.writes.push(write);
        self.replies.push(reply);
    }

    /// Sends each caller its result. Callers that gave up meanwhile are ignored.
    fn answer(self, answers: Vec<R>) {
        for (reply, answer) in self.replies.into_iter().zip(answers) {
            let _ = reply.send(Ok(answer));
        }
    }

    fn fail(self, error: &StoreError) {
        for reply in self.replies {
            let _ = reply.send(Err(error.clone()));
        }
    }

    fn into_pairs(self) -> impl Iterator<Item = (T, Reply<R>)> {
        self.writes.into_iter().zip(self.replies)
    }
}

/// The writes of one transaction.
struct Group {
    creates: Pending<Box<NewMatch>, Result<Created, CreateMatchError>>,
    starts: Pending<SetRunning, Cas>,
    ends: Pending<Box<Finish>, Cas>,
    accounts: Pending<Box<NewAccount>, AccountOutcome>,
    values: Pending<Box<ValueWrite>, WriteOutcome>,
    lines: Pending<Box<Line>, Result<WrittenLine, Fenced>>,
    tickets: Pending<Box<NewTickets>, QueueOutcome>,
    commits: Pending<Box<CommitWrite>, CommitAnswer>,
}

/// The results of a group, in its order.
struct Answers {
    creates: Vec<Result<Created, CreateMatchError>>,
    starts: Vec<Cas>,
    ends: Vec<Cas>,
    accounts: Vec<AccountOutcome>,
    values: Vec<WriteOutcome>,
    lines: Vec<Result<WrittenLine, Fenced>>,
    tickets: Vec<QueueOutcome>,
    commits: Vec<CommitAnswer>,
    news: News,
}

impl Group {
    fn of(writes: impl IntoIterator<Item = Write>) -> Self {
        let mut group = Self {
            creates: Pending::new(),
            starts: Pending::new(),
            ends: Pending::new(),
            accounts: Pending::new(),
            values: Pending::new(),
            lines: Pending::new(),
            tickets: Pending::new(),
            commits: Pending::new(),
        };
        for write in writes {
            match write {
                Write::Create(new, reply) => group.creates.push(new, reply),
                Write::SetRunning(start, reply) => group.starts.push(start, reply),
                Write::Finish(finish, reply) => group.ends.push(finish, reply),
                Write::Account(new, reply) => group.accounts.push(new, reply),
                Write::Value(write, reply) => group.values.push(write, reply),
                Write::Line(line, reply) => group.lines.push(line, reply),
                Write::Tickets(new, reply) => group.tickets.push(new, reply),
                Write::Commits(write, reply) => group.commits.push(write, reply),
            }
        }
        group
    }

    fn len(&self) -> usize {
        self.creates.writes.len()
            + self.starts.writes.len()
            + self.ends.writes.len()
            + self.accounts.writes.len()
            + self.values.writes.len()
            + self.lines.writes.len()
            + self.tickets.writes.len()
            + self.commits.writes.len()
    }

    async fn apply(&self, transaction: &mut Transaction) -> Result<Answers, StoreError> {
        // Kinds without writes cost no statement.
        macro_rules! apply {
            ($kind:ident, $apply:path) => {
                if self.$kind.writes.is_empty() {
                    Vec::new()
                } else {
                    $apply(transaction, &self.$kind.writes).await?
                }
            };
        }
        let mut news = News::default();
        Ok(Answers {
            creates: apply!(creates, matches::insert),
            starts: apply!(starts, matches::set_running),
            ends: apply!(ends, matches::finish),
            accounts: apply!(accounts, players::open),
            values: apply!(values, values::write),
            lines: apply!(lines, chat::append_allowed),
            tickets: apply!(tickets, tickets::insert),
            commits: commits::write(transaction, &self.commits.writes, &mut news).await?,
            news,
        })
    }

    fn answer(self, answers: Answers, listeners: &broadcast::Sender<Arc<News>>) {
        self.creates.answer(answers.creates);
        self.starts.answer(answers.starts);
        self.ends.answer(answers.ends);
        self.accounts.answer(answers.accounts);
        self.values.answer(answers.values);
        self.lines.answer(answers.lines);
        self.tickets.answer(answers.tickets);
        self.commits.answer(answers.commits);
        answers.news.send(listeners);
    }

    fn fail(self, error: &StoreError) {
        self.creates.fail(error);
        self.starts.fail(error);
        self.ends.fail(error);
        self.accounts.fail(error);
        self.values.fail(error);
        self.lines.fail(error);
        self.tickets.fail(error);
        self.commits.fail(error);
    }

    fn into_singles(self) -> Vec<Group> {
        let creates = self.creates.into_pairs().map(|(new, reply)| Write::Create(new, reply));
        let starts = self
            .starts
            .into_pairs()
            .map(|(start, reply)| Write::SetRunning(start, reply));
        let ends = self
            .ends
            .into_pairs()
            .map(|(finish, reply)| Write::Finish(finish, reply));
        let accounts = self
            .accounts
            .into_pairs()
            .map(|(new, reply)| Write::Account(new, reply));
        let values = self
            .values
            .into_pairs()
            .map(|(write, reply)| Write::Value(write, reply));
        let lines = self.lines.into_pairs().map(|(line, reply)| Write::Line(line, reply));
        let tickets = self.tickets.into_pairs().map(|(new, reply)| Write::Tickets(new, reply));
        let commits = self
            .commits
            .into_pairs()
            .map(|(write, reply)| Write::Commits(write, reply));
        let writes = creates
            .chain(starts)
            .chain(ends)
            .chain(accounts)
            .chain(values)
            .chain(lines)
            .chain(tickets)
            .chain(commits);
        writes.map(|write| Group::of([write])).collect()
    }
}

async fn commit(
    database: &Database,
    observe: Option<&Observe>,
    listeners: &broadcast::Sender<Arc<News>>,
    group: Group,
) {
    match attempt(database, observe, &group).await {
        Ok(answers) => group.answer(answers, listeners),
        Err(error) if group.len() == 1 || error.is_unavailable() => group.fail(&error),
        Err(error) => {
            tracing::debug!(
                error = &error as &dyn std::error::Error,
                len = group.len(),
                "group failed, trying singly"
            );
            for single in group.into_singles() {
                match attempt(database, observe, &single).await {
                    Ok(answers) => single.answer(answers, listeners),
                    Err(error) => single.fail(&error),
                }
            }
        }
    }
}

async fn attempt(database: &Database, observe: Option<&Observe>, group: &Group) -> Result<Answers, StoreError> {
    let mut collisions = 0;
    loop {
        let work = transact(database, async |transaction| group.apply(transaction).await);
        match timed(observe, "batch", deadline(database), work).await {
            Err(StoreError::Collision { .. }) if collisions < COLLISIONS_MAX => collisions += 1,
            result => return result,
        }
    }
}
