// One request of HTTP/1.1 and its response, on a connection of the Dialer, which .NET Standard cannot hand to `HttpClient`. It follows no
// redirect, and uses no connection twice.

#nullable enable

using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery.Transports
{
    internal sealed class HttpExchange
    {
        /// <summary>The <c>User-Agent</c> header's value. Firewalls such as AWS WAF refuse requests without one.</summary>
        public const string UserAgent = "rookery-csharp/0.6.0";

        private const int HeadMax = 64 * 1024;

        private readonly Uri uri;
        private readonly byte[] part = new byte[16 * 1024];
        private readonly List<string> head = new List<string>();

        private HttpExchange(Uri uri, Stream stream) => (this.uri, Stream) = (uri, stream);

        public Stream Stream { get; }

        /// <summary>Connects and runs <paramref name="talk"/>, which owns the stream if it succeeds.</summary>
        public static async Task<T> RunAsync<T>(Uri uri, RemoteCertificateValidationCallback? trust, Func<HttpExchange, Task<T>> talk, CancellationToken stop)
        {
            var socket = await Dialer.ConnectAsync(uri.IdnHost, uri.Port, stop).ConfigureAwait(false);
            try
            {
                using var abort = stop.Register(socket.Dispose);
                Stream stream = new NetworkStream(socket, ownsSocket: true);
                if (uri.Scheme is "https" or "wss")
                {
                    // Mono's web requests obey this global callback, and its SslStream does not.
                    var global = Dialer.IsMono ? GlobalTrustOfMono() : null;
                    if (uri.Scheme == "https") trust ??= global;
                    var secured = new SslStream(stream, leaveInnerStreamOpen: false, trust);
                    await secured.AuthenticateAsClientAsync(uri.IdnHost).ConfigureAwait(false);
                    stream = secured;
                }
                return await talk(new HttpExchange(uri, stream)).ConfigureAwait(false);
            }
            catch (Exception)
            {
                socket.Dispose();
                throw;
            }
        }

        /// <summary>Sends the request, reads the head of the response, and returns its status.</summary>
        public async Task<int> AskAsync(string method, IReadOnlyList<string> headers, string body = "")
        {
            if (headers.Any(header => header.Any(char.IsControl))) throw new FormatException("a header of the request has a control character");
            var host = uri.HostNameType == UriHostNameType.Dns ? uri.Authority.Replace(uri.Host, uri.IdnHost, StringComparison.Ordinal) : uri.Authority;
            var request = $"{method} {uri.PathAndQuery} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: {UserAgent}\r\n{string.Join("\r\n", headers)}\r\n\r\n{body}";
            await Stream.WriteAsync(Encoding.UTF8.GetBytes(request)).ConfigureAwait(false);
            for (var left = HeadMax; ; head.Clear())
            {
                while (await ReadLineAsync(left).ConfigureAwait(false) is { Length: > 0 } line)
                {
                    head.Add(line);
                    left -= line.Length;
                }
                var words = (head.FirstOrDefault() ?? "").Split(' ');
                if (words.Length < 2 || !words[0].StartsWith("HTTP/1.", StringComparison.Ordinal)) throw Malformed();
                // Other statuses below 200 precede the response.
                if (Number(words[1], NumberStyles.None) is var status and (101 or >= 200)) return status;
            }
        }

        /// <summary>Returns a header of the response.</summary>
        public string? Header(string name) =>
            head.Find(line => line.StartsWith($"{name}:", StringComparison.OrdinalIgnoreCase))?.Substring(name.Length + 1).Trim();

        public async Task<string> ReadBodyAsync(int bytesMax)
        {
            using var body = new MemoryStream();
            if (Header("Transfer-Encoding") is null) await CopyAsync(Header("Content-Length") is { } length ? Number(length, NumberStyles.None) : null).ConfigureAwait(false);
            else
            {
                while (Number((await ReadLineAsync(HeadMax).ConfigureAwait(false)).Split(';')[0], NumberStyles.HexNumber) is var size and > 0)
                {
                    await CopyAsync(size).ConfigureAwait(false);
                    if ((await ReadLineAsync(HeadMax).ConfigureAwait(false)).Length > 0) throw Malformed();
                }
            }
            return Encoding.UTF8.GetString(body.GetBuffer(), 0, (int)body.Length);

            // Without a length, the body ends with the connection.
            async Task CopyAsync(int? left)
            {
                while (left != 0)
                {
                    var count = await Stream.ReadAsync(part.AsMemory(0, Math.Min(part.Length, left ?? part.Length))).ConfigureAwait(false);
                    if (count == 0 && left is null) return;
                    if (count == 0) throw Cut();
                    if (body.Length + count > bytesMax) throw new IOException("the response is too large");
                    body.Write(part, 0, count);
                    left -= count;
                }
            }
        }

        // Mono's check of certificates uses ServicePointManager too, so there is no TLS where that class cannot read its configuration.
        private static RemoteCertificateValidationCallback? GlobalTrustOfMono()
        {
            try
            {
                return ServicePointManager.ServerCertificateValidationCallback;
            }
            catch (TypeInitializationException error)
            {
                throw new NotSupportedException("TLS needs Mono's configuration, which this build cannot read. If it is stripped, copy Editor/link.xml "
                    + $"of the Rookery package into Assets. The cause: {error.GetBaseException().Message}");
            }
        }

        // Byte by byte, because the frames of a WebSocket may follow at once.
        private async Task<string> ReadLineAsync(int bytesMax)
        {
            for (var line = new StringBuilder(); line.Length < bytesMax; line.Append((char)part[0]))
            {
                if (await Stream.ReadAsync(part.AsMemory(0, 1)).ConfigureAwait(false) == 0) throw Cut();
                if (part[0] == '\n') return line.ToString().TrimEnd('\r');
            }
            throw Malformed();
        }

        private static int Number(string text, NumberStyles style) =>
            int.TryParse(text, style, CultureInfo.InvariantCulture, out var number) && number >= 0 ? number : throw Malformed();

        private static IOException Malformed() => new IOException("the response is not valid HTTP");

        private static IOException Cut() => new IOException("the connection ended before the response was complete");
    }
}
