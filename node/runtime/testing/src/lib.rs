//! Guests for tests: match logic written as WebAssembly text and made into components at run time, so the runtime's
//! tests need no wasm toolchain. The text uses the canonical ABI directly, so a test can do what no compiler would
//! produce.

use std::collections::BTreeMap;

use wit_component::{ComponentEncoder, StringEncoding, embed_component_metadata};
use wit_parser::Resolve;

/// A guest under construction: its manifest, and what each export does. By default, every export does nothing.
#[derive(Debug, Clone)]
pub struct Guest {
    pub name: String,
    pub version: String,
    /// The payload codec in the guest's manifest: 0 is `json`, 1 is `binary`.
    pub codec: u8,
    pub durability: u8,
    pub tick_hz: u32,
    pub min_players: u32,
    pub max_players: u32,
    pub max_spectators: u32,
    bodies: BTreeMap<&'static str, String>,
    items: String,
    pages: u32,
    extra: Option<[&'static str; 2]>,
    has_backend: bool,
}

/// The exports: name, parameters, result, and default body.
const EXPORTS: &[(&str, &str, &str, &str)] = &[
    ("describe", "", "i32", "(call $manifest)"),
    (
        "start",
        "(param $id i32) (param $id_len i32) (param $named i32) (param $name i32) (param $name_len i32) (param $params i32) \
         (param $params_len i32) (param $invited i32) (param $invited_len i32) (param $extra i32) (param $extra_len i32)",
        "i32",
        "(call $ok)",
    ),
    (
        "join",
        "(param $seat i32) (param $id i32) (param $id_len i32) (param $name i32) (param $name_len i32) (param $role i32) \
         (param $has_team i32) (param $team i32) (param $extra i32) (param $extra_len i32) (param $ptr i32) (param $len i32)",
        "i32",
        "(call $ok)",
    ),
    ("leave", "(param $seat i32) (param $reason i32)", "", ""),
    (
        "message",
        "(param $seat i32) (param $n i32) (param $ptr i32) (param $len i32)",
        "",
        "",
    ),
    ("tick", "(param $elapsed i32)", "", ""),
    ("timer", "(param $id i32)", "", ""),
    (
        "receive",
        "(param $from i32) (param $from_len i32) (param $ptr i32) (param $len i32)",
        "",
        "",
    ),
    (
        "answer",
        "(param $request i32) (param $is_error i32) (param $ptr i32) (param $len i32)",
        "",
        "",
    ),
    (
        "signal",
        "(param $topic i32) (param $topic_len i32) (param $ptr i32) (param $len i32)",
        "",
        "",
    ),
    ("resync", "(param $seat i32)", "", ""),
    ("save", "", "i32", "(call $bytes (i32.const 0) (i32.const 0))"),
    (
        "load",
        "(param $id i32) (param $id_len i32) (param $named i32) (param $name i32) (param $name_len i32) (param $params i32) \
         (param $params_len i32) (param $invited i32) (param $invited_len i32) (param $extra i32) (param $extra_len i32) \
         (param $by i32) (param $by_len i32) (param $ptr i32) (param $len i32)",
        "i32",
        "(call $ok)",
    ),
];

/// The imports: interface, function, signature, and the name by which the bodies call it.
const IMPORTS: &[(&str, &str, &str, &str)] = &[
    ("room", "send", "(param i32 i32 i32 i32 i32)", "$send"),
    ("room", "publish", "(param i32 i32 i32 i32 i32 i32 i32)", "$publish"),
    ("room", "kick", "(param i32 i32 i32)", "$kick"),
    ("room", "add-bot", "(param i32 i32 i32)", "$add_bot"),
    ("room", "set-joinable", "(param i32)", "$set_joinable"),
    ("room", "set-label", "(param i32 i32)", "$set_label"),
    ("room", "finish", "(param i32 i32)", "$finish"),
    ("clock", "now", "(result f64)", "$now"),
    ("clock", "unix", "(result f64)", "$unix"),
    ("clock", "set-timer", "(param i32 i32)", "$set_timer"),
    ("clock", "cancel-timer", "(param i32)", "$cancel_timer"),
    ("random", "bits", "(result i64)", "$bits"),
    ("random", "below", "(param i32) (result i32)", "$below"),
    ("random", "unit", "(result f64)", "$unit"),
    ("log", "write", "(param i32 i32 i32)", "$log"),
    ("mail", "tell", "(param i32 i32 i32 i32 i32)", "$tell"),
    ("mail", "transfer", "(param i32 i32 i32 i32 i32 i32)", "$transfer"),
    ("mail", "say", "(param i32 i32 i32 i32)", "$say"),
    ("mail", "claim", "(param i32 i32 i32)", "$claim"),
    ("mail", "release", "(param i32 i32)", "$release"),
    (
        "storage",
        "read",
        "(param i32 i32 i32 i32 i32 i32 i32 i32)",
        "$storage_read",
    ),
    (
        "storage",
        "write",
        "(param i32 i32 i32 i32 i32 i32 i32 i32 i32 i32 i32 i32 i32 i32)",
        "$storage_write",
    ),
    (
        "storage",
        "scan",
        "(param i32 i32 i32 i32 i32 i32 i32 i32 i32)",
        "$storage_scan",
    ),
    ("content", "read", "(param i32 i32 i32 i32 i32)", "$content_read"),
    ("backfill", "open", "(param i32)", "$backfill_open"),
    ("backfill", "close", "", "$backfill_close"),
];

/// The address of the manifest. Results of other exports are at 256.
const MANIFEST: u32 = 512;
/// The start of the guest memory that test function bodies may use freely.
pub const SCRATCH: u32 = 768;
/// The address in guest memory of the first string constant.
const TEXTS: u32 = 1_024;
/// The address from which arguments are allocated. Everything below belongs to the guest.
const HEAP: u32 = 65_536;

impl Guest {
    /// A guest of the `binary` codec for up to eight players and two spectators.
    pub fn new(name: &str) -> Guest {
        Guest {
            name: name.into(),
            version: "1.0.0".into(),
            codec: 1,
            durability: 0,
            tick_hz: 0,
            min_players: 1,
            max_players: 8,
            max_spectators: 2,
            bodies: BTreeMap::new(),
            items: String::new(),
            pages: 4,
            extra: None,
            has_backend: false,
        }
    }

