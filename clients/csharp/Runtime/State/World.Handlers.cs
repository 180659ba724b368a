// How the application listens to a world and predicts its rows.

#nullable enable

using System;
using System.Linq;

namespace Rookery.State
{
    public partial class World
    {
        // A node takes 300 inputs a second.
        private const double HzMax = 240;

        /// <summary>
        /// Calls the handlers for the rows of a table, such as <c>cars</c> or <c>cars.hand</c>. For a field of the root, and for the empty
        /// name, they get the root. Dispose of the result to unsubscribe.
        /// </summary>
        /// <param name="name">The path from the root.</param>
        /// <param name="add">A row has appeared. It also runs at once for the rows that exist.</param>
        /// <param name="change">A row's own fields have changed. The second row has their earlier values, until the handler returns.</param>
        /// <param name="remove">A row is gone, or out of sight. It has its last values.</param>
        /// <exception cref="ArgumentException">The state has nothing of this name.</exception>
        public IDisposable On(string name, Action<Row>? add = null, Action<Row, Row>? change = null, Action<Row>? remove = null)
        {
            var known = Root.Table.Fields.Select(field => field.Path[0]).Concat(Root.Table.Children.Select(table => table.Path[0])).Distinct().ToList();
            if ((name ?? throw new ArgumentNullException(nameof(name))).Length > 0 && !known.Exists(first => Table.IsUnder(name, first)))
            {
                throw new ArgumentException($"the state has no \"{name}\": it has {string.Join(", ", known)}", nameof(name));
            }
            return listeners.Add(new Listener { Name = name, Add = add, Change = change, Remove = remove }, mirror.All());
        }

        /// <summary>Calls the handlers for the rows of a map of the newest state, with their keys. <c>change</c> also gets the earlier row.</summary>
        public IDisposable On<TKey, TValue>(
            StateMap<TKey, TValue> map, Action<TKey, TValue>? add = null, Action<TKey, TValue, TValue>? change = null, Action<TKey, TValue>? remove = null)
            where TKey : notnull => On(map.Collection, map.FromKey, map.Wrap, add, change, remove);

        /// <summary>Calls the handlers for the rows of a list of the newest state, with their indexes.</summary>
        public IDisposable On<TValue>(
            StateList<TValue> list, Action<int, TValue>? add = null, Action<int, TValue, TValue>? change = null, Action<int, TValue>? remove = null) =>
            On(list.Collection, key => key.Number, list.Wrap, add, change, remove);

        /// <summary>Predicts a row of a top-level table of structs.</summary>
        /// <param name="table">The table's name.</param>
        /// <param name="key">The row's key. One that is the player's seat follows it through transfers.</param>
        /// <param name="step">Applies an input to the row, as the match logic does.</param>
        /// <param name="hz">How many inputs a second are made: by default as many as the match has ticks.</param>
        /// <exception cref="ArgumentException">There is no such table, its keys are of another kind, or the rate is above 240.</exception>
        public Prediction<Row> Predict(string table, Key key, Action<Row, Json> step, double? hz = null) => Predict(table, key, row => row, step, hz);

        /// <summary>Predicts a row of a top-level map of structs. <c>step</c> applies an input to it, as the match logic does.</summary>
        public Prediction<TValue> Predict<TKey, TValue>(StateMap<TKey, TValue> map, TKey key, Action<TValue, Json> step, double? hz = null)
            where TKey : notnull
        {
            if (map.Collection.Owner != Root) throw new ArgumentException("Predict takes a top-level map of this world's newest state", nameof(map));
            return Predict(map.Collection.Name, map.ToKey(key), map.Wrap, step, hz);
        }

        private IDisposable On<TKey, TValue>(
            Collection rows, Func<Key, TKey> key, Func<Row, TValue> wrap, Action<TKey, TValue>? add, Action<TKey, TValue, TValue>? change, Action<TKey, TValue>? remove)
        {
            var top = rows.Owner;
            while (top?.Parent != null) top = top.Parent;
            if (top != Root) throw new ArgumentException("On takes a map or a list of this world's newest state, and none of At");
            var listener = new Listener { Collection = rows };
            if (add != null) listener.Add = row => add(key(row.Key), wrap(row));
            if (change != null) listener.Change = (row, before) => change(key(row.Key), wrap(row), wrap(before));
            if (remove != null) listener.Remove = row => remove(key(row.Key), wrap(row));
            return listeners.Add(listener, mirror.All());
        }

        private Prediction<TRow> Predict<TRow>(string name, Key key, Func<Row, TRow> wrap, Action<TRow, Json> step, double? hz)
        {
            var table = TopLevel(name) ?? throw new ArgumentException($"Predict takes a top-level table of structs, and \"{name}\" is none");
            if (table.Key == KeyType.None) key = default;
            if ((table.Key == KeyType.Text) != (key.Text != null))
            {
                throw new ArgumentException($"the keys of \"{name}\" are {(table.Key == KeyType.Text ? "texts" : "numbers")}", nameof(key));
            }
            if (step is null) throw new ArgumentNullException(nameof(step));
            var rate = hz ?? 1000 / TickMs;
            if (!(rate > 0 && rate <= HzMax)) throw new ArgumentOutOfRangeException(nameof(hz), rate, "hz is above 0 and at most 240");
            var isOwn = table.Key is KeyType.Int or KeyType.Seat && key == host.Seat;
            Entity? Find() => channel?.Match == host.Id && TopLevel(name) is { } rows ? mirror.Root?.Child(rows, isOwn ? host.Seat : key) : null;
            var predictor = new Predictor(this, Find, (row, input) => step(wrap(row), input), rate);
            predictors = predictors.Append(predictor).ToArray();
            if (isDisposed) predictor.Stop();
            else predictor.Reconcile();
            return new Prediction<TRow>(predictor, wrap);
        }

        private Table? TopLevel(string name)
        {
            foreach (var table in Root.Table.Children)
            {
                if (table.Name == name && table.HasStructs) return table;
            }
            return null;
        }
    }
}
