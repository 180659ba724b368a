// The player's session over all of its connections: one machine without a clock, sockets or timers of its own. `Step` takes the time and
// what happened, and returns what is to be done, in order; `NextWake` says when a wake is due if nothing else happens first.
// The TypeScript and Rust clients have the same rules, and clients/transcripts holds all three to them.

#nullable enable

using System;
using System.Collections.Generic;

namespace Rookery.Machine
{
    internal sealed partial class Session : ISeatHost
    {
        private const double Never = double.PositiveInfinity;
        private const double OpenAgainMs = 1000;

        private readonly Link link;
        // What hears the answers on this connection.
        private readonly Dictionary<long, (Json Message, Action<Json> Hear, double SentAt)> asked =
            new Dictionary<long, (Json, Action<Json>, double)>();
        private readonly List<Seat> seats = new List<Seat>();
        private List<Effect> effects = new List<Effect>();
        private long lastId;
        private double openAgainAt = Never;

        /// <summary>Creates the session's state machine. <paramref name="clock"/> may be reused from an earlier session.</summary>
        public Session(Places places, uint seed, ServerClock? clock = null) => (link, Clock) = (new Link(places, seed), clock ?? new ServerClock());

        public ServerClock Clock { get; }

        public double Now { get; private set; }

        /// <summary>The server's answer to the most recent <c>session.open</c>.</summary>
        public Json? Opened { get; private set; }

        /// <summary>The largest frame that the server takes, in bytes, as far as it is known. The driver sends no larger one.</summary>
        public double FrameMax { get; private set; } = Never;

        /// <summary>The URLs of other nodes that the driver should probe with sockets while the session's socket is silent.</summary>
        public IReadOnlyList<string> Probes => link.Lookout.Probes;

        /// <summary>The exception that occurred in the last <c>Step</c>, if any.</summary>
        public Exception? Fault { get; private set; }

        public List<Effect> Step(double now, Input input)
        {
            (Now, Fault) = (now, null);
            effects = new List<Effect>();
            try
            {
                if (!TakeOnShortcut(input)) Take(input);
                if (link.Phase == Phase.Open && now >= Clock.DueAt) Say(Message("session.ping"));
                AdvanceShortcut();
                if (shortcut?.Id is null) SendWaiting();
            }
            catch (Exception error)
            {
                // A fault costs the connection, and resuming puts the session into a known state again.
                Fault = error;
                Report(new Reason("internal", error.Message).ToMessage());
                if (link.Phase is Phase.Open or Phase.Connecting) Lose();
            }
            return effects;
        }

        /// <summary>Records that a frame of synced state arrived on the current socket, which proves the node alive.</summary>
        public void HeardFrame(double now) => link.Heard(now);

        public double NextWake()
        {
            var at = Math.Min(Math.Min(link.NextWake(seats.Count > 0), openAgainAt), shortcut?.DueAt ?? Never);
            foreach (var seat in seats) at = Math.Min(at, seat.NextWake);
            foreach (var waiting in calls) at = Math.Min(at, waiting.DueAt);
            return at;
        }

        public void Ask(Json message, Action<Json> hear)
        {
            asked[++lastId] = (message, hear, Now);
            if (message["type"].AsString() == "session.ping") Clock.Pinged(Now);
            link.Asked(Now);
            effects.Add(new Effect.Say(link.Socket, message.With("id", lastId)));
        }

        public void Write(byte[] frame)
        {
            link.Asked(Now);
            effects.Add(new Effect.Write(frame));
        }

        public void Settle(long call, Reason? refusal = null) =>
            effects.Add(refusal is null ? new Effect.Answer(call, Json.Null) : new Effect.Refuse(call, refusal));

        public void Tell(Seat seat, MatchEvent happened) => effects.Add(new Effect.Match(seat.Key, happened));

        public void Report(Json message) => effects.Add(new Effect.Push(message));

        public void Forget(Seat seat) => seats.Remove(seat);

        public void OpenAgain() => openAgainAt = Now + OpenAgainMs;

        private static Json Message(string type) => new Json { ["type"] = type };

        private void Say(Json message) => Ask(message, _ => { });

        private void Take(Input input)
        {
            switch (input)
            {
                case Input.Start:
                    link.Start(Now);
                    if (shown == LinkState.Offline) Show(LinkState.Retrying);
                    Wake();
                    break;
                case Input.Stop:
                    Close();
                    break;
                case Input.Hint:
                    link.Hint(Now);
                    Wake();
                    break;
                case Input.Wake:
                    Wake();
                    break;
                case Input.State:
                    readsState = true;
                    if (link.Phase is Phase.Open or Phase.Connecting) Move();
                    break;
                case Input.Token renewed:
                    Renewed(renewed.Value);
                    break;
                case Input.SignedOut signedOut:
                    Stop(signedOut.Refusal);
                    break;
                case Input.Connected connected when connected.Socket == link.Socket:
                    hasOverlapped = false;
                    Ask(OpenMessage(link.Places.Current), HearOpened);
                    break;
                case Input.Reached reached:
                    link.Lookout.Reached(Now, reached.Url);
                    break;
                case Input.Heard heard when heard.Socket == link.Socket:
                    Hear(heard.Message);
                    break;
                case Input.TooLarge tooLarge:
                    TooLarge(tooLarge.Id);
                    break;
                case Input.Fault fault:
                    throw fault.Error;
                case Input.Closed closed when closed.Socket == link.Socket:
                    Closed(closed.Code, closed.Reason);
                    break;
                case Input.Request request:
                    Request(request.Call, request.Message);
                    break;
                case Input.Cancel cancel:
                    Cancel(cancel.Call);
                    break;
                case Input.Send send:
                    Send(SeatOf(send.Seat), send.Call, send.Input);
                    break;
                case Input.Latest latest:
                    SeatOf(latest.Seat)?.Latest(latest.Name, latest.Data);
                    break;
                case Input.Leave leave:
                    Leave(SeatOf(leave.Seat), leave.Call, leave.Detach);
                    break;
            }
        }

        private Seat? SeatOf(int key) => seats.Find(seat => seat.Key == key);
    }
}
