// Requests and matches: what happens inside `Poll()`, and what must not happen outside of it.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery.Tests.Client
{
    public static class PollTests
    {
        [Test]
        public static void EventsAndCompletionsWaitForPoll()
        {
            var (rig, states) = (Rig.Online(), new List<LinkState>());
            rig.Client.LinkChanged += (state, _) => states.Add(state);
            var ping = rig.Client.PingAsync();
            rig.Client.Close();
            Check.Equal((0, false), (states.Count, ping.IsCompleted));
            rig.Pass();
            Check.Equal((LinkState.Offline, "offline"), (states.Single(), Rig.CodeOf(ping)));
        }

        [Test]
        public static void HandlersThatAreAttachedAfterTheJoiningPollMissNothing()
        {
            var (rig, heard) = (Rig.Online(), new List<long>());
            var join = rig.Client.QuickMatchAsync("duel");
            rig.Socket.Answer("match.quick", Rig.Joined());
            rig.Socket.Say(Rig.Data(1));
            rig.Pass();
            Rig.Result(join).Data += data => heard.Add(data.Seq);
            rig.Socket.Say(Rig.Data(2));
            rig.Pass();
            Check.Equal("1 2", string.Join(" ", heard));
        }

        [Test]
        public static void TheFirstHandlerOfMessagesMissesNoneHoweverLateItIsAttached()
        {
            var (rig, heard) = (Rig.Online(), new List<long>());
            var match = rig.Join();
            rig.Socket.Say(Rig.Data(1));
            rig.Pass();
            rig.Pass();
            match.Data += data => heard.Add(data.Seq);
            rig.Socket.Say(Rig.Data(2));
            rig.Pass();
            rig.Pass();
            Check.Equal("1 2", string.Join(" ", heard));
        }

        [Test]
        public static void AThrowingHandlerIsReportedAndHarmsNobody()
        {
            var (rig, heard, errors) = (Rig.Online(), 0, new List<RookeryException>());
            var match = rig.Join();
            match.Data += _ => throw new FormatException("mine");
            match.Data += _ => heard++;
            rig.Client.Error += _ => throw new FormatException("mine too");
            rig.Client.Error += errors.Add;
            rig.Socket.Say(Rig.Data(1));
            rig.Socket.Say(Rig.Data(2));
            rig.Pass();
            Check.Equal((2, 2, 2, false), (heard, errors.Count, rig.Logged.Count, rig.Socket.IsDisposed));
            Check.Equal(("handler_failed", "mine"), (errors[0].Code, errors[0].InnerException!.Message));
        }

        [Test]
        public static void PollInsideOfPollIsRefused()
        {
            var rig = Rig.Online();
            rig.Join().Data += _ => rig.Client.Poll();
            rig.Socket.Say(Rig.Data(1));
            rig.Pass();
            Check.That(rig.Logged.Single().Contains("inside Poll"));
        }

        [Test]
        public static void ACancelledJoinGivesItsSeatUp()
        {
            var (rig, stop) = (Rig.Online(), new CancellationTokenSource());
            var join = rig.Client.QuickMatchAsync("duel", cancellation: stop.Token);
            stop.Cancel();
            rig.Answer("match.quick", Rig.Joined());
            Check.Equal((true, 1), (join.IsCanceled, rig.Socket.Count("match.leave")));
            Check.Equal((true, 0), (rig.Client.PingAsync(stop.Token).IsCanceled, rig.Socket.Count("session.ping")));
        }

        [Test]
        public static void DisposalEndsEveryTaskAndClosesEverything()
        {
            var rig = Rig.Online();
            var match = rig.Join();
            var tasks = new List<Task> { match.SendAsync(1), rig.Client.PingAsync(), rig.Client.ClaimAsync("Ada", "secret") };
            tasks.AddRange(new[] { rig.Client.LoginAsync("Bo", "secret"), rig.Client.PingAsync() });
            rig.Client.Dispose();
            tasks.Add(rig.Client.SignInAsGuestAsync());
            Check.Equal("offline", string.Join(" ", tasks.Select(Rig.CodeOf).Skip(1).Distinct()));
            Check.That(tasks[0].IsFaulted && match.IsOver && rig.Socket.IsDisposed && rig.Calls.All(call => call.IsDisposed));
            Check.Equal(1, rig.Socket.Count("session.close"));
        }

        [Test]
        public static void AHandlerMayDisposeTheClient()
        {
            var (rig, heard) = (Rig.Online(), 0);
            var match = rig.Join();
            match.Data += _ => heard++;
            match.Data += _ => rig.Client.Dispose();
            var claim = rig.Client.ClaimAsync("Ada", "secret");
            rig.Socket.Say(Rig.Data(1));
            rig.Socket.Say(Rig.Data(2));
            rig.Pass();
            Check.Equal((1, "offline", 0), (heard, Rig.CodeOf(claim), rig.Logged.Count));
        }

        [Test]
        public static void APauseOfAMinuteLosesNothing()
        {
            var (rig, heard) = (Rig.Online(), new List<int>());
            rig.Join().Data += data => heard.Add(data.Data.AsInt());
            var (create, claim) = (rig.Client.CreateMatchAsync("duel"), rig.Client.ClaimAsync("Ada", "secret"));
            rig.Call.Response = (200, Rig.Tokens("p1", 2).ToString());
            for (var seq = 1; seq <= 3600; seq++) rig.Socket.Say(Rig.Data(seq));
            rig.Socket.Answer("match.create", new Json { ["type"] = "match.created", ["match"] = "m" });
            rig.Pass(60_000);
            Check.That(heard.SequenceEqual(Enumerable.Range(1, 3600)) && claim.IsCompletedSuccessfully);
            // One ping measures the server's time, and one checks the connection.
            Check.Equal(("m", false, 2), (Rig.Result(create), rig.Sockets[0].IsDisposed, rig.Sockets[0].Count("session.ping")));
        }

        [Test]
        public static void AMatchGoesOnAtAnotherNode()
        {
            var rig = Rig.Online();
            var match = rig.Join();
            var data = new Json { ["x"] = 1 };
            var send = match.SendAsync(data);
            data["x"] = 2;
            rig.Socket.Say(new Json { ["type"] = "session.going_away", ["reason"] = "draining", ["nodes"] = Json.Array("http://two.test") });
            rig.Pass();
            rig.Pass(300);
            rig.Open(Rig.Opened().With("matches", Json.Array(Rig.Joined())));
            Check.Equal(("ws://two.test/v1/ws", 1), (rig.Socket.Url, rig.Socket.Last("match.send")["data"]["x"].AsInt()));
            rig.Answer("match.send", new Json { ["type"] = "match.applied", ["match"] = Rig.MatchId, ["n"] = 1 });
            Check.That(send.IsCompletedSuccessfully);
        }

        [Test]
        public static void TheSessionMovesToTheOwnerOnASecondSocket()
        {
            var (rig, heard) = (Rig.Online(), 0);
            rig.Join().Data += _ => heard++;
            rig.Socket.Say(new Json { ["type"] = "session.going_away", ["reason"] = "direct", ["nodes"] = Json.Array("http://two.test") });
            rig.Pass();
            Check.Equal((2, false), (rig.Sockets.Count, rig.Sockets[0].IsDisposed));
            rig.Open(Rig.Opened().With("node", "two").With("matches", Json.Array(Rig.Joined())));
            rig.Socket.Say(Rig.Data(1));
            rig.Pass();
            Check.Equal(("two", true, 1), (rig.Client.Node, rig.Sockets[0].IsDisposed, heard));
        }

        [Test]
        public static void AProbeThatIsOpenTakesThePlaceOfASilentSocket()
        {
            var rig = Rig.Online();
            rig.Join().SendAsync(1);
            for (var step = 0; step < 100 && rig.Sockets.Count == 1; step++) rig.Pass(100);
            Check.That(rig.Sockets.Count > 1 && !rig.Sockets[0].IsDisposed, "a probe is opened beside the socket");
            var probe = rig.Sockets[1];
            probe.Events.Enqueue(SocketEvent.Opened());
            for (var step = 0; step < 100 && !rig.Sockets[0].IsDisposed; step++) rig.Pass(100);
            Check.Equal((1, false), (probe.Count("session.open"), probe.IsDisposed));
        }

        [Test]
        public static void FramesOfStateAreSignsOfLife()
        {
            var rig = Rig.Online();
            rig.Join();
            for (var step = 0; step < 600; step++)
            {
                rig.Socket.Events.Enqueue(SocketEvent.OfBinary(new byte[] { 0xc1, 8 }));
                rig.Pass(100);
            }
            Check.Equal((1, 0), (rig.Sockets.Count, rig.Socket.Count("session.ping")));
        }

        [Test]
        public static void NonsenseOrABrokenSocketCostsOnlyTheConnection()
        {
            var rig = Rig.Online();
            rig.Socket.Events.Enqueue(SocketEvent.OfText("{"));
            rig.Pass();
            rig.Pass(300);
            rig.Open();
            rig.Socket.Throws = true;
            rig.Pass();
            rig.Pass(300);
            rig.Open();
            Check.Equal((3, LinkState.Online, 1), (rig.Sockets.Count, rig.Client.Link, rig.Logged.Count));
        }

        [Test]
        public static void ARequestAboveTheLimitInBytesIsNotSent()
        {
            var rig = Rig.Online();
            var call = rig.Client.CallAsync("shop", "buy", new string('€', 1000));
            rig.Pass();
            Check.Equal(("too_large", 0), (Rig.CodeOf(call), rig.Socket.Count("function.call")));
        }

        [Test]
        public static void AFunctionGivesItsResultOrItsRefusalInMessagePack()
        {
            var rig = Rig.Online(encoding: FrameEncoding.MessagePack);
            var bought = rig.Client.CallAsync("shop", "buy", 1);
            rig.Answer("function.call", new Json { ["type"] = "function.result", ["data"] = new[] { (byte)'7' } });
            var refused = rig.Client.CallAsync("shop", "buy", key: "mine");
            rig.Answer("function.call", Rig.Error("function.refused").With("details", new Json { ["reason"] = "sold out" }));
            Check.Equal((7, "sold out"), (Rig.Result(bought).AsInt(), Check.Throws<CallRefusedException>(() => Rig.Result(refused)).Reason));
            Check.Equal(("mine", false), (rig.Socket.Last("function.call")["key"].AsString(), rig.Socket.Last("function.call")["fresh"].AsBool(true)));
        }

        [Test]
        public static void PlayersAndValuesFollowTheMatch()
        {
            var rig = Rig.Online();
            var match = rig.Join();
            rig.Socket.Say(Rig.Data(1).With("key", "score"));
            rig.Socket.Say(Json.Parse(@"{""type"":""match.players"",""seq"":2,""joined"":[{""seat"":2,""name"":""Bo""}],""left"":[{""seat"":1}],""away"":[],""back"":[]}")
                .With("match", Rig.MatchId));
            rig.Pass();
            Check.Equal((1, "Bo"), (match.Values["score"].AsInt(), match.Players.Single().Value.Name));
        }

        [Test]
        public static void TheSeatIsKeptUntilEachObjectHasLeft()
        {
            var (rig, lefts) = (Rig.Online(), 0);
            var (first, second) = (rig.Join(), rig.Join(rejoined: true));
            first.Left += () => lefts++;
            var leaves = new[] { first.LeaveAsync(), first.LeaveAsync() };
            var late = first.SendAsync(1);
            rig.Pass();
            Check.Equal((true, 1, 0, "match.closed"), (second.Rejoined, lefts, rig.Socket.Count("match.leave"), Rig.CodeOf(late)));
            second.LeaveAsync();
            Check.That(leaves.All(leave => leave.IsCompletedSuccessfully) && rig.Socket.Count("match.leave") == 1);
        }

        [Test]
        public static void AnObjectHearsOnWhenAnotherOfItsSeatHasLeft()
        {
            var (rig, heard) = (Rig.Online(), 0);
            var (first, second) = (rig.Join(), rig.Join());
            first.Data += _ => heard += 10;
            second.Data += _ => heard++;
            first.LeaveAsync();
            rig.Pass();
            rig.Socket.Say(Rig.Data(1));
            rig.Pass();
            Check.Equal(1, heard);
        }

        [Test]
        public static void AJoinThatIsAskedForAgainTakesOverTheCancelledOne()
        {
            var rig = Rig.Online();
            using var cancel = new CancellationTokenSource();
            rig.Client.QuickMatchAsync("duel", cancellation: cancel.Token);
            cancel.Cancel();
            rig.Pass();
            Check.Equal((1, 1, 0), (rig.Join().Seat, rig.Socket.Count("match.quick"), rig.Socket.Count("match.leave")));
        }
    }
}
