// The values that a match publishes.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery
{
    /// <summary>The values that a match publishes, by key: always the newest of each.</summary>
    public sealed class MatchValues
    {
        private readonly KeptEvents events;
        private readonly Dictionary<string, Json> values = new Dictionary<string, Json>(StringComparer.Ordinal);

        internal MatchValues(KeptEvents events) => this.events = events;

        /// <summary>Raised when the value of a key changes. If the key was removed, the value is absent.</summary>
        public event Action<string, Json>? Changed;

        /// <summary>Every key with its value.</summary>
        public IReadOnlyDictionary<string, Json> All => values;

        /// <summary>The value of a key; absent if there is none.</summary>
        public Json this[string key] => values.TryGetValue(key, out var value) ? value : Json.Absent;

        internal void Set(string key, Json value)
        {
            if (value.IsAbsent) values.Remove(key);
            else values[key] = value;
            events.Raise(() => Changed, handler => handler(key, value));
        }

        internal void Clear()
        {
            foreach (var key in values.Keys.ToList()) Set(key, Json.Absent);
        }
    }
}
