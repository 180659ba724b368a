// Opens a TCP connection to the first address of a host that answers, as in RFC 8305, with Nagle's algorithm off.
//
// The runtimes try one address after the other, so one that hangs takes all the time. Mono also uses one IPv6 socket for all addresses,
// and loses its options after the first failure. Here each address gets a socket of its own family.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery.Transports
{
    internal static class Dialer
    {
        // RFC 8305, section 5.
        private const int HeadStartMs = 250;
        private const int ConnectMs = 8000;

        /// <summary>Whether the runtime is Mono or Unity's IL2CPP, detected by their class library's major version of 4.</summary>
        public static bool IsMono => Environment.Version.Major == 4;

        /// <summary>Whether this is .NET in a browser, which sets a <c>User-Agent</c> that a socket cannot override.</summary>
        public static bool IsBrowser => RuntimeInformation.IsOSPlatform(OSPlatform.Create("BROWSER"));

        /// <summary>
        /// Returns whether the library can connect to the URL directly. False if it must use the runtime's own client: behind a
        /// system proxy, or in a browser.
        /// </summary>
        public static bool IsDirect(Uri uri)
        {
            var http = new UriBuilder(uri) { Scheme = uri.Scheme is "https" or "wss" ? "https" : "http" }.Uri;
            try
            {
                var proxy = IsMono ? WebRequest.DefaultWebProxy : WebRequest.GetSystemWebProxy();
                return proxy is null || proxy.IsBypassed(http) || (proxy.GetProxy(http) ?? http) == http;
            }
            catch (PlatformNotSupportedException)
            {
                return false;
            }
            catch (Exception)
            {
                // Mono reads the proxy from its configuration, whose classes a stripped build lacks. Its HttpClient cannot work then.
                return true;
            }
        }

        public static async Task<Socket> ConnectAsync(string host, int port, CancellationToken stop)
        {
            var left = new Queue<IPAddress>(await ResolveAsync(host).ConfigureAwait(false));
            var (sockets, attempts) = (new List<Socket>(), new List<Task>());
            using var over = CancellationTokenSource.CreateLinkedTokenSource(stop);
            var deadline = Task.Delay(ConnectMs, over.Token);
            Exception failure = new SocketException((int)SocketError.HostNotFound);
            try
            {
                while (left.Count + attempts.Count > 0)
                {
                    if (deadline.IsCompleted) throw new SocketException((int)SocketError.TimedOut);
                    if (left.Count > 0) attempts.Add(TryAsync(left.Dequeue()));
                    var next = left.Count > 0 ? Task.Delay(HeadStartMs, over.Token) : deadline;
                    var ended = await Task.WhenAny(attempts.Append(next)).ConfigureAwait(false);
                    if (!attempts.Remove(ended) || ended is not Task<Socket?> { Result: { } socket }) continue;
                    sockets.Remove(socket);
                    return socket;
                }
                throw failure;
            }
            finally
            {
                over.Cancel();
                foreach (var socket in sockets) socket.Dispose();
            }

            async Task<Socket?> TryAsync(IPAddress address)
            {
                try
                {
                    var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
                    sockets.Add(socket);
                    await socket.ConnectAsync(new IPEndPoint(address, port)).ConfigureAwait(false);
                    // Nagle's algorithm would hold an input back until the one before is acknowledged.
                    socket.NoDelay = true;
                    return socket;
                }
                catch (Exception error)
                {
                    failure = error;
                    return null;
                }
            }
        }

        // The families alternate, beginning with the one that the system prefers.
        private static async Task<IEnumerable<IPAddress>> ResolveAsync(string host)
        {
            var found = IPAddress.TryParse(host, out var plain) ? new[] { plain } : await Dns.GetHostAddressesAsync(host).ConfigureAwait(false);
            return found.Select(address => address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address)
                .GroupBy(address => address.AddressFamily)
                .SelectMany(family => family.Select((address, rank) => (address, rank)))
                .OrderBy(entry => entry.rank)
                .Select(entry => entry.address);
        }
    }
}
