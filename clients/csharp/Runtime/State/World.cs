// A match's synced state as the application sees it. It joins the other parts to a match, its session's receiver and the clock.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using Rookery.Machine;

namespace Rookery.State
{
    /// <summary>The interface through which a <c>World</c> (a client's copy of synced state) uses its match.</summary>
    internal interface IWorldHost
    {
        Receiver Receiver { get; }
        string Id { get; }
        int Seat { get; }
        double TickHz { get; }
        bool IsOver { get; }
        bool IsSynced { get; }
        double Now { get; }

        /// <summary>Sends an input. <paramref name="settled"/> gets the error if it is refused, or <c>null</c> once applied.</summary>
        void Submit(SeatInput input, Action<RookeryException?> settled);

        /// <summary>Reports what a function of the application has thrown.</summary>
        void Failed(Exception error);

        /// <summary>Forwards the match's events to the world, and returns an action that unsubscribes.</summary>
        Action Follow(World world);
    }

    /// <summary>
    /// A live copy of a match's synced state, from <c>SyncAsync</c>. It stays the same object, and so does its root, when the connection, the
    /// schema or the match itself changes. Use it on the thread that calls <c>Poll</c>.
    /// </summary>
    public partial class World : IDisposable
    {
        // A match without ticks is interpolated as if it had these.
        private const double DefaultTickMs = 50;

        private readonly IWorldHost host;
        private readonly Mirror mirror = new Mirror();
        private readonly Tree tree = new Tree(isPast: false);
        private readonly Listeners listeners;
        private readonly ShownListeners shownListeners;
        private readonly Action unfollow;
        // These arrays are replaced and never changed, so a handler may add to them and remove from them.
        private Action[] subscribers = Array.Empty<Action>();
        private Predictor[] predictors = Array.Empty<Predictor>();
        private StateChannel? channel;
        private RenderClock clock = new RenderClock();
        private Past? past;
        private Screen? screen;
        private bool isDisposed;

        internal World(IWorldHost host)
        {
            this.host = host;
            listeners = new Listeners(tree, host.Failed);
            shownListeners = new ShownListeners(host.Failed);
            host.Receiver.Watch(OnFrame);
            unfollow = host.Follow(this);
            Read();
        }

        /// <summary>Is raised after each frame that has changed something, and after the handlers of <c>On</c>.</summary>
        public event Action Changed
        {
            add => subscribers = subscribers.Append(value).ToArray();
            remove
            {
                var last = Array.LastIndexOf(subscribers, value);
                subscribers = subscribers.Where((_, at) => at != last).ToArray();
            }
        }

        /// <summary>The state that the seat sees, as of the newest frame.</summary>
        public Row Root => tree.Root;

        /// <summary>The match time of the newest frame, in milliseconds.</summary>
        public double Time { get; private set; }

        /// <summary>The match time of the state that <c>At</c> last returned.</summary>
        public double? ShownTime { get; private set; }

        /// <summary>Counts the frames that have changed something.</summary>
        public long Version { get; private set; }

        /// <summary>The schema that the server sent.</summary>
        public Json Schema => mirror.Layout?.Json ?? Json.Absent;

        /// <summary>The number of frames since the last join, resume or change of the schema.</summary>
        public long Frames => channel?.Copy.Frames ?? 0;

        /// <summary>The total size in bytes of the frames since the last join, resume or schema change.</summary>
        public long Bytes => channel?.Bytes ?? 0;

        /// <summary>The number of the last input whose effect the state includes.</summary>
        internal long LastInput { get; private set; }

        internal double Now => host.Now;

        private double TickMs => host.TickHz > 0 ? 1000 / host.TickHz : DefaultTickMs;

        /// <summary>
        /// Sends an input in a compact frame, together with the match time that <c>At</c> last rendered. It is applied once, and
        /// in order with the inputs of <c>Match.SendAsync</c>. A refusal is reported through the client's <c>Error</c> event.
        /// </summary>
        public void Send(Json input) => Submit(input, null);

        /// <summary>
        /// Returns the state to render now: slightly delayed, with smooth fields interpolated and predicted rows at their
        /// predicted values. Its rows are separate objects from those of <see cref="Root"/>, and the next call changes them in place.
        /// </summary>
        public Row At() => At(Now);

