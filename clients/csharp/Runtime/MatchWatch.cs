// A list of matches that is kept up to date. It polls while the client is online.

#nullable enable

using System;
using System.Collections.Generic;

namespace Rookery
{
    internal sealed class MatchWatch : IDisposable
    {
        // Below the 2 s for which a node shares an answer, so a watcher gets each of them.
        private const double PollMs = 1500;

        private readonly RookeryClient client;
        private readonly Json fields;
        private readonly Action<IReadOnlyList<ListedMatch>> show;
        private Json? shown;
        private string? failure;
        private double dueAt = double.NegativeInfinity;
        private bool isAsking;
        private bool isStopped;

        public MatchWatch(RookeryClient client, Json fields, Action<IReadOnlyList<ListedMatch>> show)
        {
            (this.client, this.fields, this.show) = (client, fields, show);
            client.Loop.Watch(HasEnded);
        }

        public void Dispose() => isStopped = true;

        private bool HasEnded()
        {
            if (isStopped || client.Loop.IsClosed) return true;
            if (isAsking || client.Link != LinkState.Online || client.Now < dueAt) return false;
            (isAsking, dueAt) = (true, client.Now + PollMs);
            client.Request("match.list", fields, Answered, Failed);
            return false;
        }

        private void Answered(Json answer)
        {
            (isAsking, failure) = (false, null);
            if (isStopped || answer["matches"].Equals(shown)) return;
            // The application may change the labels that it is given.
            shown = Json.Parse(answer["matches"].ToString());
            client.Loop.Raise(show, new MatchPage(answer).Matches);
        }

        private void Failed(Exception error)
        {
            isAsking = false;
            if (isStopped || error is not RookeryException refusal) return;
            dueAt = Math.Max(dueAt, client.Now + refusal.Details["retry_ms"].AsDouble());
            if (client.Link != LinkState.Online || refusal.Retry || refusal.Code == "offline" || refusal.Code == failure) return;
            failure = refusal.Code;
            client.Report(refusal);
        }
    }
}
