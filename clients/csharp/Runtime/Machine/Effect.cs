// What the session wants done. The driver performs the effects of a step in their order.

#nullable enable

namespace Rookery.Machine
{
    internal enum LinkState
    {
        Online,
        Retrying,
        /// <summary>The session is disconnected, and does not reconnect automatically.</summary>
        Offline,
    }

    /// <summary>
    /// An output of the session's state machine: an action for the driver to perform, or an event for the application.
    /// </summary>
    internal abstract class Effect
    {
        public sealed class Connect : Effect
        {
            public Connect(int socket, string url) => (Socket, Url) = (socket, url);

            public int Socket { get; }
            public string Url { get; }
        }

        /// <summary>Opens a second socket beside the current one. <see cref="Close"/> and <see cref="Say"/> may refer to it.</summary>
        public sealed class Branch : Effect
        {
            public Branch(int socket, string url) => (Socket, Url) = (socket, url);

            public int Socket { get; }
            public string Url { get; }
        }

        /// <summary>Makes the second socket (opened by <c>Branch</c>) the current one, and closes the previous one.</summary>
        public sealed class Switch : Effect
        {
            public Switch(int socket) => Socket = socket;

            public int Socket { get; }
        }

        public sealed class Say : Effect
        {
            public Say(int socket, Json message) => (Socket, Message) = (socket, message);

            public int Socket { get; }
            public Json Message { get; }
        }

        public sealed class Write : Effect
        {
            public Write(byte[] frame) => Frame = frame;

            public byte[] Frame { get; }
        }

        public sealed class Close : Effect
        {
            public Close(int socket) => Socket = socket;

            public int Socket { get; }
        }

        public sealed class Renew : Effect { }

        /// <summary>
        /// Completes an application call successfully. The message is null for an input or a leave, and the seat is set only for a join.
        /// </summary>
        public sealed class Answer : Effect
        {
            public Answer(long call, Json message, int? seat = null) => (Call, Message, Seat) = (call, message, seat);

            public long Call { get; }
            public Json Message { get; }
            public int? Seat { get; }
        }

        public sealed class Refuse : Effect
        {
            public Refuse(long call, Reason refusal) => (Call, Refusal) = (call, refusal);

            public long Call { get; }
            public Reason Refusal { get; }
        }

        public sealed class Link : Effect
        {
            public Link(LinkState state, Reason? why = null) => (State, Why) = (state, why);

            public LinkState State { get; }
            public Reason? Why { get; }
        }

        public sealed class Match : Effect
        {
            public Match(int seat, MatchEvent @event) => (Seat, Event) = (seat, @event);

            public int Seat { get; }
            public MatchEvent Event { get; }
        }

        public sealed class Push : Effect
        {
            public Push(Json message) => Message = message;

            public Json Message { get; }
        }
    }
}
