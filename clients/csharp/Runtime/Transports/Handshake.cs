// Opens a socket where Mono's ClientWebSocket will not do. That leaves Nagle's algorithm on, which holds an input back until the one before
// is acknowledged. And it never asks the callback for certificates, so it would refuse one that the game trusts.

#nullable enable

using System;
using System.IO;
using System.Linq;
using System.Net.Security;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Security.Cryptography;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery.Transports
{
    internal static class Handshake
    {
        private const int HeadMax = 16 * 1024;
        // RFC 6455, section 1.3.
        private const string KeySuffix = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

        public static async Task<WebSocket> OpenAsync(Uri uri, string protocol, RemoteCertificateValidationCallback? trust, CancellationToken stop)
        {
            var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
            try
            {
                using var abort = stop.Register(socket.Dispose);
                await socket.ConnectAsync(uri.IdnHost, uri.Port).ConfigureAwait(false);
                Stream stream = new NetworkStream(socket, ownsSocket: true);
                if (uri.Scheme == "wss")
                {
                    var secured = new SslStream(stream, leaveInnerStreamOpen: false, trust);
                    await secured.AuthenticateAsClientAsync(uri.IdnHost).ConfigureAwait(false);
                    stream = secured;
                }
                var key = Convert.ToBase64String(Guid.NewGuid().ToByteArray());
                var host = uri.HostNameType == UriHostNameType.Dns ? uri.Authority.Replace(uri.Host, uri.IdnHost, StringComparison.Ordinal) : uri.Authority;
                var request = Encoding.ASCII.GetBytes(
                    $"GET {uri.PathAndQuery} HTTP/1.1\r\nHost: {host}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
                    $"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {key}\r\nSec-WebSocket-Protocol: {protocol}\r\n\r\n");
                await stream.WriteAsync(request, CancellationToken.None).ConfigureAwait(false);
                CheckHead(await ReadHeadAsync(stream).ConfigureAwait(false), key, protocol);
                return WebSocket.CreateFromStream(stream, isServer: false, protocol, WebSocket.DefaultKeepAliveInterval);
            }
            catch (Exception)
            {
                socket.Dispose();
                throw;
            }
        }

        // Byte by byte, because frames may follow at once.
        private static async Task<string> ReadHeadAsync(Stream stream)
        {
            var head = new byte[HeadMax];
            for (var length = 1; length <= HeadMax; length++)
            {
                if (await stream.ReadAsync(head.AsMemory(length - 1, 1)).ConfigureAwait(false) == 0) break;
                if (length >= 3 && head[length - 1] == '\n' && head[length - 3] == '\n') return Encoding.ASCII.GetString(head, 0, length);
            }
            throw new WebSocketException("the server did not answer the request for a WebSocket");
        }

        private static void CheckHead(string head, string key, string protocol)
        {
            var lines = head.Split('\n').Select(line => line.Trim()).ToList();
            bool Has(string name, string value) =>
                lines.Exists(line => line.StartsWith(name, StringComparison.OrdinalIgnoreCase) && line.Substring(name.Length).Trim() == value);
#pragma warning disable CA5350 // RFC 6455 prescribes SHA-1, which guards no secret here.
            using var sha1 = SHA1.Create();
#pragma warning restore CA5350
            var accept = Convert.ToBase64String(sha1.ComputeHash(Encoding.ASCII.GetBytes(key + KeySuffix)));
            var isUpgraded = lines[0].StartsWith("HTTP/1.1 101", StringComparison.Ordinal);
            if (!isUpgraded || !Has("Sec-WebSocket-Accept:", accept) || !Has("Sec-WebSocket-Protocol:", protocol))
                throw new WebSocketException($"the server did not open a WebSocket: {lines[0]}");
        }
    }
}
