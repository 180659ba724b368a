// Finds out early that the node of an open connection is gone, as when its host has vanished and nothing closes the socket.
//
// Silence alone proves little: the client's own network may be slow or away. So when a ping has no answer, sockets to other nodes are
// opened beside the silent one, and the session moves only if one of them opens while the silence lasts. Without that proof the slower
// rule of Link.cs decides.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery.Machine
{
    internal sealed class Lookout
    {
        private const double Never = double.PositiveInfinity;
        // The silence after which a ping is sent: while the player has a seat to lose, and while an answer is due.
        private const double SeatedMs = 2000;
        private const double AskedMs = 1000;
        // How long a ping may take before other nodes are tried, unless answers were slow of late.
        private const double PatienceMs = 1250;
        private const double SlowForMs = 60_000;
        // A node may have told an address that only other nodes reach, so one more is tried after each pause.
        private const double ProbeEveryMs = 750;
        private const int ProbesMax = 4;
        // When an application or a network comes back, what waited on the old socket arrives together with the probe's answer.
        private const double ConfirmMs = 250;

        private readonly Places places;
        private double heardAt = Never;
        private double askedAt = Never;
        private double pingedAt = Never;
        private double dueAt = Never;
        private string? reached;
        private double slowMs;
        private double slowUntil;

        public Lookout(Places places) => this.places = places;

        /// <summary>
        /// The URLs of the probes: extra sockets that the driver keeps open to test whether other nodes are reachable. Nothing is
        /// sent on them.
        /// </summary>
        public IReadOnlyList<string> Probes { get; private set; } = Array.Empty<string>();

        public double NextWake(bool isSeated) =>
            pingedAt != Never ? dueAt : Math.Min(isSeated ? heardAt + SeatedMs : Never, askedAt + AskedMs);

        /// <summary>Records that a message arrived on the open connection, which ends any probing.</summary>
        public void Heard(double now)
        {
            if (pingedAt != Never) Took(now);
            Stop();
            heardAt = now;
        }

        public void Asked(double now)
        {
            if (heardAt != Never) askedAt = Math.Min(askedAt, now);
        }

        /// <summary>
        /// Records that a ping was sent. <c>chance</c>, from 0 to 1, is jitter that keeps a node's players from all probing other
        /// nodes at once.
        /// </summary>
        public void Pinged(double now, double chance)
        {
            if (pingedAt != Never) return;
            pingedAt = now;
            dueAt = now + Math.Max(PatienceMs, now < slowUntil ? 2 * slowMs : 0) + chance * ConfirmMs;
        }

        /// <summary>Records that the probe socket to this URL has opened, so the session can switch to that node.</summary>
        public void Reached(double now, string url)
        {
            if (reached != null || !Probes.Contains(url)) return;
            reached = url;
            dueAt = now + ConfirmMs;
        }

        /// <summary>Stops monitoring and probing, as when there is no open connection.</summary>
        public void Stop()
        {
            Probes = Array.Empty<string>();
            reached = null;
            heardAt = askedAt = pingedAt = Never;
        }

        /// <summary>
        /// Returns the action that is due now, if any: send a ping, or switch to the node that answered a probe (now
        /// <c>Places.Current</c>).
        /// </summary>
        public LinkDuty? Wake(double now, bool isSeated)
        {
            if (now < NextWake(isSeated)) return null;
            if (pingedAt == Never) return LinkDuty.Ping;
            if (reached != null)
            {
                // A frame that is too large for a slow link would be cut off on every connection, so each move waits longer.
                Took(now);
                places.Prefer(reached);
                return LinkDuty.Move;
            }
            var next = places.Upcoming.Take(ProbesMax).ElementAtOrDefault(Probes.Count);
            if (next != null) Probes = Probes.Append(next).ToArray();
            dueAt = next != null ? now + ProbeEveryMs : Never;
            return null;
        }

        // Remembers how long the ping took, unless a much slower one is still remembered.
        private void Took(double now)
        {
            var ms = now - pingedAt;
            if (now < slowUntil && 2 * ms < slowMs) return;
            slowMs = ms;
            slowUntil = now + SlowForMs;
        }
    }
}
