// A match as the application sees it.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Rookery.Machine;
using Rookery.State;

namespace Rookery
{
    /// <summary>
    /// The player's seat in a match. It stays the same object when the connection, the node or the match itself changes. Its events begin with
    /// the <see cref="RookeryClient.Poll"/> after the one that completed the join, so handlers that are attached in between miss nothing.
    /// </summary>
    public sealed class Match
    {
        private readonly Driver driver;
        private readonly int key;
        private readonly List<Match> listeners;
        private readonly Action forget;
        private readonly KeptEvents events;
        // The calls of handlers that are held back, in the order of their events.
        private readonly List<Action> held = new List<Action>();
        private int holds;
        private Action<MatchData>? dataHandlers;
        // The messages that wait for the first handler of `Data`. It is null once there has been one, or too many have come.
        private List<MatchData>? unheard = new List<MatchData>();
        // How many of them came before `Keep` was called, and whether the events that it has kept are about to be repeated.
        private int unkept;
        private bool isRepeating;
        private List<Pending<bool>>? leaving;
        private bool hasLeft;
        // The seat and the players before the join that was answered last, until the next event.
        private (int Seat, IReadOnlyDictionary<int, PlayerInfo> Players)? beforeJoin;

        /// <summary>
        /// Creates the application's handle for a seat. <paramref name="listeners"/> are all the handles that receive the seat's
        /// events; <paramref name="forget"/> is called when the last one has left.
        /// </summary>
        internal Match(Driver driver, int key, Json joined, List<Match> listeners, Action forget)
        {
            (this.driver, this.key, this.listeners, this.forget) = (driver, key, listeners, forget);
            events = new KeptEvents(Loop);
            Values = new MatchValues(events);
            Sit(joined);
            Rejoined = joined["rejoined"].AsBool();
            listeners.Add(this);
            Hold();
        }

        /// <summary>A message from the match logic. Each arrives once and in order. The first handlers also get those that have come before them.</summary>
        public event Action<MatchData>? Data
        {
            add
            {
                dataHandlers += value;
                var early = unheard?.Take(isRepeating ? unkept : int.MaxValue).ToList();
                unheard = null;
                if (early is null || early.Count == 0) return;
                held.Insert(0, () => early.ForEach(said =>
                {
                    if (leaving is null) events.Raise(() => dataHandlers, handler => handler(said));
                }));
                Hold();
            }
            remove => dataHandlers -= value;
        }

        /// <summary>
        /// Raised when players join, leave, disconnect or reconnect. <see cref="Players"/> is already updated. Before a <see
        /// cref="Reset"/>, a single change sums up the joins and leaves that were missed.
        /// </summary>
        public event Action<PlayersChange>? PlayersChanged;

        /// <summary>
        /// Raised when the match pauses, with the reason (such as <c>parked</c> while the server restarts), and with <c>null</c>
        /// when it resumes.
        /// </summary>
        public event Action<string?>? Waiting;

        /// <summary>Missed outputs are no longer available: discard all local state of the match. Its values and a full view follow.</summary>
        public event Action? Reset;

        /// <summary>
        /// Raised when the player gets a new <see cref="Seat"/>: they were away for longer than the grace period, so the match
        /// logic's <c>join</c> ran again. It follows a <see cref="Reset"/>. The argument is the previous seat.
        /// </summary>
        public event Action<int>? Reseated;

        /// <summary>The player was transferred to another match, which this object now represents.</summary>
        public event Action? Moved;

        /// <summary>
        /// The match is over for this client: <c>ended</c>, <c>failed</c>, <c>lost</c>, <c>kicked</c>, <c>replaced</c>, <c>refused</c> or
        /// <c>left</c>. With <c>ended</c> comes its result.
        /// </summary>
        public event Action<string, Json>? Over;

        /// <summary>This object's own <see cref="LeaveAsync"/> or <see cref="DetachAsync"/> has succeeded.</summary>
        public event Action? Left;

        /// <summary>The match's id.</summary>
        public string Id { get; private set; } = "";

        /// <summary>The name of the match's module.</summary>
        public string Module { get; private set; } = "";

        /// <summary>This player's seat.</summary>
        public int Seat { get; private set; }

        /// <summary>The match's tick rate, in ticks per second.</summary>
        public double TickHz { get; private set; }

        /// <summary>Whether payloads are bytes and not JSON values.</summary>
        public bool IsBinary { get; private set; }

