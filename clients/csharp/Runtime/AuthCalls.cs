// Posts to `/v1/auth/…`, at one node after the other until one answers. No caller can cancel: an answer with new tokens must not be lost.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using Rookery.Machine;

namespace Rookery
{
    internal sealed class AuthCalls
    {
        private const double AnswerMs = 8000;
        // A password waits its turn in the node's queue.
        private const double PasswordMs = 30_000;
        // An export has all that a player has stored, which the default limits let be 32 MB.
        private const double ExportMs = 120_000;

        private readonly Places places;
        private readonly IHttp http;
        private readonly Loop loop;

        public AuthCalls(Places places, IHttp http, Loop loop) => (this.places, this.http, this.loop) = (places, http, loop);

        /// <summary>Posts to <c>/v1/auth/CALL</c>. Either <c>done</c> or <c>failed</c> is called later, inside Poll.</summary>
        public void Post(string call, Json body, string? token, Action<Json> done, Action<RookeryException> failed)
        {
            var (text, left) = (body.ToString(), new Queue<string>(places.All));
            var withinMs = call == "export" ? ExportMs : body["password"].HasValue ? PasswordMs : AnswerMs;
            RookeryException? refusal = null;
            Next();

            void Next()
            {
                var place = left.Dequeue();
                Send($"{place}/v1/auth/{call}", text, token, withinMs, (status, response) => Hear(place, status, response));
            }

            void Hear(string place, int status, string response)
            {
                var answer = Read(response);
                if (status is >= 200 and < 300 && answer != null && IsAnswerTo(call, answer))
                {
                    done(answer);
                    return;
                }
                var isRefusal = status >= 400 && IsCode(answer?["code"].AsStringOrNull());
                if (isRefusal) refusal = RookeryException.Of(answer!);
                // The refusal of an earlier node would have the call repeated.
                else if (WorksOnce(call)) refusal = null;
                var cause = status == 0 ? response : $"HTTP {status}, and not the answer of a Rookery server";
                if (loop.IsClosed) failed(RookeryException.Disposed());
                else if (left.Count > 0 && (isRefusal ? status >= 500 && (call != "reset" || IsPutOff(refusal!)) : !WorksOnce(call))) Next();
                else failed(refusal ?? new RookeryException("network", $"no node answers ({place}: {cause})"));
            }
        }

        // The answer may be lost after a registration has taken the name, or a reset has used the code up.
        private static bool WorksOnce(string call) => call is "register" or "reset";

        // After any other failure of a node, a reset may have used its code.
        private static bool IsPutOff(RookeryException refusal) => refusal.RetryMs != null || refusal.Code is "not_ready" or "draining";

        // A firewall's refusal may have a code too, such as ACCESS_DENIED.
        private static bool IsCode(string? code) => code is { Length: > 0 } && code.All(sign => sign is (>= 'a' and <= 'z') or '_' or '.');

        // A captive portal answers 200 too, and some answer JSON.
        private static bool IsAnswerTo(string call, Json answer)
        {
            bool Has(string text) => answer[text].AsString().Length > 0;
            return call switch
            {
                "guest" or "register" or "login" or "provider" or "claim" or "refresh" => Has("player") && Has("access_token") && Has("refresh_token"),
                "credentials" or "link" or "unlink" or "password" or "reset" => answer["credentials"].Kind == JsonKind.Array,
                "export" or "erase" => Has("player"),
                _ => answer.Kind == JsonKind.Object,
            };
        }

        private static Json? Read(string response)
        {
            try
            {
                return JsonReader.ReadRelayed(response);
            }
            catch (FormatException)
            {
                return null;
            }
        }

        private void Send(string url, string body, string? token, double withinMs, Action<int, string> ended)
        {
            IHttpCall request;
            try
            {
                request = loop.IsClosed ? throw RookeryException.Disposed() : http.Post(url, body, token);
            }
            catch (Exception error)
            {
                loop.Post(() => ended(0, error.Message));
                return;
            }
            var dueAt = loop.Now + withinMs;
            loop.Watch(() =>
            {
                // The response comes before the deadline: it may have waited through a pause.
                if (!HasEnded(request, out var status, out var response))
                {
                    if (loop.Now < dueAt && !loop.IsClosed) return false;
                    (status, response) = (0, "no response in time");
                }
                loop.Post(() => ended(status, response));
                request.Dispose();
                return true;
            });
        }

        private static bool HasEnded(IHttpCall request, out int status, out string response)
        {
            try
            {
                return request.TryGetResponse(out status, out response);
            }
            catch (Exception error)
            {
                (status, response) = (0, error.Message);
                return true;
            }
        }
    }
}
