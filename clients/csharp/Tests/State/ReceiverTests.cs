// Damaged frames and schemas, compact inputs, and what a frame allocates.

using System;
using System.Linq;
using System.Text;
using Rookery.State;

namespace Rookery.Tests.Synced
{
    public static class ReceiverTests
    {
        [Test]
        public static void ADamagedFrameIsRefusedWithItsCauseAndChangesNothing()
        {
            // A step that leaves the root alone and goes on with the cars.
            static BitWriter Cars() => BitWriter.Head(0, 0).Varint(50).Varint(0).Bit(false).Bit(true);
            foreach (var (frame, cause) in new[]
            {
                (BitWriter.Head(0, 0), "ends too early"),
                (BitWriter.Head(0, 0).Bits(-1, 40).Bits(-1, 48), "varint is too long"),
                (Cars().Bits(0, 40), "count is too large"),
                (Cars().Count(1).Count(1), "row that is not there"),
                (Cars().Count(0).Count(2).Count(0).Cell(1).Cell(0).Bit(false).Count(int.MaxValue - 1), "row that is not there"),
                (Cars().Count(0).Count(0).Count(int.MaxValue - 1), "too many rows"),
                (Cars().Count(0).Count(0).Count(1).Cell(2).Count(1 << 29), "longer than the frame"),
                (Cars().Count(0).Count(0).Count(0).Bit(true).Count(0).Count(0).Count(1).Count(0).Cell(-1), "list is too long"),
                (Cars().Count(0).Count(0).Count(0).Bits(0, 20), "goes on after"),
                (BitWriter.Head(0, 0).Varint(0).Varint(0).Bit(true).Count(0).Count(0).Count(1), "more than one row"),
            })
            {
                var stage = new Stage();
                var world = stage.Sync();
                var before = world.Root.ToJson();
                var error = Check.Throws<FormatException>(() => stage.Receiver.HearFrame(frame.Bytes));
                Check.That(error.Message.Contains(cause, StringComparison.Ordinal), $"{cause}: {error.Message}");
                Check.Equal(before, world.Root.ToJson());
                Check.That(!stage.Receiver.Has(stage.Id), "the channel is forgotten");
            }
        }

        [Test]
        public static void WhatIsNoSchemaIsRefused()
        {
            static string Root(string field) => "{'tables':[{'key':'none','fields':[" + field + "]}]}";
            foreach (var schema in new[]
            {
                "{", "[]", "{'tables':[{'key':'int'}]}", "{'tables':[{'key':'none'},{'parent':1,'path':['a'],'key':'int'}]}",
                Root("{'path':[],'type':'int'}"), Root("{'path':['a'],'type':'long'}"), Root("{'path':['a'],'type':'fixed','scale':0}"),
                Root("{'path':['a'],'type':'angle','bits':17}"), Root("{'path':['a'],'type':'text','smooth':true}"),
                Root("{'path':['" + new string('a', 2000) + "'],'type':'int'}"),
            })
            {
                var stage = new Stage();
                var frame = BitWriter.Head(0, 4).Bytes.Concat(Encoding.UTF8.GetBytes(stage.Id + schema.Replace('\'', '"'))).ToArray();
                Check.Throws<FormatException>(() => stage.Receiver.HearFrame(frame));
            }
        }

        [Test]
        public static void AnInputCarriesTheTimeThatWasShown()
        {
            var stage = new Stage { Skew = 400 };
            var world = stage.Sync();
            world.Send(7);
            world.At(0.6);
            world.Send(new byte[] { 9 });
            world.Send(new byte[991]);
            Check.Equal("C1-00-01 C1-01-01-01-37 C1-03-01-02-AD-02-09", string.Join(" ", stage.Written.Select(frame => BitConverter.ToString(frame))));
            Check.Equal(3, stage.Inputs.Count, "the large one is a request");
        }

        [Test]
        public static void TheSeatHearsOfFramesThatMaySettleAnInput()
        {
            var stage = new Stage();
            var world = stage.Sync();
            stage.Tick();
            world.Send(1);
            stage.Tick();
            stage.Tick();
            stage.N = 1;
            stage.Tick();
            stage.Tick();
            Check.Equal("0 0 1", string.Join(" ", stage.Heard.Select(message => message["n"])));
        }

        [Test]
        public static void AFrameOfSixtyMoversAllocatesNothing()
        {
            var (state, writer) = (new Json { ["cars"] = new Json() }, new FrameWriter(Stage.Parse(Stage.RaceSchema), 0));
            var frames = Enumerable.Range(0, 200).Select(tick =>
            {
                for (var seat = 0; seat < 60; seat++)
                {
                    state["cars"][((Key)seat).ToString()] = new Json { ["x"] = 300 * Math.Sin(seat + tick / 9.0), ["angle"] = tick / 7.0, ["fuel"] = tick };
                }
                state["round"] = tick;
                return writer.Frame(state, 50 * tick, 0, isView: tick == 0);
            }).ToList();
            var (stage, confirmations, changes, sum) = (new Stage(), 0, 0, 0.0);
            stage.Receiver.Connect(_ => confirmations++, _ => { });
            stage.Receiver.HearFrame(writer.Schema(stage.Id));
            stage.Receiver.HearFrame(frames[0]);
            var world = new World<Race>(stage, Race.Schema);
            world.On(world.State.Cars, change: (_, _, _) => changes++);
            world.On("round", change: (_, _) => changes++);
            world.Changed += () => changes++;
            world.OnShown(world.State.Cars, change: (_, car, before) => sum += car.X - before.X);
            world.Predict(world.State.Cars, 1, (car, _) => car.X++);
            var allocated = 0L;
            for (var tick = 1; tick < frames.Count; tick++)
            {
                // A confirmation grows by a byte after 127 frames.
                if (tick == 140) allocated = GC.GetAllocatedBytesForCurrentThread();
                stage.Now += 50;
                stage.Receiver.HearFrame(frames[tick]);
                foreach (var (_, car) in world.At().Cars) sum += car.X + car.Hand.Count;
            }
            Check.Equal(0L, GC.GetAllocatedBytesForCurrentThread() - allocated, "bytes");
            Check.Equal((13, 199 * 62, true), (confirmations, changes, sum != 0));
        }
    }
}