        /// <summary>Whether the module has synced state, which <c>SyncAsync</c> reads.</summary>
        public bool IsSynced { get; private set; }

        /// <summary>Whether the match is over for this object, or is being left.</summary>
        public bool IsOver { get; private set; }

        /// <summary>Whether the player had this seat before the join. The match logic's <c>join</c> then did not run.</summary>
        public bool Rejoined { get; }

        /// <summary>The players in the match, by seat. Every change makes a new dictionary.</summary>
        public IReadOnlyDictionary<int, PlayerInfo> Players { get; private set; } = new Dictionary<int, PlayerInfo>();

        /// <summary>The keyed values that the match publishes, with the newest value of each key.</summary>
        public MatchValues Values { get; }

        internal Loop Loop => driver.Loop;

        internal double Now => Loop.Now;

        internal Receiver Receiver => driver.Receiver;

        /// <summary>
        /// Sends an input, and completes when the match has applied it. Inputs are applied once and in order, across reconnects. Cancelling
        /// stops only the waiting.
        /// </summary>
        /// <exception cref="ArgumentException">The data cannot be written as JSON.</exception>
        public Task SendAsync(Json data, CancellationToken cancellation = default) => Submit(new SeatInput { Data = Checked(data) }, cancellation);

        /// <summary>
        /// Sends an input that supersedes earlier ones of the same name, such as a steering direction. It does not overtake other inputs, and
        /// does not wait for them. While disconnected, only the newest is kept. It may be applied twice.
        /// </summary>
        /// <exception cref="ArgumentException">The data cannot be written as JSON.</exception>
        public void Latest(string name, Json data)
        {
            if (!IsOver) driver.Feed(new Input.Latest(key, name ?? throw new ArgumentNullException(nameof(name)), Checked(data)));
        }

        /// <summary>
        /// Leaves the match. If it was joined more than once, the player keeps the seat until each of those objects has left. Cancelling stops
        /// only the waiting.
        /// </summary>
        public Task LeaveAsync(CancellationToken cancellation = default) => Exit(detach: false, cancellation);

        /// <summary>
        /// Stops following the match and keeps the seat, which counts as away until a join takes it again. This object is then over, as after
        /// <see cref="LeaveAsync"/>. If the match was joined more than once, the last of those objects to leave or detach decides about the seat.
        /// </summary>
        public Task DetachAsync(CancellationToken cancellation = default) => Exit(detach: true, cancellation);

        internal static Json CopyPayload(Json? data) => Frames.CopyPayload(data);

        /// <summary>Sends an input without copying its data, which the caller has already copied.</summary>
        internal Task Submit(SeatInput input, CancellationToken cancellation = default) =>
            Loop.Start<bool>(cancellation, pending => driver.Ask(call => Send(call, input), _ => true, pending));

        internal void Submit(SeatInput input, Action<RookeryException?> settled) => driver.Ask(call => Send(call, input), _ => settled(null), settled);

        private Json Checked(Json data)
        {
            var copy = CopyPayload(data);
            driver.Receiver.CheckInput(Id, copy);
            return copy;
        }

        internal void Hear(MatchEvent heard)
        {
            if (holds == 0) Tell(heard);
            else held.Add(() => Tell(heard));
        }

        /// <summary>
        /// Starts buffering events, to replay them to handlers that are attached after a task completes and before the next Poll.
        /// Delivery is not delayed, so <see cref="Players"/> and <see cref="Values"/> stay current. Call the returned action once, when the
        /// task has completed.
        /// </summary>
        internal Action Keep()
        {
            if (events.Begin()) unkept = unheard?.Count ?? 0;
            return () =>
            {
                var late = events.End();
                isRepeating |= late.Count > 0;
                held.Insert(0, () => late.ForEach(raise =>
                {
                    isRepeating = false;
                    if (leaving is null) raise();
                }));
                Hold();
                if (late.Count == 0 || !events.HasOverflowed) return;
                Receiver.Warn(new Reason("backlog_full", "too many events came before the first view: late handlers miss the oldest"));
            };
        }

        // No seat has the key 0, so the session refuses the input.
        private Input Send(long call, SeatInput input) => new Input.Send(IsOver ? 0 : key, call, input);

