// The player's own name, and other players by theirs.

#nullable enable

using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    /// <summary>A player who was found by name.</summary>
    public sealed class FoundPlayer
    {
        internal FoundPlayer(Json found) =>
            (Player, Name, IsRegistered) = (found["player"].AsString(), found["name"].AsString(), found["registered"].AsBool());

        /// <summary>The player's id.</summary>
        public string Player { get; }

        /// <summary>The player's name, in the letter case that the player chose.</summary>
        public string Name { get; }

        /// <summary>Whether the player registered this name to sign in with a password. Others can still use the name.</summary>
        public bool IsRegistered { get; }
    }

    /// <summary>The result of a search for players by name.</summary>
    public sealed class FoundPlayers
    {
        internal FoundPlayers(Json answer) => (Players, HasMore) = (answer["players"].ListOf(found => new FoundPlayer(found)), answer["more"].AsBool());

        /// <summary>The players found, at most 20: first the one who registered the name, then the others, newest first.</summary>
        public IReadOnlyList<FoundPlayer> Players { get; }

        /// <summary>Whether more players than those listed may have this name.</summary>
        public bool HasMore { get; }
    }

    public sealed partial class RookeryClient
    {
        /// <summary>
        /// Changes the player's name, and returns it as others see it. A player with a password signs in with the new name from then on.
        /// </summary>
        public Task<string> RenameAsync(string name, CancellationToken cancellation = default) =>
            Loop.Start<string>(cancellation, pending => WhenSignedIn(pending, () =>
            {
                var holder = signedIn!;
                Request("player.rename", new Json { ["name"] = name }, Renamed, pending.Reject);

                void Renamed(Json answer) => accounts.Renamed(holder, answer["name"].AsString(), pending.Resolve);
            }));

        /// <summary>Finds the players who have exactly this name, in any letter case.</summary>
        public Task<FoundPlayers> FindPlayersAsync(string name, CancellationToken cancellation = default) =>
            RequestAsync("player.find", new Json { ["name"] = name }, answer => new FoundPlayers(answer), cancellation);
    }
}
