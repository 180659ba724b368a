// What the session is told: by the application, by the sockets and by the clock.

#nullable enable

using System;

namespace Rookery.Machine
{
    /// <summary>An input of the session's state machine: an event from the application, a socket or the clock.</summary>
    internal abstract class Input
    {
        public sealed class Start : Input { }

        public sealed class Stop : Input { }

        /// <summary>A hint to check the connection: the network has changed, or the application has returned to the foreground.</summary>
        public sealed class Hint : Input { }

        public sealed class Wake : Input { }

        /// <summary>Enables synced state: the application reads it from now on.</summary>
        public sealed class State : Input { }

        /// <summary>Supplies a renewed access token, or <c>null</c> if no node could be reached to renew it.</summary>
        public sealed class Token : Input
        {
            public Token(string? value) => Value = value;

            public string? Value { get; }
        }

        /// <summary>Stops the session with a fatal error: the account is no longer valid, or a frame is permanently unreadable.</summary>
        public sealed class SignedOut : Input
        {
            public SignedOut(Reason refusal) => Refusal = refusal;

            public Reason Refusal { get; }
        }

        public sealed class Connected : Input
        {
            public Connected(int socket) => Socket = socket;

            public int Socket { get; }
        }

        /// <summary>A probe socket has opened, so the node at this URL is reachable.</summary>
        public sealed class Reached : Input
        {
            public Reached(string url) => Url = url;

            public string Url { get; }
        }

        public sealed class Heard : Input
        {
            public Heard(int socket, Json message) => (Socket, Message) = (socket, message);

            public int Socket { get; }
            public Json Message { get; }
        }

        /// <summary>The driver did not send the request with this id, because its frame is above the limit.</summary>
        public sealed class TooLarge : Input
        {
            public TooLarge(long id) => Id = id;

            public long Id { get; }
        }

        /// <summary>A frame could not be read, or an effect could not be performed.</summary>
        public sealed class Fault : Input
        {
            public Fault(Exception error) => Error = error;

            public Exception Error { get; }
        }

        public sealed class Closed : Input
        {
            public Closed(int socket, int code, string reason) => (Socket, Code, Reason) = (socket, code, reason);

            public int Socket { get; }
            public int Code { get; }
            public string Reason { get; }
        }

        public sealed class Request : Input
        {
            public Request(long call, Json message) => (Call, Message) = (call, message);

            public long Call { get; }
            public Json Message { get; }
        }

        public sealed class Cancel : Input
        {
            public Cancel(long call) => Call = call;

            public long Call { get; }
        }

        public sealed class Send : Input
        {
            public Send(int seat, long call, SeatInput input) => (Seat, Call, Input) = (seat, call, input);

            public int Seat { get; }
            public long Call { get; }
            public SeatInput Input { get; }
        }

        public sealed class Latest : Input
        {
            public Latest(int seat, string name, Json data) => (Seat, Name, Data) = (seat, name, data);

            public int Seat { get; }
            public string Name { get; }
            public Json Data { get; }
        }

        public sealed class Leave : Input
        {
            public Leave(int seat, long call, bool detach) => (Seat, Call, Detach) = (seat, call, detach);

            public int Seat { get; }
            public long Call { get; }

            /// <summary>Whether the player only stops following the match, and keeps the seat.</summary>
            public bool Detach { get; }
        }
    }
}
