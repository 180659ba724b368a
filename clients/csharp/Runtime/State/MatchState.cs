// The way from a match to its synced state.

#nullable enable

using System;
using System.Threading;
using System.Threading.Tasks;
using Rookery.Machine;

namespace Rookery.State
{
    /// <summary>
    /// Extension methods for reading a match's synced state. Handlers that are attached to the match right after <c>SyncAsync</c>
    /// also get the events that arrived while it was waiting.
    /// </summary>
    public static class MatchState
    {
        /// <summary>Returns a live copy of the match's synced state, once the first view has arrived.</summary>
        /// <exception cref="RookeryException"><c>not_synced</c>: the module has no synced state. <c>match.closed</c>: the match is over.</exception>
        public static Task<World> SyncAsync(this Match match, CancellationToken cancellation = default) =>
            Sync(match, host => new World(host), cancellation);

        /// <summary>Returns a live copy of the match's synced state with generated types, once the first view has arrived.</summary>
        /// <exception cref="RookeryException"><c>not_synced</c>: the module has no synced state. <c>match.closed</c>: the match is over.</exception>
        public static Task<World<TState>> SyncAsync<TState>(this Match match, Schema<TState> schema, CancellationToken cancellation = default)
        {
            if (schema is null) throw new ArgumentNullException(nameof(schema));
            return Sync(match, host => new World<TState>(host, schema), cancellation);
        }

        private static Task<TWorld> Sync<TWorld>(Match match, Func<IWorldHost, TWorld> make, CancellationToken cancellation) where TWorld : World
        {
            if (match is null) throw new ArgumentNullException(nameof(match));
            return match.Loop.Start<TWorld>(cancellation, pending =>
            {
                var world = make(new Host(match));
                var stopKeeping = match.Keep();
                pending.Cancelled += world.Dispose;
                pending.Cancelled += stopKeeping;
                if (HasEnded()) return;
                world.Changed += OnView;
                match.Loop.Watch(HasEnded);

                void OnView()
                {
                    world.Changed -= OnView;
                    HasEnded();
                }

                bool HasEnded()
                {
                    if (pending.IsDone) return true;
                    if (Refusal(match, world) is { } refusal)
                    {
                        world.Dispose();
                        pending.Reject(refusal);
                    }
                    else if (world.Version > 0) pending.Resolve(world);
                    if (pending.IsDone) stopKeeping();
                    return pending.IsDone;
                }
            });
        }

        private static RookeryException? Refusal(Match match, World world)
        {
            if (match.Loop.IsClosed) return RookeryException.Disposed();
            if (match.IsOver) return new RookeryException("match.closed", "the match is over");
            if (world.Version > 0 || match.IsSynced || match.Receiver.Has(match.Id)) return null;
            return new RookeryException("not_synced", $"the module {match.Module} has no synced state");
        }

        private sealed class Host : IWorldHost
        {
            private readonly Match match;

            public Host(Match match) => this.match = match;

            public Receiver Receiver => match.Receiver;
            public string Id => match.Id;
            public int Seat => match.Seat;
            public double TickHz => match.TickHz;
            public bool IsOver => match.IsOver;
            public bool IsSynced => match.IsSynced;
            public double Now => match.Now;

            public void Submit(SeatInput input, Action<RookeryException?> settled) => match.Submit(input, settled);

            public void Failed(Exception error) => match.Loop.Failed(error);

            public Action Follow(World world)
            {
                void Over(string why, Json result) => world.Dispose();
                void Reseated(int previousSeat) => world.OnReseated();
                match.Moved += world.OnMoved;
                match.Reset += world.OnReset;
                match.Reseated += Reseated;
                match.Over += Over;
                match.Left += world.Dispose;
                return () =>
                {
                    match.Moved -= world.OnMoved;
                    match.Reset -= world.OnReset;
                    match.Reseated -= Reseated;
                    match.Over -= Over;
                    match.Left -= world.Dispose;
                };
            }
        }
    }
}
