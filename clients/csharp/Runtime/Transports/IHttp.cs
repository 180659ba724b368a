// HTTP as the calls for accounts use it. Like the sockets it is polled.

#nullable enable

using System;

namespace Rookery
{
    /// <summary>Makes HTTP requests.</summary>
    public interface IHttp
    {
        /// <summary>
        /// Starts a POST of <c>application/json</c>, with <c>Authorization: Bearer</c> if there is a token, and returns immediately.
        /// </summary>
        IHttpCall Post(string url, string json, string? bearerToken);
    }

    /// <summary>One HTTP request in progress. The client enforces the timeout. Disposing the request aborts it.</summary>
    public interface IHttpCall : IDisposable
    {
        /// <summary>Returns whether the request has ended. If no response came, the status is 0 and the body says why.</summary>
        bool TryGetResponse(out int status, out string body);
    }
}
