// The match time to show: two ticks and the observed jitter behind the frames. It never runs backwards or beyond the newest frame, and
// follows a change of the network by running up to a tenth faster or slower.

#nullable enable

using System;
using System.Collections.Generic;

namespace Rookery.State
{
    internal sealed class RenderClock
    {
        // The fastest frame of so long a time says how the two clocks differ. It is short because a take-over changes the difference at once.
        private const double LeadMs = 500;
        private const double JitterMs = 3000;
        private const int ArrivalsMax = 200;
        // A frame that is later than this was stalled. Waiting for such frames would cost more than holding still does.
        private const double StallMs = 250;
        private const double Covered = 0.95;
        private const double CatchUpMs = 400;
        private const double SlewMax = 0.1;

        // A lead is a frame's match time less the time of its arrival: the higher, the faster it came.
        private readonly Queue<(double At, double Lead)> arrivals = new Queue<(double, double)>(ArrivalsMax + 1);
        // The greatest delays, the greatest first: enough to hold all that are not covered, and one more.
        private readonly double[] greatest = new double[(int)((1 - Covered) * ArrivalsMax) + 2];
        private double offset;
        private double newest;
        private double shown = double.NegativeInfinity;
        // Whether the last reading was held at the newest frame, or there was none.
        private bool isHeld = true;
        private double readAt;

        /// <summary>Records that a frame for match time <c>time</c> came at <c>now</c>, and updates the interpolation delay.</summary>
        public void Hear(double now, double time, double tickMs)
        {
            arrivals.Enqueue((now, time - now));
            while (arrivals.Count > ArrivalsMax || arrivals.Peek().At < now - JitterMs) arrivals.Dequeue();
            var best = time - now;
            foreach (var (at, lead) in arrivals)
            {
                if (at >= now - LeadMs && lead > best) best = lead;
            }
            offset = best - Jitter(best) - 2 * tickMs;
            newest = time;
        }

        public double Read(double now)
        {
            var passed = Math.Max(0, now - readAt);
            var time = now + offset;
            var error = time - (shown + passed);
            if (!isHeld && Math.Abs(error) <= StallMs) time = shown + passed * (1 + Math.Clamp(error / CatchUpMs, -SlewMax, SlewMax));
            readAt = now;
            isHeld = time > newest;
            return shown = Math.Max(shown, Math.Min(time, newest));
        }

        /// <summary>Returns the jitter: the 95th percentile of recent frames' delay behind the fastest, ignoring stalls.</summary>
        private double Jitter(double best)
        {
            Array.Clear(greatest, 0, greatest.Length);
            var count = 0;
            foreach (var (_, lead) in arrivals)
            {
                var delay = best - lead;
                if (delay > StallMs) continue;
                count++;
                var at = greatest.Length - 1;
                if (delay <= greatest[at]) continue;
                for (; at > 0 && greatest[at - 1] < delay; at--) greatest[at] = greatest[at - 1];
                greatest[at] = delay;
            }
            return greatest[count - 1 - (int)(Covered * (count - 1))];
        }
    }
}
