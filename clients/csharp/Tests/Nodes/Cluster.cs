// Real nodes on loopback with one SQLite file, in a folder that is removed with them.

#nullable enable

using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net.Http;
using System.Threading.Tasks;

namespace Rookery.Tests.Nodes
{
    public sealed class ClusterOptions
    {
        public int Nodes { get; set; } = 1;

        /// <summary>The text of a configuration file for all nodes.</summary>
        public string Toml { get; set; } = "";

        /// <summary>If set, the nodes serve TLS with this certificate.</summary>
        public Certificate? Certificate { get; set; }

        /// <summary>Whether players reach each node through a <see cref="Relay"/>, which can cut their sockets.</summary>
        public bool HasRelays { get; set; }

        /// <summary>Whether clients move to the node that runs their match.</summary>
        public bool IsDirect { get; set; }
    }

    public sealed class Cluster : IDisposable
    {
        private readonly List<Node> nodes = new List<Node>();
        private readonly List<RookeryClient> clients = new List<RookeryClient>();
        private readonly HttpClient http = new HttpClient(new HttpClientHandler { UseProxy = false });

        /// <summary>Starts the nodes, and waits until each knows the others.</summary>
        public Cluster(ClusterOptions? options = null)
        {
            options ??= new ClusterOptions();
            try
            {
                File.WriteAllText(Path.Combine(Folder, "nodes.toml"), options.Toml);
                while (nodes.Count < options.Nodes) nodes.Add(Start($"node-{nodes.Count + 1}", options));
                int ReadyOf(Node node) => Ask("/v1/cluster", node)["nodes"].Items.Count(other => other["state"].AsString() == "ready");
                Until(() => nodes.Count == 1 || nodes.All(node => ReadyOf(node) == nodes.Count), "each node knows the others");
            }
            catch
            {
                Dispose();
                throw;
            }
        }

        public string Folder { get; } = Directory.CreateDirectory(Path.Combine(Path.GetTempPath(), $"rookery-csharp-{Guid.NewGuid():N}")).FullName;

        public IReadOnlyList<Node> Nodes => nodes;

        private Node Living => nodes.First(node => node.IsAlive);

        /// <summary>Publishes a script, given by its text.</summary>
        public void Publish(string script)
        {
            File.WriteAllText(Path.Combine(Folder, "match.js"), script);
            Operate("module", "publish", "match.js", "--no-compile");
        }

        /// <summary>Runs a command of the server against the cluster, and returns what it has printed.</summary>
        public string Operate(params string[] arguments) => Command.Run(Command.Server, arguments.Append("--ops").Append(Living.Ops), Folder);

        /// <summary>Reads from the operators' interface.</summary>
        public Json Ask(string path, Node? node = null) => Json.Parse(http.GetStringAsync((node ?? Living).Ops + path).GetAwaiter().GetResult());

        /// <summary>Posts an empty object to the operators' interface.</summary>
        public Json Post(string path)
        {
            using var body = new StringContent("{}", System.Text.Encoding.UTF8, "application/json");
            using var answer = http.PostAsync(Living.Ops + path, body).GetAwaiter().GetResult();
            return Json.Parse(answer.EnsureSuccessStatusCode().Content.ReadAsStringAsync().GetAwaiter().GetResult());
        }

        /// <summary>Creates a client that <see cref="Until"/> and <see cref="Wait"/> poll, and that is disposed with the cluster.</summary>
        public RookeryClient Client(int node = 0, RookeryOptions? options = null)
        {
            clients.Add(new RookeryClient(nodes[node].Url, options));
            return clients[clients.Count - 1];
        }

        /// <summary>A <see cref="Client"/> that is signed in as a new guest.</summary>
        public RookeryClient Guest(string name, int node = 0, RookeryOptions? options = null)
        {
            var client = Client(node, options);
            Wait(client.SignInAsGuestAsync(name));
            return client;
        }

        /// <summary>Polls all clients until the condition holds.</summary>
        public void Until(Func<bool> holds, string what) => Pump.Until(clients, holds, what);

        /// <summary>Polls all clients until the task is done.</summary>
        public void Wait(Task task)
        {
            Until(() => task.IsCompleted, "the task is done");
            task.GetAwaiter().GetResult();
        }

        public T Wait<T>(Task<T> task)
        {
            Until(() => task.IsCompleted, "the task is done");
            return task.GetAwaiter().GetResult();
        }

        /// <summary>Polls all clients until the task has failed, and returns its error.</summary>
        public RookeryException Refusal(Task task) => Check.Throws<RookeryException>(() => Wait(task));

        public void Dispose()
        {
            try
            {
                foreach (var client in clients) client.Dispose();
            }
            finally
            {
                foreach (var node in nodes) node.Dispose();
                http.Dispose();
                Directory.Delete(Folder, true);
            }
        }

        private Node Start(string name, ClusterOptions options)
        {
            var settings = new Dictionary<string, string>
            {
                ["NODE__NAME"] = name,
                ["NODE__DATA_DIR"] = Path.Combine(Folder, name),
                ["STORE__URL"] = $"sqlite://{Path.Combine(Folder, "shared.db")}",
                ["CLUSTER__SECRET"] = "a secret of the tests, for loopback only",
                ["CLUSTER__SEEDS"] = nodes.FirstOrDefault()?.Peer ?? "",
                ["CLUSTER__REBALANCE"] = "false",
                ["CLUSTER__DIRECT"] = options.IsDirect ? "true" : "false",
                ["LISTEN__CLIENT"] = "127.0.0.1:0",
                ["LISTEN__PEER"] = "127.0.0.1:0",
                ["LISTEN__OPS"] = "127.0.0.1:0",
            };
            if (options.Certificate is { } certificate) (settings["TLS__CERT"], settings["TLS__KEY"]) = (certificate.Chain, certificate.Key);
            var scheme = options.Certificate is null ? "http" : "https";
            var relay = options.HasRelays ? new Relay() : null;
            if (relay is { }) settings["ADVERTISE__CLIENT"] = Node.UrlOf(scheme, relay.Port);
            return new Node(name, Folder, settings, scheme, relay);
        }
    }
}
