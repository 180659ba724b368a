using System;
using System.Linq;

namespace Rookery.Tests
{
    public static class JsonTests
    {
        [Test]
        public static void TextIsWrittenAsItWasRead()
        {
            const string text = "{\"a\":[1,-2.5,true,null,{}],\"\":\"\\\"\\\\\\n\\u0000😀\",\"n\":9007199254740991}";
            Check.Equal(text, Json.Parse("\uFEFF " + text + "\r\n").ToString());
        }

        [Test]
        public static void HalfAnEmojiBecomesTheReplacementCharacter()
        {
            var read = Json.Parse(@"{""\ude00"":""gg\ud83d|\ud83d\ud83d\ude00\ude00""}");
            Check.Equal("gg\uFFFD|\uFFFD😀\uFFFD", read["\uFFFD"].AsString());
            Check.Equal("\"gg\uFFFD\"", ((Json)"gg😀".Substring(0, 3)).ToString());
        }

        [Test]
        public static void EveryNumberComesBackExactly()
        {
            var random = new Random(1);
            var numbers = Enumerable.Range(0, 2000).Select(_ => (random.NextDouble() - 0.5) * Math.Pow(10, random.Next(-20, 30)));
            foreach (var number in numbers) Check.Equal(number, Json.Parse(((Json)number).ToString()).AsDouble());
            Check.Equal("[5,1000000000000000,null]", Json.Array(5.0, 1e15, double.NaN).ToString());
            Check.Throws<System.ArgumentException>(() => global::Rookery.Machine.Frames.CopyPayload(new Json { ["at"] = Json.Array(1.5, double.NaN) }));
        }

        [Test]
        public static void WholeNumbersKeepAllTheirDigits()
        {
            foreach (var number in new[] { 9007199254740993, -76561190000000001, long.MaxValue, long.MinValue })
            {
                var text = number.ToString(System.Globalization.CultureInfo.InvariantCulture);
                Check.Equal((number, text), (Json.Parse(text).AsLong(), ((Json)number).ToString()));
            }
            Check.That(!Json.Parse("9007199254740993").Equals(Json.Parse("9007199254740992")) && Json.Parse("1e18").Equals((Json)1000000000000000000));
        }

        [Test]
        public static void WhatIsNotJsonIsRefusedWithItsPlace()
        {
            foreach (var text in new[] { "", "01", "1.", "[1,]", "{a:1}", "\"a", "\"\\x\"", "\"\\u12\"", "nul", "1 2", new string('[', 100_000) })
            {
                Check.That(Check.Throws<FormatException>(() => Json.Parse(text)).Message.Contains("at character", StringComparison.Ordinal));
            }
        }

        [Test]
        public static void ACopySharesNothingAndACircleIsRefused()
        {
            var value = new Json { ["inner"] = new Json { ["x"] = 1 }, ["gone"] = (string?)null };
            var copy = value.Clone();
            value["inner"]["x"] = value;
            Check.Equal("{\"inner\":{\"x\":1}}", copy.ToString());
            Check.Equal(7, copy["no"]["such"][3].AsInt(7));
            Check.Throws<ArgumentException>(() => value.ToString());
        }
    }
}
