// A world with the types that `rookery sdk --lang csharp` generates.

#nullable enable

using System;
using System.Collections.Generic;

namespace Rookery.State
{
    /// <summary>Wraps the root row of a synced state in its generated type.</summary>
    public sealed class Schema<TState>
    {
        /// <summary>Makes a schema from the function that wraps the root.</summary>
        public Schema(Func<Row, TState> wrap) => Wrap = wrap ?? throw new ArgumentNullException(nameof(wrap));

        internal Func<Row, TState> Wrap { get; }
    }

    /// <summary>A world whose state has a generated type.</summary>
    public sealed class World<TState> : World
    {
        private readonly Func<Row, TState> wrap;

        internal World(IWorldHost host, Schema<TState> schema) : base(host) => wrap = schema.Wrap;

        /// <summary>The state that the seat sees, as of the newest frame.</summary>
        public TState State => wrap(Root);

        /// <inheritdoc cref="World.At()"/>
        public new TState At() => wrap(base.At());

        /// <inheritdoc cref="World.At(double)"/>
        public new TState At(double now) => wrap(base.At(now));

        /// <inheritdoc cref="World.OnField{T}(Func{Row, T}, Action{T, T})"/>
        public IDisposable OnField<T>(Func<TState, T> field, Action<T, T?> changed) => OnRootField(wrap, field, changed);

        /// <inheritdoc cref="World.PredictRows(IEnumerable{string}, Action{Row, Json, int}, Action{Row}, double?)"/>
        public Prediction<TState> PredictRows(IEnumerable<string> names, Action<TState, Json, int> step, Action<TState>? tick = null, double? hz = null) =>
            PredictRows(names, wrap, step, tick, hz);
    }
}
