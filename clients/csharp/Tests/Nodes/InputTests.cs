// Inputs that a real match drops.

#nullable enable

using System.Collections.Generic;
using Rookery.State;

namespace Rookery.Tests.Nodes
{
    public static class InputTests
    {
        private const string Script = @"
import { t } from 'rookery';
const State = t.struct({ taken: t.int() });
export default class {
  static manifest = { name: 'walk', maxPlayers: 1, tickHz: 20 };
  static schema = State;
  state = State.create();
  static inputs = t.tagged({
    move: t.struct({ dx: t.float().min(-1).max(1), gear: t.int().min(0).max(5), way: t.optional(t.enum('up', 'down')), aim: t.optional(t.struct({ on: t.bool() })) }),
    say: t.struct({ text: t.text() }),
  });
  message() { this.state.taken++; }
}";

        [Test]
        public static void AnInputThatTheMatchDropsIsReportedOnceForEachField()
        {
            using var cluster = new Cluster();
            cluster.Publish(Script);
            var (ana, errors) = (cluster.Guest("Ana"), new List<string>());
            ana.Error += error => errors.Add($"{error.Code} {error.Details["field"].AsString()}");
            var match = cluster.Wait(ana.QuickMatchAsync("walk"));
            var synced = cluster.Wait(match.SyncAsync());
            static Json Move(double dx = 0, double gear = 0) => new Json { ["type"] = "move", ["dx"] = dx, ["gear"] = gear };
            var say = new Json { ["type"] = "say", ["text"] = "hello" };

            foreach (var fitting in new[] { Move(1.0000001), Move(-1, 5), Move().With("way", Json.Null), say }) cluster.Wait(match.SendAsync(fitting));
            synced.Send(Move(0.5).With("way", "up"));
            cluster.Until(() => synced.Root.GetInt("taken") == 5, "the match has taken the inputs that fit");
            Check.Equal("", string.Join(", ", errors));

            synced.Send(Move(200));
            synced.Send(Move(double.NaN));
            match.Latest("gear", Move(0, 1.5));
            var misfit = Check.Throws<RookeryException>(() => cluster.Wait(match.SendAsync(Move().With("way", "left"))));
            Check.Equal("match.input_failed", misfit.Code);
            synced.Send(Move().With("aim", new Json { ["on"] = 1 }));
            synced.Send(say);
            cluster.Wait(match.SendAsync(say));
            cluster.Until(() => synced.Root.GetInt("taken") == 7, "the match has dropped the others");
            Check.Equal("input_misfit move.dx, input_misfit move.gear, input_misfit move.way, input_misfit move.aim.on", string.Join(", ", errors));
        }
    }
}
