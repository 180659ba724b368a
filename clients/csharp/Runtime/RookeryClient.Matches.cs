// Finding, creating and joining matches and worlds. A join that is cancelled is aborted, or gives up the seat that it gets,
// unless that is a lasting one that the player had before.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Rookery.Machine;

namespace Rookery
{
    public sealed partial class RookeryClient
    {
        /// <summary>
        /// Returns the matches in which the player has a seat or a reservation, and their matchmaking tickets. It also works
        /// after a restart, and from another device.
        /// </summary>
        public Task<CurrentPlaces> CurrentAsync(CancellationToken cancellation = default) =>
            RequestAsync("player.current", null, answer => new CurrentPlaces(answer), cancellation);

        /// <summary>Joins the module's fullest match that has room, or creates one.</summary>
        /// <param name="module">The module's name.</param>
        /// <param name="ctx">What the match logic's <c>join</c> gets.</param>
        /// <param name="label">Keys and values that the match's label must have. Booleans and numbers count as their texts.</param>
        /// <param name="parameters">What a new match starts with.</param>
        /// <param name="resume">Whether the search leads back to a seat that the player still has, after a restart or on another device.</param>
        /// <param name="cancellation">Gives up the join.</param>
        public Task<Match> QuickMatchAsync(
            string module, Json? ctx = null, Json? label = null, Json? parameters = null, bool resume = true, CancellationToken cancellation = default)
        {
            var fields = new Json { ["module"] = module, ["ctx"] = ctx, ["label"] = label, ["params"] = parameters, ["resume"] = resume };
            return JoinAsync("match.quick", fields, cancellation);
        }

        /// <summary>Joins a match by its id, its name or its room code. The <paramref name="role"/> is <c>player</c> or <c>spectator</c>.</summary>
        public Task<Match> JoinMatchAsync(
            string match, Json? ctx = null, string? role = null, string? password = null, CancellationToken cancellation = default) =>
            JoinAsync("match.join", new Json { ["match"] = match, ["ctx"] = ctx, ["role"] = role, ["password"] = password }, cancellation);

        /// <summary>Enters a world: the given zone, the zone in which the player still has a seat, or else the world's entry.</summary>
        public Task<Match> EnterWorldAsync(string world, Json? ctx = null, string? zone = null, CancellationToken cancellation = default) =>
            JoinAsync("world.enter", new Json { ["world"] = world, ["ctx"] = ctx, ["zone"] = zone }, cancellation);

        /// <summary>Creates a match and returns its id. It seats nobody: join it next. Every new seat needs the <paramref name="password"/>.</summary>
        public Task<string> CreateMatchAsync(
            string module, Json? parameters = null, string? name = null, bool isPrivate = false, string? password = null,
            CancellationToken cancellation = default)
        {
            var fields = new Json { ["module"] = module, ["params"] = parameters, ["name"] = name, ["private"] = isPrivate ? true : Json.Absent };
            return RequestAsync("match.create", fields.With("password", password), answer => answer["match"].AsString(), cancellation);
        }

        /// <summary>Creates a private match with a short code. It seats nobody: everybody joins by <c>JoinMatchAsync</c> with the code.</summary>
        public Task<Room> CreateRoomAsync(string module, Json? parameters = null, string? password = null, CancellationToken cancellation = default)
        {
            var fields = new Json { ["module"] = module, ["params"] = parameters, ["private"] = true, ["code"] = true, ["password"] = password };
            return RequestAsync("match.create", fields, answer => new Room(answer), cancellation);
        }

        /// <summary>
        /// Lists public matches. <paramref name="label"/> filters by label: an object of strings, booleans and numbers. <paramref
        /// name="cursor"/> comes from the previous page. <paramref name="joinable"/> selects the matches that accept players now (true) or
        /// those that do not (false).
        /// </summary>
        public Task<MatchPage> ListMatchesAsync(
            string? module = null, Json? label = null, int? limit = null, string? cursor = null, bool? joinable = null,
            CancellationToken cancellation = default)
        {
            var fields = MatchFilter(module, label, limit, joinable).With("cursor", cursor);
            return RequestAsync("match.list", fields, answer => new MatchPage(answer), cancellation);
        }

        /// <summary>
        /// Lists the matches in which the player has a seat, without waking those that sleep. <paramref name="cursor"/> comes
        /// from the previous page.
        /// </summary>
        public Task<OwnMatchPage> MineAsync(string? module = null, int? limit = null, string? cursor = null, CancellationToken cancellation = default)
        {
            var fields = new Json { ["module"] = module, ["limit"] = (double?)limit, ["cursor"] = cursor };
            return RequestAsync("match.mine", fields, answer => new OwnMatchPage(answer), cancellation);
        }

        /// <summary>
        /// Calls <paramref name="show"/> with the public matches that pass the filter, and again whenever the list changes. It
        /// keeps running across reconnects, sign-ins and errors, until the result is disposed.
        /// </summary>
        public IDisposable WatchMatches(
            Action<IReadOnlyList<ListedMatch>> show, string? module = null, Json? label = null, int? limit = null, bool? joinable = null)
        {
            var fields = MatchFilter(module, label, limit, joinable).With("shared", true);
            return new MatchWatch(this, MessageOf("match.list", fields), show ?? throw new ArgumentNullException(nameof(show)));
        }

        /// <summary>Lists the mods, those with the most players first. The <paramref name="cursor"/> is that of the page before.</summary>
        public Task<ModPage> ListModsAsync(int? limit = null, string? cursor = null, CancellationToken cancellation = default)
        {
            var fields = new Json { ["limit"] = (double?)limit, ["cursor"] = cursor };
            return RequestAsync("module.list", fields, answer => new ModPage(answer), cancellation);
        }

        /// <summary>Lists the worlds with their zones.</summary>
        public Task<IReadOnlyList<WorldInfo>> ListWorldsAsync(CancellationToken cancellation = default) =>
            RequestAsync<IReadOnlyList<WorldInfo>>("world.list", null, answer => answer["worlds"].Items.Select(world => new WorldInfo(world)).ToList(), cancellation);

        internal void Join(Json message, Pending<Match> pending) => Ask(message, Seat, pending);

        private static Json MatchFilter(string? module, Json? label, int? limit, bool? joinable) =>
            new Json { ["module"] = module, ["label"] = label, ["limit"] = (double?)limit, ["joinable"] = joinable ?? Json.Absent };

        private static Match Seat(SignedIn asker, Effect.Answer joined)
        {
            var key = joined.Seat!.Value;
            if (!asker.Matches.TryGetValue(key, out var listeners)) asker.Matches[key] = listeners = new List<Match>();
            return new Match(asker.Driver, key, joined.Message, listeners, () => asker.Matches.Remove(key));
        }

        private static void HearMatch(SignedIn from, Effect.Match effect)
        {
            if (!from.Matches.TryGetValue(effect.Seat, out var listeners)) return;
            foreach (var match in listeners) match.Hear(effect.Event);
            if (effect.Event is MatchEvent.Over) from.Matches.Remove(effect.Seat);
        }

        private Task<Match> JoinAsync(string type, Json fields, CancellationToken cancellation)
        {
            var message = MessageOf(type, fields);
            return Loop.Start<Match>(cancellation, pending => Join(message, pending));
        }
    }
}
