// Many clients on three real nodes, while their sockets are cut and a node is killed.

#nullable enable

using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;

namespace Rookery.Tests.Nodes
{
    public static class StormTests
    {
        [Test]
        public static void NothingIsLostOrDoubled() => Storm(10, 10, 0.3, null);

        [Test]
        public static void OverTls() => Certificate.Trusting("StormTests.OverTls", certificate => Storm(5, 3, 0.3, certificate));

        [Test(OnlyByName = true)]
        public static void Long() => Storm(100, 120, 0.05, null);

        [Test(OnlyByName = true)]
        public static void LongOverTls() => Certificate.Trusting("StormTests.LongOverTls", certificate => Storm(100, 120, 0.05, certificate));

        /// <summary>
        /// Runs a cluster in which every socket is cut with probability `chance` each second. Halfway, the node that runs the first match
        /// is killed.
        /// </summary>
        private static void Storm(int clients, int seconds, double chance, Certificate? certificate)
        {
            using var cluster = new Cluster(new ClusterOptions { Nodes = 3, HasRelays = true, IsDirect = true, Certificate = certificate });
            cluster.Publish(Ledger.Script);
            var players = Seat(cluster, clients);
            var matches = players.Select(player => $"/v1/matches/{player.Match.Id}").Distinct().ToList();
            cluster.Until(() => matches.All(match => cluster.Ask(match)["backup"].HasValue), "each match has a backup");

            var (random, watch, cuts) = (new Random(30), Stopwatch.StartNew(), 0);
            for (var second = 0; second < seconds; second++)
            {
                cluster.Until(() => Play(players, watch) >= second + 0.5, "half a second has passed");
                cuts += cluster.Nodes.Where(node => node.IsAlive).Sum(node => node.Relay!.Cut(second == 0 ? 1 : chance, random));
                cluster.Until(() => Play(players, watch) >= second + 1, "a second has passed");
                if (second + 1 != seconds / 2) continue;
                var owner = cluster.Ask(matches[0])["owner"].AsString();
                cluster.Nodes.Single(node => node.Name == owner).Kill();
            }
            // A player who is away for longer than the grace period loses their seat.
            Console.WriteLine($"   the longest reconnect took {players.Max(player => player.LongestAwayMs)} ms");
            Ledger.Settle(cluster, players);

            Check.That(players.All(player => player.Sent > 0), "each has played");
            Check.That(players.Sum(player => player.Reconnects) > 0 && players.Sum(player => player.Predictions) > 0, "they reconnect and predict");
            Console.WriteLine($"   {clients} clients, {seconds} s, {cuts} cuts, {players.Sum(player => player.Reconnects)} reconnects, "
                + $"{players.Sum(player => player.Sent)} inputs, {players.Sum(player => player.Heard)} messages, "
                + $"{players.Sum(player => player.Predictions)} predictions");
        }

        /// <summary>Seats the players in matches, mixing nodes, encodings and ways of sending inputs within each match.</summary>
        private static List<Ledger> Seat(Cluster cluster, int clients)
        {
            var (players, match) = (new List<Ledger>(), "");
            for (var index = 0; index < clients; index++)
            {
                var options = new RookeryOptions { Encoding = index % 2 == 0 ? FrameEncoding.Json : FrameEncoding.MessagePack };
                var client = cluster.Guest($"Player {index}", index % 3, options);
                if (index % Ledger.Seats == 0) match = cluster.Wait(client.CreateMatchAsync("ledger"));
                players.Add(new Ledger(cluster, client, match, index % 4 < 2));
            }
            return players;
        }

        private static double Play(List<Ledger> players, Stopwatch watch)
        {
            foreach (var player in players) player.Play(watch.Elapsed.TotalSeconds);
            return watch.Elapsed.TotalSeconds;
        }
    }
}
