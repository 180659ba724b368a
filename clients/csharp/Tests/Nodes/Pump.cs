// The game loop of the tests.

#nullable enable

using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Threading;

namespace Rookery.Tests.Nodes
{
    public static class Pump
    {
        /// <summary>How long a test waits for something that must happen. It is generous, for busy machines.</summary>
        public static TimeSpan Patience => TimeSpan.FromSeconds(90);

        /// <summary>Polls the clients until the condition holds.</summary>
        public static void Until(IReadOnlyList<RookeryClient> clients, Func<bool> holds, string what)
        {
            for (var watch = Stopwatch.StartNew(); !holds(); Thread.Sleep(5))
            {
                if (watch.Elapsed > Patience) throw new TimeoutException($"waited in vain until {what}");
                for (var index = 0; index < clients.Count; index++) clients[index].Poll();
            }
        }
    }
}
