// A match that tells all its players of each input, and a player who checks what they are told.

#nullable enable

using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Globalization;
using System.Linq;
using System.Threading.Tasks;
using Rookery.State;

namespace Rookery.Tests.Nodes
{
    public sealed class Ledger
    {
        public const int Seats = 5;
        public const double InputHz = 5;

        /// <summary>
        /// The test match's script. Its `sum` depends on the order of the inputs, and `x` is a fraction, which some cultures write with a
        /// comma.
        /// </summary>
        public const string Script = @"
import { t } from 'rookery';
const Walker = t.struct({ steps: t.int(), sum: t.int(), x: t.fixed(1 / 16).smooth() });
const State = t.struct({ walkers: t.bySeat(Walker) });
export default class {
  static manifest = { name: 'ledger', tickHz: 10, maxPlayers: 5, durability: 'replicated' };
  static schema = State;
  state = State.create();
  join(ctx, { seat }) { this.state.walkers.set(seat, Walker.create()); }
  leave(ctx, seat) { this.state.walkers.delete(seat); }
  message(ctx, seat, { n, dx }) {
    const walker = this.state.walkers.get(seat);
    walker.steps += 1;
    walker.sum = (walker.sum * 31 + n) % 1000003;
    walker.x += dx;
    ctx.send('everyone', { seat, n });
  }
  tick() {}
}";

        private const int UnansweredMax = 100;
        private readonly Prediction<Row>? prediction;
        private readonly List<Task> unanswered = new List<Task>();
        private readonly Dictionary<int, int> lastOfSeat = new Dictionary<int, int>();
        private int sum;
        private double x;

        /// <summary>Joins and syncs a match. A player that predicts sends compact inputs, and any other sends ordinary messages.</summary>
        public Ledger(Cluster cluster, RookeryClient client, string match, bool predicts)
        {
            Match = cluster.Wait(client.JoinMatchAsync(match));
            World = cluster.Wait(Match.SyncAsync());
            if (predicts) prediction = World.Predict("walkers", Match.Seat, Step, InputHz);
            client.Error += error => Faults.Add($"error {error.Code}: {error.Message}");
            var away = new Stopwatch();
            client.LinkChanged += (state, _) =>
            {
                if (state == LinkState.Retrying)
                {
                    Reconnects++;
                    away.Start();
                    return;
                }
                LongestAwayMs = Math.Max(LongestAwayMs, away.ElapsedMilliseconds);
                away.Reset();
            };
            Match.Reset += () => Faults.Add("the match was reset");
            Match.Data += data => Hear(data.Data);
        }

        public Match Match { get; }

        public World World { get; }

        public List<string> Faults { get; } = new List<string>();

        public int Sent { get; private set; }

        public int Heard { get; private set; }

        /// <summary>A hash of the order in which this player received all messages.</summary>
        public int Order { get; private set; }

        public int Reconnects { get; private set; }

        public long LongestAwayMs { get; private set; }

        public long Predictions => prediction?.Predictions ?? 0;

        /// <summary>Sends the inputs that are due.</summary>
        public void Play(double seconds)
        {
            World.At();
            if (prediction is { }) prediction.Advance(_ => Next());
            else if (Sent < seconds * InputHz && Unanswered() < UnansweredMax) unanswered.Add(Match.SendAsync(Next()));
        }

        /// <summary>Waits until all inputs have had their effect, and checks each player against what the players of their match have sent.</summary>
        public static void Settle(Cluster cluster, IReadOnlyList<Ledger> players)
        {
            foreach (var table in players.GroupBy(player => player.Match.Id).Select(group => group.ToList()))
            {
                var (sent, walkers) = (table.Sum(player => player.Sent), new Json());
                foreach (var player in table)
                {
                    walkers[player.Match.Seat.ToString(CultureInfo.InvariantCulture)] =
                        new Json { ["steps"] = player.Sent, ["sum"] = player.sum, ["x"] = player.x };
                }
                foreach (var player in table)
                {
                    bool IsDone() => player.Unanswered() == 0 && player.Heard >= sent && player.Steps() >= sent;
                    cluster.Until(() => IsDone() || player.Faults.Count > 0 || player.Match.IsOver, "every input is answered, told and shown");
                    Check.Equal("", string.Join("; ", player.Faults.Take(5)), "faults");
                    Check.That(!player.Match.IsOver, "the match goes on");
                    Check.Equal((sent, table[0].Order), (player.Heard, player.Order), "the messages and their order");
                    Check.Equal(walkers, player.World.Root.ToJson()["walkers"], "the copy of the state");
                    Check.Equal(0, player.prediction?.Mispredictions ?? 0, "mispredictions");
                }
            }
        }

        private static void Step(Row walker, Json input)
        {
            walker.Set("steps", walker.GetInt("steps") + 1);
            walker.Set("sum", Mix(walker.GetInt("sum"), input["n"].AsInt()));
            walker.Set("x", walker.GetDouble("x") + input["dx"].AsDouble());
        }

        private static int Mix(int sum, int n) => ((sum * 31) + n) % 1000003;

        private int Steps() => World.Root.IntMap("walkers").Values.Sum(walker => walker.GetInt("steps"));

        private Json Next()
        {
            var dx = ((++Sent % 7) - 2.5) / 4;
            (sum, x) = (Mix(sum, Sent), x + dx);
            return new Json { ["n"] = Sent, ["dx"] = dx };
        }

        private int Unanswered()
        {
            Faults.AddRange(unanswered.Where(task => task.IsFaulted).Select(task => task.Exception!.InnerException!.Message));
            unanswered.RemoveAll(task => task.IsCompleted);
            return unanswered.Count;
        }

        private void Hear(Json told)
        {
            var (seat, n) = (told["seat"].AsInt(), told["n"].AsInt());
            var last = lastOfSeat.GetValueOrDefault(seat);
            if (n != last + 1) Faults.Add($"input {n} of seat {seat} came after {last}");
            (lastOfSeat[seat], Heard, Order) = (n, Heard + 1, Mix(Order, seat));
        }
    }
}
