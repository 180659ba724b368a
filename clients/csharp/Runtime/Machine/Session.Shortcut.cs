// The session's move to the node that owns its matches, which a node offers by `session.going_away` with the reason `direct`.
//
// The session is opened on a second socket while the first one still carries inputs and outputs. Only an open session there ends the first
// socket; after any failure the session stays where it is.

#nullable enable

using System.Collections.Generic;
using System.Linq;

namespace Rookery.Machine
{
    internal sealed partial class Session
    {
        // The time for the second socket to open, and for the requests on the first one to be answered.
        private const double ReachMs = 6000;
        // The time for `session.opened`. The application's requests wait meanwhile; its inputs do not.
        private const double OpenMs = 2000;

        private Shortcut? shortcut;
        // The previous connection delivered lines while this one was opened, so the client may be ahead of `channel.joined`.
        private bool hasOverlapped;

        // Returns whether the input was of the second socket.
        private bool TakeOnShortcut(Input input)
        {
            if (shortcut is null) return false;
            var socket = (input as Input.Connected)?.Socket ?? (input as Input.Heard)?.Socket ?? (input as Input.Closed)?.Socket;
            if (socket != shortcut.Socket) return false;
            if (input is Input.Connected) shortcut.IsOpen = true;
            else if (input is Input.Heard heard && heard.Message["type"].AsString() == "session.opened" && Switch()) Hear(heard.Message);
            else DropShortcut();
            return true;
        }

        private void OfferShortcut(IEnumerable<string> nodes)
        {
            var url = link.Places.Reachable(nodes).FirstOrDefault();
            if (url is null || url == link.Places.Current || shortcut != null || link.Phase != Phase.Open) return;
            shortcut = new Shortcut(link.Number(), url) { DueAt = Now + ReachMs };
            effects.Add(new Effect.Branch(shortcut.Socket, url));
        }

        // Opens the session on the second socket once no request is under way, whose answer could be lost. Gives up when the time is over.
        private void AdvanceShortcut()
        {
            if (Now >= shortcut?.DueAt) DropShortcut();
            if (shortcut is not { IsOpen: true, Id: null }) return;
            if (calls.Exists(waiting => waiting.DueAt != Never) || seats.Exists(seat => seat.IsLeaving)) return;
            shortcut.Id = ++lastId;
            shortcut.DueAt = Now + OpenMs;
            effects.Add(new Effect.Say(shortcut.Socket, OpenMessage(shortcut.Url).With("id", lastId)));
        }

        // Makes the second socket the session's, if the session is being opened on it. Returns whether it did.
        private bool Switch()
        {
            if (shortcut?.Id is not long id) return false;
            effects.Add(new Effect.Switch(shortcut.Socket));
            link.Adopt(Now, shortcut.Socket, shortcut.Url);
            asked.Clear();
            asked[id] = (Message("session.open"), HearOpened, shortcut.DueAt - OpenMs);
            shortcut = null;
            openAgainAt = Never;
            foreach (var seat in seats) seat.Away();
            hasOverlapped = true;
            // The application is not told of a break, only that the session is online on another node.
            shown = null;
            return true;
        }

        private void DropShortcut()
        {
            if (shortcut != null) effects.Add(new Effect.Close(shortcut.Socket));
            shortcut = null;
        }

        private sealed class Shortcut
        {
            public Shortcut(int socket, string url) => (Socket, Url) = (socket, url);

            public int Socket { get; }
            public string Url { get; }
            public double DueAt { get; set; }
            public bool IsOpen { get; set; }

            // The id of `session.open`, once it is sent.
            public long? Id { get; set; }
        }
    }
}
