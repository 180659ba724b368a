// The channel objects of a session. The session is in a channel as long as one of them has not left.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    internal sealed class Channels
    {
        private readonly RookeryClient client;
        private readonly List<Channel> open = new List<Channel>();
        private int joining;

        public Channels(RookeryClient client) => this.client = client;

        public Task<Channel> Join(string name, long? since, CancellationToken cancellation) => client.Loop.Start<Channel>(cancellation, pending =>
        {
            // The request itself is not cancelled, because the server may have joined already: the answer is followed by a leave.
            var joined = client.RequestAsync("channel.join", new Json { ["channel"] = name, ["since"] = since }, CancellationToken.None);
            joining++;
            joined.Then(error =>
            {
                joining--;
                if (error is { }) pending.Reject(error);
                else if (pending.HasEnded(cancellation)) Open(joined.Result, since).LeaveAsync(CancellationToken.None).Forget();
                else pending.Resolve(Open(joined.Result, since));
            });
        });

        public Task Leave(Channel channel, CancellationToken cancellation) => client.Loop.Start<bool>(cancellation, pending =>
        {
            if (!open.Remove(channel)) pending.Resolve(true);
            else if (!TryLeave()) client.Loop.Watch(TryLeave);

            bool TryLeave()
            {
                // The server takes chat requests in order, so a leave behind a join would undo that join.
                if (joining > 0) return false;
                if (open.Any(other => other.Name == channel.Name)) End(null);
                else client.RequestAsync("channel.leave", new Json { ["channel"] = channel.Name }, CancellationToken.None).Then(End);
                return true;
            }

            void End(Exception? error)
            {
                TellLeft(channel);
                if (error is null) pending.Resolve(true);
                else pending.Reject(error);
            }
        });

        /// <summary>Delivers a server push to every <c>Channel</c> object of its channel. Returns whether there was any.</summary>
        public bool Hear(Json push)
        {
            var channels = Of(push);
            // The server has taken the session out, as it does when the player is removed from a group.
            var isOut = push["type"].AsString() is "channel.left" or "error";
            foreach (var channel in channels)
            {
                if (isOut) open.Remove(channel);
                channel.Hear(isOut ? Left(channel.Name) : push);
            }
            return channels.Count > 0;
        }

        /// <summary>Reports every open channel as left. Called when the session has ended.</summary>
        public void End()
        {
            foreach (var channel in open) TellLeft(channel);
            open.Clear();
        }

        private static Json Left(string name) => new Json { ["type"] = "channel.left", ["channel"] = name };

        private void TellLeft(Channel channel) => client.Loop.Post(() => channel.Hear(Left(channel.Name)));

        private Channel Open(Json joined, long? since)
        {
            var channel = new Channel(client, this, joined, since);
            open.Add(channel);
            client.Loop.Later(channel.Release);
            return channel;
        }

        private List<Channel> Of(Json push)
        {
            var name = push["channel"].AsStringOrNull() ?? push["details"]["channel"].AsStringOrNull();
            return open.FindAll(channel => channel.Name == name);
        }
    }
}
