// URLs as people type them and as nodes tell them, and the order in which nodes are tried.

using System;
using System.Linq;
using Rookery.Machine;

namespace Rookery.Tests.Machine
{
    public static class PlacesTests
    {
        [Test]
        public static void AUrlIsOnePlaceHoweverItIsWritten()
        {
            var urls = new[]
            {
                (" HTTP://PING.Test:7700/ \n", "http://ping.test:7700"),
                ("WSS://play.test:443/v1/ws", "https://play.test"),
                ("ws://play.test:80/Game/v1/ws/", "http://play.test/Game"),
                ("http://play.test:443//", "http://play.test:443"),
                ("https://name:secret@play.test/my game/index.html?a=1#b", "https://play.test/my%20game"),
                ("http://[0:0:0:0:0:0:0:1]:7700", "http://[::1]:7700"),
                ("http://node_1:7700/a/../b", "http://node_1:7700/b"),
                ("http://bücher.test", "http://xn--bcher-kva.test"),
            };
            foreach (var (typed, place) in urls) Check.Equal(place, new Places(typed).Current, typed);
        }

        [Test]
        public static void WhatIsNoUrlIsRefusedWithItsCause()
        {
            var urls = new[]
            {
                (" ", "empty"), (null!, "empty"), ("localhost:7700", "begin with http://"), ("ftp://play.test", "begin with http://"),
                ("http://", "host"), ("http://play .test", "host"), ("http://play.test:77000", "port"), ("http://play.test:port", "port"),
            };
            foreach (var (typed, cause) in urls)
            {
                var message = Check.Throws<ArgumentException>(() => _ = new Places(typed)).Message;
                Check.That(message.Contains(cause, StringComparison.Ordinal), message);
            }
        }

        [Test]
        public static void OnlyNodesThatCanBeReachedAreLearned()
        {
            Check.Equal("https://a https://b", Known(new Places("https://a"), "http://10.0.0.5", "wss://b/v1/ws", "nonsense"));
            Check.Equal("http://a http://a:1 http://a:2", Known(new Places("http://a"), "ws://127.0.0.1:1", "ws://[::]:2"));
            Check.Equal("http://localhost http://127.0.0.1:1", Known(new Places("http://localhost"), "http://127.0.0.1:1"));
            Check.Equal("http://a.test", Known(new Places("http://a.test", learns: false), "http://b.test"));
        }

        [Test]
        public static void EveryOtherAttemptIsAtTheGivenUrlAndChanceDecidesTheNext()
        {
            foreach (var (chance, order) in new[] { (0, "xaxbxcx"), (0.4, "xbxcxax"), (0.9, "xcxaxbx") })
            {
                var places = new Places("http://x.test");
                places.Learn(new[] { "http://a.test", "http://b.test", "http://c.test" }, chance);
                Check.Equal(order, Tried(places, 7));
            }
        }

        [Test]
        public static void NodesThatHaveGoneAwayAreTriedLast()
        {
            var places = new Places("http://x.test");
            places.Learn(new[] { "http://a.test", "http://b.test", "http://c.test" });
            places.Leave(new[] { "http://c.test" });
            Check.Equal("http://c.test", places.Current);
            places.Leave(new[] { "http://x.test" });
            Check.Equal("axbxxc", Tried(places, 6));
        }

        private static string Known(Places places, params string[] nodes)
        {
            places.Learn(nodes);
            return string.Join(" ", places.All);
        }

        // Returns the first letter of each host that is tried.
        private static string Tried(Places places, int times) => string.Concat(Enumerable.Range(0, times).Select(_ =>
        {
            var letter = places.Current["http://".Length];
            places.Next();
            return letter;
        }));
    }
}
