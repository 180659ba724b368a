// Replays clients/transcripts/drawing with the rules of clients/typescript/test/volley.ts, and checks which objects the handlers get.

using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using Rookery.State;

namespace Rookery.Tests.Synced
{
    public static class DrawingTests
    {
        private static readonly string[] Names = { "ships", "shots.by", "crates.holder", "ball" };
        private static readonly string[] Tables = { "ships", "shots", "crates" };
        private static readonly string[] Cars = { "cars", "round" };

        [Test]
        public static void EveryTranscriptHolds()
        {
            var drawings = 0;
            foreach (var transcript in Json.Parse(File.ReadAllText(Path.Combine(Runner.Root, "clients/transcripts/drawing/volley.json"))).Items)
            {
                var stage = new Stage { Id = transcript["match"].AsString() };
                using var world = new World(stage);
                var (events, sprites) = (new List<string>(), new HashSet<Row>());
                Prediction<Row>? me = null;
                foreach (var step in transcript["steps"].Items)
                {
                    stage.Now = step["at"].AsDouble();
                    var where = $"{transcript["name"]}, at {stage.Now} ms";
                    if (step["in"].HasValue) stage.Receiver.HearFrame(StateTranscriptTests.FromHex(step["in"]["$bytes"].AsString()));
                    if (step["moved"].HasValue) stage.Move(world, step["moved"].AsString(), step["seat"].AsInt());
                    if (!step["shown"].HasValue) continue;
                    me ??= Begin(world, events, sprites);
                    me.Advance(_ => step["input"]);
                    var scene = world.At();
                    Check.Equal(string.Join(",", step["events"].Items.Select(one => one.AsString())), string.Join(",", events.OrderBy(one => one, StringComparer.Ordinal)), where);
                    events.Clear();
                    var rows = Tables.SelectMany(name => scene.TextMap(name).Select(row => (Id: $"{name} {row.Key}", Row: row.Value))).ToList();
                    var marks = scene.IntMap("ships").Values.SelectMany(ship => ship.IntMap("marks").Values);
                    Check.That(sprites.SetEquals(rows.Select(row => row.Row).Concat(marks)), $"{where}: the handlers got the rows that are drawn");
                    Check.Equal((step["shown"].Count, step["wrong"].AsLong()), (rows.Count + 1, me.Mispredictions), where);
                    foreach (var (id, x) in rows.Select(row => (row.Id, row.Row.GetDouble("x"))).Append(("ball", scene.GetDouble("ball.x"))))
                    {
                        Check.That(Math.Abs(step["shown"][id].AsDouble() - x) <= 0.01, $"{where}: {id} is at {x}, not at {step["shown"][id]}");
                    }
                    drawings++;
                }
                Check.Equal(0, stage.Failures.Count);
            }
            Check.That(drawings > 300, $"{drawings} drawings");
        }

        [Test]
        public static void ARowKeepsItsObjectFromBeforeItsPredictionUntilAfterIt()
        {
            var (stage, log) = (new Stage(), new List<string>());
            var world = stage.Sync();
            var ana = world.At().Cars[1].Row;
            world.OnShown(world.State.Cars, (seat, car) => log.Add($"+{seat}{car.Row == ana}"), (_, car, before) => log.Add($"{before.Hp}>{car.Hp}"), (seat, _) => log.Add($"-{seat}"));
            world.OnShown("round", change: (root, before) => log.Add($"round{before.GetInt("round")}>{root.GetInt("round")}"));
            var one = world.Predict("cars", 1, (car, _) => car.Set("hp", 3));
            one.Advance(_ => 1);
            Check.Equal(ana, world.At().Cars[1].Row);
            one.Dispose();
            var several = world.PredictRows(Cars, (race, _, seat) =>
            {
                race.Cars[seat].Row.Set("hp", 5);
                race.Cars[seat].Row.Parent!.Set("round", 2);
                race.Cars.Add(9);
                race.Cars.Remove(9);
            });
            several.Advance(_ => 1);
            Check.Equal((ana, 1), (world.At().Cars[1].Row, several.Row.Cars.Count));
            several.Dispose();
            Check.Equal(ana, world.At().Cars[1].Row);
            Check.Equal("+1True 0>3 3>5 round0>2 5>0 round2>0", string.Join(" ", log));
            foreach (var names in new[] { "scores", "cars.x", "cars cars.hp", "nothing" })
            {
                Check.Throws<ArgumentException>(() => world.PredictRows(names.Split(' '), (Race _, Json _, int _) => { }));
            }
        }

        private static Prediction<Row> Begin(World world, List<string> events, HashSet<Row> sprites)
        {
            foreach (var name in Tables.Append("ships.marks"))
            {
                void Note(string sign, Row row, bool isNews) =>
                    events.Add(isNews ? $"{sign}{name} {(row.Parent!.Parent is null ? "" : $"{row.Parent.Key} ")}{row.Key}" : "another object");
                world.OnShown(name, row => Note("+", row, sprites.Add(row)), remove: row => Note("-", row, sprites.Remove(row)));
                if (name == "ships.marks") world.OnShown(name, change: (row, _) => Note("~", row, sprites.Contains(row)));
            }
            world.OnShown("cards", card => events.Add($"+cards {card.GetInt("")}"), remove: card => events.Add($"-cards {card.GetInt("")}"));
            return world.PredictRows(Names, Act, Glide);
        }

        private static void Act(Row state, Json input, int seat)
        {
            static void Move(Row row, string name, double by) => row.Set(name, row.GetDouble(name) + by);
            if (!state.IntMap("ships").TryGetValue(seat, out var ship)) return;
            var dx = input["dx"].AsDouble();
            if (input["fire"].AsInt() > 0)
            {
                Move(ship, "fired", 1);
                var fired = ship.GetInt("fired");
                var shot = state.TextMap("shots").Add($"{seat}:{fired}");
                shot.Set("by", seat);
                shot.Set("x", ship.GetDouble("x") + 0.34);
                shot.Set("life", input["fire"].AsInt());
                ship.Add("marks", fired % 2).Set("n", fired);
                if (fired % 3 == 0) ship.Remove("marks", (fired + 1) % 2);
            }
            Move(ship, "x", dx);
            Move(state, "ball.x", dx / 3);
            if (!state.IntMap("crates").TryGetValue(1, out var crate)) return;
            if (input["grab"].AsBool()) crate.Set("holder", crate.GetInt("holder") == seat ? 0 : seat);
            if (crate.GetInt("holder") == seat) Move(crate, "x", dx);
        }

        private static void Glide(Row state)
        {
            var shots = state.TextMap("shots");
            foreach (var (key, shot) in shots.ToList())
            {
                shot.Set("x", shot.GetDouble("x") + 7.71);
                shot.Set("life", shot.GetInt("life") - 1);
                if (shot.GetInt("life") <= 0) shots.Remove(key);
            }
        }
    }
}
