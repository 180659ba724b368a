// Where an account is kept between runs of the game.

#nullable enable

namespace Rookery
{
    /// <summary>
    /// Keeps one text for each key. The texts are secret: whoever has one can play as the player. If a method throws, the account lasts as
    /// long as the client.
    /// </summary>
    public interface ITokenStore
    {
        /// <summary>Returns what was saved under the key, or <c>null</c>.</summary>
        string? Load(string key);

        /// <summary>Saves a text at once, so that it survives a crash. <c>null</c> deletes it.</summary>
        void Save(string key, string? value);
    }
}
