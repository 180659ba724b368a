// Handlers of one field, expressed as handlers of its rows.

#nullable enable

using System;
using System.Collections.Generic;

namespace Rookery.State
{
    public partial class World
    {
        /// <summary>Calls a handler with a field of the root, now and after each change. Dispose of the result to unsubscribe.</summary>
        /// <param name="field">Reads a plain value, or a tuple of numbers and texts.</param>
        /// <param name="changed">Gets the new and the previous value. In the first call the previous one is the type's default.</param>
        public IDisposable OnField<T>(Func<Row, T> field, Action<T, T?> changed) => OnRootField(root => root, field, changed);

        /// <summary>Calls a handler with a field of each row of a map: now, when a row appears, and after each change.</summary>
        /// <param name="map">A map of the newest state.</param>
        /// <param name="field">Reads a plain value, or a tuple of numbers and texts.</param>
        /// <param name="changed">Gets the key, the new value and the previous one, which is the type's default in a row's first call.</param>
        public IDisposable OnField<TKey, TValue, T>(StateMap<TKey, TValue> map, Func<TValue, T> field, Action<TKey, T, T?> changed)
            where TKey : notnull
        {
            if (field is null) throw new ArgumentNullException(nameof(field));
            if (changed is null) throw new ArgumentNullException(nameof(changed));
            return On(map, (key, row) => changed(key, field(row), default), (key, row, earlier) =>
            {
                var (value, before) = (field(row), field(earlier));
                if (!IsSame(value, before)) changed(key, value, before);
            });
        }

        /// <summary>
        /// Calls a handler with the new and previous value of one field of one row: immediately (or when the row appears), and
        /// after each change.
        /// </summary>
        public IDisposable OnField<TKey, TValue, T>(StateMap<TKey, TValue> map, TKey key, Func<TValue, T> field, Action<T, T?> changed)
            where TKey : notnull
        {
            if (changed is null) throw new ArgumentNullException(nameof(changed));
            var isOwn = map.Collection.Owner == Root && map.ToKey(key) == host.Seat;
            var listener = (Listener)OnField(map, field, (other, value, before) =>
            {
                if (isOwn ? map.ToKey(other) == host.Seat : IsSame(other, key)) changed(value, before);
            });
            listener.IsOwn = isOwn;
            return listener;
        }

        private protected IDisposable OnRootField<TState, T>(Func<Row, TState> wrap, Func<TState, T> field, Action<T, T?> changed)
        {
            if (field is null) throw new ArgumentNullException(nameof(field));
            if (changed is null) throw new ArgumentNullException(nameof(changed));
            return On("", root => changed(field(wrap(root)), default), (root, earlier) =>
            {
                var (value, before) = (field(wrap(root)), field(wrap(earlier)));
                if (!IsSame(value, before)) changed(value, before);
            });
        }

        private static bool IsSame<T>(T one, T other) => one is ReadOnlyMemory<byte> bytes && other is ReadOnlyMemory<byte> others
            ? bytes.Span.SequenceEqual(others.Span)
            : EqualityComparer<T>.Default.Equals(one, other);
    }
}
