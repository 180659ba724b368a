// The URL of a node, in the one spelling by which nodes are compared: an origin and a path, to which `/v1/…` is appended.

#nullable enable

using System;
using System.Globalization;
using System.Linq;
using System.Net;

namespace Rookery.Machine
{
    internal sealed class Place
    {
        // The port and the path.
        private readonly string rest;

        private Place(bool isSecure, string host, string rest) => (IsSecure, Host, this.rest) = (isSecure, host, rest);

        public bool IsSecure { get; }
        public string Host { get; }

        public bool IsLoopback => Host is "localhost" or "0.0.0.0" or "[::1]" or "[::]"
            || (Host.StartsWith("127.", StringComparison.Ordinal) && Host.All(unit => unit is '.' or (>= '0' and <= '9')));

        /// <summary>Parses a server URL. If it is invalid, returns <c>null</c> and gives the reason in <c>cause</c>.</summary>
        public static Place? Parse(string? url, out string cause)
        {
            url = (url ?? "").Trim();
            var colon = url.IndexOf("://", StringComparison.Ordinal);
            var scheme = url.Substring(0, Math.Max(colon, 0)).ToLowerInvariant();
            cause = url.Length == 0 ? "it is empty" : "it does not begin with http:// or https://";
            if (scheme is not ("http" or "https" or "ws" or "wss")) return null;
            var isSecure = scheme is "https" or "wss";
            cause = "its host or its port is not valid";
            if (!Uri.TryCreate((isSecure ? "https" : "http") + url.Substring(colon), UriKind.Absolute, out var uri)) return null;
            var host = HostOf(uri);
            if (host.Length == 0) return null;
            cause = "";
            var port = uri.IsDefaultPort ? "" : ":" + uri.Port.ToString(CultureInfo.InvariantCulture);
            return new Place(isSecure, host, port + PathOf(uri));
        }

        public Place On(string host) => new Place(IsSecure, host, rest);

        public override string ToString() => (IsSecure ? "https://" : "http://") + Host + rest;

        private static string HostOf(Uri uri)
        {
            // Runtimes differ in whether they shorten an IPv6 address.
            if (uri.HostNameType == UriHostNameType.IPv6 && IPAddress.TryParse(uri.DnsSafeHost, out var ip)) return "[" + ip + "]";
            try
            {
                return uri.Host.All(unit => unit < 128) ? uri.Host : new IdnMapping().GetAscii(uri.Host);
            }
            catch (ArgumentException)
            {
                return "";
            }
        }

        // The socket's own path and the file of a page are not part of the place.
        private static string PathOf(Uri uri)
        {
            var path = uri.AbsolutePath.TrimEnd('/');
            if (path.EndsWith("/v1/ws", StringComparison.Ordinal)) return path.Substring(0, path.Length - "/v1/ws".Length);
            var isPage = path.EndsWith(".html", StringComparison.Ordinal) || path.EndsWith(".htm", StringComparison.Ordinal);
            return isPage ? path.Substring(0, path.LastIndexOf('/')) : path;
        }
    }
}
