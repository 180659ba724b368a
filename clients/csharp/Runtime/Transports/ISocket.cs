// WebSockets as the client uses them. They are polled and never call back, so that a platform without threads can have them.

#nullable enable

using System;

namespace Rookery
{
    /// <summary>Opens WebSockets.</summary>
    public interface ISocketFactory
    {
        /// <summary>Starts to connect to a <c>ws:</c> or <c>wss:</c> URL with one subprotocol, and returns at once.</summary>
        ISocket Connect(string url, string protocol);
    }

    /// <summary>
    /// One WebSocket. No method may block, and no message may be dropped: a socket that cannot continue must report that it is
    /// closed. Disposing it closes it, after flushing what was sent.
    /// </summary>
    public interface ISocket : IDisposable
    {
        /// <summary>Takes the oldest event, if there is one: first <c>Opened</c>, then whole messages, and <c>Closed</c> at any time as the last.</summary>
        bool TryReceive(out SocketEvent received);

        /// <summary>Sends a text message.</summary>
        void SendText(string text);

        /// <summary>Sends a binary message. The array is used again afterwards, so a socket that sends later has to copy it.</summary>
        void SendBinary(byte[] bytes);
    }

    /// <summary>The kinds of <see cref="SocketEvent"/>.</summary>
    public enum SocketEventKind
    {
        /// <summary>The socket is open.</summary>
        Opened,
        /// <summary>A text message has arrived.</summary>
        Text,
        /// <summary>A binary message has arrived.</summary>
        Binary,
        /// <summary>The socket is closed, or could not be opened.</summary>
        Closed,
    }

    /// <summary>Something that happened on an <see cref="ISocket"/>.</summary>
    public readonly struct SocketEvent
    {
        /// <summary>The close code of a connection that ended without one.</summary>
        public const int Abnormal = 1006;

        private readonly string? text;

        private SocketEvent(SocketEventKind kind, string? text = null, ReadOnlyMemory<byte> bytes = default, int code = 0) =>
            (Kind, this.text, Bytes, Code) = (kind, text, bytes, code);

        /// <summary>What happened.</summary>
        public SocketEventKind Kind { get; }

        /// <summary>The content of a text message, or the reason why the socket was closed.</summary>
        public string Text => text ?? "";

        /// <summary>A binary message. It is valid until the socket is asked for its next event.</summary>
        public ReadOnlyMemory<byte> Bytes { get; }

        /// <summary>The close code.</summary>
        public int Code { get; }

        /// <summary>Makes the event of a socket that has opened.</summary>
        public static SocketEvent Opened() => new SocketEvent(SocketEventKind.Opened);

        /// <summary>Makes the event of a text message.</summary>
        public static SocketEvent OfText(string text) => new SocketEvent(SocketEventKind.Text, text);

        /// <summary>Makes the event of a binary message.</summary>
        public static SocketEvent OfBinary(ReadOnlyMemory<byte> bytes) => new SocketEvent(SocketEventKind.Binary, bytes: bytes);

        /// <summary>Makes the event of a closed socket. Pass the server's code and reason on unchanged: the client acts on them.</summary>
        public static SocketEvent Closed(int code = Abnormal, string reason = "") => new SocketEvent(SocketEventKind.Closed, reason, code: code);
    }
}
