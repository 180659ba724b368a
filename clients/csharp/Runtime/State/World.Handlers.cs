// How the application listens to a world and predicts its rows.

#nullable enable

using System;
using System.Collections.Generic;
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
            CheckName(name);
            return listeners.Add(new Listener { Name = name, Add = add, Change = change, Remove = remove }, mirror.All());
        }

        /// <summary>Calls the handlers for the rows of a map of the newest state, with their keys. <c>change</c> also gets the earlier row.</summary>
        public IDisposable On<TKey, TValue>(
            StateMap<TKey, TValue> map, Action<TKey, TValue>? add = null, Action<TKey, TValue, TValue>? change = null, Action<TKey, TValue>? remove = null)
            where TKey : notnull => On(map.Collection, map.FromKey, map.Wrap, add, change, remove);

        /// <summary>
        /// Subscribes handlers to the rows of a list in the newest state. <c>add</c> and <c>remove</c> get the item that was
        /// added or removed, and the index that the list gains or loses at its end. <c>change</c> is called for each index whose values
        /// differ.
        /// </summary>
        public IDisposable On<TValue>(
            StateList<TValue> list, Action<int, TValue>? add = null, Action<int, TValue, TValue>? change = null, Action<int, TValue>? remove = null) =>
            On(list.Collection, key => key.Number, list.Wrap, add, change, remove);

        /// <summary>
        /// Like <c>On</c>, but for the rendered state that <c>At</c> returns. The handlers get that state's rows, and run inside
        /// <c>At</c> for whatever differs from the previous call. So a sprite that is created in <c>add</c> and destroyed in <c>remove</c>
        /// exists exactly while its row is drawn.
        /// </summary>
        /// <exception cref="ArgumentException">The state has nothing of this name.</exception>
        public IDisposable OnShown(string name, Action<Row>? add = null, Action<Row, Row>? change = null, Action<Row>? remove = null)
        {
            CheckName(name);
            return shownListeners.Add(name, (add, change, remove), past?.Root);
        }

        /// <summary>Calls the handlers for the rows of a top-level map as <c>At</c> draws it, with their keys.</summary>
        /// <exception cref="ArgumentException">The map is nested in a row. Pass its table's name instead.</exception>
        public IDisposable OnShown<TKey, TValue>(
            StateMap<TKey, TValue> map, Action<TKey, TValue>? add = null, Action<TKey, TValue, TValue>? change = null, Action<TKey, TValue>? remove = null)
            where TKey : notnull
        {
            if (!(map.Collection.Owner is { Parent: null })) throw new ArgumentException("OnShown takes a top-level map, or a table's name", nameof(map));
            var (key, wrap) = (map.FromKey, map.Wrap);
            return shownListeners.Add(
                map.Collection.Name,
                (
                    add is null ? null : new Action<Row>(row => add(key(row.Key), wrap(row))),
                    change is null ? null : new Action<Row, Row>((row, before) => change(key(row.Key), wrap(row), wrap(before))),
                    remove is null ? null : new Action<Row>(row => remove(key(row.Key), wrap(row)))
                ),
                past?.Root);
        }

        /// <summary>
        /// Predicts several rows, including rows that the player spawns. A spawned row is matched to the server's row by its
        /// key.
        /// </summary>
        /// <param name="names">
        /// The rows that are drawn as predicted. <c>ships</c> is the player's row of a map by seat, all rows of another map, or a struct or
        /// field of the root. <c>shots.by</c> is the rows whose field <c>by</c> is the player's seat.
        /// </param>
        /// <param name="step">Applies an input of the player's seat to the state, as the match logic does.</param>
        /// <param name="tick">Simulates one tick of the match on these rows. It runs after each input.</param>
        /// <param name="hz">Inputs per second. Default: the match's tick rate.</param>
        /// <exception cref="ArgumentException">The schema lacks a name, or the rate is above 240.</exception>
        public Prediction<Row> PredictRows(IEnumerable<string> names, Action<Row, Json, int> step, Action<Row>? tick = null, double? hz = null) =>
            PredictRows(names, row => row, step, tick, hz);

        /// <summary>Predicts a row of a top-level table of structs.</summary>
        /// <param name="table">The table's name.</param>
        /// <param name="key">The row's key. If the key is the player's seat, the prediction follows the seat when a transfer changes
        /// it.</param>
        /// <param name="step">Applies an input to the row, as the match logic does.</param>
        /// <param name="hz">Inputs per second. Default: the match's tick rate.</param>
        /// <exception cref="ArgumentException">There is no such table, its keys are of another kind, or the rate is above 240.</exception>
        public Prediction<Row> Predict(string table, Key key, Action<Row, Json> step, double? hz = null) => Predict(table, key, row => row, step, hz);

        /// <summary>Predicts a row of a top-level map of structs. <c>step</c> applies an input to it, as the match logic does.</summary>
        public Prediction<TValue> Predict<TKey, TValue>(StateMap<TKey, TValue> map, TKey key, Action<TValue, Json> step, double? hz = null)
            where TKey : notnull
        {
            if (map.Collection.Owner != Root) throw new ArgumentException("Predict takes a top-level map of this world's newest state", nameof(map));
            return Predict(map.Collection.Name, map.ToKey(key), map.Wrap, step, hz);
        }

        private protected Prediction<TState> PredictRows<TState>(
            IEnumerable<string> names, Func<Row, TState> wrap, Action<TState, Json, int> step, Action<TState>? tick, double? hz)
        {
            var (all, tables) = ((names ?? throw new ArgumentNullException(nameof(names))).Distinct().ToArray(), new HashSet<Table>());
            if (all.Length == 0) throw new ArgumentException("PredictRows takes at least one name", nameof(names));
            foreach (var name in all)
            {
                var table = Part.Of(Root.Table, name, 0)?.Table ?? throw new ArgumentException(
                    $"PredictRows takes top-level maps of structs, their int fields and fields of the root, and \"{name}\" is none", nameof(names));
                if (!tables.Add(table) && table.Parent != null)
                {
                    throw new ArgumentException($"PredictRows takes one name for each table, and has two for \"{table.Name}\"", nameof(names));
                }
            }
            if (step is null) throw new ArgumentNullException(nameof(step));
            var predictor = new Predictor(this, () => channel?.Match == host.Id ? mirror.Root : null, (row, input) => step(wrap(row), input, host.Seat), Rate(hz))
            {
                Bodies = new Bodies(all, () => host.Seat),
                Tick = tick is null ? null : new Action<Row>(row => tick(wrap(row))),
            };
            return Begin(predictor, wrap);
        }

        private void CheckName(string name)
        {
            var known = Root.Table.Fields.Select(field => field.Path[0]).Concat(Root.Table.Children.Select(table => table.Path[0])).Distinct().ToList();
            if ((name ?? throw new ArgumentNullException(nameof(name))).Length > 0 && !known.Exists(first => Table.IsUnder(name, first)))
            {
                throw new ArgumentException($"the state has no \"{name}\": it has {string.Join(", ", known)}", nameof(name));
            }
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
            var rate = Rate(hz);
            var isOwn = table.Key is KeyType.Int or KeyType.Seat && key == host.Seat;
            Entity? Find() => channel?.Match == host.Id && TopLevel(name) is { } rows ? mirror.Root?.Child(rows, isOwn ? host.Seat : key) : null;
            return Begin(new Predictor(this, Find, (row, input) => step(wrap(row), input), rate), wrap);
        }

        private double Rate(double? hz)
        {
            var rate = hz ?? 1000 / TickMs;
            return rate > 0 && rate <= HzMax ? rate : throw new ArgumentOutOfRangeException(nameof(hz), rate, "hz is above 0 and at most 240");
        }

        private Prediction<TRow> Begin<TRow>(Predictor predictor, Func<Row, TRow> wrap)
        {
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
