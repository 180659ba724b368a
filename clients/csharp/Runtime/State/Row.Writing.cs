// What the step function of a prediction may do to its row.

#nullable enable

using System;

namespace Rookery.State
{
    public sealed partial class Row
    {
        /// <summary>Sets a number of a predicted row. After the step it is rounded as the server will round it.</summary>
        /// <exception cref="InvalidOperationException">The row is not a predicted one.</exception>
        /// <exception cref="ArgumentException">The field is of another type. One that the server's schema lacks is ignored.</exception>
        public void Set(string name, double value)
        {
            if (!(Writable(name) is { } field)) return;
            Need(!field.IsBlob && field.Type != FieldType.Bool && field.Type != FieldType.Enum, name, "a number");
            Write(field, double.IsNaN(value) ? field.Default : value, null);
        }

        /// <summary>Sets a <c>bool</c> of a predicted row.</summary>
        public void Set(string name, bool value)
        {
            if (!(Writable(name) is { } field)) return;
            Need(field.Type == FieldType.Bool, name, "a bool");
            Write(field, value ? 1 : 0, null);
        }

        /// <summary>Sets a text of a predicted row, or an enum by its value's name. An unknown name gives the first value.</summary>
        public void Set(string name, string value)
        {
            if (!(Writable(name) is { } field)) return;
            Need(field.Type == FieldType.Text || field.Type == FieldType.Enum, name, "a text");
            Write(field, field.Type == FieldType.Enum ? Math.Max(0, Array.IndexOf(field.Names, value)) : 0, value);
        }

        /// <summary>Sets bytes of a predicted row to a copy of these.</summary>
        public void Set(string name, ReadOnlyMemory<byte> value)
        {
            if (!(Writable(name) is { } field)) return;
            Need(field.Type == FieldType.Bytes, name, "bytes");
            Write(field, 0, value.ToArray());
        }

        /// <summary>Removes an optional value or an optional struct from a predicted row.</summary>
        public void Unset(string name)
        {
            NeedPredicted();
            if (Table.FieldsByName.TryGetValue(name, out var field) && field.IsOptional) Holder(field.Table)?.Write(field, double.NaN, null);
            else if (Table.SinglesByName.TryGetValue(name, out var table)) Holder(table.Parent!)?.sets[table.Place].Clear();
            else Need(field is null, name, "optional");
        }

        /// <summary>Returns the row with this key in a map or list of a predicted row, or an optional struct. It is added if it is not there.</summary>
        /// <exception cref="ArgumentException">There is no such table, or its keys are of another kind.</exception>
        public Row Add(string table, Key key = default)
        {
            NeedPredicted();
            var found = Table.CollectionsByName.TryGetValue(table, out var child) || Table.SinglesByName.TryGetValue(table, out child);
            Need(found, table, "a map, a list or an optional struct");
            if (child.Key == KeyType.None) return Ensure(child);
            var fits = (child.Key == KeyType.Text) == (key.Text != null) && (child.Key != KeyType.Index || (uint)key.Number < Copy.RowsMax);
            Need(fits, table, $"a table that can have the key {key}");
            return Ensure(child.Parent!).Ensure(child, key);
        }

        /// <summary>Removes a row from a map or list of a predicted row. The later rows of a list move up.</summary>
        public void Remove(string table, Key key)
        {
            NeedPredicted();
            if (!(CollectionOf(table) is { } set) || !set.Rows.ContainsKey(key)) return;
            var length = set.Length;
            set.Remove(key);
            for (var index = key.Number + 1; set.Table.Key == KeyType.Index && index < length; index++)
            {
                if (!(set.Find(index) is { } row)) continue;
                set.Remove(index);
                row.Key = index - 1;
                set.Add(row);
            }
        }

        /// <summary>Recursively rounds all of the row's numbers the way the node will.</summary>
        internal void Round()
        {
            foreach (var field in Table.Fields) Values.Numbers[field.Place] = field.Round(Values.Numbers[field.Place]);
            foreach (var set in sets)
            {
                foreach (var child in set.Rows) child.Value.Round();
            }
        }

        private static void Need(bool holds, string name, string what)
        {
            if (!holds) throw new ArgumentException($"\"{name}\" is not {what}", nameof(name));
        }

        private void NeedPredicted()
        {
            if (!IsPredicted) throw new InvalidOperationException("only the server changes the state: write to a row in the step function of Predict");
        }

        private Field? Writable(string name)
        {
            NeedPredicted();
            return Table.FieldsByName.TryGetValue(name, out var field) ? field : null;
        }

        private void Write(Field field, double number, object? blob)
        {
            var values = Ensure(field.Table).Values;
            values.Numbers[field.Place] = number;
            if (field.IsBlob) values.Blobs[field.Place] = blob;
        }

        private Row Ensure(Table table) => table == Table ? this : Ensure(table.Parent!).Ensure(table, default);

        private Row Ensure(Table child, Key key)
        {
            if (sets[child.Place].Find(key) is { } row) return row;
            row = new Row(child, this, key) { IsPredicted = IsPredicted };
            sets[child.Place].Add(row);
            return row;
        }
    }
}
