// Which socket the session has, whether its other end still lives, and when to try another one. It is told the time and what happened,
// and says what to do next. It knows nothing of what is said over the socket.

#nullable enable

using System;
using System.Collections.Generic;

namespace Rookery.Machine
{
    internal enum Phase
    {
        /// <summary>The link is disconnected, and makes no connection attempts.</summary>
        Stopped,
        /// <summary>The link is waiting for its next connection attempt.</summary>
        Waiting,
        /// <summary>A socket is being opened, and then the session.</summary>
        Connecting,
        /// <summary>The access token has expired, and the driver is renewing it.</summary>
        Renewing,
        Open,
    }

    internal enum LinkDuty
    {
        Connect,
        Ping,
        /// <summary>The connection or connection attempt has timed out.</summary>
        Dead,
        /// <summary>Switch nodes: the connection is silent, and another node, now <c>Places.Current</c>, answered a probe.</summary>
        Move,
    }

    internal sealed class Link
    {
        // A node that takes longer than this is overloaded, stopped or unreachable, and another one will be faster.
        private const double ConnectMs = 6000;
        private const double RenewMs = 20_000;
        private const double FirstRetryMs = 250;
        private const double LastRetryMs = 8000;
        // A parked match plays on as soon as its node has started, so its players must not be much later.
        private const double ParkedRetryMs = 2000;
        // A load balancer may still lead to the node that drains, so each address gets an attempt, and then there are so many more.
        private const int SpareAttempts = 2;
        private const int PingsMax = 3;
        // After the network or the application came back, two pings of this length tell whether the socket survived.
        private const double ProbeMs = 1500;
        // A wake that is this late was held back, and so was perhaps what the server said.
        private const double LateMs = 1200;

        private double heartbeatMs;
        private double dueAt = double.PositiveInfinity;
        private int lastSocket;
        private int attempts;
        // How many more attempts may fail after a drain before the whole server counts as stopped.
        private int? attemptsLeft;
        private int pings;
        private double everyMs;
        private uint seed;

        /// <summary>Creates the state machine for connecting and reconnecting. <c>seed</c> seeds the jitter of the backoff.</summary>
        public Link(Places places, uint seed) => (Places, Lookout, this.seed) = (places, new Lookout(places), seed);

        public Places Places { get; }
        public Lookout Lookout { get; }
        public Phase Phase { get; private set; } = Phase.Stopped;

        /// <summary>The number of the current socket. Events from sockets with other numbers are stale.</summary>
        public int Socket { get; private set; }

        /// <summary>
        /// Whether the server is assumed to have stopped and parked its matches: a node drained, and no other node accepted the session.
        /// </summary>
        public bool IsParked => attemptsLeft <= 0;

        public double NextWake(bool isSeated) => Math.Min(dueAt, Lookout.NextWake(isSeated));

        /// <summary>Starts connecting if the link is stopped. The first attempt is due immediately.</summary>
        public void Start(double now)
        {
            if (Phase != Phase.Stopped) return;
            attempts = 0;
            Enter(Phase.Waiting, now);
        }

        public void Stop()
        {
            Enter(Phase.Stopped, double.PositiveInfinity);
            Socket = Number();
        }

        /// <summary>Retries the same node immediately. Called once the cause of the last failure is resolved.</summary>
        public void Retry(double now) => Enter(Phase.Waiting, now);

        /// <summary>Begins a connection attempt, and returns the number of the socket that the driver is to open.</summary>
        public int Connecting(double now)
        {
            Enter(Phase.Connecting, now + ConnectMs);
            return Socket = Number();
        }

        /// <summary>Allocates a new, unique socket number.</summary>
        public int Number() => ++lastSocket;

        /// <summary>Makes a socket that was opened alongside the current one the session's socket.</summary>
        public void Adopt(double now, int socket, string url)
        {
            Places.Prefer(url);
            Connecting(now);
            Socket = socket;
        }

        public void Renewing(double now) => Enter(Phase.Renewing, now + RenewMs);

