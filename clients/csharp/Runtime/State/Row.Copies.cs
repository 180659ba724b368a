// What a row is made of, and how the library copies and compares rows.

#nullable enable

using System;

namespace Rookery.State
{
    public sealed partial class Row
    {
        private RowSet[] sets = Array.Empty<RowSet>();

        internal Row(Table table, Row? parent, Key key)
        {
            (Table, Parent, Key) = (table, parent, key);
            Shape(table);
        }

        internal Table Table { get; private set; }
        internal Values Values { get; private set; }

        /// <summary>This row's child rows: one set for each child table.</summary>
        internal RowSet[] Sets => sets;

        /// <summary>Whether this is a predicted row, which the application may write to.</summary>
        internal bool IsPredicted { get; set; }

        /// <summary>A delayed, rendered row's numeric values in the last applied frame, from which it is interpolated.</summary>
        internal double[]? Reached { get; set; }

        /// <summary>
        /// For a row of the newest state: a copy from before the current frame, made only if the row has a listener. Each frame
        /// reuses the object.
        /// </summary>
        internal Row? Before { get; set; }

        /// <summary>The number of the frame for which <see cref="Before"/> was filled.</summary>
        internal long NotedIn { get; set; }

        /// <summary>Switches the row to a table of another schema. Maps and lists that exist in both schemas are kept.</summary>
        internal void Reshape(Table table)
        {
            if (table != Table) Shape(table);
        }

        internal RowSet? SetOf(Table child)
        {
            if (child.Parent == Table) return sets[child.Place];
            foreach (var set in sets)
            {
                if (set.Table.Id == child.Id) return set;
            }
            return null;
        }

        /// <summary>
        /// Copies another row into this one. A predicted row gets deep copies of the maps and lists; any other row shares them
        /// with the source.
        /// </summary>
        internal Row CopyFrom(Row source)
        {
            if (Table != source.Table)
            {
                sets = Array.Empty<RowSet>();
                Shape(source.Table);
            }
            Key = source.Key;
            Parent ??= source.Parent;
            source.Values.CopyTo(Values);
            for (var at = 0; at < sets.Length; at++)
            {
                var from = source.sets[at];
                if (from.Table.Key != KeyType.None && !IsPredicted) sets[at] = from;
                else CopyRows(from, sets[at]);
            }
            return this;
        }

        /// <summary>Moves the key, values and children of another row of this table here. Do not use the source afterwards.</summary>
        internal Row Take(Row source)
        {
            (Key, Values, sets, Reached) = (source.Key, source.Values, source.sets, source.Reached);
            foreach (var set in sets)
            {
                foreach (var child in set.Rows) child.Value.Parent = this;
            }
            return this;
        }

        /// <summary>Changes the row's key for the duration of a handler call, and returns the previous key.</summary>
        internal Key Rekey(Key key)
        {
            (Key, key) = (key, Key);
            return key;
        }

        /// <summary>Returns a copy of this row, reusing the object <paramref name="spare"/> if one is given.</summary>
        internal Row CopyInto(Row? spare, bool isPredicted = false) => (spare ?? new Row(Table, Parent, Key) { IsPredicted = isPredicted }).CopyFrom(this);

        /// <summary>Compares the values at or below a path from the root. Maps and lists do not count.</summary>
        internal bool IsSame(Row other, string name) => IsIn(other, name) && ((Table == other.Table && sets.Length == 0) || other.IsIn(this, name));

        /// <summary>Compares a field of this row with one of another.</summary>
        internal bool IsSame(Field field, Row other, Field others)
        {
            if (!HasValue(field) || !other.HasValue(others)) return HasValue(field) == other.HasValue(others);
            if (field.Type == FieldType.Enum || field.Type == FieldType.Text) return (TextOf(field) ?? "") == (other.TextOf(others) ?? "");
            if (field.Type != FieldType.Bytes) return Values.Numbers[field.Place] == other.Values.Numbers[others.Place];
            return Values.IsSameBlob(BlobOf(field) ?? Array.Empty<byte>(), other.BlobOf(others) ?? Array.Empty<byte>());
        }

        private bool IsIn(Row other, string name)
        {
            foreach (var field in Table.Fields)
            {
                if (!Table.IsUnder(field.FullName, name)) continue;
                var others = field;
                var holder = other.Table == Table ? other : other.Holder(field.Name, out others);
                if (holder is null ? HasValue(field) : !IsSame(field, holder, others)) return false;
            }
            foreach (var set in sets)
            {
                if (set.Table.Key != KeyType.None || !(set.Single is { } child)) continue;
                if (other.SetOf(set.Table)?.Single is { } others ? !child.IsIn(others, name) : child.HasUnder(name)) return false;
            }
            return true;
        }

        private void CopyRows(RowSet from, RowSet to)
        {
            var isAlike = from.Rows.Count == to.Rows.Count;
            foreach (var row in from.Rows) isAlike = isAlike && to.Rows.ContainsKey(row.Key);
            if (!isAlike) to.Clear();
            foreach (var row in from.Rows) Ensure(to.Table, row.Key).CopyFrom(row.Value);
        }

        private void Shape(Table table)
        {
            var shaped = table.Children.Count == 0 ? Array.Empty<RowSet>() : new RowSet[table.Children.Count];
            for (var at = 0; at < shaped.Length; at++)
            {
                var child = table.Children[at];
                shaped[at] = (sets.Length > 0 ? SetOf(child) : null) ?? new RowSet(child);
                shaped[at].Table = child;
            }
            (Table, Values, sets, Reached) = (table, new Values(table), shaped, null);
        }
    }
}
