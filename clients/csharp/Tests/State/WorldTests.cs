// Reading a state, and its handlers.

using System;
using System.Collections.Generic;
using System.Linq;
using Rookery.State;

namespace Rookery.Tests.Synced
{
    public static class WorldTests
    {
        [Test]
        public static void RowsAreReadByName()
        {
            var stage = new Stage { State = Stage.Parse("{'phase':'lobby','cars':{'1':{'name':'İı','x':-1.5,'hand':[4,5],'fuel':0.25},'2':{}},'scores':{'I':3}}") };
            var world = stage.Sync();
            var (race, ana, other) = (world.State, world.State.Cars[1], world.State.Cars[2].Row);
            Check.Equal(("İı", -1.5, "4,5", 1, 3), (ana.Row.GetString("name"), ana.X, string.Join(",", ana.Hand), race.Phase, race.Scores["I"]));
            Check.Equal((0.25, 0.25, true), (ana.Row.GetDouble("fuel"), ana.Row.Child("fuel")!.GetDouble(""), ana.Row.Has("fuel")));
            Check.Equal((false, false, false, false), (other.Has("fuel"), world.Root.Has("best.seat"), world.Root.Has("nothing"), race.Scores.ContainsKey("i")));
            Check.Equal((0, "", 0), (other.GetInt("nothing"), other.GetString("nothing"), other.IntMap("nothing").ToList().Count));
            Check.Throws<KeyNotFoundException>(() => _ = race.Cars[3]);
            Check.Throws<InvalidOperationException>(() => ana.X = 1);
        }

        [Test]
        public static void HandlersHearWhatComesChangesAndGoes()
        {
            var (stage, log) = (new Stage(), new List<string>());
            var world = stage.Sync();
            var cars = world.On(
                world.State.Cars,
                (seat, _) => log.Add($"+{seat}"),
                (seat, car, before) => log.Add($"{seat}:{before.Hp}>{car.Hp},{before.Row.GetInt("fuel")}>{car.Row.GetInt("fuel")}"),
                (seat, car) => log.Add($"-{seat}:{car.Hand.Count}"));
            world.On("cars.hand", card => log.Add($"+card{card.Parent!.Key}.{card.Key}"), remove: card => log.Add($"-card{card.GetInt("")}"));
            world.On("best.seat", root => log.Add($"+best{root.GetInt("best.seat")}"), remove: root => log.Add($"-best{root.GetInt("best.seat")}"));
            world.On("round", change: (root, before) => log.Add($"round{before.GetInt("round")}>{root.GetInt("round")}"));
            world.Changed += () => log.Add("|");
            foreach (var state in new[]
            {
                "{'cars':{'1':{'hp':3},'2':{'hand':[7]}},'round':1}",
                "{'cars':{'1':{'hp':3},'2':{'hand':[7]}},'round':1}",
                "{'cars':{'1':{'hp':3,'fuel':2}},'round':1,'best':{'seat':4}}",
                "{'cars':{'1':{'hp':3,'fuel':2,'hand':[1]}},'round':1}",
            })
            {
                stage.State = Stage.Parse(state);
                stage.Tick();
            }
            cars.Dispose();
            stage.Ana["hp"] = 4;
            stage.Tick();
            Check.Equal("+1 +2 +card2.0 round0>1 1:0>3,0>0 | -card7 -2:1 +best4 1:3>3,0>2 | +card1.0 -best4 | |", string.Join(" ", log));
            Check.That(Check.Throws<ArgumentException>(() => world.On("Cars")).Message.Contains("round, phase, best, cars", StringComparison.Ordinal));
            Check.Throws<ArgumentException>(() => world.On(world.At().Cars));
        }

