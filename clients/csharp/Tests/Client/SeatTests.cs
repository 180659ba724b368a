// The new seat after a grace period, and queues whose matches do not take the player.

#nullable enable

using System.Collections.Generic;
using System.Linq;

namespace Rookery.Tests.Client
{
    public static class SeatTests
    {
        [Test]
        public static void ANewSeatFollowsThePlayersThatWereMissedAndOneReset()
        {
            var (rig, heard) = (Rig.Online(), new List<string>());
            var join = rig.Client.JoinMatchAsync(Rig.MatchId, password: "sesame");
            rig.Answer("match.join", Rig.Joined().With("players", Json.Array(Player(1, "ana"), Player(2, "ben"), Player(3, "cem"))));
            var match = Rig.Result(join);
            match.PlayersChanged += change =>
                heard.AddRange(change.Joined.Select(one => $"{one.Seat} joined").Concat(change.Left.Select(one => $"{one.Seat} {one.Reason}")));
            match.Reset += () => heard.Add("reset");
            match.Reseated += previous => heard.Add($"{previous} to {match.Seat}");
            rig.Socket.Events.Enqueue(SocketEvent.Closed());
            rig.Pass();
            rig.Pass(1500);
            rig.Open();
            rig.Answer("match.join", Rig.Joined().With("seat", 4).With("seq", 20).With("players", Json.Array(Player(3, "cem"), Player(4, "ana"))));
            rig.Socket.Say(new Json { ["type"] = "match.reset", ["match"] = Rig.MatchId, ["seq"] = 20, ["n"] = 0 });
            rig.Pass();
            Check.Equal("4 joined, 1 timed_out, 2 left, reset, 1 to 4", string.Join(", ", heard));
            Check.Equal("sesame", rig.Socket.Last("match.join")["password"].AsString());
        }

        [Test]
        public static void AQueueWaitsAgainIfTheEarlierMatchIsOverAndFailsWithTheGamesTextIfTheNextRefuses()
        {
            var rig = Rig.Online();
            var queued = rig.Client.QueueAsync("duel");
            rig.Answer("queue.join", Rig.Error("queue.already_waiting").With("details", new Json { ["match"] = "earlier" }));
            rig.Answer("match.join", Rig.Error("match.closed"));
            Check.Equal((2, false), (rig.Socket.Count("queue.join"), rig.Socket.Last("queue.join")["resume"].AsBool()));
            rig.Answer("queue.join", new Json { ["type"] = "queue.joined", ["ticket"] = "t" });
            rig.Socket.Say(new Json { ["type"] = "queue.matched", ["ticket"] = "t", ["match"] = Rig.MatchId });
            rig.Pass();
            rig.Answer("match.join", Rig.Error("match.refused").With("details", new Json { ["reason"] = "members only" }));
            Check.Equal("members only", Check.Throws<RookeryException>(() => Rig.Result(queued)).Message);
            Check.Equal(1, rig.Socket.Count("queue.leave"));
        }

        private static Json Player(int seat, string player) => new Json { ["seat"] = seat, ["player"] = player };
    }
}
