// One seat in a match, over all connections: which outputs were heard, and how it comes back. An output without a key is told once and
// in order, or a reset is. Seat.Inputs.cs has the other direction.

#nullable enable

using System;

namespace Rookery.Machine
{
    internal sealed partial class Seat
    {
        private const double Never = double.PositiveInfinity;
        private const double RetryMs = 1000;
        // The server answers a join after 30 s at the latest.
        private const double JoinMs = 40_000;
        // A detach waits so long at most for the inputs before it.
        private const double DrainMs = 5000;

        private readonly ISeatHost host;
        // The `seq` of each key's value.
        private readonly OrderedMap<long> values = new OrderedMap<long>();
        // The fields of the join that the seat needs when it has to join again.
        private readonly Json role;
        private Json ctx;
        private Json password;
        private long number;
        private string codec;
        private Status status = Status.Seated;
        // How many joins of the application have this seat and have not left it.
        private int holders = 1;
        // The call that gives the seat up; 0 when nobody waits for it.
        private long? leaving;
        // When `match.leave` or `match.detach` may be sent; never while it is under way.
        private double leaveAt = Never;
        // Whether the leave is a detach, which keeps the seat.
        private bool detaches;
        // Whether the detach waits for inputs. The node answers it at once, and would acknowledge none of them afterwards.
        private bool drains;
        // Why the match is paused, as the application was told.
        private string? waitsFor;
        // The answer to a join has reset the seat, and nothing has come since.
        private bool isReset;
        // Keys that the server has not named since the seat came back.
        private OrderedMap<bool> unconfirmed = new OrderedMap<bool>();
        private double joinAt = Never;

        public Seat(ISeatHost host, int key, Json joined, Json request)
        {
            this.host = host;
            Key = key;
            role = request["role"];
            ctx = request["ctx"];
            password = request["password"].AsString().Length > 0 ? request["password"] : Json.Absent;
            Match = joined["match"].AsString();
            Seq = joined["seq"].AsLong();
            number = joined["seat"].AsLong();
            codec = joined["codec"].AsString();
            last = sent = joined["n"].AsLong();
        }

        private enum Status
        {
            Seated,
            // The connection is lost, or the seat is being asked for again.
            Away,
            Over,
        }

        public int Key { get; }
        public string Match { get; private set; }

        /// <summary>The highest <c>seq</c> received among the match's ordered outputs. Keyed values do not count.</summary>
        public long Seq { get; private set; }

        public double NextWake => status == Status.Over ? Never : Math.Min(Math.Min(joinAt, SendAt), leaveAt > host.Now ? leaveAt : Never);

        public bool IsLeaving => leaving != null;

        public bool IsDetaching => IsLeaving && detaches;

        /// <summary>
        /// Whether the player keeps the seat from this join answer even if the caller has cancelled. True for a lasting seat that
        /// they already had.
        /// </summary>
        public static bool OutlastsAbort(Json joined) => joined["rejoined"].AsBool() && joined["lasting"].AsBool();

        /// <summary>
        /// Adds a holder: another join by the application now shares this seat. A pending leave then completes without giving up the seat.
        /// </summary>
        public void Hold()
        {
            holders++;
            if (leaving is long call) host.Settle(call);
            leaving = null;
            // The current values follow every join, and the new holder has heard none of them.
            foreach (var key in values.Keys()) values.Set(key, -1);
        }

        /// <summary>
        /// Removes one holder of the seat. The last holder gives up the seat, or with <paramref name="detach"/> only stops
        /// following the match.
        /// </summary>
        public void Leave(long call, bool detach)
        {
            if (--holders != 0)
            {
                host.Settle(call);
                return;
            }
            drains = detach && status == Status.Seated && inputs.Count > 0;
            (leaving, detaches, leaveAt) = (call, detach, drains ? host.Now + DrainMs : 0);
        }

        /// <summary>
        /// Sends the pending leave or detach request, if it is due. The session calls this only while no join that might return
        /// this seat is in flight.
        /// </summary>
        public void SendLeave()
        {
            if (drains && inputs.Count == 0) leaveAt = 0;
            if (leaving is null || status != Status.Seated || host.Now < leaveAt) return;
            (leaveAt, drains) = (Never, false);
            host.Ask(new Json { ["type"] = detaches ? "match.detach" : "match.leave", ["match"] = Match }, answer =>
            {
                var refusal = Reason.Of(answer);
                if (answer["type"].AsString() != "error" || refusal.Code == "match.not_joined") Left();
                else if (leaving is long call) NotLeft(call, refusal);
            });
        }

        /// <summary>Marks the seat as disconnected. Called when the connection is lost.</summary>
        public void Away()
        {
            if (status == Status.Seated) status = Status.Away;
            joinAt = Never;
        }

