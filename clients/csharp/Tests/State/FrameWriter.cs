// Writes frames of synced state for JSON values, as docs/reference/protocol.md says. It shares no code with the decoder.

using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Text;

namespace Rookery.Tests.Synced
{
    internal sealed class BitWriter
    {
        private readonly List<bool> bits = new List<bool>();

        public byte[] Bytes
        {
            get
            {
                var bytes = new byte[(bits.Count + 7) / 8];
                for (var at = 0; at < bits.Count; at++) bytes[at / 8] |= (byte)(bits[at] ? 1 << (at % 8) : 0);
                return bytes;
            }
        }

        public static BitWriter Head(int channel, int kind) => new BitWriter().Bits(0xc1, 8).Varint(channel * 8 + kind);

        public BitWriter Bits(long value, int width)
        {
            for (var at = 0; at < width; at++) bits.Add(((value >> at) & 1) != 0);
            return this;
        }

        public BitWriter Bit(bool isSet) => Bits(isSet ? 1 : 0, 1);

        public BitWriter Varint(long value) => value < 128 ? Bits(value, 8) : Bits(value | 128, 8).Varint(value >> 7);

        public BitWriter Count(long value)
        {
            var zeros = 0;
            while ((value + 1) >> (zeros + 1) > 0) zeros++;
            return Bits(0, zeros).Bit(true).Bits(value + 1, zeros);
        }

        /// <summary>Writes one cell of a row: an integer or a string.</summary>
        public BitWriter Cell(object cell)
        {
            if (cell is string text) return Encoding.UTF8.GetBytes(text).Aggregate(Count(Encoding.UTF8.GetByteCount(text)), (all, part) => all.Bits(part, 8));
            var zigzag = (uint)(((int)cell << 1) ^ ((int)cell >> 31));
            var widths = new[] { 0, 2, 5, 9, 13, 18, 32 };
            var ones = Array.FindIndex(widths, width => zigzag < 1L << width);
            return Bits((1 << ones) - 1, Math.Min(ones + 1, 6)).Bits(zigzag, widths[ones]);
        }
    }

    /// <summary>
    /// Encodes the frames of synced state for one client's channel. It supports only the types that the tests' own schemas use. The
    /// transcripts cover all types.
    /// </summary>
    internal sealed class FrameWriter
    {
        private readonly Json schema;
        private readonly int channel;
        private readonly List<Line>[] lists;
        private (long Time, long N) last;

        public FrameWriter(Json schema, int channel)
        {
            (this.schema, this.channel) = (schema, channel);
            lists = schema["tables"].Items.Select(_ => new List<Line>()).ToArray();
        }

        public byte[] Schema(string match) => BitWriter.Head(channel, 4).Bytes.Concat(Encoding.UTF8.GetBytes(match + schema)).ToArray();

        public byte[] Frame(Json state, long time, long n, bool isView = false)
        {
            if (isView) last = default;
            var bits = BitWriter.Head(channel, isView ? 3 : 0).Varint(time - last.Time).Varint(n - last.N);
            last = (time, n);
            for (var index = 0; index < lists.Length; index++)
            {
                var table = schema["tables"][index];
                var parents = index == 0 ? new List<Line> { new Line { Value = state } } : lists[table["parent"].AsInt()];
                var lines = parents.SelectMany((parent, place) => Lines(table, parent, place)).ToList();
                lists[index] = Write(bits, table, isView ? new List<Line>() : lists[index], lines);
            }
            return bits.Bytes;
        }

        private static Json At(Json value, Json path) => path.Items.Aggregate(value, (above, name) => above[name.AsString()]);

