// The signatures of 0.3.0 for methods that have more parameters now. Compiled programs call them, and so does source that gives the
// token by its position. They have no defaults, so no call is ambiguous.

#nullable enable

using System;
using System.Collections.Generic;
using System.ComponentModel;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    public sealed partial class RookeryClient
    {
        /// <summary>Joins the module's match in which the player still sits, its fullest match that has room, or a new one.</summary>
        [EditorBrowsable(EditorBrowsableState.Never)]
        public Task<Match> QuickMatchAsync(string module, Json? ctx, Json? label, Json? parameters, CancellationToken cancellation) =>
            QuickMatchAsync(module, ctx, label, parameters, resume: true, cancellation);

        /// <summary>Joins a match without a password.</summary>
        [EditorBrowsable(EditorBrowsableState.Never)]
        public Task<Match> JoinMatchAsync(string match, Json? ctx, string? role, CancellationToken cancellation) =>
            JoinMatchAsync(match, ctx, role, password: null, cancellation);

        /// <summary>Creates a match without a password, and returns its id.</summary>
        [EditorBrowsable(EditorBrowsableState.Never)]
        public Task<string> CreateMatchAsync(string module, Json? parameters, string? name, bool isPrivate, CancellationToken cancellation) =>
            CreateMatchAsync(module, parameters, name, isPrivate, password: null, cancellation);

        /// <summary>Creates a private match with a short code and no password.</summary>
        [EditorBrowsable(EditorBrowsableState.Never)]
        public Task<Room> CreateRoomAsync(string module, Json? parameters, CancellationToken cancellation) =>
            CreateRoomAsync(module, parameters, password: null, cancellation);

        /// <summary>Lists public matches, joinable or not.</summary>
        [EditorBrowsable(EditorBrowsableState.Never)]
        public Task<MatchPage> ListMatchesAsync(string? module, Json? label, int? limit, string? cursor, CancellationToken cancellation) =>
            ListMatchesAsync(module, label, limit, cursor, joinable: null, cancellation);

        /// <summary>Watches public matches, joinable or not, until the result is disposed.</summary>
        [EditorBrowsable(EditorBrowsableState.Never)]
        public IDisposable WatchMatches(Action<IReadOnlyList<ListedMatch>> show, string? module, Json? label, int? limit) =>
            WatchMatches(show, module, label, limit, joinable: null);
    }
}
