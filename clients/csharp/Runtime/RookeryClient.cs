// The client: keeps one session, makes its requests, and raises its events inside `Poll()`.

#nullable enable

using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Rookery.Machine;
using Rookery.Transports;

namespace Rookery
{
    /// <summary>The state of the client's connection.</summary>
    public enum LinkState
    {
        /// <summary>The client is not connected, and does not try by itself.</summary>
        Offline,
        /// <summary>The client is connecting or reconnecting. Requests and inputs wait.</summary>
        Retrying,
        /// <summary>The session is open.</summary>
        Online,
    }

    /// <summary>
    /// A player's connection to a Rookery cluster. Call <see cref="Poll"/> every frame: events are raised and tasks complete only there, so
    /// never block on a task. Use a client and its objects from one thread at a time; only cancellation may come from any.
    /// </summary>
    public sealed partial class RookeryClient : IDisposable
    {
        // After a longer time without Poll the device may have slept, and a socket that looks open may be dead.
        private const double PauseMs = 5000;
        // The device's own clock is adjusted by less than this.
        private const double JumpMs = 1000;

        private readonly Places places;
        private readonly Nearest nearest;
        private readonly Accounts accounts;
        private readonly SignIns signIns = new SignIns();
        private readonly ServerClock serverClock = new ServerClock();
        private readonly ISocketFactory sockets;
        private readonly FrameEncoding encoding;
        private readonly Action<string> log;
        private SignedIn? signedIn;
        private double polledAt;
        // The device's time of day less its monotonic time at the last Poll.
        private double skew = double.PositiveInfinity;
        private bool isPolling;

        /// <summary>Makes a client for the URL of any node, or of a load balancer. A path in it is kept: <c>https://host/game</c>.</summary>
        /// <exception cref="ArgumentException">The URL is not that of a server.</exception>
        public RookeryClient(string url, RookeryOptions? options = null)
            : this(new[] { url ?? throw new ArgumentNullException(nameof(url)) }, options)
        {
        }

        /// <summary>Creates a client for several URLs of one cluster. It picks the nearest URL before its first sign-in.</summary>
        /// <exception cref="ArgumentException">There is no URL, or one is not that of a server.</exception>
        public RookeryClient(IReadOnlyList<string> urls, RookeryOptions? options = null)
        {
            options ??= new RookeryOptions();
            var watch = Stopwatch.StartNew();
            if (urls is null || urls.Count == 0) throw new ArgumentException("the list of URLs is empty", nameof(urls));
            places = new Places(urls[0], options.LearnNodes, urls);
            Loop = new Loop(options.Clock ?? (() => watch.Elapsed.TotalMilliseconds), HandlerFailed);
            (encoding, log, polledAt) = (options.Encoding, options.Log ?? Console.Error.WriteLine, Now);
            sockets = options.Sockets ?? new DefaultSockets(options.TrustCertificate);
            nearest = new Nearest(places, sockets, Loop);
            var http = options.Http ?? new DefaultHttp(options.TrustCertificate);
            accounts = new Accounts(new AuthCalls(places, http, Loop), Loop, new AccountStore(options.TokenStore, $"rookery:{places.Current}", NotStored), Replaced);
            OnCreated();
        }

        /// <summary>The connection's state has changed. With <see cref="LinkState.Offline"/> comes the reason.</summary>
        public event Action<LinkState, RookeryException?>? LinkChanged;

        /// <summary>Raised with the raw message for each server push that answers no request and belongs to no match.</summary>
        public event Action<Json>? Push;

        /// <summary>
        /// Raised when the outcome of a match result that was announced as unconfirmed is known. The arguments are the match's
        /// id, and <c>written</c>, <c>refused</c> or <c>lost</c>.
        /// </summary>
        public event Action<string, string>? Settled;

        /// <summary>
        /// An error that belongs to no task, such as <c>account_replaced</c>, or <c>handler_failed</c> when a handler has thrown. Without a
        /// handler it goes to <see cref="RookeryOptions.Log"/>.
        /// </summary>
        public event Action<RookeryException>? Error;

        /// <summary>The state of the connection.</summary>
        public LinkState Link => signedIn?.Link ?? LinkState.Offline;

        /// <summary>The player's id once they are signed in; otherwise empty.</summary>
        public string Player => signedIn?.Driver.Session.Opened?["player"].AsString() ?? signedIn?.Identity.Player ?? "";

        /// <summary>The player's name, also when the account was restored from the store.</summary>
        public string? Name => signedIn?.Identity.Name;

        /// <summary>The name of the node that the client is connected to.</summary>
        public string Node => signedIn?.Driver.Session.Opened?["node"].AsString() ?? "";

        /// <summary>The URL of the node that the client is connected or connecting to.</summary>
        public string Url => places.Current;

