// Plays the template `arena` in a terminal. README.md says how to start it.

#nullable enable

using System;
using System.Diagnostics;
using System.Globalization;
using System.Threading;
using System.Threading.Tasks;
using Rookery;
using Rookery.State;

namespace Arena
{
    internal static class Program
    {
        private const string Usage = @"Usage: Arena [--url http://127.0.0.1:7700] [--module arena] [--name Sharp] [--seconds N]
With --seconds the ship flies by itself for so long, and no terminal is needed.";

        private const string Help = "arrows or WASD: fly   X: drift   space: fire at the nearest   Q: quit";

        private static int Main(string[] arguments)
        {
            try
            {
                (string url, string module, string name, double? seconds) = ("http://127.0.0.1:7700", "arena", "Sharp", null);
                for (var at = 0; at < arguments.Length; at += 2)
                {
                    var value = at + 1 < arguments.Length ? arguments[at + 1] : throw new ArgumentException(Usage);
                    switch (arguments[at])
                    {
                        case "--url": url = value; break;
                        case "--module": module = value; break;
                        case "--name": name = value; break;
                        case "--seconds": seconds = ReadSeconds(value); break;
                        default: throw new ArgumentException(Usage);
                    }
                }
                if (seconds is null && (Console.IsInputRedirected || Console.IsOutputRedirected))
                {
                    throw new ArgumentException($"There is no terminal to play in.\n{Usage}");
                }
                using var client = new RookeryClient(url);
                Play(client, module, name, seconds);
                return 0;
            }
            catch (Exception error) when (error is RookeryException or ArgumentException)
            {
                Console.Error.WriteLine(error.Message);
                return 1;
            }
        }

        private static void Play(RookeryClient client, string module, string name, double? seconds)
        {
            Wait(client, client.SignInAsGuestAsync(name));
            var match = Wait(client, client.QuickMatchAsync(module)).Result;
            using var synced = Wait(client, match.SyncAsync(State.Schema)).Result;
            // The own ship answers at once: each input moves it here, as it will in the match.
            using var me = synced.Predict(synced.State.Ships, match.Seat, Flying.Fly, Flying.StepHz);
            var (steering, watch, status) = (new Steering(), Stopwatch.StartNew(), Help);
            match.Data += data => status = data.Data["news"].AsString();
            client.LinkChanged += (link, why) => status = link == LinkState.Online ? Help : why?.Message ?? "Reconnecting";

            if (seconds is null)
            {
                Console.TreatControlCAsInput = true;
                Console.Clear();
            }
            while (!match.IsOver && client.Link != LinkState.Offline && (seconds is null ? steering.ReadKeys() : watch.Elapsed.TotalSeconds < seconds))
            {
                client.Poll();
                // The scene to draw: the own ship as predicted, and the others a moment ago, between two ticks.
                var scene = synced.At();
                me.Advance(ship =>
                {
                    var aim = Steering.Aim(scene, match.Seat, ship);
                    return seconds is null ? steering.ByKeys(ship, aim) : Steering.Autopilot(ship, aim);
                });
                if (seconds is null)
                {
                    Console.SetCursorPosition(0, 0);
                    Console.Write(Picture.Draw(scene, match.Seat, status));
                }
                Thread.Sleep(16);
            }
            Console.WriteLine(seconds is null ? "" : Picture.Draw(synced.At(), match.Seat, status));
            Console.WriteLine($"{synced.State.Pilots.Count} pilots, {synced.Frames} frames, {me.Predictions} predictions, {me.Mispredictions} wrong");
        }

        /// <summary>
        /// Polls the client until the task completes, since tasks complete only inside <c>Poll</c>. A real game calls <c>Poll</c>
        /// each frame, and simply awaits its tasks.
        /// </summary>
        private static T Wait<T>(RookeryClient client, T task) where T : Task
        {
            for (; !task.IsCompleted; Thread.Sleep(5)) client.Poll();
            task.GetAwaiter().GetResult();
            return task;
        }

        private static double ReadSeconds(string text) =>
            double.TryParse(text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var seconds) && seconds > 0
                ? seconds
                : throw new ArgumentException($"--seconds takes a number such as 2.5, not \"{text}\"");
    }
}
