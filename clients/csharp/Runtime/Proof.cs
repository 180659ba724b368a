// What goes to a sign-in provider, and what comes back.

#nullable enable

namespace Rookery
{
    /// <summary>Proves to a sign-in provider of the server who the player is. docs/reference/accounts.md says which fields each provider takes.</summary>
    public sealed class Proof
    {
        /// <summary>An ID token, a Steam ticket in hexadecimal, or Discord's access token.</summary>
        public string? Token { get; set; }

        /// <summary>An authorization code of Apple or Discord.</summary>
        public string? Code { get; set; }

        /// <summary>The nonce with which the token was requested.</summary>
        public string? Nonce { get; set; }

        /// <summary>The redirect URI with which the code was requested.</summary>
        public string? RedirectUri { get; set; }

        /// <summary>The PKCE verifier of the code.</summary>
        public string? CodeVerifier { get; set; }

        /// <summary>The name that a new account gets if the server allows it.</summary>
        public string? Name { get; set; }

        internal Json ToJson() => new Json
        {
            ["token"] = Token,
            ["code"] = Code,
            ["nonce"] = Nonce,
            ["redirect_uri"] = RedirectUri,
            ["code_verifier"] = CodeVerifier,
            ["name"] = Name,
        };
    }

    /// <summary>The result of a sign-in with a provider.</summary>
    public sealed class ProviderSignIn
    {
        internal ProviderSignIn(Json answer) => (Created, ProviderToken) = (answer["created"].AsBool(), answer["provider_token"].AsStringOrNull());

        /// <summary>Whether this sign-in created the account.</summary>
        public bool Created { get; }

        /// <summary>Discord's access token, if the sign-in used an authorization code.</summary>
        public string? ProviderToken { get; }
    }
}
