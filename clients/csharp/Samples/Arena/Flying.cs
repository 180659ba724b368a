// How a ship moves: `fly` of the template's shared/flying.ts, operation for operation, so that predictions come true exactly.

#nullable enable

using System;
using Rookery;

namespace Arena
{
    internal static class Flying
    {
        public const double StepHz = 30;
        public const double Size = 14 * 186;
        public const double Range = 520;
        private const double Radius = 20;
        private const int ReloadSteps = 9;
        private const double Thrust = 1.3;
        private const double Glide = 0.9;

        /// <summary>The input of one step. The thrust is from -1 to 1 each way, and the aim in radians.</summary>
        public static Json Controls(double x, double y, double aim, bool fire) =>
            new Json { ["type"] = "fly", ["x"] = x, ["y"] = y, ["aim"] = aim, ["fire"] = fire };

        public static void Fly(ShipsRow ship, Json controls)
        {
            if (ship.Hp == 0) return;
            var (x, y) = (controls["x"].AsDouble(), controls["y"].AsDouble());
            var thrust = Thrust / Math.Max(1, Math.Sqrt((x * x) + (y * y)));
            ship.Reload = controls["fire"].AsBool() && ship.Reload == 0 ? ReloadSteps : Math.Max(0, ship.Reload - 1);
            ship.Angle = controls["aim"].AsDouble();
            ship.Vx = Math.Truncate((ship.Vx + (x * thrust)) * Glide * 16) / 16;
            ship.Vy = Math.Truncate((ship.Vy + (y * thrust)) * Glide * 16) / 16;
            ship.X = Math.Clamp(ship.X + ship.Vx, Radius, Size - Radius);
            ship.Y = Math.Clamp(ship.Y + ship.Vy, Radius, Size - Radius);
        }
    }
}
