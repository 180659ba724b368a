// An input that a seat takes over. Synced state keeps it too, to learn its number.

#nullable enable

using System;

namespace Rookery.Machine
{
    internal sealed class SeatInput
    {
        public Json Data { get; set; } = Json.Null;

        /// <summary>The seat gives the input its number, and changes it when an earlier input is refused.</summary>
        public long? N { get; set; }

        /// <summary>Returns the input as a compact frame. The seat uses it only if the input can leave at once.</summary>
        public Func<long, byte[]>? Compact { get; set; }
    }
}
