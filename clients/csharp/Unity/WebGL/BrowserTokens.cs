// Keeps the account where all tabs of a WebGL build see it.
//
// Unity reads PlayerPrefs from IndexedDB once, when the page loads. A second tab would show a refresh token that the first has used, and the
// server would revoke the sign-in. So localStorage has the account.
//
// PlayerPrefs have one too where version 0.4.0 has stored it, or localStorage has refused it. They belong to the page's folder, and two
// folders may have different guests. Such an account gets an item of its folder, and counts only while that item is missing.

#nullable enable
#if UNITY_WEBGL && !UNITY_EDITOR

using System.Collections.Generic;
using UnityEngine;

namespace Rookery.Unity
{
    internal sealed class BrowserTokens
    {
        // A portal may serve other games from the same origin, which can read the storage. So there it gets only the guest.
        private readonly Dictionary<string, string> hidden = new Dictionary<string, string>();

        public string? Load(string key)
        {
            if (hidden.TryGetValue(key, out var held)) return held;
            var text = LocalStorage.Read(ItemOf(key)) ?? PlayerPrefs.GetString(key);
            return text.Length > 0 ? text : null;
        }

        // An empty text stands for no account. Without it, another tab's PlayerPrefs would bring back one that has signed out.
        public void Save(string key, string? value)
        {
            hidden.Remove(key);
            if (value != null && LocalStorage.IsInPortal && Json.Parse(value) is var item && !item["guest"].HasValue)
                (hidden[key], value) = (value, item["aside"].HasValue ? item["aside"].ToString() : null);
            var isStored = LocalStorage.TryWrite(ItemOf(key), value ?? "");
            if (isStored && !PlayerPrefs.HasKey(key)) return;
            PlayerPrefs.SetString(key, value ?? "");
            PlayerPrefs.Save();
        }

        private static string ItemOf(string key) => PlayerPrefs.HasKey(key) ? $"{key} {Application.persistentDataPath}" : key;
    }
}

#endif
