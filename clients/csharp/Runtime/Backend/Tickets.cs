// Tickets in queues: which of them somebody waits for, and what the server said of the others. A player has one ticket in a queue, so
// calls that ask for the same share it, and a call that asks for something else replaces it.

#nullable enable

using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    internal sealed class Tickets
    {
        private readonly RookeryClient client;
        private readonly Action<Json> unasked;
        private readonly List<Entry> entries = new List<Entry>();
        // By queue, the ticket of a session that has ended. Its `queue.leave` may be lost, or still on its way.
        private readonly Dictionary<string, string> old = new Dictionary<string, string>(StringComparer.Ordinal);
        // By queue, the last request. The server may answer a queue's requests in any order, so one is under way at a time.
        private readonly Dictionary<string, Task> turns = new Dictionary<string, Task>(StringComparer.Ordinal);

        /// <summary>
        /// Creates the tracker of matchmaking tickets. <paramref name="unasked"/> gets the pushes about tickets that no call is
        /// waiting for.
        /// </summary>
        public Tickets(RookeryClient client, Action<Json> unasked) => (this.client, this.unasked) = (client, unasked);

        public Task<Match> Wait(Json fields, Func<string, Task<Match>> join, CancellationToken cancellation)
        {
            if (cancellation.IsCancellationRequested) return Task.FromCanceled<Match>(cancellation);
            return client.Loop.Start<Match>(CancellationToken.None, pending =>
            {
                var caller = new Caller(join, pending, cancellation);
                client.WhenSignedIn(pending, () => Add(caller, fields));
                if (cancellation.CanBeCanceled) client.Loop.Watch(() => HasEnded(caller));
            });
        }

        public void Hear(Json push, bool isLate = false)
        {
            var (type, match) = (push["type"].AsString(), push["match"].AsString());
            var entry = entries.Find(other => other.Ticket == push["ticket"].AsString());
            if (entry is null)
            {
                // The answer with the ticket may be right behind.
                if (!isLate) client.Loop.Later(() => Hear(push, true));
                else unasked(push);
            }
            else if (type == "queue.expired")
            {
                entry.Ticket = "";
                End(entry, new RookeryException("queue.expired", "nobody fitted in time, or the party has changed or has another match"));
            }
            else if (match != entry.Match)
            {
                entry.Match = match;
                foreach (var caller in entry.Callers.ToArray()) Join(entry, caller, match);
            }
        }

        /// <summary>When the session ends, fails the calls still waiting for a match and returns the open tickets' ids.</summary>
        public List<string> Stop(Exception error)
        {
            var tickets = new List<string>();
            foreach (var entry in entries.ToArray())
            {
                if (entry.Ticket != "") tickets.Add(old[entry.Queue] = entry.Ticket);
                entry.Ticket = "";
                if (entry.Match == "") End(entry, error);
            }
            return tickets;
        }

        private Task Leave(string ticket) =>
            ticket == "" ? Task.CompletedTask : client.RequestAsync("queue.leave", new Json { ["ticket"] = ticket }, CancellationToken.None);

        private void Add(Caller caller, Json fields)
        {
            var before = entries.Find(other => other.Queue == fields["queue"].AsString() && other.Match == "");
            var entry = before is { } && before.Fields.Equals(fields) ? before : new Entry(fields);
            entry.Callers.Add(caller);
            if (entry == before) return;
            entries.Add(entry);
            if (before is { }) End(before, RookeryException.Overtaken());
            Enter(entry);
        }

        private bool HasEnded(Caller caller)
        {
            if (!caller.Cancellation.IsCancellationRequested) return caller.Result.IsDone;
            var entry = entries.Find(other => other.Callers.Contains(caller));
            // Once a match is formed the token belongs to the join, which may have got its seat already.
            if (entry is { Match: not "" }) return false;
            if (entry is { }) Forget(entry, caller);
            return caller.Result.HasEnded(caller.Cancellation);
        }

        private void Enter(Entry entry)
        {
            Take(entry.Queue, () => Leave(old.Remove(entry.Queue, out var ticket) ? ticket : ""));
            Take(entry.Queue, () =>
            {
                if (!entries.Contains(entry)) return Task.CompletedTask;
                var joined = client.RequestAsync("queue.join", entry.Fields, answer => entry.Ticket = answer["ticket"].AsString(), CancellationToken.None);
                joined.Then(error =>
                {
                    if (error is { }) End(entry, error);
                });
                return joined;
            });
        }

        private void Take(string queue, Func<Task> request)
        {
            var (before, turn) = (turns.GetValueOrDefault(queue) ?? Task.CompletedTask, new TaskCompletionSource<bool>());
            turns[queue] = turn.Task;
            before.Then(_ => request().Then(ended =>
            {
                if (turns[queue] == turn.Task) turns.Remove(queue);
                turn.SetResult(true);
            }));
        }

        private void Join(Entry entry, Caller caller, string match, int tries = 3)
        {
            var (ticket, joined) = (entry.Ticket, caller.Join(match));
            joined.Then(error =>
            {
                if (error is null)
                {
                    entry.Ticket = "";
                    Forget(entry, caller);
                    caller.Result.Resolve(joined.Result);
                }
                else if (error is RookeryException { Code: "unavailable" } && tries > 1)
                {
                    // The other players wait for this one, so the reserved seat is not given up at once.
                    Join(entry, caller, match, tries - 1);
                }
                else if (error is RookeryException { Code: not "match.refused" } refusal && refusal.Code.StartsWith("match.", StringComparison.Ordinal))
                {
                    // A match that was formed and lost before the player came puts the ticket back into the queue.
                    var status = client.RequestAsync("queue.status", new Json { ["ticket"] = ticket }, CancellationToken.None);
                    status.Then(unknown =>
                    {
                        var isBack = unknown is null && status.Result["state"].AsString() != "expired" && entry.Ticket != "";
                        if (!isBack || caller.Cancellation.IsCancellationRequested) Drop(entry, caller, error);
                        else if (entry.Match == match) entry.Match = "";
                    });
                }
                else
                {
                    // Another client of the player has the seat, and would lose it with the ticket.
                    if (error is RookeryException { Code: "forbidden" }) entry.Ticket = "";
                    Drop(entry, caller, error);
                }
            });
        }

        private void End(Entry entry, Exception error)
        {
            foreach (var caller in entry.Callers.ToArray()) Drop(entry, caller, error);
        }

        private void Drop(Entry entry, Caller caller, Exception error)
        {
            Forget(entry, caller);
            if (!caller.Result.HasEnded(caller.Cancellation)) caller.Result.Reject(error);
        }

        /// <summary>Removes a caller that waits on a ticket. Removing the last caller withdraws the ticket from the queue.</summary>
        private void Forget(Entry entry, Caller caller)
        {
            entry.Callers.Remove(caller);
            if (entry.Callers.Count == 0 && entries.Remove(entry)) Take(entry.Queue, () => Leave(entry.Ticket));
        }

        private sealed class Caller
        {
            public Caller(Func<string, Task<Match>> join, Pending<Match> result, CancellationToken cancellation) =>
                (Join, Result, Cancellation) = (join, result, cancellation);

            public Func<string, Task<Match>> Join { get; }
            public CancellationToken Cancellation { get; }
            public Pending<Match> Result { get; }
        }

        private sealed class Entry
        {
            public Entry(Json fields) => Fields = fields;

            public Json Fields { get; }
            public string Queue => Fields["queue"].AsString();
            public List<Caller> Callers { get; } = new List<Caller>();
            /// <summary>The ticket's id. Empty until the server has answered, and again once the ticket is used or withdrawn.</summary>
            public string Ticket { get; set; } = "";
            /// <summary>The match that was formed; empty while the ticket waits.</summary>
            public string Match { get; set; } = "";
        }
    }
}
