// Several tabs of a WebGL build with one account.

#nullable enable

using System.Collections.Generic;
using Rookery.Tests.Client;

namespace Rookery.Tests.WebGL
{
    public static class TabTests
    {
        private const string Key = "rookery:http://one.test";

        [Test]
        public static void NoTabShowsARefreshTokenThatAnotherHasUsed()
        {
            var fresh = new Browser();
            Guest(fresh.Open(), "p1");
            foreach (var browser in new[] { fresh, Released("game", "p1") })
            {
                var (first, second) = (Resumed(browser.Open()), Resumed(browser.Open()));
                Check.Equal(("r1", "r2", "r3"), (Renew(first, 2), Renew(second, 3), Renew(Resumed(browser.Open()), 4)));
            }
        }

        [Test]
        public static void TabsThatStartTogetherPlayAsTheStoredGuest()
        {
            var browser = new Browser();
            var (first, second) = (new Rig(other: browser.Open()), new Rig(other: browser.Open()));
            first.Client.SignInAsGuestAsync();
            second.Client.SignInAsGuestAsync();
            first.Respond(Rig.Tokens("p1", 1));
            second.Respond(Rig.Tokens("p2", 2));
            Check.Equal(("p1", "p1", "p1"), (first.Client.Player, second.Client.Player, PlayerOf(browser.Open())));
        }

        [Test]
        public static void ALogoutHoldsInTabsThatHaveLoadedTheAccount()
        {
            var browser = Released("game", "p1");
            var (first, second) = (Resumed(browser.Open()), browser.Open());
            first.Client.LogoutAsync();
            Check.Equal(("", "", ""), (PlayerOf(second), PlayerOf(browser.Open()), browser.IndexedDb["game"].GetValueOrDefault(Key) ?? ""));
        }

        [Test]
        public static void EachFolderKeepsTheGuestThatTheReleasedPackageHasStored()
        {
            var browser = Released("other", "p2", Released("game", "p1"));
            Renew(Resumed(browser.Open()), 2);
            Guest(browser.Open("new"), "p3");
            Check.Equal(("p1", "p2", "p3"), (PlayerOf(browser.Open()), PlayerOf(browser.Open("other")), PlayerOf(browser.Open("new"))));
        }

        [Test]
        public static void AGuestOutlivesAnUploadToAnotherFolder()
        {
            var browser = new Browser();
            Guest(browser.Open("upload-1"), "p1");
            Check.Equal("p1", PlayerOf(browser.Open("upload-2")));
        }

        [Test]
        public static void PlayerPrefsHaveTheAccountWhileLocalStorageIsFull()
        {
            var browser = new Browser();
            var rig = Guest(browser.Open(), "p1");
            browser.IsFull = true;
            Renew(rig, 2);
            browser.IsFull = false;
            Check.Equal(("r2", "r3"), (Renew(Resumed(browser.Open()), 3), Renew(Resumed(browser.Open()), 4)));
        }

        [Test]
        public static void APortalStoresOnlyTheGuest()
        {
            var browser = new Browser { IsInPortal = true };
            var tab = browser.Open();
            Guest(tab, "p1");
            tab.Save(Key, Rig.Tokens("p2", 1).With("aside", Json.Parse(tab.Load(Key)!)).ToString());
            Check.Equal(("p2", "p1"), (PlayerOf(tab), PlayerOf(browser.Open())));
        }

        private static Browser Released(string folder, string player, Browser? browser = null)
        {
            browser ??= new Browser();
            browser.IndexedDb[folder] = new Dictionary<string, string> { [Key] = Rig.Tokens(player, 1).With("guest", new Json()).ToString() };
            return browser;
        }

        private static string PlayerOf(Tab tab) => Json.Parse(tab.Load(Key) ?? "null")["player"].AsString();

        private static Rig Guest(Tab tab, string player)
        {
            var rig = new Rig(other: tab);
            rig.Client.SignInAsGuestAsync();
            rig.Respond(Rig.Tokens(player, 1));
            rig.Open();
            return rig;
        }

        private static Rig Resumed(Tab tab)
        {
            var rig = new Rig(other: tab);
            rig.Client.ResumeAsync();
            rig.Open();
            return rig;
        }

        /// <summary>Makes the tab renew its tokens, and returns the refresh token that it sent.</summary>
        private static string Renew(Rig rig, int next)
        {
            rig.ExpireToken();
            var shown = rig.Call.Body["refresh_token"].AsString();
            rig.Respond(Rig.Tokens("p1", next));
            return shown;
        }
    }
}
