// Packs a channel's inputs by the schema that its node has offered (docs/reference/protocol.md). Each frame builds on the one before, so every
// frame that is made must be sent.

#nullable enable

using System;
using System.Linq;
using Rookery.Machine;

namespace Rookery.State
{
    internal sealed class Packer
    {
        private const int IsFirst = 1;
        private const int IsPacked = 4;
        private const int FloatForm = 6;
        private const int DoubleForm = 7;
        private const double NumberLimit = 1e15;
        private const double StepsLimit = 1 << 30;
        private static readonly double[] Decimals = { 1, 1e1, 1e2, 1e3, 1e4, 1e5 };
        private static readonly int[] Widths = { 0, 2, 5, 9, 13, 18, 32 };

        private readonly long channel;
        private readonly Json[] tags;
        private readonly InputField[] types;
        // A type has at most 36 fields of 69 bits.
        private readonly byte[] bytes = new byte[512];
        private int bitsUsed;
        // The offer's number, until the first frame has named it.
        private int? offer;
        private (long Received, long N, long Shown) last;

        public Packer(long channel, int offer, Json schema)
        {
            (this.channel, this.offer) = (channel, offer);
            tags = schema.Items.Select(type => type["type"]).ToArray();
            types = schema.Items.Select(type => new InputField(type)).ToArray();
        }

        /// <summary>Quantizes the input in place as the schema requires. Returns whether <see cref="Pack"/> can encode it.</summary>
        public bool Prepare(Json input)
        {
            var type = Array.IndexOf(tags, input["type"]);
            return type >= 0 && Prepare(types[type], input, 1);
        }

        /// <summary>
        /// Validates an input against the match's input schema. Returns the first field that is certain to make the match drop
        /// it, and what is expected there. Not checked are the input types and optional fields that cannot be packed (the node's schema
        /// omits them), and missing fields, which may have defaults.
        /// </summary>
        public (string Field, string Why)? Misfit(Json input)
        {
            var type = Array.IndexOf(tags, input["type"]);
            if (type < 0 || Misfit(types[type], input) is not { } misfit) return null;
            return ($"{tags[type].AsStringOrNull() ?? tags[type].ToString()}.{misfit.Field}", misfit.Why);
        }

        /// <summary>Encodes an input that passed <c>Prepare</c> as a binary frame acknowledging <c>received</c> state frames.</summary>
        public byte[] Pack(Json input, long received, long n, long? shown)
        {
            bitsUsed = 0;
            PutBits(Frames.StateFrame, 8);
            PutVarint(channel * 8 + IsPacked + (offer is null ? 0 : IsFirst));
            if (offer is { } number) PutBits(number, 8);
            offer = null;
            PutCounter(received, ref last.Received);
            PutCounter(n, ref last.N);
            PutBits(shown is null ? 0 : 1, 1);
            if (shown is { } time) PutCounter(time, ref last.Shown);
            var type = Array.IndexOf(tags, input["type"]);
            PutCount(type);
            PutFields(types[type], input);
            return bytes.AsSpan(0, (bitsUsed + 7) / 8).ToArray();
        }

        /// <summary>
        /// Quantizes a struct's fields in place, and returns whether it fits the schema. <paramref name="known"/> counts the keys
        /// that are already accounted for, such as the <c>type</c> tag.
        /// </summary>
        private static bool Prepare(InputField of, Json given, int known)
        {
            var fits = given.Kind == JsonKind.Object;
            foreach (var field in of.Fields)
            {
                var value = given[field.Name];
                if (!value.IsAbsent) known++;
                if (value.Kind == JsonKind.Number && Rounded(field, value.AsDouble()) is { } rounded) given[field.Name] = value = rounded;
                fits &= value.IsAbsent ? field.IsOptional : field.Kind switch
                {
                    "struct" => Prepare(field, value, 0),
                    "bool" => value.Kind == JsonKind.Bool,
                    "enum" => Array.IndexOf(field.Values, value) >= 0,
                    _ => Math.Abs(value.AsDouble(double.NaN)) < NumberLimit,
                };
            }
            return fits && known == given.Count;
        }

        private static (string Field, string Why)? Misfit(InputField of, Json given)
        {
            foreach (var field in of.Fields)
            {
                var value = given[field.Name];
                // JSON writes NaN as null, which an optional field takes.
                var isNull = value.Kind == JsonKind.Number ? !double.IsFinite(value.AsDouble()) : !value.HasValue;
                if (value.IsAbsent || (isNull && field.IsOptional)) continue;
                if (field.Wanted(value) is { } wanted) return (field.Name, $"is {value}, not {wanted}");
                if (Misfit(field, value) is { } inner) return ($"{field.Name}.{inner.Field}", inner.Why);
            }
            return null;
        }

        private static double? Rounded(InputField field, double value)
        {
            if (field.Round == "" || value < field.Min || value > field.Max || StepsOf(value, field.Scale, field.Unit) is not { } steps) return null;
            var rounded = Math.Min(Math.Max(field.Round == "float" ? (float)value : steps * field.Unit / field.Scale, field.Min), field.Max);
            // The match never gets -0.
            return rounded == 0 ? 0 : rounded;
        }

        private static int? StepsOf(double value, double scale, double unit)
        {
            var steps = Math.Floor(value * scale / unit + 0.5);
            return Math.Abs(steps) < StepsLimit ? (int?)steps : null;
        }

