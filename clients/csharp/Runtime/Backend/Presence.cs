// Who is online.

#nullable enable

using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    /// <summary>Whether a player is online, and their status.</summary>
    public sealed class PlayerPresence
    {
        internal PlayerPresence(Json presence)
        {
            Player = presence["player"].AsString();
            IsOnline = presence["online"].AsBool();
            Status = presence["status"].AsStringOrNull();
            Match = presence["match"].AsStringOrNull();
        }

        /// <summary>The player's id.</summary>
        public string Player { get; }

        /// <summary>Whether the player is connected to any node.</summary>
        public bool IsOnline { get; }

        /// <summary>The status that the player set.</summary>
        public string? Status { get; }

        /// <summary>The match that the player joined last and is still in, leaving out private ones. Only <see cref="Presence.WatchAsync"/> reports it.</summary>
        public string? Match { get; }
    }

    /// <summary>The API for players' online status: set your own, and subscribe to that of others.</summary>
    public sealed class Presence
    {
        private readonly RookeryClient client;

        internal Presence(RookeryClient client) => this.client = client;

        /// <summary>The presence of a watched player has changed.</summary>
        public event Action<PlayerPresence>? Changed;

        /// <summary>Sets this player's status, or clears it with <c>null</c>.</summary>
        public Task SetAsync(string? status, CancellationToken cancellation = default) =>
            client.RequestAsync("presence.set", new Json { ["status"] = status }, cancellation);

        /// <summary>Returns the presence of these players, and subscribes to it: <see cref="Changed"/> gets every later change.</summary>
        public Task<IReadOnlyList<PlayerPresence>> WatchAsync(IEnumerable<string> players, CancellationToken cancellation = default) =>
            client.RequestAsync(
                "presence.watch",
                new Json { ["players"] = players.ToJson() },
                answer => answer["players"].ListOf(player => new PlayerPresence(player)),
                cancellation);

        /// <summary>Unsubscribes from these players, or from all.</summary>
        public Task UnwatchAsync(IEnumerable<string>? players = null, CancellationToken cancellation = default) =>
            client.RequestAsync("presence.unwatch", new Json { ["players"] = players?.ToJson() }, cancellation);

        internal void Hear(Json push) => client.Loop.Raise(Changed, new PlayerPresence(push));
    }
}
