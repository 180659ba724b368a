// The handlers of World.On. It applies a frame's changes to the live tree and notes which calls they cause; the calls are made afterwards,
// so every handler sees the whole frame.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery.State
{
    /// <summary>A subscription to synced state: handlers for all rows of a named table, or for those of one map or list.</summary>
    internal sealed class Listener : IDisposable
    {
        public string Name { get; set; } = "";
        public Collection Collection { get; set; }
        public Action<Row>? Add { get; set; }
        public Action<Row, Row>? Change { get; set; }
        public Action<Row>? Remove { get; set; }

        /// <summary>Whether the handlers are only interested in the row of the player's own seat.</summary>
        public bool IsOwn { get; set; }

        /// <summary>The registry that this listener belongs to; <c>null</c> once the listener is disposed.</summary>
        public Listeners? Owner { get; set; }

        /// <summary>Whether the listener subscribes to this row. Nested lists share one name, which means the outer list.</summary>
        public bool IsFor(Row row) => IsFor(row.Parent, row.Table);

        public bool IsFor(Row? parent, Table table) => Collection.Owner is null
            ? table.Name == Name && table.Path.Length > 0 && !table.IsOfRoot
            : parent?.SetOf(table) is { } set && set == Collection.Set;

        /// <summary>Returns whether the listener subscribes to something nested inside the rows of this table.</summary>
        public bool IsBelow(Table table) => Collection.Owner is null
            ? Name != table.Name && Table.IsUnder(Name, table.Name)
            : Collection.Set?.Table is { } own && own.Index > table.Index && Table.IsUnder(own.Name, table.Name);

        public void Dispose() => Owner?.Remove(this);
    }

    internal sealed class Listeners
    {
        private readonly Tree tree;
        private readonly Action<Exception> failed;
        private readonly List<(ChangeKind Kind, Row Row)> comings = new List<(ChangeKind, Row)>();
        private readonly List<Row> noted = new List<Row>();
        private readonly ListChanges lists;
        // These arrays are replaced and never changed, so a handler may add and remove listeners.
        private Listener[] all = Array.Empty<Listener>();
        private Listener[] due = Array.Empty<Listener>();
        private long frame;

        public Listeners(Tree tree, Action<Exception> failed) => (this.tree, this.failed, lists) = (tree, failed, new ListChanges(tree));

        /// <summary>Registers a listener, and calls its <c>Add</c> handler for the rows that already exist.</summary>
        public Listener Add(Listener listener, List<Entity> entities)
        {
            listener.Owner = this;
            all = all.Append(listener).ToArray();
            CallForPresent(listener, entities);
            return listener;
        }

        /// <summary>
        /// Calls <c>Add</c> again on the listeners for the player's own row. Used when the player's seat changes, since the new
        /// seat's row may already exist.
        /// </summary>
        public void Reseat(List<Entity> entities)
        {
            foreach (var listener in all.Where(listener => listener.IsOwn)) CallForPresent(listener, entities);
        }

        private void CallForPresent(Listener listener, List<Entity> entities)
        {
            foreach (var entity in entities)
            {
                if (entity.Live is { } row && listener.IsFor(row)) Call(listener, ChangeKind.Add, row);
            }
            if (IsForField(listener) && tree.Root.HasUnder(listener.Name)) Call(listener, ChangeKind.Add, tree.Root);
        }

        public void Remove(Listener listener)
        {
            listener.Owner = null;
            all = all.Where(other => other != listener).ToArray();
        }

        public void Clear()
        {
            foreach (var listener in all) listener.Owner = null;
            all = Array.Empty<Listener>();
        }

        /// <summary>Applies a frame's changes to the live state, and queues handlers. Call <see cref="CallHandlers"/> next.</summary>
        public void Apply(List<Change> changes)
        {
            due = all;
            frame++;
            comings.Clear();
            noted.Clear();
            for (var at = 0; due.Length > 0 && at < changes.Count; at++) Note(changes[at].Entity);
            lists.Begin(changes, due);
            foreach (var change in changes)
            {
                var row = tree.Apply(change.Kind, change.Entity, change.Entity.Table, change.Entity.Values);
                if (row != null && change.Kind != ChangeKind.Change) comings.Add((change.Kind, row));
            }
            lists.Settle();
        }

        public void CallHandlers()
        {
            foreach (var (kind, row) in comings)
            {
                foreach (var listener in due)
                {
                    if (listener.IsFor(row) && !lists.Has(row)) Call(listener, kind, row);
                }
            }
            foreach (var list in lists.Settled)
            {
                foreach (var listener in due) list.Tell(listener, this);
            }
            foreach (var row in noted)
            {
                if (lists.Has(row) || row.IsSame(row.Before!, "")) continue;
                foreach (var listener in due)
                {
                    if (row.Parent is null) CallForField(listener, row, row.Before!);
                    else if (listener.IsFor(row)) Call(listener, ChangeKind.Change, row);
                }
            }
        }

        private static bool HasCollection(Table table, string name)
        {
            foreach (var child in table.Children)
            {
                if ((child.Name == name && !child.IsOfRoot) || HasCollection(child, name)) return true;
            }
            return false;
        }

        /// <summary>
        /// Saves a copy of a row that is about to change, if it has a listener. A field with its own visibility rule counts as
        /// part of the row that contains it.
        /// </summary>
        private void Note(Entity changed)
        {
            for (var entity = changed; entity != null; entity = entity.Table.Key == KeyType.None ? entity.Parent : null)
            {
                if (!entity.IsThere || !(entity.Live is { } row) || row.NotedIn == frame) continue;
                var isHeard = entity.Parent is null;
                foreach (var listener in due) isHeard = isHeard || (listener.Change != null && listener.IsFor(row));
                if (!isHeard) continue;
                (row.Before, row.NotedIn) = (row.CopyInto(row.Before), frame);
                noted.Add(row);
            }
        }

        private bool IsForField(Listener listener) => listener.Collection.Owner is null && !HasCollection(tree.Root.Table, listener.Name);

        /// <summary>
        /// Calls a listener of the root or of a root field. <c>Add</c> runs when the field gains a value, and <c>Remove</c> when
        /// it loses it.
        /// </summary>
        private void CallForField(Listener listener, Row root, Row before)
        {
            if (!IsForField(listener) || root.IsSame(before, listener.Name)) return;
            if (!before.HasUnder(listener.Name)) Call(listener, ChangeKind.Add, root);
            Call(listener, ChangeKind.Change, root);
            if (!root.HasUnder(listener.Name)) Call(listener, ChangeKind.Remove, before);
        }

        public void Call(Listener listener, ChangeKind kind, Row row, Row? before = null)
        {
            if (listener.Owner is null) return;
            try
            {
                if (kind == ChangeKind.Change) listener.Change?.Invoke(row, before ?? row.Before!);
                else (kind == ChangeKind.Add ? listener.Add : listener.Remove)?.Invoke(row);
            }
            catch (Exception error)
            {
                failed(error);
            }
        }
    }
}