        /// <summary>
        /// The server's time in Unix milliseconds, as match logic has it. It does not depend on the device's clock, except before the first
        /// session is open.
        /// </summary>
        public long ServerTimeMs => (long)(Now + serverClock.Offset ?? DeviceTime());

        /// <summary>The device's time of day in Unix milliseconds.</summary>
        internal Func<double> DeviceTime { get; set; } = () => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

        internal Loop Loop { get; }

        internal double Now => Loop.Now;

        /// <summary>Whether <c>OnPush</c> has handled the current push, so that no other event is raised for it.</summary>
        private bool IsPushTaken { get; set; }

        /// <summary>Reads what has arrived, raises events and completes tasks. It does not block.</summary>
        /// <exception cref="InvalidOperationException">It is called by a handler or a continuation that runs inside it.</exception>
        public void Poll()
        {
            if (isPolling) throw new InvalidOperationException("Poll was called inside Poll: call it from one place, such as the game's loop");
            isPolling = true;
            try
            {
                // On most systems the stopwatch stands still during a sleep, and the time of day does not.
                var newSkew = DeviceTime() - Now;
                var hasPaused = Now - polledAt > PauseMs || newSkew > skew + JumpMs;
                (polledAt, skew) = (Now, newSkew);
                Loop.RunWatches();
                Loop.RunPosted();
                signedIn?.Driver.Poll();
                if (hasPaused) CheckConnection();
                OnPoll();
                Loop.RunPosted();
                if (!Loop.IsClosed) return;
                Loop.RunWatches();
                Loop.RunPosted();
            }
            finally
            {
                isPolling = false;
            }
        }

        /// <summary>Checks the connection at once. Call it when the network changes or the game returns to the foreground.</summary>
        public void CheckConnection() => signedIn?.Driver.Feed(new Input.Hint());

        /// <summary>Connects again after <see cref="LinkState.Offline"/>, for example when another device took the session over.</summary>
        /// <exception cref="RookeryException">Nobody is signed in, or the client is disposed.</exception>
        public void Connect()
        {
            if (Loop.IsClosed) throw RookeryException.Disposed();
            if (signedIn is null) throw RookeryException.NotSignedIn();
            if (Link == LinkState.Offline) signedIn.MayReplace = true;
            signedIn.Driver.Feed(new Input.Start());
        }

        /// <summary>Ends the session. Seats and tickets are given up at once, except lasting seats in matches that sleep; the account stays.</summary>
        public void Close()
        {
            End();
            signIns.Cancel(Loop.IsClosed ? RookeryException.Disposed() : RookeryException.Overtaken());
        }

        /// <summary>Ends the session for good. It polls a last time, so that every task that is still open fails with <c>offline</c>.</summary>
        public void Dispose()
        {
            if (Loop.IsClosed) return;
            Loop.IsClosed = true;
            Close();
            if (!isPolling) Poll();
        }

        /// <summary>
        /// Makes any request of docs/reference/protocol.md, and returns its answer. Cancelling stops the waiting; a request that
        /// was sent may still take effect.
        /// </summary>
        /// <exception cref="ArgumentException">The fields cannot be written as JSON.</exception>
        public Task<Json> RequestAsync(string type, Json? fields = null, CancellationToken cancellation = default) =>
            RequestAsync(type, fields, answer => answer, cancellation);

        /// <summary>
        /// Calls one of a module's functions, and returns its result. The call takes effect once, even if it is retried after a
        /// lost connection.
        /// </summary>
        /// <param name="module">The module's name.</param>
        /// <param name="function">The function's name.</param>
        /// <param name="data">The function's argument.</param>
        /// <param name="key">An idempotency key: the call takes effect once per key, even across restarts of the game. Default: a new
        /// random key.</param>
        /// <param name="cancellation">Stops the waiting and the retries. A call that was sent may still take effect.</param>
        /// <exception cref="CallRefusedException">The function has refused.</exception>
        public Task<Json> CallAsync(string module, string function, Json? data = null, string? key = null, CancellationToken cancellation = default)
        {
            var fields = new Json { ["module"] = module, ["function"] = function, ["data"] = data };
            (fields["key"], fields["fresh"]) = (key ?? Guid.NewGuid().ToString("N"), key is null);
            return RequestAsync("function.call", fields, answer => Frames.ReadPayload("json", answer["data"]), cancellation);
        }

        /// <summary>Measures the round-trip time to the node in milliseconds, with the wait for the next <see cref="Poll"/>.</summary>
        public Task<double> PingAsync(CancellationToken cancellation = default)
        {
            var sentAt = Now;
            return RequestAsync("session.ping", null, _ => Now - sentAt, cancellation);
        }

        /// <summary>
        /// Sends a request, and converts its answer to the result with <paramref name="read"/>, which runs before any later push
        /// is handled.
        /// </summary>
        internal Task<T> RequestAsync<T>(string type, Json? fields, Func<Json, T> read, CancellationToken cancellation = default)
        {
            var message = MessageOf(type, fields);
            return Loop.Start<T>(cancellation, pending => Ask(message, (_, answer) => read(answer.Message), pending));
        }

