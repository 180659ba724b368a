// Signing in, renewing tokens and keeping them.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery.Tests.Client
{
    public static class SignInTests
    {
        [Test]
        public static void OfSeveralAddressesTheOneThatAnswersFirstIsAskedFirst()
        {
            var rig = new Rig(urls: new[] { "http://far.test", "http://near.test" });
            _ = rig.Client.SignInAsGuestAsync("Ada");
            rig.Pass();
            Check.Equal((2, 0), (rig.Sockets.Count, rig.Calls.Count));
            rig.Socket.Events.Enqueue(SocketEvent.Opened());
            rig.Pass();
            Check.Equal(("http://near.test/v1/auth/guest", true), (rig.Call.Url, rig.Sockets.TrueForAll(socket => socket.IsDisposed)));
            rig.Respond(Rig.Error("unavailable"), 503);
            Check.Equal("http://far.test/v1/auth/guest", rig.Call.Url);
        }

        [Test]
        public static void TheNextSignInSearchesAgainIfNoAddressHasAnswered()
        {
            var rig = new Rig(urls: new[] { "http://far.test", "http://near.test" });
            _ = rig.Client.SignInAsGuestAsync("Ada");
            rig.Pass();
            rig.Pass(3000);
            rig.Respond(Rig.Error("forbidden"), 403);
            _ = rig.Client.SignInAsGuestAsync("Ada");
            rig.Pass();
            rig.Socket.Events.Enqueue(SocketEvent.Opened());
            rig.Pass();
            Check.Equal((4, "http://near.test/v1/auth/guest"), (rig.Sockets.Count, rig.Call.Url));
        }

        [Test]
        public static void AStoredGuestComesBackWithoutACall()
        {
            var rig = new Rig(Rig.Online().Store);
            var resumed = rig.Client.ResumeAsync();
            rig.Open();
            Check.Equal((true, "Ada", 0, LinkState.Online), (Rig.Result(resumed), rig.Client.Name, rig.Calls.Count, rig.Client.Link));
            Check.Equal(("ws://one.test/v1/ws", "a1", 1), (rig.Socket.Url, rig.Socket.Sent[0]["token"].AsString(), rig.Socket.Sent[0]["state"].AsInt()));
        }

        [Test]
        public static void AStoreThatIsDamagedOrThrowsDoesNotStopTheGame()
        {
            Check.Equal(LinkState.Online, Rig.Online(new FakeStore { Text = "{\"access" }).Client.Link);
            var rig = Rig.Online(new FakeStore { Throws = true });
            rig.Client.Close();
            var resumed = rig.Client.ResumeAsync();
            rig.Pass();
            Check.That(Rig.Result(resumed));
            Check.That(rig.Logged.Single().Contains("the store has failed: locked"));
        }

        [Test]
        public static void AGuestIsNotOverwrittenBecauseTheStoreCouldNotBeReadForAMoment()
        {
            var rig = new Rig(new FakeStore { Text = Rig.Online().Store.Text, Throws = true });
            rig.Client.SignInAsGuestAsync();
            rig.Respond(Rig.Tokens("p2", 7));
            rig.Open();
            rig.Store.Throws = false;
            rig.ExpireToken();
            rig.Respond(Rig.Tokens("p2", 8));
            Check.Equal(("r7", "r1"), (rig.Call.Body["refresh_token"].AsString(), rig.Store.RefreshToken));
        }

        [Test]
        public static void ALoginKeepsTheGuestWhileTheStoreCannotBeRead()
        {
            var rig = Rig.Online();
            rig.Store.Throws = true;
            rig.Client.LoginAsync("Ana", "correct horse");
            rig.Respond(Rig.Tokens("p2", 7));
            rig.Open();
            rig.Store.Throws = false;
            rig.ExpireToken();
            rig.Respond(Rig.Tokens("p2", 8));
            Check.Equal("r1", Json.Parse(rig.Store.Text!)["aside"]["refresh_token"].AsString());
        }

        [Test]
        public static void RenewalUsesTheStoredTokenAndStoresTheNext()
        {
            var rig = Rig.Online();
            rig.Store.Text = Rig.Tokens("p1", 2).ToString();
            rig.ExpireToken();
            Check.Equal(("http://one.test/v1/auth/refresh", "r2"), (rig.Call.Url, rig.Call.Body["refresh_token"].AsString()));
            rig.Respond(Rig.Tokens("p1", 3));
            rig.Open();
            Check.Equal(("a3", "r3", LinkState.Online), (rig.Socket.Sent[0]["token"].AsString(), rig.Store.RefreshToken, rig.Client.Link));
        }

        [Test]
        public static void RenewalGoesToTheNextNodeWhenOneIsSilent()
        {
            var rig = Rig.Online();
            rig.ExpireToken();
            var silent = rig.Call;
            rig.Pass(8000);
            Check.Equal((true, "http://two.test/v1/auth/refresh"), (silent.IsDisposed, rig.Call.Url));
        }

        [Test]
        public static void RenewalsTakeTurns()
        {
            var rig = Rig.Online();
            rig.Client.ClaimAsync("Ada", "a long password");
            rig.Respond(Rig.Error("unauthenticated"), 401);
            rig.ExpireToken();
            rig.Respond(Rig.Tokens("p1", 2));
            Check.Equal("r1 r2", string.Join(" ", rig.Calls.Select(call => call.Body["refresh_token"].AsStringOrNull()).OfType<string>()));
            Check.That(rig.Calls.Exists(call => call.Token == "a2"), "the claim is repeated with the new token");
        }

        [Test]
        public static void AGuestWhoIsGoneIsReplacedOnlyBeforeTheSessionOpens()
        {
            var playing = Rig.Online();
            var rig = new Rig(new FakeStore { Text = playing.Store.Text });
            playing.ExpireToken();
            playing.Respond(Rig.Error("unauthenticated"), 401);
            Check.Equal((LinkState.Offline, "r1"), (playing.Client.Link, playing.Store.RefreshToken));

            var codes = new List<string>();
            rig.Client.Error += error => codes.Add(error.Code);
            rig.Client.SignInAsGuestAsync();
            rig.Open(Rig.Error("unauthenticated"));
            rig.Respond(Rig.Error("unauthenticated"), 401);
            rig.Respond(Rig.Tokens("p2", 7));
            Check.Equal(("account_replaced", "p2", "r7"), (codes.Single(), rig.Client.Player, rig.Store.RefreshToken));
        }

        [Test]
        public static void EqualSignInsShareAnAttemptAndRequestsWaitForIt()
        {
            var rig = new Rig();
            var early = rig.Client.PingAsync();
            var (first, second) = (rig.Client.LoginAsync("Ada", "secret"), rig.Client.LoginAsync("Ada", "secret"));
            rig.Client.PingAsync();
            rig.Respond(Rig.Tokens("p1", 1));
            rig.Open();
            Check.Equal(("offline", 1, 1), (Rig.CodeOf(early), rig.Calls.Count, rig.Socket.Count("session.ping")));
            Check.That(first.IsCompletedSuccessfully && second.IsCompletedSuccessfully);
        }

        [Test]
        public static void TheLastSignInWinsAndTheOtherIsRevoked()
        {
            var rig = new Rig();
            var first = rig.Client.LoginAsync("Ada", "secret");
            var second = rig.Client.SignInWithProviderAsync("discord", new Proof { Code = "c" });
            rig.Respond(Rig.Tokens("p2", 2).With("created", true).With("provider_token", "theirs"));
            rig.Calls[0].Response = (200, Rig.Tokens("p1", 1).ToString());
            rig.Pass();
            Check.Equal(("aborted", "p2", "r1"), (Rig.CodeOf(first), rig.Client.Player, rig.Call.Body["refresh_token"].AsString()));
            Check.Equal((true, "theirs", false), (Rig.Result(second).Created, Rig.Result(second).ProviderToken, rig.Store.Text!.Contains("theirs")));
        }

        [Test]
        public static void ACancelledSignInOpensNoSessionAndKeepsItsGuest()
        {
            var (rig, stop) = (new Rig(), new CancellationTokenSource());
            var signIn = rig.Client.SignInAsGuestAsync(cancellation: stop.Token);
            stop.Cancel();
            Check.That(!signIn.IsCompleted, "it completes only in Poll");
            rig.Respond(Rig.Tokens("p1", 1));
            Check.Equal((true, 0, "r1"), (signIn.IsCanceled, rig.Sockets.Count, rig.Store.RefreshToken));
        }

        [Test]
        public static void ARegistrationIsNotRepeatedAndItsErrorNamesTheCause()
        {
            var rig = Rig.Online();
            var register = rig.Client.RegisterAsync("Ada", "secret");
            rig.Call.Response = (0, "Connection reset");
            rig.Pass();
            Check.Equal(("network", 2), (Rig.CodeOf(register), rig.Calls.Count));
            Check.That(register.Exception!.InnerException!.Message.Contains("Connection reset"));
        }

        [Test]
        public static void TheAnswerOfAnotherKindOfServerSignsNobodyIn()
        {
            var rig = new Rig();
            var signIn = rig.Client.SignInAsGuestAsync();
            rig.Respond(new Json { ["ok"] = true });
            Check.Equal(("network", 0), (Rig.CodeOf(signIn), rig.Sockets.Count));
        }

        [Test]
        public static void TheAnswerOfAnotherKindOfServerChangesNoAccount()
        {
            var rig = Rig.Online();
            var portal = new Json { ["ok"] = true, ["access_token"] = "of the portal" };
            foreach (var call in new Func<Task>[] { () => rig.Client.Account.DeleteAsync(), () => rig.Client.Account.CredentialsAsync(), () => rig.Client.Account.ExportAsync() })
            {
                var task = call();
                rig.Respond(portal);
                rig.Respond(portal);
                Check.Equal(("network", "r1"), (Rig.CodeOf(task), rig.Store.RefreshToken));
            }
            rig.ExpireToken();
            rig.Respond(portal);
            rig.Respond(portal);
            Check.Equal(("r1", LinkState.Retrying), (rig.Store.RefreshToken, rig.Client.Link));
        }

        [Test]
        public static void ADeviceContinuesASessionOnlyAsTheSamePlayer()
        {
            foreach (var (player, link, stored) in new[] { ("p1", LinkState.Retrying, "r7"), ("p2", LinkState.Offline, "r1") })
            {
                var rig = new Rig();
                rig.Client.SignInAsGuestAsync(device: "phone");
                rig.Respond(Rig.Tokens("p1", 1));
                rig.Open();
                rig.ExpireToken();
                rig.Respond(Rig.Error("unauthenticated"), 401);
                rig.Respond(Rig.Tokens(player, 7));
                Check.Equal((link, stored), (rig.Client.Link, rig.Store.RefreshToken));
            }
        }

        [Test]
        public static void ASessionThatIsSignedOutForgetsItsRenewedTokens()
        {
            var rig = new Rig();
            rig.Client.LoginAsync("Ada", "secret");
            rig.Respond(Rig.Tokens("p1", 1));
            rig.Open();
            rig.ExpireToken();
            rig.Respond(Rig.Tokens("p1", 2));
            rig.Open();
            rig.Socket.Events.Enqueue(SocketEvent.Closed(1008, "signed_out"));
            rig.Pass();
            Check.Equal((LinkState.Offline, (string?)null), (rig.Client.Link, rig.Store.Text));
        }

        [Test]
        public static void AnExternalTokenIsAskedForAgain()
        {
            var (rig, asked) = (new Rig(), 0);
            rig.Client.SignInWithTokenAsync(_ => Task.FromResult($"x{++asked}"));
            rig.Pass();
            rig.Open(Rig.Error("unauthenticated"));
            rig.Pass();
            rig.Open();
            Check.Equal(("x2", "p1", (string?)null), (rig.Socket.Sent[0]["token"].AsString(), rig.Client.Player, rig.Store.Text));
        }

        [Test]
        public static void ASourceOfTokensThatThrowsFailsTheSignIn()
        {
            var rig = new Rig();
            var signIn = rig.Client.SignInWithTokenAsync(_ => throw new FormatException());
            rig.Pass();
            Check.That(signIn.Exception?.InnerException is FormatException);
        }

        [Test]
        public static void LogoutForgetsAtOnceAndRevokes()
        {
            var rig = Rig.Online();
            var logout = rig.Client.LogoutAsync();
            Check.Equal(((string?)null, "", 1), (rig.Store.Text, rig.Client.Player, rig.Socket.Count("session.close")));
            rig.Respond(new Json());
            Check.Equal((true, 2, "r1"), (logout.IsCompletedSuccessfully, rig.Calls.Count, rig.Call.Body["refresh_token"].AsString()));
        }

        [Test]
        public static void APlayerWhoSignsInAgainKeepsTheSession()
        {
            var rig = Rig.Online();
            var match = rig.Join();
            var again = rig.Client.SignInAsGuestAsync("Ada");
            rig.Pass();
            Check.Equal((true, 1, false), (again.IsCompletedSuccessfully, rig.Sockets.Count, match.IsOver));
        }

        [Test]
        public static void LogoutWaitsForTheServerOnlyIfThereIsAToken()
        {
            var (nobody, rig) = (new Rig(), Rig.Online());
            var (idle, logout) = (nobody.Client.LogoutAsync(), rig.Client.LogoutAsync());
            nobody.Pass();
            rig.Pass();
            Check.Equal((true, false), (idle.IsCompletedSuccessfully, logout.IsCompleted));
        }
    }
}
