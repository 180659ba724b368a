// The account of the player who is signed in: the ways to sign in to it, its export and its deletion.

#nullable enable

using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    /// <summary>One way to sign in to an account.</summary>
    public sealed class Credential
    {
        internal Credential(Json credential)
        {
            Kind = credential["kind"].AsString();
            Provider = credential["provider"].AsStringOrNull();
            Subject = credential["subject"].AsStringOrNull();
            CreatedAt = credential["created_at"].Time();
        }

        /// <summary>The credential's type: <c>device</c>, <c>password</c>, <c>provider</c> or <c>external</c>.</summary>
        public string Kind { get; }

        /// <summary>The provider's name, for the kind <c>provider</c>.</summary>
        public string? Provider { get; }

        /// <summary>The player's id at the sign-in provider.</summary>
        public string? Subject { get; }

        /// <summary>When it was added.</summary>
        public DateTimeOffset CreatedAt { get; }

        internal static IReadOnlyList<Credential> ListOf(Json answer) => answer["credentials"].ListOf(credential => new Credential(credential));
    }

    /// <summary>The result of linking a provider.</summary>
    public sealed class ProviderLink
    {
        internal ProviderLink(Json answer) => (Credentials, ProviderToken) = (Credential.ListOf(answer), answer["provider_token"].AsStringOrNull());

        /// <summary>The ways to sign in to the account, the oldest first.</summary>
        public IReadOnlyList<Credential> Credentials { get; }

        /// <summary>The provider's own access token, if the server obtained one in exchange for an authorization code.</summary>
        public string? ProviderToken { get; }
    }

    /// <summary>The result of a password reset: the account that the reset code belonged to.</summary>
    public sealed class PasswordReset
    {
        internal PasswordReset(Json answer) => (Player, Name, Credentials) = (answer["player"].AsString(), answer["name"].AsString(), Credential.ListOf(answer));

        /// <summary>The player's id.</summary>
        public string Player { get; }

        /// <summary>The name to pass to <see cref="RookeryClient.LoginAsync"/>.</summary>
        public string Name { get; }

        /// <summary>The ways to sign in that are left. Show the providers, so that the player can unlink one that is not theirs.</summary>
        public IReadOnlyList<Credential> Credentials { get; }
    }

    /// <summary>The account of the player who is signed in.</summary>
    public sealed class PlayerAccount
    {
        private readonly RookeryClient client;

        internal PlayerAccount(RookeryClient client) => this.client = client;

        /// <summary>Lists the ways to sign in to this account, the oldest first.</summary>
        public Task<IReadOnlyList<Credential>> CredentialsAsync(CancellationToken cancellation = default) => List("credentials", new Json(), cancellation);

        /// <summary>
        /// Lets the player sign in with a provider from now on. They keep their id and all their data, and are no guest any more. Fails with
        /// <c>account.conflict</c> if that account of the provider belongs to another player.
        /// </summary>
        public Task<ProviderLink> LinkAsync(string provider, Proof proof, CancellationToken cancellation = default) =>
            client.AccountCallAsync("link", proof.ToJson().With("provider", provider), answer => new ProviderLink(answer), cancellation);

        /// <summary>Links a device id to this account, so that a guest sign-in with the id opens it. Keep the id secret.</summary>
        public Task<IReadOnlyList<Credential>> LinkDeviceAsync(string device, CancellationToken cancellation = default) =>
            List("link", new Json { ["device"] = device }, cancellation);

        /// <summary>Removes a provider. Fails with <c>account.conflict</c> if no other way to sign in would be left.</summary>
        public Task<IReadOnlyList<Credential>> UnlinkAsync(string provider, CancellationToken cancellation = default) =>
            List("unlink", new Json { ["provider"] = provider }, cancellation);

        /// <summary>Removes all devices. Fails as <see cref="UnlinkAsync"/> does.</summary>
        public Task<IReadOnlyList<Credential>> UnlinkDevicesAsync(CancellationToken cancellation = default) =>
            List("unlink", new Json { ["devices"] = true }, cancellation);

        /// <summary>
        /// Changes the password, ends the player's other sign-ins and removes linked devices. This session goes on. Fails with
        /// <c>forbidden</c> if <paramref name="current"/> is wrong, and with <c>rate_limited</c> after too many guesses.
        /// </summary>
        public Task<IReadOnlyList<Credential>> ChangePasswordAsync(string current, string password, CancellationToken cancellation = default) =>
            List("password", new Json { ["current"] = current, ["password"] = password }, cancellation);

        /// <summary>Removes the password. Fails as <see cref="ChangePasswordAsync"/> and <see cref="UnlinkAsync"/> do.</summary>
        public Task<IReadOnlyList<Credential>> RemovePasswordAsync(string current, CancellationToken cancellation = default) =>
            List("unlink", new Json { ["password"] = current }, cancellation);

        /// <summary>Returns all that the server stores of the player, as one document.</summary>
        public Task<Json> ExportAsync(CancellationToken cancellation = default) => client.AccountCallAsync("export", new Json(), cancellation);

        /// <summary>Deletes the account and all the player's data for good, ends the session and forgets the tokens.</summary>
        public Task DeleteAsync(CancellationToken cancellation = default)
        {
            var deleted = new TaskCompletionSource<bool>();
            client.AccountCallAsync("erase", new Json(), cancellation).Then(error =>
            {
                if (error is { }) deleted.Fail(error);
                // The tokens are void already, so it does not matter whether the server hears of the logout.
                else client.LogoutAsync(CancellationToken.None).Then(_ => deleted.SetResult(true));
            });
            return deleted.Task;
        }

        private Task<IReadOnlyList<Credential>> List(string call, Json body, CancellationToken cancellation) =>
            client.AccountCallAsync(call, body, Credential.ListOf, cancellation);
    }
}
