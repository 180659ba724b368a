// A client whose sockets, HTTP, token store and clock are in the hands of the test.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using Rookery.Machine;

namespace Rookery.Tests.Client
{
    internal sealed class Rig : ISocketFactory, IHttp
    {
        public const string MatchId = "01m3250v00000000000000000a";

        public Rig(FakeStore? store = null, FrameEncoding encoding = FrameEncoding.Json, string[]? urls = null, ITokenStore? other = null)
        {
            Store = store ?? new FakeStore();
            var options = new RookeryOptions { Sockets = this, Http = this, TokenStore = other ?? Store, Clock = () => Now, Log = Logged.Add, Encoding = encoding };
            Client = new RookeryClient(urls ?? new[] { "http://one.test" }, options) { DeviceTime = () => Now + DeviceSkew };
        }

        public RookeryClient Client { get; }
        public FakeStore Store { get; }
        public double Now { get; set; } = 1000;
        public double DeviceSkew { get; set; }
        public List<FakeSocket> Sockets { get; } = new List<FakeSocket>();
        public List<FakeCall> Calls { get; } = new List<FakeCall>();
        public List<string> Logged { get; } = new List<string>();
        public FakeSocket Socket => Sockets.Last();
        public FakeCall Call => Calls.Last();

        public static Json Tokens(string player, int number) => new Json { ["player"] = player, ["access_token"] = $"a{number}", ["refresh_token"] = $"r{number}" };

        public static Json Error(string code) => new Json { ["type"] = "error", ["code"] = code, ["message"] = "no", ["details"] = new Json() };

        public static string CodeOf(Task task) => (task.Exception?.InnerException as RookeryException)?.Code ?? task.Status.ToString();

        /// <summary>Returns a completed task's result. Throws instead of blocking if the task is not complete.</summary>
        public static T Result<T>(Task<T> task) => task.IsCompleted ? task.GetAwaiter().GetResult() : throw new InvalidOperationException("the task is open");

        public static Rig Online(FakeStore? store = null, FrameEncoding encoding = FrameEncoding.Json)
        {
            var rig = new Rig(store, encoding);
            rig.Client.SignInAsGuestAsync("Ada");
            rig.Respond(Tokens("p1", 1));
            rig.Open();
            return rig;
        }

        public ISocket Connect(string url, string protocol)
        {
            Sockets.Add(new FakeSocket(url, protocol));
            return Socket;
        }

        public IHttpCall Post(string url, string json, string? bearerToken)
        {
            Calls.Add(new FakeCall(url, Json.Parse(json), bearerToken));
            return Call;
        }

        public void Pass(double ms = 0)
        {
            Now += ms;
            Client.Poll();
        }

        public void Respond(Json body, int status = 200)
        {
            Call.Response = (status, body.ToString());
            Pass();
        }

        /// <summary>Opens the newest socket, and answers its <c>session.open</c>.</summary>
        public void Open(Json? answer = null)
        {
            Socket.Events.Enqueue(SocketEvent.Opened());
            Pass();
            Answer("session.open", answer ?? Opened());
        }

        public static Json Opened() => Json.Parse(@"{""type"":""session.opened"",""player"":""p1"",""node"":""one"",""resume_token"":""t"",""matches"":[],""gone"":[],
            ""nodes"":[""http://one.test"",""http://two.test""],""heartbeat_ms"":15000,""frame_max"":2048,""now"":1800000000000}");

        public void Answer(string request, Json answer)
        {
            Socket.Answer(request, answer);
            Pass();
        }

        public static Json Joined() => Json.Parse(@"{""type"":""match.joined"",""module"":""duel"",""seat"":1,""seq"":0,""n"":0,""at"":0,""codec"":""json"",""tick_hz"":20,
            ""players"":[{""seat"":1,""player"":""p1"",""name"":""Ada"",""role"":""player""}]}").With("match", MatchId);

        public static Json Data(int seq) => new Json { ["type"] = "match.data", ["match"] = MatchId, ["seq"] = seq, ["at"] = 50 * seq, ["data"] = seq };

        public Match Join(bool rejoined = false)
        {
            var join = Client.QuickMatchAsync("duel");
            Answer("match.quick", Joined().With("rejoined", rejoined));
            Pass();
            return Result(join);
        }

        /// <summary>Closes the connection, and refuses the next one as if its access token had expired.</summary>
        public void ExpireToken()
        {
            Socket.Events.Enqueue(SocketEvent.Closed());
            Pass();
            Pass(300);
            Open(Error("unauthenticated"));
        }
    }

    internal sealed class FakeSocket : ISocket
    {
        public FakeSocket(string url, string protocol) => (Url, Protocol) = (url, protocol);

        public string Url { get; }
        public string Protocol { get; }
        public Queue<SocketEvent> Events { get; } = new Queue<SocketEvent>();
        public List<Json> Sent { get; } = new List<Json>();
        public bool IsDisposed { get; private set; }
        public bool Throws { get; set; }

        public bool TryReceive(out SocketEvent received) => Throws ? throw new InvalidOperationException("broken") : Events.TryDequeue(out received);

        public void SendText(string text) => Sent.Add(Json.Parse(text));

        // Frames of synced state are no messages.
        public void SendBinary(byte[] bytes) => Sent.Add(bytes[0] == 0xc1 ? bytes : Frames.Decode(bytes));

        public void Dispose() => IsDisposed = true;

        public int Count(string type) => Sent.Count(message => message["type"].AsString() == type);

        public Json Last(string type) => Sent.Last(message => message["type"].AsString() == type);

        public void Say(Json message) =>
            Events.Enqueue(Protocol == "rookery.v1.json" ? SocketEvent.OfText(message.ToString()) : SocketEvent.OfBinary(MsgPack.Pack(message)));

        public void Answer(string request, Json answer) => Say(answer.With("id", Last(request)["id"]));
    }

    internal sealed class FakeCall : IHttpCall
    {
        public FakeCall(string url, Json body, string? token) => (Url, Body, Token) = (url, body, token);

        public string Url { get; }
        public Json Body { get; }
        public string? Token { get; }
        public (int Status, string Body)? Response { get; set; }
        public bool IsDisposed { get; private set; }

        public bool TryGetResponse(out int status, out string body)
        {
            (status, body) = Response ?? (0, "");
            return Response != null;
        }

        public void Dispose() => IsDisposed = true;
    }

    internal sealed class FakeStore : ITokenStore
    {
        public string? Text { get; set; }
        public bool Throws { get; set; }
        public string? RefreshToken => Json.Parse(Text ?? "null")["refresh_token"].AsStringOrNull();

        public string? Load(string key) => Throws ? throw new InvalidOperationException("locked") : Text;

        public void Save(string key, string? value) => Text = Throws ? throw new InvalidOperationException("locked") : value;
    }
}
