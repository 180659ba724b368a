// Signing in. Requests wait for a sign-in that is under way. Of sign-ins that overlap, Close and LogoutAsync, the last call wins: earlier
// ones fail with `aborted`, unless they ask for the same.

#nullable enable

using System;
using System.Threading;
using System.Threading.Tasks;
using Rookery.Machine;

namespace Rookery
{
    public sealed partial class RookeryClient
    {
        /// <summary>
        /// Signs in as the stored guest, or as a new one. A player with a password or a provider is no guest: <see cref="ResumeAsync"/> brings
        /// them back. The same <paramref name="device"/>, which must be kept secret, always gets the same guest.
        /// </summary>
        public Task SignInAsGuestAsync(string? name = null, string? device = null, CancellationToken cancellation = default)
        {
            var who = new Json { ["name"] = name, ["device"] = device };
            return SignIn<bool>($"guest {device}", cancellation, attempt =>
                WithRetries(attempt, refused => accounts.Guest(who, () => attempt.IsWanted, identity => Found(attempt, identity), refused)));
        }

        /// <summary>Signs in with the stored account that has a password or a provider, or else as the stored guest. Returns false if there is neither.</summary>
        public Task<bool> ResumeAsync(CancellationToken cancellation = default) =>
            SignIn<bool>("resume", cancellation, attempt => accounts.Resume(identity => Found(attempt, identity)));

        /// <summary>Registers an account with a name and a password, and signs in.</summary>
        public Task RegisterAsync(string name, string password, CancellationToken cancellation = default) =>
            SignInNamed("register", new Json { ["name"] = name, ["password"] = password }, cancellation);

        /// <summary>Signs in with a name and a password.</summary>
        public Task LoginAsync(string name, string password, CancellationToken cancellation = default) =>
            SignInNamed("login", new Json { ["name"] = name, ["password"] = password }, cancellation);

        /// <summary>Signs in with one of the server's providers, such as <c>steam</c>. To keep what a guest has, link the provider to the account instead.</summary>
        public Task<ProviderSignIn> SignInWithProviderAsync(string provider, Proof proof, CancellationToken cancellation = default) =>
            SignInNamed("provider", (proof ?? throw new ArgumentNullException(nameof(proof))).ToJson().With("provider", provider), cancellation);

        /// <summary>Signs in with an external access token. <paramref name="getToken"/> is called again whenever the server rejects the current one.</summary>
        public Task SignInWithTokenAsync(Func<CancellationToken, Task<string>> getToken, CancellationToken cancellation = default) =>
            SignIn<bool>(getToken ?? throw new ArgumentNullException(nameof(getToken)), cancellation, attempt =>
            {
                FetchToken(getToken, () => attempt.IsWanted, Fetched, attempt.Fail);

                void Fetched(Identity identity)
                {
                    if (attempt.IsWanted) Begin(identity, getToken);
                    attempt.Succeed(true);
                }
            });

        /// <summary>Gives the current guest a name and a password. The player keeps their id and all their data.</summary>
        public Task ClaimAsync(string name, string password, CancellationToken cancellation = default) =>
            Loop.Start<bool>(cancellation, pending => WhenSignedIn(pending, () =>
            {
                var holder = signedIn!;
                if (holder.TokenSource is null) WithRetries(pending, refused => accounts.Promote(holder, name, password, Promoted, refused));
                else pending.Reject(new RookeryException("offline", "an external token has no account to claim: sign in as a guest first"));

                void Promoted(Identity identity)
                {
                    holder.Driver.Feed(new Input.Token(identity.AccessToken));
                    pending.Resolve(true);
                }
            }));

