// What waits for `Poll()`: events, the completions of tasks, and everything that has to be asked whether it has ended.

#nullable enable

using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    // The library uses callbacks and not `await`, whose continuations run wherever the caller's SynchronizationContext puts them.
    internal sealed class Loop
    {
        private readonly Func<double> clock;
        private readonly Action<Exception> failed;
        private readonly Queue<Action> posted = new Queue<Action>();
        private readonly List<Func<bool>> watches = new List<Func<bool>>();

        /// <summary>Creates the event loop. <paramref name="failed"/> receives handlers' exceptions, and must not throw.</summary>
        public Loop(Func<double> clock, Action<Exception> failed) => (this.clock, this.failed) = (clock, failed);

        public double Now => clock();

        /// <summary>Whether the client is disposed. Callbacks registered with <c>Watch</c> then run once more, and must finish.</summary>
        public bool IsClosed { get; set; }

        /// <summary>Runs the action inside Poll, after those that were posted before.</summary>
        public void Post(Action action) => posted.Enqueue(action);

        /// <summary>Calls <paramref name="hasEnded"/> at the start of each Poll, until it returns true.</summary>
        public void Watch(Func<bool> hasEnded) => watches.Add(hasEnded);

        /// <summary>Makes a task that completes inside Poll, and begins its work unless it is cancelled already.</summary>
        public Task<T> Start<T>(CancellationToken cancellation, Action<Pending<T>> begin)
        {
            if (cancellation.IsCancellationRequested) return Task.FromCanceled<T>(cancellation);
            if (IsClosed) return Task.FromException<T>(RookeryException.Disposed());
            var pending = new Pending<T>(this);
            begin(pending);
            if (cancellation.CanBeCanceled) Watch(() => pending.HasEnded(cancellation));
            return pending.Task;
        }

        public void RunWatches()
        {
            var (count, kept) = (watches.Count, 0);
            for (var at = 0; at < count; at++)
            {
                if (!HasEnded(watches[at])) watches[kept++] = watches[at];
            }
            watches.RemoveRange(kept, count - kept);
        }

        /// <summary>
        /// Runs the posted actions, including those that they post in turn. The number is limited, so that a caller that
        /// immediately retries a refused request cannot block Poll forever.
        /// </summary>
        public void RunPosted()
        {
            for (var left = posted.Count + 10_000; left > 0 && posted.Count > 0; left--) Guard(posted.Dequeue());
        }

        /// <summary>Runs the action, and reports what it throws.</summary>
        public void Guard(Action action)
        {
            try
            {
                action();
            }
            catch (Exception error)
            {
                failed(error);
            }
        }

        /// <summary>Reports what a handler has thrown.</summary>
        public void Failed(Exception error) => failed(error);

        /// <summary>Calls each handler immediately. If one throws, the others still run.</summary>
        public void Raise(Action? handlers) => Each(handlers, handler => handler());

        public void Raise<T>(Action<T>? handlers, T value) => Each(handlers, handler => handler(value));

        public void Raise<T1, T2>(Action<T1, T2>? handlers, T1 first, T2 second) => Each(handlers, handler => handler(first, second));

        private void Each<T>(T? handlers, Action<T> call) where T : Delegate
        {
            if (handlers is null) return;
            foreach (var handler in handlers.GetInvocationList()) Guard(() => call((T)handler));
        }

        private bool HasEnded(Func<bool> watch)
        {
            try
            {
                return watch();
            }
            catch (Exception error)
            {
                failed(error);
                return true;
            }
        }
    }
}
