// A list of the state, seen through the application's types.

#nullable enable

using System;
using System.Collections;
using System.Collections.Generic;

namespace Rookery.State
{
    /// <summary>
    /// A live view of a list in the synced state, updated by each frame. A hidden row reads as default values. <c>foreach</c>
    /// does not allocate.
    /// </summary>
    public readonly struct StateList<TValue> : IReadOnlyList<TValue>
    {
        internal StateList(Collection collection, Func<Row, TValue> wrap) => (Collection, Wrap) = (collection, wrap);

        /// <inheritdoc/>
        public int Count => Collection.Set?.Length ?? 0;

        internal Collection Collection { get; }
        internal Func<Row, TValue> Wrap { get; }

        /// <inheritdoc/>
        public TValue this[int index] => Collection.Set is { } set && (uint)index < set.Length
            ? Wrap(set.Find(index) ?? set.Blank)
            : throw new ArgumentOutOfRangeException(nameof(index), index, $"\"{Collection.Name}\" has {Count} rows");

        /// <summary>Returns the rows in order.</summary>
        public Enumerator GetEnumerator() => new Enumerator(this);

        IEnumerator<TValue> IEnumerable<TValue>.GetEnumerator() => GetEnumerator();

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

        /// <summary>Enumerates a list.</summary>
        public struct Enumerator : IEnumerator<TValue>
        {
            private readonly StateList<TValue> list;
            private int index;

            internal Enumerator(StateList<TValue> list) => (this.list, index) = (list, -1);

            /// <inheritdoc/>
            public TValue Current => list[index];

            object? IEnumerator.Current => Current;

            /// <inheritdoc/>
            public bool MoveNext() => ++index < list.Count;

            /// <inheritdoc/>
            public void Reset() => index = -1;

            /// <inheritdoc/>
            public void Dispose() => Reset();
        }
    }
}
