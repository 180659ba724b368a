// The default WebSocket against a small server on the loopback interface.

#nullable enable

using System;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using System.Threading;
using Rookery.Transports;

namespace Rookery.Tests.Client
{
    public static class SocketTests
    {
        private const int WaitMs = 20_000;

        [Test]
        public static void MessagesInPartsArriveWholeAndBeforeTheReasonOfTheClose()
        {
            using var pair = new Pair(1 << 20);
            var text = new string('€', 100_000);
            pair.Send(Encoding.UTF8.GetBytes(text), WebSocketMessageType.Text);
            pair.Server.CloseOutputAsync(WebSocketCloseStatus.PolicyViolation, "replaced", default).Wait(WaitMs);
            Check.That(pair.Next().Text == text);
            var closed = pair.Next();
            Check.Equal((SocketEventKind.Closed, 1008, "replaced"), (closed.Kind, closed.Code, closed.Text));
        }

        [Test]
        public static void AFullBufferDropsNothingAndATooLargeMessageCloses()
        {
            using var pair = new Pair(1000);
            for (byte number = 0; number < 100; number++) pair.Send(new[] { number }, WebSocketMessageType.Binary);
            pair.Send(new byte[1001], WebSocketMessageType.Binary);
            for (byte number = 0; number < 100; number++) Check.Equal(number, pair.Next().Bytes.ToArray()[0]);
            Check.Equal(SocketEventKind.Closed, pair.Next().Kind);
        }

        [Test]
        public static void WhatWasSentLeavesBeforeTheClose()
        {
            using var pair = new Pair(1000);
            pair.Client.SendText("last");
            pair.Client.Dispose();
            using var stop = new CancellationTokenSource(WaitMs);
            WebSocketReceiveResult Receive() => pair.Server.ReceiveAsync(new ArraySegment<byte>(new byte[100]), stop.Token).Result;
            Check.Equal((4, WebSocketMessageType.Close), (Receive().Count, Receive().MessageType));
        }

        [Test]
        public static void AServerThatDoesNotReadCostsTheConnection()
        {
            using var pair = new Pair(1 << 20);
            var bytes = new byte[1 << 20];
            for (var count = 0; count < 64; count++) pair.Client.SendBinary(bytes);
            Check.Equal(SocketEventKind.Closed, pair.Next().Kind);
        }

        // No runtime shows the socket under its WebSocket, so the test asks Linux about the descriptor with the client's port.
        [Test]
        public static void AnInputDoesNotWaitForTheAcknowledgementOfTheLast()
        {
            const int Tcp = 6, NoDelay = 1;
            using var pair = new Pair(1000);
            bool IsClient(int descriptor)
            {
                var (address, size) = (new byte[28], 28);
                var isInternet = getsockname(descriptor, address, ref size) == 0 && (address[0] == 2 || address[0] == 10);
                return isInternet && address[2] * 256 + address[3] == pair.ClientPort;
            }
            var descriptors = Directory.GetFileSystemEntries("/proc/self/fd").Select(path => int.Parse(Path.GetFileName(path), CultureInfo.InvariantCulture));
            var length = sizeof(int);
            Check.Equal(0, getsockopt(descriptors.First(IsClient), Tcp, NoDelay, out var isOn, ref length));
            Check.That(isOn != 0, "Nagle's algorithm is off");
        }

        [DllImport("libc")]
        private static extern int getsockname(int descriptor, byte[] address, ref int size);

        [DllImport("libc")]
        private static extern int getsockopt(int descriptor, int level, int name, out int value, ref int size);

        private sealed class Pair : IDisposable
        {
            private readonly TcpClient accepted;

            public Pair(int bufferMax)
            {
                var listener = new TcpListener(IPAddress.Loopback, 0);
                listener.Start();
                Client = new DefaultSockets(null, bufferMax).Connect($"ws://{listener.LocalEndpoint}/", "test");
                var accept = listener.AcceptTcpClientAsync();
                Check.That(accept.Wait(WaitMs), "the client connects");
                accepted = accept.Result;
                listener.Stop();
                Server = Upgrade(accepted.GetStream());
                Check.Equal(SocketEventKind.Opened, Next().Kind);
            }

            public ISocket Client { get; }
            public WebSocket Server { get; }
            public int ClientPort => ((IPEndPoint)accepted.Client.RemoteEndPoint!).Port;

            public void Send(byte[] bytes, WebSocketMessageType type) => Server.SendAsync(new ArraySegment<byte>(bytes), type, true, default).Wait(WaitMs);

            public SocketEvent Next()
            {
                SocketEvent next = default;
                Check.That(SpinWait.SpinUntil(() => Client.TryReceive(out next), WaitMs), "an event arrives");
                return next;
            }

            public void Dispose()
            {
                Client.Dispose();
                Server.Dispose();
                accepted.Dispose();
            }

            private static WebSocket Upgrade(Stream stream)
            {
                var (reader, key) = (new StreamReader(stream), "");
                for (var line = reader.ReadLine(); !string.IsNullOrEmpty(line); line = reader.ReadLine())
                {
                    if (line.StartsWith("Sec-WebSocket-Key:", StringComparison.OrdinalIgnoreCase)) key = line.Split(':')[1].Trim();
                }
                using var sha1 = SHA1.Create();
                var accept = Convert.ToBase64String(sha1.ComputeHash(Encoding.ASCII.GetBytes(key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11")));
                var head = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Protocol: test\r\n";
                stream.Write(Encoding.ASCII.GetBytes($"{head}Sec-WebSocket-Accept: {accept}\r\n\r\n"));
                return WebSocket.CreateFromStream(stream, true, "test", TimeSpan.FromMinutes(1));
            }
        }
    }
}
