// How the session is opened, lost, opened again and stopped.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery.Machine
{
    internal sealed partial class Session
    {
        // A token that is refused so soon after it was made will be refused again.
        private const double RenewedMs = 60_000;
        private const double HeartbeatMs = 15_000;

        private string? token;
        private double renewedAt = double.NegativeInfinity;
        // The state that the application was told last; none if it is to be told the next one in any case.
        private LinkState? shown = LinkState.Offline;
        private bool readsState;

        private static IEnumerable<string> Urls(Json nodes) => nodes.Items.Select(node => node.AsString());

        // A list without which a message makes no sense.
        private static Json Required(Json message, string name) => message[name].Kind == JsonKind.Array
            ? message[name]
            : throw new FormatException($"{message["type"].AsString()} has no list of {name}");

        private void Wake()
        {
            switch (link.Wake(Now, seats.Count > 0))
            {
                case LinkDuty.Connect:
                    effects.Add(new Effect.Connect(link.Connecting(Now), link.Places.Current));
                    break;
                case LinkDuty.Ping:
                    Say(Message("session.ping"));
                    break;
                case LinkDuty.Move:
                    Move();
                    return;
                case LinkDuty.Dead:
                    // Nobody answers there: another node is more likely to.
                    if (link.Phase == Phase.Open) link.Places.Next();
                    Lose();
                    break;
            }
            if (link.Phase != Phase.Open) return;
            if (Now >= openAgainAt)
            {
                Lose();
                return;
            }
            foreach (var seat in seats.ToArray()) seat.Wake();
            WakeCalls();
        }

        // Goes on with a new connection at once.
        private void Move()
        {
            Lose();
            link.Retry(Now);
            Wake();
        }

        private Json OpenMessage(string via)
        {
            var message = new Json { ["type"] = "session.open", ["token"] = token, ["via"] = link.Places.Learns ? via : null };
            if (readsState) message["state"] = 1;
            if (Opened is null) return message;
            var (matches, lines) = (new Json(), new Json());
            foreach (var seat in seats) matches[seat.Match] = seat.Seq;
            foreach (var (channel, line) in channels) lines[channel] = line;
            var resume = new Json { ["token"] = Opened["resume_token"], ["matches"] = matches, ["channels"] = lines, ["last"] = 1 };
            var receipts = new Json();
            foreach (var (match, receipt) in unconfirmed) receipts[match] = receipt;
            if (unconfirmed.Count > 0) resume["unconfirmed"] = receipts;
            message["resume"] = resume;
            return message;
        }

        private void HearOpened(Json answer)
        {
            if (answer["type"].AsString() == "error") NotOpened(Reason.Of(answer.With("retry", null)));
            else Begin(answer);
        }

        private void NotOpened(Reason why)
        {
            // A ban or the game's gate refuses the player, on every node.
            if (why.Code == "forbidden") Stop(why);
            else if (why.Code != "unauthenticated")
            {
                var here = link.Places.Current;
                // Another node may be ready at once; a rate counts on all of them.
                Lose(why.Code == "rate_limited" ? why.RetryMs(0) : 0);
                if (why.Code != "draining") return;
                link.Places.Leave(Urls(why.Details["nodes"]), here);
                link.Drained();
            }
            else if (Now < renewedAt + RenewedMs) Stop(why);
            else
            {
                effects.Add(new Effect.Close(link.Socket));
                effects.Add(new Effect.Renew());
                asked.Clear();
                link.Renewing(Now);
            }
        }

        private void Renewed(string? renewed)
        {
            var isGiven = !string.IsNullOrEmpty(renewed);
            if (isGiven) token = renewed;
            if (link.Phase != Phase.Renewing) return;
            if (!isGiven)
            {
                link.Lost(Now);
                return;
            }
            renewedAt = Now;
            link.Retry(Now);
            Wake();
        }

        private void Begin(Json opened)
        {
            Opened = opened;
            FrameMax = opened["frame_max"].AsDouble(FrameMax);
            openAgainAt = Never;
            link.Opened(Now, opened["heartbeat_ms"].AsDouble(HeartbeatMs), Urls(Required(opened, "nodes")));
            Show(LinkState.Online);
            var found = new Json();
            var named = Required(opened, "gone").Items.Concat(Required(opened, "matches").Items);
            foreach (var match in named) found[match["match"].AsString()] = match;
            foreach (var seat in seats.ToArray()) seat.Resume(found[seat.Match]);
            AskAgain();
        }

        private void Closed(int code, string why)
        {
            // The node closes this socket when the other one has the seats, which may be heard first.
            if (Switch()) return;
            if (code == 1008 && why == "replaced") Replaced();
            else if (code == 1008 && why == "signed_out")
            {
                Stop(new Reason("unauthenticated", "the player signed out", new Json { ["reason"] = why }));
            }
            else
            {
                // An open session has been told why.
                if (code == 1001 && why == "going_away" && link.Phase != Phase.Open) link.Drained();
                if (code == 1009) DropLargest();
                Lose();
            }
        }

        // The connection is over. What waits for an answer is asked again on the next one, unless it could then happen twice.
        private void Lose(double atLeastMs = 0)
        {
            CloseSockets();
            link.Lost(Now, atLeastMs);
            foreach (var seat in seats) seat.Away();
            LoseCalls();
            Show(LinkState.Retrying);
            if (!link.IsParked) return;
            foreach (var seat in seats) seat.Park();
        }

        // The server gives up all that belonged to the session, so there is nothing to come back to.
        private void Close()
        {
            if (link.Phase == Phase.Open)
            {
                // The end of the session would give up a seat whose detach still waits.
                foreach (var seat in seats.FindAll(seat => seat.IsDetaching)) Say(Message("match.detach").With("match", seat.Match));
                Say(Message("session.close"));
            }
            // Either node may have the seats by now.
            if (shortcut?.Id != null) effects.Add(new Effect.Say(shortcut.Socket, Message("session.close")));
            Stop(new Reason("offline", "the session is closed"));
            Opened = null;
            foreach (var seat in seats.ToArray()) seat.Left();
            Unfollow();
        }

        private void Replaced() =>
            Stop(new Reason("forbidden", "a newer connection has the session", new Json { ["reason"] = "replaced" }));

        private void Stop(Reason why)
        {
            CloseSockets();
            link.Stop();
            foreach (var seat in seats.ToArray()) seat.Stop();
            foreach (var waiting in calls.ToArray()) Refuse(waiting, why);
            Show(LinkState.Offline, why);
        }

        private void CloseSockets()
        {
            DropShortcut();
            effects.Add(new Effect.Close(link.Socket));
            asked.Clear();
            openAgainAt = Never;
        }

        private void Show(LinkState state, Reason? why = null)
        {
            if (state == shown) return;
            shown = state;
            effects.Add(new Effect.Link(state, why));
        }
    }
}
