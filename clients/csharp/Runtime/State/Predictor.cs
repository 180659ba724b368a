// One row ahead of the server: each input moves it here at once, and is kept until a frame shows it. Each frame replays the others on the
// server's row. It is told the time, and its world sends the inputs.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using Rookery.Machine;

namespace Rookery.State
{
    internal sealed class Predictor
    {
        // Without frames the row stops after a second. The seat has at most 128 inputs under way.
        private const double AheadMs = 1000;
        private const double AheadMax = 120;
        // A game that was busy for longer makes up for only so much.
        private const double BehindMs = 250;
        private const double FadeMs = 100;

        private readonly World world;
        private readonly Func<Entity?> find;
        private readonly Action<Row, Json> step;
        private readonly double stepMs;
        private readonly double aheadMax;
        private readonly List<Pending> pending = new List<Pending>();
        private Leaf[] leaves = Array.Empty<Leaf>();
        private Table? table;
        // The row that is predicted, or was last.
        private Entity? entity;
        private Row? before;
        private Row? drawn;
        private double? steppedAt;
        private double? drawnAt;
        private bool isStopped;

        public Predictor(World world, Func<Entity?> find, Action<Row, Json> step, double hz)
        {
            (this.world, this.find, this.step) = (world, find, step);
            stepMs = 1000 / hz;
            aheadMax = Math.Clamp(AheadMs / stepMs, 4, AheadMax);
        }

        public Row? Row { get; private set; }
        public long Predictions { get; private set; }
        public long Mispredictions { get; private set; }
        public double Now => world.Now;

        public void Advance<TRow>(double now, Func<Row, TRow> wrap, Func<TRow, Json?> readControls)
        {
            steppedAt = Math.Max(steppedAt ?? now - stepMs, now - Math.Max(BehindMs, 2 * stepMs));
            while (steppedAt + stepMs <= now)
            {
                steppedAt += stepMs;
                foreach (var leaf in leaves) leaf.Stride = 0;
                if (Row is null || pending.Count >= aheadMax) continue;
                if (readControls(wrap(Row)) is { IsAbsent: false } controls) Predict(controls);
            }
        }

        public void Stop()
        {
            isStopped = true;
            Clear();
            Release();
            world.Forget(this);
        }

        /// <summary>Forgets the row and its inputs.</summary>
        public void Clear()
        {
            Row = null;
            pending.Clear();
        }

        /// <summary>The match may have gone back to a save, so no frame may ever count the inputs that it had acknowledged.</summary>
        public void Reset() => pending.RemoveAll(input => input.IsApplied);

        /// <summary>Takes the server's row, and replays the inputs that it does not show.</summary>
        public void Reconcile()
        {
            var found = isStopped ? null : find();
            if (!(found?.Live is { } truth))
            {
                Row = null;
                return;
            }
            if (found != entity) Release();
            entity = found;
            var earlier = truth.Table == table && Row != null ? before = Row.CopyInto(before) : null;
            if (truth.Table != table) leaves = truth.Table.FieldsByName.Values.Select(field => new Leaf(field)).ToArray();
            table = truth.Table;
            var shown = 0;
            while (shown < pending.Count && pending[shown].Input.N <= world.LastInput) shown++;
            if (shown > 0 && earlier != null) Check(pending[shown - 1].Expected!, truth);
            pending.RemoveRange(0, shown);
            var row = Row = truth.CopyInto(Row, isPredicted: true);
            for (var at = 0; at < pending.Count; at++) Apply(row, pending[at]);
            foreach (var leaf in leaves)
            {
                if (earlier != null && leaf.Way(row, earlier) is { } error) leaf.Error += error;
                else leaf.Error = leaf.Stride = 0;
            }
        }

        /// <summary>Puts the row into the past: between its last two steps, and with what is left of the corrections.</summary>
        public void Draw(double now)
        {
            if (!(entity?.Shown is { } shown)) return;
            if (Row != null)
            {
                var fade = Math.Exp(Math.Min(0, (drawnAt ?? now) - now) / FadeMs);
                var ahead = 1 - Math.Clamp((now - (steppedAt ?? now)) / stepMs, 0, 1);
                drawnAt = now;
                drawn = Row.CopyInto(drawn);
                foreach (var leaf in leaves) leaf.Draw(drawn, fade, ahead);
            }
            shown.StandIn = drawn;
        }

        /// <summary>The past shows its own row again.</summary>
        private void Release()
        {
            if (entity?.Shown is { } shown) shown.StandIn = null;
        }

        private void Predict(Json controls)
        {
            var next = new Pending();
            if (!(world.Submit(controls, isApplied => Settle(next, isApplied)) is { } input) || !(Row is { } row)) return;
            next.Input = input;
            var earlier = before = row.CopyInto(before);
            Apply(row, next);
            // An input on which the step function throws is not replayed: it has no effect on the server either.
            pending.Add(next);
            foreach (var leaf in leaves)
            {
                leaf.IsStepped |= !leaf.IsSame(earlier, row);
                leaf.Stride = leaf.Way(earlier, row) ?? 0;
            }
        }

        private void Settle(Pending input, bool isApplied)
        {
            input.IsApplied = isApplied;
            if (!isApplied && pending.Remove(input)) Reconcile();
        }

        private void Apply(Row row, Pending input)
        {
            step(row, input.Input.Data);
            row.Round();
            input.Expected = row.CopyInto(input.Expected);
        }

        private void Check(Row expected, Row truth)
        {
            Predictions++;
            var isWrong = false;
            foreach (var leaf in leaves) isWrong |= leaf.IsStepped && !leaf.IsSame(expected, truth);
            if (isWrong) Mispredictions++;
        }

        private sealed class Pending
        {
            public SeatInput Input { get; set; } = null!;

            /// <summary>The row after this input.</summary>
            public Row? Expected { get; set; }

            public bool IsApplied { get; set; }
        }

        /// <summary>A field of the row, or of a struct in it.</summary>
        private sealed class Leaf
        {
            private readonly Field field;

            public Leaf(Field field) => this.field = field;

            /// <summary>Whether the step function has ever changed it.</summary>
            public bool IsStepped { get; set; }

            /// <summary>The movement of a smooth field in the last step.</summary>
            public double Stride { get; set; }

            /// <summary>How far from the prediction a smooth field is still drawn.</summary>
            public double Error { get; set; }

            public bool IsSame(Row one, Row other)
            {
                var (first, second) = (one.Holder(field.Table), other.Holder(field.Table));
                return first is null || second is null ? first == second : first.IsSame(field, second, field);
            }

            /// <summary>Returns the movement between two rows, if it is one that is blended.</summary>
            public double? Way(Row from, Row to)
            {
                if (!field.IsSmooth || !(from.Holder(field.Table) is { } start) || !(to.Holder(field.Table) is { } end)) return null;
                var way = field.Distance(start.Values.Numbers[field.Place], end.Values.Numbers[field.Place]);
                return Math.Abs(way) <= field.Jump ? way : (double?)null;
            }

            public void Draw(Row row, double fade, double ahead)
            {
                if (!field.IsSmooth || !(row.Holder(field.Table)?.Values.Numbers is { } numbers)) return;
                // An error of a hundredth of the field's step is gone.
                Error = Math.Abs(Error * fade * field.Scale) < 0.01 && field.Type != FieldType.Float ? 0 : Error * fade;
                numbers[field.Place] = field.Moved(numbers[field.Place], Error - Stride * ahead);
            }
        }
    }
}