        /// <summary>
        /// Tells the application that the match is parked because the server has stopped. A node that redirected its players
        /// could not notify them of the pause itself.
        /// </summary>
        public void Park()
        {
            if (waitsFor != "parked") Hear(new Json { ["type"] = "match.waiting", ["why"] = "parked" });
        }

        /// <summary>Abandons pending inputs and completes any pending leave when the session stops reconnecting by itself.</summary>
        public void Stop()
        {
            Away();
            Abandon();
            if (IsLeaving) Left();
        }

        /// <summary>Restores the seat after the session reopens. <c>found</c> is the server's entry for the match, or absent.</summary>
        public void Resume(Json found)
        {
            var (why, to) = (found["why"].AsString(), found["to"].AsString());
            if (!found["seat"].IsAbsent && found["seat"].AsLong() != number)
            {
                // The answer to the join that gave this seat was lost.
                Abandon();
                Join(Match);
            }
            else if (!found["seat"].IsAbsent)
            {
                codec = found["codec"].AsString();
                Sit(found["seat"].AsLong(), found["n"].AsLong());
            }
            else if (why is "ended" or "lost") End(why, Frames.ReadPayload(codec, Or(found["result"], Json.Null)));
            // The seat is given up when its time is over.
            else if (IsLeaving) Left();
            else if (why == "moving") host.OpenAgain();
            // Also after `failed`: only the refusal of a join has the reason.
            else Join(why == "moved" && to.Length > 0 ? to : Match);
        }

        /// <summary>Handles the answer to a repeated join, whether the application requested it or this seat rejoined by itself.</summary>
        public void Joined(Json joined)
        {
            if (status == Status.Over) return;
            joinAt = Never;
            if (joined["match"].AsString() != Match)
            {
                Move(joined);
                return;
            }
            var isSameSeat = joined["seat"].AsLong() == number;
            codec = joined["codec"].AsString();
            host.Tell(this, new MatchEvent.Seated(joined));
            isReset = joined["seq"].AsLong() > Seq || !isSameSeat;
            if (isReset) Reset(joined["seq"].AsLong(), Json.Absent);
            // Whether the seat before applied them is not known, and its numbers are void.
            if (!isSameSeat) Abandon();
            Sit(joined["seat"].AsLong(), joined["n"].AsLong());
        }

        public void Wake()
        {
            if (host.Now >= joinAt) Join(Match);
            if (host.Now < SendAt) return;
            heldUntil = 0;
            SendFrom(0);
        }

        public void Hear(Json push)
        {
            if (status == Status.Over) return;
            var type = push["type"].AsString();
            // These pushes of the old match may still arrive during a transfer, and do not end its wait.
            var isTrailing = type is "match.data" or "match.players" or "match.ack" or "match.frame" or "match.resend";
            if (type != "match.waiting" && !(waitsFor == "transfer" && isTrailing)) GoOn();
            var isRepeat = isReset && type == "match.reset" && push["seq"].AsLong() == Seq;
            isReset = false;
            if (isRepeat) return;
            switch (type)
            {
                case "match.data":
                    HearData(push);
                    break;
                case "match.players":
                    if (IsNew(push["seq"].AsLong())) host.Tell(this, new MatchEvent.Players(push));
                    break;
                case "match.ack":
                    Acknowledge(push["n"].AsLong());
                    break;
                case "match.frame":
                    TakeCompact(push["n"].AsLong());
                    break;
                case "match.resend":
                    Renumber(push["n"].AsLong());
                    SendFrom(push["n"].AsLong());
                    break;
                case "match.waiting":
                    waitsFor = push["why"].AsString();
                    host.Tell(this, new MatchEvent.Waiting(waitsFor));
                    break;
                case "match.reset":
                    Reset(push["seq"].AsLong(), Or(push["players"], Json.Absent));
                    Sit(number, push["n"].AsLong());
                    break;
                case "match.moved":
                    Move(push.With("match", push["to"]));
                    break;
                case "match.kicked":
                    // A match that goes on from an older save has forgotten the seat, and gives out another one.
                    if (push["reason"].AsString() == "restored") Join(Match);
                    else End(push["reason"].AsString() == "replaced" ? "replaced" : "kicked", push["reason"]);
                    break;
                case "match.ended":
                    End("ended", Frames.ReadPayload(codec, push["result"]));
                    break;
                case "match.failed":
                    End("failed", push["reason"]);
                    break;
                case "match.lost":
                    End("lost", Json.Null);
                    break;
            }
        }

        /// <summary>Finishes leaving: tells the application, abandons the pending inputs, and removes the seat from the session.</summary>
        public void Left()
        {
            status = Status.Over;
            Abandon();
            host.Tell(this, new MatchEvent.Over("left", Json.Null));
            host.Forget(this);
            if (leaving is long call) host.Settle(call);
            leaving = null;
        }

        private static Json Or(Json value, Json fallback) => value.HasValue ? value : fallback;

