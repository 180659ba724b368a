// The handlers of World.OnShown. It compares each drawing with the one before, and knows nothing of frames or predictions. So the handlers
// hear of exactly the rows that are drawn, and nothing piles up while nothing is drawn.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery.State
{
    internal sealed class ShownListeners
    {
        private readonly Action<Exception> failed;
        // Parents come first. The array is replaced and never changed, so a handler may add and remove listeners.
        private ShownListener[] all = Array.Empty<ShownListener>();

        public ShownListeners(Action<Exception> failed) => this.failed = failed;

        /// <summary>Whether handlers are running. The rendered state must not change while they are.</summary>
        public bool IsTelling { get; private set; }

        /// <summary>Registers handlers, and calls <c>Add</c> for the rows in the last rendered state, if there is one.</summary>
        public IDisposable Add(string name, (Action<Row>? Add, Action<Row, Row>? Change, Action<Row>? Remove) handlers, Row? root)
        {
            var listener = new ShownListener(name, handlers, failed, gone => all = all.Where(other => other != gone).ToArray());
            all = all.Append(listener).OrderBy(other => other.Depth).ToArray();
            if (root != null) Tell(root, new[] { listener });
            return listener;
        }

        /// <summary>Calls the handlers: for removals with children before their parents, then for additions with parents first, then for changes.</summary>
        public void Tell(Row root) => Tell(root, all);

        private void Tell(Row root, ShownListener[] due)
        {
            foreach (var listener in due) listener.Compare(root);
            var wasTelling = IsTelling;
            IsTelling = true;
            for (var at = due.Length - 1; at >= 0; at--) due[at].Call(ChangeKind.Remove);
            foreach (var listener in due) listener.Call(ChangeKind.Add);
            foreach (var listener in due) listener.Call(ChangeKind.Change);
            IsTelling = wasTelling;
        }
    }

    /// <summary>One <c>OnShown</c> subscription: its handlers, and the rows that have been reported to them.</summary>
    internal sealed class ShownListener : IDisposable
    {
        private readonly string name;
        private readonly (Action<Row>? Add, Action<Row, Row>? Change, Action<Row>? Remove) handlers;
        private readonly Action<Exception> failed;
        private readonly Action<ShownListener> disposed;
        private readonly Dictionary<Id, Known> rows = new Dictionary<Id, Known>();
        private readonly Dictionary<Id, int> counts = new Dictionary<Id, int>();
        private readonly List<(ChangeKind Kind, Known Known)> calls = new List<(ChangeKind, Known)>();
        private long drawing;
        private bool isDisposed;

        public ShownListener(string name, (Action<Row>?, Action<Row, Row>?, Action<Row>?) handlers, Action<Exception> failed, Action<ShownListener> disposed)
        {
            (this.name, this.handlers, this.failed, this.disposed) = (name, handlers, failed, disposed);
            Depth = name.Length == 0 ? 0 : name.Split('.').Length;
        }

        public int Depth { get; }

        public void Dispose()
        {
            isDisposed = true;
            disposed(this);
        }

        /// <summary>Compares the rendered state with the previous one, and records the handler calls for the differences.</summary>
        public void Compare(Row root)
        {
            drawing++;
            calls.Clear();
            if (HasCollection(root.Table)) Visit(root);
            else if (root.HasUnder(name)) Note(new Id(root), root, name);
            foreach (var pair in rows)
            {
                if (pair.Value.SeenIn != drawing) calls.Add((ChangeKind.Remove, pair.Value));
            }
            foreach (var (kind, known) in calls)
            {
                if (kind == ChangeKind.Remove) rows.Remove(known.Id);
            }
        }

        public void Call(ChangeKind due)
        {
            foreach (var (kind, known) in calls)
            {
                if (kind != due || isDisposed) continue;
                try
                {
                    if (kind == ChangeKind.Change) handlers.Change?.Invoke(known.Row, known.Before!);
                    else if (kind == ChangeKind.Add) handlers.Add?.Invoke(known.Row);
                    // The root, and a place in a list, have other values by now.
                    else handlers.Remove?.Invoke(known.Id.Nth > 0 || known.Row.Parent is null ? known.Last! : known.Row);
                }
                catch (Exception error)
                {
                    failed(error);
                }
            }
        }

        private bool HasCollection(Table table)
        {
            foreach (var child in table.Children)
            {
                if ((child.Name == name && !child.IsOfRoot) || HasCollection(child)) return true;
            }
            return false;
        }

        /// <summary>
        /// Recursively finds the subscribed table's rows below <c>holder</c>, and records each. Nested lists share one name,
        /// which refers to the outer list.
        /// </summary>
        private void Visit(Row holder)
        {
            foreach (var set in holder.Sets)
            {
                var table = set.Table;
                if (!Table.IsUnder(name, table.Name)) continue;
                counts.Clear();
                foreach (var pair in set.Rows)
                {
                    var row = pair.Value;
                    if (table.Name != name) Visit(row);
                    else if (table.Key != KeyType.Index || table.HasStructs || table.Fields.Count == 0) Note(new Id(row), row, "");
                    else
                    {
                        var item = new Id(holder, row, 0);
                        Note(new Id(holder, row, counts[item] = counts.GetValueOrDefault(item) + 1), row, "");
                    }
                }
            }
        }

        private void Note(Id id, Row row, string under)
        {
            if (!rows.TryGetValue(id, out var known)) calls.Add((ChangeKind.Add, rows[id] = known = new Known(id, row)));
            else if (handlers.Change != null && !row.IsSame(known.Last!, under))
            {
                calls.Add((ChangeKind.Change, known));
                (known.Before, known.Last) = (known.Last, known.Before);
            }
            (known.Row, known.SeenIn) = (row, drawing);
            if (handlers.Change != null || id.Nth > 0 || row.Parent is null) known.Last = row.CopyInto(known.Last);
        }

        /// <summary>
        /// Identifies an item across rendered frames. A row is identified by reference. A plain value in a list is identified by
        /// the row that owns the list, the value, and its occurrence number among equal values.
        /// </summary>
        private readonly struct Id : IEquatable<Id>
        {
            private readonly Row row;
            private readonly double number;
            private readonly string? text;

            public Id(Row row) => (this.row, number, text, Nth) = (row, 0, null, 0);

            public Id(Row holder, Row item, int nth)
            {
                var blob = item.BlobOf(item.Table.Fields[0]);
                (row, number, text, Nth) = (holder, item.Values.Numbers[0], blob is byte[] bytes ? Convert.ToBase64String(bytes) : blob as string, nth);
            }

            public int Nth { get; }

            public bool Equals(Id other) => row == other.row && number.Equals(other.number) && text == other.text && Nth == other.Nth;

            public override bool Equals(object? obj) => obj is Id other && Equals(other);

            public override int GetHashCode() => HashCode.Combine(row, number, text, Nth);
        }

        private sealed class Known
        {
            public Known(Id id, Row row) => (Id, Row) = (id, row);

            public Id Id { get; }
            public Row Row { get; set; }
            public long SeenIn { get; set; }

            /// <summary>A copy of the row as it was last rendered. <c>Before</c> is the copy from before its last change.</summary>
            public Row? Last { get; set; }

            public Row? Before { get; set; }
        }
    }
}
