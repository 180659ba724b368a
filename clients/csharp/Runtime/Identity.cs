// Who the player is, with the tokens that prove it. It is stored in the same form as by the TypeScript client.

#nullable enable

namespace Rookery
{
    internal sealed class Identity
    {
        public Identity(Json tokens, string? name = null, Json? guest = null)
        {
            (Player, AccessToken, RefreshToken) = (tokens["player"].AsString(), tokens["access_token"].AsString(), tokens["refresh_token"].AsStringOrNull());
            (Name, Guest) = (name, guest is { HasValue: true } ? guest : null);
        }

        /// <summary>The player's id. Empty when the player signed in with an external token.</summary>
        public string Player { get; }
        public string? Name { get; }
        public string AccessToken { get; }
        public string? RefreshToken { get; }

        /// <summary>The name and device id that the guest was created with. <c>null</c> after a password or provider sign-in.</summary>
        public Json? Guest { get; }

        public string? Device => Guest?["device"].AsStringOrNull();

        public static Identity External(string token) => new Identity(new Json { ["access_token"] = token });

        public static Identity? Read(Json stored) =>
            stored["access_token"].AsString().Length > 0 ? new Identity(stored, stored["name"].AsStringOrNull(), stored["guest"]) : null;

        public Json ToJson() =>
            new Json { ["player"] = Player, ["name"] = Name, ["access_token"] = AccessToken, ["refresh_token"] = RefreshToken, ["guest"] = Guest };
    }
}
