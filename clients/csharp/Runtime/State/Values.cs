// The values of a row's own fields, without boxes.

#nullable enable

using System;

namespace Rookery.State
{
    internal readonly struct Values
    {
        public Values(Table table)
        {
            Numbers = new double[table.Fields.Count];
            Blobs = table.HasBlobs ? new object?[table.Fields.Count] : Array.Empty<object?>();
            foreach (var field in table.Fields) Numbers[field.Place] = field.Default;
        }

        /// <summary>One number per field: 0 or 1 for a <c>bool</c>, the name's index for an enum, and NaN if absent.</summary>
        public double[] Numbers { get; }

        /// <summary>The string and byte values, which are never modified in place. Empty if the table has no such fields.</summary>
        public object?[] Blobs { get; }

        public static bool IsSameBlob(object? one, object? other) =>
            one is byte[] bytes && other is byte[] others ? bytes.AsSpan().SequenceEqual(others) : Equals(one, other);

        public void CopyTo(in Values other)
        {
            Array.Copy(Numbers, other.Numbers, Numbers.Length);
            if (Blobs.Length > 0) Array.Copy(Blobs, other.Blobs, Blobs.Length);
        }

        /// <summary>Takes the values of a decoded row, and returns whether any has changed.</summary>
        public bool Read(Table table, WireRow row)
        {
            var isChanged = false;
            foreach (var field in table.Fields)
            {
                var number = field.Read(row.Words);
                isChanged |= !number.Equals(Numbers[field.Place]);
                Numbers[field.Place] = number;
                if (!field.IsBlob) continue;
                var blob = double.IsNaN(number) ? null : row.Blobs[field.Column];
                isChanged |= !IsSameBlob(blob, Blobs[field.Place]);
                Blobs[field.Place] = blob;
            }
            return isChanged;
        }
    }
}
