// Players who queue together.

#nullable enable

using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    /// <summary>A party as it is now.</summary>
    public sealed class PartyState
    {
        internal PartyState(Json party)
        {
            Id = party["party"].AsString();
            Code = party["code"].AsString();
            Leader = party["leader"].AsString();
            Members = party["members"].Texts();
        }

        /// <summary>The party's id, for <see cref="QueueOptions.Party"/>.</summary>
        public string Id { get; }

        /// <summary>The code by which others join.</summary>
        public string Code { get; }

        /// <summary>The player who leads.</summary>
        public string Leader { get; }

        /// <summary>The members in the order in which they joined.</summary>
        public IReadOnlyList<string> Members { get; }
    }

    /// <summary>The player's party: players who queue together.</summary>
    public sealed class Party
    {
        private readonly RookeryClient client;

        internal Party(RookeryClient client) => this.client = client;

        /// <summary>Raised when the party changes. A player who left or was removed gets one last event, as a non-member.</summary>
        public event Action<PartyState>? Changed;

        /// <summary>Creates a party, or returns the one that the player is in. Others join it by its code.</summary>
        public Task<PartyState> CreateAsync(CancellationToken cancellation = default) => Ask("party.create", new Json(), cancellation);

        /// <summary>Joins a party by its code.</summary>
        public Task<PartyState> JoinAsync(string code, CancellationToken cancellation = default) =>
            Ask("party.join", new Json { ["code"] = code }, cancellation);

        /// <summary>Leaves the party.</summary>
        public Task<PartyState> LeaveAsync(CancellationToken cancellation = default) => Ask("party.leave", new Json(), cancellation);

        /// <summary>Removes a player from the party. Only its leader may.</summary>
        public Task<PartyState> KickAsync(string player, CancellationToken cancellation = default) =>
            Ask("party.kick", new Json { ["player"] = player }, cancellation);

        internal void Hear(Json push) => client.Loop.Raise(Changed, new PartyState(push));

        private Task<PartyState> Ask(string type, Json fields, CancellationToken cancellation) =>
            client.RequestAsync(type, fields, answer => new PartyState(answer), cancellation);
    }
}
