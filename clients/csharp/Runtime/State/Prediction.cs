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

        /// <summary>Whether the predicted row currently exists in the state.</summary>
        public bool HasRow => predictor.Row != null;

        /// <summary>The row after all inputs so far, rounded as the server will round it.</summary>
        /// <exception cref="InvalidOperationException">The state has no such row.</exception>
        public TRow Row => wrap(predictor.Row ?? throw new InvalidOperationException("the state does not have the predicted row: check HasRow first"));

        /// <summary>How many times a prediction has been checked against a server frame that included the predicted input.</summary>
        public long Predictions => predictor.Predictions;

        /// <summary>How many predictions were wrong: the server's row differed in a field that the step function writes.</summary>
        public long Mispredictions => predictor.Mispredictions;

        /// <summary>
        /// Runs the prediction steps that are due. Each gets an input from <c>readControls</c>, sends it and applies it locally.
        /// A <c>null</c> input skips the step.
        /// </summary>
        public void Advance(Func<TRow, Json?> readControls) => Advance(predictor.Now, readControls);

        /// <summary>Runs the prediction steps that are due at <c>now</c>, a time of the client's clock.</summary>
        public void Advance(double now, Func<TRow, Json?> readControls)
        {
            World.CheckTime(now);
            predictor.Advance(now, wrap, readControls ?? throw new ArgumentNullException(nameof(readControls)));
        }

        /// <summary>Ends the prediction. <c>At</c> then interpolates the row like any other.</summary>
        public void Dispose() => predictor.Stop();
    }
}