        public void Opened(double now, double heartbeatMs, IEnumerable<string> nodes)
        {
            Places.Learn(nodes, Chance());
            attempts = 0;
            this.heartbeatMs = heartbeatMs;
            attemptsLeft = null;
            Phase = Phase.Open;
            Heard(now);
        }

        /// <summary>Records that a message arrived from the server, which resets the heartbeat timer.</summary>
        public void Heard(double now)
        {
            if (Phase != Phase.Open) return;
            Lookout.Heard(now);
            pings = 0;
            everyMs = heartbeatMs / 6;
            dueAt = now + heartbeatMs / 3;
        }

        /// <summary>Records that a request was sent. While an answer is expected, silence triggers a ping sooner than usual.</summary>
        public void Asked(double now)
        {
            Lookout.Asked(now);
            if (Phase == Phase.Open && pings == 0) dueAt = Math.Min(dueAt, now + everyMs);
        }

        /// <summary>
        /// Records that a node announced a drain or shutdown. After a limited number of failed attempts, the whole server then
        /// counts as stopped.
        /// </summary>
        public void Drained() => attemptsLeft ??= Places.All.Count + SpareAttempts;

        /// <summary>
        /// Schedules a reconnect, with backoff, after the socket is lost. An open session retries the same node; a failed attempt
        /// moves on to the next node.
        /// </summary>
        public void Lost(double now, double atLeastMs = 0)
        {
            var wasOpen = Phase == Phase.Open;
            Socket = Number();
            if (!wasOpen)
            {
                Places.Next();
                attempts++;
                attemptsLeft--;
            }
            // Each node is tried once before the pauses grow.
            var rounds = attempts / Places.All.Count;
            var pause = Math.Min(FirstRetryMs * Math.Pow(2, rounds), IsParked ? ParkedRetryMs : LastRetryMs);
            Enter(Phase.Waiting, now + Math.Max(atLeastMs, wasOpen ? pause * Chance() : pause * (0.5 + Chance() / 2)));
        }

        /// <summary>
        /// Checks the connection, or retries, without the usual delay. Called when the network changes or the application returns
        /// to the foreground.
        /// </summary>
        public void Hint(double now)
        {
            if (Phase == Phase.Waiting)
            {
                attempts = 0;
                dueAt = now;
            }
            else if (Phase == Phase.Connecting)
            {
                // An attempt from before the change may be waiting for packets that were lost.
                dueAt = Math.Min(dueAt, now + ConnectMs / 2);
            }
            else if (Phase == Phase.Open)
            {
                pings = Math.Max(pings, PingsMax - 2);
                everyMs = ProbeMs;
                dueAt = now;
            }
        }

        /// <summary>Runs the link's timers, and returns the action that is due now, if any.</summary>
        public LinkDuty? Wake(double now, bool isSeated)
        {
            var early = Lookout.Wake(now, isSeated);
            var duty = early == LinkDuty.Move ? early : Due(now) ?? early;
            if (duty == LinkDuty.Ping) Lookout.Pinged(now, Chance());
            return duty;
        }

        private LinkDuty? Due(double now)
        {
            if (now < dueAt || Phase == Phase.Stopped) return null;
            if (Phase != Phase.Open) return Phase == Phase.Waiting ? LinkDuty.Connect : LinkDuty.Dead;
            // Time alone proves nothing: the application may have slept. Unanswered pings do, and after a late wake one more is sent.
            if (pings >= PingsMax + (now > dueAt + LateMs ? 1 : 0)) return LinkDuty.Dead;
            pings++;
            dueAt = now + everyMs;
            return LinkDuty.Ping;
        }

        private void Enter(Phase phase, double until)
        {
            Lookout.Stop();
            Phase = phase;
            dueAt = until;
        }

        // A number from 0 to 1 that the seed decides. Every client has this generator, so that transcripts hold for all of them.
        private double Chance()
        {
            seed = unchecked(seed * 1664525 + 1013904223);
            return seed / 4294967296.0;
        }
    }
}
