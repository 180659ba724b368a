// Replays clients/transcripts/state and inputs, as every client does.

using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using Rookery.State;

namespace Rookery.Tests.Synced
{
    public static class StateTranscriptTests
    {
        [Test]
        public static void EveryTranscriptHolds()
        {
            var states = 0;
            foreach (var transcript in Transcripts())
            {
                var stage = new Stage { Id = transcript["match"].AsString() };
                using var world = new World(stage);
                var (events, listener) = (new List<Json>(), (IDisposable?)null);
                for (var at = 0; at < transcript["steps"].Count; at++)
                {
                    var (step, where) = (transcript["steps"][at], $"{transcript["name"]}, step {at}");
                    stage.Written.Clear();
                    if (step["damaged"].AsBool()) Check.That(IsRefused(stage, Bytes(step["in"])), $"{where}: the frame is refused");
                    else Check.That(!IsRefused(stage, Bytes(step["in"])), $"{where}: the frame is taken");
                    Check.Equal(Hex(step["out"].Items.Select(Bytes)), Hex(stage.Written), $"{where}: what is written");
                    if (!step["damaged"].AsBool()) Check.Equal(step["pace"].IsAbsent ? 1 : step["pace"].AsDouble(), stage.Receiver.PaceOf(stage.Id), $"{where}: the pace");
                    if (step["state"].IsAbsent) continue;
                    Check.Equal((step["at"].AsDouble(), step["n"].AsLong()), (world.Time, stage.Heard.Last()["n"].AsLong()), $"{where}: time and input");
                    if (!IsLike(step["state"], world.Root.ToJson())) Check.Equal(step["state"].ToString(), world.Root.ToString(), where);
                    if (transcript["listens"].HasValue) listener ??= Listen(world, transcript["listens"].AsString(), events);
                    var (expected, told) = (Json.Array(step["events"].Items), Json.Array(events));
                    if (!IsLike(expected, told)) Check.Equal(expected.ToString(), told.ToString(), $"{where}: the events");
                    events.Clear();
                    states++;
                }
            }
            Check.That(states > 0, "there are transcripts");
        }

        [Test]
        public static void InputsArePackedAsTheirTranscriptsSay()
        {
            var inputs = 0;
            foreach (var transcript in Transcripts("inputs"))
            {
                var (stage, n) = (new Stage { Id = transcript["match"].AsString() }, 0);
                foreach (var step in transcript["steps"].Items)
                {
                    if (step["in"].HasValue) stage.Receiver.HearFrame(Bytes(step["in"]));
                    if (step["send"].AsStringOrNull() is not { } sent) continue;
                    var input = stage.Receiver.Input(stage.Id, Json.Parse(sent), step["shown"].HasValue ? (double?)step["shown"].AsDouble() : null);
                    var frame = input.Compact!(++n);
                    Check.Equal(BitConverter.ToString(Bytes(step["packed"])), (frame[1] & 4) == 0 ? "" : BitConverter.ToString(frame), sent);
                    Check.That(Json.Parse(step["predicted"].AsString(sent)).Equals(input.Data), $"{sent} is predicted as {input.Data}");
                    inputs++;
                }
            }
            Check.That(inputs > 400, $"{inputs} inputs");
        }

        [Test]
        public static void AChangedFrameIsTakenOrRefused()
        {
            var (random, taken, refused) = (new Random(1), 0, 0);
            var all = Transcripts().Select(one => (one["match"].AsString(), one["steps"].Items.Take(12).Select(step => Bytes(step["in"])).ToList())).ToList();
            for (var round = 0; round < 1500; round++)
            {
                var (match, frames) = all[round % all.Count];
                var stage = new Stage { Id = match };
                using var world = new World(stage);
                world.On("", change: (_, _) => { });
                var changed = random.Next(frames.Count);
                for (var at = 0; at < frames.Count; at++)
                {
                    var frame = (byte[])frames[at].Clone();
                    if (at == changed && frame.Length > 0) frame[random.Next(frame.Length)] ^= (byte)(1 << random.Next(8));
                    var isRefused = IsRefused(stage, frame);
                    (taken, refused) = isRefused ? (taken, refused + 1) : (taken + 1, refused);
                    if (isRefused) break;
                    world.At(stage.Now += 50).ToJson();
                }
                Check.Equal(0, stage.Failures.Count);
            }
            Check.That(taken > 100 && refused > 100, $"{taken} frames were taken and {refused} refused");
        }

