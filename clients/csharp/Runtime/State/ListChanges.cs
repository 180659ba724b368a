// What a frame has done to the lists that somebody listens to, in terms of their items: the tree has lists by place, and Items says which
// item went where.
//
// Invariants: Add and Remove name only items that came and went, and a struct stays the same row wherever it moves. Each call is an exact
// operation on a copy of the list that grows and shrinks at its end, so handlers that keep something for each index stay right.

#nullable enable

using System.Collections.Generic;
using System.Linq;

namespace Rookery.State
{
    internal sealed class ListChanges
    {
        private readonly Tree tree;
        private readonly Dictionary<RowSet, ListChange> touched = new Dictionary<RowSet, ListChange>();
        private readonly HashSet<Row> rows = new HashSet<Row>();

        public ListChanges(Tree tree) => this.tree = tree;

        /// <summary>The lists changed by this frame whose changes are reported per item instead of per index.</summary>
        public List<ListChange> Settled { get; } = new List<ListChange>();

        /// <summary>Returns whether the row is, or was, at a changed index of a list whose changes are reported per item.</summary>
        public bool Has(Row row) => rows.Count > 0 && rows.Contains(row);

        /// <summary>Snapshots the list items that are about to change. Call it before a frame's changes are applied.</summary>
        public void Begin(List<Change> changes, Listener[] listeners)
        {
            touched.Clear();
            rows.Clear();
            Settled.Clear();
            for (var at = 0; listeners.Length > 0 && at < changes.Count; at++)
            {
                for (var entity = changes[at].Entity; entity.Parent is { } above; entity = above)
                {
                    if (entity.Table.Key != KeyType.Index || !(tree.RowOf(above) is { } parent) || !IsHeard(parent, entity.Table, listeners)) continue;
                    if (!(parent.SetOf(entity.Table) is { } set)) continue;
                    if (!touched.TryGetValue(set, out var list)) touched[set] = list = new ListChange(tree, above, set);
                    list.Entities.Add(entity);
                }
            }
            foreach (var list in touched)
            {
                if (list.Value.Keep()) Settled.Add(list.Value);
            }
        }

        /// <summary>Matches the old and new items of each changed list. Call it after the frame's changes are applied.</summary>
        public void Settle()
        {
            for (var at = Settled.Count - 1; at >= 0; at--)
            {
                if (!Settled[at].Settle(rows)) Settled.RemoveAt(at);
            }
        }

        /// <summary>
        /// Returns whether a list's changes are to be tracked per item: it has a listener, and nothing inside its items has one.
        /// Listeners inside the items identify them by index.
        /// </summary>
        private static bool IsHeard(Row parent, Table table, Listener[] listeners)
        {
            var isHeard = false;
            foreach (var listener in listeners)
            {
                if (listener.IsBelow(table)) return false;
                isHeard = isHeard || listener.IsFor(parent, table);
            }
            return isHeard;
        }
    }

    internal sealed class ListChange
    {
        private readonly Tree tree;
        private readonly Entity parent;
        private readonly RowSet set;
        private readonly Table table;
        private readonly int length;
        // By touched place: the rows before the frame, copies of their values, and the rows after it.
        private readonly Dictionary<int, Row> items = new Dictionary<int, Row>();
        private readonly SortedDictionary<int, Row> before = new SortedDictionary<int, Row>();
        private readonly SortedDictionary<int, Row> after = new SortedDictionary<int, Row>();
        // The places that items have left the list from, and those that new ones have.
        private readonly List<int> gone = new List<int>();
        private readonly List<int> came = new List<int>();

        public ListChange(Tree tree, Entity parent, RowSet set) => (this.tree, this.parent, this.set, table, length) = (tree, parent, set, set.Table, set.Length);

        public HashSet<Entity> Entities { get; } = new HashSet<Entity>();

