// MessagePack, as much of it as the protocol has: no extension types, and integers that are exact up to 2^53.

#nullable enable

using System;
using System.Collections.Generic;
using System.IO;
using System.Runtime.InteropServices;
using System.Text;

namespace Rookery.Machine
{
    internal static class MsgPack
    {
        private const double ExactMax = 9007199254740991;

        public static byte[] Pack(Json value)
        {
            using var bytes = new MemoryStream();
            Write(bytes, value, 0);
            return bytes.ToArray();
        }

        /// <summary>Decodes one MessagePack value. The result does not reference the input bytes.</summary>
        /// <exception cref="FormatException">The bytes do not hold exactly one value.</exception>
        public static Json Unpack(ReadOnlySpan<byte> bytes)
        {
            var value = Read(ref bytes, 0);
            return bytes.IsEmpty ? value : throw new FormatException("the MessagePack has more bytes than one value has");
        }

        private static void Write(MemoryStream to, Json value, int depth)
        {
            JsonWriter.CheckDepth(depth);
            switch (value.Kind)
            {
                case JsonKind.Bool:
                    to.WriteByte(value.AsBool() ? (byte)0xc3 : (byte)0xc2);
                    break;
                case JsonKind.Number:
                    WriteNumber(to, value.AsDouble());
                    break;
                case JsonKind.String:
                    WriteText(to, value.AsString());
                    break;
                case JsonKind.Bytes:
                    WriteLength(to, value.AsBytes().Length, 0xc5);
                    to.Write(value.AsBytes(), 0, value.AsBytes().Length);
                    break;
                case JsonKind.Array:
                    WriteLength(to, value.Count, 0xdc, 0x90, 15);
                    foreach (var item in value.Items) Write(to, item, depth + 1);
                    break;
                case JsonKind.Object:
                    WriteLength(to, value.Count, 0xde, 0x80, 15);
                    foreach (var field in value.Fields)
                    {
                        WriteText(to, field.Key);
                        Write(to, field.Value, depth + 1);
                    }
                    break;
                default:
                    to.WriteByte(0xc0);
                    break;
            }
        }

        private static void WriteNumber(MemoryStream to, double number)
        {
            var bits = BitConverter.DoubleToInt64Bits(number);
            var isWhole = number == Math.Floor(number) && Math.Abs(number) <= ExactMax && bits != long.MinValue;
            if (!isWhole) WriteFixed(to, 0xcb, 8, bits);
            else if (number >= -32 && number < 0) to.WriteByte((byte)((long)number & 0xff));
            else if (number < 0 || number > uint.MaxValue) WriteFixed(to, number < 0 ? 0xd3 : 0xcf, 8, (long)number);
            // Unsigned integers are written as lengths are.
            else WriteLength(to, (long)number, 0xcd, 0, 127);
        }

        private static void WriteText(MemoryStream to, string text)
        {
            var bytes = Encoding.UTF8.GetBytes(text);
            WriteLength(to, bytes.Length, 0xda, 0xa0, 31);
            to.Write(bytes, 0, bytes.Length);
        }

        // A small length is added to `small`. `kind` is that of a length in 2 bytes; lists and maps have none in 1 byte.
        private static void WriteLength(MemoryStream to, long length, int kind, int small = 0, int smallMax = -1)
        {
            if (length <= smallMax) to.WriteByte((byte)(small + length));
            else if (length < 0x100 && kind < 0xdc) WriteFixed(to, kind - 1, 1, length);
            else if (length < 0x10000) WriteFixed(to, kind, 2, length);
            else WriteFixed(to, kind + 1, 4, length);
        }

        private static void WriteFixed(MemoryStream to, int kind, int size, long number)
        {
            to.WriteByte((byte)kind);
            while (size-- > 0) to.WriteByte((byte)((number >> (8 * size)) & 0xff));
        }

        private static Json Read(ref ReadOnlySpan<byte> rest, int depth)
        {
            if (depth > JsonWriter.DepthMax) throw new FormatException("the MessagePack is nested too deeply");
            var kind = (int)Integer(ref rest, 1);
            return kind switch
            {
                < 0x80 => kind,
                < 0x90 => Map(ref rest, kind & 15, depth),
                < 0xa0 => List(ref rest, kind & 15, depth),
                < 0xc0 => Text(ref rest, kind & 31),
                0xc0 => Json.Null,
                0xc2 or 0xc3 => kind == 0xc3,
                >= 0xc4 and <= 0xc6 => Take(ref rest, Integer(ref rest, 1 << (kind - 0xc4))).ToArray(),
                0xca => BitConverter.Int32BitsToSingle(unchecked((int)Integer(ref rest, 4))),
                0xcb => BitConverter.Int64BitsToDouble(Integer(ref rest, 8)),
                >= 0xcc and <= 0xcf => (double)unchecked((ulong)Integer(ref rest, 1 << (kind - 0xcc))),
                >= 0xd0 and <= 0xd3 => (double)Signed(ref rest, 1 << (kind - 0xd0)),
                >= 0xd9 and <= 0xdb => Text(ref rest, Integer(ref rest, 1 << (kind - 0xd9))),
                0xdc or 0xdd => List(ref rest, Integer(ref rest, 2 << (kind - 0xdc)), depth),
                0xde or 0xdf => Map(ref rest, Integer(ref rest, 2 << (kind - 0xde)), depth),
                >= 0xe0 => kind - 0x100,
                _ => throw new FormatException(FormattableString.Invariant($"MessagePack of kind {kind} is not in the protocol")),
            };
        }

        // No room is reserved by `length`, which is only the sender's word.
        private static Json List(ref ReadOnlySpan<byte> rest, long length, int depth)
        {
            var items = new List<Json>();
            while (length-- > 0) items.Add(Read(ref rest, depth + 1));
            return Json.Array(items);
        }

        private static Json Map(ref ReadOnlySpan<byte> rest, long length, int depth)
        {
            var map = new Json();
            while (length-- > 0)
            {
                var key = Read(ref rest, depth + 1);
                if (key.Kind is not (JsonKind.String or JsonKind.Number)) throw new FormatException("a map has a key of a wrong kind");
                map[key.AsStringOrNull() ?? key.ToString()] = Read(ref rest, depth + 1);
            }
            return map;
        }

        private static Json Text(ref ReadOnlySpan<byte> rest, long length) =>
            length == 0 ? "" : Encoding.UTF8.GetString(Take(ref rest, length));

        private static long Signed(ref ReadOnlySpan<byte> rest, int size) => Integer(ref rest, size) << (64 - 8 * size) >> (64 - 8 * size);

        private static long Integer(ref ReadOnlySpan<byte> rest, int size)
        {
            long number = 0;
            // Mono 6 cannot call the indexer of a read-only span.
            while (size-- > 0) number = number << 8 | MemoryMarshal.GetReference(Take(ref rest, 1));
            return number;
        }

        private static ReadOnlySpan<byte> Take(ref ReadOnlySpan<byte> rest, long length)
        {
            if (length > rest.Length) throw new FormatException("the MessagePack ends too early");
            var taken = rest.Slice(0, (int)length);
            rest = rest.Slice((int)length);
            return taken;
        }
    }
}
