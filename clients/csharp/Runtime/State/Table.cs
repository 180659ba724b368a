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

        /// <summary>The bit mask at which the value of a smooth (interpolated) column wraps around.</summary>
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

        /// <summary>Identifies the table across schema versions: tables with the same id hold the same rows.</summary>
        public string Id { get; }

        /// <summary>The table's index among its parent's children.</summary>
        public int Place { get; }

        /// <summary>The table's dotted path, relative to its parent's row.</summary>
        public string LocalName { get; }

        /// <summary>The table's dotted path, relative to the root of the state.</summary>
        public string Name { get; }

        /// <summary>Whether the table holds only fields of the root.</summary>
        public bool IsOfRoot { get; }

        public bool HasBlobs { get; set; }
        public List<Field> Fields { get; } = new List<Field>();
        public List<Table> Children { get; } = new List<Table>();
        public List<Column> Columns { get; } = new List<Column>();
        public List<Column> Smooth { get; } = new List<Column>();
        public List<Column> Others { get; } = new List<Column>();

        /// <summary>A row's fields by path, including those of nested tables that have at most one row.</summary>
        public Dictionary<string, Field> FieldsByName { get; } = new Dictionary<string, Field>(StringComparer.Ordinal);

        /// <summary>A row's maps and lists by path, including those in nested tables that have at most one row.</summary>
        public Dictionary<string, Table> CollectionsByName { get; } = new Dictionary<string, Table>(StringComparer.Ordinal);

        /// <summary>A row's nested tables of at most one row (such as optional structs), at any depth, by path.</summary>
        public Dictionary<string, Table> SinglesByName { get; } = new Dictionary<string, Table>(StringComparer.Ordinal);

        /// <summary>A pool of <c>Values</c> that the interpolation buffer has finished with, for reuse.</summary>
        public Stack<Values> Spare { get; } = new Stack<Values>();

        /// <summary>Whether the rows are structs, and not plain values or collections.</summary>
        public bool HasStructs => Fields.Count > 0 ? Fields[0].Path.Length > 0 : Children.Count == 0 || Children[0].Path.Length > 0;

        public static string Join(string above, string below) => above.Length == 0 ? below : below.Length == 0 ? above : $"{above}.{below}";

        /// <summary>Whether a dotted path equals <paramref name="above"/> or is under it. Every path is under the empty one.</summary>
        public static bool IsUnder(string name, string above) =>
            above.Length == 0 || (name.StartsWith(above, StringComparison.Ordinal) && (name.Length == above.Length || name[above.Length] == '.'));

        /// <summary>
        /// Adds the fields and child tables of <c>table</c>, which is this table or a nested one, to the by-name dictionaries
        /// under <c>prefix</c>.
        /// </summary>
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
