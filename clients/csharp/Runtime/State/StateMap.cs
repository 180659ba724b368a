// A map of the state, seen through the application's types.

#nullable enable

using System;
using System.Collections;
using System.Collections.Generic;
using System.Linq;

namespace Rookery.State
{
    /// <summary>Refers to a map or list by its owner row and name, so that it can be found again after a schema change.</summary>
    internal readonly struct Collection
    {
        public Collection(Row owner, string name) => (Owner, Name) = (owner, name);

        public Row? Owner { get; }
        public string Name { get; }
        public RowSet? Set => Owner?.CollectionOf(Name);
    }

    /// <summary>
    /// A live view of a map in the synced state, updated by each frame. Its rows are in no particular order. <c>foreach</c> does
    /// not allocate.
    /// </summary>
    public readonly struct StateMap<TKey, TValue> : IReadOnlyDictionary<TKey, TValue> where TKey : notnull
    {
        internal StateMap(Collection collection, Func<Key, TKey> fromKey, Func<TKey, Key> toKey, Func<Row, TValue> wrap) =>
            (Collection, FromKey, ToKey, Wrap) = (collection, fromKey, toKey, wrap);

        /// <inheritdoc/>
        public int Count => Collection.Set?.Rows.Count ?? 0;

        /// <inheritdoc/>
        public IEnumerable<TKey> Keys => this.Select(row => row.Key);

        /// <inheritdoc/>
        public IEnumerable<TValue> Values => this.Select(row => row.Value);

        internal Collection Collection { get; }
        internal Func<Key, TKey> FromKey { get; }
        internal Func<TKey, Key> ToKey { get; }
        internal Func<Row, TValue> Wrap { get; }

        /// <inheritdoc/>
        public TValue this[TKey key] =>
            TryGetValue(key, out var value) ? value : throw new KeyNotFoundException($"\"{Collection.Name}\" has no row with the key {key}");

        /// <inheritdoc/>
        public bool ContainsKey(TKey key) => Collection.Set?.Find(ToKey(key)) != null;

        /// <inheritdoc/>
        public bool TryGetValue(TKey key, out TValue value)
        {
            var row = Collection.Set?.Find(ToKey(key));
            value = row is null ? default! : Wrap(row);
            return row != null;
        }

        /// <summary>In a step function: returns the row with this key, which is added with defaults if it is not there.</summary>
        /// <exception cref="InvalidOperationException">The map is not in a predicted row or state.</exception>
        public TValue Add(TKey key) => Wrap(Collection.Owner!.Add(Collection.Name, ToKey(key)));

        /// <summary>In a step function: removes the row with this key. Do not call it while enumerating the same map.</summary>
        /// <exception cref="InvalidOperationException">The map is not in a predicted row or state.</exception>
        public void Remove(TKey key) => Collection.Owner!.Remove(Collection.Name, ToKey(key));

        /// <summary>Returns the keys with their rows.</summary>
        public Enumerator GetEnumerator() => new Enumerator(this);

        IEnumerator<KeyValuePair<TKey, TValue>> IEnumerable<KeyValuePair<TKey, TValue>>.GetEnumerator() => GetEnumerator();

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

        /// <summary>Enumerates a map. Do not call <c>Poll</c> or <c>At</c> during the enumeration.</summary>
        public struct Enumerator : IEnumerator<KeyValuePair<TKey, TValue>>
        {
            private readonly StateMap<TKey, TValue> map;
            private readonly bool isThere;
            private Dictionary<Key, Row>.Enumerator rows;

            internal Enumerator(StateMap<TKey, TValue> map)
            {
                var set = map.Collection.Set;
                this.map = map;
                isThere = set != null;
                rows = set?.Rows.GetEnumerator() ?? default;
            }

            /// <inheritdoc/>
            public KeyValuePair<TKey, TValue> Current => new KeyValuePair<TKey, TValue>(map.FromKey(rows.Current.Key), map.Wrap(rows.Current.Value));

            object IEnumerator.Current => Current;

            /// <inheritdoc/>
            public bool MoveNext() => isThere && rows.MoveNext();

            /// <inheritdoc/>
            public void Reset() => this = new Enumerator(map);

            /// <inheritdoc/>
            public void Dispose() => rows.Dispose();
        }
    }
}
