// Who the player is, with the tokens that prove it. It is stored in the same form as by the TypeScript client.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery
{
    internal sealed class Identity
    {
        public Identity(Json tokens, string? name = null, Json? guest = null, IReadOnlyList<Identity>? former = null)
        {
            (Player, AccessToken, RefreshToken) = (tokens["player"].AsString(), tokens["access_token"].AsString(), tokens["refresh_token"].AsStringOrNull());
            (Name, Guest) = (name, guest is { HasValue: true } ? guest : null);
            Former = former ?? Array.Empty<Identity>();
        }

        /// <summary>The player's id. Empty when the player signed in with an external token.</summary>
        public string Player { get; }
        public string? Name { get; }
        public string AccessToken { get; }
        public string? RefreshToken { get; }

        /// <summary>The name and device id that the guest was created with. <c>null</c> once the player has a password or a provider.</summary>
        public Json? Guest { get; }

        /// <summary>The guests before this one, whom the server did not know. It may have run on the wrong database, and know them again.</summary>
        public IReadOnlyList<Identity> Former { get; }

        public string? Device => Guest?["device"].AsStringOrNull();

        public static Identity External(string token) => new Identity(new Json { ["access_token"] = token });

        public static Identity? Read(Json stored)
        {
            if (stored["access_token"].AsString().Length == 0) return null;
            return new Identity(stored, stored["name"].AsStringOrNull(), stored["guest"], stored["former"].ListOf(Read).OfType<Identity>().ToList());
        }

        public Identity WithTokens(Json tokens) => new Identity(tokens, tokens["name"].AsStringOrNull() ?? Name, Guest, Former);

        public Identity WithFormer(IEnumerable<Identity> former) => new Identity(ToJson(), Name, Guest, former.ToList());

        public Json ToJson()
        {
            var json = new Json { ["player"] = Player, ["name"] = Name, ["access_token"] = AccessToken, ["refresh_token"] = RefreshToken, ["guest"] = Guest };
            return Former.Count == 0 ? json : json.With("former", Json.Array(Former.Select(one => one.ToJson())));
        }
    }
}
