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

    /// <summary>How far a <see cref="Relation"/> has come.</summary>
    public enum RelationState
    {
        /// <summary>It has ended, or never began.</summary>
        None,
        /// <summary>It holds.</summary>
        Active,
        /// <summary>The other player, or the group, has invited.</summary>
        Invited,
        /// <summary>This player has asked for the friendship, or the member to be let in.</summary>
        Asked,
    }

    /// <summary>What a member may do in a group.</summary>
    public enum GroupRole
    {
        /// <summary>Takes part.</summary>
        Member,
        /// <summary>Also adds and removes members.</summary>
        Admin,
        /// <summary>Also gives roles.</summary>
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

        /// <summary>Whether it holds, or who waits for whom.</summary>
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
