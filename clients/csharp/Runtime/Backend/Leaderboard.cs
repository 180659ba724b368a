// Reads one leaderboard. Only match logic and functions submit scores.

#nullable enable

using System;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    /// <summary>A score on a board.</summary>
    public sealed class LeaderboardEntry
    {
        internal LeaderboardEntry(Json entry)
        {
            Owner = entry["owner"].AsString();
            Name = entry["name"].AsStringOrNull();
            Score = entry["score"].AsLong();
            Rank = entry["rank"].AsLong();
            IsEstimated = entry["estimated"].AsBool();
            At = entry["at"].Time();
            Data = entry["data"].Data();
        }

        /// <summary>Who the score belongs to: a player's id, or any text that the module chose.</summary>
        public string Owner { get; }

        /// <summary>The owner's display name, if it has one.</summary>
        public string? Name { get; }

        /// <summary>The score.</summary>
        public long Score { get; }

        /// <summary>The rank, from 1.</summary>
        public long Rank { get; }

        /// <summary>Whether the rank is an estimate.</summary>
        public bool IsEstimated { get; }

        /// <summary>When the score was reached.</summary>
        public DateTimeOffset At { get; }

        /// <summary>What was submitted with the score.</summary>
        public Json Data { get; }
    }

    /// <summary>Entries of a board, the best first.</summary>
    public sealed class LeaderboardPage : Page<LeaderboardEntry>
    {
        internal LeaderboardPage(Json answer) : base(answer, "entries", entry => new LeaderboardEntry(entry))
        {
            if (answer["from"].HasValue) From = answer["from"].Time();
            if (answer["until"].HasValue) Until = answer["until"].Time();
        }

        /// <summary>When the period begins, if the board has periods.</summary>
        public DateTimeOffset? From { get; }

        /// <summary>When the period ends, if the board has periods.</summary>
        public DateTimeOffset? Until { get; }
    }

    /// <summary>One of the boards that a module declares.</summary>
    public sealed class Leaderboard
    {
        private readonly RookeryClient client;
        private readonly Json which;

        internal Leaderboard(RookeryClient client, Json which) => (this.client, this.which) = (client, which);

        /// <summary>Returns the best entries.</summary>
        public Task<LeaderboardPage> TopAsync(int? limit = null, string? cursor = null, CancellationToken cancellation = default) =>
            Ask("leaderboard.top", which.With("limit", limit).With("cursor", cursor), cancellation);

        /// <summary>Returns the player's entry and its neighbours, or no entries if the player has no score.</summary>
        public Task<LeaderboardPage> AroundAsync(int? limit = null, CancellationToken cancellation = default) =>
            Ask("leaderboard.around", which.With("limit", limit), cancellation);

        /// <summary>Returns the entries of the player and the player's friends, ranked among themselves.</summary>
        public Task<LeaderboardPage> FriendsAsync(int? limit = null, CancellationToken cancellation = default) =>
            Ask("leaderboard.friends", which.With("limit", limit), cancellation);

        private Task<LeaderboardPage> Ask(string type, Json fields, CancellationToken cancellation) =>
            client.RequestAsync(type, fields, answer => new LeaderboardPage(answer), cancellation);
    }
}
