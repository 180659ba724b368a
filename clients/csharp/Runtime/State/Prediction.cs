// A prediction as the application sees it.

#nullable enable

using System;

namespace Rookery.State
{
    /// <summary>A predicted row, from <c>World.Predict</c>, or the predicted state, from <c>World.PredictRows</c>.</summary>
    public sealed class Prediction<TRow> : IDisposable
    {
        private readonly Predictor predictor;
        private readonly Func<Row, TRow> wrap;

        internal Prediction(Predictor predictor, Func<Row, TRow> wrap) => (this.predictor, this.wrap) = (predictor, wrap);

        /// <summary>Whether the state has the row.</summary>
        public bool HasRow => predictor.Row != null;

        /// <summary>The row after all inputs so far, rounded as the server will round it.</summary>
        /// <exception cref="InvalidOperationException">The state has no such row.</exception>
        public TRow Row => wrap(predictor.Row ?? throw new InvalidOperationException("the state does not have the predicted row: check HasRow first"));

        /// <summary>How often a frame has shown a predicted input.</summary>
        public long Predictions => predictor.Predictions;

        /// <summary>How often the server's row then differed, in a field that the step function writes.</summary>
        public long Mispredictions => predictor.Mispredictions;

        /// <summary>Makes the steps that are due: each reads an input, sends it and applies it. For <c>null</c> there is no step.</summary>
        public void Advance(Func<TRow, Json?> readControls) => Advance(predictor.Now, readControls);

        /// <summary>Makes the steps that are due at this time of the client's clock.</summary>
        public void Advance(double now, Func<TRow, Json?> readControls)
        {
            World.CheckTime(now);
            predictor.Advance(now, wrap, readControls ?? throw new ArgumentNullException(nameof(readControls)));
        }

        /// <summary>Ends the prediction. <c>At</c> shows the row as it does the others again.</summary>
        public void Dispose() => predictor.Stop();
    }
}
