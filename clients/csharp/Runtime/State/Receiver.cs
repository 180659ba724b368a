// A session's frames of synced state: it keeps a copy for each match whether or not anybody reads it yet, confirms frames, lets them settle
// inputs, and writes compact inputs. It has no clock and no socket of its own.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using Rookery.Machine;

namespace Rookery.State
{
    internal sealed class StateChannel
    {
        public StateChannel(long number, string match, Copy copy) => (Number, Match, Copy) = (number, match, copy);

        public long Number { get; }
        public string Match { get; }
        public Copy Copy { get; }

        /// <summary>Whether the seat has rejoined since the channel's schema came, so a new schema and full snapshot are due.</summary>
        public bool IsStale { get; set; }

        /// <summary>The total size of the frames received since the schema, in bytes.</summary>
        public long Bytes { get; set; }

        /// <summary>How many frames and bytes the client has acknowledged to the node.</summary>
        public (long Frames, long Bytes) Confirmed { get; set; }

        /// <summary>
        /// The last input number that was reported to the seat as included in a frame; <c>null</c> if the seat has sent a compact
        /// input since.
        /// </summary>
        public long? Told { get; set; }

        /// <summary>The factor by which the node wants the input rate scaled, and the match time until which that applies.</summary>
        public (double Factor, double Until)? Pace { get; set; }

        /// <summary>The encoder of bit-packed inputs; <c>null</c> until the node offers an input schema.</summary>
        public Packer? Packer { get; set; }
    }

    internal sealed class Receiver
    {
        private const FrameKind PaceKind = (FrameKind)5;
        private const FrameKind OfferKind = (FrameKind)6;
        private const int PaceHoldsMs = 1000;
        private const int IsInput = 1;
        private const int HasTime = 2;
        private const int MatchIdLength = 26;
        private const int ConfirmFrames = 16;
        private const int ConfirmBytes = 64 * 1024;
        // No node refuses a frame of 1,024 bytes (`limits.frame`), and a compact input's head is shorter than the rest. A larger input
        // travels as a request, whose size the session checks.
        private const int CompactMax = 990;
        // The mark and four varints.
        private const int HeadMax = 41;
        private const int ChannelsMax = 4096;

        // The channels of the current connection, by their numbers.
        private readonly Dictionary<long, StateChannel> channels = new Dictionary<long, StateChannel>();
        private readonly byte[] head = new byte[HeadMax];
        // A confirmation of each length, which is used again.
        private readonly byte[]?[] confirmations = new byte[HeadMax][];
        // The fields of inputs that the application was warned of.
        private readonly HashSet<string> misfits = new HashSet<string>();
        private Action<string>[] watchers = Array.Empty<Action<string>>();
        private Action<byte[]>? write;
        private Action<Json>? hear;

        public Receiver(Action<Reason> warn) => Warn = warn;

        public Action<Reason> Warn { get; }

        /// <summary>
        /// Starts a new connection, and drops the previous one's channels. <paramref name="write"/> must not keep the array that
        /// it gets, because the next acknowledgement reuses it.
        /// </summary>
        public void Connect(Action<byte[]> write, Action<Json> hear)
        {
            channels.Clear();
            (this.write, this.hear) = (write, hear);
        }

        /// <summary>Registers a callback that runs after each frame of synced state, with the id of the frame's match.</summary>
        public void Watch(Action<string> watcher) => watchers = watchers.Append(watcher).ToArray();

        public void Unwatch(Action<string> watcher) => watchers = watchers.Where(other => other != watcher).ToArray();

        /// <summary>
        /// Forwards a server message to the session. If the message ends or restarts a seat, first drops or invalidates that
        /// match's state channel.
        /// </summary>
        public void Hear(Json message)
        {
            if (Find(message["match"].AsString()) is { } channel)
            {
                var type = message["type"].AsString();
                if (type is "match.left" or "match.detached" or "match.ended" or "match.failed" or "match.lost" or "match.kicked" or "match.moved") channels.Remove(channel.Number);
                if (type == "match.joined") channel.IsStale = true;
            }
            hear?.Invoke(message);
        }

        /// <exception cref="FormatException">The frame of synced state is corrupt. The session then resumes on a new connection, which
        /// starts with a full snapshot.</exception>
        public void HearFrame(ReadOnlyMemory<byte> frame)
        {
            var reader = new BitReader(frame);
            reader.Bits(8);
            var number = reader.Varint();
            var kind = (FrameKind)(number & 7);
            number >>= 3;
            if (kind == FrameKind.Schema) Open(number, frame.Span.Slice((int)(reader.At / 8)));
            if (kind == PaceKind && channels.TryGetValue(number, out var paced))
            {
                paced.Pace = (Math.Clamp(reader.Varint(), 250, 2000) / 1000.0, paced.Copy.Time + PaceHoldsMs);
            }
            // With an offer of a later version, inputs stay JSON.
            // Mono cannot index a ReadOnlySpan.
            var isOffer = kind == OfferKind && reader.Left > 8 && frame.Slice((int)(reader.At / 8) + 1, 1).ToArray()[0] == '[';
            if (isOffer && channels.TryGetValue(number, out var offered))
            {
                var offer = reader.Bits(8);
                offered.Packer = new Packer(number, offer, Json.Parse(Encoding.UTF8.GetString(frame.Span.Slice((int)(reader.At / 8)))));
            }
            if (kind >= FrameKind.Schema || !channels.TryGetValue(number, out var channel)) return;
            var copy = channel.Copy;
            try
            {
                copy.Apply(kind, ref reader);
            }
            catch (FormatException)
            {
                channels.Remove(number);
                throw;
            }
            channel.Bytes += frame.Length;
            if (kind == FrameKind.View) (channel.IsStale, channel.Told) = (false, null);
            // Confirming the first view tells the node that this client confirms.
            var (frames, bytes) = channel.Confirmed;
            if (copy.Frames == 1 || copy.Frames - frames >= ConfirmFrames || channel.Bytes - bytes >= ConfirmBytes) Confirm(channel);
            if (channel.Told != copy.N)
            {
                channel.Told = copy.N;
                hear?.Invoke(new Json { ["type"] = "match.frame", ["match"] = channel.Match, ["n"] = copy.N });
            }
            foreach (var watcher in watchers) watcher(channel.Match);
        }

