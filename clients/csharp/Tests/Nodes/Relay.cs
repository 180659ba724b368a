// Passes TCP connections on to a node, and cuts them as a bad network does: bytes on their way are lost.

#nullable enable

using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading.Tasks;

namespace Rookery.Tests.Nodes
{
    public sealed class Relay : IDisposable
    {
        private readonly TcpListener listener = new TcpListener(IPAddress.Loopback, 0);
        private readonly List<Wire> wires = new List<Wire>();
        private volatile bool isStopped;

        public Relay()
        {
            listener.Start();
            Port = ((IPEndPoint)listener.LocalEndpoint).Port;
        }

        public int Port { get; }

        /// <summary>
        /// Cuts each connection with probability `chance`, after briefly dropping all data in one of its directions. Returns how many it
        /// cuts.
        /// </summary>
        public int Cut(double chance, Random random)
        {
            var chosen = Wires().Where(wire => wire.Deaf is null && random.NextDouble() < chance).ToList();
            foreach (var wire in chosen)
            {
                wire.Deaf = random.Next(2) == 0 ? wire.Player : wire.Node;
                Task.Delay(random.Next(50, 300)).ContinueWith(_ => wire.Close(), TaskScheduler.Default);
            }
            return chosen.Count;
        }

        public void Dispose()
        {
            isStopped = true;
            listener.Stop();
            foreach (var wire in Wires()) wire.Close();
        }

        internal void ForwardTo(int port) => Task.Run(async () =>
        {
            while (!isStopped) _ = CarryAsync(new Wire(await listener.AcceptTcpClientAsync()), port);
        });

        private Wire[] Wires()
        {
            lock (wires) return wires.ToArray();
        }

        private async Task CarryAsync(Wire wire, int port)
        {
            lock (wires) wires.Add(wire);
            try
            {
                await wire.Node.ConnectAsync(IPAddress.Loopback, port);
                wire.Node.NoDelay = wire.Player.NoDelay = true;
                await Task.WhenAny(wire.CopyAsync(wire.Player, wire.Node), wire.CopyAsync(wire.Node, wire.Player));
            }
            finally
            {
                wire.Close();
                lock (wires) wires.Remove(wire);
            }
        }

        private sealed class Wire
        {
            /// <summary>The side of the connection whose incoming data is dropped, if any.</summary>
            public volatile TcpClient? Deaf;

            public Wire(TcpClient player) => Player = player;

            public TcpClient Player { get; }

            public TcpClient Node { get; } = new TcpClient(AddressFamily.InterNetwork);

            public async Task CopyAsync(TcpClient from, TcpClient to)
            {
                (Stream source, Stream sink, var buffer) = (from.GetStream(), to.GetStream(), new byte[16 * 1024]);
                for (int count; (count = await source.ReadAsync(buffer, 0, buffer.Length)) > 0;)
                {
                    if (Deaf != to) await sink.WriteAsync(buffer, 0, count);
                }
            }

            public void Close()
            {
                Player.Dispose();
                Node.Dispose();
            }
        }
    }
}
