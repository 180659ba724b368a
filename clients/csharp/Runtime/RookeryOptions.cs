// What an application may choose when it makes a client.

#nullable enable

using System;
using System.Net.Security;

namespace Rookery
{
    /// <summary>How messages are written on the socket.</summary>
    public enum FrameEncoding
    {
        /// <summary>JSON text.</summary>
        Json,
        /// <summary>MessagePack, which is smaller for modules whose codec is <c>binary</c>.</summary>
        MessagePack,
    }

    /// <summary>The options of a <see cref="RookeryClient"/>. It reads them once, when it is made.</summary>
    public sealed class RookeryOptions
    {
        /// <summary>The encoding of frames. Default: JSON.</summary>
        public FrameEncoding Encoding { get; set; }

        /// <summary>Whether the client uses the addresses of other nodes that the server tells it. Default: <c>true</c>.</summary>
        public bool LearnNodes { get; set; } = true;

        /// <summary>Where the account's tokens are stored. Default: nowhere, so the sign-in ends with this client object.</summary>
        public ITokenStore? TokenStore { get; set; }

        /// <summary>Opens the sockets. Default: the library's own transport.</summary>
        public ISocketFactory? Sockets { get; set; }

        /// <summary>The HTTP transport for account calls. Default: the library's own transport.</summary>
        public IHttp? Http { get; set; }

        /// <summary>
        /// Decides which TLS certificates the default transports trust, in the place of the system. It is called on other threads.
        /// With it, sockets do not go through the system's proxy.
        /// </summary>
        public RemoteCertificateValidationCallback? TrustCertificate { get; set; }

        /// <summary>Returns a monotonic time in milliseconds, from any origin. Default: a stopwatch.</summary>
        public Func<double>? Clock { get; set; }

        /// <summary>Logs errors when <see cref="RookeryClient.Error"/> has no handler. Default: the standard error stream.</summary>
        public Action<string>? Log { get; set; }
    }
}
