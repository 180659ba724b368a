// A table of the schema, with its columns and the names by which its rows are read.

#nullable enable

using System;
using System.Collections.Generic;

namespace Rookery.State
{
    internal enum KeyType { None, Int, Seat, Text, Index }

    internal enum ColumnKind { Word, Text, Bytes }

    internal readonly struct Column
    {
        public Column(int index, ColumnKind kind, int mask) => (Index, Kind, Mask) = (index, kind, mask);

        public int Index { get; }
        public ColumnKind Kind { get; }

        /// <summary>Where a smooth column wraps.</summary>
        public int Mask { get; }
    }

    internal sealed class Table
    {
        public Table(int index, Table? parent, string[] path, KeyType key, string id)
        {
            (Index, Parent, Path, Key, Id) = (index, parent, path, key, id);
            Place = parent?.Children.Count ?? 0;
            LocalName = string.Join(".", path);
            Name = Join(parent?.Name ?? "", LocalName);
            IsOfRoot = key == KeyType.None && (parent?.IsOfRoot ?? true);
        }

        public int Index { get; }
        public Table? Parent { get; }
        public string[] Path { get; }
        public KeyType Key { get; }

        /// <summary>Tables of two schemas with the same id have the same rows.</summary>
        public string Id { get; }

        /// <summary>Where the table is among its parent's children.</summary>
        public int Place { get; }

        /// <summary>The path from the parent's row.</summary>
        public string LocalName { get; }

        /// <summary>The path from the root.</summary>
        public string Name { get; }

        /// <summary>Whether the table holds only fields of the root.</summary>
        public bool IsOfRoot { get; }

        public bool HasBlobs { get; set; }
        public List<Field> Fields { get; } = new List<Field>();
        public List<Table> Children { get; } = new List<Table>();
        public List<Column> Columns { get; } = new List<Column>();
        public List<Column> Smooth { get; } = new List<Column>();
        public List<Column> Others { get; } = new List<Column>();

        /// <summary>The fields of a row, with those of the tables below it that have at most one row.</summary>
        public Dictionary<string, Field> FieldsByName { get; } = new Dictionary<string, Field>(StringComparer.Ordinal);

        /// <summary>The maps and lists of a row, likewise.</summary>
        public Dictionary<string, Table> CollectionsByName { get; } = new Dictionary<string, Table>(StringComparer.Ordinal);

        /// <summary>The tables with at most one row, likewise.</summary>
        public Dictionary<string, Table> SinglesByName { get; } = new Dictionary<string, Table>(StringComparer.Ordinal);

        /// <summary>Values that the past has no more use for.</summary>
        public Stack<Values> Spare { get; } = new Stack<Values>();

        /// <summary>Whether the rows are structs, and not plain values or collections.</summary>
        public bool HasStructs => Fields.Count > 0 ? Fields[0].Path.Length > 0 : Children.Count == 0 || Children[0].Path.Length > 0;

        public static string Join(string above, string below) => above.Length == 0 ? below : below.Length == 0 ? above : $"{above}.{below}";

        /// <summary>Returns whether a name is <paramref name="above"/> or lies below it. All lie below the empty name.</summary>
        public static bool IsUnder(string name, string above) =>
            above.Length == 0 || (name.StartsWith(above, StringComparison.Ordinal) && (name.Length == above.Length || name[above.Length] == '.'));

        /// <summary>Enters the parts of this table, or of one below it, into the dictionaries.</summary>
        public void Learn(Table table, string prefix)
        {
            foreach (var field in table.Fields) FieldsByName.TryAdd(Join(prefix, field.Name), field);
            foreach (var child in table.Children)
            {
                var name = Join(prefix, child.LocalName);
                (child.Key == KeyType.None ? SinglesByName : CollectionsByName).TryAdd(name, child);
                if (child.Key == KeyType.None) Learn(child, name);
            }
        }
    }
}
