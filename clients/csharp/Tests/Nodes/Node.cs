// One real node: a process of the server on loopback.

#nullable enable

using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading.Tasks;

namespace Rookery.Tests.Nodes
{
    public sealed class Node : IDisposable
    {
        private const int LinesKept = 40;
        private readonly Process process;
        private readonly ConcurrentQueue<string> log = new ConcurrentQueue<string>();

        internal Node(string name, string folder, IDictionary<string, string> settings, string scheme, Relay? relay)
        {
            (Name, Relay) = (name, relay);
            // The node ends with this process, however that ends.
            process = Command.Start(Command.Server, new[] { "node", "--config", "nodes.toml", "--exit-with-stdin" }, folder,
                settings.ToDictionary(setting => $"ROOKERY_{setting.Key}", setting => setting.Value));
            var ready = new TaskCompletionSource<string>();
            process.OutputDataReceived += (_, line) =>
            {
                if (line.Data?.StartsWith("rookery ready", StringComparison.Ordinal) != false) ready.TrySetResult(line.Data ?? "");
            };
            process.ErrorDataReceived += (_, line) =>
            {
                log.Enqueue(line.Data ?? "");
                if (log.Count > LinesKept) log.TryDequeue(out var _);
            };
            process.BeginOutputReadLine();
            process.BeginErrorReadLine();
            var found = Regex.Match(ready.Task.Wait(Pump.Patience) ? ready.Task.Result : "", @"client=\S+:(\d+) peer=(\S+) ops=(\S+)");
            if (!found.Success)
            {
                Dispose();
                throw new InvalidOperationException($"{name} did not get ready:\n{string.Join("\n", log)}");
            }
            var port = int.Parse(found.Groups[1].Value, System.Globalization.CultureInfo.InvariantCulture);
            relay?.ForwardTo(port);
            (Url, Peer, Ops) = (UrlOf(scheme, relay?.Port ?? port), found.Groups[2].Value, $"http://{found.Groups[3].Value}");
        }

        public string Name { get; }

        /// <summary>The URL at which players reach the node.</summary>
        public string Url { get; }

        public string Peer { get; }

        /// <summary>The URL of the node's listener for operators.</summary>
        public string Ops { get; }

        /// <summary>The relay between the node and its players, if the cluster was started with relays.</summary>
        public Relay? Relay { get; }

        public bool IsAlive { get; private set; } = true;

        /// <summary>Ends the process without warning.</summary>
        public void Kill()
        {
            if (!IsAlive) return;
            IsAlive = false;
            if (!process.HasExited) process.Kill();
            process.WaitForExit(10_000);
            Relay?.Dispose();
        }

        public void Dispose()
        {
            Kill();
            process.Dispose();
        }

        /// <summary>Builds a loopback URL. For HTTPS it uses `localhost`, because the certificate is for that name.</summary>
        internal static string UrlOf(string scheme, int port) => $"{scheme}://{(scheme == "https" ? "localhost" : "127.0.0.1")}:{port}";
    }
}