    pub fn json(self) -> Guest {
        Guest { codec: 0, ..self }
    }

    pub fn ticking(self, tick_hz: u32) -> Guest {
        Guest { tick_hz, ..self }
    }

    /// Makes the guest import the backend's `ask`.
    pub fn with_backend(mut self) -> Guest {
        self.has_backend = true;
        self
    }

    pub fn pages(self, pages: u32) -> Guest {
        Guest { pages, ..self }
    }

    /// Makes the guest opt out of memory snapshots, with the `extra` entry (image, none) in its manifest.
    pub fn declining_images(self) -> Guest {
        self.extra("image", "none")
    }

    /// Sets the only `extra` entry of the guest's manifest.
    pub fn extra(self, key: &'static str, value: &'static str) -> Guest {
        Guest {
            extra: Some([key, value]),
            ..self
        }
    }

    /// Sets what an export does. `@'text'` in the body stands for the address and the length of a text.
    pub fn on(mut self, export: &'static str, body: impl Into<String>) -> Guest {
        assert!(EXPORTS.iter().any(|(name, ..)| *name == export), "no export {export}");
        self.bodies.insert(export, body.into());
        self
    }

    /// Adds functions, globals or tables.
    pub fn with(mut self, items: &str) -> Guest {
        self.items.push_str(items);
        self
    }

    pub fn component(&self) -> Vec<u8> {
        let core = wat::parse_str(self.wat()).unwrap_or_else(|error| panic!("{error}\n{}", self.wat()));
        component_of(core)
    }

    fn wat(&self) -> String {
        let mut texts = Texts::default();
        let mut wat = String::from("(module\n");
        for (interface, function, signature, name) in IMPORTS {
            wat += &format!("(import \"rookery:game/{interface}@1.0.0\" \"{function}\" (func {name} {signature}))\n");
        }
        if matches!(self.extra, Some(["state", _])) {
            wat += "(import \"rookery:state/tables@1.0.0\" \"put\" (func $put (param i32 i32 i32)))\n";
        }
        if self.has_backend {
            wat += "(import \"rookery:backend/requests@1.0.0\" \"ask\" (func $ask (param i32 i32 i32)))\n";
        }
        wat += &format!(
            "(memory (export \"memory\") {})\n(global $heap (mut i32) (i32.const {HEAP}))\n",
            self.pages
        );
        wat += REALLOC;
        wat += &self.manifest(&mut texts);
        wat += &texts.place(&self.items);
        for (export, params, result, default) in EXPORTS {
            let body = self.bodies.get(export).map_or(*default, String::as_str);
            let body = texts.place(body);
            let result = if result.is_empty() {
                String::new()
            } else {
                format!("(result {result})")
            };
            let names: Vec<&str> = params.split(['(', ' ']).filter(|word| word.starts_with('$')).collect();
            let arguments: String = names.iter().map(|name| format!("(local.get {name}) ")).collect();
            wat += &format!(
                "(func $on_{export} {params} {result} (local $i i32) (local $x i64)\n{body})\n\
                 (func (export \"{export}\") {params} {result}\n\
                 (call $on_{export} {arguments}) (global.set $heap (i32.const {HEAP})))\n"
            );
        }
        wat += &texts.data;
        wat + ")"
    }

