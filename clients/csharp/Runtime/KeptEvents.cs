// Raises a match's events, and keeps those that come while `SyncAsync` waits, for the handlers that are attached after it.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery
{
    internal sealed class KeptEvents
    {
        // The Rust client queues as many.
        public const int EventsMax = 4096;

        private readonly Loop loop;
        // Calling an entry notes the handlers that there are. Calling its result raises the event for those that were added since.
        private readonly Queue<Func<Action>> kept = new Queue<Func<Action>>();
        private int keepers;

        public KeptEvents(Loop loop) => this.loop = loop;

        /// <summary>Whether the event buffer overflowed during the last wait, so that its oldest events were dropped.</summary>
        public bool HasOverflowed { get; private set; }

        /// <summary>Begins a wait, and returns whether it is the only one.</summary>
        public bool Begin()
        {
            if (keepers++ == 0) HasOverflowed = false;
            return keepers == 1;
        }

        /// <summary>
        /// Ends a wait. If it was the last, returns actions that replay the buffered events to the handlers attached from now on.
        /// </summary>
        public List<Action> End()
        {
            var late = new List<Action>();
            if (--keepers > 0) return late;
            while (kept.Count > 0) late.Add(kept.Dequeue()());
            return late;
        }

        /// <summary>
        /// Raises an event, and also buffers it if a wait is in progress. <paramref name="handlers"/> returns the event's current handlers.
        /// </summary>
        public void Raise<T>(Func<T?> handlers, Action<T> call) where T : Delegate
        {
            if (keepers > 0) Keep(handlers, call);
            CallAll(ListOf(handlers()), call);
        }

        private static Delegate[] ListOf(Delegate? handlers) => handlers?.GetInvocationList() ?? Array.Empty<Delegate>();

        private void Keep<T>(Func<T?> handlers, Action<T> call) where T : Delegate
        {
            kept.Enqueue(() =>
            {
                var early = ListOf(handlers());
                return () =>
                {
                    var all = ListOf(handlers());
                    // A handler that has taken the place of an early one must not hear the event a second time.
                    if (!early.Except(all).Any()) CallAll(all.Except(early), call);
                };
            });
            if (kept.Count <= EventsMax) return;
            kept.Dequeue();
            HasOverflowed = true;
        }

        private void CallAll<T>(IEnumerable<Delegate> handlers, Action<T> call) where T : Delegate
        {
            foreach (var handler in handlers) loop.Guard(() => call((T)handler));
        }
    }
}
