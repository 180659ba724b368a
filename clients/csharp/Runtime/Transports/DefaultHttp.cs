// HTTP by `HttpClient`.

#nullable enable

using System;
using System.Net.Http;
using System.Net.Http.Headers;
using System.Net.Security;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery.Transports
{
    internal sealed class DefaultHttp : IHttp, IDisposable
    {
        private const int ResponseMax = 128 << 20;

        private readonly RemoteCertificateValidationCallback? trust;
        private HttpClient? client;

        public DefaultHttp(RemoteCertificateValidationCallback? trust) => this.trust = trust;

        public IHttpCall Post(string url, string json, string? bearerToken)
        {
            var request = new HttpRequestMessage(HttpMethod.Post, url) { Content = new StringContent(json, Encoding.UTF8, "application/json") };
            if (bearerToken != null) request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", bearerToken);
            // These calls are rare, and a connection that was kept may have died in between.
            request.Headers.ConnectionClose = true;
            return new Call(client ??= MakeClient(), request);
        }

        public void Dispose()
        {
            client?.Dispose();
            client = null;
        }

        private HttpClient MakeClient()
        {
            // A password is not to follow a redirect.
            var handler = new HttpClientHandler { AllowAutoRedirect = false, UseCookies = false };
            if (trust != null) handler.ServerCertificateCustomValidationCallback = (request, certificate, chain, errors) => trust(request, certificate, chain, errors);
            return new HttpClient(handler) { MaxResponseContentBufferSize = ResponseMax, Timeout = Timeout.InfiniteTimeSpan };
        }

        private sealed class Call : IHttpCall
        {
            private readonly CancellationTokenSource stop = new CancellationTokenSource();
            private readonly Task<(int, string)> response;

            // On another thread, because the first request looks for a proxy and for the host before it returns.
            public Call(HttpClient client, HttpRequestMessage request) => response = Task.Run(() => SendAsync(client, request));

            public bool TryGetResponse(out int status, out string body)
            {
                var hasEnded = response.IsCompleted;
                (status, body) = hasEnded ? response.Result : (0, "");
                return hasEnded;
            }

            public void Dispose()
            {
                if (!response.IsCompleted) stop.Cancel();
            }

            private async Task<(int, string)> SendAsync(HttpClient client, HttpRequestMessage request)
            {
                try
                {
                    using var answer = await client.SendAsync(request, stop.Token).ConfigureAwait(false);
                    return ((int)answer.StatusCode, Encoding.UTF8.GetString(await answer.Content.ReadAsByteArrayAsync().ConfigureAwait(false)));
                }
                catch (Exception error)
                {
                    return (0, error.GetBaseException().Message);
                }
                finally
                {
                    request.Dispose();
                }
            }
        }
    }
}