        private static IEnumerable<Line> Lines(Json table, Line parent, int place)
        {
            var all = At(parent.Value, table["path"]);
            var rows = table["key"].AsString() switch
            {
                "none" => all.HasValue ? new[] { ((object)"", all) } : Array.Empty<(object, Json)>(),
                "index" => all.Items.Select((item, at) => ((object)at, item)),
                "text" => all.Fields.Select(field => ((object)field.Key, field.Value)),
                _ => all.Fields.Select(field => ((object)int.Parse(field.Key, CultureInfo.InvariantCulture), field.Value)),
            };
            return rows.Select(row => new Line
            {
                Id = $"{parent.Id}/{row.Item1}",
                Parent = place,
                Key = row.Item1,
                Value = row.Item2,
                Cells = table["fields"].Items.SelectMany(field => Cells(field, At(row.Item2, field["path"]))).ToArray(),
            });
        }

        private static object[] Cells(Json field, Json value)
        {
            var steps = 1 << field["bits"].AsInt();
            var cell = field["type"].AsString() switch
            {
                "text" => value.AsString(),
                "bool" => value.AsBool() ? 1 : 0,
                "enum" => Math.Max(0, field["values"].Items.ToList().IndexOf(value)),
                "angle" => (int)Math.Floor(value.AsDouble() * steps / (2 * Math.PI) + 0.5) & (steps - 1),
                _ => (object)(int)Math.Floor(value.AsDouble() * field["scale"].AsDouble(1) + 0.5),
            };
            return field["optional"].AsBool() ? new[] { value.HasValue ? 1 : 0, cell } : new[] { cell };
        }

        private static List<Line> Write(BitWriter bits, Json table, List<Line> old, List<Line> lines)
        {
            var next = lines.ToDictionary(line => line.Id);
            var kept = old.FindAll(line => next.ContainsKey(line.Id));
            var added = lines.FindAll(line => !kept.Exists(other => other.Id == line.Id));
            bits.Bit(true);
            WriteSome(bits, old, line => !next.ContainsKey(line.Id), _ => { });
            WriteSome(bits, kept, line => !line.Cells.SequenceEqual(next[line.Id].Cells), line => WriteChange(bits, table, line, next[line.Id]));
            bits.Count(added.Count);
            foreach (var line in added)
            {
                if (table["parent"].AsInt() > 0) bits.Count(line.Parent);
                if (table["key"].AsString() != "none") bits.Cell(line.Key);
                foreach (var cell in line.Cells) bits.Cell(cell);
            }
            return kept.Select(line => next[line.Id]).Concat(added).ToList();
        }

        private static void WriteSome(BitWriter bits, List<Line> all, Func<Line, bool> isNamed, Action<Line> write)
        {
            var places = Enumerable.Range(0, all.Count).Where(place => isNamed(all[place])).ToList();
            bits.Count(places.Count);
            var before = -1;
            foreach (var place in places)
            {
                bits.Count(place - before - 1);
                write(all[before = place]);
            }
        }

        private static void WriteChange(BitWriter bits, Json table, Line before, Line line)
        {
            var columns = table["fields"].Items.SelectMany(field => Cells(field, Json.Absent).Select(_ => field)).ToList();
            var others = new List<object?>();
            for (var at = 0; at < columns.Count; at++)
            {
                var (from, to) = (before.Cells[at], line.Cells[at]);
                if (!columns[at]["smooth"].AsBool())
                {
                    others.Add(from.Equals(to) ? null : to is int word ? word - (int)from : to);
                    continue;
                }
                line.Movements[at] = (int)to - (int)from;
                bits.Cell(line.Movements[at] - before.Movements.GetValueOrDefault(at));
            }
            bits.Bit(others.Exists(cell => cell != null));
            if (others.TrueForAll(cell => cell is null)) return;
            foreach (var cell in others)
            {
                bits.Bit(cell != null);
                if (cell != null) bits.Cell(cell);
            }
        }

        private sealed class Line
        {
            public string Id { get; set; } = "";
            public int Parent { get; set; }
            public object Key { get; set; } = "";
            public Json Value { get; set; } = Json.Absent;
            public object[] Cells { get; set; } = Array.Empty<object>();
            public Dictionary<int, int> Movements { get; } = new Dictionary<int, int>();
        }
    }
}
