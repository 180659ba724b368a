// Keeps the account in Unity's PlayerPrefs.

#nullable enable

using UnityEngine;

namespace Rookery.Unity
{
    /// <summary>Keeps tokens in <c>PlayerPrefs</c>, which does not encrypt them.</summary>
    public sealed class PlayerPrefsTokenStore : ITokenStore
    {
        /// <inheritdoc/>
        public string? Load(string key) => PlayerPrefs.HasKey(key) ? PlayerPrefs.GetString(key) : null;

        /// <inheritdoc/>
        public void Save(string key, string? value)
        {
            if (value is null) PlayerPrefs.DeleteKey(key);
            else PlayerPrefs.SetString(key, value);
            PlayerPrefs.Save();
        }
    }
}
