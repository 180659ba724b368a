// A player's notifications. The server may push one twice, late or not at all, so a push is delivered only if it is the next one. In any
// other case the list says what is missing.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    /// <summary>A message to a player, which waits while they are offline.</summary>
    public sealed class Notification
    {
        internal Notification(Json notification)
        {
            Number = notification["number"].AsLong();
            Kind = notification["kind"].AsString();
            Data = notification["data"].Data();
            Module = notification["module"].AsStringOrNull();
            At = notification["at"].Time();
        }

        /// <summary>Its number among the player's notifications, from 1.</summary>
        public long Number { get; }

        /// <summary>The kind that the sender gave it, such as <c>gift</c>.</summary>
        public string Kind { get; }

        /// <summary>The data that the sender gave it.</summary>
        public Json Data { get; }

        /// <summary>The module that sent it, if one did.</summary>
        public string? Module { get; }

        /// <summary>When it was sent.</summary>
        public DateTimeOffset At { get; }
    }

    /// <summary>Some of the player's notifications.</summary>
    public sealed class NotificationPage
    {
        internal NotificationPage(Json answer)
        {
            Items = answer["notifications"].ListOf(notification => new Notification(notification));
            Read = answer["read"].AsLong();
            Last = answer["last"].AsLong();
        }

        /// <summary>The notifications, in the order of their numbers.</summary>
        public IReadOnlyList<Notification> Items { get; }

        /// <summary>The number up to which all are read.</summary>
        public long Read { get; }

        /// <summary>The number of the player's newest notification, or 0.</summary>
        public long Last { get; }
    }

    /// <summary>The player's notifications.</summary>
    public sealed class Notifications
    {
        private const double RetryMs = 2000;

        private readonly RookeryClient client;
        private Action<Notification>? received;
        private string player = "";
        // The number up to which the player's notifications are delivered or read. It is unknown before the first list.
        private long? last;
        private bool isListing;
        // When to ask for what the lists so far may not have shown.
        private double listAt = double.PositiveInfinity;

        internal Notifications(RookeryClient client) => this.client = client;

        /// <summary>
        /// Raised for each unread notification, once and in order, starting with the backlog. Delivery starts when a handler is attached.
        /// </summary>
        public event Action<Notification>? Received
        {
            add
            {
                received += value;
                CatchUp();
            }
            remove => received -= value;
        }

        /// <summary>Lists the notifications that are not read yet, or those above <paramref name="after"/>: 0 lists all that are kept.</summary>
        public Task<NotificationPage> ListAsync(long? after = null, int? limit = null, CancellationToken cancellation = default) =>
            client.RequestAsync("notification.list", new Json { ["after"] = after, ["limit"] = limit }, answer => new NotificationPage(answer), cancellation);

        /// <summary>Marks all notifications up to this number as read, on all of the player's devices. They are not delivered again.</summary>
        public Task ReadAsync(long number, CancellationToken cancellation = default) =>
            client.RequestAsync("notification.read", new Json { ["number"] = number }, cancellation);

        internal void Hear(Json push)
        {
            var (notification, position) = (new Notification(push), Position());
            if (notification.Number <= position) return;
            if (notification.Number - 1 == position) Deliver(notification);
            else CatchUp();
        }

        internal void CatchUp() => listAt = double.NegativeInfinity;

        internal void Poll()
        {
            if (isListing || received is null || client.Link != LinkState.Online || client.Now < listAt) return;
            (isListing, listAt) = (true, double.PositiveInfinity);
            var (listed, asker) = (ListAsync(Position()), player);
            listed.Then(error =>
            {
                isListing = false;
                if (error is null) Take(listed.Result, asker);
                // After a final refusal the next connection asks again.
                else if (error is RookeryException { Retry: true } refusal) listAt = client.Now + refusal.Details["retry_ms"].AsDouble(RetryMs);
            });
        }

        private void Take(NotificationPage page, string asker)
        {
            if (client.Player != asker) return;
            last = Math.Max(last ?? 0, page.Read);
            // A handler may sign in as another player.
            foreach (var notification in page.Items.Where(_ => client.Player == asker)) Deliver(notification);
            if (page.Items.Count > 0 && last < page.Last) CatchUp();
        }

        private long? Position()
        {
            if (client.Player != player) (player, last) = (client.Player, null);
            return last;
        }

        private void Deliver(Notification notification)
        {
            if (notification.Number <= last || received is null) return;
            last = notification.Number;
            client.Loop.Raise(received, notification);
        }
    }
}
