// What a name of World.PredictRows means in one schema: the predicted rows of a table, or some fields of the root.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery.State
{
    internal sealed class Part
    {
        private readonly Field? owner;
        private readonly int seat;

        private Part(string name, Table table, IEnumerable<Field> fields, Field? owner, int seat) =>
            (Name, Table, Leaves, this.owner, this.seat) = (name, table, fields.Select(field => new Leaf(field)).ToArray(), owner, seat);

        public string Name { get; }
        public Table Table { get; }

        /// <summary>One entry per field of this part, recording whether the step function has changed that field in any row.</summary>
        public Leaf[] Leaves { get; }

        /// <summary>Resolves a name given to <c>World.PredictRows</c> against a schema. <c>null</c> if the schema lacks it.</summary>
        public static Part? Of(Table root, string name, int seat)
        {
            if (root.Children.Find(child => child.Key != KeyType.Index && child.HasStructs && Table.IsUnder(name, child.Name)) is { } table)
            {
                var fields = table.FieldsByName.Values;
                var owner = fields.FirstOrDefault(field => field.Type == FieldType.Int && field.FullName == name);
                return name == table.Name || owner != null ? new Part(name, table, fields, owner, seat) : null;
            }
            var own = root.Fields.FindAll(field => name.Length > 0 && Table.IsUnder(field.Name, name));
            return own.Count > 0 ? new Part(name, root, own, null, seat) : null;
        }

        /// <summary>Returns whether this row of the table is one of the predicted rows. The row may belong to an earlier schema.</summary>
        public bool Owns(Row row)
        {
            if (owner is null) return Table.Key != KeyType.Seat || row.Key == seat;
            var field = Name.Substring(Table.Name.Length + 1);
            return row.Has(field) && row.GetInt(field) == seat;
        }

        /// <summary>Returns all rows of the table in a state.</summary>
        public IEnumerable<Row> Rows(Row state) =>
            Table.Parent is null ? new[] { state } : (IEnumerable<Row>?)state.SetOf(Table)?.Rows.Values ?? Array.Empty<Row>();

        /// <summary>Creates fresh per-field prediction state (a <c>Leaf</c> for each field) for one row.</summary>
        public Leaf[] NewLeaves() => Array.ConvertAll(Leaves, leaf => new Leaf(leaf.Field));
    }
}
