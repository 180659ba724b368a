// A field of a table, and the rules of its values: reading its words, rounding and moving.

#nullable enable

using System;

namespace Rookery.State
{
    internal enum FieldType { Bool, Int, Enum, Fixed, Angle, Float, Double, Text, Bytes }

    internal sealed class Field
    {
        public const double Turn = 2 * Math.PI;

        public Field(Table table, string[] path, FieldType type)
        {
            (Table, Path, Type, Place) = (table, path, type, table.Fields.Count);
            Name = string.Join(".", path);
            FullName = Table.Join(table.Name, Name);
        }

        public Table Table { get; }
        public string[] Path { get; }
        public FieldType Type { get; }

        /// <summary>The field's index in its table's <see cref="Values"/>.</summary>
        public int Place { get; }

        /// <summary>The field's dotted path, relative to its row.</summary>
        public string Name { get; }

        /// <summary>The field's dotted path, relative to the root of the state.</summary>
        public string FullName { get; }

        public bool IsOptional { get; set; }
        public bool IsSmooth { get; set; }
        public double Jump { get; set; }

        /// <summary>The quantization scale: how many steps of the encoded integer make one unit of the value.</summary>
        public double Scale { get; set; }

        /// <summary>For an angle: the largest encoded value, used as a bit mask to wrap around.</summary>
        public int Mask { get; set; }

        public string[] Names { get; set; } = Array.Empty<string>();

        /// <summary>The index of the first column of the field's value. An optional field's presence flag is just before it.</summary>
        public int Column { get; set; }

        public bool IsBlob => Type == FieldType.Text || Type == FieldType.Bytes;

        /// <summary>The numeric value of an unset field: NaN if it is optional, otherwise 0.</summary>
        public double Default => IsOptional ? double.NaN : 0;

        /// <summary>Decodes the field's number from a row's raw columns: NaN if it is absent, and 0 for strings and bytes.</summary>
        public double Read(int[] words)
        {
            if (IsOptional && words[Column - 1] == 0) return double.NaN;
            var word = words[Column];
            return Type switch
            {
                FieldType.Fixed => word / Scale,
                FieldType.Angle => (word & Mask) * (Turn / (Mask + 1)),
                FieldType.Bool => word != 0 ? 1 : 0,
                FieldType.Enum => (uint)word < Names.Length ? word : 0,
                FieldType.Float => BitConverter.Int32BitsToSingle(word),
                FieldType.Double => BitConverter.Int64BitsToDouble(((long)words[Column + 1] << 32) | (uint)word),
                _ => word,
            };
        }

        /// <summary>Quantizes a value the way the node does when it sends this field.</summary>
        public double Round(double value)
        {
            if (!(Type is FieldType.Int or FieldType.Fixed or FieldType.Angle or FieldType.Float)) return value;
            if (!double.IsFinite(value)) return Default;
            if (Type == FieldType.Float) return (float)Math.Clamp(value, float.MinValue, float.MaxValue);
            var word = Math.Floor(value * Scale + 0.5);
            return Type == FieldType.Angle ? Wrap(word) * (Turn / (Mask + 1)) : Math.Clamp(word, int.MinValue, int.MaxValue) / Scale;
        }

        /// <summary>Returns the signed distance between two values of an interpolated field. An angle takes the shorter arc.</summary>
        public double Distance(double from, double to)
        {
            if (Type != FieldType.Angle) return to - from;
            // In words, so that exactly half a turn goes the same way whatever the last bits are.
            var half = (Mask + 1) / 2;
            return (Wrap(Math.Floor((to - from) * Scale + 0.5) + half) - half) / Scale;
        }

        /// <summary>Returns a smooth field's value after a movement. An angle stays within one turn.</summary>
        public double Moved(double value, double by)
        {
            var sum = value + by;
            return Type == FieldType.Angle ? sum - Math.Floor(sum / Turn) * Turn : sum;
        }

        private int Wrap(double word) => double.IsFinite(word) ? (int)(word % (Mask + 1)) & Mask : 0;
    }
}