        /// <summary>Returns the state to draw at this time of the client's clock.</summary>
        public Row At(double now)
        {
            CheckTime(now);
            past ??= new Past(mirror.All());
            // A handler gets the drawing that it is being told of.
            if (shownListeners.IsTelling) return past.Root;
            screen ??= new Screen(past);
            ShownTime = Math.Max(0, clock.Read(now));
            screen.Begin(now);
            past.Show(ShownTime.Value, TickMs);
            foreach (var predictor in predictors) predictor.Draw(screen, now);
            screen.End();
            shownListeners.Tell(past.Root);
            return past.Root;
        }

        /// <summary>The factor by which to scale the rate of predicted inputs. 1 is the normal rate.</summary>
        internal double Pace => host.Receiver.PaceOf(host.Id);

        /// <summary>Stops following the match; the state stays as it is. It happens by itself when the match is over or left.</summary>
        public void Dispose()
        {
            isDisposed = true;
            host.Receiver.Unwatch(OnFrame);
            unfollow();
            listeners.Clear();
            subscribers = Array.Empty<Action>();
            foreach (var predictor in predictors) predictor.Stop();
            GC.SuppressFinalize(this);
        }

        internal static void CheckTime(double now)
        {
            if (!double.IsFinite(now)) throw new ArgumentOutOfRangeException(nameof(now), "the time is a number of milliseconds of the client's clock");
        }

        internal void OnReset()
        {
            foreach (var predictor in predictors) predictor.Reset();
        }

        internal void OnReseated()
        {
            foreach (var predictor in predictors)
            {
                predictor.Clear();
                predictor.Reconcile();
            }
            listeners.Reseat(mirror.All());
        }

        internal void OnMoved()
        {
            ShownTime = null;
            foreach (var predictor in predictors) predictor.Clear();
            if (host.IsSynced)
            {
                Read();
                return;
            }
            // No view will come that removes the rows of the match before.
            var changes = mirror.Clear();
            past?.Add(Time, changes, TickMs);
            listeners.Apply(changes);
            Tell(changes);
        }

        /// <summary>Sends an input, unless the match is over. <paramref name="settled"/> is called with whether it was applied.</summary>
        internal SeatInput? Submit(Json data, Action<bool>? settled)
        {
            if (host.IsOver) return null;
            var input = host.Receiver.Input(host.Id, Machine.Frames.CopyPayload(data, passesNaN: true), ShownTime);
            host.Submit(input, refusal => Settle(refusal, settled));
            return input;
        }

        internal void Forget(Predictor predictor) => predictors = predictors.Where(other => other != predictor).ToArray();

        private void Settle(RookeryException? refusal, Action<bool>? settled)
        {
            // The application hears of the others through the events of its match and its link.
            if (refusal is { Code: not ("match.closed" or "match.not_joined" or "connection_lost" or "offline") }) host.Receiver.Warn(refusal.Why);
            settled?.Invoke(refusal is null);
        }

        private void OnFrame(string match)
        {
            if (match == host.Id) Read();
        }

        /// <summary>Applies any newly decoded frames of the match to this world.</summary>
        private void Read()
        {
            if (isDisposed || host.IsOver || !(host.Receiver.ChannelOf(host.Id) is { } next) || !mirror.IsBehind(next.Copy)) return;
            var time = next.Copy.Time;
            var isAnother = channel != null && next.Match != channel.Match;
            var changes = mirror.Read(next.Copy, isAnother);
            listeners.Apply(changes);
            past?.Add(time, changes, TickMs);
            // Another match has another clock, and so has one that went back to a save.
            if (isAnother || time < Time)
            {
                past?.Reach(double.PositiveInfinity);
                (clock, ShownTime) = (new RenderClock(), null);
            }
            clock.Hear(Now, time, TickMs);
            (channel, Time, LastInput) = (next, time, next.Copy.N);
            foreach (var predictor in predictors)
            {
                try
                {
                    predictor.Reconcile();
                }
                catch (Exception error)
                {
                    host.Failed(error);
                }
            }
            Tell(changes);
        }

        private void Tell(List<Change> changes)
        {
            if (changes.Count == 0) return;
            Version++;
            listeners.CallHandlers();
            var due = subscribers;
            foreach (var subscriber in due)
            {
                try
                {
                    if (due == subscribers || Array.IndexOf(subscribers, subscriber) >= 0) subscriber();
                }
                catch (Exception error)
                {
                    host.Failed(error);
                }
            }
        }
    }
}
