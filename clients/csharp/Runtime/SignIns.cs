// Sign-ins that overlap. The last call wins, calls that ask for the same share one attempt, and every call ends.

#nullable enable

using System;
using System.Collections.Generic;

namespace Rookery
{
    internal sealed class SignIns
    {
        private readonly Queue<Action> waiting = new Queue<Action>();
        private Attempt? current;

        /// <summary>A generation counter that increases with each new sign-in attempt and each <see cref="Cancel"/>.</summary>
        public int Epoch { get; private set; }

        /// <summary>Starts <paramref name="signIn"/>, or shares the running attempt if its key is <paramref name="what"/>.</summary>
        public void Run<T>(object what, Pending<T> pending, Action<Attempt> signIn)
        {
            var before = current;
            var attempt = before != null && before.What.Equals(what) ? before : new Attempt(this, what);
            Action<object?, Exception?> caller = (result, error) =>
            {
                if (error is null) pending.Resolve((T)result!);
                else pending.Reject(error);
            };
            attempt.Callers.Add(caller);
            pending.Cancelled += () =>
            {
                if (attempt.Callers.Remove(caller) && attempt.Callers.Count == 0) attempt.Fail(RookeryException.Overtaken());
            };
            if (attempt == before) return;
            Epoch++;
            current = attempt;
            before?.Fail(RookeryException.Overtaken());
            signIn(attempt);
        }

        /// <summary>Fails the sign-in attempt in progress with this error.</summary>
        public void Cancel(Exception why)
        {
            Epoch++;
            current?.Fail(why);
        }

        /// <summary>Calls <paramref name="then"/> at once, or when no attempt is under way any more. Those that wait are called in order.</summary>
        public void After(Action then)
        {
            if (current is null) then();
            else waiting.Enqueue(then);
        }

        internal sealed class Attempt
        {
            private readonly SignIns owner;

            public Attempt(SignIns owner, object what) => (this.owner, What) = (owner, what);

            public object What { get; }

            public List<Action<object?, Exception?>> Callers { get; } = new List<Action<object?, Exception?>>();

            /// <summary>Whether this sign-in attempt is still the current one, and so may start a session.</summary>
            public bool IsWanted => owner.current == this;

            public void Succeed(object result) => End(result, null);

            public void Fail(Exception error) => End(null, error);

            private void End(object? result, Exception? error)
            {
                foreach (var caller in Callers) caller(result, error);
                Callers.Clear();
                if (!IsWanted) return;
                owner.current = null;
                while (owner.waiting.Count > 0) owner.waiting.Dequeue()();
            }
        }
    }
}