        [Test]
        public static void ThePastIsWhatAsSeenHasGivenAMatchThatReusesKeysAndSyncsBetweenTicks()
        {
            var lines = File.ReadAllLines(Path.Combine(Runner.Root, "protocol/state/tests/golden/drawn.jsonl")).Select(line => Json.Parse(line));
            var (stage, mirror, past, places) = (new Stage { Id = "7".PadLeft(26, '0') }, new Mirror(), new Past(new List<Entity>()), 0);
            foreach (var line in lines)
            {
                if (line["frame"].HasValue) stage.Receiver.HearFrame(FromHex(line["frame"].AsString()));
                if (stage.Receiver.ChannelOf(stage.Id)?.Copy is { } copy && mirror.IsBehind(copy)) past.Add(copy.Time, mirror.Read(copy, false), 50);
                if (line["shown"].HasValue) past.Show(line["shown"].AsDouble(), 50);
                foreach (var (key, seen) in line["seen"].Fields)
                {
                    var ball = past.Root.IntMap("balls")[Json.Parse(key).AsInt()];
                    Check.That(Math.Abs(ball.GetDouble("x") - seen[0].AsDouble()) + Math.Abs(ball.GetDouble("y") - seen[1].AsDouble()) < 1e-9, $"{ball}: {line}");
                    places++;
                }
            }
            Check.That(places > 100, $"{places} places");
        }

        internal static byte[] FromHex(string hex) => Enumerable.Range(0, hex.Length / 2).Select(at => Convert.ToByte(hex.Substring(2 * at, 2), 16)).ToArray();

        private static IEnumerable<Json> Transcripts(string folder = "state") => Directory.GetFiles(Path.Combine(Runner.Root, "clients/transcripts", folder), "*.json")
            .OrderBy(file => file, StringComparer.Ordinal).SelectMany(file => Json.Parse(File.ReadAllText(file)).Items);

        private static IDisposable Listen(World world, string table, List<Json> events) => world.On(
            table,
            row => events.Add(Json.Array("add", KeysOf(row), row.ToJson())),
            (row, before) => events.Add(Json.Array("change", KeysOf(row), row.ToJson(), before.ToJson())),
            row => events.Add(Json.Array("remove", KeysOf(row), row.ToJson())));

        private static Json KeysOf(Row row) =>
            Json.Array(row.Parent is null ? Enumerable.Empty<Json>() : KeysOf(row.Parent).Items.Append(row.Key.Text is { } text ? (Json)text : row.Key.Number));

        private static byte[] Bytes(Json value) => FromHex(value["$bytes"].AsString());

        private static string Hex(IEnumerable<byte[]> frames) => string.Join(" ", frames.Select(frame => BitConverter.ToString(frame)));

        private static bool IsRefused(Stage stage, byte[] frame)
        {
            try
            {
                stage.Receiver.HearFrame(frame);
                return false;
            }
            catch (FormatException)
            {
                return true;
            }
        }

        private static bool IsLike(Json expected, Json actual) => actual.Kind switch
        {
            JsonKind.Bytes => expected["$bytes"].HasValue && Bytes(expected).SequenceEqual(actual.AsBytes()),
            _ when expected.Kind != actual.Kind || expected.Count != actual.Count => false,
            JsonKind.Number => Math.Abs(expected.AsDouble() - actual.AsDouble()) <= 1e-6 * Math.Abs(expected.AsDouble()),
            JsonKind.Array => expected.Items.Zip(actual.Items, IsLike).All(isLike => isLike),
            JsonKind.Object => expected.Fields.All(field => IsLike(field.Value, actual[field.Key])),
            _ => expected.Equals(actual),
        };
    }
}
