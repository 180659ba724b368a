// Why something was not done: the server's codes, and the few that only a client can say.

#nullable enable

using System;

namespace Rookery.Machine
{
    internal sealed class Reason
    {
        public Reason(string code, string message, Json? details = null, bool? retry = null) =>
            (Code, Message, Details, Retry) = (code, message, details is { HasValue: true } ? details : new Json(), retry);

        public string Code { get; }
        public string Message { get; }
        public Json Details { get; }

        /// <summary>The server's word on a retry. The client's own codes have none.</summary>
        public bool? Retry { get; }

        /// <summary>Whether the same call may succeed later.</summary>
        public bool IsTemporary => Retry ?? Code is "rate_limited" or "not_ready" or "draining" or "unavailable" or "internal"
            or "queue.full" or "world.not_online" or "network" or "backlog_full" or "connection_lost" or "timeout";

        /// <summary>The human-readable error text. If the game's logic refused the request, this is the game's own reason.</summary>
        public string Text
        {
            get
            {
                var isOfGame = Details["gate"].HasValue || Code.EndsWith(".refused", StringComparison.Ordinal);
                if (isOfGame && Details["reason"].AsString() is { Length: > 0 } reason) return reason;
                return Message.Length > 0 ? Message : Code;
            }
        }

        /// <summary>Reads an <c>error</c> message.</summary>
        public static Reason Of(Json error) => new Reason(
            error["code"].AsString(),
            error["message"].AsString(),
            error["details"],
            error["retry"].HasValue ? error["retry"].AsBool() : (bool?)null);

        /// <summary>Returns the retry delay in milliseconds that the server asks for, or the fallback.</summary>
        public double RetryMs(double fallback) => Details["retry_ms"].AsDouble(fallback);

        /// <summary>Returns the reason as an <c>error</c> message.</summary>
        public Json ToMessage() => new Json
        {
            ["type"] = "error",
            ["code"] = Code,
            ["message"] = Message,
            ["details"] = Details,
            ["retry"] = Retry is bool retry ? retry : Json.Absent,
        };
    }
}
