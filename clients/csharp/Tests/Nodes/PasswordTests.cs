// A password's whole life on real nodes.

#nullable enable

using System.Collections.Generic;
using System.Linq;
using Rookery.Tests.Client;

namespace Rookery.Tests.Nodes
{
    public static class PasswordTests
    {
        [Test]
        public static void APasswordIsChangedResetAndRemoved()
        {
            using var cluster = new Cluster(new ClusterOptions { Nodes = 2 });
            var (own, theirs) = (new FakeStore(), new FakeStore());
            var ana = cluster.Client(0, new RookeryOptions { TokenStore = own });
            cluster.Wait(ana.RegisterAsync("Ana", "the first password"));
            cluster.Wait(ana.Account.LinkDeviceAsync("the other device"));
            var other = cluster.Client(1, new RookeryOptions { TokenStore = theirs });
            cluster.Wait(other.SignInAsGuestAsync(device: "the other device"));
            cluster.Wait(other.PingAsync());
            cluster.Wait(ana.PingAsync());
            var player = ana.Player;
            Check.Equal(player, other.Player);
            var (ofAna, ofOther) = (Links(ana), Links(other));

            Check.Equal("forbidden wrong_password", Why(cluster.Refusal(ana.Account.ChangePasswordAsync("a wrong password", "the second password"))));
            Check.Equal("password", Kinds(cluster.Wait(ana.Account.ChangePasswordAsync("the first password", "the second password"))));
            cluster.Until(() => other.Link == LinkState.Offline, "the other device is signed out");
            cluster.Wait(ana.PingAsync());
            Check.Equal(("", "Offline unauthenticated signed_out"), (string.Join(", ", ofAna), string.Join(", ", ofOther)));
            var told = "";
            other.Error += error => told = error.Code;
            cluster.Wait(other.SignInAsGuestAsync(device: "the other device"));
            cluster.Wait(other.PingAsync());
            Check.Equal(("account_replaced", false), (told, other.Player == player));
            Check.Equal("unauthenticated", cluster.Refusal(other.LoginAsync("Ana", "the first password")).Code);

            var code = cluster.Post($"/v1/players/{player}/password-reset")["code"].AsString();
            var stranger = cluster.Client(1);
            var reset = cluster.Wait(stranger.ResetPasswordAsync(code, "the third password"));
            Check.Equal((player, "Ana", "password", ""), (reset.Player, reset.Name, Kinds(reset.Credentials), stranger.Player));
            cluster.Until(() => ana.Link == LinkState.Offline, "the reset ends every sign-in");
            cluster.Wait(ana.LoginAsync(reset.Name, "the third password"));
            Check.Equal("unauthenticated code", Why(cluster.Refusal(ana.ResetPasswordAsync(code, "the fourth password"))));
            cluster.Wait(ana.PingAsync());
            Check.Equal(player, Json.Parse(own.Text!)["player"].AsString());

            Check.Equal("account.conflict last_credential", Why(cluster.Refusal(ana.Account.RemovePasswordAsync("the third password"))));
            cluster.Wait(ana.Account.LinkDeviceAsync("her own device"));
            Check.Equal("device", Kinds(cluster.Wait(ana.Account.RemovePasswordAsync("the third password"))));
            Check.Equal("unauthenticated", cluster.Refusal(other.LoginAsync("Ana", "the third password")).Code);
        }

        // The session was opened by the guest's sign-in, and the claim makes another.
        [Test]
        public static void AGuestWhoHasJustClaimedPlaysOnAfterAChange()
        {
            using var cluster = new Cluster();
            var (ana, other) = (cluster.Guest("Ana"), cluster.Client());
            cluster.Wait(ana.PingAsync());
            cluster.Wait(ana.ClaimAsync("Ana", "the first password"));
            cluster.Wait(other.LoginAsync("Ana", "the first password"));
            cluster.Wait(other.PingAsync());
            cluster.Wait(ana.Account.ChangePasswordAsync("the first password", "the second password"));
            cluster.Until(() => other.Link == LinkState.Offline, "the other device is signed out");
            cluster.Wait(ana.PingAsync());
        }

        private static List<string> Links(RookeryClient client)
        {
            var links = new List<string>();
            client.LinkChanged += (state, why) => links.Add($"{state} {Why(why)}");
            return links;
        }

        private static string Why(RookeryException? error) => $"{error?.Code} {error?.Details["reason"].AsString()}";

        private static string Kinds(IEnumerable<Credential> credentials) => string.Join(" ", credentials.Select(credential => credential.Kind));
    }
}