        /// <summary>
        /// Sets a new password with a single-use reset code, and signs its player out everywhere. It needs no sign-in, and does
        /// not sign in: call <see cref="LoginAsync"/> with the result's name. A code that is unknown, used or expired fails with
        /// <c>unauthenticated</c>.
        /// </summary>
        /// <param name="code">The code that an operator or a function of the game has issued.</param>
        /// <param name="password">The new password.</param>
        /// <param name="name">Another name, for an account without a password whose own name is taken (<c>name.taken</c>).</param>
        /// <param name="cancellation">Stops the waiting. A call that was sent may still take effect.</param>
        public Task<PasswordReset> ResetPasswordAsync(string code, string password, string? name = null, CancellationToken cancellation = default) =>
            Loop.Start<PasswordReset>(cancellation, pending => nearest.Then(() =>
            {
                var body = new Json { ["code"] = code, ["password"] = password, ["name"] = name };
                if (pending.IsDone) return;
                Retries.Run(Loop, () => !pending.IsDone, pending.Reject, refused => accounts.Reset(body, answer => pending.Resolve(new PasswordReset(answer)), refused));
            }));

        /// <summary>Ends the session and forgets the account at once. The task completes when the server has revoked its tokens.</summary>
        public Task LogoutAsync(CancellationToken cancellation = default) => Loop.Start<bool>(cancellation, pending =>
        {
            accounts.Logout(signedIn?.Identity, () => pending.Resolve(true), pending.Reject);
            End();
            signedIn = null;
            signIns.Cancel(RookeryException.Overtaken());
        });

        /// <summary>Posts to <c>/v1/auth/CALL</c> as the player who is signed in.</summary>
        internal Task<Json> AccountCallAsync(string call, Json body, CancellationToken cancellation) =>
            AccountCallAsync(call, body, answer => answer, cancellation);

        internal Task<T> AccountCallAsync<T>(string call, Json body, Func<Json, T> read, CancellationToken cancellation)
        {
            var copy = body.Clone();
            return Loop.Start<T>(cancellation, pending => WhenSignedIn(pending, () =>
            {
                var holder = signedIn!;
                if (holder.TokenSource is null) Post(holder.Identity);
                else FetchToken(holder.TokenSource, () => !pending.IsDone, Post, pending.Reject);

                void Post(Identity identity)
                {
                    holder.Identity = identity;
                    WithRetries(pending, refused => accounts.Authorized(holder, call, copy, Answered, refused));
                }

                void Answered(Json answer)
                {
                    if (call == "link" && copy["provider"].HasValue) accounts.Linked(holder, () => pending.Resolve(read(answer)));
                    else pending.Resolve(read(answer));
                }
            }));
        }

        private void WithRetries(SignIns.Attempt attempt, Action<Action<RookeryException>> call) => Retries.Run(Loop, () => attempt.IsWanted, attempt.Fail, call);

        private void WithRetries<T>(Pending<T> pending, Action<Action<RookeryException>> call)
        {
            var epoch = signIns.Epoch;
            Retries.Run(Loop, () => !pending.IsDone && epoch == signIns.Epoch, pending.Reject, call);
        }

        private Task<T> SignIn<T>(object what, CancellationToken cancellation, Action<SignIns.Attempt> signIn) =>
            Loop.Start<T>(cancellation, pending => signIns.Run(what, pending, attempt => nearest.Then(() =>
            {
                if (Loop.IsClosed) attempt.Fail(RookeryException.Disposed());
                else if (attempt.IsWanted) signIn(attempt);
                else attempt.Fail(RookeryException.Overtaken());
            })));

        private void Found(SignIns.Attempt attempt, Identity? identity)
        {
            // The player who plays already keeps their session and their seats.
            var isNew = Link == LinkState.Offline || identity?.Player != signedIn?.Identity.Player;
            if (identity != null && attempt.IsWanted && isNew) Begin(identity);
            attempt.Succeed(identity != null);
        }

