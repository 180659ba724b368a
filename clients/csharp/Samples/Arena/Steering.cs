// Where the ship goes: by the keys, or by itself. Its gun follows the nearest foe.

#nullable enable

using System;
using Rookery;

namespace Arena
{
    internal sealed class Steering
    {
        private (double X, double Y) thrust;
        private bool wantsToFire;

        /// <summary>Circles around the middle, and fires at every foe in range.</summary>
        public static Json Autopilot(ShipsRow ship, double? aim)
        {
            var course = Math.Atan2((Flying.Size / 2) - ship.Y, (Flying.Size / 2) - ship.X) + 1;
            return Flying.Controls(Math.Cos(course), Math.Sin(course), aim ?? course, aim is { });
        }

        /// <summary>The direction of the nearest ship that can be hit, where the screen shows it.</summary>
        public static double? Aim(State scene, int own, ShipsRow ship)
        {
            (double least, double? aim) = (Flying.Range, null);
            foreach (var (seat, other) in scene.Ships)
            {
                var (x, y) = (other.X - ship.X, other.Y - ship.Y);
                var distance = Math.Sqrt((x * x) + (y * y));
                if (seat != own && other.Hp > 0 && !other.IsShielded && distance < least) (least, aim) = (distance, Math.Atan2(y, x));
            }
            return aim;
        }

        /// <summary>
        /// Reads the pending key presses, and returns false to quit. A terminal does not report key releases, so a direction
        /// holds until the next is pressed.
        /// </summary>
        public bool ReadKeys()
        {
            while (Console.KeyAvailable)
            {
                var key = Console.ReadKey(true).Key;
                if (key is ConsoleKey.Q or ConsoleKey.Escape or ConsoleKey.C) return false;
                wantsToFire |= key == ConsoleKey.Spacebar;
                thrust = key switch
                {
                    ConsoleKey.W or ConsoleKey.UpArrow => (0, -1),
                    ConsoleKey.A or ConsoleKey.LeftArrow => (-1, 0),
                    ConsoleKey.S or ConsoleKey.DownArrow => (0, 1),
                    ConsoleKey.D or ConsoleKey.RightArrow => (1, 0),
                    ConsoleKey.X => (0, 0),
                    _ => thrust,
                };
            }
            return true;
        }

        public Json ByKeys(ShipsRow ship, double? aim)
        {
            var fire = wantsToFire;
            wantsToFire &= ship.Reload > 0;
            return Flying.Controls(thrust.X, thrust.Y, aim ?? Math.Atan2(thrust.Y, thrust.X), fire);
        }
    }
}
