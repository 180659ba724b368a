// Friends and blocks.

#nullable enable

using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    /// <summary>The player's friends, or the players whom the player has blocked.</summary>
    public sealed class Relations
    {
        private readonly RookeryClient client;
        private readonly string kind;

        internal Relations(RookeryClient client, string kind) => (this.client, this.kind) = (client, kind);

        /// <summary>On <c>Friends</c>: invites the player, or accepts their invitation. On <c>Blocks</c>: blocks the player.</summary>
        public Task<Relation> AddAsync(string player, CancellationToken cancellation = default) =>
            client.RequestAsync(kind + ".add", new Json { ["player"] = player }, Relation.Of, cancellation);

        /// <summary>On <c>Friends</c>, unfriends, or withdraws or declines an invitation. On <c>Blocks</c>, unblocks.</summary>
        public Task<Relation> RemoveAsync(string player, CancellationToken cancellation = default) =>
            client.RequestAsync(kind + ".remove", new Json { ["player"] = player }, Relation.Of, cancellation);

        /// <summary>Lists the relations. Among friends, <see cref="Relation.State"/> tells invitations from friendships.</summary>
        public Task<Page<Relation>> ListAsync(int? limit = null, string? cursor = null, CancellationToken cancellation = default) =>
            client.RequestAsync("relation.list", new Json { ["kind"] = kind, ["limit"] = limit, ["cursor"] = cursor }, Relation.PageOf, cancellation);
    }
}
