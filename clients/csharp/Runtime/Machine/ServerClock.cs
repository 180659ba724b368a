// The server's time, as an offset to the client's monotonic clock. It hears answers that carry a time, and says when a ping is due.
//
// The node read its clock somewhere within a round trip, so the fastest recent one tells most. clients/typescript/src/server_clock.ts has
// the same rules.

#nullable enable

using System;

namespace Rookery.Machine
{
    internal sealed class ServerClock
    {
        // Opening a session takes longer than a ping. So pings follow, until one is this fast.
        private const int PingsMax = 3;
        private const double FastMs = 10;
        // A busy connection has no other pings. Two clocks drift apart by a few milliseconds in this time.
        private const double EveryMs = 60_000;
        // A round trip counts as a millisecond slower for each such time since it was measured.
        private const double AgeingMs = 2000;
        // Both ends count in whole milliseconds.
        private const double RoundingMs = 4;

        private double bestTripMs;
        private double measuredAt;
        private int pingsLeft;

        /// <summary>The server's Unix time minus the client's monotonic time. <c>null</c> until a node has reported its time.</summary>
        public double? Offset { get; private set; }

        /// <summary>When the next clock synchronization ping is due. It has no timer, as an idle connection is pinged anyway.</summary>
        public double DueAt { get; private set; }

        /// <summary>Restarts clock synchronization when a session opens, since its node's clock may differ.</summary>
        public void Opened(double now) => (pingsLeft, DueAt) = (PingsMax, now);

        public void Pinged(double now) => (pingsLeft, DueAt) = (Math.Max(0, pingsLeft - 1), now + EveryMs);

        /// <summary>
        /// Updates the clock offset from a sample: a request sent at <paramref name="sentAt"/> was answered with the server time
        /// <paramref name="time"/>.
        /// </summary>
        public void Heard(double now, double sentAt, double time)
        {
            var tripMs = now - sentAt;
            var offset = time + Math.Floor(tripMs / 2) - now;
            var isBetter = tripMs <= bestTripMs + (now - measuredAt) / AgeingMs;
            // If both cannot be right the newer one is: the device has slept, or the node's clock was set.
            if (Offset is not double known || isBetter || 2 * Math.Abs(offset - known) > tripMs + bestTripMs + RoundingMs)
            {
                (Offset, bestTripMs, measuredAt) = (offset, tripMs, now);
            }
            if (tripMs <= FastMs) pingsLeft = 0;
            DueAt = pingsLeft > 0 ? now : now + EveryMs;
        }
    }
}
