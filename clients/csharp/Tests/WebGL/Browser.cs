// Stands in for what a WebGL build stores in a browser. Unity's start-up code copies IndexedDB into memory once (`FS.syncfs(true)`), and
// `PlayerPrefs.Save` writes that copy back. Each folder of a site has its own PlayerPrefs, and the site has one localStorage.

#nullable enable

using System.Collections.Generic;
using Rookery.Tests.WebGL;

namespace Rookery.Tests.WebGL
{
    internal sealed class Browser
    {
        public Dictionary<string, Dictionary<string, string>> IndexedDb { get; } = new Dictionary<string, Dictionary<string, string>>();
        public Dictionary<string, string> LocalStorage { get; } = new Dictionary<string, string>();
        public bool IsFull { get; set; }
        public bool IsInPortal { get; set; }

        public Tab Open(string folder = "game") => new Tab(this, folder);
    }

    /// <summary>The Unity package's token store, as it runs in one simulated browser tab.</summary>
    internal sealed class Tab : ITokenStore
    {
        private readonly Unity.PlayerPrefsTokenStore store = new Unity.PlayerPrefsTokenStore();

        public Tab(Browser browser, string folder) =>
            (Browser, Folder, Prefs) = (browser, folder, new Dictionary<string, string>(browser.IndexedDb.GetValueOrDefault(folder) ?? new Dictionary<string, string>()));

        public static Tab Running { get; private set; } = null!;

        public Browser Browser { get; }
        public string Folder { get; }
        public Dictionary<string, string> Prefs { get; }

        public string? Load(string key)
        {
            Running = this;
            return store.Load(key);
        }

        public void Save(string key, string? value)
        {
            Running = this;
            store.Save(key, value);
        }
    }
}

namespace Rookery.Unity
{
    internal static class LocalStorage
    {
        public static bool IsInPortal => Tab.Running.Browser.IsInPortal;

        public static string? Read(string item) => Tab.Running.Browser.LocalStorage.GetValueOrDefault(item);

        public static bool TryWrite(string item, string text)
        {
            var browser = Tab.Running.Browser;
            browser.LocalStorage.Remove(item);
            return !browser.IsFull && browser.LocalStorage.TryAdd(item, text);
        }
    }
}

namespace UnityEngine
{
    internal static class Application
    {
        public static string persistentDataPath => $"/idbfs/{Tab.Running.Folder}";
    }

    internal static class PlayerPrefs
    {
        public static bool HasKey(string key) => Tab.Running.Prefs.ContainsKey(key);

        public static string GetString(string key) => Tab.Running.Prefs.GetValueOrDefault(key) ?? "";

        public static void SetString(string key, string value) => Tab.Running.Prefs[key] = value;

        public static void DeleteKey(string key) => Tab.Running.Prefs.Remove(key);

        public static void Save() => Tab.Running.Browser.IndexedDb[Tab.Running.Folder] = new Dictionary<string, string>(Tab.Running.Prefs);
    }
}
