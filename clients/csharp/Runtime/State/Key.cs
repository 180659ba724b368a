// What tells a row from its siblings.

#nullable enable

using System;
using System.Globalization;

namespace Rookery.State
{
    /// <summary>A map's key or a list's index. The root row has the default key, as does the single row of an optional struct.</summary>
    public readonly struct Key : IEquatable<Key>
    {
        private Key(int number, string? text) => (Number, Text) = (number, text);

        /// <summary>The key's numeric value (a number, seat or list index); 0 for a string key.</summary>
        public int Number { get; }

        /// <summary>The key's string value; <c>null</c> for a numeric key.</summary>
        public string? Text { get; }

        /// <summary>Makes the key of a number, a seat or an index.</summary>
        public static implicit operator Key(int number) => new Key(number, null);

        /// <summary>Makes the key of a text.</summary>
        public static implicit operator Key(string text) => new Key(0, text ?? throw new ArgumentNullException(nameof(text)));

        /// <summary>Compares two keys.</summary>
        public static bool operator ==(Key one, Key other) => one.Equals(other);

        /// <summary>Compares two keys.</summary>
        public static bool operator !=(Key one, Key other) => !one.Equals(other);

        /// <inheritdoc/>
        public bool Equals(Key other) => Number == other.Number && Text == other.Text;

        /// <inheritdoc/>
        public override bool Equals(object? obj) => obj is Key other && Equals(other);

        /// <inheritdoc/>
        public override int GetHashCode() => Text is null ? Number : StringComparer.Ordinal.GetHashCode(Text);

        /// <summary>Returns the text, or the number in decimal digits.</summary>
        public override string ToString() => Text ?? Number.ToString(CultureInfo.InvariantCulture);
    }
}
