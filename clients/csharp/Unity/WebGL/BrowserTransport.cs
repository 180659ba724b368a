// Sockets and HTTP in WebGL builds: the C# side of Rookery.jslib.

#nullable enable
#if UNITY_WEBGL && !UNITY_EDITOR

using System;
using System.Runtime.InteropServices;
using System.Text;

namespace Rookery.Unity
{
    /// <summary>Uses the browser's <c>WebSocket</c> and <c>fetch</c>. It exists in WebGL builds only.</summary>
    public sealed class BrowserTransport : ISocketFactory, IHttp
    {
        /// <inheritdoc/>
        public ISocket Connect(string url, string protocol) => new Handle(RookeryConnect(url, protocol));

        /// <inheritdoc/>
        public IHttpCall Post(string url, string json, string? bearerToken) => new Handle(RookeryPost(url, json, bearerToken ?? ""));

        [DllImport("__Internal")] private static extern int RookeryConnect(string url, string protocol);
        [DllImport("__Internal")] private static extern int RookeryPost(string url, string json, string token);
        [DllImport("__Internal")] private static extern void RookerySendText(int id, string text);
        [DllImport("__Internal")] private static extern void RookerySendBinary(int id, byte[] bytes, int length);
        [DllImport("__Internal")] private static extern int RookeryPeek(int id);
        [DllImport("__Internal")] private static extern int RookeryTake(int id, byte[] buffer);
        [DllImport("__Internal")] private static extern void RookeryClose(int id);

        // A request is a socket whose only event is its end, with the status as the code and the body as the reason.
        private sealed class Handle : ISocket, IHttpCall
        {
            private readonly int id;
            private byte[] buffer = new byte[1024];
            private SocketEvent? response;

            public Handle(int id) => this.id = id;

            public bool TryReceive(out SocketEvent received)
            {
                received = default;
                var length = RookeryPeek(id);
                if (length < 0) return false;
                if (length > buffer.Length) buffer = new byte[Math.Max(length, 2 * buffer.Length)];
                var taken = RookeryTake(id, buffer);
                received = (SocketEventKind)(taken % 4) switch
                {
                    SocketEventKind.Opened => SocketEvent.Opened(),
                    SocketEventKind.Text => SocketEvent.OfText(Encoding.UTF8.GetString(buffer, 0, length)),
                    SocketEventKind.Binary => SocketEvent.OfBinary(buffer.AsMemory(0, length)),
                    _ => SocketEvent.Closed(taken / 4, Encoding.UTF8.GetString(buffer, 0, length)),
                };
                return true;
            }

            public bool TryGetResponse(out int status, out string body)
            {
                if (TryReceive(out var end)) response = end;
                (status, body) = (response?.Code ?? 0, response?.Text ?? "");
                return response.HasValue;
            }

            public void SendText(string text) => RookerySendText(id, text);

            public void SendBinary(byte[] bytes) => RookerySendBinary(id, bytes, bytes.Length);

            public void Dispose() => RookeryClose(id);
        }
    }
}

#endif