        internal void Request(string type, Json? fields, Action<Json> answered, Action<Exception> failed)
        {
            var message = MessageOf(type, fields);
            signIns.After(() =>
            {
                if (signedIn is null) Loop.Post(() => failed(RookeryException.NotSignedIn()));
                else signedIn.Driver.Ask(call => new Input.Request(call, message), answer => answered(answer.Message), failed);
            });
        }

        /// <summary>Sends a request and ignores its answer.</summary>
        internal void Tell(Json message) => signedIn?.Driver.Feed(new Input.Request(0, message));

        /// <summary>Runs the work at once, or when the sign-in that is under way has ended.</summary>
        internal void WhenSignedIn<T>(Pending<T> pending, Action work) => signIns.After(() =>
        {
            if (signedIn is null) pending.Reject(Loop.IsClosed ? RookeryException.Disposed() : RookeryException.NotSignedIn());
            else if (!pending.IsDone) work();
        });

        /// <summary>
        /// Opens a bare socket, without a session, to a node that the server has advertised. Returns <c>null</c> if this client
        /// may not connect there.
        /// </summary>
        internal ISocket? Dial(string node) =>
            places.Reachable(new[] { node }).FirstOrDefault() is { } url ? signedIn?.Driver.Dial(url, FrameEncoding.Json) : null;

        /// <summary>Tells the application, inside Poll, of an error that belongs to no task.</summary>
        internal void Report(RookeryException error) => Loop.Post(() =>
        {
            if (Error is null) Log(error.InnerException is null ? error.Message : $"a handler has thrown {error.InnerException}");
            foreach (var handler in Error?.GetInvocationList() ?? Array.Empty<Delegate>())
            {
                try
                {
                    ((Action<RookeryException>)handler)(error);
                }
                catch (Exception thrown)
                {
                    Log($"a handler of Error has thrown {thrown}");
                }
            }
        });

        private static Json MessageOf(string type, Json? fields)
        {
            if (fields is { HasValue: true, Kind: not JsonKind.Object }) throw new ArgumentException("the fields of a request are an object", nameof(fields));
            return Frames.CopyMessage((fields ?? Json.Absent).With("type", type ?? throw new ArgumentNullException(nameof(type))));
        }

        partial void OnCreated();

        partial void OnPoll();

        partial void OnPush(Json message);

        // These two are called at once, also outside of Poll: later they would be taken for news of the next session.
        partial void OnLinkChanged(LinkState state, RookeryException? why);

        partial void OnSessionEnded();

        private void Ask<T>(Json message, Func<SignedIn, Effect.Answer, T> read, Pending<T> pending) => WhenSignedIn(pending, () =>
        {
            var asker = signedIn!;
            asker.Driver.Ask(call => new Input.Request(call, message), answer => read(asker, answer), pending);
        });

        private void End()
        {
            if (signedIn is null) return;
            OnSessionEnded();
            signedIn.Driver.Feed(new Input.Stop());
        }

        private void Hear(SignedIn from, Effect effect)
        {
            if (effect is Effect.Renew) Renew(from);
            else if (effect is Effect.Link link) HearLink(from, link);
            else if (effect is Effect.Match match) Loop.Post(() => HearMatch(from, match));
            else if (effect is Effect.Push push) Loop.Post(() => HearPush(push.Message));
        }

        private void HearLink(SignedIn from, Effect.Link link)
        {
            var why = link.Why is null ? null : RookeryException.Of(link.Why);
            var state = from.Link = link.State switch
            {
                Machine.LinkState.Online => LinkState.Online,
                Machine.LinkState.Retrying => LinkState.Retrying,
                _ => LinkState.Offline,
            };
            if (state == LinkState.Online) (from.MayReplace, from.Opener) = (false, from.Identity);
            // The word may come late, when another sign-in is stored.
            if (why?.Details["reason"].AsString() == "signed_out") accounts.Forget(from.Opener);
            OnLinkChanged(state, why);
            Loop.Post(() => Loop.Raise(LinkChanged, state, why));
        }

        private void HearPush(Json message)
        {
            IsPushTaken = false;
            OnPush(message);
            if (IsPushTaken) return;
            if (message["type"].AsString() == "error") Report(RookeryException.Of(message));
            else if (message["type"].AsString() == "match.settled") Loop.Raise(Settled, message["match"].AsString(), message["commits"].AsString());
            else Loop.Raise(Push, message);
        }

        private void HandlerFailed(Exception error) =>
            Report(new RookeryException(new Reason("handler_failed", $"a handler has thrown: {error.Message}"), error));

        private void Log(string text)
        {
            try
            {
                log($"Rookery: {text}");
            }
            catch (Exception)
            {
                // There is nobody left to tell.
            }
        }
    }
}
