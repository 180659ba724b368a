// Which item of a list is which after a frame. Frames have lists by place, so items are known by their values. The cost is linear in the
// places that have changed. The rules are those of items.ts in the TypeScript client.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery.State
{
    internal static class Items
    {
        /// <summary>
        /// Matches list items across a frame: maps each index after the frame to the index that its item had before. A plain
        /// (non-struct) value that differs counts as a different item.
        /// </summary>
        public static Dictionary<int, int> Origins(Table table, SortedDictionary<int, Row> before, SortedDictionary<int, Row> after)
        {
            var origins = Pairs(Names(before, null), Names(after, null), new Dictionary<int, int>());
            if (ArePlain(table)) return origins;
            Dictionary<int, int>? ByField(Field field)
            {
                var (was, now) = (Names(before, field), Names(after, field));
                return AreDistinct(was) && AreDistinct(now) ? Pairs(was, now, origins) : null;
            }
            // Items that have changed are known by `id`, or by the field that finds the most of them, and of such fields by the one that moves
            // the fewest.
            var fields = table.Fields.Where(field => !field.IsSmooth).ToList();
            var best = fields.Where(field => field.Name == "id").Select(ByField).FirstOrDefault() ?? fields.Select(ByField).OfType<Dictionary<int, int>>()
                .OrderByDescending(found => found.Count).ThenByDescending(found => found.Count(pair => pair.Key == pair.Value)).FirstOrDefault();
            foreach (var pair in best ?? new Dictionary<int, int>()) origins[pair.Key] = pair.Value;
            var taken = new HashSet<int>(origins.Values);
            foreach (var place in after.Keys)
            {
                if (before.ContainsKey(place) && !taken.Contains(place)) origins.TryAdd(place, place);
            }
            return origins;
        }

        public static bool ArePlain(Table table) => table.Fields.Count > 0 && !table.HasStructs;

        /// <summary>Returns each list item's comparison key, by index: the serialized item, or its <c>field</c> if given.</summary>
        private static SortedDictionary<int, string> Names(SortedDictionary<int, Row> items, Field? field)
        {
            var names = new SortedDictionary<int, string>();
            foreach (var item in items)
            {
                var value = field is null ? RowJson.Of(item.Value) : RowJson.Of(item.Value, field);
                names[item.Key] = value.IsAbsent ? "" : Json.Array(value).ToString();
            }
            return names;
        }

        private static bool AreDistinct(SortedDictionary<int, string> names) => names.Values.Distinct(StringComparer.Ordinal).Count() == names.Count;

        /// <summary>
        /// Pairs unmatched old and new list items that have the same comparison key: first those at the same index, then the rest in order.
        /// </summary>
        private static Dictionary<int, int> Pairs(SortedDictionary<int, string> before, SortedDictionary<int, string> after, Dictionary<int, int> known)
        {
            var (found, taken) = (new Dictionary<int, int>(), new HashSet<int>(known.Values));
            var waiting = new Dictionary<string, Queue<int>>(StringComparer.Ordinal);
            foreach (var (place, name) in before.Where(item => !taken.Contains(item.Key)))
            {
                if (after.TryGetValue(place, out var next) && next == name && !known.ContainsKey(place)) found[place] = place;
                else if (waiting.TryGetValue(name, out var places)) places.Enqueue(place);
                else waiting[name] = new Queue<int>(new[] { place });
            }
            foreach (var (place, name) in after.Where(item => !known.ContainsKey(item.Key) && !found.ContainsKey(item.Key)))
            {
                if (waiting.TryGetValue(name, out var places) && places.Count > 0) found[place] = places.Dequeue();
            }
            return found;
        }
    }
}
