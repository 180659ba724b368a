// The calls that make and renew an account's tokens, and where these are kept.
//
// A refresh token works once, and the server revokes the whole sign-in when it sees one again. So the stored account is the only truth:
// renewals take turns, each reads it first and stores the result at once, and a write replaces only the account that was read.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery
{
    internal sealed class Accounts
    {
        // A player whose socket does not come back can still change their password.
        private const double ReopenMs = 10_000;

        private readonly AuthCalls calls;
        private readonly Loop loop;
        private readonly ITokenStore? store;
        private readonly string key;
        private readonly Action<Identity, Identity, string> replaced;
        private readonly Queue<Action> turns = new Queue<Action>();
        // The account while the store does not have it.
        private Identity? held;
        private bool isHeld;
        private int logouts;

        /// <summary>
        /// Creates the account manager. <paramref name="replaced"/> is called when a new guest replaces another player's stored account.
        /// </summary>
        public Accounts(AuthCalls calls, Loop loop, ITokenStore? store, string key, Action<Identity, Identity, string> replaced) =>
            (this.calls, this.loop, this.store, this.key, this.replaced) = (calls, loop, store, key, replaced);

        public Identity? Kept
        {
            get => isHeld ? held : Load();
            set
            {
                (held, isHeld) = (value, !Save(value));
                // Older tokens must not stay behind.
                if (isHeld && value != null) Save(null);
            }
        }

        /// <summary>Replaces the stored account with <c>next</c>, but only if it still has the tokens of <paramref name="old"/>.</summary>
        public void Swap(Identity old, Identity? next)
        {
            if (old.RefreshToken != null && Kept?.RefreshToken == old.RefreshToken) Kept = next;
        }

        public void Resume(Action<Identity?> done) => InTurn(() => EndTurn(done, Kept));

        /// <summary>
        /// Returns the stored guest account, or creates a guest. A new guest replaces another stored account only if
        /// <c>isWanted</c> is still true when the server answers.
        /// </summary>
        public void Guest(Json who, Func<bool> isWanted, Action<Identity> done, Action<RookeryException> failed)
        {
            var (logoutsBefore, device) = (logouts, who["device"].AsStringOrNull());
            InTurn(() =>
            {
                var before = Kept;
                if (before != null && IsAsked(before)) EndTurn(done, before);
                else if (!isWanted()) EndTurn(failed, RookeryException.Overtaken());
                else calls.Post("guest", who, null, tokens => EndTurn(done, Keep(before, tokens)), error => EndTurn(failed, error));
            });

            bool IsAsked(Identity kept) => kept.Guest != null && (device is null || (kept.Device ?? device) == device);

            Identity Keep(Identity? before, Json tokens)
            {
                var (made, now) = (new Identity(tokens, tokens["name"].AsStringOrNull() ?? who["name"].AsStringOrNull(), who), Kept);
                // Another window has signed in meanwhile. A guest who is not stored would be lost with this one.
                if (now != null && now.Player != before?.Player) return IsAsked(now) ? now : made;
                if (logoutsBefore != logouts || (now != null && !isWanted())) return made;
                Kept = made;
                if (now != null && now.Player != made.Player) replaced(now, made, "other");
                return made;
            }
        }

        /// <summary>
        /// Signs a guest in again with their device id. If a password change has unlinked the device, the server returns a
        /// different player: that account is not stored, and <c>gone</c> is called.
        /// </summary>
        public void Regain(Identity old, Action<Identity> done, Action gone, Action<RookeryException> failed)
        {
            var logoutsBefore = logouts;
            InTurn(() => calls.Post("guest", old.Guest!, null, tokens => EndTurn(Keep, tokens), error => EndTurn(failed, error)));

            void Keep(Json tokens)
            {
                var made = new Identity(tokens, tokens["name"].AsStringOrNull() ?? old.Guest!["name"].AsStringOrNull(), old.Guest);
                if (made.Player != old.Player || logoutsBefore != logouts)
                {
                    Revoke(made.RefreshToken, () => { }, _ => { });
                    gone();
                    return;
                }
                Kept ??= made;
                done(made);
            }
        }

        /// <summary>Resets a password with a reset code. The stored account is unchanged, since it may be another player's.</summary>
        public void Reset(Json body, Action<Json> done, Action<RookeryException> failed) => calls.Post("reset", body, null, done, failed);

        /// <summary>Signs in with a password or a provider.</summary>
        public void Named(string call, Json body, Action<Identity, Json> done, Action<RookeryException> failed) =>
            calls.Post(call, body, null, answer => done(new Identity(answer, answer["name"].AsStringOrNull() ?? body["name"].AsStringOrNull()), answer), failed);

        /// <summary>Makes an account call with the player's access token. If it has expired, renews it and retries once.</summary>
        public void Authorized(SignedIn holder, string call, Json body, Action<Json> done, Action<RookeryException> failed)
        {
            void Post(Action<RookeryException> refused) => calls.Post(call, body, holder.Identity.AccessToken, done, refused);
            void Ask(Action<RookeryException> refused)
            {
                if (call == "password") Unite(holder, () => Post(refused), failed);
                else Post(refused);
            }
            Ask(error =>
            {
                // With `provider` it is the provider's token that was refused.
                if (error.Code != "unauthenticated" || error.Details["provider"].HasValue || holder.Identity.RefreshToken is null) failed(error);
                else Renew(holder, _ => Ask(failed), failed);
            });
        }

        /// <summary>Gives a guest a name and a password.</summary>
        public void Promote(SignedIn holder, string name, string password, Action<Identity> done, Action<RookeryException> failed)
        {
            Authorized(holder, "claim", new Json { ["name"] = name, ["password"] = password }, tokens => InTurn(() => Keep(tokens)), failed);

            void Keep(Json tokens)
            {
                holder.Identity = new Identity(tokens, name);
                if (Kept?.Player == holder.Identity.Player) Kept = holder.Identity;
                EndTurn(done, holder.Identity);
            }
        }

        /// <summary>Saves the signed-in player's new name in their identity and in the stored account.</summary>
        public void Renamed(SignedIn holder, string name, Action<string> done) => InTurn(() =>
        {
            holder.Identity = new Identity(holder.Identity.ToJson(), name, holder.Identity.Guest);
            if (Kept is { } kept && kept.Player == holder.Identity.Player) Kept = new Identity(kept.ToJson(), name, kept.Guest);
            EndTurn(done, name);
        });

        /// <summary>Renews the player's access token. Removes the stored account if the server no longer knows it.</summary>
        public void Renew(SignedIn holder, Action<Identity> done, Action<RookeryException> failed) => InTurn(() =>
        {
            var old = Kept is { } kept && kept.Player == holder.Identity.Player ? kept : holder.Identity;
            calls.Post("refresh", new Json { ["refresh_token"] = old.RefreshToken }, null, Renewed, Refused);

            void Renewed(Json tokens)
            {
                holder.Identity = new Identity(tokens, tokens["name"].AsStringOrNull() ?? old.Name, old.Guest);
                Swap(old, holder.Identity);
                EndTurn(done, holder.Identity);
            }

            void Refused(RookeryException error)
            {
                if (error.Code == "unauthenticated") Swap(old, null);
                EndTurn(failed, error);
            }
        });

        /// <summary>
        /// Logs out: revokes the tokens of <paramref name="own"/>, and removes and revokes the stored account unless it belongs
        /// to a different player.
        /// </summary>
        public void Logout(Identity? own, Action done, Action<RookeryException> failed)
        {
            logouts++;
            var kept = own is null || Kept?.Player == own.Player ? Kept : null;
            if (kept != null) Kept = null;
            var tokens = new[] { own?.RefreshToken, kept?.RefreshToken }.OfType<string>().Distinct().ToList();
            var left = tokens.Count;
            if (left == 0) done();
            foreach (var token in tokens) Revoke(token, Revoked, failed);

            void Revoked()
            {
                if (--left == 0) done();
            }
        }

        public void Revoke(string? refreshToken, Action done, Action<RookeryException> failed) =>
            Retries.Run(loop, () => true, failed, refused => calls.Post("logout", new Json { ["refresh_token"] = refreshToken }, null, _ => done(), refused));

        // A change of the password revokes all sign-ins but the caller's. So the call, the store and the session must have the same.
        private void Unite(SignedIn holder, Action then, Action<RookeryException> failed)
        {
            if (Kept is { } kept && kept.Player == holder.Identity.Player) holder.Identity = kept;
            var lastAt = loop.Now + ReopenMs;
            if (!HasEnded()) loop.Watch(HasEnded);

            bool HasEnded()
            {
                var token = holder.Identity.AccessToken;
                if (holder.Driver.OpenedWith == token || holder.Link == LinkState.Offline || loop.Now >= lastAt)
                {
                    if (loop.IsClosed) failed(RookeryException.Disposed());
                    else then();
                    return true;
                }
                if (holder.Link == LinkState.Online) holder.Driver.Reopen(token);
                return false;
            }
        }

        // Runs the work when all earlier work has called EndTurn.
        private void InTurn(Action work)
        {
            turns.Enqueue(work);
            if (turns.Count == 1) work();
        }

        private void EndTurn<T>(Action<T> then, T outcome)
        {
            try
            {
                then(outcome);
            }
            finally
            {
                turns.Dequeue();
                if (turns.Count > 0) turns.Peek()();
            }
        }

        private Identity? Load()
        {
            try
            {
                return Identity.Read(Json.Parse(store?.Load(key) ?? "null"));
            }
            catch (Exception)
            {
                // A store that is damaged or cannot be read has no account.
                return null;
            }
        }

        private bool Save(Identity? identity)
        {
            try
            {
                store?.Save(key, identity?.ToJson().ToString());
                return store != null;
            }
            catch (Exception)
            {
                // A game that may not write still plays.
                return false;
            }
        }
    }
}
