// The console sample against the template that it plays. `ARENA_DLL` names the built sample.

#nullable enable

using System;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using Rookery.State;

namespace Rookery.Tests.Nodes
{
    public static class ArenaTests
    {
        [Test(OnlyByName = true)]
        public static void TheSamplePlays()
        {
            var sample = Environment.GetEnvironmentVariable("ARENA_DLL") ?? throw new InvalidOperationException("set ARENA_DLL to the built sample");
            using var cluster = new Cluster();
            Command.Run(Command.Server, new[] { "new", "arena", "--template", "arena" }, cluster.Folder);
            Command.Run(Command.Server, new[] { "sdk", "arena", "--out", "State.cs", "--namespace", "Arena" }, cluster.Folder);
            var kept = File.ReadAllText(Path.Combine(Runner.Root, "clients/csharp/Samples/Arena/State.cs"));
            Check.Equal(File.ReadAllText(Path.Combine(cluster.Folder, "State.cs")), kept, "the sample's types are the template's");
            cluster.Operate("module", "publish", Path.Combine("arena", "match.ts"), "--no-compile");
            var world = cluster.Wait(cluster.Wait(cluster.Guest("Ana").QuickMatchAsync("arena")).SyncAsync());

            var arguments = new[] { Path.GetFullPath(sample), "--url", cluster.Nodes[0].Url, "--seconds", "4" };
            var playing = Task.Run(() => Command.Run("dotnet", arguments, cluster.Folder));
            var wasSeen = false;
            world.Changed += () => wasSeen |= world.Root.IntMap("pilots").Values.Any(pilot => pilot.GetString("name") == "Sharp");
            var printed = cluster.Wait(playing);

            var counts = Regex.Match(printed, @"(\d+) predictions, (\d+) wrong");
            int Count(int group) => int.Parse(counts.Groups[group].Value, CultureInfo.InvariantCulture);
            Check.That(wasSeen && counts.Success && printed.Contains("hull ", StringComparison.Ordinal), $"it plays in the same match:\n{printed}");
            // Nobody can foresee being shot down, so some predictions may fail.
            Check.That(Count(2) * 2 < Count(1), $"its ship flies as the template's does:\n{printed}");
        }
    }
}