        /// <summary>
        /// Snapshots the list items that are about to change. Returns false if per-index changes are enough, so that items need
        /// no tracking.
        /// </summary>
        public bool Keep()
        {
            if (Entities.Count == 1 && !Items.ArePlain(table)) return false;
            // The list of another match has other rows in the same places.
            if (Entities.Select(entity => entity.Key).Distinct().Count() < Entities.Count) return false;
            foreach (var row in Entities.Select(tree.RowOf).OfType<Row>())
            {
                // Only a predicted copy has maps and lists of its own.
                var copy = row.CopyInto(null, isPredicted: true);
                copy.IsPredicted = false;
                (items[row.Key.Number], before[row.Key.Number]) = (row, copy);
            }
            return true;
        }

        /// <summary>
        /// Matches the list's old and new items, moves each struct's row object to its new index, and adds the affected rows to
        /// <c>rows</c>. Returns false if the items cannot be matched.
        /// </summary>
        public bool Settle(HashSet<Row> rows)
        {
            var entities = Entities.Where(entity => tree.RowOf(entity) != null).ToDictionary(entity => entity.Key.Number);
            foreach (var (place, entity) in entities) after[place] = tree.RowOf(entity)!;
            // Only damaged bytes leave gaps.
            var isDense = set.Rows.Count == set.Length && after.Count - before.Count == set.Length - length;
            if (!isDense || tree.RowOf(parent) is null || set.Table != table) return false;
            var origins = Items.Origins(table, before, after);
            gone.AddRange(before.Keys.Except(origins.Values));
            came.AddRange(after.Keys.Except(origins.Keys));
            rows.UnionWith(items.Values.Concat(after.Values));
            if (!table.HasStructs) return true;
            var moved = after.Where(item => !origins.TryGetValue(item.Key, out var from) || from != item.Key);
            foreach (var fresh in moved.Select(item => new Row(table, item.Value.Parent, item.Key).Take(item.Value)).ToList())
            {
                var row = origins.TryGetValue(fresh.Key.Number, out var from) ? items[from].Take(fresh) : fresh;
                set.Add(tree.Keep(entities[row.Key.Number], row)!);
            }
            foreach (var place in gone) items[place].Take(before[place]);
            return true;
        }

        /// <summary>Calls one listener's add, change and remove handlers for this list's changes.</summary>
        public void Tell(Listener listener, Listeners listeners)
        {
            if (!listener.IsFor(tree.RowOf(parent), table)) return;
            var (left, entered, hasBoth) = (gone, came, listener.Add != null && listener.Remove != null);
            if (listener.Change != null && !hasBoth)
            {
                // These handlers could not follow an item that goes while another comes.
                var count = System.Math.Min(gone.Count, came.Count);
                (left, entered) = (gone.Take(gone.Count - count).ToList(), came.Skip(count).ToList());
            }
            else if (listener.Change != null || !hasBoth)
            {
                // A plain value that has taken the place of another is a change. A struct is the same item then, and in neither list.
                (left, entered) = (gone.Except(came).ToList(), came.Except(gone).ToList());
            }
            void Call(ChangeKind kind, int place, Row row, Row? held = null)
            {
                if (held != null && (listener.Change is null || row.IsSame(held, ""))) return;
                var own = row.Rekey(place);
                listeners.Call(listener, kind, row, held);
                row.Rekey(own);
            }
            Row Is(int place) => set.Rows[place];
            Row Was(int place) => before.TryGetValue(place, out var copy) ? copy : set.Find(place) ?? set.Blank;
            var end = length - left.Count;
            for (var nth = left.Count - 1; nth >= 0; nth--)
            {
                var item = table.HasStructs ? items[left[nth]] : before[left[nth]];
                if (listener.Remove != null) Call(ChangeKind.Change, end + nth, item, Was(end + nth));
                Call(ChangeKind.Remove, end + nth, item);
            }
            for (var nth = 0; nth < entered.Count; nth++) Call(ChangeKind.Add, end + nth, Is(entered[nth]));
            foreach (var place in after.Keys.Where(place => place < end)) Call(ChangeKind.Change, place, Is(place), Was(place));
            for (var nth = 0; nth < entered.Count; nth++) Call(ChangeKind.Change, end + nth, Is(end + nth), Is(entered[nth]));
        }
    }
}
