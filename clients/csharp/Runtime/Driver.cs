// Does what the session decides: opens and reads sockets, and hands answers and events on.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.InteropServices;
using System.Text;
using Rookery.Machine;
using Rookery.State;

namespace Rookery
{
    internal sealed class Driver
    {
        // A server that never pauses must not hold Poll for ever. The rest waits in the socket.
        private const int EventsMax = 10_000;

        private readonly Loop loop;
        private readonly ISocketFactory sockets;
        private readonly FrameEncoding encoding;
        private readonly Action<Effect> hear;
        private readonly Dictionary<long, (Action<Effect.Answer> Answered, Action<RookeryException> Refused)> calls =
            new Dictionary<long, (Action<Effect.Answer>, Action<RookeryException>)>();
        // A probe that has failed stays in the list, so that it is not opened again.
        private readonly List<Line> probes = new List<Line>();
        private readonly Queue<Input> inputs = new Queue<Input>();
        private readonly UnreadableFrames unreadable = new UnreadableFrames();
        private Line? current;
        private Line? branch;
        private string? openingWith;
        private long lastCall;
        private double wakeAt = double.PositiveInfinity;
        private bool isBusy;

        /// <summary>
        /// Creates the driver that does the session's IO. <paramref name="hear"/> receives the effects meant for the client
        /// immediately, even outside Poll.
        /// </summary>
        public Driver(Session session, Loop loop, ISocketFactory sockets, FrameEncoding encoding, Action<Effect> hear)
        {
            (Session, this.loop, this.sockets, this.encoding, this.hear) = (session, loop, sockets, encoding, hear);
            Receiver = new Receiver(why => hear(new Effect.Push(why.ToMessage())));
            Feed(new Input.State());
        }

        public Session Session { get; }

        public Receiver Receiver { get; }

        public Loop Loop => loop;

        /// <summary>The access token with which the session was opened last.</summary>
        public string? OpenedWith { get; private set; }

        /// <summary>Reconnects and resumes the session with this access token. The session then belongs to that token's sign-in.</summary>
        public void Reopen(string token)
        {
            Feed(new Input.Token(token));
            // A session opens anew whenever it is told of synced state.
            Feed(new Input.State());
        }

        public void Feed(Input input)
        {
            inputs.Enqueue(input);
            if (isBusy) return;
            isBusy = true;
            try
            {
                while (inputs.Count > 0) Step(inputs.Dequeue());
                wakeAt = Session.NextWake();
            }
            finally
            {
                isBusy = false;
            }
        }

        /// <summary>
        /// Feeds an application request to the session, and returns its call id. One of the callbacks runs inside Poll, before
        /// any event that came after the outcome.
        /// </summary>
        public long Ask(Func<long, Input> input, Action<Effect.Answer> answered, Action<RookeryException> refused)
        {
            var call = ++lastCall;
            calls[call] = (answered, refused);
            Feed(input(call));
            return call;
        }

        /// <summary>
        /// Feeds an application request to the session, and completes <c>pending</c> with the answer, converted by <paramref name="read"/>.
        /// </summary>
        public void Ask<T>(Func<long, Input> input, Func<Effect.Answer, T> read, Pending<T> pending)
        {
            var call = Ask(input, Answered, pending.Reject);
            pending.Cancelled += () =>
            {
                calls.Remove(call);
                Feed(new Input.Cancel(call));
            };

            void Answered(Effect.Answer answer)
            {
                try
                {
                    pending.Resolve(read(answer));
                }
                catch (Exception error)
                {
                    pending.Reject(error);
                    GiveUpSeat(answer);
                }
            }
        }

        /// <summary>
        /// Reads the sockets, and then runs the timers that are due. The order matters: after a pause, an answer that seems
        /// overdue may be waiting in the socket.
        /// </summary>
        public void Poll()
        {
            if (loop.Now >= current?.OpensAt) Use(Open(current!.Number, current.Url));
            for (var left = EventsMax; left > 0 && (Read(current) || Read(branch) || ReadProbes()); left--) loop.RunPosted();
            if (loop.Now >= wakeAt) Feed(new Input.Wake());
        }

