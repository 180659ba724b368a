// The inputs of a seat that are not applied yet. Each is applied once, however often it has to be sent.

#nullable enable

using System;
using System.Collections.Generic;

namespace Rookery.Machine
{
    internal sealed partial class Seat
    {
        // So many inputs are under way at once. The server keeps 64 KiB of them for each seat, and takes 300 a second.
        private const int Window = 128;
        private const int OpenMax = 1000;
        // Nothing that the server asks for again takes this long, so an input without an answer was lost on the way.
        private const double ResendMs = 10_000;

        private readonly List<OpenInput> inputs = new List<OpenInput>();
        private readonly OrderedMap<LatestValue?> latest = new OrderedMap<LatestValue?>();
        private long last;
        // Inputs up to this number are under way on this connection.
        private long sent;
        private double heldUntil;
        private double resendAt = Never;

        // When inputs are sent again if nothing is heard of them.
        private double SendAt => status != Status.Seated || IsLeaving ? Never : heldUntil > 0 ? heldUntil : resendAt;

        private long? FirstOpen => inputs.Count > 0 ? inputs[0].N : (long?)null;

        /// <summary>Returns the refusal of an input for a match that is over.</summary>
        public static Reason Closed() => new Reason("match.closed", "the match is over");

        /// <summary>Sends an input, as soon as there is a connection.</summary>
        public void Send(SeatInput input, long call)
        {
            if (status == Status.Over) host.Settle(call, Closed());
            else if (inputs.Count >= OpenMax) host.Settle(call, new Reason("backlog_full", "too many inputs wait for the match"));
            else
            {
                inputs.Add(new OpenInput(input, call) { N = ++last });
                Flush(input);
            }
        }

        /// <summary>Sends a latest-wins input: it replaces any earlier value with the same name.</summary>
        public void Latest(string name, Json data)
        {
            if (status == Status.Over) return;
            latest.Set(name, new LatestValue(data));
            Flush();
        }

        // The seat is another one now: what was not applied will not be, as far as it can be known.
        private void Abandon()
        {
            foreach (var input in inputs)
            {
                host.Settle(input.Call, input.WasSent
                    ? new Reason("connection_lost", "whether the input was applied is not known")
                    : new Reason("match.not_joined", "the seat was given up before the input was sent"));
            }
            inputs.Clear();
        }

        private void Acknowledge(long n)
        {
            SettleUpTo(n);
            resendAt = inputs.Count > 0 ? host.Now + ResendMs : Never;
            Flush();
        }

        // A frame of synced state settles only compact inputs. The answer to a request may still say that its input has failed.
        private void TakeCompact(long n)
        {
            if (!(FirstOpen <= n)) return;
            foreach (var input in inputs.FindAll(open => open.Given.Compact != null && open.N <= n)) Take(input);
        }

        private void SettleUpTo(long n)
        {
            var count = 0;
            while (count < inputs.Count && inputs[count].N <= n) host.Settle(inputs[count++].Call);
            inputs.RemoveRange(0, count);
            last = Math.Max(last, n);
        }

        // Input `n` is due. A gap before what is open would hold the seat up for good.
        private void Renumber(long n)
        {
            if ((FirstOpen ?? last + 1) <= n) return;
            last = n - 1;
            foreach (var input in inputs) input.N = ++last;
        }

        private void SendFrom(long n)
        {
            sent = Math.Max(n, FirstOpen ?? 0) - 1;
            Flush();
        }

        // Only `fresh` may leave as a compact frame: an input that has waited or is repeated needs the answer that says why it is refused.
        private void Flush(SeatInput? fresh = null)
        {
            if (status != Status.Seated || IsLeaving || host.Now < heldUntil) return;
            var upTo = (FirstOpen ?? 0) + Window;
            foreach (var input in inputs)
            {
                if (input.N <= sent) continue;
                if (input.N >= upTo) break;
                sent = input.N;
                input.WasSent = true;
                if (input.Given != fresh) input.Given.Compact = null;
                if (input.Given.Compact is { } compact) host.Write(compact(input.N));
                else Ask(input);
            }
            resendAt = inputs.Count > 0 ? host.Now + ResendMs : Never;
            foreach (var (name, value) in latest)
            {
                if (!value!.IsSent) Ask(name, value);
            }
        }

        private void Ask(OpenInput input) => host.Ask(
            new Json { ["type"] = "match.send", ["match"] = Match, ["n"] = input.N, ["data"] = input.Given.Data },
            answer => Answered(input, answer));

        private void Ask(string name, LatestValue value)
        {
            value.IsSent = true;
            var request = new Json { ["type"] = "match.send", ["match"] = Match, ["data"] = value.Data };
            host.Ask(request, answer => Answered(name, value, answer));
        }

        private void Answered(OpenInput input, Json answer)
        {
            if (!inputs.Contains(input)) return;
            var refusal = answer["type"].AsString() == "error" ? Reason.Of(answer) : null;
            if (refusal is null || refusal.Code is "match.input_failed" or "match.not_joined") Take(input, refusal);
            else if (refusal.Code == "rate_limited") HoldBack(refusal.RetryMs(RetryMs));
            else if (refusal.Code != "unavailable") Discard(input, refusal);
            // One that came out of turn is asked for by `match.resend`.
            else if (refusal.Details["n"].IsAbsent) HoldBack(RetryMs);
        }

        private void Answered(string name, LatestValue value, Json answer)
        {
            var code = answer["code"].AsString();
            // No task can fail, and the application would never learn that its values do not arrive.
            if (code is "too_large" or "bad_message") host.Report(answer);
            if (latest.Get(name, null) != value) return;
            if (answer["type"].AsString() == "error" && code is "rate_limited" or "unavailable")
            {
                value.IsSent = false;
                HoldBack(Reason.Of(answer).RetryMs(RetryMs));
            }
            else latest.Remove(name);
        }

        // The input's number is used up.
        private void Take(OpenInput input, Reason? refusal = null)
        {
            inputs.Remove(input);
            host.Settle(input.Call, refusal);
            Flush();
        }

        // The server does not take the input, and its number goes to the next one.
        private void Discard(OpenInput input, Reason refusal)
        {
            var index = inputs.IndexOf(input);
            inputs.RemoveAt(index);
            for (; index < inputs.Count; index++) inputs[index].N--;
            last--;
            host.Settle(input.Call, refusal);
            SendFrom(input.N);
        }

        // Nothing is sent for so long, and then everything that is open.
        private void HoldBack(double ms) => heldUntil = Math.Max(heldUntil, host.Now + ms);

        private sealed class OpenInput
        {
            public OpenInput(SeatInput given, long call) => (Given, Call) = (given, call);

            public SeatInput Given { get; }
            public long Call { get; }
            public bool WasSent { get; set; }

            public long N
            {
                get => Given.N ?? 0;
                set => Given.N = value;
            }
        }

        private sealed class LatestValue
        {
            public LatestValue(Json data) => Data = data;

            public Json Data { get; }
            public bool IsSent { get; set; }
        }
    }
}
