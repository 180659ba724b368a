// The client with its own transports, against a real node.

#nullable enable

using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;

namespace Rookery.Tests.Nodes
{
    public static class RealNodeTests
    {
        private const string Isle = @"
import { Refusal } from 'rookery';
export const functions = {
  async earn(ctx, gold) {
    if (!Number.isInteger(gold)) throw new Refusal('whole coins only');
    ctx.commit.add(ctx.player.id, 'gold', gold);
    return { before: await ctx.counter(ctx.player.id, 'gold'), half: gold / 2 };
  },
};
export default class {
  static manifest = { name: 'isle', maxPlayers: 8 };
  start(ctx, { name }) { this.zone = name ?? ''; }
  join(ctx, { seat }, luggage) { ctx.send(seat, { zone: this.zone, luggage: luggage ?? null }); }
  message(ctx, seat, input) {
    if (input === 'walk') ctx.mail.transfer(0, seat, 'isle/cave', 1.5);
    else ctx.send(seat, input.text);
  }
}";

        private const string World = "[worlds.isle]\nentry = 'beach'\n[worlds.isle.zones]\nbeach = { module = 'isle' }\ncave = { module = 'isle' }";

        [Test]
        public static void AnAccountOutlivesItsClient()
        {
            using var cluster = new Cluster();
            var guest = cluster.Guest("Işık");
            var player = guest.Player;
            cluster.Wait(guest.ClaimAsync("IRIS", "a long password"));
            cluster.Wait(guest.LogoutAsync());

            var later = cluster.Client();
            Check.Equal("unauthenticated", cluster.Refusal(later.LoginAsync("IRIS", "another password")).Code);
            cluster.Wait(later.LoginAsync("IRIS", "a long password"));
            cluster.Wait(later.PingAsync());
            Check.Equal((player, "node-1"), (later.Player, later.Node));
        }

        [Test]
        public static void ANewClientComesBackToItsPlayersMatches()
        {
            using var cluster = new Cluster(new ClusterOptions { Toml = "[queues.pair]\nmodule = 'isle'" });
            cluster.Publish(Isle);
            cluster.Publish("export default class { static manifest = { name: 'solo', maxPlayers: 1 }; message() {} }");
            var device = Guid.NewGuid().ToString();
            RookeryClient Ana()
            {
                var client = cluster.Client();
                cluster.Wait(client.SignInAsGuestAsync("Ana", device));
                return client;
            }

            var solo = cluster.Wait(Ana().QuickMatchAsync("solo"));
            var seat = cluster.Wait(Ana().CurrentAsync()).Seats.Single();
            Check.Equal((solo.Id, "solo", "player"), (seat.Match, seat.Module, seat.Role));
            Check.Equal(solo.Id, cluster.Wait(Ana().QuickMatchAsync("solo")).Id);
            Check.That(solo.Id != cluster.Wait(Ana().QuickMatchAsync("solo", resume: false)).Id, "without resume the match is another");

            var queued = Ana().QueueAsync("pair");
            cluster.Wait(cluster.Guest("Ben").QueueAsync("pair"));
            var (first, again) = (cluster.Wait(queued), cluster.Wait(Ana().QueueAsync("pair")));
            Check.Equal((first.Id, first.Seat, true), (again.Id, again.Seat, again.Rejoined));
        }

        [Test]
        public static void ALockedRoomIsListedAndNeedsItsPassword()
        {
            using var cluster = new Cluster();
            cluster.Publish("export default class { static manifest = { name: 'den' }; start(ctx) { ctx.setLabel({ custom: true }); } message() {} }");
            var ana = cluster.Guest("Ana");
            var id = cluster.Wait(ana.CreateMatchAsync("den", password: "sesame"));
            foreach (var room in new[] { id, cluster.Wait(ana.CreateRoomAsync("den", password: "sesame")).Code })
            {
                Check.Equal("needed", cluster.Refusal(ana.JoinMatchAsync(room)).Details["password"].AsString());
                Check.Equal("wrong", cluster.Refusal(ana.JoinMatchAsync(room, password: "barley")).Details["password"].AsString());
                cluster.Wait(ana.JoinMatchAsync(room, password: "sesame"));
            }
            var listed = cluster.Wait(ana.ListMatchesAsync(label: new Json { ["custom"] = true }, joinable: true)).Matches.Single();
            Check.Equal((id, true), (listed.Match, listed.IsLocked));
            Check.Equal(0, cluster.Wait(ana.ListMatchesAsync(joinable: false)).Matches.Count);
        }