    fn manifest(&self, texts: &mut Texts) -> String {
        let mut body = String::new();
        let store =
            |offset: u32, value: u32| format!("(i32.store (i32.const {}) (i32.const {value}))\n", MANIFEST + offset);
        let store8 =
            |offset: u32, value: u8| format!("(i32.store8 (i32.const {}) (i32.const {value}))\n", MANIFEST + offset);
        for (offset, text) in [(0, &self.name), (8, &self.version)] {
            let (at, len) = texts.add(text);
            body += &store(offset, at);
            body += &store(offset + 4, len);
        }
        body += &store8(16, self.codec);
        body += &store8(17, self.durability);
        let numbers = [
            self.tick_hz,
            self.min_players,
            self.max_players,
            self.max_spectators,
            15_000,
        ];
        for (index, number) in numbers.into_iter().enumerate() {
            body += &store(20 + 4 * index as u32, number);
        }
        body += &store8(40, 1);
        body += &store8(41, 1);
        if let Some([key, value]) = self.extra {
            for (offset, text) in [(52, key), (60, value)] {
                let (at, len) = texts.add(text);
                body += &store(offset, at);
                body += &store(offset + 4, len);
            }
        }
        body += &store(44, MANIFEST + 52);
        body += &store(48, u32::from(self.extra.is_some()));
        format!("(func $manifest (result i32)\n{body}(i32.const {MANIFEST}))\n")
    }
}

/// WebAssembly text of the guest's allocator and of helper functions for the export bodies. With `$lie` set, the allocator returns an
/// address outside of memory.
const REALLOC: &str = r#"
(global $lie (mut i32) (i32.const 0))
(func $realloc (export "cabi_realloc") (param $old i32) (param $old_len i32) (param $align i32) (param $len i32) (result i32)
  (local $at i32)
  (if (global.get $lie) (then (return (i32.const 0x7fff0000))))
  (local.set $at (i32.and (i32.add (global.get $heap) (i32.const 7)) (i32.const -8)))
  (global.set $heap (i32.add (local.get $at) (local.get $len)))
  (block $fits
    (br_if $fits (i32.le_u (global.get $heap) (i32.mul (memory.size) (i32.const 65536))))
    (br_if $fits (i32.ne (i32.const -1)
      (memory.grow (i32.add (i32.const 1) (i32.div_u (local.get $len) (i32.const 65536))))))
    unreachable)
  (local.get $at))
(func $ok (result i32) (i32.store8 (i32.const 256) (i32.const 0)) (i32.const 256))
(func $refuse (param $ptr i32) (param $len i32) (result i32)
  (i32.store8 (i32.const 256) (i32.const 1))
  (i32.store (i32.const 260) (local.get $ptr)) (i32.store (i32.const 264) (local.get $len))
  (i32.const 256))
(func $bytes (param $ptr i32) (param $len i32) (result i32)
  (i32.store (i32.const 256) (local.get $ptr)) (i32.store (i32.const 260) (local.get $len))
  (i32.const 256))
(func $send_all (param $ptr i32) (param $len i32)
  (call $send (i32.const 0) (i32.const 0) (i32.const 0) (local.get $ptr) (local.get $len)))
(func $send_one (param $seat i32) (param $ptr i32) (param $len i32)
  (call $send (i32.const 3) (local.get $seat) (i32.const 0) (local.get $ptr) (local.get $len)))
(func $publish_all (param $key i32) (param $key_len i32) (param $ptr i32) (param $len i32)
  (call $publish (i32.const 0) (i32.const 0) (local.get $key) (local.get $key_len)
    (i32.const 1) (local.get $ptr) (local.get $len)))
(func $publish_one (param $seat i32) (param $key i32) (param $key_len i32) (param $ptr i32) (param $len i32)
  (call $publish (i32.const 1) (local.get $seat) (local.get $key) (local.get $key_len)
    (i32.const 1) (local.get $ptr) (local.get $len)))
(func $unpublish (param $key i32) (param $key_len i32)
  (call $publish (i32.const 0) (i32.const 0) (local.get $key) (local.get $key_len)
    (i32.const 0) (i32.const 0) (i32.const 0)))
"#;

/// The string constants of a guest, and their addresses in its memory.
#[derive(Default)]
struct Texts {
    data: String,
    len: u32,
}

impl Texts {
    fn add(&mut self, text: &str) -> (u32, u32) {
        let at = TEXTS + self.len;
        self.len += text.len() as u32;
        assert!(TEXTS + self.len < HEAP, "too much text");
        let escaped: String = text.bytes().map(|byte| format!("\\{byte:02x}")).collect();
        self.data += &format!("(data (i32.const {at}) \"{escaped}\")\n");
        (at, text.len() as u32)
    }

