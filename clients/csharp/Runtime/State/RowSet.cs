// The rows of one table under one parent: a map, a list, or at most one row.

#nullable enable

using System;
using System.Collections.Generic;

namespace Rookery.State
{
    internal sealed class RowSet
    {
        private Row? blank;

        public RowSet(Table table) => Table = table;

        public Table Table { get; set; }
        public Dictionary<Key, Row> Rows { get; } = new Dictionary<Key, Row>();

        /// <summary>The length of a list, which may have gaps.</summary>
        public int Length { get; private set; }

        /// <summary>The single row of a table without keys (such as an optional struct), if it exists.</summary>
        public Row? Single => Find(default);

        /// <summary>A row with default values, which stands in for a gap in a list.</summary>
        public Row Blank => blank?.Table == Table ? blank : blank = new Row(Table, null, default);

        public Row? Find(Key key) => Rows.TryGetValue(key, out var row) ? row : null;

        public void Add(Row row)
        {
            Rows[row.Key] = row;
            if (Table.Key == KeyType.Index) Length = Math.Max(Length, row.Key.Number + 1);
        }

        public void Remove(Key key)
        {
            Rows.Remove(key);
            while (Length > 0 && !Rows.ContainsKey(Length - 1)) Length--;
        }

        public void Clear()
        {
            Rows.Clear();
            Length = 0;
        }
    }
}
