// The client's services besides matches, and which of them hears a push.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    public sealed partial class RookeryClient
    {
        // These and the services are set by OnCreated.
        private Channels channels = null!;
        private Tickets tickets = null!;

        /// <summary>A match was formed for this player without a pending <see cref="QueueAsync"/>, as when the party's leader queued: join it.</summary>
        public event Action<FormedMatch>? Matched;

        /// <summary>A direct message from another player, in a channel that was not joined with <see cref="JoinChannelAsync"/>.</summary>
        public event Action<ChatLine>? DirectMessage;

        /// <summary>A friendship or membership of the player has changed. Changes during a lost connection are not reported.</summary>
        public event Action<Relation>? RelationChanged;

        /// <summary>The player's party.</summary>
        public Party Party { get; private set; } = null!;

        /// <summary>The API for players' online status.</summary>
        public Presence Presence { get; private set; } = null!;

        /// <summary>The player's values on the server.</summary>
        public PlayerStorage Storage { get; private set; } = null!;

        /// <summary>The API for the player's account: its sign-in methods, data export and deletion.</summary>
        public PlayerAccount Account { get; private set; } = null!;

        /// <summary>The player's friends.</summary>
        public Relations Friends { get; private set; } = null!;

        /// <summary>The players whom the player has blocked.</summary>
        public Relations Blocks { get; private set; } = null!;

        /// <summary>Groups of players.</summary>
        public Groups Groups { get; private set; } = null!;

        /// <summary>The player's notifications.</summary>
        public Notifications Notifications { get; private set; } = null!;

        /// <summary>
        /// Waits in a queue until a match is formed, and joins it. Cancelling withdraws the ticket. Fails with
        /// <c>queue.expired</c> if no match was found in time, and with <c>aborted</c> if a later call joins the same queue with other
        /// options. After a restart it returns the match that the player has from this queue: see <see cref="QueueOptions.Resume"/>.
        /// </summary>
        public Task<Match> QueueAsync(string queue, QueueOptions? options = null, CancellationToken cancellation = default)
        {
            var (fields, ctx) = ((options ?? new QueueOptions()).ToRequest(queue), Machine.Frames.CopyPayload(options?.Context));
            return tickets.Wait(fields, Enter, cancellation).Catch(GoBack);

            Task<Match> Enter(string match) => JoinMatchAsync(match, options?.Context is null ? null : ctx, cancellation: cancellation);

            Task<Match>? GoBack(RookeryException why) =>
                why.Code == "queue.already_waiting" && why.Details["match"].AsStringOrNull() is { } match ? Enter(match).Catch(WaitAgain) : null;

            // That match may have ended, or have no seat for the player any more.
            Task<Match>? WaitAgain(RookeryException why) =>
                why.Code.StartsWith("match.", StringComparison.Ordinal) ? tickets.Wait(fields.With("resume", false), Enter, cancellation) : null;
        }

        /// <summary>Joins a chat channel, such as <c>room:lobby</c>. With <paramref name="since"/>, stored messages above that number come first.</summary>
        public Task<Channel> JoinChannelAsync(string channel, long? since = null, CancellationToken cancellation = default) =>
            channels.Join(channel, since, cancellation);

        /// <summary>Returns the player's counters in a module's namespace. A counter that was never changed is absent.</summary>
        public Task<IReadOnlyDictionary<string, long>> CountersAsync(string module, CancellationToken cancellation = default) =>
            RequestAsync<IReadOnlyDictionary<string, long>>(
                "counter.list",
                new Json { ["module"] = module },
                answer => answer["counters"].Fields.ToDictionary(counter => counter.Key, counter => counter.Value.AsLong(), StringComparer.Ordinal),
                cancellation);

        /// <summary>Returns one of the boards that a module declares.</summary>
        /// <param name="module">The module's name.</param>
        /// <param name="board">The board's name.</param>
        /// <param name="bucket">A part of the board that is ranked by itself. Default: the scores without a bucket.</param>
        /// <param name="period">0 is the current period, -1 the one before, and so on. Default: 0.</param>
        public Leaderboard Leaderboard(string module, string board, string? bucket = null, int? period = null) =>
            new Leaderboard(this, new Json { ["module"] = module, ["board"] = board, ["bucket"] = bucket, ["period"] = period });

        /// <summary>Lists the cluster's regions with their nodes.</summary>
        public Task<IReadOnlyList<Region>> RegionsAsync(CancellationToken cancellation = default) =>
            RequestAsync("region.list", null, answer => answer["regions"].ListOf(region => new Region(region)), cancellation);

        /// <summary>
        /// Measures the round trip to each region in milliseconds, for <see cref="QueueOptions.RoundTrips"/>. Each includes the wait for the next
        /// <see cref="Poll"/>. Regions that do not answer in time are left out.
        /// </summary>
        public Task<IReadOnlyDictionary<string, int>> RoundTripsAsync(double timeoutMs = 3000, CancellationToken cancellation = default) =>
            Loop.Start<IReadOnlyDictionary<string, int>>(cancellation, pending =>
            {
                var regions = RegionsAsync(cancellation);
                regions.Then(error =>
                {
                    if (pending.HasEnded(cancellation)) return;
                    if (error is null) RoundTrips.Measure(this, regions.Result, timeoutMs, pending);
                    else pending.Reject(error);
                });
            });

        partial void OnCreated()
        {
            (channels, tickets) = (new Channels(this), new Tickets(this, push =>
            {
                if (push["type"].AsString() == "queue.matched") Loop.Raise(Matched, new FormedMatch(push));
                else Loop.Raise(Push, push);
            }));
            (Party, Presence, Storage, Account) = (new Party(this), new Presence(this), new PlayerStorage(this), new PlayerAccount(this));
            (Friends, Blocks) = (new Relations(this, "friend"), new Relations(this, "block"));
            (Groups, Notifications) = (new Groups(this), new Notifications(this));
        }

        partial void OnPoll() => Notifications.Poll();

        partial void OnPush(Json message)
        {
            IsPushTaken = true;
            if (channels.Hear(message)) return;
            var type = message["type"].AsString();
            if (type == "channel.message") Loop.Raise(DirectMessage, new ChatLine(message["channel"].AsString(), message));
            else if (type is "queue.matched" or "queue.expired") tickets.Hear(message);
            else if (type == "party.state") Party.Hear(message);
            else if (type == "presence.changed") Presence.Hear(message);
            else if (type == "notification.received") Notifications.Hear(message);
            else if (type == "relation.changed") Loop.Raise(RelationChanged, Relation.Of(message));
            else IsPushTaken = false;
        }

        partial void OnLinkChanged(LinkState state, RookeryException? why)
        {
            if (why is { }) tickets.Stop(why);
            Notifications.CatchUp();
        }

        partial void OnSessionEnded()
        {
            // A ticket belongs to the player, so it would outlive the session.
            foreach (var ticket in tickets.Stop(new RookeryException("offline", "the session is closed")))
            {
                Tell(new Json { ["type"] = "queue.leave", ["ticket"] = ticket });
            }
            channels.End();
        }
    }
}
