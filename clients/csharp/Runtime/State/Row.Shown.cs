// How a row of the past stays the application's object while a prediction gives it its values.

#nullable enable

using System.Collections.Generic;

namespace Rookery.State
{
    public sealed partial class Row
    {
        /// <summary>For a row of the delayed, rendered state: the entity that it represents.</summary>
        internal Entity? Entity { get; set; }

        /// <summary>
        /// Replaces this row in the delayed, interpolated state with a deep copy, and returns the copy. A prediction can then
        /// write to this object, which the application holds.
        /// </summary>
        internal Row HandOver(Row? parent)
        {
            var own = new Row(Table, parent, Key) { Entity = Entity, Reached = Reached };
            Values.CopyTo(own.Values);
            (Entity!.Shown, Reached) = (own, null);
            for (var at = 0; at < sets.Length; at++)
            {
                foreach (var child in sets[at].Rows) own.sets[at].Add(child.Value.HandOver(own));
            }
            return own;
        }

        /// <summary>Copies another row's values and children into this one. Existing child rows keep their identity.</summary>
        internal Row Follow(Row source)
        {
            Reshape(source.Table);
            source.Values.CopyTo(Values);
            for (var at = 0; at < sets.Length; at++)
            {
                var (from, to) = (source.sets[at], sets[at]);
                foreach (var row in from.Rows) Ensure(to.Table, row.Key).Follow(row.Value);
                if (to.Rows.Count == from.Rows.Count) continue;
                foreach (var key in new List<Key>(to.Rows.Keys))
                {
                    if (!from.Rows.ContainsKey(key)) to.Remove(key);
                }
            }
            return this;
        }
    }
}
