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

        /// <summary>The name as the player writes it.</summary>
        public string Name { get; }

        /// <summary>Whether the player signs in with this name and a password. Any other player can take the same name.</summary>
        public bool IsRegistered { get; }
    }

    /// <summary>The players who have a name.</summary>
    public sealed class FoundPlayers
    {
        internal FoundPlayers(Json answer) => (Players, HasMore) = (answer["players"].ListOf(found => new FoundPlayer(found)), answer["more"].AsBool());

        /// <summary>At most 20: the one who has registered the name, and then the newest.</summary>
        public IReadOnlyList<FoundPlayer> Players { get; }

        /// <summary>Whether further players may have the name.</summary>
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
