// A row of the state as the application reads it. Row.Writing.cs has what a step function may do, and Row.Copies.cs the library's part.

#nullable enable

using System;

namespace Rookery.State
{
    /// <summary>
    /// The root of a state, or a row of one of its maps or lists. A name is a path below the row, such as <c>position.x</c>; a row that is a
    /// plain value has it under the empty name. Reading neither throws nor allocates: what is absent, hidden or not in the server's schema
    /// reads as 0, <c>false</c> or empty. A row stays the same object while it is in the state, and frames change it in place.
    /// </summary>
    public sealed partial class Row
    {
        /// <summary>The row's key in its map, or its index in its list.</summary>
        public Key Key { get; private set; }

        /// <summary>The row above this one. The root has none.</summary>
        public Row? Parent { get; private set; }

        /// <summary>Returns whether the row has a value, a struct, a map or a list of this name.</summary>
        public bool Has(string name) => Table.FieldsByName.ContainsKey(name) ? Holder(name, out _) != null : HasUnder(Table.Join(Table.Name, name));

        /// <summary>Reads a <c>bool</c>.</summary>
        public bool GetBool(string name) => GetDouble(name) != 0;

        /// <summary>Reads a number, rounded to the nearest whole one.</summary>
        public int GetInt(string name) => (int)Math.Clamp(Math.Floor(GetDouble(name) + 0.5), int.MinValue, int.MaxValue);

        /// <summary>Reads a number.</summary>
        public double GetDouble(string name) => Holder(name, out var field)?.Values.Numbers[field.Place] ?? 0;

        /// <summary>Reads a number as a <c>float</c>, the precision that most engines use.</summary>
        public float GetFloat(string name) => (float)GetDouble(name);

        /// <summary>Reads a text, or the name of an enum's value.</summary>
        public string GetString(string name) => Holder(name, out var field)?.TextOf(field) ?? "";

        /// <summary>Reads bytes.</summary>
        public ReadOnlyMemory<byte> GetBytes(string name) => Holder(name, out var field)?.BlobOf(field) as byte[];

        /// <summary>Returns the index of an enum field's value in <c>names</c>, or 0 if it is not among them.</summary>
        public int GetEnum(string name, string[] names) => Math.Max(0, Array.IndexOf(names, GetString(name)));

        /// <summary>Returns the child row of an optional struct or a field with its own visibility rule, or <c>null</c>.</summary>
        public Row? Child(string name) => Table.SinglesByName.TryGetValue(name, out var table) ? Holder(table) : null;

        /// <summary>Returns a map whose keys are numbers or seats.</summary>
        public StateMap<int, Row> IntMap(string name) => IntMap(name, row => row);

        /// <summary>Returns a map whose keys are numbers or seats, with each row converted by <paramref name="wrap"/>.</summary>
        public StateMap<int, TValue> IntMap<TValue>(string name, Func<Row, TValue> wrap) =>
            new StateMap<int, TValue>(new Collection(this, name), key => key.Number, number => number, wrap);

        /// <summary>Returns a map whose keys are texts.</summary>
        public StateMap<string, Row> TextMap(string name) => TextMap(name, row => row);

        /// <summary>Returns a map whose keys are strings, with each row converted by <paramref name="wrap"/>.</summary>
        public StateMap<string, TValue> TextMap<TValue>(string name, Func<Row, TValue> wrap) =>
            new StateMap<string, TValue>(new Collection(this, name), key => key.ToString(), text => text, wrap);

        /// <summary>Returns a list.</summary>
        public StateList<Row> List(string name) => List(name, row => row);

        /// <summary>Returns a list, with each row converted by <paramref name="wrap"/>.</summary>
        public StateList<TValue> List<TValue>(string name, Func<Row, TValue> wrap) => new StateList<TValue>(new Collection(this, name), wrap);

        /// <summary>
        /// Returns a deep copy of the row as JSON. Maps become objects. An absent value is omitted from a struct, and is
        /// <c>null</c> in a map or a list.
        /// </summary>
        public Json ToJson() => RowJson.Of(this);

        /// <summary>Returns the row as JSON text.</summary>
        public override string ToString() => ToJson().ToString();

        internal bool HasValue(Field field) => !double.IsNaN(Values.Numbers[field.Place]);

        internal object? BlobOf(Field field) => field.IsBlob ? Values.Blobs[field.Place] : null;

        internal string? TextOf(Field field) => field.Type == FieldType.Enum && field.Names.Length > 0
            ? field.Names[(int)Values.Numbers[field.Place]]
            : BlobOf(field) as string;

        /// <summary>Returns whether any value exists at or below this path, which is relative to the root.</summary>
        internal bool HasUnder(string name)
        {
            foreach (var field in Table.Fields)
            {
                if (Table.IsUnder(field.FullName, name) && HasValue(field)) return true;
            }
            foreach (var set in sets)
            {
                if (set.Table.Key != KeyType.None ? Table.IsUnder(set.Table.Name, name) : set.Single?.HasUnder(name) == true) return true;
            }
            // A struct is there even if none of its fields is.
            return Table.Name == name && Table.HasStructs;
        }

        /// <summary>
        /// Returns the row that holds the given table's fields: this row, or the single row of a nested table without keys.
        /// <c>null</c> if there is none.
        /// </summary>
        internal Row? Holder(Table table)
        {
            if (table == Table) return this;
            var row = table.Parent is null ? null : Holder(table.Parent)?.sets[table.Place].Single;
            return row?.Table == table ? row : null;
        }

        internal RowSet? CollectionOf(string name) =>
            Table.CollectionsByName.TryGetValue(name, out var table) ? Holder(table.Parent!)?.sets[table.Place] : null;

        /// <summary>Returns the row that has the field's value, if there is one.</summary>
        private Row? Holder(string name, out Field field) =>
            Table.FieldsByName.TryGetValue(name, out field) && Holder(field.Table) is { } row && row.HasValue(field) ? row : null;
    }
}