        [Test]
        public static void FunctionsAndWorlds()
        {
            using var cluster = new Cluster(new ClusterOptions { Toml = World });
            cluster.Publish(Isle);
            var client = cluster.Guest("Ana");
            var first = cluster.Wait(client.CallAsync("isle", "earn", 5, "wage"));
            Check.Equal(2.5, first["half"].AsDouble());
            Check.Equal(first, cluster.Wait(client.CallAsync("isle", "earn", 5, "wage")), "a call with the same key");
            Check.Equal(5, cluster.Wait(client.CallAsync("isle", "earn", 1))["before"].AsInt(), "the gold, paid once");
            Check.Equal("whole coins only", Check.Throws<CallRefusedException>(() => cluster.Wait(client.CallAsync("isle", "earn", 0.5))).Reason);

            cluster.Until(() => cluster.Ask("/v1/worlds")["worlds"][0]["online"].AsBool(), "the world is online");
            var zone = cluster.Wait(client.EnterWorldAsync("isle"));
            var (beach, heard) = (zone.Id, new List<string>());
            zone.Data += data => heard.Add($"{data.Data["zone"].AsString()} {data.Data["luggage"]}");
            zone.Moved += () => heard.Add("moved");
            cluster.Wait(zone.SendAsync("walk"));
            cluster.Until(() => heard.Count >= 3, "the player has walked");
            Check.Equal("isle/beach null, moved, isle/cave 1.5", string.Join(", ", heard));
            Check.That(zone.Id != beach, "the match stands for the cave");
        }

        [Test]
        public static void AMessageOf300Kilobytes()
        {
            using var cluster = new Cluster(new ClusterOptions { Toml = "[limits]\nframe = '512KiB'" });
            cluster.Publish(Isle);
            // Characters of one to four bytes, so that the parts of the message end inside of some.
            var text = string.Concat(Enumerable.Repeat("Iİ€\U0001F426", 30_000));
            foreach (var encoding in new[] { FrameEncoding.Json, FrameEncoding.MessagePack })
            {
                var match = cluster.Wait(cluster.Guest("Ana", 0, new RookeryOptions { Encoding = encoding }).QuickMatchAsync("isle"));
                Json? echo = null;
                match.Data += data => echo = data.Data.AsStringOrNull() is null ? echo : data.Data;
                cluster.Wait(match.SendAsync(new Json { ["text"] = text }));
                cluster.Until(() => echo is { }, "the text has come back");
                Check.That(echo!.AsString() == text, $"the text is the same in {encoding}");
            }
        }

        [Test]
        public static void AnUnknownCertificateNeedsTheGamesTrust()
        {
            using var certificate = new Certificate();
            using var cluster = new Cluster(new ClusterOptions { Certificate = certificate });
            var refusal = cluster.Refusal(cluster.Client().SignInAsGuestAsync("Ana"));
            Check.That(refusal.Message.Contains("certificate", StringComparison.OrdinalIgnoreCase), $"the cause is named: {refusal.Message}");
            var options = new RookeryOptions { TrustCertificate = (_, shown, _, _) => shown?.Subject == "CN=localhost" };
            var client = cluster.Guest("Ana", 0, options);
            cluster.Wait(client.PingAsync());
            Check.Equal(LinkState.Online, client.Link);
        }

        [Test]
        public static void AccountCallsObeyMonosGlobalCheckOfCertificates()
        {
            using var certificate = new Certificate();
            using var cluster = new Cluster(new ClusterOptions { Certificate = certificate });
            System.Net.ServicePointManager.ServerCertificateValidationCallback = (_, shown, _, _) => shown?.Subject == "CN=localhost";
            try
            {
                var refusal = cluster.Refusal(cluster.Client().LoginAsync("Ana", "a long password"));
                Check.Equal(Type.GetType("Mono.Runtime") is null ? "network" : "unauthenticated", refusal.Code);
            }
            finally
            {
                System.Net.ServicePointManager.ServerCertificateValidationCallback = null;
            }
        }

        [Test]
        public static void AShortPause() => Pause(2);

        [Test(OnlyByName = true)]
        public static void APauseOfAMinute() => Pause(60);

        /// <summary>
        /// Stops polling two clients for `seconds`, with inputs in flight, while a third plays on. Then checks that they catch up.
        /// </summary>
        private static void Pause(double seconds)
        {
            using var cluster = new Cluster();
            cluster.Publish(Ledger.Script);
            var clients = new[] { cluster.Guest("Ana"), cluster.Guest("Ben"), cluster.Guest("Cem") };
            var match = cluster.Wait(clients[0].CreateMatchAsync("ledger"));
            var players = clients.Select((client, index) => new Ledger(cluster, client, match, index == 1)).ToList();
            var watch = Stopwatch.StartNew();
            void Play(int count, double until) => Pump.Until(clients.Take(count).ToList(), () =>
            {
                foreach (var player in players.Take(count)) player.Play(watch.Elapsed.TotalSeconds);
                return watch.Elapsed.TotalSeconds > until;
            }, "the time has passed");

            Play(3, 0.5);
            var before = (players[2].Heard, players[2].World.Version);
            Play(1, watch.Elapsed.TotalSeconds + seconds);
            Check.Equal(before, (players[2].Heard, players[2].World.Version), "nothing happens outside of Poll");
            Play(3, watch.Elapsed.TotalSeconds + 0.5);
            Ledger.Settle(cluster, players);
            Check.That(players[2].Heard > before.Heard, "what was missed has come");
            Console.WriteLine($"   {players.Sum(player => player.Reconnects)} reconnects, {players[2].Heard} messages each");
        }
    }
}
