// What the events of a match carry.

#nullable enable

using System.Collections.Generic;
using System.Linq;

namespace Rookery
{
    /// <summary>A message from the match logic.</summary>
    public readonly struct MatchData
    {
        internal MatchData(Json data, double at, long seq) => (Data, At, Seq) = (data, at, seq);

        /// <summary>The payload: a JSON value, or bytes if the module's codec is <c>binary</c>.</summary>
        public Json Data { get; }

        /// <summary>The match's clock in milliseconds.</summary>
        public double At { get; }

        /// <summary>The message's number. Numbers grow, and may skip.</summary>
        public long Seq { get; }
    }

    /// <summary>A player in a match.</summary>
    public sealed class PlayerInfo
    {
        internal PlayerInfo(Json json)
        {
            Seat = json["seat"].AsInt();
            Player = json["player"].AsString();
            Name = json["name"].AsString();
            Role = json["role"].AsString();
        }

        /// <summary>The player's seat.</summary>
        public int Seat { get; }

        /// <summary>The player's id.</summary>
        public string Player { get; }

        /// <summary>The player's name.</summary>
        public string Name { get; }

        /// <summary><c>player</c>, <c>spectator</c> or <c>bot</c>.</summary>
        public string Role { get; }

        internal static List<PlayerInfo> ListOf(Json players) => players.Items.Select(item => new PlayerInfo(item)).ToList();
    }

    /// <summary>A seat that was given up.</summary>
    public sealed class Departure
    {
        internal Departure(int seat, string reason) => (Seat, Reason) = (seat, reason);

        /// <summary>The seat.</summary>
        public int Seat { get; }

        /// <summary><c>left</c>, <c>timed_out</c>, <c>kicked</c>, <c>transferred</c> or <c>ended</c>.</summary>
        public string Reason { get; }
    }

    /// <summary>A change of the players in a match.</summary>
    public sealed class PlayersChange
    {
        internal PlayersChange(Json json)
        {
            Joined = PlayerInfo.ListOf(json["joined"]);
            Left = json["left"].Items.Select(item => new Departure(item["seat"].AsInt(), item["reason"].AsString())).ToList();
            Away = json["away"].Items.Select(item => item.AsInt()).ToList();
            Back = json["back"].Items.Select(item => item.AsInt()).ToList();
        }

        /// <summary>
        /// Builds the change from the difference between two player lists. <paramref name="own"/> was this player's seat. The
        /// reason why the other players left is unknown.
        /// </summary>
        internal PlayersChange(IReadOnlyDictionary<int, PlayerInfo> before, IReadOnlyDictionary<int, PlayerInfo> after, int own)
        {
            Joined = Only(after, before).ToList();
            Left = Only(before, after).Select(gone => new Departure(gone.Seat, gone.Seat == own ? "timed_out" : "left")).ToList();
            Away = Back = new List<int>();

            static IEnumerable<PlayerInfo> Only(IReadOnlyDictionary<int, PlayerInfo> one, IReadOnlyDictionary<int, PlayerInfo> other) =>
                one.Values.Where(seated => other.GetValueOrDefault(seated.Seat)?.Player != seated.Player);
        }

        /// <summary>The players who have joined.</summary>
        public IReadOnlyList<PlayerInfo> Joined { get; }

        /// <summary>The seats that were given up.</summary>
        public IReadOnlyList<Departure> Left { get; }

        /// <summary>The seats whose players have lost their connection.</summary>
        public IReadOnlyList<int> Away { get; }

        /// <summary>The seats whose players have reconnected.</summary>
        public IReadOnlyList<int> Back { get; }
    }
}
