// Rows ahead of the server: each input moves them here at once, and is kept until a frame shows it. Each frame replays the others on the
// server's rows. It is told the time, and its world sends the inputs. For several rows, its row is the root.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using Rookery.Machine;
using Copies = System.Collections.Generic.Dictionary<(string Part, Rookery.State.Key Key), Rookery.State.Row>;

namespace Rookery.State
{
    internal sealed class Predictor
    {
        // Without frames the row stops after a second. The seat has at most 128 inputs under way.
        private const double AheadMs = 1000;
        private const double AheadMax = 120;
        // A game that was busy for longer makes up for only so much.
        private const double BehindMs = 250;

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
        private double advancedAt;
        private double? drawnAt;
        private bool isStopped;

        public Predictor(World world, Func<Entity?> find, Action<Row, Json> step, double hz)
        {
            (this.world, this.find, this.step) = (world, find, step);
            stepMs = 1000 / hz;
            aheadMax = Math.Clamp(AheadMs / stepMs, 4, AheadMax);
        }

        /// <summary>The predicted rows if there are several (<c>Row</c> is then the state's root), or else <c>null</c>.</summary>
        public Bodies? Bodies { get; set; }

        /// <summary>The application's function that simulates one match tick on the predicted rows.</summary>
        public Action<Row>? Tick { get; set; }

        public Row? Row { get; private set; }
        public long Predictions { get; private set; }
        public long Mispredictions { get; private set; }
        public double Now => world.Now;

        public void Advance<TRow>(double now, Func<Row, TRow> wrap, Func<TRow, Json?> readControls)
        {
            steppedAt += (now - advancedAt) * (1 - world.Pace);
            advancedAt = now;
            steppedAt = Math.Max(steppedAt ?? now - stepMs, now - Math.Max(BehindMs, 2 * stepMs));
            while (steppedAt + stepMs <= now)
            {
                steppedAt += stepMs;
                foreach (var leaf in leaves) leaf.Stride = 0;
                Bodies?.Rest();
                if (Row is null || pending.Count >= aheadMax) continue;
                if (readControls(wrap(Row)) is { IsAbsent: false } controls) Predict(controls);
            }
        }

        public void Stop()
        {
            isStopped = true;
            Clear();
            world.Forget(this);
        }

        /// <summary>Discards the predicted row and the pending inputs.</summary>
        public void Clear()
        {
            Row = null;
            pending.Clear();
            Bodies?.Clear();
        }

        /// <summary>
        /// Drops the pending inputs that the match has already acknowledged. After a reset the match may have been restored from
        /// a save, so no frame might ever confirm them.
        /// </summary>
        public void Reset() => pending.RemoveAll(input => input.IsApplied);

        /// <summary>Resets the prediction to the server's row, and replays the inputs that the server's row does not include yet.</summary>
        public void Reconcile()
        {
            var found = isStopped ? null : find();
            if (!(found?.Live is { } truth))
            {
                Row = null;
                return;
            }
            // A new row begins where it is.
            var isSameRow = found == entity;
            entity = found;
            var earlier = isSameRow && truth.Table == table && Row != null ? before = Row.CopyInto(before) : null;
            var earlierRows = earlier is null ? null : Bodies?.Read(Row!);
            if (truth.Table != table && Bodies is null) leaves = truth.Table.FieldsByName.Values.Select(field => new Leaf(field)).ToArray();
            table = truth.Table;
            var shown = 0;
            while (shown < pending.Count && pending[shown].Input.N <= world.LastInput) shown++;
            var last = shown > 0 && earlier != null ? pending[shown - 1] : null;
            var areRowsWrong = Bodies?.Hear(found, last?.ExpectedRows) == true;
            if (last != null) Check(last.Expected!, truth, areRowsWrong);
            pending.RemoveRange(0, shown);
            var row = Row = truth.CopyInto(Row, isPredicted: true);
            for (var at = 0; at < pending.Count; at++) Apply(row, pending[at]);
            foreach (var leaf in leaves) leaf.Correct(earlier, row);
            Bodies?.Correct(earlierRows, row);
        }

        /// <summary>
        /// Writes the predicted rows into the rendered state, interpolated between their last two steps and offset by the
        /// remaining corrections.
        /// </summary>
        public void Draw(Screen screen, double now)
        {
            if (Row != null)
            {
                var fade = Leaf.Fade(drawnAt, now);
                var ahead = 1 - Math.Clamp((now - (steppedAt ?? now)) / stepMs, 0, 1);
                drawnAt = now;
                drawn = Row.CopyInto(drawn);
                foreach (var leaf in leaves) leaf.Draw(drawn, fade, ahead);
                Bodies?.Draw(fade, ahead);
                if (Bodies != null) screen.Cover(this, Bodies, Row);
            }
            if (Bodies is null && entity != null) screen.CoverRow(entity, Row is null ? null : drawn);
        }

        private void Predict(Json controls)
        {
            var next = new Pending();
            if (!(world.Submit(controls, isApplied => Settle(next, isApplied)) is { } input) || !(Row is { } row)) return;
            next.Input = input;
            var earlier = before = row.CopyInto(before);
            var starts = Bodies?.ReadAll(row);
            Apply(row, next, starts);
            // An input on which the step function throws is not replayed: it has no effect on the server either.
            pending.Add(next);
            Bodies?.Step(starts!, row);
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

        /// <summary>
        /// Runs one prediction step: applies the input, and then the tick function. Rows that the input spawns are added to
        /// <paramref name="starts"/> as they are before the tick.
        /// </summary>
        private void Apply(Row row, Pending input, Copies? starts = null)
        {
            step(row, input.Input.Data);
            if (Bodies is null) row.Round();
            else Bodies.Round(row);
            if (Bodies != null && Tick != null)
            {
                if (starts != null)
                {
                    foreach (var (id, spawned) in Bodies.Read(row)) starts.TryAdd(id, spawned);
                }
                Tick(row);
                Bodies.Round(row);
            }
            (input.Expected, input.ExpectedRows) = (row.CopyInto(input.Expected), Bodies?.Read(row));
        }

        private void Check(Row expected, Row truth, bool isWrong)
        {
            Predictions++;
            foreach (var leaf in leaves) isWrong |= leaf.IsStepped && !leaf.IsSame(expected, truth);
            if (isWrong) Mispredictions++;
        }

        private sealed class Pending
        {
            public SeatInput Input { get; set; } = null!;

            /// <summary>The predicted row after this input, to compare with the server's.</summary>
            public Row? Expected { get; set; }

            public Copies? ExpectedRows { get; set; }
            public bool IsApplied { get; set; }
        }
    }
}
