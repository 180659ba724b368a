// A row with all that is in it as JSON, for logs and tests.

#nullable enable

using System;
using System.Linq;

namespace Rookery.State
{
    internal static class RowJson
    {
        public static Json Of(Row row)
        {
            var table = row.Table;
            if (!table.HasStructs) return OrNull(table.Fields.Count > 0 ? Of(row, table.Fields[0]) : Of(row.Sets[0]));
            var json = new Json();
            foreach (var field in table.Fields) Put(json, field.Path, Of(row, field));
            foreach (var set in row.Sets) Put(json, set.Table.Path, Of(set));
            return json;
        }

        public static Json Of(Row row, Field field) => !row.HasValue(field) ? Json.Absent : field.Type switch
        {
            FieldType.Bool => row.Values.Numbers[field.Place] != 0,
            FieldType.Enum or FieldType.Text => row.TextOf(field) ?? "",
            FieldType.Bytes => (row.BlobOf(field) as byte[])?.ToArray() ?? Array.Empty<byte>(),
            _ => (Json)row.Values.Numbers[field.Place],
        };

        private static Json Of(RowSet set)
        {
            if (set.Table.Key == KeyType.None) return set.Single is { } single && Of(single) is { HasValue: true } value ? value : Json.Absent;
            if (set.Table.Key == KeyType.Index) return Json.Array(Enumerable.Range(0, set.Length).Select(at => set.Find(at) is { } row ? Of(row) : Json.Null));
            var map = new Json();
            foreach (var row in set.Rows) map[row.Key.ToString()] = Of(row.Value);
            return map;
        }

        private static Json OrNull(Json value) => value.IsAbsent ? Json.Null : value;

        private static void Put(Json json, string[] path, Json value)
        {
            foreach (var name in path.Take(path.Length - 1))
            {
                if (json[name].Kind != JsonKind.Object) json[name] = new Json();
                json = json[name];
            }
            json[path[path.Length - 1]] = value;
        }
    }
}
