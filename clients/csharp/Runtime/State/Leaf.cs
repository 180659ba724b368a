// A field of a predicted row, or of a struct in it, and how far from its predicted value it is drawn.

#nullable enable

using System;

namespace Rookery.State
{
    internal sealed class Leaf
    {
        public Leaf(Field field) => Field = field;

        public Field Field { get; }

        /// <summary>Whether the application's step function has ever changed this field.</summary>
        public bool IsStepped { get; set; }

        /// <summary>How far this interpolated field moved in the last prediction step.</summary>
        public double Stride { get; set; }

        /// <summary>An interpolated field's remaining correction: the offset between its drawn and predicted values.</summary>
        public double Error { get; set; }

        /// <summary>Returns the fraction of a correction left after exponential decay from <c>since</c> to <c>now</c>.</summary>
        public static double Fade(double? since, double now)
        {
            const double FadeMs = 100;
            return Math.Exp(Math.Min(0, (since ?? now) - now) / FadeMs);
        }

        public bool IsSame(Row one, Row other)
        {
            var (first, second) = (one.Holder(Field.Table), other.Holder(Field.Table));
            return first is null || second is null ? first == second : first.IsSame(Field, second, Field);
        }

        /// <summary>Returns how far the field moved between two versions of a row; <c>null</c> if the change must snap.</summary>
        public double? Way(Row? from, Row? to)
        {
            if (!Field.IsSmooth || !(from?.Holder(Field.Table) is { } start) || !(to?.Holder(Field.Table) is { } end)) return null;
            var way = Field.Distance(start.Values.Numbers[Field.Place], end.Values.Numbers[Field.Place]);
            return Math.Abs(way) <= Field.Jump ? way : (double?)null;
        }

        /// <summary>
        /// Records the correction that a server frame made to this predicted field, so that it fades out instead of snapping. A
        /// change that is not interpolated snaps.
        /// </summary>
        public void Correct(Row? before, Row after)
        {
            if (Way(after, before) is { } error) Error += error;
            else Error = Stride = 0;
        }

        public void Draw(Row row, double fade, double ahead)
        {
            if (!Field.IsSmooth || !(row.Holder(Field.Table)?.Values.Numbers is { } numbers)) return;
            // An error of a hundredth of the field's step is gone.
            Error = Math.Abs(Error * fade * Field.Scale) < 0.01 && Field.Type != FieldType.Float ? 0 : Error * fade;
            numbers[Field.Place] = Field.Moved(numbers[Field.Place], Error - Stride * ahead);
        }
    }
}
