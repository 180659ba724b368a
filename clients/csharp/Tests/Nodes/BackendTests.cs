// Each service against a real node.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery.Tests.Nodes
{
    public static class BackendTests
    {
        private const string Script = @"
export const leaderboards = { wins: { keep: 'sum' } };
export const functions = {
  earn(ctx, gold) { ctx.commit.add(ctx.player.id, 'gold', gold).submit('wins', ctx.player.id, gold, { data: { gold } }); },
  greet(ctx, { player, text }) { ctx.commit.notify(player, 'greeting', { text }); },
};
export default class {
  static manifest = { name: 'shop', maxPlayers: 2 };
  message() {}
}";

        private const string Toml = @"
[node]
region = 'eu'
[queues.pair]
module = 'shop'
min_players = 2
max_players = 2
match_on = ['mode']
";

        // One node serves all parts, because to start it and to publish take longer than they do.
        [Test]
        public static void EachServiceWorksOnARealNode()
        {
            using var cluster = new Cluster(new ClusterOptions { Toml = Toml, HasRelays = true });
            cluster.Publish(Script);
            var parts = new Action<Cluster, RookeryClient, RookeryClient>[]
            {
                Storage, CountersAndBoards, Chat, TwoJoinsOfAChannel, Presence, FriendsAndBlocks, Groups, Notifications, Parties, Tickets, Regions, Account,
                Names,
            };
            var failures = new List<string>();
            foreach (var part in parts)
            {
                using var ana = cluster.Guest("Ana");
                using var ben = cluster.Guest("Ben", 0, new RookeryOptions { Encoding = FrameEncoding.MessagePack });
                cluster.Wait(Task.WhenAll(ana.PingAsync(), ben.PingAsync()));
                try
                {
                    part(cluster, ana, ben);
                }
                catch (Exception error)
                {
                    failures.Add($"{part.Method.Name}: {error}");
                }
            }
            Check.That(failures.Count == 0, string.Join("\n", failures));
        }

        private static void Storage(Cluster cluster, RookeryClient ana, RookeryClient ben)
        {
            foreach (var storage in new[] { ana.Storage, ben.Storage })
            {
                var keys = new Json { ["jump"] = "İ", ["speed"] = 1.5 };
                Check.Equal(null, cluster.Wait(storage.GetAsync("settings", "keys")));
                var version = cluster.Wait(storage.PutAsync("settings", "keys", keys, ""));
                Check.Equal("storage.conflict", cluster.Refusal(storage.PutAsync("settings", "keys", 1, "")).Code);
                var found = cluster.Wait(storage.GetAsync("settings", "keys"))!;
                Check.Equal((keys, version), (found.Value, found.Version));
                cluster.Wait(storage.PutAsync("settings", "sound", false));
                var first = cluster.Wait(storage.ListAsync("settings", limit: 1));
                Check.Equal(keys, first.Items.Single().Value);
                Check.Equal("sound", cluster.Wait(storage.ListAsync("settings", cursor: first.Cursor)).Items.Single().Key);
                Check.Equal("forbidden", cluster.Refusal(storage.ListAsync("settings", module: "shop")).Code);
                cluster.Wait(storage.DeleteAsync("settings", "keys", version));
                Check.Equal(0, cluster.Wait(storage.ListAsync("settings", "k")).Items.Count);
            }
        }

        private static void CountersAndBoards(Cluster cluster, RookeryClient ana, RookeryClient ben)
        {
            cluster.Wait(Task.WhenAll(ana.CallAsync("shop", "earn", 15), ben.CallAsync("shop", "earn", 5_000_000_000)));
            Check.Equal(5_000_000_000, cluster.Wait(ben.CountersAsync("shop"))["gold"]);
            var board = ben.Leaderboard("shop", "wins");
            var top = cluster.Wait(board.TopAsync(1));
            Check.Equal((ben.Player, null), (top.Items.Single().Owner, top.From));
            var second = cluster.Wait(board.TopAsync(1, top.Cursor)).Items.Single();
            Check.Equal(("Ana", 15L, 2L, new Json { ["gold"] = 15 }), (second.Name, second.Score, second.Rank, second.Data));
            Check.That((DateTimeOffset.UtcNow - second.At).Duration() < TimeSpan.FromHours(1), "the score is recent");
            Check.Equal(2, cluster.Wait(board.AroundAsync()).Items.Count);
            Check.Equal(ben.Player, cluster.Wait(board.FriendsAsync()).Items.Single().Owner);
            Check.Equal(0, cluster.Wait(ben.Leaderboard("shop", "wins", "other").TopAsync()).Items.Count);
        }

        private static void Names(Cluster cluster, RookeryClient ana, RookeryClient ben)
        {
            Check.Equal("Ana Lee", cluster.Wait(ana.RenameAsync(" Ana  Lee")));
            Check.Equal("bad_message", cluster.Refusal(ana.RenameAsync("")).Code);
            Check.Equal("Ana Lee", ana.Name);
            var found = cluster.Wait(ben.FindPlayersAsync("ANA LEE"));
            var her = found.Players.Single();
            Check.Equal((ana.Player, "Ana Lee", false, false), (her.Player, her.Name, her.IsRegistered, found.HasMore));
        }

        private static void Chat(Cluster cluster, RookeryClient ana, RookeryClient ben)
        {
            var own = cluster.Wait(ana.JoinChannelAsync("room:lobby"));
            var (heard, came) = (new List<string>(), new List<string>());
            own.MembersChanged += (joined, _) => came.AddRange(joined);
            Check.Equal(1, cluster.Wait(own.SayAsync("one")));
            var other = cluster.Wait(ben.JoinChannelAsync("room:lobby", 0));
            other.Message += line => heard.Add(line.Text);
            other.Left += () => heard.Add("left");
            cluster.Until(() => came.Contains(ben.Player) && own.Members.Contains(ben.Player), "Ben is a member");
            Cut(cluster, ana, ben);
            cluster.Wait(own.SayAsync("two"));
            cluster.Until(() => heard.Contains("two"), "the second line has come");
            Check.Equal(ana.Player, cluster.Wait(other.HistoryAsync(before: 2)).Single().From);
            cluster.Wait(other.LeaveAsync());
            Check.Equal("one two left", string.Join(" ", heard));
            cluster.Until(() => !own.Members.Contains(ben.Player), "Ben has left");

            ChatLine? direct = null;
            ben.DirectMessage += line => direct = line;
            cluster.Wait(cluster.Wait(ana.JoinChannelAsync($"dm:{ben.Player}")).SayAsync("psst"));
            cluster.Until(() => direct?.Text == "psst", "the direct message has come");
        }

        private static void TwoJoinsOfAChannel(Cluster cluster, RookeryClient ana, RookeryClient ben)
        {
            var first = cluster.Wait(ana.JoinChannelAsync("room:twice"));
            var joining = ana.JoinChannelAsync("room:twice");
            cluster.Wait(first.LeaveAsync());
            var (second, hasLeft) = (cluster.Wait(joining), false);
            Check.Equal(1, cluster.Wait(second.SayAsync("still here")));
            second.Left += () => hasLeft = true;
            ana.Close();
            ana.Poll();
            Check.That(hasLeft, "the end of the session ends its channels");

            using var cancel = new CancellationTokenSource();
            var cancelled = ben.JoinChannelAsync("room:twice", null, cancel.Token);
            cancel.Cancel();
            Check.Throws<OperationCanceledException>(() => cluster.Wait(cancelled));
            // The server takes chat requests in order, so Ben has joined when this is answered.
            cluster.Wait(ben.RequestAsync("channel.history", new Json { ["channel"] = "room:twice" }));
            ana.Connect();
            var third = cluster.Wait(ana.JoinChannelAsync("room:twice"));
            cluster.Until(() => !third.Members.Contains(ben.Player), "the cancelled join is taken back");
        }

        private static void Presence(Cluster cluster, RookeryClient ana, RookeryClient ben)
        {
            string? status = null;
            ana.Presence.Changed += player => status = player.Status;
            Check.Equal(ben.Player, cluster.Wait(ana.Presence.WatchAsync(new[] { ben.Player })).Single().Player);
            cluster.Wait(ben.Presence.SetAsync("away"));
            cluster.Until(() => status == "away", "the status is set");
            cluster.Wait(ben.Presence.SetAsync(null));
            cluster.Until(() => status is null, "the status is cleared");
            cluster.Wait(ana.Presence.UnwatchAsync());
            Check.That(cluster.Wait(ana.Presence.WatchAsync(new[] { ben.Player })).Single().IsOnline, "Ben is online");
        }

        private static void FriendsAndBlocks(Cluster cluster, RookeryClient ana, RookeryClient ben)
        {
            Relation? heard = null;
            ben.RelationChanged += relation => heard = relation;
            Check.Equal(RelationState.Asked, cluster.Wait(ana.Friends.AddAsync(ben.Player)).State);
            cluster.Until(() => heard is { Kind: RelationKind.Friend, State: RelationState.Invited }, "the invitation has come");
            Check.Equal(RelationState.Active, cluster.Wait(ben.Friends.AddAsync(ana.Player)).State);
            Check.Equal("Ben", cluster.Wait(ana.Friends.ListAsync()).Items.Single().Name);
            Check.Equal(RelationState.None, cluster.Wait(ana.Friends.RemoveAsync(ben.Player)).State);
            Check.Equal(RelationKind.Block, cluster.Wait(ana.Blocks.AddAsync(ben.Player)).Kind);
            Check.Equal(ben.Player, cluster.Wait(ana.Blocks.ListAsync()).Items.Single().Player);
        }

        private static void Groups(Cluster cluster, RookeryClient ana, RookeryClient ben)
        {
            var (group, hasLeft) = (cluster.Wait(ana.Groups.CreateAsync("Owls", maxMembers: 7)), false);
            Check.Equal(("Owls", false, 1, 7), (group.Name, group.IsOpen, group.Members, group.MaxMembers));
            Check.Equal(group.Id, cluster.Wait(ben.Groups.ListAsync("Owl")).Items.Single().Id);
            Check.Equal(RelationState.Asked, cluster.Wait(ben.Groups.JoinAsync(group.Id)).State);
            cluster.Wait(ana.Groups.AddAsync(group.Id, ben.Player));
            Check.Equal(GroupRole.Admin, cluster.Wait(ana.Groups.SetRoleAsync(group.Id, ben.Player, GroupRole.Admin)).Role);
            Check.Equal("Owls", cluster.Wait(ben.Groups.MineAsync()).Items.Single().GroupName);
            Check.Equal(2, cluster.Wait(ben.Groups.MembersAsync(group.Id)).Items.Count);
            cluster.Wait(ben.JoinChannelAsync($"group:{group.Id}")).Left += () => hasLeft = true;
            cluster.Wait(ana.Groups.RemoveAsync(group.Id, ben.Player));
            cluster.Until(() => hasLeft, "the group's channel has ended");
            Check.Equal(RelationState.None, cluster.Wait(ana.Groups.LeaveAsync(group.Id)).State);
        }

        private static void Notifications(Cluster cluster, RookeryClient ana, RookeryClient ben)
        {
            var (heard, player) = (new List<string>(), ben.Player);
            void Greet(string text) => cluster.Wait(ana.CallAsync("shop", "greet", new Json { ["player"] = player, ["text"] = text }));
            Greet("waited");
            ben.Notifications.Received += notification => heard.Add(notification.Data["text"].AsString());
            cluster.Until(() => heard.Count == 1, "the one that waited has come");
            Greet("pushed");
            cluster.Until(() => heard.Count == 2, "the push has come");
            ben.Close();
            Greet("missed");
            ben.Connect();
            cluster.Until(() => heard.Count >= 3, "the missed one has come");
            cluster.Wait(ben.Notifications.ReadAsync(2));
            var unread = cluster.Wait(ben.Notifications.ListAsync());
            Check.Equal((2L, 3L, "greeting"), (unread.Read, unread.Last, unread.Items.Single().Kind));
            Check.Equal("waited pushed missed", string.Join(" ", heard));
        }

        private static void Parties(Cluster cluster, RookeryClient ana, RookeryClient ben)
        {
            var (party, members) = (cluster.Wait(ana.Party.CreateAsync()), 0);
            FormedMatch? formed = null;
            ana.Party.Changed += state => members = state.Members.Count;
            ben.Matched += match => formed = match;
            Check.Equal(ana.Player, cluster.Wait(ben.Party.JoinAsync(party.Code)).Leader);
            cluster.Until(() => members == 2, "Ana has heard of Ben");
            var options = Mode("party");
            options.Party = party.Id;
            var joined = cluster.Wait(ana.QueueAsync("pair", options));
            cluster.Until(() => formed is { }, "Ben has heard of the match");
            Check.Equal((joined.Id, 2), (formed!.Id, formed.Players.Count));
            Check.Equal(ana.Player, cluster.Wait(ana.Party.KickAsync(ben.Player)).Members.Single());
            Check.Equal(0, cluster.Wait(ana.Party.LeaveAsync()).Members.Count);
        }

        private static void Tickets(Cluster cluster, RookeryClient ana, RookeryClient ben)
        {
            Check.Equal("queue.unknown", cluster.Refusal(ana.QueueAsync("none")).Code);
            using var cancel = new CancellationTokenSource();
            var cancelled = ana.QueueAsync("pair", Mode("cancelled"), cancel.Token);
            cancel.Cancel();
            Check.Throws<OperationCanceledException>(() => cluster.Wait(cancelled));
            var replaced = ana.QueueAsync("pair", Mode("replaced"));
            var calls = new[] { ana, ana, ben }.Select(client => client.QueueAsync("pair", Mode("duel"))).ToArray();
            Check.Equal("aborted", cluster.Refusal(replaced).Code);
            Check.Equal(1, calls.Select(call => cluster.Wait(call).Id).Distinct().Count());
            var closed = ben.QueueAsync("pair", Mode("closed"));
            ben.Dispose();
            Check.Equal("offline", cluster.Refusal(closed).Code);
        }

        private static void Regions(Cluster cluster, RookeryClient ana, RookeryClient ben)
        {
            Check.Equal("eu", cluster.Wait(ben.RegionsAsync()).Single().Name);
            var trips = cluster.Wait(ben.RoundTripsAsync(Pump.Patience.TotalMilliseconds));
            Check.That(trips.Count == 1 && trips["eu"] >= 0 && trips["eu"] < Pump.Patience.TotalMilliseconds, "the region is measured");
            var options = Mode("near");
            options.RoundTrips = trips;
            var (first, second) = (ana.QueueAsync("pair", options), ben.QueueAsync("pair", options));
            Check.Equal(cluster.Wait(first).Id, cluster.Wait(second).Id);
        }

        private static void Account(Cluster cluster, RookeryClient ana, RookeryClient ben)
        {
            const string device = "a device of the tests, 0123456789abcdef";
            Check.That(cluster.Wait(ana.Account.LinkDeviceAsync(device)).Any(way => way.Kind == "device"), "the device is linked");
            Check.Equal("account.conflict", cluster.Refusal(ben.Account.LinkDeviceAsync(device)).Code);
            cluster.Wait(ana.ClaimAsync("Anastasia", "a long password"));
            cluster.Wait(ana.Account.UnlinkDevicesAsync());
            Check.Equal("password", cluster.Wait(ana.Account.CredentialsAsync()).Single().Kind);
            var refusal = cluster.Refusal(ana.Account.LinkAsync("nowhere", new Proof { Token = "t" }));
            Check.That(refusal.Message.Contains("provider", StringComparison.Ordinal), refusal.Message);
            for (var at = 0; at < 40; at++) cluster.Wait(ana.Storage.PutAsync("saves", new string('k', at + 1), new string('x', 30_000)));
            var export = cluster.Wait(ana.Account.ExportAsync()).ToString();
            Check.That(export.Contains(ana.Player, StringComparison.Ordinal) && export.Length > 1_200_000, "the export is Ana's, and whole");
            cluster.Wait(ana.Account.DeleteAsync());
            Check.Equal("", ana.Player);
            Check.Equal("unauthenticated", cluster.Refusal(ana.LoginAsync("Anastasia", "a long password")).Code);
        }

        private static QueueOptions Mode(string mode) => new QueueOptions { Properties = new Json { ["mode"] = mode } };

        private static void Cut(Cluster cluster, params RookeryClient[] clients)
        {
            var back = new HashSet<RookeryClient>();
            foreach (var client in clients) client.LinkChanged += (state, _) => { if (state == LinkState.Online) back.Add(client); };
            cluster.Nodes[0].Relay!.Cut(1, new Random(1));
            cluster.Until(() => back.Count == clients.Length, "all are connected again");
        }
    }
}
