// Groups of players, such as clans.

#nullable enable

using System;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    /// <summary>A group of players.</summary>
    public sealed class Group
    {
        internal Group(Json group)
        {
            Id = group["group"].AsString();
            Name = group["name"].AsString();
            IsOpen = group["open"].AsBool();
            Members = group["members"].AsInt();
            MaxMembers = group["max_members"].AsInt();
        }

        /// <summary>The group's id.</summary>
        public string Id { get; }

        /// <summary>The group's name.</summary>
        public string Name { get; }

        /// <summary>Whether anybody may join without being accepted.</summary>
        public bool IsOpen { get; }

        /// <summary>The number of members.</summary>
        public int Members { get; }

        /// <summary>The largest number of members.</summary>
        public int MaxMembers { get; }
    }

    /// <summary>The API for groups of players, which are addressed by id. A group's chat is the channel <c>"group:" + id</c>.</summary>
    public sealed class Groups
    {
        private readonly RookeryClient client;

        internal Groups(RookeryClient client) => this.client = client;

        /// <summary>Creates a group that the player owns. Anybody may join one that is open.</summary>
        public Task<Group> CreateAsync(string name, bool isOpen = false, int? maxMembers = null, CancellationToken cancellation = default)
        {
            var fields = new Json { ["name"] = name, ["open"] = isOpen, ["max_members"] = maxMembers };
            return client.RequestAsync("group.create", fields, answer => new Group(answer["group"]), cancellation);
        }

        /// <summary>Lists the cluster's groups, or searches their names for <paramref name="query"/>.</summary>
        public Task<Page<Group>> ListAsync(string? query = null, int? limit = null, string? cursor = null, CancellationToken cancellation = default)
        {
            var fields = new Json { ["query"] = query, ["limit"] = limit, ["cursor"] = cursor };
            return client.RequestAsync("group.list", fields, answer => new Page<Group>(answer, "groups", group => new Group(group)), cancellation);
        }

        /// <summary>Lists the player's memberships, with invitations and requests.</summary>
        public Task<Page<Relation>> MineAsync(int? limit = null, string? cursor = null, CancellationToken cancellation = default) =>
            Memberships(null, limit, cursor, cancellation);

        /// <summary>Lists a group's members.</summary>
        public Task<Page<Relation>> MembersAsync(string group, int? limit = null, string? cursor = null, CancellationToken cancellation = default) =>
            Memberships(group ?? throw new ArgumentNullException(nameof(group)), limit, cursor, cancellation);

        /// <summary>Enters an open group, accepts an invitation, or else asks to be let in.</summary>
        public Task<Relation> JoinAsync(string group, CancellationToken cancellation = default) =>
            client.RequestAsync("group.join", new Json { ["group"] = group }, Relation.Of, cancellation);

        /// <summary>Leaves a group.</summary>
        public Task<Relation> LeaveAsync(string group, CancellationToken cancellation = default) =>
            client.RequestAsync("group.leave", new Json { ["group"] = group }, Relation.Of, cancellation);

        /// <summary>Invites a player to the group, or accepts their request to join.</summary>
        public Task<Relation> AddAsync(string group, string player, CancellationToken cancellation = default) =>
            client.RequestAsync("group.add", new Json { ["group"] = group, ["player"] = player }, Relation.Of, cancellation);

        /// <summary>Removes a player from a group.</summary>
        public Task<Relation> RemoveAsync(string group, string player, CancellationToken cancellation = default) =>
            client.RequestAsync("group.remove", new Json { ["group"] = group, ["player"] = player }, Relation.Of, cancellation);

        /// <summary>Gives a member a role.</summary>
        public Task<Relation> SetRoleAsync(string group, string player, GroupRole role, CancellationToken cancellation = default)
        {
            var name = role switch
            {
                GroupRole.Owner => "owner",
                GroupRole.Admin => "admin",
                GroupRole.Member => "member",
                _ => throw new ArgumentOutOfRangeException(nameof(role)),
            };
            return client.RequestAsync("group.set_role", new Json { ["group"] = group, ["player"] = player, ["role"] = name }, Relation.Of, cancellation);
        }

        private Task<Page<Relation>> Memberships(string? group, int? limit, string? cursor, CancellationToken cancellation)
        {
            var fields = new Json { ["kind"] = "member", ["group"] = group, ["limit"] = limit, ["cursor"] = cursor };
            return client.RequestAsync("relation.list", fields, Relation.PageOf, cancellation);
        }
    }
}
