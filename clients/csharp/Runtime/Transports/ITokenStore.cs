// Where an account is kept between runs of the game.

#nullable enable

namespace Rookery
{
    /// <summary>
    /// Persistent storage for account tokens: one string per key. The strings are secret, since anyone who has one can play as
    /// the player. If a method throws, the sign-in lasts only as long as the client object, and what is stored stays.
    /// </summary>
    public interface ITokenStore
    {
        /// <summary>Returns what was saved under the key, or <c>null</c>.</summary>
        string? Load(string key);

        /// <summary>Saves a text at once, so that it survives a crash. <c>null</c> deletes it.</summary>
        void Save(string key, string? value);
    }
}
