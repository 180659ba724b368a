// What a task of this client fails with.

#nullable enable

using System;
using Rookery.Machine;

namespace Rookery
{
    /// <summary>The error of a failed request. If the game's logic refused the request, the message is the game's own text.</summary>
    public class RookeryException : Exception
    {
        /// <summary>Creates an exception, for example to throw from a callback that supplies external tokens.</summary>
        public RookeryException(string code, string message, Json? details = null) : this(new Reason(code, message, details)) { }

        internal RookeryException(Reason why, Exception? cause = null) : base(why.Text, cause) => Why = why;

        /// <summary>
        /// The server's code, or one of the client's own: <c>connection_lost</c>, <c>timeout</c>, <c>offline</c>, <c>backlog_full</c>,
        /// <c>aborted</c>, <c>queue.expired</c>, <c>network</c>, <c>account_replaced</c>, <c>not_synced</c>, <c>input_misfit</c> and <c>handler_failed</c>.
        /// </summary>
        public string Code => Why.Code;

        /// <summary>Details for programs. The fields depend on the code.</summary>
        public Json Details => Why.Details;

        /// <summary>Whether the cause is temporary: the same call may succeed later, after <see cref="RetryMs"/> if that is set.</summary>
        public bool Retry => Why.IsTemporary;

        /// <summary>How many milliseconds to wait before a retry, if the server has said so.</summary>
        public double? RetryMs => Details["retry_ms"].HasValue ? Why.RetryMs(0) : (double?)null;

        internal Reason Why { get; }

        internal static RookeryException Of(Reason why) => why.Code switch
        {
            "function.refused" => new CallRefusedException(why),
            "connection_lost" or "timeout" => new UnknownOutcomeException(why),
            _ => new RookeryException(why),
        };

        internal static RookeryException Of(Json error) => Of(Reason.Of(error));

        internal static RookeryException Overtaken() => new RookeryException("aborted", "a later call replaced this one");

        internal static RookeryException Disposed() => new RookeryException("offline", "the client is disposed");

        internal static RookeryException NotSignedIn() => new RookeryException("offline", "sign in first");
    }

    /// <summary>No answer arrived, so the request may or may not have been applied.</summary>
    public sealed class UnknownOutcomeException : RookeryException
    {
        internal UnknownOutcomeException(Reason why) : base(why) { }
    }

    /// <summary>A function refused the call, and nothing was written.</summary>
    public sealed class CallRefusedException : RookeryException
    {
        internal CallRefusedException(Reason why) : base(why) { }

        /// <summary>The explanation that the function gave.</summary>
        public string Reason => Details["reason"].AsString();
    }
}
