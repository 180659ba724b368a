// Steps that follow a task. They run in the `Poll` that completes it, where `await` might send them to another thread or a later frame.

#nullable enable

using System;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    internal static class Chain
    {
        /// <summary>Calls <paramref name="next"/> when the task has ended: with its error, or with <c>null</c>.</summary>
        public static void Then(this Task task, Action<Exception?> next) =>
            task.ContinueWith(
                ended => next(ended.IsCanceled ? new OperationCanceledException() : ended.Exception?.InnerException),
                CancellationToken.None,
                TaskContinuationOptions.ExecuteSynchronously,
                TaskScheduler.Default);

        /// <summary>
        /// If the task fails with a <c>RookeryException</c>, continues with the task that <paramref name="recover"/> returns. If
        /// that is <c>null</c>, the original error is kept.
        /// </summary>
        public static Task<T> Catch<T>(this Task<T> task, Func<RookeryException, Task<T>?> recover) =>
            task.ContinueWith(
                ended => ended.Exception?.InnerException is RookeryException refusal ? recover(refusal) ?? ended : ended,
                CancellationToken.None,
                TaskContinuationOptions.ExecuteSynchronously,
                TaskScheduler.Default).Unwrap();

        /// <summary>Fire and forget: ignores the task's result, and keeps its error from being reported as unobserved.</summary>
        public static void Forget(this Task task) => task.Then(_ => { });

        /// <summary>Runs the action at the start of the next <c>Poll</c>, after control has returned to the application.</summary>
        public static void Later(this Loop loop, Action act) => loop.Watch(() =>
        {
            act();
            return true;
        });

        public static void Fail<T>(this TaskCompletionSource<T> source, Exception error)
        {
            if (error is OperationCanceledException cancelled) source.TrySetCanceled(cancelled.CancellationToken);
            else source.TrySetException(error);
        }
    }
}