        public ISocket Dial(string place, FrameEncoding frames) =>
            sockets.Connect($"ws{place.Substring("http".Length)}/v1/ws", frames == FrameEncoding.Json ? "rookery.v1.json" : "rookery.v1.msgpack");

        private void Step(Input input)
        {
            foreach (var effect in Session.Step(loop.Now, input))
            {
                try
                {
                    Perform(effect);
                }
                catch (Exception error)
                {
                    // The effects behind this one still have to be performed.
                    inputs.Enqueue(new Input.Fault(error));
                }
            }
            if (input is Input.Heard && Session.Fault is { } fault) NoteUnreadable(fault.Message);
            if (probes.Count > 0 || Session.Probes.Count > 0) Probe(Session.Probes);
        }

        private void Perform(Effect effect)
        {
            switch (effect)
            {
                case Effect.Connect connect:
                    Connect(connect.Socket, connect.Url);
                    break;
                case Effect.Branch second:
                    branch = Open(second.Socket, second.Url);
                    break;
                case Effect.Switch _:
                    Use(branch);
                    branch = null;
                    break;
                case Effect.Say say:
                    Say(say.Socket == branch?.Number ? branch : current, say.Message);
                    break;
                case Effect.Write write:
                    Write(write.Frame);
                    break;
                case Effect.Close close:
                    (close.Socket == branch?.Number ? branch : current)?.Close();
                    break;
                case Effect.Answer answer:
                    Settle(answer);
                    break;
                case Effect.Refuse refuse:
                    Settle(refuse);
                    break;
                default:
                    if (effect is Effect.Link { State: Machine.LinkState.Online })
                    {
                        OpenedWith = openingWith;
                        unreadable.NoteOnline(loop.Now);
                    }
                    hear(effect);
                    break;
            }
        }

        private void Settle(Effect.Answer answer) => loop.Post(() =>
        {
            if (calls.Remove(answer.Call, out var waiting)) waiting.Answered(answer);
            else GiveUpSeat(answer);
        });

        private void Settle(Effect.Refuse refuse) => loop.Post(() =>
        {
            if (calls.Remove(refuse.Call, out var waiting)) waiting.Refused(RookeryException.Of(refuse.Refusal));
        });

        // Nobody has got the seat: the call was cancelled just now, or its answer could not be read.
        private void GiveUpSeat(Effect.Answer answer)
        {
            if (answer.Seat is int seat) Feed(new Input.Leave(seat, 0, Seat.OutlastsAbort(answer.Message)));
        }

        private void Say(Line? line, Json message)
        {
            if (message["type"].AsString() == "session.open") openingWith = message["token"].AsStringOrNull();
            var text = encoding == FrameEncoding.Json ? Frames.EncodeText(message) : null;
            var bytes = text is null ? Frames.Encode(message) : null;
            var size = bytes?.Length ?? Encoding.UTF8.GetByteCount(text!);
            if (size > Session.FrameMax && message["type"].AsString() != "session.open") Feed(new Input.TooLarge(message["id"].AsLong()));
            else if (bytes is null) line?.Socket?.SendText(text!);
            else line?.Socket?.SendBinary(bytes);
        }

        private void Write(byte[] frame) => current?.Socket?.SendBinary(frame);

        private void Connect(int number, string url)
        {
            current?.Close();
            if (unreadable.NoteAttempt(loop.Now) is var pauseMs and > 0)
            {
                Use(new Line(number, url) { OpensAt = loop.Now + pauseMs });
                return;
            }
            // A probe that is open is used: behind a load balancer another socket might reach the silent node again.
            var probe = probes.Find(line => line.Url == url && line.IsOpen);
            if (probe != null)
            {
                probes.Remove(probe);
                probe.Number = number;
                Feed(new Input.Connected(number));
            }
            Use(probe ?? Open(number, url));
        }

        private Line Open(int number, string url)
        {
            var line = new Line(number, url);
            try
            {
                line.Socket = Dial(url, encoding);
            }
            catch (Exception error)
            {
                if (number != Line.Probe) Feed(new Input.Closed(number, SocketEvent.Abnormal, error.Message));
            }
            return line;
        }