        private Task Exit(bool detach, CancellationToken cancellation) => Loop.Start<bool>(cancellation, pending =>
        {
            if (hasLeft) pending.Resolve(true);
            else if (leaving != null) leaving.Add(pending);
            else Leave(leaving = new List<Pending<bool>> { pending }, detach);
        });

        private void Leave(List<Pending<bool>> callers, bool detach)
        {
            IsOver = true;
            driver.Ask(call => new Input.Leave(key, call, detach), Done, Refused);

            void Done(Effect.Answer answer)
            {
                hasLeft = true;
                listeners.Remove(this);
                if (listeners.Count == 0) forget();
                Loop.Raise(Left);
                foreach (var caller in callers) caller.Resolve(true);
            }

            void Refused(RookeryException error)
            {
                (IsOver, leaving) = (false, null);
                foreach (var caller in callers) caller.Reject(error);
            }
        }

        // Holds events back until the Poll after the one that completes the tasks which have their outcome by now.
        private void Hold()
        {
            holds++;
            Loop.Post(() => Loop.Watch(() =>
            {
                Loop.Post(Release);
                return true;
            }));
        }

        private void Release()
        {
            if (--holds > 0) return;
            var due = held.ToArray();
            held.Clear();
            foreach (var tell in due) tell();
        }

        private void Tell(MatchEvent heard)
        {
            if (IsOver) return;
            var before = beforeJoin ?? (Seat, Players);
            beforeJoin = null;
            switch (heard)
            {
                case MatchEvent.Seated seated:
                    beforeJoin = (Seat, Players);
                    Sit(seated.Joined);
                    break;
                case MatchEvent.Data data:
                    var said = new MatchData(data.Payload, data.At, data.Seq);
                    unheard?.Add(said);
                    if (unheard?.Count > KeptEvents.EventsMax) unheard = null;
                    events.Raise(() => dataHandlers, handler => handler(said));
                    break;
                case MatchEvent.Value value:
                    Values.Set(value.Key, value.IsRemoved ? Json.Absent : value.Payload);
                    break;
                case MatchEvent.Players players:
                    Change(new PlayersChange(players.Change));
                    break;
                case MatchEvent.Waiting waiting:
                    events.Raise(() => Waiting, handler => handler(waiting.Why));
                    break;
                case MatchEvent.Reset reset:
                    DropUnheard();
                    if (reset.Roster.HasValue) Players = BySeat(PlayerInfo.ListOf(reset.Roster));
                    TellReset(before.Seat, before.Players);
                    break;
                case MatchEvent.Moved moved:
                    DropUnheard();
                    Sit(moved.Joined);
                    Values.Clear();
                    events.Raise(() => Moved, handler => handler());
                    break;
                case MatchEvent.Over over:
                    IsOver = true;
                    var result = over.Why == "refused" ? over.Result.With("message", Reason.Of(over.Result).Text) : over.Result;
                    events.Raise(() => Over, handler => handler(over.Why, result));
                    break;
            }
        }

        private void DropUnheard()
        {
            unheard?.Clear();
            unkept = 0;
        }

        private void TellReset(int previousSeat, IReadOnlyDictionary<int, PlayerInfo> previousPlayers)
        {
            var missed = new PlayersChange(previousPlayers, Players, previousSeat);
            if (missed.Joined.Count + missed.Left.Count > 0) events.Raise(() => PlayersChanged, handler => handler(missed));
            events.Raise(() => Reset, handler => handler());
            Values.Clear();
            if (previousSeat != Seat) events.Raise(() => Reseated, handler => handler(previousSeat));
        }

        private void Change(PlayersChange change)
        {
            var players = BySeat(Players.Values.Concat(change.Joined));
            foreach (var departure in change.Left) players.Remove(departure.Seat);
            Players = players;
            events.Raise(() => PlayersChanged, handler => handler(change));
        }

        private void Sit(Json joined)
        {
            (Id, Module, Seat) = (joined["match"].AsString(), joined["module"].AsString(), joined["seat"].AsInt());
            (TickHz, IsBinary, IsSynced) = (joined["tick_hz"].AsDouble(), joined["codec"].AsString() == "binary", joined["synced"].AsBool());
            Players = BySeat(PlayerInfo.ListOf(joined["players"]));
        }

        private static Dictionary<int, PlayerInfo> BySeat(IEnumerable<PlayerInfo> players)
        {
            var seated = new Dictionary<int, PlayerInfo>();
            foreach (var player in players) seated[player.Seat] = player;
            return seated;
        }
    }
}
