// Replays clients/transcripts/session, which every client must pass.

using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using Rookery.Machine;

namespace Rookery.Tests.Machine
{
    public static class SessionTests
    {
        [Test]
        public static void EveryTranscriptIsReplayed()
        {
            var failures = new List<string>();
            var (count, steps) = (0, 0);
            foreach (var file in Directory.GetFiles(Path.Combine(Runner.Root, "clients/transcripts/session"), "*.json"))
            {
                foreach (var transcript in Transcript.WithBytes(Json.Parse(File.ReadAllText(file))).Items)
                {
                    (count, steps) = (count + 1, steps + transcript["steps"].Count);
                    if (Replay(transcript) is { } failure) failures.Add($"{Path.GetFileName(file)}, {transcript["name"]}, {failure}");
                }
            }
            Check.That(steps > 0, "there are transcripts");
            Check.That(failures.Count == 0, $"{failures.Count} of {count} transcripts differ\n{string.Join("\n", failures.Take(5))}");
            Console.WriteLine($"{count} transcripts, {steps} steps");
        }

        [Test]
        public static void FramesOfStateShowThatTheNodeLives()
        {
            var session = new Session(new Places("http://one.test"), 1);
            session.Step(0, new Input.Start());
            session.Step(0, new Input.Connected(1));
            var opened = "{'type':'session.opened','id':1,'nodes':[],'matches':[],'gone':[],'heartbeat_ms':15000,'now':0}".Replace('\'', '"');
            session.Step(0, new Input.Heard(1, Json.Parse(opened)));
            Check.Equal(5000, session.NextWake(), "the first ping");
            session.HeardFrame(4000);
            Check.Equal(9000, session.NextWake(), "the ping after a frame");
        }

        // Returns the first difference.
        private static string? Replay(Json transcript)
        {
            var places = new Places(transcript["url"].AsString(), transcript["learns"].AsBool(true));
            places.Learn(transcript["nodes"].Items.Select(node => node.AsString()));
            var session = new Session(places, (uint)transcript["seed"].AsLong());
            for (var index = 0; index < transcript["steps"].Count; index++)
            {
                var step = transcript["steps"][index];
                var effects = session.Step(step["at"].AsDouble(), Transcript.Read(step["in"]));
                var (wake, due) = (session.NextWake(), step["wake"].AsDouble(double.PositiveInfinity));
                var difference = Differ("effects", Json.Array(step["out"].Items), Json.Array(effects.Select(Transcript.Write)))
                    ?? Differ("probes", Json.Array(step["probes"].Items), Json.Array(session.Probes.Select(url => (Json)url)))
                    ?? (step["offset"].HasValue ? Differ("offset", step["offset"], session.Clock.Offset ?? 0) : null)
                    ?? (wake == due || Math.Abs(wake - due) <= 1 ? null : Differ("wake", due, wake));
                if (difference != null) return $"step {index}: {step["in"]}\n{difference}";
            }
            return null;
        }

        private static string? Differ(string what, Json expected, Json actual)
        {
            (expected, actual) = (Transcript.WithoutTexts(expected), Transcript.WithoutTexts(actual));
            return expected.Equals(actual) ? null : $"  expected {what} {expected}\n  actual   {what} {actual}";
        }
    }
}
