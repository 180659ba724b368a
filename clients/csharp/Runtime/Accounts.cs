// The calls that make and renew an account's tokens.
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
        // Each former guest costs a call whenever the server does not know the stored one, as after each start of `rookery dev`.
        private const int FormerMax = 3;

        private readonly AuthCalls calls;
        private readonly Loop loop;
        private readonly Action<Identity, Identity, string> replaced;
        private readonly Queue<Action> turns = new Queue<Action>();
        private int logouts;

        /// <summary>
        /// Creates the account manager. <paramref name="replaced"/> is called when a new guest replaces the stored one of another device.
        /// </summary>
        public Accounts(AuthCalls calls, Loop loop, AccountStore store, Action<Identity, Identity, string> replaced) =>
            (this.calls, this.loop, Store, this.replaced) = (calls, loop, store, replaced);

        public AccountStore Store { get; }

        /// <summary>Forgets a sign-in that the server has refused, if it is still stored. A guest stays until another has taken their place.</summary>
        public void Forget(Identity old)
        {
            if (Store.Has(old) && Store.Of(old.Player)?.Guest is null) Store.Remove(old.Player);
        }

        public void Resume(Action<Identity?> done) => InTurn(() => EndTurn(done, Store.First));

        /// <summary>
        /// Returns the stored guest, or creates one. <paramref name="refused"/> is a guest whom the server does not know. A new guest
        /// replaces another device's only if <c>isWanted</c> is still true when the server answers.
        /// </summary>
        public void Guest(Json who, Func<bool> isWanted, Action<Identity> done, Action<RookeryException> failed, Identity? refused = null)
        {
            var (logoutsBefore, device) = (logouts, who["device"].AsStringOrNull());
            Identity? before = null;
            var isGone = false;
            InTurn(() =>
            {
                before = Store.Guest;
                isGone = before != null && refused != null && Store.Has(refused);
                if (before != null && !isGone && IsAsked(before)) EndTurn(done, before);
                else if (!isWanted()) Failed(RookeryException.Overtaken());
                else if (isGone && device is null) Succeed(before!, 0, Made, Failed);
                else Create(who, Made, Failed);
            });

            bool IsAsked(Identity kept) => device is null || (kept.Device ?? device) == device;

            void Made(Identity made) => EndTurn(done, Keep(made));

            void Failed(RookeryException error) => EndTurn(failed, error);

            Identity Keep(Identity made)
            {
                var now = Store.Guest;
                // Another window has made a guest meanwhile. A guest who is not stored would be lost with this one.
                if (now != null && now.Player != before?.Player) return IsAsked(now) ? now : made;
                if (logoutsBefore != logouts || (now != null && !isGone && !isWanted())) return made;
                Store.Put(made);
                if (now != null && !isGone && now.Player != made.Player) replaced(now, made, "other");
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
                if (Store.Has(old)) Store.Put(made);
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
            Authorized(holder, "claim", new Json { ["name"] = name, ["password"] = password }, Claimed, failed);

            void Claimed(Json tokens) => Change(holder, _ => new Identity(tokens, name), done);
        }

        /// <summary>Records that the player has linked a provider, and so is no guest.</summary>
        public void Linked(SignedIn holder, Action done) => Change(holder, old => new Identity(old.ToJson(), old.Name), _ => done());

        public void Renamed(SignedIn holder, string name, Action<string> done) =>
            Change(holder, old => new Identity(old.ToJson(), name, old.Guest, old.Former), _ => done(name));

        /// <summary>Renews the player's access token. After a refusal the holder has the tokens that were refused.</summary>
        public void Renew(SignedIn holder, Action<Identity> done, Action<RookeryException> failed) => InTurn(() =>
        {
            var old = Store.Of(holder.Identity.Player) ?? holder.Identity;
            Refresh(old, Renewed, Refused);

            void Renewed(Identity next)
            {
                holder.Identity = next;
                if (Store.Has(old)) Store.Put(next);
                EndTurn(done, next);
            }

            void Refused(RookeryException error)
            {
                if (error.Code == "unauthenticated") Forget(holder.Identity = old);
                EndTurn(failed, error);
            }
        });

        /// <summary>
        /// Logs out: removes the player's stored sign-in, or the first if nobody is signed in, and revokes its tokens and those of
        /// <paramref name="own"/>.
        /// </summary>
        public void Logout(Identity? own, Action done, Action<RookeryException> failed)
        {
            logouts++;
            var kept = own is null ? Store.First : Store.Of(own.Player);
            if (kept != null) Store.Remove(kept.Player);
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

        private void Create(Json who, Action<Identity> done, Action<RookeryException> failed) =>
            calls.Post("guest", who, null, tokens => done(new Identity(tokens, tokens["name"].AsStringOrNull() ?? who["name"].AsStringOrNull(), who)), failed);

        private void Refresh(Identity old, Action<Identity> done, Action<RookeryException> failed) =>
            calls.Post("refresh", new Json { ["refresh_token"] = old.RefreshToken }, null, tokens => done(old.WithTokens(tokens)), failed);

        // Finds the successor of a guest whom the server does not know: a former guest from `next` on whom it does know, or a new one.
        private void Succeed(Identity gone, int next, Action<Identity> done, Action<RookeryException> failed)
        {
            if (next < gone.Former.Count) Refresh(gone.Former[next], Found, Refused);
            else Create(gone.Guest!, Found, failed);

            void Found(Identity found)
            {
                // The oldest are the likeliest to have played for long.
                var older = gone.Former.Where((_, index) => index != next).Take(FormerMax - 1);
                done(found.WithFormer(older.Append(gone.WithFormer(Array.Empty<Identity>()))));
            }

            void Refused(RookeryException error)
            {
                if (error.Code == "unauthenticated") Succeed(gone, next + 1, done, failed);
                else failed(error);
            }
        }

        // Changes the holder's identity, and the stored one of that player, which may have newer tokens.
        private void Change(SignedIn holder, Func<Identity, Identity> change, Action<Identity> done) => InTurn(() =>
        {
            if (Store.Of(holder.Identity.Player) is { } kept) Store.Put(change(kept));
            EndTurn(done, holder.Identity = change(holder.Identity));
        });

        // A change of the password revokes all sign-ins but the caller's. So the call, the store and the session must have the same.
        private void Unite(SignedIn holder, Action then, Action<RookeryException> failed)
        {
            holder.Identity = Store.Of(holder.Identity.Player) ?? holder.Identity;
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
    }
}
