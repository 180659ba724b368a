// What the server says, and what the session notes of it in order to ask for it again on its next connection.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery.Machine
{
    internal sealed partial class Session
    {
        // No node takes less than this (`limits.frame`).
        private const int FrameMin = 1024;

        // The last line that was heard of each channel.
        private readonly OrderedMap<long> channels = new OrderedMap<long>();
        private readonly OrderedMap<Json> watched = new OrderedMap<Json>();
        private readonly List<string> tickets = new List<string>();
        // The receipts of results that are not settled yet, by match.
        private readonly OrderedMap<long> unconfirmed = new OrderedMap<long>();
        private Json status = Json.Absent;

        private static bool IsSet(Json flag) => flag.HasValue && !flag.Equals((Json)false);

        private void Hear(Json message)
        {
            link.Heard(Now);
            var type = message["type"].AsString();
            if (message["id"].HasValue) Answered(message["id"].AsLong(), message);
            else if (type.StartsWith("match.", StringComparison.Ordinal) && type != "match.settled")
            {
                // An end whose commits are refused or unconfirmed.
                if (message["commits"].HasValue && Note(type, message)) Report(message);
                foreach (var seat in seats.ToArray())
                {
                    if (seat.Match == message["match"].AsStringOrNull()) seat.Hear(message);
                }
            }
            else if (Note(type, message)) Report(message);
        }

        // Returns whether the application is to hear the push too.
        private bool Note(string type, Json push)
        {
            var (channel, details) = (push["channel"].AsString(), push["details"]);
            switch (type)
            {
                case "session.going_away" when push["reason"].AsString() == "direct":
                    OfferShortcut(Urls(push["nodes"]));
                    return false;
                case "session.going_away":
                    link.Places.Leave(Urls(push["nodes"]));
                    if (push["reason"].AsString() is "draining" or "shutdown") link.Drained();
                    Lose();
                    return false;
                case "session.replaced":
                    Replaced();
                    return false;
                case "channel.joined" when !hasOverlapped:
                    // The answer to what `resume` named: missed lines follow.
                    channels.Set(channel, Math.Min(channels.Get(channel, long.MaxValue), push["last"].AsLong()));
                    return true;
                case "channel.message":
                    // Lines between two players come without a join.
                    if (push["message"].AsLong() <= channels.Get(channel, 0)) return false;
                    channels.Set(channel, push["message"].AsLong());
                    return true;
                case "channel.left" or "error" when IsSet(details["banned"]) || IsSet(details["disconnected"]):
                    // An operator has ended the session.
                    Stop(Reason.Of(push));
                    return false;
                case "channel.left" or "error":
                    channels.Remove(push["channel"].AsString(details["channel"].AsString()));
                    return true;
                case "match.ended" when push["receipt"].HasValue:
                    unconfirmed.Set(push["match"].AsString(), push["receipt"].AsLong());
                    return true;
                case "match.settled":
                    // Two connections that overlap may both bring it.
                    if (unconfirmed.Get(push["match"].AsString(), -1) < 0) return false;
                    unconfirmed.Remove(push["match"].AsString());
                    return true;
                case "presence.changed":
                    watched.Set(push["player"].AsString(), push);
                    return true;
                case "queue.matched" or "queue.expired":
                    tickets.Remove(push["ticket"].AsString());
                    return true;
                default:
                    return true;
            }
        }

        private void Answered(long id, Json answer)
        {
            if (!asked.Remove(id, out var request)) return;
            var type = answer["type"].AsString();
            if (type == "session.opened") Clock.Opened(Now);
            if (type is "session.opened" or "session.pong" && answer["now"].Kind == JsonKind.Number)
            {
                Clock.Heard(Now, request.SentAt, answer["now"].AsDouble());
            }
            request.Hear(answer);
        }

        private void Follow(Json request, Json answer)
        {
            var type = request["type"].AsString();
            switch (type)
            {
                case "channel.join":
                    channels.Set(answer["channel"].AsString(), Math.Min(request["since"].AsLong(long.MaxValue), answer["last"].AsLong()));
                    break;
                case "channel.leave":
                    channels.Remove(answer["channel"].AsString());
                    break;
                case "presence.set":
                    status = request["status"];
                    break;
                case "presence.watch" or "presence.unwatch":
                    if (type == "presence.unwatch") watched.Clear();
                    foreach (var player in Required(answer, "players").Items) watched.Set(player["player"].AsString(), player);
                    break;
                case "queue.join":
                    if (!tickets.Contains(answer["ticket"].AsString())) tickets.Add(answer["ticket"].AsString());
                    break;
                case "queue.leave":
                    tickets.Remove(answer["ticket"].AsString());
                    break;
            }
        }

        private void Unfollow()
        {
            status = Json.Absent;
            channels.Clear();
            unconfirmed.Clear();
            watched.Clear();
            tickets.Clear();
        }

        private void AskAgain()
        {
            if (status.HasValue) Say(new Json { ["type"] = "presence.set", ["status"] = status });
            if (watched.Count > 0) WatchAgain();
            foreach (var ticket in tickets) LookFor(ticket);
        }

        private void WatchAgain()
        {
            var players = Json.Array(watched.Keys().Select(player => (Json)player));
            Ask(new Json { ["type"] = "presence.watch", ["players"] = players }, answer =>
            {
                foreach (var player in answer["players"].Items)
                {
                    var before = watched.Get(player["player"].AsString(), Json.Absent);
                    if (before["online"].Equals(player["online"]) && before["status"].Equals(player["status"])) continue;
                    watched.Set(player["player"].AsString(), player);
                    Report(player.With("type", "presence.changed"));
                }
            });
        }

        // A ticket may have expired while nobody could hear it.
        private void LookFor(string ticket) => Ask(new Json { ["type"] = "queue.status", ["ticket"] = ticket }, answer =>
        {
            if (answer["state"].AsString() != "expired" && answer["code"].AsString() != "queue.unknown") return;
            if (tickets.Remove(ticket)) Report(new Json { ["type"] = "queue.expired", ["ticket"] = ticket });
        });

        // The server closed the connection because of a frame's size, and would do so again: a proxy does not say its limit.
        // The largest request is refused, of equals the earliest, and so are later ones of its size.
        private void DropLargest()
        {
            if (asked.Count == 0 || link.Phase != Phase.Open) return;
            var (largest, sizeMax) = (0L, -1);
            foreach (var request in asked)
            {
                var size = Frames.PayloadBytes(request.Value.Message);
                if (size > sizeMax || (size == sizeMax && request.Key < largest)) (largest, sizeMax) = (request.Key, size);
            }
            FrameMax = Math.Max(sizeMax, FrameMin);
            TooLarge(largest);
        }

        private void TooLarge(long id)
        {
            var text = FormattableString.Invariant($"the server takes no frame above {FrameMax} bytes");
            Answered(id, new Reason("too_large", text, new Json { ["max"] = FrameMax }).ToMessage());
        }
    }
}
