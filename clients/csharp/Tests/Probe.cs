// This client's probe for the cases that all clients share. tests/clients/README.md has its orders and reports.

#nullable enable

using System;
using System.Collections.Concurrent;
using System.IO;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery.Tests
{
    internal sealed class Probe : ITokenStore
    {
        private const int FrameMs = 15;

        private readonly string url;
        private readonly string file;
        private readonly Stream output = Console.OpenStandardOutput();
        private RookeryClient? client;
        private Match? match;

        public Probe(string url, string folder) => (this.url, file) = (url, Path.Combine(folder, "account.json"));

        private RookeryClient Client => client ?? Restart();

        public string? Load(string key) => File.ReadAllText(file) is { Length: > 0 } text ? text : null;

        // Another tab never sees half of a text.
        public void Save(string key, string? value)
        {
            var draft = $"{file}.{Guid.NewGuid():N}";
            File.WriteAllText(draft, value ?? "");
            File.Replace(draft, file, null);
        }

        /// <summary>Executes the commands that it reads from stdin, until stdin ends.</summary>
        public int Run()
        {
            if (!File.Exists(file)) File.WriteAllText(file, "");
            // On a busy machine, compiling the transport would take longer than the first call may.
            Tests.Client.HttpTests.Ask($"{Tests.Client.HttpTests.Ok}\r\n{{}}");
            using var orders = new BlockingCollection<string>();
            new Thread(() =>
            {
                using var input = new StreamReader(Console.OpenStandardInput());
                while (input.ReadLine() is { } line) orders.Add(line);
                orders.CompleteAdding();
            }).Start();
            for (; !orders.IsCompleted; client?.Poll())
            {
                if (orders.TryTake(out var line, FrameMs)) _ = AnswerAsync(Json.Parse(line));
            }
            return 0;
        }

        private async Task AnswerAsync(Json order)
        {
            try
            {
                Report(new Json { ["ok"] = await ObeyAsync(order) });
            }
            catch (Exception error)
            {
                Report(new Json { ["error"] = (error as RookeryException)?.Code ?? error.ToString(), ["message"] = error.Message });
            }
        }

        private async Task<bool> ObeyAsync(Json order)
        {
            var (what, name, password, current) = (order["do"].AsString(), order["name"].AsString(), order["password"].AsString(), order["current"].AsString());
            if (what == "resume") return await Restart().ResumeAsync();
            await (what switch
            {
                "ready" => Task.CompletedTask,
                "guest" => Restart().SignInAsGuestAsync(),
                "register" => Restart().RegisterAsync(name, password),
                "login" => Restart().LoginAsync(name, password),
                "claim" => Client.ClaimAsync(name, password),
                "loginAgain" => Client.LoginAsync(name, password),
                "logout" => Client.LogoutAsync(),
                "link" => Client.Account.LinkAsync("portal", new Proof { Token = "theirs" }),
                "credentials" => Client.Account.CredentialsAsync(),
                "changePassword" => Client.Account.ChangePasswordAsync(current, password),
                "removePassword" => Client.Account.RemovePasswordAsync(current),
                "resetPassword" => Client.ResetPasswordAsync(order["code"].AsString(), password),
                "join" => JoinAsync(),
                "send" => Task.FromResult(match!.SendAsync(order["data"])),
                _ => throw new ArgumentException($"no order {what}"),
            });
            return true;
        }

        private async Task JoinAsync()
        {
            match = await Client.QuickMatchAsync("parrot");
            match.Data += said => Report(new Json { ["data"] = said.Data.Kind == JsonKind.String ? said.Data : Json.Null });
        }

        private RookeryClient Restart()
        {
            var (before, next) = (client, new RookeryClient(url, new RookeryOptions { TokenStore = this, LearnNodes = false }));
            client = next;
            before?.Dispose();
            next.LinkChanged += (link, why) =>
            {
                if (client == next) Report(new Json { ["link"] = link.ToString().ToLowerInvariant(), ["player"] = next.Player, ["why"] = why?.Code });
            };
            return next;
        }

        private void Report(Json line) => output.Write(Encoding.UTF8.GetBytes($"{line}\n"));
    }
}
