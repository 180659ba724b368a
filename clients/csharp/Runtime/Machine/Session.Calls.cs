// What the application asks for, from the request to its answer, over as many connections as that takes.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery.Machine
{
    internal sealed partial class Session
    {
        private const double AnswerMs = 40_000;
        private const double SleptMs = 5000;
        // A call of a function pauses for 250 ms, and then twice as long each time up to 4 s: about 40 s in all.
        private const double PauseMs = 250;
        private const double PauseMaxMs = 4000;
        private const int PausesMax = 13;

        // What the application asked for and has no answer to.
        private readonly List<Call> calls = new List<Call>();
        private int lastSeat;

        private bool RefusesCalls(long call)
        {
            if (link.Phase != Phase.Stopped) return false;
            Settle(call, new Reason("offline", "the session is closed: sign in, or connect again"));
            return true;
        }

        private void Request(long call, Json message)
        {
            if (RefusesCalls(call)) return;
            // A join that was cancelled and is asked for again takes over the request that is under way, so the match sees one join.
            var cancelled = calls.Find(other => other.Number == 0 && other.IsJoin && other.Message.Equals(message));
            if (cancelled != null) cancelled.Number = call;
            else calls.Add(new Call(call, message));
        }

        private void Cancel(long call)
        {
            foreach (var waiting in calls.FindAll(other => other.Number == call))
            {
                waiting.Number = 0;
                if (waiting.DueAt == Never || waiting.IsPaused) calls.Remove(waiting);
                else if (waiting.IsJoin) Say(Message("match.abort").With("request", waiting.Id));
            }
        }

        private void Send(Seat? seat, long call, SeatInput input)
        {
            if (RefusesCalls(call)) return;
            if (seat is null) Settle(call, Seat.Closed());
            else seat.Send(input, call);
        }

        private void Leave(Seat? seat, long call, bool detach)
        {
            if (seat is null) Settle(call);
            seat?.Leave(call, detach);
            if (link.Phase == Phase.Stopped) seat?.Stop();
        }

        private void WakeCalls()
        {
            foreach (var waiting in calls.FindAll(other => Now >= other.DueAt))
            {
                if (waiting.IsPaused) waiting.DueAt = Never;
                // After a sleep the answer may be among what is still to be read.
                else if (Now > waiting.DueAt + SleptMs) waiting.DueAt = Now + SleptMs;
                else Refuse(waiting, new Reason("timeout", "the server did not answer"));
            }
        }

        private void LoseCalls()
        {
            foreach (var waiting in calls.ToArray())
            {
                var wasSent = waiting.DueAt != Never;
                waiting.DueAt = Never;
                if (waiting.Number != 0 && !(wasSent && waiting.IsOnce && !waiting.IsKeyed)) continue;
                Refuse(waiting, new Reason("connection_lost", "the connection ended before the answer"));
            }
        }

        // Sends the leaves and requests that wait. The player has one seat in a match however often they join, so a leave and a join that
        // may concern the same match are never under way together: the leave would take the seat from the join.
        private void SendWaiting()
        {
            if (link.Phase != Phase.Open) return;
            foreach (var seat in seats)
            {
                if (seat.IsLeaving && !IsBeingJoined(seat)) seat.SendLeave();
            }
            for (var at = 0; at < calls.Count; at++)
            {
                var waiting = calls[at];
                if (waiting.DueAt == Never && !WaitsForLeave(waiting)) SendCall(waiting);
            }
        }

        private bool IsBeingJoined(Seat seat) => calls.Exists(waiting => waiting.DueAt != Never && waiting.MayJoin(seat));

        private bool WaitsForLeave(Call waiting) => seats.Exists(seat => seat.IsLeaving && waiting.MayJoin(seat));

        private void SendCall(Call waiting)
        {
            var isRepeat = waiting.WasSent;
            waiting.Id = lastId + 1;
            waiting.DueAt = Now + AnswerMs;
            waiting.WasSent = true;
            waiting.IsPaused = false;
            if (isRepeat) waiting.Message = waiting.Message.With("fresh", null);
            Ask(waiting.Message, answer =>
            {
                if (answer["type"].AsString() == "error" && waiting.IsKeyed) CallFailed(waiting, Reason.Of(answer), isRepeat);
                // The join was asked for again after its abort.
                else if (answer["code"].AsString() == "aborted" && waiting.Number != 0) waiting.DueAt = Never;
                else CallAnswered(waiting, answer);
            });
        }

        private void CallAnswered(Call waiting, Json answer)
        {
            // The player waits already: an answer was lost, or the application was started again.
            var ticket = answer["code"].AsString() == "queue.already_waiting" ? answer["details"]["ticket"].AsString() : "";
            if (ticket.Length > 0) answer = new Json { ["type"] = "queue.joined", ["ticket"] = ticket };
            var type = answer["type"].AsString();
            if (type == "error") Refuse(waiting, Reason.Of(answer));
            else if (type == "match.joined") Joined(waiting, answer);
            else
            {
                Follow(waiting.Message, answer);
                if (waiting.Number != 0) effects.Add(new Effect.Answer(waiting.Number, answer));
            }
            calls.Remove(waiting);
        }

        // A call with a key got an error. Only the function's own errors say that an earlier attempt has not counted either.
        private void CallFailed(Call waiting, Reason why, bool isRepeat)
        {
            var isOfFunction = why.Code.StartsWith("function.", StringComparison.Ordinal);
            // A key that the application has chosen may have been sent before.
            var isOnly = !isRepeat && (waiting.Message["fresh"].AsBool() || !why.IsTemporary);
            if (isOfFunction || (isOnly && why.Code != "unavailable")) Refuse(waiting, why);
            else if (!why.IsTemporary) Refuse(waiting, new Reason("connection_lost", why.Message));
            else if (waiting.Number == 0 || waiting.Pauses >= PausesMax) Refuse(waiting, new Reason("timeout", why.Message));
            else
            {
                waiting.IsPaused = true;
                waiting.DueAt = Now + Math.Max(Math.Min(PauseMs * (1 << waiting.Pauses++), PauseMaxMs), why.RetryMs(0));
            }
        }

        private void Refuse(Call waiting, Reason why)
        {
            // With the key the application can ask again without paying twice.
            if (waiting.IsKeyed) why = new Reason(why.Code, why.Message, why.Details.With("key", waiting.Message["key"]), why.Retry);
            calls.Remove(waiting);
            if (waiting.Number != 0) Settle(waiting.Number, why);
            waiting.Number = 0;
        }

        private void Joined(Call waiting, Json joined)
        {
            var call = waiting.Number;
            var seat = seats.Find(other => other.Match == joined["match"].AsString());
            if (seat != null)
            {
                if (call != 0) seat.Hold();
                seat.Joined(joined);
            }
            else
            {
                seat = new Seat(this, ++lastSeat, joined, waiting.Message);
                seats.Add(seat);
                // Nobody waits for the join any more. A lasting seat that the player had before it stays theirs.
                if (call == 0) seat.Leave(0, Seat.OutlastsAbort(joined));
            }
            // The application gets the match before anything that happens in it.
            if (call != 0) effects.Add(new Effect.Answer(call, joined, seat.Key));
        }

        private sealed class Call
        {
            public Call(long number, Json message) => (Number, Message) = (number, message);

            // The application's number, or 0 when it does not wait any more.
            public long Number { get; set; }
            public Json Message { get; set; }

            // Never for what is not under way.
            public double DueAt { get; set; } = Never;

            // Whether the request was sent before, on any connection.
            public bool WasSent { get; set; }

            // The `id` under which it was sent last.
            public long Id { get; set; }

            // For a call of a function: how often it had to pause, and whether it does so now, until it is due.
            public int Pauses { get; set; }
            public bool IsPaused { get; set; }

            public bool IsJoin => Type is "match.join" or "match.quick" or "world.enter";

            // Twice is not the same as once for these, so the application decides what to do when the answer was lost.
            public bool IsOnce => Type is "match.create" or "channel.send" or "storage.put" or "storage.delete" or "party.leave"
                or "party.kick" or "group.create" or "function.call";

            // A call of a function with a key counts once however often it is sent.
            public bool IsKeyed => Type == "function.call" && Message["key"].HasValue;

            private string Type => Message["type"].AsString();

            // Returns whether the request may give the player this seat. Only a join by another match's id is known not to.
            public bool MayJoin(Seat seat) => IsJoin && (!IsId(Message["match"].AsString()) || Message["match"].AsString() == seat.Match);

            private static bool IsId(string match) =>
                match.Length == 26 && match[0] <= '7' && match.All(unit => "0123456789abcdefghjkmnpqrstvwxyz".Contains(unit, StringComparison.Ordinal));
        }
    }
}
