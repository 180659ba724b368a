// What a player gives to a queue, and what they get from it.

#nullable enable

using System.Collections.Generic;

namespace Rookery
{
    /// <summary>The options of a matchmaking ticket.</summary>
    public sealed class QueueOptions
    {
        /// <summary>The player's properties, such as <c>skill</c>: an object of at most 4 KiB.</summary>
        public Json? Properties { get; set; }

        /// <summary>The conditions that the properties of the other matched players must meet.</summary>
        public Json? Query { get; set; }

        /// <summary>The party's id, when its leader queues for the whole party.</summary>
        public string? Party { get; set; }

        /// <summary>Round trips to regions in milliseconds, as <see cref="RookeryClient.RoundTripsAsync"/> returns them.</summary>
        public IReadOnlyDictionary<string, int>? RoundTrips { get; set; }

        /// <summary>The data that is passed to the match logic's <c>join</c>.</summary>
        public Json? Context { get; set; }

        /// <summary>
        /// Whether queueing returns the match that the player already has from this queue, as after a restart or on another device.
        /// </summary>
        public bool Resume { get; set; } = true;

        internal Json ToRequest(string queue)
        {
            var fields = new Json { ["queue"] = queue, ["properties"] = Properties ?? new Json(), ["query"] = Query, ["party"] = Party };
            fields["resume"] = Resume;
            if (RoundTrips is { })
            {
                fields["rtt"] = new Json();
                foreach (var trip in RoundTrips) fields["rtt"][trip.Key] = trip.Value;
            }
            return Machine.Frames.CopyMessage(fields);
        }
    }

    /// <summary>A player for whom a match was formed.</summary>
    public sealed class MatchedPlayer
    {
        internal MatchedPlayer(Json player) => (Player, Name, Team) = (player["player"].AsString(), player["name"].AsString(), player["team"].AsInt());

        /// <summary>The player's id.</summary>
        public string Player { get; }

        /// <summary>The player's display name.</summary>
        public string Name { get; }

        /// <summary>The player's team.</summary>
        public int Team { get; }
    }

    /// <summary>A match that a queue has formed.</summary>
    public sealed class FormedMatch
    {
        internal FormedMatch(Json push)
        {
            Id = push["match"].AsString();
            Team = push["team"].AsInt();
            Players = push["players"].ListOf(player => new MatchedPlayer(player));
        }

        /// <summary>The id by which to join the match.</summary>
        public string Id { get; }

        /// <summary>This player's team.</summary>
        public int Team { get; }

        /// <summary>The players who were matched.</summary>
        public IReadOnlyList<MatchedPlayer> Players { get; }
    }
}
