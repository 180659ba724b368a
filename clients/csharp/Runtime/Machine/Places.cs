// Where the cluster's nodes take clients, and which of them is next.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery.Machine
{
    internal sealed class Places
    {
        private readonly Place given;
        private string first;
        // The nodes that have failed or gone away since a session was last opened, the latest at the end.
        private readonly List<string> failed = new List<string>();
        // In this order they are tried, round and round.
        private List<string> order;
        private int at;

        /// <summary>
        /// Creates the list of node URLs to connect to. The first URL is never dropped, since it may be a load balancer's. If
        /// <c>learns</c> is false, URLs from the server are ignored.
        /// </summary>
        /// <exception cref="ArgumentException">It is not the URL of a server.</exception>
        public Places(string first, bool learns = true, IEnumerable<string>? further = null)
        {
            given = Demand(first);
            this.first = given.ToString();
            Entrances = Once((further ?? Array.Empty<string>()).Select(url => Demand(url).ToString()).Prepend(this.first));
            order = Entrances.ToList();
            Learns = learns;
        }

        public bool Learns { get; }

        /// <summary>All URLs that the application gave. They are never dropped from the list.</summary>
        public IReadOnlyList<string> Entrances { get; }

        public string Current => order[at];

        /// <summary>Every node that is known, the current one first.</summary>
        public List<string> All => Once(order.Skip(at).Concat(order));

        /// <summary>Every node that is known, in the order in which they are tried after the current one.</summary>
        public List<string> Upcoming => Once(order.Skip(at + 1).Concat(order));

        /// <summary>
        /// Replaces the list of the cluster's nodes, and keeps the current node selected. <c>chance</c>, from 0 to 1, picks the
        /// node to try next, so that the players of a failed node spread over the others.
        /// </summary>
        public void Learn(IEnumerable<string> nodes, double chance = 0)
        {
            failed.Clear();
            var here = Current;
            var others = Reachable(nodes).FindAll(node => node != here && node != first);
            var next = (int)(chance * others.Count);
            Line(others.Skip(next).Concat(others.Take(next)));
            order.Insert(0, here);
        }

        /// <summary>Makes <c>url</c>, the nearest of the application's URLs, the first one to try from now on.</summary>
        public void EnterAt(string url)
        {
            first = url;
            Line(Array.Empty<string>());
        }

        /// <summary>Marks the current node as failed, and moves on to the next.</summary>
        public void Next()
        {
            Fail(Current);
            at = (at + 1) % order.Count;
        }

        /// <summary>Directs the next connection attempt to this node, adding it to the list if it is unknown.</summary>
        public void Prefer(string node)
        {
            if (!order.Contains(node)) order.Add(node);
            at = order.IndexOf(node);
        }

        /// <summary>
        /// Reorders the list when a node shuts down, so that <c>nodes</c>, which take over its clients, are tried first. Nodes
        /// that have failed go last, or a dead one would always be next.
        /// </summary>
        public void Leave(IEnumerable<string> nodes, string? here = null)
        {
            here ??= Current;
            Fail(here);
            // OrderBy is stable, which List.Sort is not.
            Line(Once(Reachable(nodes).Concat(All)).Where(node => node != here).OrderBy(node => failed.IndexOf(node)));
            order.Add(here);
        }

        /// <summary>Rewrites the URLs that nodes advertise for this client's use, and drops those that it cannot reach.</summary>
        public List<string> Reachable(IEnumerable<string> nodes)
        {
            var urls = new List<string>();
            foreach (var node in nodes)
            {
                var place = Learns ? Place.Parse(node, out _) : null;
                // A client that came over TLS does not send its token to a node without it.
                if (place is null || (given.IsSecure && !place.IsSecure)) continue;
                // A node that was not told its address says where it listens: from here that is on the host that we know.
                urls.Add((place.IsLoopback && !given.IsLoopback ? place.On(given.Host) : place).ToString());
            }
            return urls;
        }

        private static Place Demand(string url) =>
            Place.Parse(url, out var cause) ?? throw new ArgumentException($"\"{url}\" is not the URL of a server, such as http://127.0.0.1:7700: {cause}");

        private static List<string> Once(IEnumerable<string> nodes)
        {
            var seen = new HashSet<string>(StringComparer.Ordinal);
            return nodes.Where(seen.Add).ToList();
        }

        private void Fail(string node)
        {
            failed.Remove(node);
            failed.Add(node);
        }

        // After each of the others the first URL has its turn: the nodes may have told addresses that only they can reach, and each of
        // those takes seconds to fail.
        private void Line(IEnumerable<string> others)
        {
            order = others.SelectMany(node => node == first ? new[] { node } : new[] { node, first }).ToList();
            if (order.Count == 0) order.Add(first);
            order.AddRange(Entrances.Except(order).ToList());
            at = 0;
        }
    }
}
