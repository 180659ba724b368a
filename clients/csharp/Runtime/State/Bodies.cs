// The predicted rows in a state that is ahead of the server: which they are, and how each of them moves.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using Copies = System.Collections.Generic.Dictionary<(string Part, Rookery.State.Key Key), Rookery.State.Row>;

namespace Rookery.State
{
    /// <summary>
    /// The prediction state of one row, which lasts from when the client spawns the row and is kept when the server's version
    /// arrives. It also identifies the row for rendering.
    /// </summary>
    internal sealed class Motion
    {
        public Motion(Part part, Row row) => (Part, Row, Leaves) = (part, row, part.NewLeaves());

        public Part Part { get; set; }
        public Row Row { get; set; }
        public Leaf[] Leaves { get; set; }
        public Row? Drawn { get; set; }

        /// <summary>The server's version of the row. A row that the client spawned has none until a frame contains it.</summary>
        public Entity? Entity { get; set; }
    }

    internal sealed class Bodies
    {
        private readonly string[] names;
        private readonly Func<int> seat;
        private Dictionary<(string Part, Key Key), Motion> motions = new Dictionary<(string, Key), Motion>();
        // The predicted rows that the last frame had.
        private Copies known = new Copies();
        private Entity? root;
        private (Table? Table, int Seat) madeFor;

        public Bodies(string[] names, Func<int> seat) => (this.names, this.seat) = (names, seat);

        /// <summary>The predicted parts of the state, one per name that the application gave and the schema has.</summary>
        public List<Part> Parts { get; private set; } = new List<Part>();

        public IEnumerable<Motion> Motions => motions.Values;

        public void Clear() => motions.Clear();

        /// <summary>Ends the last prediction step's interpolation when the next is due, so its result is drawn in full.</summary>
        public void Rest()
        {
            foreach (var motion in motions.Values)
            {
                foreach (var leaf in motion.Leaves) leaf.Stride = 0;
            }
        }

        /// <summary>Returns copies of the predicted rows.</summary>
        public Copies Read(Row state) => Owned(state).ToDictionary(body => (body.Part.Name, body.Row.Key), body => body.Row.CopyInto(null));

        /// <summary>
        /// Returns copies of all rows of the predicted tables, even rows that are not predicted, since a step may turn any of
        /// them into a predicted row.
        /// </summary>
        public Copies ReadAll(Row state) =>
            Parts.SelectMany(part => part.Rows(state).Select(row => (part.Name, Row: row))).ToDictionary(body => (body.Name, body.Row.Key), body => body.Row.CopyInto(null));

        public void Round(Row state)
        {
            foreach (var field in state.Table.Fields) state.Values.Numbers[field.Place] = field.Round(state.Values.Numbers[field.Place]);
            foreach (var row in Parts.Where(part => part.Table.Parent != null).SelectMany(part => part.Rows(state))) row.Round();
        }

        /// <summary>
        /// Takes the server's state, and returns whether the <c>expected</c> rows were mispredicted. A missing row is fine if the
        /// server had it before and removed it. It is a misprediction if the server never had it.
        /// </summary>
        public bool Hear(Entity truth, Copies? expected)
        {
            if (madeFor != (truth.Table, seat()))
            {
                madeFor = (truth.Table, seat());
                Parts = names.Select(name => Part.Of(truth.Table, name, seat())).OfType<Part>().ToList();
            }
            var before = known;
            (root, known) = (truth, Read(truth.Live!));
            return expected != null && expected.Any(row => known.TryGetValue(row.Key, out var found)
                ? Parts.Find(part => part.Name == row.Key.Part)!.Leaves.Any(leaf => leaf.IsStepped && !leaf.IsSame(row.Value, found))
                : !before.ContainsKey(row.Key));
        }

        /// <summary>Records how each predicted row moved in a prediction step. <c>before</c> holds the rows from before the step.</summary>
        public void Step(Copies before, Row state)
        {
            Follow(state);
            foreach (var (id, motion) in motions)
            {
                before.TryGetValue(id, out var from);
                for (var at = 0; at < motion.Leaves.Length; at++)
                {
                    var leaf = motion.Leaves[at];
                    motion.Part.Leaves[at].IsStepped |= from != null && !leaf.IsSame(from, motion.Row);
                    leaf.Stride = leaf.Way(from, motion.Row) ?? 0;
                }
            }
        }

        /// <summary>
        /// Records the correction that a server frame made to the predicted rows, so that it can be smoothed out. <c>before</c>
        /// holds the rows from before the frame.
        /// </summary>
        public void Correct(Copies? before, Row state)
        {
            var last = motions;
            Follow(state);
            foreach (var (id, motion) in motions)
            {
                var from = last.GetValueOrDefault(id) == motion ? before?.GetValueOrDefault(id) : null;
                foreach (var leaf in motion.Leaves) leaf.Correct(from, motion.Row);
            }
        }

        public void Draw(double fade, double ahead)
        {
            foreach (var motion in motions.Values)
            {
                motion.Drawn = motion.Row.CopyInto(motion.Drawn);
                foreach (var leaf in motion.Leaves) leaf.Draw(motion.Drawn, fade, ahead);
            }
        }

        private IEnumerable<(Part Part, Row Row)> Owned(Row state) => Parts.SelectMany(part => part.Rows(state).Where(part.Owns).Select(row => (part, row)));

        /// <summary>
        /// Assigns a <c>Motion</c> to each predicted row, reusing the previous one. If the server has reused the key for a
        /// different row, that row gets a new <c>Motion</c>.
        /// </summary>
        private void Follow(Row state)
        {
            var last = motions;
            motions = new Dictionary<(string, Key), Motion>();
            foreach (var (part, row) in Owned(state))
            {
                var entity = root?.Child(part.Table, row.Key);
                if (!last.TryGetValue((part.Name, row.Key), out var motion) || (motion.Entity ?? entity) != entity) motion = new Motion(part, row);
                if (motion.Part != part) motion.Leaves = part.NewLeaves();
                (motion.Part, motion.Row, motion.Entity) = (part, row, entity);
                motions[(part.Name, row.Key)] = motion;
            }
        }
    }
}
