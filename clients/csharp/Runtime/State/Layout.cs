// The schema of docs/reference/state-tables.md, checked and laid out in columns.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery.State
{
    internal sealed class Layout
    {
        private const int TablesMax = 64;
        private const int FieldsMax = 256;
        // Every name repeats the paths above it, so without a limit a schema would take a multiple of its size.
        private const int PathMax = 1024;

        /// <exception cref="FormatException">The JSON is not a valid schema of synced state.</exception>
        public Layout(Json json)
        {
            Json = json;
            Need(json["tables"].Items.Count is > 0 and <= TablesMax, "list of tables");
            var all = new List<Table?>();
            foreach (var given in json["tables"].Items)
            {
                var isRoot = all.Count == 0;
                Need(isRoot || IsWhole(given["parent"], 0, all.Count - 1), "parent");
                var parent = isRoot ? null : all[given["parent"].AsInt()];
                var table = !isRoot && (given["viewers"].AsBool() || parent is null) ? null : TableOf(given, Tables.Count, parent);
                all.Add(table);
                if (table is null) continue;
                Tables.Add(table);
                parent?.Children.Add(table);
            }
            foreach (var table in Tables)
            {
                var paths = table.Fields.Select(field => field.Path).Concat(table.Children.Select(child => child.Path)).ToList();
                Need(paths.All(path => path.Length > 0) || (table.Parent != null && paths.Count == 1), "empty path");
                table.Learn(table, "");
            }
        }

        public Json Json { get; }

        /// <summary>The tables that clients get, parents first.</summary>
        public List<Table> Tables { get; } = new List<Table>();

        private static Table TableOf(Json given, int index, Table? parent)
        {
            var key = given["key"].AsString() switch
            {
                "none" => KeyType.None,
                "int" => KeyType.Int,
                "seat" => KeyType.Seat,
                "text" => KeyType.Text,
                "index" => KeyType.Index,
                _ => throw Invalid("key"),
            };
            var (path, fields) = (given["path"].IsAbsent ? Json.Array() : given["path"], given["fields"].Items);
            Need((parent != null || key == KeyType.None) && fields.Count <= FieldsMax, "table");
            var isPlain = fields.Count > 0 && fields[0]["path"].Count == 0;
            var id = Json.Array(path, (int)(key == KeyType.Seat ? KeyType.Int : key), isPlain);
            var table = new Table(index, parent, PathOf(path), key, $"{parent?.Id}{id}");
            Need(table.Name.Length <= PathMax, "path");
            foreach (var field in fields) table.Fields.Add(FieldOf(field, table));
            return table;
        }

        private static Field FieldOf(Json given, Table table)
        {
            var type = given["type"].AsString() switch
            {
                "bool" => FieldType.Bool,
                "int" => FieldType.Int,
                "enum" => FieldType.Enum,
                "fixed" => FieldType.Fixed,
                "angle" => FieldType.Angle,
                "float" => FieldType.Float,
                "double" => FieldType.Double,
                "text" => FieldType.Text,
                "bytes" => FieldType.Bytes,
                _ => throw Invalid("field"),
            };
            Need(type != FieldType.Fixed || given["scale"].AsDouble() > 0, "scale");
            Need(type != FieldType.Angle || IsWhole(given["bits"], 2, 16), "number of bits");
            Need(given["values"].Kind is JsonKind.Absent or JsonKind.Array, "field");
            var mask = type == FieldType.Angle ? (1 << given["bits"].AsInt()) - 1 : -1;
            var field = new Field(table, PathOf(given["path"]), type)
            {
                IsOptional = given["optional"].AsBool(),
                IsSmooth = given["smooth"].AsBool(),
                Jump = given["jump"].AsDouble(double.PositiveInfinity),
                Scale = type == FieldType.Angle ? (mask + 1) / Field.Turn : type == FieldType.Fixed ? given["scale"].AsDouble() : 1,
                Mask = mask,
                Names = given["values"].Items.Select(name => name.AsString()).ToArray(),
            };
            var canBeSmooth = !field.IsOptional && type is FieldType.Int or FieldType.Fixed or FieldType.Angle or FieldType.Float;
            Need(!field.IsSmooth || canBeSmooth, "smooth field");
            if (field.IsOptional) AddColumn(table, table.Others);
            field.Column = table.Columns.Count;
            var kind = type == FieldType.Text ? ColumnKind.Text : type == FieldType.Bytes ? ColumnKind.Bytes : ColumnKind.Word;
            AddColumn(table, field.IsSmooth ? table.Smooth : table.Others, kind, mask);
            if (type == FieldType.Double) AddColumn(table, table.Others);
            table.HasBlobs |= field.IsBlob;
            return field;
        }

        private static void AddColumn(Table table, List<Column> to, ColumnKind kind = ColumnKind.Word, int mask = -1)
        {
            var column = new Column(table.Columns.Count, kind, mask);
            table.Columns.Add(column);
            to.Add(column);
        }

        private static string[] PathOf(Json path)
        {
            Need(path.Kind == JsonKind.Array && path.Items.All(name => name.Kind == JsonKind.String), "path");
            Need(path.Items.Sum(name => name.AsString().Length + 1L) <= PathMax, "path");
            return path.Items.Select(name => name.AsString()).ToArray();
        }

        private static bool IsWhole(Json value, int least, int most) =>
            value.AsDouble(-1) == value.AsInt(-2) && value.AsInt() >= least && value.AsInt() <= most;

        private static void Need(bool holds, string what)
        {
            if (!holds) throw Invalid(what);
        }

        private static FormatException Invalid(string what) => new FormatException($"the schema of the synced state has an invalid {what}");
    }
}
