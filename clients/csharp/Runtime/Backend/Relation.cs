// A friendship, a block or a membership of a group.

#nullable enable

using System;

namespace Rookery
{
    /// <summary>The kinds of <see cref="Relation"/>.</summary>
    public enum RelationKind
    {
        /// <summary>A kind that only a newer server knows.</summary>
        Unknown,
        /// <summary>A friendship.</summary>
        Friend,
        /// <summary>A block.</summary>
        Block,
        /// <summary>A membership of a group.</summary>
        Member,
    }

    /// <summary>The state of a <see cref="Relation"/>: none, pending or active.</summary>
    public enum RelationState
    {
        /// <summary>The relation has ended, or never existed.</summary>
        None,
        /// <summary>The relation is in effect.</summary>
        Active,
        /// <summary>An invitation from the other player, or from the group, is pending.</summary>
        Invited,
        /// <summary>A request is pending: this player's friend request, or the member's request to join the group.</summary>
        Asked,
    }

    /// <summary>What a member may do in a group.</summary>
    public enum GroupRole
    {
        /// <summary>An ordinary member of the group.</summary>
        Member,
        /// <summary>A member who can also add and remove members.</summary>
        Admin,
        /// <summary>The group's owner, who has an admin's rights and can also assign roles.</summary>
        Owner,
    }

    /// <summary>A friendship, a block or a membership of a group.</summary>
    public sealed class Relation
    {
        internal Relation(Json relation)
        {
            Kind = relation["kind"].AsString() switch
            {
                "friend" => RelationKind.Friend,
                "block" => RelationKind.Block,
                "member" => RelationKind.Member,
                _ => RelationKind.Unknown,
            };
            State = relation["state"].AsString() switch
            {
                "active" => RelationState.Active,
                "invited" => RelationState.Invited,
                "asked" => RelationState.Asked,
                _ => RelationState.None,
            };
            Role = relation["role"].AsString() switch
            {
                "owner" => GroupRole.Owner,
                "admin" => GroupRole.Admin,
                "member" => GroupRole.Member,
                _ => null,
            };
            Player = relation["player"].AsString();
            Name = relation["name"].AsStringOrNull();
            Group = relation["group"].AsStringOrNull();
            GroupName = relation["group_name"].AsStringOrNull();
            At = relation["at"].Time();
        }

        /// <summary>The kind of relation.</summary>
        public RelationKind Kind { get; }

        /// <summary>Whether the relation is active, or is a pending invitation or request.</summary>
        public RelationState State { get; }

        /// <summary>The other player of a friendship or a block, or the member of a group.</summary>
        public string Player { get; }

        /// <summary>The display name of <see cref="Player"/>.</summary>
        public string? Name { get; }

        /// <summary>For a membership: the group's id.</summary>
        public string? Group { get; }

        /// <summary>For a membership: the group's name.</summary>
        public string? GroupName { get; }

        /// <summary>For a membership: the member's role.</summary>
        public GroupRole? Role { get; }

        /// <summary>When the relation last changed.</summary>
        public DateTimeOffset At { get; }

        internal static Relation Of(Json answer) => new Relation(answer["relation"]);

        internal static Page<Relation> PageOf(Json answer) => new Page<Relation>(answer, "relations", relation => new Relation(relation));
    }
}
