// An input that a seat takes over. Synced state keeps it too, to learn its number.

#nullable enable

using System;

namespace Rookery.Machine
{
    internal sealed class SeatInput
    {
        public Json Data { get; set; } = Json.Null;

        /// <summary>The input's sequence number. The seat assigns it, and renumbers the input when an earlier one is refused.</summary>
        public long? N { get; set; }

        /// <summary>Encodes the input as a compact binary frame. The seat uses this only if the input can be sent immediately.</summary>
        public Func<long, byte[]>? Compact { get; set; }
    }
}
