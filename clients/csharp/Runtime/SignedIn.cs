// One sign-in with its session.

#nullable enable

using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    internal sealed class SignedIn
    {
        public SignedIn(Identity identity, Func<CancellationToken, Task<string>>? tokenSource, Func<SignedIn, Driver> makeDriver)
        {
            (Opener, Identity, TokenSource) = (identity, identity, tokenSource);
            Driver = makeDriver(this);
        }

        public Driver Driver { get; }

        /// <summary>The tokens with which the session was opened last, or is to be opened first.</summary>
        public Identity Opener { get; set; }

        /// <summary>The newest tokens.</summary>
        public Identity Identity { get; set; }

        public Func<CancellationToken, Task<string>>? TokenSource { get; }

        /// <summary>The current state of the connection. Its change event may not be raised until the next Poll.</summary>
        public LinkState Link { get; set; }

        /// <summary>Whether a new guest may be created if the current guest's account is gone. False once the session opens.</summary>
        public bool MayReplace { get; set; } = true;

        /// <summary>The application's <c>Match</c> objects, by the key of their seat.</summary>
        public Dictionary<int, List<Match>> Matches { get; } = new Dictionary<int, List<Match>>();
    }
}
