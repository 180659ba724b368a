// The C# side of `scripts/bench clients`. It does what scripts/bench.d/clients.mjs does, on the frames that that has written.

using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using Rookery.State;

namespace Rookery.Tests.Synced
{
    public static class StateBench
    {
        [Test(OnlyByName = true)]
        public static void Run()
        {
            var given = Json.Parse(File.ReadAllText(Environment.GetEnvironmentVariable("ROOKERY_BENCH_FRAMES")!));
            var frames = given["frames"].Items.Select(frame => StateTranscriptTests.FromHex(frame.AsString())).ToArray();
            var figures = new Json();
            foreach (var name in new[] { "apply_us", "draw_us" })
            {
                Play(given, frames, name == "draw_us", given["warmup"].AsDouble());
                figures[name] = Play(given, frames, name == "draw_us", given["seconds"].AsDouble());
            }
            Console.WriteLine(figures);
        }

        /// <summary>Returns the microseconds of CPU time that a frame takes.</summary>
        private static double Play(Json given, byte[][] frames, bool draws, double seconds)
        {
            var (start, count) = (CpuSeconds(), 0);
            do
            {
                var stage = new Stage { Id = given["match"].AsString() };
                stage.Receiver.Connect(_ => { }, _ => { });
                using var world = new World(stage);
                foreach (var frame in frames)
                {
                    stage.Now += 50;
                    stage.Receiver.HearFrame(frame);
                    if (draws && world.Version > 0) world.At(stage.Now + 25);
                }
                Check.Equal(given["last"].AsDouble(), world.Root.IntMap("movers")[59].GetDouble("x"));
                count += frames.Length;
            }
            while (CpuSeconds() - start < seconds);
            return (CpuSeconds() - start) * 1e6 / count;
        }

        private static double CpuSeconds()
        {
            using var process = Process.GetCurrentProcess();
            return process.TotalProcessorTime.TotalSeconds;
        }
    }
}
