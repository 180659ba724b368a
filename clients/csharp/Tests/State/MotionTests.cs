// Interpolation and prediction.

using System;
using System.Linq;
using Rookery.State;

namespace Rookery.Tests.Synced
{
    public static class MotionTests
    {
        [Test]
        public static void ThePastIsTwoTicksBehindAndBlended()
        {
            var stage = new Stage();
            var world = stage.Sync();
            world.At();
            foreach (var next in new[] { "{'x':0,'angle':6.1850}", "{'x':10,'angle':0.0982,'hp':1}", "{'x':900,'angle':0.0982}", "{}" })
            {
                stage.State["cars"]["1"] = Stage.Parse(next);
                stage.Tick();
            }
            var car = world.At(162.5).Cars[1];
            Check.Equal((5062.5, 2.5, 0), (world.ShownTime!.Value, car.X, car.Hp));
            Near(2 * Math.PI * 254 / 256, car.Angle, "an angle takes the shorter arc");
            Check.Equal((10.0, 1), (world.At(225).Cars[1].X, car.Hp), "a jump is not blended");
            world.At(10_000);
            Check.Equal(5200.0, world.ShownTime, "it stops at the newest frame");
            Check.Throws<ArgumentOutOfRangeException>(() => world.At(double.NaN));
        }

        [Test]
        public static void TheClockCoversJitterAndNeverRunsBackwards()
        {
            var (clock, random, shown, holds) = (new RenderClock(), new Random(3), double.NegativeInfinity, 0);
            var (tick, arrival) = (0, 0.0);
            for (var now = 0; now < 20_000; now += 10)
            {
                for (; arrival <= now; arrival = Math.Max(arrival, ++tick * 50 + random.Next(120))) clock.Hear(arrival, tick * 50, 50);
                var next = clock.Read(now);
                Check.That(next >= shown && next <= tick * 50 - 50, "the time runs forwards and up to the newest frame");
                if (now > 4000 && (next - shown < 8.99 || next - shown > 11.01)) holds++;
                shown = next;
            }
            Check.Equal(0, holds, "readings that were not within a tenth of real time");
            Check.That(20_000 - shown is > 180 and < 260, $"{20_000 - shown} ms behind");
        }

        [Test]
        public static void APredictionIsAheadAndRoundsAsTheServerDoes()
        {
            var stage = new Stage();
            var world = stage.Sync();
            var me = world.Predict(world.State.Cars, 1, (car, input) => car.X += input.AsDouble());
            for (var tick = 0; tick < 20; tick++)
            {
                me.Advance(_ => 1.04);
                if (stage.Inputs.Count > 3) Apply(stage, 1.0625);
                stage.Tick();
            }
            Check.Equal((20 * 1.0625, 17 * 1.0625, 17L, 0L), (me.Row.X, world.State.Cars[1].X, me.Predictions, me.Mispredictions));
            me.Advance(_ => 1.04);
            Near(20.5 * 1.0625, world.At(stage.Now + 25).Cars[1].X, "it is drawn between its last two steps");
            me.Dispose();
            Check.Equal((false, 17 * 1.0625), (me.HasRow, world.At(stage.Now + 25).Cars[1].X), "the past shows its own row again");
        }

        [Test]
        public static void ACorrectionIsCountedAndFades()
        {
            var stage = new Stage();
            var world = stage.Sync();
            var me = world.Predict(world.State.Cars, 1, (car, input) => car.X += input.AsDouble());
            me.Advance(_ => 10);
            Apply(stage, 2);
            stage.Tick();
            me.Advance(_ => null);
            Check.Equal((2.0, 1L), (me.Row.X, me.Mispredictions));
            Near(10, world.At(50).Cars[1].X, "it does not jump");
            Near(2 + 8 / Math.E, world.At(150).Cars[1].X, "it fades");
            Check.Equal(2.0, world.At(2000).Cars[1].X);
        }

        [Test]
        public static void InputsThatNoFrameWillShowAreTakenBack()
        {
            var stage = new Stage();
            var world = stage.Sync();
            var me = world.Predict("cars", 1, (car, input) => car.Add("hand", car.List("hand").Count).Set("", input.AsDouble()));
            for (var card = 1; card <= 4; card++) me.Advance(50 * card, _ => card);
            Check.Equal((4, 0), (me.Row.List("hand").Count, world.State.Cars[1].Hand.Count));
            stage.Inputs.Dequeue().Settled(new RookeryException("match.input_failed", ""));
            stage.Inputs.Dequeue().Settled(new RookeryException("connection_lost", ""));
            stage.Inputs.Dequeue().Settled(null);
            Check.Equal(("[3,4]", "match.input_failed"), (me.Row.ToJson()["hand"].ToString(), stage.Warnings.Single()));
            world.OnReset();
            stage.Tick();
            Check.Equal("[4]", me.Row.ToJson()["hand"].ToString());
        }

