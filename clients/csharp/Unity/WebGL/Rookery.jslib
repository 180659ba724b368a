// The browser's WebSocket, fetch and localStorage for Unity's WebGL builds. C# polls: nothing here calls into it, so no dynCall is needed.
//
// A handle stands for a socket or a request, and has a queue of events. Emscripten copies each member by its source text, so members
// reach each other only through `rookeryWeb`. The syntax is ES5, which every version of it reads.

var RookeryLibrary = {
  $rookeryWeb: {
    // The values of SocketEventKind. A request ends with CLOSED, whose code is the HTTP status.
    OPENED: 0,
    TEXT: 1,
    BINARY: 2,
    CLOSED: 3,
    // A hidden tab receives but does not poll. Above this the socket is closed, and the session resumes later.
    QUEUED_BYTES_MAX: 33554432,
    // What an event costs besides its bytes, so that empty messages fill the queue too.
    EVENT_BYTES: 64,
    handles: {},
    lastId: 0,

    add: function (handle) {
      handle.events = [];
      handle.queued = 0;
      rookeryWeb.handles[++rookeryWeb.lastId] = handle;
      return rookeryWeb.lastId;
    },

    push: function (handle, kind, code, data) {
      if (handle.isClosed) return;
      var bytes = typeof data === "string" ? new TextEncoder().encode(data) : new Uint8Array(data);
      handle.isClosed = kind === rookeryWeb.CLOSED;
      handle.queued += bytes.length + rookeryWeb.EVENT_BYTES;
      if (handle.queued > rookeryWeb.QUEUED_BYTES_MAX && !handle.isClosed) {
        handle.queued -= bytes.length + rookeryWeb.EVENT_BYTES;
        rookeryWeb.push(handle, rookeryWeb.CLOSED, 1006, "too many messages have waited for Poll()");
        handle.socket.close();
        return;
      }
      handle.events.push({ kind: kind, code: code, bytes: bytes });
    },
  },

  RookeryConnect: function (url, protocol) {
    var handle = {};
    var id = rookeryWeb.add(handle);
    try {
      handle.socket = new WebSocket(UTF8ToString(url), UTF8ToString(protocol));
    } catch (error) {
      // A page from HTTPS may not open ws:, for example.
      rookeryWeb.push(handle, rookeryWeb.CLOSED, 1006, String(error));
      return id;
    }
    handle.socket.binaryType = "arraybuffer";
    handle.socket.onopen = function () {
      rookeryWeb.push(handle, rookeryWeb.OPENED, 0, "");
    };
    handle.socket.onmessage = function (event) {
      rookeryWeb.push(handle, typeof event.data === "string" ? rookeryWeb.TEXT : rookeryWeb.BINARY, 0, event.data);
    };
    handle.socket.onclose = function (event) {
      rookeryWeb.push(handle, rookeryWeb.CLOSED, event.code, event.reason);
    };
    return id;
  },

  RookeryPost: function (url, json, token) {
    var handle = { request: new AbortController() };
    var id = rookeryWeb.add(handle);
    var headers = { "content-type": "application/json" };
    var bearer = UTF8ToString(token);
    if (bearer) headers.authorization = "Bearer " + bearer;
    fetch(UTF8ToString(url), { method: "POST", headers: headers, body: UTF8ToString(json), signal: handle.request.signal })
      .then(function (response) {
        return response.text().then(function (body) {
          rookeryWeb.push(handle, rookeryWeb.CLOSED, response.status, body);
        });
      })
      .catch(function (error) {
        rookeryWeb.push(handle, rookeryWeb.CLOSED, 0, String(error));
      });
    return id;
  },

  RookerySendText: function (id, text) {
    var socket = (rookeryWeb.handles[id] || {}).socket;
    if (socket && socket.readyState === WebSocket.OPEN) socket.send(UTF8ToString(text));
  },

  // Addresses above 2 GiB arrive as negative numbers, hence `>>> 0`.
  RookerySendBinary: function (id, bytes, length) {
    var socket = (rookeryWeb.handles[id] || {}).socket;
    if (socket && socket.readyState === WebSocket.OPEN) socket.send(HEAPU8.slice(bytes >>> 0, (bytes >>> 0) + length));
  },

  // Returns the length of the oldest event's bytes, or -1 if there is no event.
  RookeryPeek: function (id) {
    var handle = rookeryWeb.handles[id];
    return handle && handle.events.length ? handle.events[0].bytes.length : -1;
  },

  // Removes the event that RookeryPeek has measured, and copies its bytes. Returns its code times 4, plus its kind.
  RookeryTake: function (id, buffer) {
    var handle = rookeryWeb.handles[id];
    var event = handle.events.shift();
    handle.queued -= event.bytes.length + rookeryWeb.EVENT_BYTES;
    HEAPU8.set(event.bytes, buffer >>> 0);
    return event.code * 4 + event.kind;
  },

  RookeryClose: function (id) {
    var handle = rookeryWeb.handles[id];
    if (!handle) return;
    delete rookeryWeb.handles[id];
    handle.isClosed = true;
    if (handle.socket) handle.socket.close(1000);
    if (handle.request) handle.request.abort();
  },

  // A frame may not read the address of a top window of another origin.
  RookeryIsInPortal: function () {
    try {
      return typeof top === "undefined" || top.location.href ? 0 : 1;
    } catch (error) {
      return 1;
    }
  },

  // Returns the length of an item's bytes, and copies them if they fit. Returns -1 if there is none, or the browser blocks the storage.
  RookeryLoad: function (item, buffer, size) {
    try {
      var text = localStorage.getItem(UTF8ToString(item));
      if (text === null) return -1;
      var bytes = new TextEncoder().encode(text);
      if (bytes.length <= size) HEAPU8.set(bytes, buffer >>> 0);
      return bytes.length;
    } catch (error) {
      return -1;
    }
  },

  // Returns 0 if the storage is full or blocked. The item is then gone, because its tokens are old.
  RookerySave: function (item, text) {
    try {
      localStorage.setItem(UTF8ToString(item), UTF8ToString(text));
      return 1;
    } catch (refused) {
      try {
        localStorage.removeItem(UTF8ToString(item));
      } catch (blocked) {}
      return 0;
    }
  },
};

autoAddDeps(RookeryLibrary, "$rookeryWeb");
mergeInto(LibraryManager.library, RookeryLibrary);
