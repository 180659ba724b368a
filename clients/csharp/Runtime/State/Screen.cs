// Puts predicted rows into the past that is shown. A row keeps one object for as long as it is shown, whether its values come from the past
// or from a prediction: the screen takes that object over, and the past goes on with another that nobody sees.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery.State
{
    internal sealed class Screen
    {
        private readonly Past past;
        // The objects that are shown for rows of the past.
        private readonly Dictionary<Entity, Row> objects = new Dictionary<Entity, Row>();
        // The rows of the past whose place a prediction has filled or emptied in this drawing.
        private readonly HashSet<Entity> covered = new HashSet<Entity>();
        private readonly List<Entity> gone = new List<Entity>();
        private readonly List<Stands> all = new List<Stands>();
        private double? drawnAt;
        private double fade = 1;

        public Screen(Past past) => this.past = past;

        /// <summary>
        /// Begins rendering a frame; call it before the delayed state is interpolated. Parts that are no longer predicted go back
        /// to showing the delayed state.
        /// </summary>
        public void Begin(double now)
        {
            (fade, drawnAt) = (Leaf.Fade(drawnAt, now), now);
            covered.Clear();
            for (var at = all.Count - 1; at >= 0; at--)
            {
                if (all[at].IsGoing()) continue;
                Lift(all[at]);
                all.RemoveAt(at);
            }
        }

        /// <summary>
        /// Overrides a row of the delayed, rendered state with predicted values. If <c>values</c> is <c>null</c>, the row stays
        /// as it was last drawn.
        /// </summary>
        public void CoverRow(Entity entity, Row? values)
        {
            if (entity.Shown is null || (values is null && !objects.ContainsKey(entity))) return;
            var shown = TakeOver(entity);
            covered.Add(entity);
            if (values != null) shown.Follow(values);
            Put(entity.Shown.Table, shown.Key, shown);
        }

        /// <summary>Overlays the rows of a multi-row prediction on the rendered state.</summary>
        public void Cover(Predictor predictor, Bodies bodies, Row state)
        {
            foreach (var part in bodies.Parts)
            {
                var stands = all.Find(other => other.Predictor == predictor && other.IsOf(part));
                if (stands is null) all.Add(stands = new Stands(predictor, bodies, part));
                stands.Part = part;
                var motions = bodies.Motions.Where(motion => motion.Part == part).ToDictionary(motion => motion.Row.Key);
                if (part.Table.Parent != null) CoverTable(stands, motions, state.SetOf(part.Table)!);
                else if (motions.GetValueOrDefault(default)?.Drawn is { } drawn) CoverFields(part, drawn);
            }
        }

        /// <summary>Finishes rendering a frame: row objects that no prediction wrote to get the delayed state's values.</summary>
        public void End()
        {
            foreach (var pair in objects)
            {
                if (!(pair.Key.Shown is { } own)) gone.Add(pair.Key);
                else if (!covered.Contains(pair.Key)) Put(own.Table, own.Key, pair.Value.Follow(own));
            }
            foreach (var entity in gone) objects.Remove(entity);
            gone.Clear();
        }

        private static Leaf[] Offsets(Part part, Row? from, Row? to)
        {
            var offsets = part.NewLeaves();
            foreach (var leaf in offsets) leaf.Error = leaf.Way(from, to) ?? 0;
            return offsets;
        }

        private void CoverFields(Part part, Row drawn)
        {
            var root = past.Root;
            foreach (var field in part.Leaves.Select(leaf => leaf.Field))
            {
                // After an upgrade the past has the earlier schema for a moment.
                var own = root.Table == drawn.Table ? field : root.Table.Fields.Find(other => other.Name == field.Name && other.Type == field.Type);
                if (own is null || !own.Names.SequenceEqual(field.Names)) continue;
                root.Values.Numbers[own.Place] = drawn.Values.Numbers[field.Place];
                if (field.IsBlob) root.Values.Blobs[own.Place] = drawn.Values.Blobs[field.Place];
            }
        }

        private void CoverTable(Stands stands, Dictionary<Key, Motion> motions, RowSet predicted)
        {
            var (part, rows) = (stands.Part, stands.Rows);
            var pasts = past.TopLevel.Where(entity => entity.Shown!.Table.Id == part.Table.Id).ToDictionary(entity => entity.Shown!.Key);
            foreach (var key in pasts.Keys.Union(motions.Keys).Union(rows.Keys).ToList())
            {
                var (entity, motion, last) = (pasts.GetValueOrDefault(key), motions.GetValueOrDefault(key), rows.GetValueOrDefault(key));
                var isLast = last != null && (last.Entity ?? entity) == entity;
                if (!predicted.Rows.ContainsKey(key) && entity != null && ((isLast && last!.Motion != null) || part.Owns(entity.Shown!)))
                {
                    // The row is gone in the present, so the past must not bring it back.
                    covered.Add(entity);
                    Put(part.Table, key, null);
                }
                else if ((motion != null ? Lead(last, motion, entity) : Release(part, isLast ? last : null, entity)) is { } stand)
                {
                    rows[key] = stand;
                    if (entity != null) covered.Add(entity);
                    if (entity != null && entity == stand.Entity) TakeOver(entity, stand.Object);
                    Put(part.Table, key, stand.Object);
                }
                else if (entity is null && last?.Motion != null && predicted.Rows.ContainsKey(key))
                {
                    // The row has left the prediction before the past has it.
                    Put(part.Table, key, last.Object);
                }
                else
                {
                    rows.Remove(key);
                    Put(part.Table, key, entity?.Shown);
                }
            }
        }

        /// <summary>Gets or creates a predicted row's render state (<c>Stand</c>), and writes the predicted values to it.</summary>
        private Stand Lead(Stand? last, Motion motion, Entity? entity)
        {
            var drawn = motion.Drawn!;
            if (last?.Motion == motion)
            {
                last.Entity = motion.Entity;
                return last.Draw(drawn, fade);
            }
            var isShown = entity != null && entity == motion.Entity;
            var offsets = Offsets(motion.Part, drawn, !isShown ? null : last?.Entity == entity ? last!.Object : entity!.Shown);
            var shown = isShown ? TakeOver(entity!) : new Row(drawn.Table, past.Root, drawn.Key);
            return new Stand(shown) { Motion = motion, Entity = motion.Entity, Offsets = offsets }.Draw(drawn, 1);
        }

        /// <summary>
        /// Blends a row that is no longer predicted back to the delayed state. Returns its render state (<c>Stand</c>), or
        /// <c>null</c> once the blend is complete.
        /// </summary>
        private Stand? Release(Part part, Stand? stand, Entity? entity)
        {
            if (stand is null || !(entity?.Shown is { } own)) return null;
            if (stand.Motion is null) return Array.Exists(stand.Offsets, leaf => Math.Abs(leaf.Error) > 1e-6) ? stand.Draw(own, fade) : null;
            (stand.Motion, stand.Entity, stand.Offsets) = (null, entity, Offsets(part, own, stand.Object));
            return stand.Draw(own, 1);
        }

        private void Lift(Stands stands)
        {
            var table = stands.Part.Table;
            if (table.Parent is null) past.RestoreRoot();
            foreach (var key in stands.Rows.Keys) Put(table, key, null);
            foreach (var own in past.TopLevel.Select(entity => entity.Shown!).Where(own => own.Table.Id == table.Id)) Put(table, own.Key, own);
        }

        /// <summary>
        /// Takes over the object that is rendered for an entity, so that a prediction can write to it. That is <c>spawned</c> if
        /// given, else the object that was shown so far.
        /// </summary>
        private Row TakeOver(Entity entity, Row? spawned = null)
        {
            var shown = objects[entity] = spawned ?? objects.GetValueOrDefault(entity) ?? entity.Shown!;
            if (shown == entity.Shown) shown.HandOver(shown.Parent);
            return shown;
        }

        /// <summary>
        /// Sets or removes a row of a top-level table in the rendered state. Just after a module upgrade that state may still
        /// lack the table.
        /// </summary>
        private void Put(Table table, Key key, Row? row)
        {
            if (row is null) past.Root.SetOf(table)?.Remove(key);
            else past.Root.SetOf(table)?.Add(row);
        }

        /// <summary>The render state of a row that is predicted, or is being blended back from a prediction.</summary>
        private sealed class Stand
        {
            public Stand(Row shown) => Object = shown;

            public Row Object { get; }

            /// <summary>The row's prediction state; <c>null</c> once the row follows the server's delayed state again.</summary>
            public Motion? Motion { get; set; }

            public Entity? Entity { get; set; }

            /// <summary>Each field's visual offset, fading out after the row switches between interpolation and prediction.</summary>
            public Leaf[] Offsets { get; set; } = Array.Empty<Leaf>();

            public Stand Draw(Row values, double fade)
            {
                Object.Follow(values);
                foreach (var leaf in Offsets)
                {
                    // An upgrade may have changed the fields.
                    if (Object.Holder(leaf.Field.Table) is null) leaf.Error = 0;
                    leaf.Draw(Object, fade, 0);
                }
                return this;
            }
        }

        /// <summary>The rows that the screen draws for one predicted table or field.</summary>
        private sealed class Stands
        {
            private readonly Bodies bodies;

            public Stands(Predictor predictor, Bodies bodies, Part part) => (Predictor, this.bodies, Part) = (predictor, bodies, part);

            public Predictor Predictor { get; }
            public Part Part { get; set; }
            public Dictionary<Key, Stand> Rows { get; } = new Dictionary<Key, Stand>();

            public bool IsOf(Part part) => part.Name == Part.Name && part.Table.Id == Part.Table.Id;

            public bool IsGoing() => Predictor.Row != null && bodies.Parts.Exists(IsOf);
        }
    }
}
