// Finds what has really changed in a copy, and gives each row an identity that outlasts the copy: a row is the same one as long as its
// table's path, its parent and its key are, unless one frame removes it from a map and adds it again. It makes no objects for the
// application; Tree does that from its changes.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery.State
{
    internal sealed class Entity
    {
        public Entity(Entity? parent, Key key, Table table) => (Parent, Key, Table, Values) = (parent, key, table, new Values(table));

        public Entity? Parent { get; }
        public Key Key { get; }
        public Table Table { get; set; }
        public Values Values { get; set; }

        /// <summary>The match time of the last change.</summary>
        public double ChangedAt { get; set; }

        /// <summary>Whether the entity is in the newest state.</summary>
        public bool IsThere { get; set; } = true;

        /// <summary>The child entities, by table id and then by key.</summary>
        public Dictionary<string, Dictionary<Key, Entity>>? Children { get; set; }

        /// <summary>The entity's row in the newest state.</summary>
        public Row? Live { get; set; }

        /// <summary>The entity's row in the delayed, interpolated state that is rendered.</summary>
        public Row? Shown { get; set; }

        public Entity? Child(Table table, Key key) =>
            Children != null && Children.TryGetValue(table.Id, out var rows) && rows.TryGetValue(key, out var child) ? child : null;
    }

    /// <summary>How a row changed. <c>Drop</c> means that it was removed together with its parent.</summary>
    internal enum ChangeKind { Add, Change, Remove, Drop }

    internal readonly struct Change
    {
        public Change(ChangeKind kind, Entity entity, double since) => (Kind, Entity, Since) = (kind, entity, since);

        public ChangeKind Kind { get; }
        public Entity Entity { get; }

        /// <summary>The match time of the entity's change before this one.</summary>
        public double Since { get; }
    }

    internal sealed class Mirror
    {
        private readonly Dictionary<WireRow, Entity> entities = new Dictionary<WireRow, Entity>();
        private readonly List<Entity> missing = new List<Entity>();
        private readonly List<Change> changes = new List<Change>();
        private Copy? copy;
        private long frames;

        /// <summary>The root entity of the state; <c>null</c> until the first view (full snapshot) arrives.</summary>
        public Entity? Root { get; private set; }

        public Layout? Layout { get; private set; }

        /// <summary>Returns whether the decoded state <c>next</c> contains a frame that this mirror has not read yet.</summary>
        public bool IsBehind(Copy next) => next != copy || next.Frames != frames;

        /// <summary>
        /// Returns the changes since the last call, in a list that the next call reuses. Removals come first, children before
        /// parents; then the other changes, parents first. If <c>isAnotherMatch</c> is set, rows count as new even if their keys are the
        /// same.
        /// </summary>
        public List<Change> Read(Copy next, bool isAnotherMatch)
        {
            var isStep = next == copy && next.Frames == frames + 1 && !next.WasView;
            // A resume brings the same schema again, whose tables then stay the same objects.
            if (Layout is null || (next != copy && !next.Layout.Json.Equals(Layout.Json))) Layout = next.Layout;
            (copy, frames) = (next, next.Frames);
            changes.Clear();
            // A view has all rows anew, and most are still the same, so removals are decided last.
            if (isStep) Forget(next);
            else ForgetAll();
            if (isAnotherMatch && Root != null) Root.Children = null;
            foreach (var table in Layout.Tables)
            {
                var rows = next.Tables[table.Index];
                for (var at = 0; isStep && at < rows.Changed.Count; at++)
                {
                    if (entities.TryGetValue(rows.Changed[at], out var entity)) Update(entity, table, rows.Changed[at], next.Time);
                }
                foreach (var row in isStep ? rows.Added : rows.All) Add(table, row, next.Time, isStep);
            }
            RemoveMissing();
            return changes;
        }

        /// <summary>Removes all rows but the root's.</summary>
        public List<Change> Clear()
        {
            copy = null;
            changes.Clear();
            ForgetAll();
            RemoveMissing();
            return changes;
        }

        /// <summary>Returns the entities of the newest state, parents first.</summary>
        public List<Entity> All()
        {
            var all = new List<Entity>();
            if (Root != null) all.Add(Root);
            for (var at = 0; at < all.Count; at++)
            {
                if (all[at].Children is { } children) all.AddRange(children.Values.SelectMany(siblings => siblings.Values));
            }
            return all;
        }

        private static Dictionary<Key, Entity> ChildrenOf(Entity parent, Table table)
        {
            parent.Children ??= new Dictionary<string, Dictionary<Key, Entity>>(StringComparer.Ordinal);
            if (!parent.Children.TryGetValue(table.Id, out var children)) parent.Children[table.Id] = children = new Dictionary<Key, Entity>();
            return children;
        }

        private static Change Remove(Entity entity)
        {
            var parent = entity.Parent!;
            if (parent.Child(entity.Table, entity.Key) == entity) ChildrenOf(parent, entity.Table).Remove(entity.Key);
            return new Change(parent.IsThere ? ChangeKind.Remove : ChangeKind.Drop, entity, entity.ChangedAt);
        }

        private void Forget(Copy next)
        {
            foreach (var rows in next.Tables)
            {
                foreach (var row in rows.Removed)
                {
                    if (!entities.Remove(row, out var entity) || entity.Parent is null) continue;
                    entity.IsThere = false;
                    missing.Add(entity);
                }
            }
        }

        private void ForgetAll()
        {
            missing.AddRange(All().Skip(1));
            foreach (var entity in missing) entity.IsThere = false;
            entities.Clear();
        }

        private void RemoveMissing()
        {
            if (missing.Count == 0) return;
            changes.InsertRange(0, missing.Where(entity => !entity.IsThere).OrderByDescending(entity => entity.Table.Index).Select(Remove).ToList());
            missing.Clear();
        }

        private void Add(Table table, WireRow row, double time, bool isStep)
        {
            Entity? parent = null;
            if (row.Parent != null && !entities.TryGetValue(row.Parent, out parent)) return;
            var entity = parent is null ? Root : parent.Child(table, row.Key);
            // Only damaged bytes repeat a key.
            if (parent != null && entity is { IsThere: true }) return;
            if (entity != null && !(isStep && table.Key is KeyType.Int or KeyType.Seat or KeyType.Text))
            {
                entity.IsThere = true;
                Update(entity, table, row, time);
            }
            else
            {
                entity = new Entity(parent, row.Key, table) { ChangedAt = time };
                entity.Values.Read(table, row);
                if (parent is null) Root = entity;
                else ChildrenOf(parent, table)[row.Key] = entity;
                changes.Add(new Change(ChangeKind.Add, entity, time));
            }
            entities[row] = entity;
        }

        private void Update(Entity entity, Table table, WireRow row, double time)
        {
            var isReshaped = table != entity.Table;
            if (isReshaped) (entity.Table, entity.Values) = (table, new Values(table));
            if (!entity.Values.Read(table, row) && !isReshaped) return;
            changes.Add(new Change(ChangeKind.Change, entity, entity.ChangedAt));
            entity.ChangedAt = time;
        }
    }
}