        [Test]
        public static void AFieldsHandlerHearsOnlyThatField()
        {
            var (stage, log) = (new Stage(), new List<string>());
            var world = stage.Sync();
            world.OnField(race => race.Phase, (phase, before) => log.Add($"phase{before}>{phase}"));
            log.Clear();
            world.OnField(root => root.GetInt("round"), (round, before) => log.Add($"round{before}>{round}"));
            var all = world.OnField(world.State.Cars, car => car.Hp, (seat, hp, before) => log.Add($"{seat}:{before}>{hp}"));
            world.OnField(world.State.Cars, 2, car => car.Row.GetString("name"), (name, before) => log.Add($"{before}>{name}"));
            world.Changed += () => log.Add("|");
            foreach (var state in new[]
            {
                "{'cars':{'1':{'name':'Eva','x':2}},'round':1}",
                "{'cars':{'1':{'hp':3},'2':{'name':'Ben','hp':5}},'round':1}",
                "{'cars':{'1':{'hp':3},'2':{'name':'Bo','hp':5}},'round':1,'phase':'running'}",
            })
            {
                stage.State = Stage.Parse(state);
                stage.Tick();
            }
            all.Dispose();
            stage.Ana["hp"] = 4;
            stage.Tick();
            Check.Equal("round0>0 1:0>0 round0>1 | 2:0>5 >Ben 1:0>3 | phase1>0 Ben>Bo | |", string.Join(" ", log));
        }

        [Test]
        public static void AStructInAListStaysTheSameRowAndTakesItsListsAlong()
        {
            var stage = new Stage { State = Stage.Parse("{'piles':[{'id':1,'cards':[1,2]},{'id':2,'cards':[3]},{'id':3}]}") };
            stage.Begin(@"{'tables':[{'key':'none'},{'parent':0,'path':['piles'],'key':'index','fields':[{'path':['id'],'type':'int'}]},
                {'parent':1,'path':['cards'],'key':'index','fields':[{'path':[],'type':'int'}]}]}");
            using var world = new World(stage);
            var (piles, rows, log) = (world.Root.List("piles"), new HashSet<Row>(), new List<string>());
            world.On(piles, (_, pile) => rows.Add(pile), remove: (index, pile) => log.Add($"{index}:{rows.Remove(pile)}:{pile.List("cards").Count}"));
            var second = piles[1];
            foreach (var next in new[] { "[{'id':2,'cards':[3]},{'id':3,'cards':[]}]", "[{'id':4,'cards':[]},{'id':2,'cards':[3,4]},{'id':3,'cards':[]}]" })
            {
                stage.State["piles"] = Stage.Parse(next);
                stage.Tick();
                Check.Equal(stage.State, world.Root.ToJson());
                Check.That(rows.SetEquals(piles), "the handlers know the rows of the list");
            }
            Check.Equal(("2:True:2", second, 0), (string.Join(" ", log), piles[1], stage.Failures.Count));
        }

        [Test]
        public static void AHandlerThatThrowsKeepsNoOtherFromRunning()
        {
            var (stage, calls) = (new Stage(), 0);
            var world = stage.Sync();
            world.On("cars", change: (_, _) => throw new InvalidOperationException());
            world.On("cars", change: (_, _) => calls++);
            world.Changed += () => throw new InvalidOperationException();
            world.Changed += () => calls++;
            stage.Ana["hp"] = 1;
            stage.Tick();
            world.Dispose();
            stage.Ana["hp"] = 2;
            stage.Tick();
            Check.Equal((2, 2, 1), (calls, stage.Failures.Count, world.State.Cars[1].Hp));
        }

        [Test]
        public static void RowsOutlastAResumeAndANewSchemaButNoTransfer()
        {
            var (stage, log) = (new Stage(), new List<string>());
            stage.Ana["hand"] = Json.Array(1);
            var world = stage.Sync();
            var (cars, ana) = (world.State.Cars, world.State.Cars[1].Row);
            world.On(cars, (seat, _) => log.Add($"+{seat}"), (seat, _, _) => log.Add($"~{seat}"), (seat, _) => log.Add($"-{seat}"));
            world.At();
            stage.Begin();
            Check.Equal(1L, world.Version);
            stage.Ana["life"] = 9;
            stage.Begin(Stage.RaceSchema.Replace("'hp'", "'life'", StringComparison.Ordinal));
            Check.Equal(Stage.Parse("{'name':'Ana','life':9,'x':0,'angle':0,'hand':[1]}"), ana.ToJson());
            Check.Equal(ana, cars[1].Row);
            (stage.Id, stage.Skew) = ("b".PadLeft(26, '0'), 0);
            world.OnMoved();
            stage.Begin();
            Check.That(ana != cars[1].Row, "another match has other rows");
            Check.Equal(world.Root.ToJson(), ((World)world).At().ToJson());
            stage.IsSynced = false;
            world.OnMoved();
            Check.Equal(("+1 ~1 -1 +1 -1", 0), (string.Join(" ", log), cars.Count));
        }
    }
}
