// Counts the frames that a session cannot read. Each costs the connection, and resuming brings the same frame again, so there is a limit.
// A browser reports a frame that it refuses as a plain break, so connecting also backs off after several brief sessions in a row.

#nullable enable

using System;
using Rookery.Machine;

namespace Rookery
{
    internal sealed class UnreadableFrames
    {
        /// <summary>The close code with which a socket reports a frame that it has refused (RFC 6455, section 7.4.1).</summary>
        public const int CloseCode = 1007;

        private const int CountMax = 3;
        private const double ForgottenMs = 30_000;
        private const double BriefMs = 1000;
        private const int BriefsMax = 4;
        // The session gives an attempt 6 s, of which the pause is a part.
        private const double PauseMaxMs = 4000;

        private int count;
        private double lastAt;
        private int briefs;
        private double onlineAt = double.NegativeInfinity;

        public void NoteOnline(double now) => onlineAt = now;

        /// <summary>
        /// Records a connection attempt, and returns how many milliseconds to delay it. The delay grows after several very short
        /// sessions in a row.
        /// </summary>
        public double NoteAttempt(double now)
        {
            briefs = now < onlineAt + BriefMs ? briefs + 1 : 0;
            return Math.Clamp((briefs - BriefsMax) * BriefMs, 0, PauseMaxMs);
        }

        /// <summary>
        /// Records an unreadable frame. Returns the error with which to stop the session if there have been too many, otherwise
        /// <c>null</c>.
        /// </summary>
        public Reason? Note(double now, string cause)
        {
            (count, lastAt) = (now - lastAt < ForgottenMs ? count + 1 : 1, now);
            if (count < CountMax) return null;
            count = 0;
            return new Reason("bad_message", $"the server keeps sending a frame that cannot be read: {cause}");
        }
    }
}
