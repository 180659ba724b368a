// Frames of both encodings: those that the server's own tests compare with, and damaged ones.

using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using Rookery.Machine;

namespace Rookery.Tests.Machine
{
    public static class FramesTests
    {
        [Test]
        public static void BothEncodingsOfEveryGoldenMessageAreTheSame()
        {
            var packed = Golden("messages.msgpack.txt").ToDictionary(line => line[0], line => Transcript.Bytes(line[1]));
            foreach (var line in Golden("messages.json.txt"))
            {
                var codec = line[0].EndsWith("_binary", StringComparison.Ordinal) || line[0] == "match_data_key" ? "binary" : "json";
                Check.Equal(Plain(Frames.Decode(line[1]), codec), Plain(Frames.Decode(packed[line[0]]), codec), line[0]);
            }
        }

        [Test]
        public static void EveryGoldenRequestIsPackedAsItWas()
        {
            foreach (var line in Golden("requests.msgpack.txt"))
            {
                var bytes = Transcript.Bytes(line[0]);
                Check.Equal<Json>(bytes, Frames.Encode(MsgPack.Unpack(bytes)), line[0]);
            }
        }

        [Test]
        public static void ValuesOfEverySizeComeBack()
        {
            var values = new List<Json> { Json.Null, true, false, 0.5, 1e300, 9007199254740991, -32, -33, -1e12, new byte[300_000] };
            foreach (var size in new[] { 0, 15, 16, 31, 32, 127, 128, 255, 256, 65535, 65536 })
            {
                var map = new Json();
                for (var key = 0; key < size; key++) map[$"k{key}"] = key;
                var text = new string('é', size / 2) + new string('x', size % 2);
                var list = Json.Array(Enumerable.Repeat<Json>(1, size));
                values.AddRange(new Json[] { size, size * 65536.0, text, new byte[size], list, map });
            }
            Check.Equal(-1, values.FindIndex(value => !value.Equals(MsgPack.Unpack(MsgPack.Pack(value)))), "the value that changed");
        }

        [Test]
        public static void NumbersThatOnlyTheServerWritesAreRead()
        {
            var numbers = new[]
            {
                ("d080", -128), ("d1ff00", -256), ("d27fffffff", int.MaxValue), ("ca3fc00000", 1.5),
                ("cf8000000000000000", Math.Pow(2, 63)),
            };
            foreach (var (hex, number) in numbers) Check.Equal<Json>(number, MsgPack.Unpack(Transcript.Bytes(hex)), hex);
        }

        [Test]
        public static void DamagedFramesAreRefused()
        {
            foreach (var line in Golden("messages.msgpack.txt"))
            {
                var frame = Transcript.Bytes(line[1]);
                for (var length = frame.Length - 1; length >= 0; length -= 11)
                {
                    Check.Throws<FormatException>(() => Frames.Decode(frame.AsSpan(0, length)));
                }
                Check.Throws<FormatException>(() => Frames.Decode(frame.Append((byte)0).ToArray()));
            }
            // Lengths of 4 GB, kinds that the protocol lacks, a list as a key, and nesting that would overflow the stack.
            var deep = string.Concat(Enumerable.Repeat("91", 100_000)) + "00";
            foreach (var hex in new[] { "ddffffffff", "dfffffffff", "dbffffffff", "c6ffffffff", "c1", "d40000", "c70000", "819000", deep })
            {
                Check.Throws<FormatException>(() => MsgPack.Unpack(Transcript.Bytes(hex)));
            }
            foreach (var text in new[] { "", "null", "[]", "{}", "{\"type\":1}", "{\"type\":\"a\"" })
            {
                Check.Throws<FormatException>(() => Frames.Decode(text));
            }
        }

        [Test]
        public static void AChangedByteGivesAMessageOrAFormatException()
        {
            var (random, read, refused) = (new Random(1), 0, 0);
            foreach (var line in Golden("messages.msgpack.txt").SelectMany(line => Enumerable.Repeat(line, 20)))
            {
                var frame = Transcript.Bytes(line[1]);
                frame[random.Next(frame.Length)] = (byte)random.Next(256);
                try
                {
                    Check.Equal(JsonKind.String, Frames.Decode(frame)["type"].Kind);
                    read++;
                }
                catch (FormatException)
                {
                    refused++;
                }
            }
            Check.That(read > 0 && refused > 0, $"{read} were read and {refused} refused");
        }

        [Test]
        public static void PayloadsAreJsonOrBytesAsTheApplicationGaveThem()
        {
            foreach (var data in new[] { Json.Parse("{\"x\":[1.5,\"é\"]}"), Json.Null, new byte[] { 0, 255, 126 } })
            {
                var codec = data.Kind == JsonKind.Bytes ? "binary" : "json";
                var message = new Json { ["type"] = "match.send", ["data"] = data };
                var packed = Frames.Decode(Frames.Encode(message))["data"];
                Check.Equal(JsonKind.Bytes, packed.Kind);
                Check.Equal(data, Frames.ReadPayload(codec, packed));
                Check.Equal(data, Frames.ReadPayload(codec, Frames.Decode(Frames.EncodeText(message))["data"]));
            }
        }

        [Test]
        public static void WhatWasSentDoesNotChangeWithTheApplicationsValue()
        {
            var position = new Json { ["x"] = 1 };
            var copy = Frames.CopyMessage(new Json { ["data"] = position });
            position["x"] = 2;
            Check.Equal("{\"data\":{\"x\":1}}", copy.ToString());
            Check.Equal(Json.Null, Frames.CopyPayload(null));
            Check.Throws<ArgumentException>(() => Frames.CopyPayload(new Json { ["list"] = Json.Array((Json)new byte[1]) }));
        }

        private static List<string[]> Golden(string file)
        {
            var lines = File.ReadAllLines(Path.Combine(Runner.Root, "protocol/tests/golden", file)).Where(line => line.Length > 0).ToList();
            Check.That(lines.Count > 0, $"{file} has frames");
            return lines.ConvertAll(line => line.Split(new[] { ' ' }, 2));
        }

        // Returns the message with its payloads as values, so that both encodings can be compared.
        private static Json Plain(Json value, string codec)
        {
            if (value.Kind != JsonKind.Object) return Transcript.Map(value, item => Plain(item, codec));
            var plain = new Json();
            foreach (var (name, field) in value.Fields)
            {
                plain[name] = name is "data" or "result" or "value" ? Frames.ReadPayload(codec, field) : Plain(field, codec);
            }
            return plain;
        }
    }
}
