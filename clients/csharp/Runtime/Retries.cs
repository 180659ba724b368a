// Repeats an account call that the node has refused for now. Only a refusal that names a time is repeated, never a call without an answer.

#nullable enable

using System;

namespace Rookery
{
    internal static class Retries
    {
        private const double PatienceMs = 60_000;
        // Players who were refused together do not come back together.
        private const double JitterMs = 1000;

        /// <summary>
        /// Runs <paramref name="call"/>, which reports failure to the callback that it is given, and retries it after the delay
        /// that the server asks for. It fails immediately if the retry would come more than 60 s after the start.
        /// </summary>
        public static void Run(Loop loop, Func<bool> isWanted, Action<RookeryException> failed, Action<Action<RookeryException>> call)
        {
            var lastAt = loop.Now + PatienceMs;
            call(Refused);

            void Refused(RookeryException error)
            {
                var dueAt = loop.Now + error.RetryMs + new Random(Guid.NewGuid().GetHashCode()).NextDouble() * JitterMs;
                // A repetition would use up the next guess at a password.
                var isGuess = error.Details["reason"].AsStringOrNull() == "guesses";
                if (error.Retry && !isGuess && dueAt < lastAt && !loop.IsClosed) loop.Watch(HasWaited);
                else failed(error);

                bool HasWaited()
                {
                    if (loop.IsClosed) failed(RookeryException.Disposed());
                    else if (!isWanted()) failed(RookeryException.Overtaken());
                    else if (loop.Now < dueAt) return false;
                    // The game has not polled for a long time.
                    else if (loop.Now > lastAt) failed(error);
                    else call(Refused);
                    return true;
                }
            }
        }
    }
}
