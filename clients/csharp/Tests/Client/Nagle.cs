// No runtime shows the socket under its WebSocket, so the tests ask Linux about the descriptor with the client's port.

#nullable enable

using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Rookery.Tests.Client
{
    internal static class Nagle
    {
        private const int Tcp = 6, NoDelay = 1;

        /// <summary>Checks that Nagle's algorithm is off on the client's end of this connection, which must be in this process.</summary>
        public static void CheckOffAtPeerOf(TcpClient accepted)
        {
            bool IsPeer(int descriptor)
            {
                var (address, size) = (new byte[28], 28);
                var isInternet = getsockname(descriptor, address, ref size) == 0 && (address[0] == 2 || address[0] == 10);
                return isInternet && address[2] * 256 + address[3] == ((IPEndPoint)accepted.Client.RemoteEndPoint!).Port;
            }
            var descriptors = Directory.GetFileSystemEntries("/proc/self/fd").Select(path => int.Parse(Path.GetFileName(path), CultureInfo.InvariantCulture));
            var length = sizeof(int);
            Check.Equal(0, getsockopt(descriptors.First(IsPeer), Tcp, NoDelay, out var isOn, ref length));
            Check.That(isOn != 0, "Nagle's algorithm is off");
        }

        [DllImport("libc")]
        private static extern int getsockname(int descriptor, byte[] address, ref int size);

        [DllImport("libc")]
        private static extern int getsockopt(int descriptor, int level, int name, out int value, ref int size);
    }
}
