// What a seat tells the application. Payloads are already values or bytes.

#nullable enable

namespace Rookery.Machine
{
    /// <summary>Something that has happened in a match.</summary>
    internal abstract class MatchEvent
    {
        public sealed class Seated : MatchEvent
        {
            public Seated(Json joined) => Joined = joined;

            public Json Joined { get; }
        }

        public sealed class Data : MatchEvent
        {
            public Data(Json payload, long seq, double at) => (Payload, Seq, At) = (payload, seq, at);

            public Json Payload { get; }
            public long Seq { get; }
            public double At { get; }
        }

        /// <summary>A published value was set or removed. The payload is absent if it was removed.</summary>
        public sealed class Value : MatchEvent
        {
            public Value(string key, Json payload, bool isRemoved, double? at) =>
                (Key, Payload, IsRemoved, At) = (key, payload, isRemoved, at);

            public string Key { get; }
            public Json Payload { get; }
            public bool IsRemoved { get; }
            public double? At { get; }
        }

        public sealed class Players : MatchEvent
        {
            public Players(Json change) => Change = change;

            public Json Change { get; }
        }

        /// <summary>The match has paused for the reason <c>Why</c>, or has resumed if that is <c>null</c>.</summary>
        public sealed class Waiting : MatchEvent
        {
            public Waiting(string? why) => Why = why;

            public string? Why { get; }
        }

        /// <summary>
        /// The client missed outputs, and must discard its state of the match. The roster is an array of the current players, or absent.
        /// </summary>
        public sealed class Reset : MatchEvent
        {
            public Reset(Json roster) => Roster = roster;

            public Json Roster { get; }
        }

        public sealed class Moved : MatchEvent
        {
            public Moved(Json joined) => Joined = joined;

            public Json Joined { get; }
        }

        /// <summary>The match is over for this client: ended, failed, lost, kicked, replaced, refused or left.</summary>
        public sealed class Over : MatchEvent
        {
            public Over(string why, Json result) => (Why, Result) = (why, result);

            public string Why { get; }
            public Json Result { get; }
        }
    }
}
