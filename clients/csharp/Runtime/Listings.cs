// What the server says about matches, mods and worlds that the player has not joined.

#nullable enable

using System.Collections.Generic;
using System.Linq;

namespace Rookery
{
    /// <summary>A private match with a short code.</summary>
    public sealed class Room
    {
        internal Room(Json json)
        {
            Match = json["match"].AsString();
            Code = json["code"].AsString();
        }

        /// <summary>The match's id.</summary>
        public string Match { get; }

        /// <summary>The code by which others join.</summary>
        public string Code { get; }
    }

    /// <summary>A page of public matches.</summary>
    public sealed class MatchPage
    {
        internal MatchPage(Json json)
        {
            Matches = json["matches"].Items.Select(item => new ListedMatch(item)).ToList();
            Cursor = json["cursor"].AsStringOrNull();
        }

        /// <summary>The matches.</summary>
        public IReadOnlyList<ListedMatch> Matches { get; }

        /// <summary>The cursor for requesting the next page; <c>null</c> on the last page.</summary>
        public string? Cursor { get; }
    }

    /// <summary>A public match.</summary>
    public sealed class ListedMatch
    {
        internal ListedMatch(Json json)
        {
            Match = json["match"].AsString();
            Module = json["module"].AsString();
            Players = json["players"].AsInt();
            MaxPlayers = json["max_players"].AsInt();
            Label = json["label"];
            IsJoinable = json["joinable"].AsBool();
            IsLocked = json["locked"].AsBool();
            Node = json["node"].AsString();
        }

        /// <summary>The match's id.</summary>
        public string Match { get; }

        /// <summary>The name of its module.</summary>
        public string Module { get; }

        /// <summary>How many players it has.</summary>
        public int Players { get; }

        /// <summary>The maximum number of players in the match.</summary>
        public int MaxPlayers { get; }

        /// <summary>The match's label: an object with string values.</summary>
        public Json Label { get; }

        /// <summary>Whether the match accepts more players.</summary>
        public bool IsJoinable { get; }

        /// <summary>Whether it has a password.</summary>
        public bool IsLocked { get; }

        /// <summary>The node that runs it.</summary>
        public string Node { get; }
    }

    /// <summary>A page of the player's own matches. It may be short or empty, and still have a cursor.</summary>
    public sealed class OwnMatchPage
    {
        internal OwnMatchPage(Json json)
        {
            Matches = json["matches"].Items.Select(item => new OwnMatch(item)).ToList();
            Cursor = json["cursor"].AsStringOrNull();
        }

        /// <summary>The matches, the newest first.</summary>
        public IReadOnlyList<OwnMatch> Matches { get; }

        /// <summary>The cursor for requesting the next page; <c>null</c> on the last page.</summary>
        public string? Cursor { get; }
    }

    /// <summary>A match in which the player has a seat.</summary>
    public sealed class OwnMatch
    {
        internal OwnMatch(Json json)
        {
            Match = json["match"].AsString();
            Module = json["module"].AsString();
            Label = json["label"];
            Status = json["status"].AsString();
        }

        /// <summary>The match's id.</summary>
        public string Match { get; }

        /// <summary>The name of its module.</summary>
        public string Module { get; }

        /// <summary>The match's label: an object with string values.</summary>
        public Json Label { get; }

        /// <summary>The match's status: <c>running</c>, <c>sleeping</c> or <c>waiting</c>. Later versions may add others.</summary>
        public string Status { get; }
    }

    /// <summary>A page of mods.</summary>
    public sealed class ModPage
    {
        internal ModPage(Json json)
        {
            Modules = json["modules"].Items.Select(item => new ListedModule(item)).ToList();
            Cursor = json["cursor"].AsStringOrNull();
        }

        /// <summary>The mods, those with the most players first.</summary>
        public IReadOnlyList<ListedModule> Modules { get; }

        /// <summary>The cursor for requesting the next page; <c>null</c> on the last page.</summary>
        public string? Cursor { get; }
    }

    /// <summary>A mod in a listing. Its texts are untrusted: display them with rich text turned off.</summary>
    public sealed class ListedModule
    {
        internal ListedModule(Json json)
        {
            Module = json["module"].AsString();
            Modder = json["modder"].AsString();
            Version = json["version"].AsString();
            Title = json["title"].AsString();
            Author = json["author"].AsString();
            Description = json["description"].AsString();
            Players = json["players"].AsInt();
        }

        /// <summary>The mod's module name, <c>MODDER.NAME</c>. Use it to start a match of the mod.</summary>
        public string Module { get; }

        /// <summary>The name under which the operator registered the mod's publisher.</summary>
        public string Modder { get; }

        /// <summary>The version in its manifest.</summary>
        public string Version { get; }

        /// <summary>Its title, of up to 64 characters.</summary>
        public string Title { get; }

        /// <summary>Its author, as the manifest names them, in up to 64 characters.</summary>
        public string Author { get; }

        /// <summary>Its description, of up to 500 characters.</summary>
        public string Description { get; }

        /// <summary>How many players are connected to its matches, as of a few seconds ago.</summary>
        public int Players { get; }
    }

    /// <summary>A world.</summary>
    public sealed class WorldInfo
    {
        internal WorldInfo(Json json)
        {
            World = json["world"].AsString();
            IsOnline = json["online"].AsBool();
            Why = json["why"].AsStringOrNull();
            Zones = json["zones"].Items.Select(item => new ZoneInfo(item)).ToList();
        }

        /// <summary>The world's name.</summary>
        public string World { get; }

        /// <summary>Whether it can be entered.</summary>
        public bool IsOnline { get; }

        /// <summary>The reason why the world is offline.</summary>
        public string? Why { get; }

        /// <summary>Its zones.</summary>
        public IReadOnlyList<ZoneInfo> Zones { get; }
    }

    /// <summary>A zone of a world.</summary>
    public sealed class ZoneInfo
    {
        internal ZoneInfo(Json json)
        {
            Zone = json["zone"].AsString();
            Match = json["match"].AsStringOrNull();
            State = json["state"].AsString();
            Players = json["players"].AsInt();
            Neighbours = json["neighbours"].Items.Select(item => item.AsString()).ToList();
        }

        /// <summary>The zone's name.</summary>
        public string Zone { get; }

        /// <summary>The id of the match that runs the zone now.</summary>
        public string? Match { get; }

        /// <summary>The zone's state: <c>running</c>, <c>moving</c> or <c>missing</c>.</summary>
        public string State { get; }

        /// <summary>How many players are in it.</summary>
        public int Players { get; }

        /// <summary>The zones that a player can walk to from here.</summary>
        public IReadOnlyList<string> Neighbours { get; }
    }
}