        private void PutFields(InputField of, Json input)
        {
            foreach (var field in of.Fields)
            {
                var given = input[field.Name];
                if (field.IsOptional) PutBits(given.IsAbsent ? 0 : 1, 1);
                if (given.IsAbsent) continue;
                if (field.Kind == "struct") PutFields(field, given);
                else if (field.Kind == "bool") PutBits(given.AsBool() ? 1 : 0, 1);
                else
                {
                    var value = field.Kind == "enum" ? Array.IndexOf(field.Values, given) : given.AsDouble();
                    PutBits(value == field.Last ? 0 : 1, 1);
                    if (value == field.Last) continue;
                    if (field.Kind == "enum") PutCount((int)value);
                    else PutValue(field, value);
                    field.Last = value;
                }
            }
        }

        /// <summary>Writes a number in the first of the available encodings that represents it exactly.</summary>
        private void PutValue(InputField field, double value)
        {
            for (var form = 0; form < FloatForm; form++)
            {
                var (scale, unit) = form == 0 ? (field.Scale, field.Unit) : (Decimals[form], 1.0);
                if (StepsOf(value, scale, unit) is not { } steps || steps * unit / scale != value) continue;
                PutBits(form, 3);
                PutNumber(steps - (StepsOf(field.Last, scale, unit) ?? 0));
                return;
            }
            var isFloat = (float)value == value;
            PutBits(isFloat ? FloatForm : DoubleForm, 3);
            if (isFloat) PutBits(BitConverter.SingleToInt32Bits((float)value), 32);
            else PutBits(BitConverter.DoubleToInt64Bits(value), 64);
        }

        private void PutCounter(long value, ref long before)
        {
            var more = value - before;
            before = value;
            if (more == 1) PutBits(0, 1);
            else if (more >= 0 && more < 64) PutBits(more * 4 + 1, 8);
            else
            {
                PutBits(3, 2);
                PutVarint(value);
            }
        }

        private void PutVarint(long value)
        {
            for (; value >= 128; value >>= 7) PutBits(value | 128, 8);
            PutBits(value, 8);
        }

        private void PutCount(int count)
        {
            var zeros = 0;
            while ((count + 1) >> zeros > 1) zeros++;
            PutBits(1L << zeros, zeros + 1);
            PutBits(count + 1, zeros);
        }

        private void PutNumber(long number)
        {
            var (zigzag, ones) = ((number << 1) ^ (number >> 63), 0);
            while (zigzag >> Widths[ones] != 0) ones++;
            PutBits((1 << ones) - 1, Math.Min(ones + 1, 6));
            PutBits(zigzag, Widths[ones]);
        }

        /// <summary>Writes the lowest bits of a word.</summary>
        private void PutBits(long word, int width)
        {
            for (var bit = 0; bit < width; bit++, bitsUsed++)
            {
                if (bitsUsed % 8 == 0) bytes[bitsUsed / 8] = 0;
                bytes[bitsUsed / 8] |= (byte)(((word >> bit) & 1) << (bitsUsed % 8));
            }
        }

        private sealed class InputField
        {
            // A match takes a number that misses a bound by two steps of a 32-bit float.
            private const double Rounding = 1.0 / (1 << 22);

            private readonly Json least;
            private readonly Json most;

            public InputField(Json json)
            {
                (Name, Kind, Round, IsOptional) = (json["name"].AsString(), json["kind"].AsString(), json["round"].AsString(), json["optional"].AsBool());
                (Min, Max) = (json["min"].AsDouble(-NumberLimit), json["max"].AsDouble(NumberLimit));
                (least, most) = (json["min"], json["max"]);
                (Scale, Unit) = (json["scale"].AsDouble(1), json["unit"].AsDouble(1));
                Values = json["values"].Items.ToArray();
                Fields = json["fields"].Items.Select(field => new InputField(field)).ToArray();
            }

            public string Name { get; }
            public string Kind { get; }
            public string Round { get; }
            public bool IsOptional { get; }
            public double Min { get; }
            public double Max { get; }
            public double Scale { get; }
            public double Unit { get; }
            public Json[] Values { get; }
            public InputField[] Fields { get; }

            /// <summary>The value last sent for this field; for an enum, its index.</summary>
            public double Last { get; set; }

            /// <summary>Returns <c>null</c> if the value is valid for this field, or else describes what is expected.</summary>
            public string? Wanted(Json value) => Kind switch
            {
                "struct" => value.Kind == JsonKind.Object ? null : "an object",
                "bool" => value.Kind == JsonKind.Bool ? null : "true or false",
                "enum" => Array.IndexOf(Values, value) >= 0 ? null : $"one of {Json.Array(Values)}",
                _ when Takes(value.AsDouble(double.NaN)) => null,
                _ => (Kind == "int" ? "a whole number" : "a number") + (least.HasValue ? $" from {least}" : "") + (most.HasValue ? $" up to {most}" : ""),
            };

            private bool Takes(double number)
            {
                if (!double.IsFinite(number)) return false;
                var bound = Math.Min(Math.Max(number, least.AsDouble(number)), most.AsDouble(double.MaxValue));
                return Kind == "int" ? number == Math.Floor(bound) : Math.Abs(number - bound) <= Rounding * Math.Max(1, Math.Abs(bound));
            }
        }
    }
}
