// What a seat asks of its session.

#nullable enable

using System;

namespace Rookery.Machine
{
    internal interface ISeatHost
    {
        double Now { get; }

        /// <summary>Sends a request on the open connection. The answer is heard, unless the connection ends first.</summary>
        void Ask(Json message, Action<Json> hear);

        /// <summary>Sends a compact input on the open connection. Nothing answers it.</summary>
        void Write(byte[] frame);

        /// <summary>What the application asked by this call is done, or refused.</summary>
        void Settle(long call, Reason? refusal = null);

        void Tell(Seat seat, MatchEvent happened);

        /// <summary>Tells the application something that belongs to no call.</summary>
        void Report(Json message);

        /// <summary>The session has nothing to do with the match any more.</summary>
        void Forget(Seat seat);

        /// <summary>Where the player went is not decided: the session is to be opened again in a moment.</summary>
        void OpenAgain();
    }
}
