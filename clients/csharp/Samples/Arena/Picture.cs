// The scene as text, with the player's own ship in the middle.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Arena
{
    internal static class Picture
    {
        private const int Width = 79;
        private const int Height = 21;

        // A character is about twice as high as it is wide.
        private const double CellWidth = 18;
        private const double CellHeight = 2 * CellWidth;

        public static string Draw(State scene, int own, string status)
        {
            if (!scene.Ships.TryGetValue(own, out var me)) return status;
            var (left, top) = (me.X - (Width * CellWidth / 2), me.Y - (Height * CellHeight / 2));
            var lines = Enumerable.Range(0, Height).Select(row => Enumerable.Range(0, Width)
                .Select(column => IsInside(left + (column * CellWidth)) && IsInside(top + (row * CellHeight)) ? ' ' : ':').ToArray()).ToArray();
            void Put(double x, double y, char sign)
            {
                var (column, row) = ((int)Math.Floor((x - left) / CellWidth), (int)Math.Floor((y - top) / CellHeight));
                if (column >= 0 && column < Width && row >= 0 && row < Height) lines[row][column] = sign;
            }

            foreach (var (_, orb) in scene.Orbs) Put(orb.X, orb.Y, '.');
            foreach (var (_, shot) in scene.Shots)
            {
                for (var way = 0.0; way < shot.Length; way += CellWidth)
                {
                    Put(shot.X + (way * Math.Cos(shot.Angle)), shot.Y + (way * Math.Sin(shot.Angle)), '*');
                }
            }
            foreach (var (_, ship) in scene.Ships) Put(ship.X, ship.Y, ship.Hp > 0 ? 'A' : 'x');
            Put(me.X, me.Y, me.Hp > 0 ? '@' : 'X');

            var score = scene.Pilots.TryGetValue(own, out var pilot) ? pilot.Score : 0;
            var best = scene.Pilots.Values.OrderByDescending(other => other.Score).Take(3).Select(other => $"{other.Name} {other.Score}");
            var text = new List<string> { $"hull {me.Hp}  charges {me.Charges}  score {score}  |  {string.Join(", ", best)}", status };
            return string.Join("\n", lines.Select(line => new string(line)).Concat(text.Select(Fit)));
        }

        private static bool IsInside(double coordinate) => coordinate >= 0 && coordinate <= Flying.Size;

        /// <summary>Cuts or pads a text to the screen's width. It strips control characters, as players choose their names.</summary>
        private static string Fit(string text) => new string(text.Where(sign => !char.IsControl(sign)).Take(Width).ToArray()).PadRight(Width);
    }
}
