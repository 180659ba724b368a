// Stores the sign-ins of one server: a guest, and beside it an account with a password or a provider. It makes no call.
//
// A guest's tokens are the only way to their account, so neither takes the other's place. Both are one text, as in the TypeScript client:
// the account with the guest in its field `aside`, or else the guest.

#nullable enable

using System;
using System.Collections.Generic;
using System.IO;

namespace Rookery
{
    internal sealed class AccountStore
    {
        private readonly ITokenStore? store;
        private readonly string key;
        // It is null after its only call.
        private Action<Exception>? failed;
        // What the store does not have.
        private (Identity? Account, Identity? Guest)? held;
        private bool wasRead;
        // What the store had when it was last read or written.
        private string? lastText;
        // Why the store could not be read at first. It may hold a guest, so this client never writes to it.
        private Exception? unreadable;

        /// <summary>Creates the store. <paramref name="failed"/> is called the first time that a guest cannot be stored.</summary>
        public AccountStore(ITokenStore? store, string key, Action<Exception> failed) => (this.store, this.key, this.failed) = (store, key, failed);

        public Identity? Guest => Read().Guest;

        /// <summary>The account with a password or a provider, or else the guest.</summary>
        public Identity? First
        {
            get
            {
                var (account, guest) = Read();
                return account ?? guest;
            }
        }

        public Identity? Of(string player)
        {
            var (account, guest) = Read();
            return account?.Player == player ? account : guest?.Player == player ? guest : null;
        }

        /// <summary>Whether exactly these tokens are stored.</summary>
        public bool Has(Identity identity) => identity.RefreshToken != null && Of(identity.Player)?.RefreshToken == identity.RefreshToken;

        /// <summary>Stores a sign-in in the place of the same player's, and of the other one of its kind.</summary>
        public void Put(Identity next)
        {
            var (account, guest) = Without(next.Player);
            Write(next.Guest is null ? (next, guest) : (account, next));
        }

        public void Remove(string player) => Write(Without(player));

        private (Identity? Account, Identity? Guest) Without(string player)
        {
            var (account, guest) = Read();
            return (account?.Player == player ? null : account, guest?.Player == player ? null : guest);
        }

        private (Identity? Account, Identity? Guest) Read() => held ?? Load();

        private void Write((Identity? Account, Identity? Guest) next)
        {
            held = next;
            if (store is null) return;
            if (!((unreadable ?? Save(next.Account, next.Guest)) is { } error))
            {
                held = null;
                return;
            }
            // An account's older tokens must not stay behind, since the server takes their reuse for theft. A guest's stay valid.
            var (account, guest) = Load();
            if (unreadable is null && (account != null || next.Guest is null)) Save(null, next.Guest is null ? null : guest);
            if (next.Guest is null || next.Guest.Player == guest?.Player) return;
            failed?.Invoke(error);
            failed = null;
        }

        private (Identity? Account, Identity? Guest) Load()
        {
            try
            {
                var stored = Json.Parse(LoadText() ?? "null");
                var first = Identity.Read(stored);
                return first?.Guest is null ? (first, Identity.Read(stored["aside"])) : (null, first);
            }
            catch (Exception)
            {
                // A store that is damaged has no account.
                return (null, null);
            }
        }

        private string? LoadText()
        {
            if (unreadable != null) return null;
            try
            {
                lastText = store?.Load(key);
            }
            catch (Exception error) when (error is FileNotFoundException or DirectoryNotFoundException or KeyNotFoundException)
            {
                // Nothing has been stored yet.
                lastText = null;
            }
            catch (Exception error)
            {
                if (!wasRead) unreadable = error;
            }
            wasRead = true;
            return lastText;
        }

        private Exception? Save(Identity? account, Identity? guest)
        {
            try
            {
                var item = (account ?? guest)?.ToJson();
                var text = (account is null || guest is null ? item : item!.With("aside", guest.ToJson()))?.ToString();
                store?.Save(key, text);
                lastText = text;
                return null;
            }
            catch (Exception error)
            {
                // A game that may not write still plays.
                return error;
            }
        }
    }
}