        private void NotLeft(long call, Reason refusal)
        {
            if (refusal.Code == "rate_limited" || (call == 0 && refusal.IsTemporary))
            {
                leaveAt = host.Now + refusal.RetryMs(RetryMs);
                return;
            }
            leaving = null;
            if (call != 0) holders++;
            host.Settle(call, refusal);
            Flush();
        }

        private void GoOn()
        {
            if (waitsFor is null) return;
            waitsFor = null;
            host.Tell(this, new MatchEvent.Waiting(null));
        }

        private void HearData(Json push)
        {
            var (key, seq, at) = (push["key"].AsStringOrNull(), push["seq"].AsLong(), push["at"].AsDouble());
            if (key is null)
            {
                if (IsNew(seq)) host.Tell(this, new MatchEvent.Data(Frames.ReadPayload(codec, push["data"]), seq, at));
                return;
            }
            unconfirmed.Remove(key);
            if (seq <= values.Get(key, -1)) return;
            var isRemoved = push["removed"].AsBool();
            if (isRemoved) values.Remove(key);
            else values.Set(key, seq);
            host.Tell(this, new MatchEvent.Value(key, isRemoved ? Json.Absent : Frames.ReadPayload(codec, push["data"]), isRemoved, at));
        }

        private bool IsNew(long seq)
        {
            if (seq <= Seq) return false;
            Seq = seq;
            return true;
        }

        private void Join(string match)
        {
            status = Status.Away;
            joinAt = host.Now + JoinMs;
            var request = new Json { ["type"] = "match.join", ["match"] = match, ["role"] = role, ["ctx"] = ctx, ["password"] = password };
            var isHere = match == Match;
            if (isHere) request["since"] = Seq;
            host.Ask(request, answer =>
            {
                var seatedIn = answer["details"]["match"].AsString();
                if (answer["type"].AsString() != "error") Joined(answer);
                // The player has moved once more since the session named this match.
                else if (!isHere && answer["code"].AsString() == "match.too_many" && seatedIn.Length > 0) Join(seatedIn);
                else Refused(answer);
            });
        }

        private void Refused(Json answer)
        {
            var refusal = Reason.Of(answer);
            var (code, details) = (refusal.Code, refusal.Details);
            if (refusal.IsTemporary) joinAt = host.Now + refusal.RetryMs(RetryMs);
            else if (code == "match.closed" && details["status"].AsString().Length > 0)
            {
                End(details["status"].AsString(), Or(Frames.ReadPayload(codec, details["result"]), Or(details["reason"], Json.Null)));
            }
            else if (code is "match.not_found" or "match.closed") End("lost", Json.Null);
            else if (code == "forbidden") End("replaced", "replaced");
            else End("refused", answer);
        }

        // The connection has the seat, and `n` of its inputs are applied.
        private void Sit(long seat, long n)
        {
            status = Status.Seated;
            GoOn();
            number = seat;
            heldUntil = 0;
            foreach (var (_, value) in latest) value!.IsSent = false;
            SettleUpTo(n);
            // The match was restored from before inputs that it had acknowledged: what is open takes the numbers from there.
            Renumber(n + 1);
            if (values.Count > 0) ConfirmValues();
            leaveAt = 0;
            SendFrom(n + 1);
        }

        // All current values are on their way now, and the answer to a ping comes behind them: what is not among them was removed.
        private void ConfirmValues()
        {
            var keys = unconfirmed = new OrderedMap<bool>();
            foreach (var (key, _) in values) keys.Set(key, true);
            host.Ask(new Json { ["type"] = "session.ping" }, answer =>
            {
                if (keys != unconfirmed) return;
                foreach (var (key, _) in keys)
                {
                    values.Remove(key);
                    host.Tell(this, new MatchEvent.Value(key, Json.Absent, true, null));
                }
            });
        }

        private void Reset(long seq, Json players)
        {
            Seq = seq;
            ForgetValues();
            host.Tell(this, new MatchEvent.Reset(players));
        }

        private void ForgetValues()
        {
            values.Clear();
            unconfirmed = new OrderedMap<bool>();
        }

        private void Move(Json joined)
        {
            Abandon();
            latest.Clear();
            ForgetValues();
            password = Json.Absent;
            // A gate of the new match may need the data of the first join, which a match of another codec could not read.
            if (joined["codec"].AsString() != codec) ctx = Json.Absent;
            Match = joined["match"].AsString();
            Seq = joined["seq"].AsLong();
            codec = joined["codec"].AsString();
            joinAt = Never;
            host.Tell(this, new MatchEvent.Moved(joined));
            Sit(joined["seat"].AsLong(), joined["n"].AsLong());
        }

        private void End(string why, Json result)
        {
            status = Status.Over;
            foreach (var input in inputs) host.Settle(input.Call, Closed());
            inputs.Clear();
            latest.Clear();
            host.Tell(this, new MatchEvent.Over(why, result));
            if (IsLeaving) Left();
            else host.Forget(this);
        }
    }
}
