// One synced match in memory and in virtual time, with types as the generator writes them.

using System;
using System.Collections.Generic;
using Rookery.Machine;
using Rookery.State;

namespace Rookery.Tests.Synced
{
    internal readonly struct Race
    {
        private static readonly string[] PhaseNames = { "running", "lobby" };
        private readonly Row row;

        public Race(Row row) => this.row = row;

        public static Schema<Race> Schema { get; } = new Schema<Race>(row => new Race(row));

        public int Phase => row.GetEnum("phase", PhaseNames);
        public StateMap<int, Car> Cars => row.IntMap("cars", car => new Car(car));
        public StateMap<string, int> Scores => row.TextMap("scores", score => score.GetInt(""));
    }

    internal readonly struct Car
    {
        public Car(Row row) => Row = row;

        public Row Row { get; }
        public int Hp => Row.GetInt("hp");
        public double X { get => Row.GetDouble("x"); set => Row.Set("x", value); }
        public double Angle => Row.GetDouble("angle");
        public StateList<int> Hand => Row.List("hand", card => card.GetInt(""));
    }

    internal sealed class Stage : IWorldHost
    {
        public const string RaceSchema = @"{'tables':[
            {'key':'none','fields':[{'path':['round'],'type':'int'},{'path':['phase'],'type':'enum','values':['lobby','running']},
                {'path':['best','seat'],'type':'int','optional':true}]},
            {'parent':0,'path':['cars'],'key':'seat','fields':[{'path':['name'],'type':'text'},{'path':['hp'],'type':'int'},
                {'path':['x'],'type':'fixed','scale':16,'smooth':true,'jump':500},{'path':['angle'],'type':'angle','bits':8,'smooth':true}]},
            {'parent':1,'path':['hand'],'key':'index','fields':[{'path':[],'type':'int'}]},
            {'parent':1,'path':['fuel'],'key':'none','fields':[{'path':[],'type':'fixed','scale':4}]},
            {'parent':0,'path':['scores'],'key':'text','fields':[{'path':[],'type':'int'}]}]}";

        private FrameWriter writer = null!;
        private int channels;
        private long numbered;

        public Stage()
        {
            Receiver = new Receiver(why => Warnings.Add(why.Code));
            Receiver.Connect(frame => Written.Add((byte[])frame.Clone()), Heard.Add);
        }

        public Receiver Receiver { get; }
        public string Id { get; set; } = "a".PadLeft(26, '0');
        public int Seat { get; set; } = 1;
        public double TickHz { get; set; } = 20;
        public bool IsOver { get; set; }
        public bool IsSynced { get; set; } = true;
        public double Now { get; set; }

        /// <summary>The match time minus the test clock's time.</summary>
        public long Skew { get; set; } = 5000;

        /// <summary>The number of the seat's last applied input.</summary>
        public long N { get; set; }

        public Json State { get; set; } = Parse("{'cars':{'1':{'name':'Ana'}}}");
        public Json Ana => State["cars"]["1"];
        public List<byte[]> Written { get; } = new List<byte[]>();
        public List<Json> Heard { get; } = new List<Json>();
        public List<string> Warnings { get; } = new List<string>();
        public List<Exception> Failures { get; } = new List<Exception>();
        public Queue<(SeatInput Input, Action<RookeryException?> Settled)> Inputs { get; } = new Queue<(SeatInput, Action<RookeryException?>)>();

        public static Json Parse(string text) => Json.Parse(text.Replace('\'', '"'));

        public World<Race> Sync()
        {
            Begin();
            return new World<Race>(this, Race.Schema);
        }

        /// <summary>Sends a schema and a view, on a new channel.</summary>
        public void Begin(string schema = RaceSchema)
        {
            writer = new FrameWriter(Parse(schema), channels++);
            Receiver.HearFrame(writer.Schema(Id));
            Receiver.HearFrame(writer.Frame(State, (long)Now + Skew, N, isView: true));
        }

        /// <summary>Lets a tick pass, and returns its frame without sending it.</summary>
        public byte[] Next() => writer.Frame(State, (long)(Now += 50) + Skew, N);

        public void Tick() => Receiver.HearFrame(Next());

        /// <summary>Transfers the player. The new seat counts its inputs from the start.</summary>
        public void Move(World world, string match, int seat)
        {
            (Id, Seat, numbered) = (match, seat, 0);
            world.OnMoved();
        }

        public void Submit(SeatInput input, Action<RookeryException?> settled)
        {
            input.N = ++numbered;
            Inputs.Enqueue((input, settled));
            if (input.Compact != null) Written.Add(input.Compact(numbered));
        }

        public void Failed(Exception error) => Failures.Add(error);

        public Action Follow(World world) => () => { };
    }
}
