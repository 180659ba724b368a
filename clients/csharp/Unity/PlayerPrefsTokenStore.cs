// Keeps the account in Unity's PlayerPrefs.

#nullable enable

#if !UNITY_WEBGL || UNITY_EDITOR
using UnityEngine;
#endif

namespace Rookery.Unity
{
    /// <summary>
    /// Keeps tokens in <c>PlayerPrefs</c>, which does not encrypt them. A WebGL build uses the browser's <c>localStorage</c>
    /// instead, because each tab has its own copy of <c>PlayerPrefs</c>.
    /// </summary>
    public sealed class PlayerPrefsTokenStore : ITokenStore
    {
#if UNITY_WEBGL && !UNITY_EDITOR
        private readonly BrowserTokens browser = new BrowserTokens();

        /// <inheritdoc/>
        public string? Load(string key) => browser.Load(key);

        /// <inheritdoc/>
        public void Save(string key, string? value) => browser.Save(key, value);
#else
        /// <inheritdoc/>
        public string? Load(string key) => PlayerPrefs.HasKey(key) ? PlayerPrefs.GetString(key) : null;

        /// <inheritdoc/>
        public void Save(string key, string? value)
        {
            if (value is null) PlayerPrefs.DeleteKey(key);
            else PlayerPrefs.SetString(key, value);
            PlayerPrefs.Save();
        }
#endif
    }
}
