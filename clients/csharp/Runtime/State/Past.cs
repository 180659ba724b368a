// The state as it was a moment ago: changes wait here until their time is shown, and smooth fields are blended as docs/reference/protocol.md says.
// Showing a time makes no objects but for the rows that appear.

#nullable enable

using System;
using System.Collections.Generic;

namespace Rookery.State
{
    internal sealed class Past
    {
        // While nothing is drawn, frames wait no longer than this beyond the two ticks. The clock is never so far behind.
        private const double KeptMs = 1000;
        private const int FramesMax = 1000;

        private readonly Tree tree = new Tree(isPast: true);
        private readonly Queue<(double Time, int Count)> frames = new Queue<(double, int)>();
        private readonly Queue<Waiting> waiting = new Queue<Waiting>();
        private Values rootValues;

        /// <summary>Creates the delayed state, interpolated for rendering, from these entities. Parents must come first.</summary>
        public Past(List<Entity> entities)
        {
            foreach (var entity in entities) Apply(ChangeKind.Add, entity, entity.Table, entity.Values);
        }

        public Row Root => tree.Root;

        /// <summary>The entities whose rows are direct children of the root in the delayed state.</summary>
        public HashSet<Entity> TopLevel { get; } = new HashSet<Entity>();

        /// <summary>Restores the root row's values from the server, after a prediction has overwritten them.</summary>
        public void RestoreRoot() => rootValues.CopyTo(Root.Values);

        public void Add(double time, List<Change> changes, double tickMs)
        {
            if (changes.Count > 0) frames.Enqueue((time, changes.Count));
            foreach (var change in changes) waiting.Enqueue(new Waiting(time, change));
            Reach(frames.Count > FramesMax ? frames.Peek().Time : time - 2 * tickMs - KeptMs);
        }

        /// <summary>Applies the frames up to this match time.</summary>
        public void Reach(double time)
        {
            while (frames.Count > 0 && frames.Peek().Time <= time)
            {
                for (var count = frames.Dequeue().Count; count > 0; count--)
                {
                    var next = waiting.Dequeue();
                    Apply(next.Change.Kind, next.Change.Entity, next.Table, next.Values);
                    next.Table.Spare.Push(next.Values);
                }
            }
        }

        /// <summary>Advances the delayed state to this match time, interpolating smooth fields. The time must not go backwards.</summary>
        public void Show(double time, double tickMs)
        {
            Reach(time);
            foreach (var next in waiting)
            {
                var end = next.Time;
                if (end - 1.5 * tickMs > time) break;
                var begin = end - next.Change.Since > 1.5 * tickMs ? end - tickMs : next.Change.Since;
                if (next.Change.Kind == ChangeKind.Change && begin <= time) Blend(next, (time - begin) / (end - begin));
            }
        }

        private static void Blend(in Waiting next, double part)
        {
            if (!(next.Change.Entity.Shown is { Reached: { } reached } row) || row.Table != next.Table) return;
            foreach (var field in next.Table.Fields)
            {
                if (!field.IsSmooth) continue;
                var from = reached[field.Place];
                var way = field.Distance(from, next.Values.Numbers[field.Place]);
                if (way != 0 && Math.Abs(way) <= field.Jump) row.Values.Numbers[field.Place] = field.Moved(from, way * part);
            }
        }

        private void Apply(ChangeKind kind, Entity entity, Table table, in Values values)
        {
            if (entity.Parent is null)
            {
                if (table != Root.Table) rootValues = new Values(table);
                values.CopyTo(rootValues);
            }
            var row = tree.Apply(kind, entity, table, values);
            if (row != null) row.Entity = entity;
            if (entity.Shown is null) TopLevel.Remove(entity);
            else if (kind == ChangeKind.Add && entity.Shown.Parent == Root) TopLevel.Add(entity);
            if (row?.Table != table || table.Smooth.Count == 0) return;
            values.Numbers.CopyTo(row.Reached ??= new double[values.Numbers.Length], 0);
        }

        /// <summary>A buffered change, with a snapshot of its entity's values at the time of the change.</summary>
        private readonly struct Waiting
        {
            public Waiting(double time, Change change)
            {
                (Time, Change, Table) = (time, change, change.Entity.Table);
                Values = Table.Spare.Count > 0 ? Table.Spare.Pop() : new Values(Table);
                change.Entity.Values.CopyTo(Values);
            }

            public double Time { get; }
            public Change Change { get; }
            public Table Table { get; }
            public Values Values { get; }
        }
    }
}
