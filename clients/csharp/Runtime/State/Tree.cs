// The application's rows for a set of entities, changed in place. A world has one tree for the newest state and one for the past that it
// shows.

#nullable enable

namespace Rookery.State
{
    internal sealed class Tree
    {
        private readonly bool isPast;

        public Tree(bool isPast) => this.isPast = isPast;

        /// <summary>The root row. It has no fields until the first view (full snapshot) arrives.</summary>
        public Row Root { get; } = new Row(new Table(0, null, System.Array.Empty<string>(), KeyType.None, ""), null, default);

        /// <summary>Applies one entity's change to the tree, and returns the affected row, even if it was removed.</summary>
        public Row? Apply(ChangeKind kind, Entity entity, Table table, in Values values)
        {
            var row = kind == ChangeKind.Add ? Add(entity, table) : RowOf(entity);
            if (row is null) return null;
            if (kind == ChangeKind.Add || kind == ChangeKind.Change)
            {
                row.Reshape(table);
                values.CopyTo(row.Values);
                return row;
            }
            Keep(entity, null);
            // A row that is removed keeps its children, for the handlers.
            if (kind == ChangeKind.Remove) row.Parent?.SetOf(row.Table)?.Remove(row.Key);
            return row;
        }

        private Row? Add(Entity entity, Table table)
        {
            if (entity.Parent is null) return Keep(entity, Root);
            if (!(RowOf(entity.Parent) is { } parent)) return null;
            var row = new Row(table, parent, entity.Key);
            parent.SetOf(table)?.Add(row);
            return Keep(entity, row);
        }

        public Row? RowOf(Entity entity) => isPast ? entity.Shown : entity.Live;

        public Row? Keep(Entity entity, Row? row) => isPast ? entity.Shown = row : entity.Live = row;
    }
}
