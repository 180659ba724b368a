// Measures round trips to regions, on sockets without a session: a node answers each request on such a socket at once, with a refusal.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery
{
    /// <summary>A region of the cluster.</summary>
    public sealed class Region
    {
        internal Region(Json region) => (Name, Nodes) = (region["region"].AsString(), region["nodes"].Texts());

        /// <summary>The region's name.</summary>
        public string Name { get; }

        /// <summary>The URLs of its nodes.</summary>
        public IReadOnlyList<string> Nodes { get; }
    }

    internal sealed class RoundTrips
    {
        // The shortest of these counts, since a busy game or network only adds time.
        private const int Pings = 3;
        // Two nodes of a region are measured together, so one that is down costs no time.
        private const int NodesMax = 2;
        private const int RegionsMax = 64;

        private readonly RookeryClient client;
        private readonly List<Probe> probes = new List<Probe>();
        private readonly Dictionary<string, int> best = new Dictionary<string, int>(StringComparer.Ordinal);

        private RoundTrips(RookeryClient client) => this.client = client;

        public static void Measure(RookeryClient client, IEnumerable<Region> regions, double timeoutMs, Pending<IReadOnlyDictionary<string, int>> pending)
        {
            var (trips, until, random) = (new RoundTrips(client), client.Now + timeoutMs, new Random());
            foreach (var region in regions.Take(RegionsMax))
            {
                // Players spread over the nodes.
                var sockets = region.Nodes.OrderBy(_ => random.Next()).Select(trips.Dial).OfType<ISocket>().Take(NodesMax);
                trips.probes.AddRange(sockets.Select(socket => new Probe(region.Name, socket)));
            }
            client.Loop.Watch(() =>
            {
                if (client.Loop.IsClosed) pending.Reject(RookeryException.Disposed());
                if (!pending.IsDone) trips.Poll();
                if (!pending.IsDone && trips.probes.Count > 0 && client.Now < until) return false;
                pending.Resolve(trips.best);
                trips.Close(_ => true);
                return true;
            });
        }

        private ISocket? Dial(string node)
        {
            try
            {
                return client.Dial(node);
            }
            catch (Exception)
            {
                // The platform may not connect there.
                return null;
            }
        }

        private void Poll()
        {
            foreach (var probe in probes) Read(probe);
            var measured = probes.Where(probe => probe.Answers >= Pings).Select(probe => probe.Region).ToList();
            Close(probe => probe.IsClosed || measured.Contains(probe.Region));
        }

        private void Read(Probe probe)
        {
            while (!probe.IsClosed && probe.Answers < Pings && probe.Socket.TryReceive(out var received))
            {
                probe.IsClosed = received.Kind == SocketEventKind.Closed;
                if (received.Kind is SocketEventKind.Text or SocketEventKind.Binary)
                {
                    probe.Answers++;
                    best[probe.Region] = Math.Min(best.GetValueOrDefault(probe.Region, int.MaxValue), (int)Math.Round(client.Now - probe.SentAt));
                }
                if (probe.IsClosed || probe.Answers == Pings) return;
                probe.SentAt = client.Now;
                probe.Socket.SendText(new Json { ["type"] = "session.ping", ["id"] = probe.Answers + 1 }.ToString());
            }
        }

        private void Close(Predicate<Probe> isDone)
        {
            foreach (var probe in probes.FindAll(isDone)) client.Loop.Guard(probe.Socket.Dispose);
            probes.RemoveAll(isDone);
        }

        private sealed class Probe
        {
            public Probe(string region, ISocket socket) => (Region, Socket) = (region, socket);

            public string Region { get; }
            public ISocket Socket { get; }
            public int Answers { get; set; }
            public double SentAt { get; set; }
            public bool IsClosed { get; set; }
        }
    }
}