    /// Replaces each `@'text'` by its address and length.
    fn place(&mut self, body: &str) -> String {
        let mut placed = String::new();
        let mut rest = body;
        while let Some((before, after)) = rest.split_once("@'") {
            let (text, after) = after.split_once('\'').expect("a closing quote");
            let (at, len) = self.add(text);
            placed += &format!("{before}(i32.const {at}) (i32.const {len})");
            rest = after;
        }
        placed + rest
    }
}

/// A `json` guest that appends the first byte of each input to a tape, sends the tape to everyone as a string, and
/// saves it. The tape's length is at [`SCRATCH`]. It refuses a state that begins with `#`.
pub fn tape(version: &str) -> Guest {
    let mut guest = Guest::new("tape").json().on("message", TAPE_APPEND);
    guest.version = version.into();
    guest
        .on("save", "(call $bytes (i32.const 8193) (i32.load (i32.const 768)))")
        .on(
            "load",
            "(if (i32.and (i32.ne (local.get $len) (i32.const 0)) (i32.eq (i32.load8_u (local.get $ptr)) (i32.const 35)))
               (then (return (call $refuse @'another format'))))
             (i32.store (i32.const 768) (local.get $len))
             (memory.copy (i32.const 8193) (local.get $ptr) (local.get $len))
             (call $ok)",
        )
}

/// The `message` body of the [`tape`] guest: appends the input's first byte to the tape, and sends the tape to everyone.
pub const TAPE_APPEND: &str = "
    (local.set $i (i32.load (i32.const 768)))
    (i32.store8 (i32.const 8192) (i32.const 34))
    (i32.store8 offset=8193 (local.get $i) (i32.load8_u (local.get $ptr)))
    (i32.store8 offset=8194 (local.get $i) (i32.const 34))
    (i32.store (i32.const 768) (i32.add (local.get $i) (i32.const 1)))
    (call $send_all (i32.const 8192) (i32.add (local.get $i) (i32.const 3)))";

/// A [`tape`] guest at 50 Hz whose ticks trap once it has received this many inputs.
pub fn breaking_tape(version: &str, inputs: u32) -> Guest {
    let tick = format!("(if (i32.ge_u (i32.load (i32.const 768)) (i32.const {inputs})) (then unreachable))");
    tape(version).ticking(50).on("tick", tick)
}

/// A body of `signal` that stores the signal's data for the player whose id the last join left at address 4096, under its topic in
/// the collection `signals`. See [`KEEP_PLAYER`].
pub const STORE_SIGNAL: &str = "
    (call $storage_write (i32.const 1) (i32.const 1) (i32.const 4096) (i32.const 26) @'signals' (local.get $topic) (local.get $topic_len)
      (i32.const 1) (local.get $ptr) (local.get $len) (i32.const 0) (i32.const 0) (i32.const 0))";

/// A `join` body that copies the player's id to address 4096, where [`STORE_SIGNAL`] reads it.
pub const KEEP_PLAYER: &str = "(memory.copy (i32.const 4096) (local.get $id) (local.get $id_len)) (call $ok)";

/// Makes a component of the match-logic world from a core module.
pub fn component_of(mut core: Vec<u8>) -> Vec<u8> {
    let mut resolve = Resolve::default();
    let mut push = |name, text| resolve.push_str(name, text).expect("it is valid");
    push("match.wit", include_str!("../../../../wasm-sdk/wit/match.wit"));
    push("backend.wit", include_str!("../../../../wasm-sdk/wit/backend.wit"));
    push("state.wit", include_str!("../../../../wasm-sdk/wit/state.wit"));
    // The component imports only what the core module does.
    let all = "package test:guest; world guest { include rookery:game/match-logic@1.0.0; \
               include rookery:state/synced@1.0.0; include rookery:backend/backed@1.0.0; }";
    let package = push("guest.wit", all);
    let world = resolve.select_world(&[package], None).expect("the world is there");
    embed_component_metadata(&mut core, &resolve, world, StringEncoding::UTF8, false).expect("metadata");
    ComponentEncoder::default()
        .validate(true)
        .module(&core)
        .and_then(ComponentEncoder::encode)
        .unwrap_or_else(|error| panic!("{error:#}"))
}
