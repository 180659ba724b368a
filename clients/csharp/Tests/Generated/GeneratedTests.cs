// The types that `rookery sdk` writes. A test of the generator keeps the two `.g.cs` files up to date.

using System.Linq;
using Rookery.State;
using Rookery.Tests.Synced;

namespace Rookery.Tests.Generated
{
    public static class GeneratedTests
    {
        // The server has another version than the one that the types were made of: it lacks fields, and has its enum in another order.
        private const string Schema = @"{'tables':[
            {'key':'none','fields':[{'path':['round'],'type':'int'},{'path':['type'],'type':'enum','values':['2','self']},
                {'path':['option','string'],'type':'text'},{'path':['state'],'type':'int'},{'path':['map','stateMap'],'type':'int'}]},
            {'parent':0,'path':['cars'],'key':'seat','fields':[{'path':['x'],'type':'fixed','scale':16},
                {'path':['look','name'],'type':'text','optional':true}]},
            {'parent':1,'path':['hand'],'key':'index','fields':[{'path':[],'type':'int'}]},
            {'parent':1,'path':['gold'],'key':'none','fields':[{'path':[],'type':'int'}]}]}";

        private const string Values = @"{'round':3,'type':'2','option':{'string':'I'},'state':4,'map':{'stateMap':5},
            'cars':{'1':{'x':1.5,'look':{'name':'Ana'},'hand':[7,8],'gold':9},'2':{'x':2}}}";

        [Test]
        public static void TheyReadEachKindOfField()
        {
            var stage = Begin();
            var state = new World<Odd.State>(stage, Odd.State.Schema).State;
            Check.Equal((3, Odd.StateType.Value2, "I"), (state.Round, state.Type, state.Option.String));
            var (own, other) = (state.Cars[1], state.Cars[2]);
            Check.Equal((1.5, "Ana", 15, 9), (own.X, own.Look.Name, own.Hand.Sum(), own.Gold));
            Check.Equal((null, 0, null), (other.Look.Name, other.Hand.Count, other.Gold));
            Check.Equal((0.0, "", 0, false), (state.TopSpeed, state.Self, state.Grid.Count, state.Boss.HasValue), "what the server lacks");
            var clashes = new World<Clashes.State>(stage, Clashes.State.Schema).State;
            Check.Equal((4, 5, null), (clashes.State2, clashes.Map.StateMap2, clashes.Note));
        }

        [Test]
        public static void AStepWritesThroughThem()
        {
            var world = new World<Odd.State>(Begin(), Odd.State.Schema);
            using var me = world.Predict(world.State.Cars, 1, (car, input) =>
            {
                var look = car.Look;
                (car.X, car.Gold, look.Name) = (car.X + input.AsDouble(), null, "Ben");
            });
            me.Advance(_ => 1.04);
            Check.Equal((2.5625, null, "Ben"), (me.Row.X, me.Row.Gold, me.Row.Look.Name));
            Check.Equal(9, world.State.Cars[1].Gold, "the server's row");
        }

        private static Stage Begin()
        {
            var stage = new Stage { State = Stage.Parse(Values) };
            stage.Begin(Schema);
            return stage;
        }
    }
}