        private void Use(Line? line)
        {
            current?.Close();
            current = line;
            if (line != null) Receiver.Connect(Write, message => Feed(new Input.Heard(line.Number, message)));
        }

        // Opens the probes that the session wants, and closes the others.
        private void Probe(IReadOnlyList<string> wanted)
        {
            foreach (var line in probes.FindAll(line => !wanted.Contains(line.Url)))
            {
                probes.Remove(line);
                line.Close();
            }
            foreach (var url in wanted)
            {
                if (!probes.Exists(line => line.Url == url)) probes.Add(Open(Line.Probe, url));
            }
        }

        private bool ReadProbes()
        {
            foreach (var probe in probes)
            {
                if (!probe.TryReceive(out var received)) continue;
                if (received.Kind == SocketEventKind.Opened) Feed(new Input.Reached(probe.Url));
                return true;
            }
            return false;
        }

        private bool Read(Line? line)
        {
            if (line is null || !line.TryReceive(out var received)) return false;
            if (received.Kind == SocketEventKind.Opened) Feed(new Input.Connected(line.Number));
            else if (received.Kind != SocketEventKind.Closed) Take(line, received);
            else if (received.Code == UnreadableFrames.CloseCode) CannotRead(line, new FormatException(received.Text));
            else Feed(new Input.Closed(line.Number, received.Code, received.Text));
            return true;
        }

        private void Take(Line line, SocketEvent received)
        {
            try
            {
                var bytes = received.Bytes.Span;
                // Mono 6 cannot call the indexer of a read-only span.
                if (line == current && bytes.Length > 0 && MemoryMarshal.GetReference(bytes) == Frames.StateFrame)
                {
                    // Most frames are no input for the session, but each is a sign of life.
                    Session.HeardFrame(loop.Now);
                    wakeAt = Session.NextWake();
                    if (probes.Count > 0) Probe(Session.Probes);
                    Receiver.HearFrame(received.Bytes);
                    return;
                }
                var message = received.Kind == SocketEventKind.Text ? Frames.Decode(received.Text) : Frames.Decode(bytes);
                if (line == current) Receiver.Hear(message);
                else Feed(new Input.Heard(line.Number, message));
            }
            catch (Exception error)
            {
                CannotRead(line, error);
            }
        }

        private void CannotRead(Line line, Exception error)
        {
            // Nonsense on a second socket costs only that one.
            var isCurrent = line == current;
            Feed(isCurrent ? new Input.Fault(error) : (Input)new Input.Closed(line.Number, SocketEvent.Abnormal, ""));
            if (isCurrent) NoteUnreadable(error.Message);
        }

        private void NoteUnreadable(string cause)
        {
            if (unreadable.Note(loop.Now, cause) is { } why) Feed(new Input.SignedOut(why));
        }

        /// <summary>A socket together with the number by which the session identifies it. It reports no events once it is closed.</summary>
        private sealed class Line
        {
            public const int Probe = -1;

            public Line(int number, string url) => (Number, Url) = (number, url);

            public int Number { get; set; }
            public string Url { get; }
            public ISocket? Socket { get; set; }
            public bool IsOpen { get; private set; }

            /// <summary>The time at which to open the socket, if the connection attempt is delayed.</summary>
            public double? OpensAt { get; set; }

            public bool TryReceive(out SocketEvent received)
            {
                received = default;
                try
                {
                    if (Socket is null || !Socket.TryReceive(out received)) return false;
                }
                catch (Exception error)
                {
                    received = SocketEvent.Closed(reason: error.Message);
                }
                if (received.Kind == SocketEventKind.Opened) IsOpen = true;
                if (received.Kind == SocketEventKind.Closed) Close();
                return true;
            }

            public void Close()
            {
                var socket = Socket;
                (Socket, IsOpen, OpensAt) = (null, false, null);
                try
                {
                    socket?.Dispose();
                }
                catch (Exception)
                {
                    // Some sockets throw when they are closed before they are open.
                }
            }
        }
    }
}