        /// <summary>Returns whether a schema has arrived for the match.</summary>
        public bool Has(string match) => Find(match) != null;

        /// <summary>Returns the match's state channel, or <c>null</c> until it has received a view (a full snapshot).</summary>
        public StateChannel? ChannelOf(string match) => Find(match) is { IsStale: false } channel && channel.Copy.Frames > 0 ? channel : null;

        /// <summary>
        /// Returns the factor by which to scale the seat's input rate, so that inputs reach a paced match just in time. 1 is the
        /// normal rate.
        /// </summary>
        public double PaceOf(string match) => Find(match) is { Pace: { } pace } channel && channel.Copy.Time <= pace.Until ? pace.Factor : 1;

        /// <summary>Warns, once per field, about an invalid input that the match will drop. The node still acknowledges it.</summary>
        public void CheckInput(string match, Json data)
        {
            if (ChannelOf(match)?.Packer?.Misfit(data) is not { } misfit || !misfits.Add(misfit.Field)) return;
            var text = $"the match drops an input: {misfit.Field} {misfit.Why}. This is reported once for each field";
            Warn(new Reason("input_misfit", text, new Json { ["match"] = match, ["field"] = misfit.Field }));
        }

        /// <summary>
        /// Builds a <c>SeatInput</c> from the data, with a compact encoding where possible. <paramref name="shown"/> is the match
        /// time on the player's screen.
        /// </summary>
        public SeatInput Input(string match, Json data, double? shown)
        {
            CheckInput(match, data);
            var input = new SeatInput { Data = data };
            if (ChannelOf(match) is { Packer: { } packer } packed && packer.Prepare(data))
            {
                input.Compact = n =>
                {
                    (packed.Told, packed.Confirmed) = (null, (packed.Copy.Frames, packed.Bytes));
                    return packer.Pack(data, packed.Copy.Frames, n, shown is { } time ? (long?)Math.Floor(time + 0.5) : null);
                };
                return input;
            }
            var payload = data.Kind == JsonKind.Bytes ? data.AsBytes() : Encoding.UTF8.GetBytes(data.ToString());
            if (ChannelOf(match) is { } channel && payload.Length <= CompactMax) input.Compact = n => Compact(channel, n, shown, payload);
            return input;
        }

        private byte[] Compact(StateChannel channel, long n, double? shown, byte[] payload)
        {
            channel.Told = null;
            var length = WriteVarint(n, WriteHead(channel, shown is null ? IsInput : IsInput | HasTime));
            if (shown is { } time) length = WriteVarint((long)Math.Floor(time + 0.5), length);
            var frame = new byte[length + payload.Length];
            Array.Copy(head, frame, length);
            payload.CopyTo(frame, length);
            return frame;
        }

        private void Confirm(StateChannel channel)
        {
            var length = WriteHead(channel, 0);
            var frame = confirmations[length] ??= new byte[length];
            Array.Copy(head, frame, length);
            write?.Invoke(frame);
        }

        /// <summary>
        /// Writes a frame header that acknowledges everything received on the channel, records the acknowledgement, and returns
        /// the header's length.
        /// </summary>
        private int WriteHead(StateChannel channel, int flags)
        {
            channel.Confirmed = (channel.Copy.Frames, channel.Bytes);
            head[0] = Frames.StateFrame;
            return WriteVarint(channel.Copy.Frames, WriteVarint(channel.Number * 8 + flags, 1));
        }

        private int WriteVarint(long value, int at)
        {
            for (; value >= 128; value >>= 7) head[at++] = (byte)(value | 128);
            head[at] = (byte)value;
            return at + 1;
        }

        private StateChannel? Find(string match)
        {
            foreach (var channel in channels)
            {
                if (channel.Value.Match == match) return channel.Value;
            }
            return null;
        }

        private void Open(long number, ReadOnlySpan<byte> body)
        {
            if (body.Length < MatchIdLength) throw BitReader.Damaged("it ends too early");
            var match = Encoding.UTF8.GetString(body.Slice(0, MatchIdLength));
            channels.Remove(Find(match)?.Number ?? number);
            channels.Remove(number);
            if (channels.Count >= ChannelsMax) throw BitReader.Damaged("it opens too many channels");
            var layout = new Layout(Json.Parse(Encoding.UTF8.GetString(body.Slice(MatchIdLength))));
            channels[number] = new StateChannel(number, match, new Copy(layout));
        }
    }
}
