// What a seat asks of its session.

#nullable enable

using System;

namespace Rookery.Machine
{
    internal interface ISeatHost
    {
        double Now { get; }

        /// <summary>Sends a request on the open connection. <c>hear</c> gets the answer, unless the connection ends first.</summary>
        void Ask(Json message, Action<Json> hear);

        /// <summary>Sends a compact (binary) input frame on the open connection. It gets no response.</summary>
        void Write(byte[] frame);

        /// <summary>Completes an application call: successfully, or with the error <c>refusal</c>.</summary>
        void Settle(long call, Reason? refusal = null);

        void Tell(Seat seat, MatchEvent happened);

        /// <summary>Passes a message to the application as a push, unrelated to any call.</summary>
        void Report(Json message);

        /// <summary>Removes the seat from the session, which no longer follows its match.</summary>
        void Forget(Seat seat);

        /// <summary>Schedules the session to reopen shortly. Used while the player's transfer is still undecided.</summary>
        void OpenAgain();
    }
}
