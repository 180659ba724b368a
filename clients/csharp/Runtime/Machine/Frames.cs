// Messages as frames of a WebSocket, in either encoding, and payloads as the application sees them: JSON values for modules of codec
// `json`, bytes for those of codec `binary`.

#nullable enable

using System;
using System.Linq;
using System.Text;

namespace Rookery.Machine
{
    internal static class Frames
    {
        /// <summary>The first byte of a frame of synced state. No MessagePack begins with it.</summary>
        public const byte StateFrame = 0xc1;

        /// <summary>
        /// Encodes a request as MessagePack. A payload of bytes is sent as it is, for a binary module; any other payload is
        /// encoded as JSON.
        /// </summary>
        public static byte[] Encode(Json message)
        {
            var fields = new Json();
            foreach (var field in message.Fields)
            {
                var isJson = field.Key is "data" or "ctx" or "params" or "value" && field.Value.Kind != JsonKind.Bytes;
                fields[field.Key] = isJson ? Encoding.UTF8.GetBytes(field.Value.ToString()) : field.Value;
            }
            return MsgPack.Pack(fields);
        }

        /// <summary>Returns a request as JSON text.</summary>
        public static string EncodeText(Json message) => message.ToString();

        /// <summary>Decodes a binary frame into a message. Its payloads are left encoded: see <see cref="ReadPayload"/>.</summary>
        /// <exception cref="FormatException">The frame is not a valid message.</exception>
        public static Json Decode(ReadOnlySpan<byte> frame) => Checked(MsgPack.Unpack(frame));

        /// <summary>Decodes a text frame into a message.</summary>
        /// <exception cref="FormatException">The frame is not a valid message.</exception>
        public static Json Decode(string frame) => Checked(JsonReader.ReadRelayed(frame));

        /// <summary>
        /// Decodes a payload from the match logic with the module's codec, whether it arrived in a JSON frame or a MessagePack
        /// frame.
        /// </summary>
        /// <exception cref="FormatException">The payload is not of this codec.</exception>
        public static Json ReadPayload(string codec, Json payload)
        {
            if (codec == "binary") return payload.Kind == JsonKind.String ? Convert.FromBase64String(payload.AsString()) : payload;
            return payload.Kind == JsonKind.Bytes ? JsonReader.ReadRelayed(Encoding.UTF8.GetString(payload.AsBytes())) : payload;
        }

        /// <summary>Deep-copies an outgoing payload, because the application may modify the original afterwards.</summary>
        /// <exception cref="ArgumentException">
        /// There are bytes inside of the value, it contains itself, or it has a number that is not finite. With <paramref name="passesNaN"/> such a
        /// number is sent as null, which the match's schema of inputs drops and reports.
        /// </exception>
        public static Json CopyPayload(Json? value, bool passesNaN = false)
        {
            if (value is null || value.IsAbsent) return Json.Null;
            var copy = value.Clone();
            if (copy.Kind != JsonKind.Bytes && HasBytes(copy))
            {
                throw new ArgumentException("bytes inside of a value cannot be sent: a payload is either JSON or one array of bytes");
            }
            if (!passesNaN) RefuseNaN(copy, "");
            return copy;
        }

        private static void RefuseNaN(Json value, string key)
        {
            if (value.Kind == JsonKind.Number && !double.IsFinite(value.AsDouble()))
            {
                throw new ArgumentException($"the number at \"{key}\" cannot be sent: JSON has only finite ones (upgrade step \"values\")");
            }
            if (value.Kind == JsonKind.Array) foreach (var item in value.Items) RefuseNaN(item, key);
            if (value.Kind == JsonKind.Object) foreach (var field in value.Fields) RefuseNaN(field.Value, field.Key);
        }

        /// <summary>Returns a copy of a request that can be written in either encoding; throws as <see cref="CopyPayload"/> does.</summary>
        public static Json CopyMessage(Json message)
        {
            var copy = new Json();
            foreach (var field in message.Fields) copy[field.Key] = CopyPayload(field.Value);
            return copy;
        }

        /// <summary>Returns the size of a request's values in bytes. Its frame is larger, in either encoding.</summary>
        public static int PayloadBytes(Json message) => message.Fields.Values.Sum(
            value => value.Kind == JsonKind.Bytes ? value.AsBytes().Length : Encoding.UTF8.GetByteCount(value.ToString()));

        private static bool HasBytes(Json value) =>
            value.Kind == JsonKind.Object ? value.Fields.Values.Any(HasBytes) : value.Kind == JsonKind.Bytes || value.Items.Any(HasBytes);

        private static Json Checked(Json message)
        {
            var type = message["type"].AsStringOrNull() ?? throw new FormatException("a frame without a type");
            if (type == "error" && !message["details"].HasValue) message["details"] = new Json();
            return message;
        }
    }
}
