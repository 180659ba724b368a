// A map that keeps the order of insertion, which a Dictionary loses after a removal. The order of effects depends on it.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery.Machine
{
    internal sealed class OrderedMap<T>
    {
        private readonly Dictionary<string, LinkedListNode<(string Key, T Value)>> nodes =
            new Dictionary<string, LinkedListNode<(string, T)>>(StringComparer.Ordinal);
        private readonly LinkedList<(string Key, T Value)> order = new LinkedList<(string, T)>();

        public int Count => nodes.Count;

        /// <summary>Returns a copy of the keys, so the map may be modified while iterating over them.</summary>
        public List<string> Keys() => order.Select(entry => entry.Key).ToList();

        public LinkedList<(string Key, T Value)>.Enumerator GetEnumerator() => order.GetEnumerator();

        public T Get(string key, T fallback) => nodes.TryGetValue(key, out var node) ? node.Value.Value : fallback;

        /// <summary>Sets a value. An existing key keeps its position in the order.</summary>
        public void Set(string key, T value)
        {
            if (nodes.TryGetValue(key, out var node)) node.Value = (key, value);
            else nodes[key] = order.AddLast((key, value));
        }

        public void Remove(string key)
        {
            if (nodes.Remove(key, out var node)) order.Remove(node);
        }

        public void Clear()
        {
            nodes.Clear();
            order.Clear();
        }
    }
}
