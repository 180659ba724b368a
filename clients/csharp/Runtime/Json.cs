// Messages and payloads. The library has its own JSON, because Unity's stripping removes what reflection would need.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery
{
    /// <summary>The kinds of <see cref="Json"/>.</summary>
    public enum JsonKind
    {
        /// <summary>No value, such as that of a missing field.</summary>
        Absent,
        /// <summary><c>null</c>.</summary>
        Null,
        /// <summary><c>true</c> or <c>false</c>.</summary>
        Bool,
        /// <summary>A number. Integers are exact within the range of a <c>long</c>.</summary>
        Number,
        /// <summary>A text.</summary>
        String,
        /// <summary>A list of values.</summary>
        Array,
        /// <summary>Named values.</summary>
        Object,
        /// <summary>The payload of a module whose codec is <c>binary</c>.</summary>
        Bytes,
    }

    /// <summary>
    /// A JSON value, or bytes: <c>new Json { ["x"] = 1.5, ["path"] = Json.Array(1, 2) }</c>. Reading never throws: a missing field is
    /// absent, and a value of another kind gives the fallback.
    /// </summary>
    public sealed class Json : IEquatable<Json>
    {
        private readonly double number;
        private readonly object? contents;

        /// <summary>Makes an empty object.</summary>
        public Json() : this(JsonKind.Object, 0, new Dictionary<string, Json>(StringComparer.Ordinal)) { }

        private Json(JsonKind kind, double number = 0, object? contents = null)
        {
            Kind = kind;
            this.number = number;
            this.contents = contents;
        }

        /// <summary>The absent value. Assigning it to a field removes the field.</summary>
        public static Json Absent { get; } = new Json(JsonKind.Absent);

        /// <summary>JSON's <c>null</c>.</summary>
        public static Json Null { get; } = new Json(JsonKind.Null);

        /// <summary>The kind of the value.</summary>
        public JsonKind Kind { get; }

        /// <summary>Whether there is no value, not even <c>null</c>.</summary>
        public bool IsAbsent => Kind == JsonKind.Absent;

        /// <summary>Whether the value is neither absent nor <c>null</c>.</summary>
        public bool HasValue => Kind != JsonKind.Absent && Kind != JsonKind.Null;

        /// <summary>The number of an array's items or of an object's fields; otherwise 0.</summary>
        public int Count => Kind == JsonKind.Object ? Fields.Count : Items.Count;

        /// <summary>The items of an array; otherwise none.</summary>
        public IReadOnlyList<Json> Items => contents as IReadOnlyList<Json> ?? System.Array.Empty<Json>();

        /// <summary>The fields of an object; otherwise none.</summary>
        public IReadOnlyDictionary<string, Json> Fields => contents as Dictionary<string, Json> ?? new Dictionary<string, Json>();

        /// <summary>
        /// Gets or sets a field of an object. Assigning C#'s <c>null</c> removes the field; assign <see cref="Null"/> for a JSON
        /// null.
        /// </summary>
        /// <exception cref="InvalidOperationException">A field is set on a value that is not an object.</exception>
        [System.Diagnostics.CodeAnalysis.AllowNull]
        public Json this[string name]
        {
            get => contents is Dictionary<string, Json> fields && fields.TryGetValue(name, out var value) ? value : Absent;
            set
            {
                var fields = contents as Dictionary<string, Json> ?? throw new InvalidOperationException($"a value of kind {Kind} has no fields");
                if (value is null || value.IsAbsent) fields.Remove(name);
                else fields[name] = value;
            }
        }

        /// <summary>An item of an array.</summary>
        public Json this[int index] => index >= 0 && index < Items.Count ? Items[index] : Absent;

        /// <summary>Converts a string to a JSON string. <c>null</c> becomes the absent value.</summary>
        public static implicit operator Json(string? text) => text is null ? Absent : new Json(JsonKind.String, 0, text);

        /// <summary>Makes a number.</summary>
        public static implicit operator Json(double number) => new Json(JsonKind.Number, number);

        /// <summary>Converts a nullable double to a JSON number. <c>null</c> becomes the absent value.</summary>
        public static implicit operator Json(double? number) => number is null ? Absent : new Json(JsonKind.Number, number.Value);

        /// <summary>Converts a <c>long</c> to a JSON number losslessly, as the ids of stores and platforms require.</summary>
        public static implicit operator Json(long number) =>
            new Json(JsonKind.Number, number, Math.Abs((double)number) < 9.2e18 && (long)(double)number == number ? null : (object)number);

        /// <summary>Converts a nullable <c>long</c> to a JSON number losslessly. <c>null</c> becomes the absent value.</summary>
        public static implicit operator Json(long? number) => number is null ? Absent : (Json)number.Value;

        /// <summary>Makes <c>true</c> or <c>false</c>.</summary>
        public static implicit operator Json(bool truth) => new Json(JsonKind.Bool, truth ? 1 : 0);

        /// <summary>Wraps a byte array without copying it. <c>null</c> becomes the absent value.</summary>
        public static implicit operator Json(byte[]? bytes) => bytes is null ? Absent : new Json(JsonKind.Bytes, 0, bytes);

        /// <summary>Makes an array.</summary>
        public static Json Array(params Json[] items) => Array((IEnumerable<Json>)items);

        /// <summary>Makes an array.</summary>
        public static Json Array(IEnumerable<Json> items) => new Json(JsonKind.Array, 0, items.Select(item => item ?? Null).ToList());

        /// <summary>Reads one JSON value.</summary>
        /// <exception cref="FormatException">The text is not JSON. The message says where.</exception>
        public static Json Parse(string text) => JsonReader.Read(text);

        /// <summary>Returns the text, or the fallback for another kind.</summary>
        public string AsString(string fallback = "") => AsStringOrNull() ?? fallback;

        /// <summary>Returns the text, or <c>null</c> for another kind.</summary>
        public string? AsStringOrNull() => contents as string;

        /// <summary>Returns the number, or the fallback for another kind.</summary>
        public double AsDouble(double fallback = 0) => Kind == JsonKind.Number ? number : fallback;

        /// <summary>Returns the number without its fraction, or the fallback for another kind or a number out of range.</summary>
        public long AsLong(long fallback = 0) => Digits ?? (Kind == JsonKind.Number && Math.Abs(number) < 9.2e18 ? (long)number : fallback);

        /// <summary>The exact integer, if a double cannot represent it; otherwise <c>null</c>.</summary>
        internal long? Digits => contents as long?;

        /// <summary>Returns the number without its fraction, or the fallback for another kind or a number out of range.</summary>
        public int AsInt(int fallback = 0) =>
            Kind == JsonKind.Number && number >= int.MinValue && number <= int.MaxValue ? (int)number : fallback;

        /// <summary>Returns the truth value, or the fallback for another kind.</summary>
        public bool AsBool(bool fallback = false) => Kind == JsonKind.Bool ? number != 0 : fallback;

        /// <summary>Returns the bytes, or an empty array if the value is of another kind.</summary>
        public byte[] AsBytes() => contents as byte[] ?? System.Array.Empty<byte>();

        /// <summary>Returns a deep copy, which shares no mutable state with this value.</summary>
        /// <exception cref="ArgumentException">The value is nested too deeply, or contains itself.</exception>
        public Json Clone() => Clone(0);

        /// <summary>Returns a shallow copy with the field <c>name</c> set, or removed if the value is <c>null</c> or absent.</summary>
        public Json With(string name, Json? value)
        {
            var copy = new Json();
            foreach (var field in Fields) copy[field.Key] = field.Value;
            copy[name] = value;
            return copy;
        }

        /// <summary>Returns JSON text, the same in every culture. Bytes are written as base64, and NaN and infinities as <c>null</c>.</summary>
        /// <exception cref="ArgumentException">The value is nested too deeply, or contains itself.</exception>
        public override string ToString() => JsonWriter.Write(this);

        /// <summary>Compares contents. The order of fields does not count.</summary>
        public bool Equals(Json? other) => other is { } && Kind == other.Kind && Kind switch
        {
            JsonKind.Array => Items.SequenceEqual(other.Items),
            JsonKind.Object => Count == other.Count && Fields.All(field => field.Value.Equals(other[field.Key])),
            JsonKind.Bytes => AsBytes().SequenceEqual(other.AsBytes()),
            _ => number.Equals(other.number) && Equals(contents, other.contents),
        };

        /// <inheritdoc/>
        public override bool Equals(object? obj) => Equals(obj as Json);

        /// <inheritdoc/>
        public override int GetHashCode() => HashCode.Combine(Kind, number + 0.0, AsStringOrNull());

        private Json Clone(int depth)
        {
            JsonWriter.CheckDepth(depth);
            if (Kind == JsonKind.Bytes) return (byte[])AsBytes().Clone();
            if (Kind == JsonKind.Array) return Array(Items.Select(item => item.Clone(depth + 1)));
            if (Kind != JsonKind.Object) return this;
            var copy = new Json();
            foreach (var field in Fields) copy[field.Key] = field.Value.Clone(depth + 1);
            return copy;
        }
    }
}
