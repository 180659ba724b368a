// A channel of chat as the application sees it. Each join returns an object of its own.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    /// <summary>A chat message.</summary>
    public sealed class ChatLine
    {
        internal ChatLine(string channel, Json line)
        {
            Channel = channel;
            Number = line["message"].AsLong();
            From = line["from"].AsString();
            Text = line["text"].AsString();
            At = line["at"].Time();
        }

        /// <summary>The channel's name.</summary>
        public string Channel { get; }

        /// <summary>The message's number in the channel, from 1 without gaps.</summary>
        public long Number { get; }

        /// <summary>The sender: a player's id, or <c>match:</c> and a match's.</summary>
        public string From { get; }

        /// <summary>The text.</summary>
        public string Text { get; }

        /// <summary>When it was written.</summary>
        public DateTimeOffset At { get; }
    }

    /// <summary>A channel of chat. Its events begin after the <c>Poll</c> that completed the join, so that handlers can be added first.</summary>
    public sealed class Channel
    {
        private readonly RookeryClient client;
        private readonly Channels channels;
        private readonly HashSet<string> members;
        private Queue<Json>? held = new Queue<Json>();
        // The number of the last message that this object has heard. Another join of the channel may have older ones sent again.
        private long last;

        internal Channel(RookeryClient client, Channels channels, Json joined, long? since)
        {
            (this.client, this.channels) = (client, channels);
            Name = joined["channel"].AsString();
            members = new HashSet<string>(joined["members"].Texts(), StringComparer.Ordinal);
            last = Math.Min(since ?? long.MaxValue, joined["last"].AsLong());
            // It may say that messages were missed.
            held.Enqueue(joined.With("type", "channel.joined"));
        }

        /// <summary>A chat message, including this player's own. Each arrives once and in order.</summary>
        public event Action<ChatLine>? Message;

        /// <summary>The players who joined, and those who left. <see cref="Members"/> is already updated.</summary>
        public event Action<IReadOnlyList<string>, IReadOnlyList<string>>? MembersChanged;

        /// <summary>Raised when more chat messages were missed than the server resends. <see cref="HistoryAsync"/> gets them.</summary>
        public event Action? Missed;

        /// <summary>The session has left the channel.</summary>
        public event Action? Left;

        /// <summary>The channel's name.</summary>
        public string Name { get; }

        /// <summary>The players in the channel, as far as the server reports them.</summary>
        public IReadOnlyCollection<string> Members => members;

        /// <summary>Sends a chat message, and returns its number.</summary>
        public Task<long> SayAsync(string text, CancellationToken cancellation = default) =>
            client.RequestAsync("channel.send", new Json { ["channel"] = Name, ["text"] = text }, answer => answer["message"].AsLong(), cancellation);

        /// <summary>Reads the history: the newest <paramref name="limit"/> messages below the number <paramref name="before"/>.</summary>
        public Task<IReadOnlyList<ChatLine>> HistoryAsync(long? before = null, int? limit = null, CancellationToken cancellation = default)
        {
            var fields = new Json { ["channel"] = Name, ["before"] = before, ["limit"] = limit };
            return client.RequestAsync("channel.history", fields, answer => answer["messages"].ListOf(line => new ChatLine(Name, line)), cancellation);
        }

        /// <summary>Leaves the channel. If it was joined more than once, the session stays until every one of those objects has left.</summary>
        public Task LeaveAsync(CancellationToken cancellation = default)
        {
            held?.Clear();
            return channels.Leave(this, cancellation);
        }

        internal void Hear(Json push)
        {
            if (held is null) Tell(push);
            else held.Enqueue(push);
        }

        /// <summary>Raises the events that were buffered until the application had a chance to add handlers.</summary>
        internal void Release()
        {
            while (held?.Count > 0) Tell(held.Dequeue());
            held = null;
        }

        private void Tell(Json push)
        {
            switch (push["type"].AsString())
            {
                case "channel.message" when push["message"].AsLong() > last:
                    last = push["message"].AsLong();
                    client.Loop.Raise(Message, new ChatLine(Name, push));
                    break;
                case "channel.joined":
                    last = Math.Min(last, push["last"].AsLong());
                    // After a lost connection this is how it is now: whoever came or left meanwhile is reported like the others.
                    var now = push["members"].Texts();
                    Change(now.Except(members).ToList(), members.Except(now).ToList());
                    if (push["truncated"].AsBool()) client.Loop.Raise(Missed);
                    break;
                case "channel.members":
                    Change(push["joined"].Texts(), push["left"].Texts());
                    break;
                case "channel.left":
                    client.Loop.Raise(Left);
                    break;
            }
        }

        private void Change(IReadOnlyList<string> joined, IReadOnlyList<string> left)
        {
            members.UnionWith(joined);
            members.ExceptWith(left);
            if (joined.Count + left.Count > 0) client.Loop.Raise(MembersChanged, joined, left);
        }
    }
}
