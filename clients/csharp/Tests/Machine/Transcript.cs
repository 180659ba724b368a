// The session's inputs and effects as clients/transcripts writes them. docs/reference/clients.md has the format.

using System;
using System.Globalization;
using System.Linq;
using System.Text;
using Rookery.Machine;

namespace Rookery.Tests.Machine
{
    internal static class Transcript
    {
        public static byte[] Bytes(string hex) =>
            Enumerable.Range(0, hex.Length / 2).Select(at => Convert.ToByte(hex.Substring(2 * at, 2), 16)).ToArray();

        /// <summary>Returns the value with bytes in the place of each <c>{"$bytes": hex}</c>.</summary>
        public static Json WithBytes(Json value) => value["$bytes"].AsStringOrNull() is { } hex ? Bytes(hex) : Map(value, WithBytes);

        /// <summary>Returns the value without its human-readable error messages, which differ between clients.</summary>
        public static Json WithoutTexts(Json value) =>
            Map(value["code"].HasValue && value["message"].Kind == JsonKind.String ? value.With("message", null) : value, WithoutTexts);

        /// <summary>Returns a copy with each item or field changed.</summary>
        public static Json Map(Json value, Func<Json, Json> change)
        {
            if (value.Kind != JsonKind.Object) return value.Kind == JsonKind.Array ? Json.Array(value.Items.Select(change)) : value;
            var copy = new Json();
            foreach (var field in value.Fields) copy[field.Key] = change(field.Value);
            return copy;
        }

        public static Input Read(Json input)
        {
            var (socket, seat, call) = (input["socket"].AsInt(), input["seat"].AsInt(), input["call"].AsLong());
            return input["type"].AsString() switch
            {
                "start" => new Input.Start(),
                "stop" => new Input.Stop(),
                "hint" => new Input.Hint(),
                "wake" => new Input.Wake(),
                "state" => new Input.State(),
                "token" => new Input.Token(input["token"].AsStringOrNull()),
                "signed_out" => new Input.SignedOut(Reason.Of(input["refusal"])),
                "connected" => new Input.Connected(socket),
                "reached" => new Input.Reached(input["url"].AsString()),
                "heard" => new Input.Heard(socket, input["message"]),
                "too_large" => new Input.TooLarge(input["id"].AsLong()),
                "fault" => new Input.Fault(new FormatException("a fault")),
                "closed" => new Input.Closed(socket, input["code"].AsInt(), input["reason"].AsString()),
                "request" => new Input.Request(call, input["message"]),
                "cancel" => new Input.Cancel(call),
                "send" =>
                    new Input.Send(seat, call, new SeatInput { Data = input["data"], Compact = input["compact"].AsBool() ? Digits : null }),
                "latest" => new Input.Latest(seat, input["name"].AsString(), input["data"]),
                "leave" => new Input.Leave(seat, call, input["detach"].AsBool()),
                _ => throw new FormatException($"an unknown input: {input}"),
            };
        }

        public static Json Write(Effect effect) => effect switch
        {
            Effect.Connect it => new Json { ["do"] = "connect", ["socket"] = it.Socket, ["url"] = it.Url },
            Effect.Branch it => new Json { ["do"] = "branch", ["socket"] = it.Socket, ["url"] = it.Url },
            Effect.Switch it => new Json { ["do"] = "switch", ["socket"] = it.Socket },
            Effect.Say it => new Json { ["do"] = "say", ["socket"] = it.Socket, ["message"] = it.Message },
            Effect.Write it => new Json { ["do"] = "write", ["frame"] = it.Frame },
            Effect.Close it => new Json { ["do"] = "close", ["socket"] = it.Socket },
            Effect.Renew => new Json { ["do"] = "renew" },
            Effect.Answer it => new Json { ["do"] = "answer", ["call"] = it.Call, ["answer"] = it.Message, ["seat"] = (double?)it.Seat },
            Effect.Refuse it => new Json { ["do"] = "refuse", ["call"] = it.Call, ["refusal"] = Write(it.Refusal) },
            Effect.Link it => new Json { ["do"] = "link", ["state"] = it.State.ToString().ToLowerInvariant(), ["why"] = Write(it.Why) },
            Effect.Match it => new Json { ["do"] = "match", ["seat"] = it.Seat, ["event"] = Write(it.Event) },
            Effect.Push it => new Json { ["do"] = "push", ["message"] = it.Message },
            _ => throw new ArgumentException($"an unknown effect: {effect}"),
        };

        private static Json Write(MatchEvent happened) => happened switch
        {
            MatchEvent.Seated it => new Json { ["is"] = "seated", ["joined"] = it.Joined },
            MatchEvent.Data it => new Json { ["is"] = "data", ["data"] = it.Payload, ["seq"] = it.Seq, ["at"] = it.At },
            MatchEvent.Value it =>
                new Json { ["is"] = "value", ["key"] = it.Key, ["value"] = it.Payload, ["isRemoved"] = it.IsRemoved, ["at"] = it.At },
            MatchEvent.Players it => new Json { ["is"] = "players", ["change"] = it.Change },
            MatchEvent.Waiting it => new Json { ["is"] = "waiting", ["why"] = it.Why is null ? Json.Null : it.Why },
            MatchEvent.Reset it => new Json { ["is"] = "reset", ["players"] = it.Roster },
            MatchEvent.Moved it => new Json { ["is"] = "moved", ["joined"] = it.Joined },
            MatchEvent.Over it =>
                new Json { ["is"] = "over", ["why"] = it.Why, ["result"] = it.Why == "refused" ? Write(Reason.Of(it.Result)) : it.Result },
            _ => throw new ArgumentException($"an unknown event: {happened}"),
        };

        private static Json Write(Reason? why) => why?.ToMessage().With("type", null) ?? Json.Absent;

        private static byte[] Digits(long n) => Encoding.UTF8.GetBytes(n.ToString(CultureInfo.InvariantCulture));
    }
}
