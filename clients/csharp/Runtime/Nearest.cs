// Finds the nearest of several addresses: the one at which a socket opens first. Nobody waits for a far or a dead one.

#nullable enable

using System;
using System.Collections.Generic;
using Rookery.Machine;

namespace Rookery
{
    internal sealed class Nearest
    {
        private const double WithinMs = 3000;

        private readonly Places places;
        private readonly ISocketFactory sockets;
        private readonly Loop loop;
        private readonly List<(string Url, ISocket Socket)> probes = new List<(string, ISocket)>();
        private readonly List<Action> waiting = new List<Action>();
        private bool isDone;

        public Nearest(Places places, ISocketFactory sockets, Loop loop) =>
            (this.places, this.sockets, this.loop, isDone) = (places, sockets, loop, places.Entrances.Count == 1);

        /// <summary>
        /// Runs the action once the search for the nearest address is over. Starts a search unless one is running or an address
        /// has already answered.
        /// </summary>
        public void Then(Action action)
        {
            if (isDone)
            {
                action();
                return;
            }
            waiting.Add(action);
            if (waiting.Count > 1) return;
            foreach (var url in places.Entrances)
            {
                loop.Guard(() => probes.Add((url, sockets.Connect($"ws{url.Substring("http".Length)}/v1/ws", "rookery.v1.json"))));
            }
            var until = loop.Now + WithinMs;
            loop.Watch(() => HasEnded(until));
        }

        private bool HasEnded(double until)
        {
            foreach (var probe in probes.ToArray()) loop.Guard(() => Read(probe));
            if (!isDone && probes.Count > 0 && loop.Now < until && !loop.IsClosed) return false;
            foreach (var probe in probes) loop.Guard(probe.Socket.Dispose);
            probes.Clear();
            waiting.ForEach(loop.Post);
            waiting.Clear();
            return true;
        }

        private void Read((string Url, ISocket Socket) probe)
        {
            if (isDone || !probe.Socket.TryReceive(out var received)) return;
            isDone = received.Kind == SocketEventKind.Opened;
            if (isDone) places.EnterAt(probe.Url);
            probes.Remove(probe);
            probe.Socket.Dispose();
        }
    }
}
