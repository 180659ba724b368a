// A task that the application waits for. The first outcome counts, and is delivered inside `Poll()`.

#nullable enable

using System;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    internal sealed class Pending<T>
    {
        private readonly Loop loop;
        private readonly TaskCompletionSource<T> source = new TaskCompletionSource<T>();

        public Pending(Loop loop) => this.loop = loop;

        /// <summary>Raised when the caller cancels the task, so that the work in progress can be abandoned.</summary>
        public event Action? Cancelled;

        public Task<T> Task => source.Task;

        public bool IsDone { get; private set; }

        public void Resolve(T result) => End(() => source.SetResult(result));

        public void Reject(Exception error) => End(() => source.SetException(error));

        /// <summary>
        /// Cancels the task if the token requests it, and returns whether the task has ended. The token is polled, because a
        /// registered callback could run on any thread.
        /// </summary>
        public bool HasEnded(CancellationToken cancellation)
        {
            if (IsDone || !cancellation.IsCancellationRequested) return IsDone;
            End(() => source.TrySetCanceled(cancellation));
            Cancelled?.Invoke();
            return true;
        }

        private void End(Action complete)
        {
            if (!IsDone) loop.Post(complete);
            IsDone = true;
        }
    }
}