        private Task<ProviderSignIn> SignInNamed(string call, Json body, CancellationToken cancellation) =>
            SignIn<ProviderSignIn>((call, body), cancellation, attempt =>
            {
                WithRetries(attempt, refused => accounts.Named(call, body, Answered, refused));

                void Answered(Identity identity, Json answer)
                {
                    if (attempt.IsWanted) Adopt(identity);
                    else accounts.Revoke(identity.RefreshToken, () => { }, _ => { });
                    attempt.Succeed(new ProviderSignIn(answer));
                }
            });

        private void Adopt(Identity identity)
        {
            accounts.Store.Put(identity);
            // The player who plays already keeps their session and their seats.
            if (Link != LinkState.Offline && signedIn?.Identity.Player == identity.Player)
            {
                signedIn.Identity = identity;
                signedIn.Driver.Reopen(identity.AccessToken);
            }
            else Begin(identity);
        }

        private void Begin(Identity identity, Func<CancellationToken, Task<string>>? tokenSource = null)
        {
            End();
            var session = new Session(places, unchecked((uint)Guid.NewGuid().GetHashCode()), serverClock);
            signedIn = new SignedIn(identity, tokenSource, from => new Driver(session, Loop, sockets, encoding, effect => Hear(from, effect)));
            signedIn.Driver.Feed(new Input.Token(identity.AccessToken));
            Connect();
        }

        private void Renew(SignedIn holder)
        {
            if (holder.TokenSource is null) accounts.Renew(holder, Renewed, Replace);
            else FetchToken(holder.TokenSource, IsWanted, Renewed, Failed);

            bool IsWanted() => holder.Link != LinkState.Offline;

            void Renewed(Identity identity)
            {
                holder.Identity = identity;
                holder.Driver.Feed(new Input.Token(identity.AccessToken));
            }

            void Failed(Exception error)
            {
                if (!IsWanted()) return;
                holder.Driver.Feed(error is RookeryException { Retry: false } refusal ? new Input.SignedOut(refusal.Why) : (Input)new Input.Token(null));
            }

            // Makes a new guest after the renewal was refused, if that is allowed.
            void Replace(RookeryException error)
            {
                var old = holder.Identity;
                if (old.Guest is null || !IsWanted() || error.Code != "unauthenticated") Failed(error);
                else if (holder.MayReplace) accounts.Guest(old.Guest, IsWanted, Made, Failed, old);
                else if (old.Device != null) accounts.Regain(old, Renewed, () => Failed(error), Failed);
                else Failed(error);

                void Made(Identity next)
                {
                    if (next.Player != old.Player) Replaced(old, next, "gone");
                    Renewed(next);
                }
            }
        }

        private void Replaced(Identity previous, Identity next, string why) => Report(new RookeryException(
            "account_replaced",
            $"another guest plays in the place of {previous.Player} ({why})",
            new Json { ["previous"] = previous.Player, ["player"] = next.Player, ["why"] = why }));

        private void NotStored(Exception cause) =>
            Report(new RookeryException("not_stored", $"the guest lasts only as long as this client, because the store has failed: {cause.Message}"));

        // The application's task may complete on any thread, so it is asked in each Poll.
        private void FetchToken(Func<CancellationToken, Task<string>> source, Func<bool> isWanted, Action<Identity> done, Action<Exception> failed)
        {
            var stop = new CancellationTokenSource();
            Task<string>? token = null;
            Loop.Watch(() =>
            {
                try
                {
                    if (Loop.IsClosed) throw RookeryException.Disposed();
                    if (!isWanted()) throw RookeryException.Overtaken();
                    token ??= source(stop.Token);
                    if (!token.IsCompleted) return false;
                    var text = token.GetAwaiter().GetResult();
                    if (string.IsNullOrEmpty(text)) throw new RookeryException("unauthenticated", "the source of tokens has returned none");
                    Loop.Post(() => done(Identity.External(text)));
                }
                catch (Exception error)
                {
                    Loop.Post(() => failed(error));
                    stop.Cancel();
                }
                return true;
            });
        }
    }
}
