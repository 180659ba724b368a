// The matches and queues that the player is in, through any of their sessions.

#nullable enable

using System.Collections.Generic;

namespace Rookery
{
    /// <summary>The player's current seats, reservations and matchmaking tickets. Join one of the matches to take its seat.</summary>
    public sealed class CurrentPlaces
    {
        internal CurrentPlaces(Json json)
        {
            Seats = json["seats"].ListOf(item => new CurrentSeat(item));
            Lapsed = json["lapsed"].ListOf(item => new CurrentSeat(item));
            Reserved = json["reserved"].ListOf(item => new ReservedSeat(item));
            Tickets = json["tickets"].ListOf(item => new WaitingTicket(item));
        }

        /// <summary>The matches in which the player has a seat, connected or not, the newest first.</summary>
        public IReadOnlyList<CurrentSeat> Seats { get; }

        /// <summary>The matches in which the player's grace period has run out, and whose manifests let them come back.</summary>
        public IReadOnlyList<CurrentSeat> Lapsed { get; }

        /// <summary>The matches that a queue has formed, and that the player has not joined yet.</summary>
        public IReadOnlyList<ReservedSeat> Reserved { get; }

        /// <summary>The tickets that wait for a match.</summary>
        public IReadOnlyList<WaitingTicket> Tickets { get; }
    }

    /// <summary>A seat of the player.</summary>
    public sealed class CurrentSeat
    {
        internal CurrentSeat(Json json)
        {
            Match = json["match"].AsString();
            Module = json["module"].AsString();
            Role = json["role"].AsString();
        }

        /// <summary>The match's id.</summary>
        public string Match { get; }

        /// <summary>The name of the match's module.</summary>
        public string Module { get; }

        /// <summary><c>player</c> or <c>spectator</c>.</summary>
        public string Role { get; }
    }

    /// <summary>A seat that a match keeps free for the player.</summary>
    public sealed class ReservedSeat
    {
        internal ReservedSeat(Json json)
        {
            Match = json["match"].AsString();
            Ticket = json["ticket"].AsString();
            Queue = json["queue"].AsString();
            Team = json["team"].AsInt();
        }

        /// <summary>The match's id.</summary>
        public string Match { get; }

        /// <summary>The ticket's id.</summary>
        public string Ticket { get; }

        /// <summary>The queue that has formed the match.</summary>
        public string Queue { get; }

        /// <summary>The player's team.</summary>
        public int Team { get; }
    }

    /// <summary>A ticket of the player that has no match yet.</summary>
    public sealed class WaitingTicket
    {
        internal WaitingTicket(Json json)
        {
            Ticket = json["ticket"].AsString();
            Queue = json["queue"].AsString();
            WaitedMs = json["waited_ms"].AsLong();
        }

        /// <summary>The ticket's id.</summary>
        public string Ticket { get; }

        /// <summary>The ticket's queue.</summary>
        public string Queue { get; }

        /// <summary>How many milliseconds the ticket has waited.</summary>
        public long WaitedMs { get; }
    }
}