        [Test]
        public static void AStepMayWriteEveryPartOfItsRow()
        {
            var stage = new Stage { State = Stage.Parse("{'cars':{'1':{'hand':[1,2,3]}}}") };
            var world = stage.Sync();
            var me = world.Predict("cars", 1, (car, _) =>
            {
                car.Set("name", "Bo");
                car.Set("hp", 1e30);
                car.Set("angle", -Math.PI);
                car.Set("x", double.NaN);
                car.Set("nothing", 1);
                car.Remove("hand", 0);
                if (car.Has("fuel")) car.Unset("fuel");
                else car.Set("fuel", 0.3);
                Check.Throws<ArgumentException>(() => car.Set("name", 1));
            });
            me.Advance(0, _ => 1);
            Check.Equal(Stage.Parse("{'name':'Bo','hp':2147483647,'x':0,'angle':3.141592653589793,'hand':[2,3],'fuel':0.25}"), me.Row.ToJson());
            me.Advance(50, _ => 1);
            stage.Tick();
            Check.Equal((false, "[3]", 3), (me.Row.Has("fuel"), me.Row.ToJson()["hand"].ToString(), world.State.Cars[1].Hand.Count));
        }

        [Test]
        public static void APredictionWaitsForFramesAndFollowsTheSeat()
        {
            var stage = new Stage();
            var world = stage.Sync();
            var me = world.Predict(world.State.Cars, 1, (car, _) => car.X++);
            me.Advance(0, _ => 1);
            me.Advance(60_000, _ => 1);
            Check.Equal(6.0, me.Row.X, "a pause is made up for by a quarter of a second");
            for (var now = 60_000; now < 70_000; now += 50) me.Advance(now, _ => 1);
            Check.Equal(20.0, me.Row.X, "it stops after a second");
            (stage.Id, stage.Seat, stage.State) = ("b".PadLeft(26, '0'), 5, Stage.Parse("{'cars':{'1':{},'5':{'x':7}}}"));
            world.OnMoved();
            Check.That(!me.HasRow);
            stage.Begin();
            Check.Equal(7.0, me.Row.X);
            Check.Throws<ArgumentException>(() => world.Predict("scores", "a", (_, _) => { }));
            Check.Throws<ArgumentException>(() => world.Predict("cars", "1", (_, _) => { }));
            Check.Throws<ArgumentException>(() => world.Predict("cars", 1, (_, _) => { }, 241));
        }

        [Test]
        public static void ANewSeatIsPredictedWithoutTheInputsOfTheOldOne()
        {
            var stage = new Stage();
            var world = stage.Sync();
            var me = world.Predict(world.State.Cars, 1, (car, _) => car.X++);
            me.Advance(0, _ => 1);
            (stage.Seat, stage.State) = (5, Stage.Parse("{'cars':{'5':{'x':7}}}"));
            stage.Begin();
            world.OnReseated();
            Check.Equal(7.0, me.Row.X);
        }

        private static void Apply(Stage stage, double by)
        {
            var (input, settled) = stage.Inputs.Dequeue();
            (stage.N, stage.Ana["x"]) = (input.N!.Value, stage.Ana["x"].AsDouble() + by);
            settled(null);
        }

        private static void Near(double expected, double actual, string what) => Check.That(Math.Abs(expected - actual) < 1e-9, $"{what}: {actual}, not {expected}");

        [Test]
        public static void ThePastFollowsTheMatchsOwnTicks()
        {
            foreach (var (hz, behind) in new[] { (10, 200.0), (0, 100.0) })
            {
                var world = new Stage { TickHz = hz }.Sync();
                world.At();
                Check.Equal(world.Time - behind, world.ShownTime);
            }
        }

        [Test]
        public static void AStepSetsAnEnumByItsName()
        {
            var stage = new Stage();
            stage.Begin(Stage.RaceSchema.Replace("{'path':['hp']", "{'path':['gear'],'type':'enum','values':['low','high']},{'path':['hp']", StringComparison.Ordinal));
            var me = new World(stage).Predict("cars", 1, (car, input) => car.Set("gear", input.AsString()));
            me.Advance(_ => "high");
            Check.Equal("high", me.Row.GetString("gear"));
        }
    }
}
