// The lists of matches and mods, the server's time, and handlers that are attached after `SyncAsync`.

#nullable enable

using System.Collections.Generic;
using System.Linq;
using Rookery.State;
using Rookery.Tests.Synced;

namespace Rookery.Tests.Client
{
    public static class LobbyTests
    {
        private const long Epoch = 1_800_000_000_000;

        [Test]
        public static void AWatcherReportsChangesOnlyAndGoesOnThroughErrorsAndReconnects()
        {
            var (rig, shown) = (Rig.Online(), new List<string>());
            var watch = rig.Client.WatchMatches(matches => shown.Add(matches.Single().Match), "duel");
            foreach (var answer in new[] { Listed("a"), Listed("a"), Rig.Error("unavailable"), Rig.Error("bad_message"), Rig.Error("bad_message") })
            {
                rig.Pass(1500);
                rig.Answer("match.list", answer);
            }
            Check.Equal((5, true, 1), (rig.Socket.Count("match.list"), rig.Socket.Last("match.list")["shared"].AsBool(), rig.Logged.Count));
            rig.Socket.Events.Enqueue(SocketEvent.Closed());
            rig.Pass();
            rig.Pass(1500);
            rig.Open();
            rig.Pass();
            rig.Answer("match.list", Listed("b"));
            rig.Pass(1500);
            watch.Dispose();
            rig.Answer("match.list", Listed("c"));
            rig.Pass(1500);
            Check.Equal(("a b", 2), (string.Join(" ", shown), rig.Socket.Count("match.list")));
        }

        [Test]
        public static void TheServersTimeIgnoresTheDevicesClockAndIsMeasuredAgainAfterASleep()
        {
            var rig = Rig.Online();
            rig.DeviceSkew -= 3_600_000;
            rig.Pass(100);
            Check.Equal((Epoch + 100, 0), (rig.Client.ServerTimeMs, rig.Socket.Count("session.ping")));
            rig.DeviceSkew += 20_000;
            rig.Pass();
            Check.Equal(Epoch + 100, rig.Client.ServerTimeMs);
            rig.Answer("session.ping", new Json { ["type"] = "session.pong", ["now"] = Epoch + 20_100 });
            Check.Equal(Epoch + 20_100, rig.Client.ServerTimeMs);
        }

        [Test]
        public static void HandlersThatAreAttachedAfterSyncMissNothingAndEarlierOnesAreNotDelayed()
        {
            var (rig, early, late) = (Rig.Online(), new List<long>(), new List<long>());
            var join = rig.Client.QuickMatchAsync("duel");
            rig.Answer("match.quick", Rig.Joined().With("synced", true));
            var match = Rig.Result(join);
            match.Data += data => early.Add(data.Seq);
            var sync = match.SyncAsync();
            rig.Socket.Say(Rig.Data(1));
            rig.Pass();
            Check.Equal((1, false), (early.Count, sync.IsCompleted));
            var writer = new FrameWriter(Stage.Parse(Stage.RaceSchema), 0);
            rig.Socket.Events.Enqueue(SocketEvent.OfBinary(writer.Schema(Rig.MatchId)));
            rig.Socket.Events.Enqueue(SocketEvent.OfBinary(writer.Frame(new Json(), 0, 0, isView: true)));
            rig.Socket.Say(Rig.Data(2));
            rig.Pass();
            Rig.Result(sync);
            match.Data += data => late.Add(data.Seq);
            rig.Socket.Say(Rig.Data(3));
            rig.Pass();
            Check.Equal(("1 2 3", "1 2 3"), (string.Join(" ", early), string.Join(" ", late)));
        }

        [Test]
        public static void ADetachedMatchIsOverAndAmongThePlayersOwn()
        {
            var rig = Rig.Online();
            var match = rig.Join();
            var (detach, leave) = (match.DetachAsync(), match.LeaveAsync());
            rig.Answer("match.detach", new Json { ["type"] = "match.detached", ["match"] = match.Id });
            Check.That(match.IsOver && detach.IsCompletedSuccessfully && leave.IsCompletedSuccessfully);
            var mine = rig.Client.MineAsync("duel", cursor: "a");
            var own = new Json { ["match"] = match.Id, ["module"] = "duel", ["label"] = new Json { ["turn"] = "Bo" }, ["status"] = "sleeping" };
            rig.Answer("match.mine", new Json { ["type"] = "match.mine_listed", ["matches"] = Json.Array(own), ["cursor"] = "b" });
            var found = mine.Result.Matches.Single();
            Check.Equal((match.Id, "Bo", "sleeping", "b"), (found.Match, found.Label["turn"].AsString(), found.Status, mine.Result.Cursor));
            Check.Equal(("a", 0), (rig.Socket.Last("match.mine")["cursor"].AsString(), rig.Socket.Count("match.leave")));
        }

        [Test]
        public static void ModsAreListedByPages()
        {
            var rig = Rig.Online();
            var listing = rig.Client.ListModsAsync(1, "a");
            var listed = new Json
            {
                ["module"] = "ana.ctf",
                ["modder"] = "ana",
                ["version"] = "1.0.0",
                ["title"] = "Flags",
                ["author"] = "Ana",
                ["description"] = "Take theirs.",
                ["players"] = 3,
            };
            rig.Answer("module.list", new Json { ["type"] = "module.listed", ["modules"] = Json.Array(listed), ["cursor"] = "b" });
            var (mod, asked) = (Rig.Result(listing).Modules.Single(), rig.Socket.Last("module.list"));
            Check.Equal(("ana.ctf", "ana", "1.0.0", 3), (mod.Module, mod.Modder, mod.Version, mod.Players));
            Check.Equal(("Flags", "Ana", "Take theirs."), (mod.Title, mod.Author, mod.Description));
            Check.Equal((1, "a", "b"), (asked["limit"].AsInt(), asked["cursor"].AsString(), listing.Result.Cursor));
        }

        private static Json Listed(string match) => new Json { ["type"] = "match.listed", ["matches"] = Json.Array(new Json { ["match"] = match }) };
    }
}
