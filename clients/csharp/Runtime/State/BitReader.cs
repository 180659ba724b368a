// Reads the varints and the stream of bits in a frame. Reading beyond the end throws, so no loop over damaged bytes outlasts them.

#nullable enable

using System;
using System.Runtime.InteropServices;
using System.Text;

namespace Rookery.State
{
    internal ref struct BitReader
    {
        // An array, because Mono 6 cannot call the indexer of a read-only span.
        private readonly byte[] bytes;
        private readonly int first;
        private readonly long end;

        public BitReader(ReadOnlyMemory<byte> frame)
        {
            (bytes, first) = MemoryMarshal.TryGetArray(frame, out var part) && part.Array != null ? (part.Array, part.Offset) : (frame.ToArray(), 0);
            end = frame.Length * 8L;
            At = 0;
        }

        /// <summary>How many bits have been read.</summary>
        public long At { get; private set; }

        /// <summary>How many bits are left.</summary>
        public long Left => end - At;

        public static FormatException Damaged(string why) => new FormatException($"a frame of synced state is damaged: {why}");

        public bool Bit()
        {
            var at = Skip(1);
            return ((bytes[first + (int)(at >> 3)] >> (int)(at & 7)) & 1) != 0;
        }

        /// <summary>Reads 1 to 32 bits as a signed word.</summary>
        public int Bits(int width)
        {
            var at = Skip(width);
            var (index, offset) = (first + (int)(at >> 3), (int)(at & 7));
            var word = bytes[index] >> offset;
            for (var have = 8 - offset; have < width; have += 8) word |= bytes[++index] << have;
            return width == 32 ? word : word & ((1 << width) - 1);
        }

        public long Varint()
        {
            var value = 0L;
            for (var shift = 0; shift < 63; shift += 7)
            {
                var part = Bits(8);
                value |= (long)(part & 127) << shift;
                if (part < 128) return value;
            }
            throw Damaged("a varint is too long");
        }

        /// <summary>Reads an exp-Golomb code.</summary>
        public int Count()
        {
            var zeros = 0;
            while (!Bit())
            {
                if (++zeros > 30) throw Damaged("a count is too large");
            }
            return zeros == 0 ? 0 : (1 << zeros) - 1 + Bits(zeros);
        }

        /// <summary>Reads a zigzag-encoded signed integer, whose unary prefix selects one of seven bit widths.</summary>
        public int Number()
        {
            var ones = 0;
            while (ones < 6 && Bit()) ones++;
            if (ones == 0) return 0;
            var zigzag = Bits(ones switch { 1 => 2, 2 => 5, 3 => 9, 4 => 13, 5 => 18, _ => 32 });
            return (int)((uint)zigzag >> 1) ^ -(zigzag & 1);
        }

        public byte[] Blob()
        {
            var length = Count();
            if (length * 8L > Left) throw Damaged("a text is longer than the frame");
            var blob = length == 0 ? Array.Empty<byte>() : new byte[length];
            for (var index = 0; index < length; index++) blob[index] = (byte)Bits(8);
            return blob;
        }

        public string Text() => Encoding.UTF8.GetString(Blob());

        /// <summary>Advances by <c>width</c> bits, and returns the bit position at which they start.</summary>
        private long Skip(int width)
        {
            var at = At;
            if (at + width > end) throw Damaged("it ends too early");
            At = at + width;
            return at;
        }
    }
}
