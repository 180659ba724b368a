// WebSockets on a connection of the Dialer, or by `ClientWebSocket` where there is a proxy. A socket reads all the time, also while nobody
// polls: only then are the node's pings answered. A receive is cancelled only to end the socket, since cancelling aborts it.

#nullable enable

using System;
using System.Collections.Generic;
using System.IO;
using System.Net.Security;
using System.Net.WebSockets;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery.Transports
{
    internal sealed class DefaultSockets : ISocketFactory
    {
        private readonly RemoteCertificateValidationCallback? trust;
        private readonly int bufferMax;

        /// <summary>
        /// Creates the default socket factory. <paramref name="bufferMax"/> is the limit in bytes for each of: one message, the
        /// receive queue and the send queue.
        /// </summary>
        public DefaultSockets(RemoteCertificateValidationCallback? trust, int bufferMax = 16 << 20) => (this.trust, this.bufferMax) = (trust, bufferMax);

        public ISocket Connect(string url, string protocol)
        {
            var (socket, uri) = (new Connection(bufferMax), new Uri(url));
            Task.Run(() => socket.RunAsync(stop => OpenAsync(uri, protocol, stop)));
            return socket;
        }

        private async Task<WebSocket> OpenAsync(Uri uri, string protocol, CancellationToken stop)
        {
            // ClientWebSocket leaves Nagle's algorithm on under Mono, and does not ask the callback for certificates there.
            if (Dialer.IsMono || (trust != null && uri.Scheme == "wss") || Dialer.IsDirect(uri))
                return await HttpExchange.RunAsync(uri, trust, http => Handshake.UpgradeAsync(http, protocol), stop).ConfigureAwait(false);
            var socket = new ClientWebSocket();
            try
            {
                socket.Options.AddSubProtocol(protocol);
                if (!Dialer.IsBrowser) socket.Options.SetRequestHeader("User-Agent", HttpExchange.UserAgent);
                await socket.ConnectAsync(uri, stop).ConfigureAwait(false);
                return socket;
            }
            catch (Exception)
            {
                socket.Dispose();
                throw;
            }
        }

        private sealed class Connection : ISocket
        {
            private const int PartBytes = 16 * 1024;
            // What a message costs beside its bytes, so that empty ones fill a queue too.
            private const int Overhead = 64;
            // How long the last messages and the closing handshake may take.
            private const int CloseMs = 2000;

            private readonly int bufferMax;
            private readonly CancellationTokenSource stop = new CancellationTokenSource();
            // Guards all that follows.
            private readonly object gate = new object();
            private readonly Queue<(SocketEvent Event, int Size)> received = new Queue<(SocketEvent, int)>();
            private readonly Queue<(byte[] Bytes, WebSocketMessageType Type)> unsent = new Queue<(byte[], WebSocketMessageType)>();
            private long receivedBytes;
            private long unsentBytes;
            private TaskCompletionSource<bool>? room;
            private WebSocket? socket;
            private bool isSending;
            private bool isDisposed;

            public Connection(int bufferMax) => this.bufferMax = bufferMax;

            public bool TryReceive(out SocketEvent next)
            {
                lock (gate)
                {
                    var hasOne = received.TryDequeue(out var entry);
                    next = entry.Event;
                    receivedBytes -= entry.Size;
                    if (receivedBytes < bufferMax) room?.TrySetResult(true);
                    return hasOne;
                }
            }

            public void SendText(string text) => Send(Encoding.UTF8.GetBytes(text), WebSocketMessageType.Text);

            public void SendBinary(byte[] bytes) => Send((byte[])bytes.Clone(), WebSocketMessageType.Binary);

            public void Dispose()
            {
                bool isOpen;
                lock (gate)
                {
                    if (isDisposed) return;
                    (isDisposed, isOpen) = (true, socket != null);
                    received.Clear();
                    room?.TrySetResult(true);
                    unsent.Enqueue((Array.Empty<byte>(), WebSocketMessageType.Close));
                }
                stop.CancelAfter(isOpen ? CloseMs : 0);
                Flush();
            }

            public async Task RunAsync(Func<CancellationToken, Task<WebSocket>> open)
            {
                SocketEvent end;
                try
                {
                    using var opened = await open(stop.Token).ConfigureAwait(false);
                    using var abort = stop.Token.Register(opened.Abort);
                    lock (gate) socket = opened;
                    Add(SocketEvent.Opened(), 0);
                    Flush();
                    end = await ReadAsync(opened).ConfigureAwait(false);
                }
                // The runtime has refused a frame, such as a text that is not UTF-8.
                catch (Exception error) when (socket != null && error.GetBaseException() is WebSocketException { WebSocketErrorCode: WebSocketError.Faulted })
                {
                    end = SocketEvent.Closed(UnreadableFrames.CloseCode, "a frame breaks the rules of WebSockets");
                }
                catch (Exception error)
                {
                    end = SocketEvent.Closed(reason: error.GetBaseException().Message);
                }
                Add(end, 0);
            }

            private async Task<SocketEvent> ReadAsync(WebSocket from)
            {
                var part = new byte[PartBytes];
                while (true)
                {
                    // While too much waits for Poll, the rest waits at the node. If that hangs up, the session resumes.
                    await RoomAsync().ConfigureAwait(false);
                    using var whole = new MemoryStream();
                    WebSocketReceiveResult result;
                    do
                    {
                        result = await from.ReceiveAsync(new ArraySegment<byte>(part), CancellationToken.None).ConfigureAwait(false);
                        if (result.MessageType == WebSocketMessageType.Close)
                            return SocketEvent.Closed((int?)result.CloseStatus ?? SocketEvent.Abnormal, result.CloseStatusDescription ?? "");
                        if (whole.Length + result.Count > bufferMax) return SocketEvent.Closed(UnreadableFrames.CloseCode, "a message from the server is too large");
                        whole.Write(part, 0, result.Count);
                    }
                    while (!result.EndOfMessage);
                    var (bytes, length) = (whole.GetBuffer(), (int)whole.Length);
                    var message = result.MessageType == WebSocketMessageType.Text
                        ? SocketEvent.OfText(Encoding.UTF8.GetString(bytes, 0, length))
                        : SocketEvent.OfBinary(new ReadOnlyMemory<byte>(bytes, 0, length));
                    Add(message, bytes.Length + Overhead);
                }
            }

            private Task RoomAsync()
            {
                lock (gate)
                {
                    if (isDisposed || receivedBytes < bufferMax) return Task.CompletedTask;
                    room = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
                    return room.Task;
                }
            }

            private void Add(SocketEvent next, int size)
            {
                lock (gate)
                {
                    if (isDisposed) return;
                    received.Enqueue((next, size));
                    receivedBytes += size;
                }
            }

            private void Send(byte[] bytes, WebSocketMessageType type)
            {
                bool isFull;
                lock (gate)
                {
                    if (isDisposed) return;
                    isFull = unsentBytes > bufferMax || stop.IsCancellationRequested;
                    if (!isFull) unsentBytes += bytes.Length + Overhead;
                    if (!isFull) unsent.Enqueue((bytes, type));
                }
                if (isFull) stop.Cancel();
                else Flush();
            }

            // Sending starts on the caller's thread, so that a last message has usually left when the program ends.
            private void Flush()
            {
                WebSocket to;
                lock (gate)
                {
                    if (isSending || socket is null) return;
                    (isSending, to) = (true, socket);
                }
                _ = SendAllAsync(to);
            }

            private async Task SendAllAsync(WebSocket to)
            {
                try
                {
                    while (TryTakeUnsent(out var next))
                    {
                        var sent = next.Type == WebSocketMessageType.Close
                            ? to.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, "", CancellationToken.None)
                            : to.SendAsync(new ArraySegment<byte>(next.Bytes), next.Type, true, CancellationToken.None);
                        await sent.ConfigureAwait(false);
                    }
                }
                catch (Exception)
                {
                    // Nothing more is sent. The reader reports the end, perhaps with the node's reason.
                    stop.CancelAfter(CloseMs);
                }
            }

            private bool TryTakeUnsent(out (byte[] Bytes, WebSocketMessageType Type) next)
            {
                lock (gate)
                {
                    isSending = unsent.TryDequeue(out next);
                    if (isSending) unsentBytes -= next.Bytes.Length + Overhead;
                    return isSending;
                }
            }
        }
    }
}
